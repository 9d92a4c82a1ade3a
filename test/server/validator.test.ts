import { describe, expect, it } from 'vitest';
import { ARGUMENT_OVERHEAD_BYTES, requestBytes } from '../../src/common/commands/grammar.js';
import { commandCode } from '../../src/common/commands/table.js';
import { MAX_KEY_BYTES, MAX_REQUEST_BYTES, MAX_VALUE_BYTES } from '../../src/common/limits.js';
import type { Command } from '../../src/common/request.js';
import { createValidator } from '../../src/server/validator.js';

const validator = createValidator();
const command = (name: string, ...args: (string | Buffer)[]): Command => ({
  code: commandCode(name),
  database: 0,
  args: args.map((input) => Buffer.from(input)),
});
const codeFor = (input: Command) => validator.check(input)?.code ?? null;

describe('command validator', () => {
  it('accepts valid commands', () => {
    expect(codeFor(command('get', 'k'))).toBeNull();
    expect(codeFor(command('set', 'k', 'v', 'PX', '100', 'NX'))).toBeNull();
    expect(codeFor(command('set', '', ''))).toBeNull();
  });

  it('rejects unknown commands and invalid arguments', () => {
    expect(codeFor({ code: 999, database: 0, args: [] })).toBe('UNKNOWN_COMMAND');
    expect(codeFor(command('get'))).toBe('SYNTAX');
    expect(codeFor(command('get', 'a', 'b'))).toBe('SYNTAX');
    expect(codeFor(command('set', 'k', 'v', 'XYZ'))).toBe('SYNTAX');
    expect(codeFor(command('incr', 'k', 'one'))).toBe('SYNTAX');
  });

  it('enforces exact size limits', () => {
    const key = Buffer.alloc(MAX_KEY_BYTES);
    const value = Buffer.alloc(MAX_VALUE_BYTES);
    expect(codeFor(command('set', key, value))).toBeNull();
    expect(codeFor(command('set', Buffer.alloc(MAX_KEY_BYTES + 1), 'v'))).toBe('LIMIT');
    expect(codeFor(command('set', 'k', Buffer.alloc(MAX_VALUE_BYTES + 1)))).toBe('LIMIT');
  });

  it('limits the total request size, including empty arguments', () => {
    const full: Command = { ...command('mget'), args: [] };
    const many = MAX_REQUEST_BYTES / ARGUMENT_OVERHEAD_BYTES;
    const empty = Buffer.alloc(0);
    expect(codeFor({ ...full, args: new Array(many).fill(empty) })).toBeNull();
    expect(codeFor({ ...full, args: new Array(many + 1).fill(empty) })).toBe('LIMIT');
    expect(requestBytes(command('set', 'k', 'vv'))).toBe(3 + 2 * ARGUMENT_OVERHEAD_BYTES);
  });

  it('rejects reserved databases', () => {
    expect(codeFor({ ...command('get', 'k'), database: 15 })).toBeNull();
    expect(codeFor({ ...command('get', 'k'), database: 16 })).toBe('NOT_ALLOWED');
    expect(codeFor({ ...command('get', 'k'), database: 255 })).toBe('NOT_ALLOWED');
    expect(codeFor({ ...command('get', 'k'), database: 256 })).toBe('SYNTAX');
  });
});
