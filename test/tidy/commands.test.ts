/**
 * docs/api.md tells how commands are written for gRPC, as the catalogue says and as it takes them,
 * and which errors there are.
 */
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { describe, expect, it } from 'vitest';
import { renewCommands } from '../../scripts/docs/commands.mjs';
import { renewErrors } from '../../scripts/docs/errors.mjs';
import { CATALOG, codeOf } from '../../src/common/commands/catalog.js';
import { checkCommand } from '../../src/common/commands/grammar.js';
import { ERRORS } from '../../src/common/errors.js';

const ROOT = resolve(import.meta.dirname, '../..');

function problemOf(line: string): string | null {
  const [name = '', ...args] = line.split(' ');
  const command = {
    code: codeOf(name.toLowerCase()),
    database: 0,
    args: args.map((arg) => Buffer.from(arg)),
  };
  return checkCommand(command)?.code ?? null;
}

describe('docs/api.md', () => {
  const page = readFileSync(join(ROOT, 'docs/api.md'), 'utf8');

  it('has the table that the catalogue gives (npm run docs:commands renews it)', () => {
    expect(renewCommands(page, CATALOG)).toBe(page);
  });

  it('has every error code as src/common/errors.ts has it (npm run docs:commands renews them)', () => {
    expect(renewErrors(page, ERRORS)).toBe(page);
  });

  it.each([
    ['INCR k', 'incr k 1'],
    ['SET k v EX 10', 'set k v PX 10000'],
    ['EXPIRE k 10', 'expire k PX 10000'],
  ])('says rightly that %s is %s', (redis, own) => {
    expect(page.replace(/\s+/g, ' ')).toContain(`\`${redis}\` is \`${own}\``);
    expect([problemOf(redis), problemOf(own)]).toEqual(['SYNTAX', null]);
  });
});
