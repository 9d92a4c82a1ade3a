import { expect, it } from 'vitest';
import { epochMs } from '../../../src/common/time.js';
import { TimestampCache } from '../../../src/kv/source/timestamp-cache.js';

const names = (prefix: string, length: number) => Array.from({ length }, (_, i) => prefix + i);

/** Records `early` at time 10, keeps detail from 20 until 100, and records other keys at 30. */
function withUses(count: number) {
  const cache = new TimestampCache();
  cache.unusedSince('early');
  cache.advance(epochMs(10));
  cache.record('early');
  cache.advance(epochMs(20));
  cache.keepDetail(epochMs(100));
  cache.advance(epochMs(30));
  for (const key of names('used', count)) cache.record(key);
  return cache;
}

it('tells unused keys from used ones for as long as it keeps detail', () => {
  const cache = withUses(2000);
  const latest = () => Math.max(...names('new', 2000).map((key) => cache.unusedSince(key)));
  expect(latest()).toBe(20);
  cache.advance(epochMs(101));
  expect(latest()).toBe(30);
});

it.for([2000, 40_000])('never answers too early after %i uses', (count) => {
  const cache = withUses(count);
  cache.advance(epochMs(40));
  cache.keepDetail(epochMs(100));
  expect(cache.unusedSince('early')).toBeGreaterThanOrEqual(10);
  expect(names('used', count).filter((key) => cache.unusedSince(key) < 30)).toEqual([]);
  cache.recordAll();
  expect(cache.unusedSince('new')).toBe(40);
});
