/** Helpers for spans. A span is a range of buckets under one storage prefix. */
import type { StoragePrefix } from '../../common/ids.js';
import type { Span } from '../../common/shard/descriptor.js';
import { BUCKETS } from '../../common/shard/slot.js';

export const fullSpan = (storagePrefix: StoragePrefix): Span => ({
  storagePrefix,
  range: { first: 0, last: BUCKETS - 1 },
});

export const spansOverlap = (a: Span, b: Span): boolean =>
  a.storagePrefix === b.storagePrefix &&
  a.range.first <= b.range.last &&
  b.range.first <= a.range.last;

/** Maps each bucket to its storage prefix, or to 0 if no span covers it. */
export function prefixesByBucket(spans: readonly Span[]): Uint32Array {
  const prefixes = new Uint32Array(BUCKETS);
  for (const { range, storagePrefix } of spans)
    prefixes.fill(storagePrefix, range.first, range.last + 1);
  return prefixes;
}
