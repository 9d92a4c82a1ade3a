/** Redis-compatible glob patterns (stringmatchlen in util.c). */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { glob, literalPrefix } from '../../src/api/glob.js';
import { toByteKey } from '../../src/common/bytes.js';

const matches = (pattern: string, text: string, ignoreCase = false): boolean =>
  glob(Buffer.from(pattern, 'latin1'), ignoreCase)(text);

describe('a pattern', () => {
  it.each([
    ['', ''],
    ['*', ''],
    ['*', 'anything'],
    ['a*c*', 'abcbc'],
    ['**b', 'aab'],
    ['?', 'x'],
    ['user:[0-9]', 'user:7'],
    ['[9-0]', '5'],
    ['[^a-c]', 'd'],
    ['[abc', 'c'],
    ['[a\\]b]', ']'],
    ['[a-]', '^'],
    ['\\*', '*'],
    ['\\\\', '\\'],
    ['a\\', 'a\\'],
    ['\xff[\x80-\xfe]', '\xff\x90'],
  ])('%j matches %j', (pattern, text) => {
    expect(matches(pattern, text)).toBe(true);
  });

  it.each([
    ['', 'a'],
    ['?', ''],
    ['a*c', 'abcb'],
    ['[^a-c]', 'b'],
    ['[]', 'a'],
    ['\\*', 'x'],
    ['user:[0-9]', 'user:77'],
    ['*a?', 'a'],
  ])('%j does not match %j', (pattern, text) => {
    expect(matches(pattern, text)).toBe(false);
  });

  it('has a literal prefix shared by all matches', async () => {
    const prefix = (pattern: string) => toByteKey(literalPrefix(Buffer.from(pattern, 'latin1')));
    expect(prefix('user:*')).toBe('user:');
    expect(prefix('a\\*b?c')).toBe('a*b');
    expect(prefix('whole')).toBe('whole');
    expect(['*', '[a]b', '?', ''].map(prefix)).toEqual(['', '', '', '']);
    const unit = fc.constantFrom('a', 'b', '*', '?', '[', ']', '\\', '^', '-');
    const text = fc.string({ unit: fc.constantFrom('a', 'b', '*', '[', '\\'), maxLength: 6 });
    await fc.assert(
      fc.property(fc.string({ unit, maxLength: 8 }), text, (pattern, name) => {
        if (glob(Buffer.from(pattern, 'latin1'))(name)) {
          expect(name.startsWith(prefix(pattern))).toBe(true);
        }
      }),
      { numRuns: 5000 },
    );
  });

  it('can ignore case', () => {
    expect(matches('Get*', 'gETset', true)).toBe(true);
    expect(matches('Get*', 'gETset')).toBe(false);
  });

  it('throws on excessive backtracking', () => {
    const long = 'a'.repeat(16_000);
    expect(() => matches(`*${long}b`, long + long)).toThrow(/takes too long/);
    expect(() => matches(`*${'a'.repeat(200)}b`, long + long)).toThrow(/takes too long/);
    expect(matches('*a*a', long + long)).toBe(true);
  });

  it('is rejected if it is too long', () => {
    const long = Buffer.alloc(128 * 1024 + 1, '*');
    expect(() => glob(long)('a')).toThrow(/the pattern is longer than/);
    expect(literalPrefix(Buffer.alloc(long.length, 'a'))).toHaveLength(0);
    expect(glob(long.subarray(1))('a')).toBe(true);
  });

  it('matches escaped literals separated by stars', async () => {
    const token = fc.string({
      unit: fc.constantFrom('a', 'b', '*', '?', '[', ']', '-', '^', '\\'),
    });
    await fc.assert(
      fc.property(
        fc.array(token, { maxLength: 5 }),
        fc.array(token, { maxLength: 5 }),
        (literals, fillers) => {
          const pattern = literals.map((part) => part.replace(/[*?[\]\\^-]/g, '\\$&')).join('*');
          const text = literals
            .map((part, i) => part + (i < literals.length - 1 ? (fillers[i] ?? '') : ''))
            .join('');
          expect(matches(pattern, text)).toBe(true);
        },
      ),
    );
  });
});
