import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  commonIndexedPrefix,
  isDelimiter,
  MAX_INDEXED_PREFIXES,
} from '../../../src/storage/store/read/key-prefixes.js';

const ALPHABET = ['\0', '/', ':', ';', 'a'];
const every = (length: number): string[] =>
  length === 0 ? [''] : ['', ...ALPHABET.flatMap((a) => every(length - 1).map((b) => a + b))];
const KEYS = [...new Set(every(4))].map((name) => Buffer.from(name, 'latin1'));

const partsOf = (from: string, to: string | null): string | null => {
  const end = to === null ? null : Buffer.from(to, 'latin1');
  const parts = commonIndexedPrefix(Buffer.from(from, 'latin1'), end);
  return parts === null ? null : Buffer.from(parts).toString('latin1');
};

describe('commonIndexedPrefix', () => {
  it('finds the scan prefix on any page', () => {
    expect(partsOf('user:42:', 'user:42;')).toBe('user:42:');
    expect(partsOf('user:42:name\0', 'user:42;')).toBe('user:42:');
    expect(partsOf('user:4', 'user:5')).toBe('user:');
    expect(partsOf('/registry/pods/', '/registry/pods0')).toBe('/registry/pods/');
    expect(partsOf('{42}a', '{42}b')).toBe('{42}');
    expect(partsOf('user', 'uses')).toBeNull();
    expect(partsOf('user:', null)).toBeNull();
  });

  it('stops at the last indexed delimiter', () => {
    expect(partsOf('a:b:c:d:e:f', 'a:b:c:d:e:g')).toBe('a:b:c:d:');
  });

  it('is a prefix of every key in the range', () => {
    const any = fc.constantFrom(...KEYS);
    fc.assert(
      fc.property(any, any, (one, other) => {
        const [from = one, to = other] = [one, other].sort(Buffer.compare);
        fc.pre(Buffer.compare(from, to) < 0);
        const parts = commonIndexedPrefix(from, to);
        if (parts === null) return;
        expect(isDelimiter(parts.at(-1) as number)).toBe(true);
        expect(parts.filter(isDelimiter).length).toBeLessThanOrEqual(MAX_INDEXED_PREFIXES);
        const inside = KEYS.filter((key) => from.compare(key) <= 0 && key.compare(to) < 0);
        expect(inside.every((key) => key.subarray(0, parts.length).equals(parts))).toBe(true);
      }),
      { numRuns: 2000 },
    );
  });
});
