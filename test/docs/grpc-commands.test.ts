/** Checks the grammar examples in the gRPC command reference against the parser. */
import { describe, expect, it } from 'vitest';
import { checkCommand } from '../../src/common/commands/grammar.js';
import { commandCode } from '../../src/common/commands/table.js';
import { read } from './pages.js';

function errorCode(line: string): string | null {
  const [name = '', ...args] = line.split(' ');
  const command = {
    code: commandCode(name.toLowerCase()),
    database: 0,
    args: args.map((arg) => Buffer.from(arg)),
  };
  return checkCommand(command)?.code ?? null;
}

describe('docs/reference/grpc-commands.md', () => {
  const page = read('docs/reference/grpc-commands.md');

  it.each([
    ['INCR k', 'incr k 1'],
    ['SET k v EX 10', 'set k v PX 10000'],
    ['EXPIRE k 10', 'expire k PX 10000'],
  ])('translates %s to %s', (redis, native) => {
    expect(page.replace(/\s+/g, ' ')).toContain(`\`${redis}\` is \`${native}\``);
    expect([errorCode(redis), errorCode(native)]).toEqual(['SYNTAX', null]);
  });
});
