import { describe, expect, it } from 'vitest';
import { MAX_KEY_BYTES, MAX_VALUE_BYTES } from '../../src/api/limits.js';
import { ARGUMENT_OVERHEAD_BYTES, type Command, requestBytes } from '../../src/api/request.js';
import { RkvError } from '../../src/common/errors.js';
import { encodeExec } from '../../src/kv/commands/transaction.js';
import { parseRequest } from '../../src/server/validator.js';

const command = (name: string, ...args: (string | Buffer)[]): Command => ({
  name,
  database: 0,
  args: args.map((input) => Buffer.from(input)),
});

function codeFor(input: Command) {
  const parsed = parseRequest(input);
  return parsed instanceof RkvError ? parsed.code : null;
}

describe('command validator', () => {
  it('accepts valid commands', () => {
    expect(codeFor(command('get', 'k'))).toBeNull();
    expect(codeFor(command('set', 'k', 'v', 'PX', '100', 'NX'))).toBeNull();
    expect(codeFor(command('set', '', ''))).toBeNull();
  });

  it('rejects unknown commands and wrong arities', () => {
    expect(codeFor({ name: 'nope', database: 0, args: [] })).toBe('UNKNOWN_COMMAND');
    expect(codeFor(command('get'))).toBe('SYNTAX');
    expect(codeFor(command('get', 'a', 'b'))).toBe('SYNTAX');
  });

  it('enforces exact size limits', () => {
    const key = Buffer.alloc(MAX_KEY_BYTES);
    const value = Buffer.alloc(MAX_VALUE_BYTES);
    expect(codeFor(command('set', key, value))).toBeNull();
    expect(codeFor(command('set', Buffer.alloc(MAX_KEY_BYTES + 1), 'v'))).toBe('LIMIT');
    expect(codeFor(command('set', 'k', Buffer.alloc(MAX_VALUE_BYTES + 1)))).toBe('LIMIT');
  });

  it('leaves the limit on the total size to each API', () => {
    const value = Buffer.alloc(MAX_VALUE_BYTES);
    const request = command('rpush', 'k', value, value, value);
    expect(requestBytes(request)).toBe(1 + 3 * MAX_VALUE_BYTES + 4 * ARGUMENT_OVERHEAD_BYTES);
    expect(codeFor(request)).toBeNull();
  });

  it('rejects reserved databases', () => {
    expect(codeFor({ ...command('get', 'k'), database: 15 })).toBeNull();
    expect(codeFor({ ...command('get', 'k'), database: 16 })).toBe('NOT_ALLOWED');
    expect(codeFor({ ...command('get', 'k'), database: 255 })).toBe('NOT_ALLOWED');
  });

  it('checks the contents of a transaction', () => {
    const nested = (inner: Command) => codeFor(encodeExec({ watched: [], commands: [inner] }, 0));
    expect(nested(command('get', 'k'))).toBeNull();
    expect(nested(command('get'))).toBe('SYNTAX');
    expect(nested(command('nope'))).toBe('UNKNOWN_COMMAND');
    expect(nested({ ...command('get', 'k'), database: 255 })).toBe('NOT_ALLOWED');
    expect(codeFor(command('rkv.exec', '1', '255', 'k', '0'))).toBe('NOT_ALLOWED');
    expect(codeFor(command('rkv.exec', '1'))).toBe('SYNTAX');
  });
});
