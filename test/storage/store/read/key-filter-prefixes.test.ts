import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  commonIndexedPrefix,
  isDelimiter,
  MAX_INDEXED_PREFIXES,
} from '../../../../src/storage/store/read/key-filter.js';

const ALPHABET = ['\0', '/', ':', ';', 'a'];
const allKeys = (length: number): string[] =>
  length === 0 ? [''] : ['', ...ALPHABET.flatMap((a) => allKeys(length - 1).map((b) => a + b))];
const KEYS = [...new Set(allKeys(4))].map((name) => Buffer.from(name, 'latin1'));

const commonPrefix = (from: string, to: string | null): string | null => {
  const end = to === null ? null : Buffer.from(to, 'latin1');
  const prefix = commonIndexedPrefix(Buffer.from(from, 'latin1'), end);
  return prefix === null ? null : Buffer.from(prefix).toString('latin1');
};

describe('commonIndexedPrefix', () => {
  it('finds the scan prefix on any page', () => {
    expect(commonPrefix('user:42:', 'user:42;')).toBe('user:42:');
    expect(commonPrefix('user:42:name\0', 'user:42;')).toBe('user:42:');
    expect(commonPrefix('user:4', 'user:5')).toBe('user:');
    expect(commonPrefix('/registry/pods/', '/registry/pods0')).toBe('/registry/pods/');
    expect(commonPrefix('{42}a', '{42}b')).toBe('{42}');
    expect(commonPrefix('user', 'uses')).toBeNull();
    expect(commonPrefix('user:', null)).toBeNull();
  });

  it('stops at the last indexed delimiter', () => {
    expect(commonPrefix('a:b:c:d:e:f', 'a:b:c:d:e:g')).toBe('a:b:c:d:');
  });

  it('is a prefix of every key in the range', async () => {
    const any = fc.constantFrom(...KEYS);
    await fc.assert(
      fc.property(any, any, (first, second) => {
        const [from = first, to = second] = [first, second].sort(Buffer.compare);
        fc.pre(Buffer.compare(from, to) < 0);
        const prefix = commonIndexedPrefix(from, to);
        if (prefix === null) return;
        expect(isDelimiter(prefix.at(-1) as number)).toBe(true);
        expect(prefix.filter(isDelimiter).length).toBeLessThanOrEqual(MAX_INDEXED_PREFIXES);
        const inside = KEYS.filter((key) => from.compare(key) <= 0 && key.compare(to) < 0);
        expect(inside.every((key) => key.subarray(0, prefix.length).equals(prefix))).toBe(true);
      }),
      { numRuns: 2000 },
    );
  });
});
