import { describe, expect, it } from 'vitest';
import { nearestName } from '../../src/config/suggest.js';
import { formatByteSize, parseBytes, parseMs } from '../../src/config/units.js';

describe('units', () => {
  it.each([
    ['512', 512],
    ['4 MB', 4_000_000],
    ['16MiB', 16 * 1024 * 1024],
    ['1.5KiB', 1536],
    ['512Mi', 512 * 1024 * 1024],
    ['1TB', 1e12],
    ['512m', null],
    ['', null],
    ['4 parsecs', null],
    ['-1', null],
    ['99999999 GiB', null],
  ])('size %j', (text, bytes) => expect(parseBytes(text)).toBe(bytes));

  it.each([
    ['250', 250],
    ['250ms', 250],
    ['1.5s', 1500],
    ['2m', 120_000],
    ['1h', 3_600_000],
    ['1h30m', 5_400_000],
    ['1m 30s 5ms', 90_005],
    ['1h30', null],
    ['1M', null],
    ['soon', null],
    ['0x10', null],
  ])('time %j', (text, ms) => expect(parseMs(text)).toBe(ms));

  it('applies the default unit to a bare number', () => expect(parseMs('3', 's')).toBe(3000));

  it.each([0, 1, 1000, 1024, 4096, 180_000_000, 3 * 1024 ** 3])(
    'describes %d so that it parses back',
    (n) => expect(parseBytes(formatByteSize(n))).toBe(n),
  );
});

describe('nearest name', () => {
  it.each([
    ['shard', 'shards'],
    ['electionms', 'electionMs'],
    ['xyz', null],
  ])('%s → %s', (text, name) => {
    expect(nearestName(text, ['shards', 'electionMs', 'engine'])).toBe(name);
  });
});
