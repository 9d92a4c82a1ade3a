/** Redis-compatible glob patterns (stringmatchlen in util.c). */
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { toByteKey } from '../../../src/common/bytes.js';
import { glob, literalPrefix } from '../../../src/server/resp/glob.js';

const fits = (pattern: string, text: string, ignoreCase = false): boolean =>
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
    expect(fits(pattern, text)).toBe(true);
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
    expect(fits(pattern, text)).toBe(false);
  });

  it('has a literal prefix shared by all matches', () => {
    const startOf = (pattern: string) => toByteKey(literalPrefix(Buffer.from(pattern, 'latin1')));
    expect(startOf('user:*')).toBe('user:');
    expect(startOf('a\\*b?c')).toBe('a*b');
    expect(startOf('whole')).toBe('whole');
    expect(['*', '[a]b', '?', ''].map(startOf)).toEqual(['', '', '', '']);
    const unit = fc.constantFrom('a', 'b', '*', '?', '[', ']', '\\', '^', '-');
    const text = fc.string({ unit: fc.constantFrom('a', 'b', '*', '[', '\\'), maxLength: 6 });
    fc.assert(
      fc.property(fc.string({ unit, maxLength: 8 }), text, (pattern, name) => {
        if (glob(Buffer.from(pattern, 'latin1'))(name)) {
          expect(name.startsWith(startOf(pattern))).toBe(true);
        }
      }),
      { numRuns: 5000 },
    );
  });

  it('can ignore case', () => {
    expect(fits('Get*', 'gETset', true)).toBe(true);
    expect(fits('Get*', 'gETset')).toBe(false);
  });

  it('throws on excessive backtracking', () => {
    const long = 'a'.repeat(16_000);
    expect(() => fits(`*${long}b`, long + long)).toThrow(/takes too long/);
    expect(() => fits(`*${'a'.repeat(200)}b`, long + long)).toThrow(/takes too long/);
    expect(fits('*a*a', long + long)).toBe(true);
  });

  it('is rejected if it is too long', () => {
    const long = Buffer.alloc(128 * 1024 + 1, '*');
    expect(() => glob(long)('a')).toThrow(/the pattern is longer than/);
    expect(literalPrefix(Buffer.alloc(long.length, 'a'))).toHaveLength(0);
    expect(glob(long.subarray(1))('a')).toBe(true);
  });

  it('matches escaped literals separated by stars', () => {
    const word = fc.string({ unit: fc.constantFrom('a', 'b', '*', '?', '[', ']', '-', '^', '\\') });
    fc.assert(
      fc.property(
        fc.array(word, { maxLength: 5 }),
        fc.array(word, { maxLength: 5 }),
        (own, more) => {
          const pattern = own.map((part) => part.replace(/[*?[\]\\^-]/g, '\\$&')).join('*');
          const text = own
            .map((part, i) => part + (i < own.length - 1 ? (more[i] ?? '') : ''))
            .join('');
          expect(fits(pattern, text)).toBe(true);
        },
      ),
    );
  });
});
