/** Helpers for spans. A span is a range of buckets under one storage prefix. */

import { asBuffer } from '../../common/bytes.js';
import type { Descriptor, Span } from '../../shard/descriptor.js';
import type { StoragePrefix } from '../../shard/ids.js';
import { BUCKETS } from '../../shard/slot.js';
import {
  readPages,
  type StoreIterator,
  type StoreRange,
  type StoreSnapshot,
} from '../engine/ordered-store.js';
import type { ShardAccess } from './context.js';
import { bucketStart } from './encoding/keys.js';

export const fullSpan = (storagePrefix: StoragePrefix): Span => ({
  storagePrefix,
  range: { first: 0, last: BUCKETS - 1 },
});

/** The store keys of a span. */
export const spanRange = ({ storagePrefix, range }: Span): StoreRange => ({
  gte: bucketStart(storagePrefix, range.first),
  lt: bucketStart(storagePrefix, range.last + 1),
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

export function ownedBuckets(descriptor: Descriptor): number[] {
  const buckets: number[] = [];
  for (const { range } of descriptor.spans) {
    for (let bucket = range.first; bucket <= range.last; bucket++) buckets.push(bucket);
  }
  return buckets.sort((a, b) => a - b);
}

const PAGE_SIZE = 1000;
const READ_AHEAD_BYTES = 512 * 1024;

/** Yields the records of a span as pages of store keys and values. */
export async function* spanPages(
  snapshot: StoreSnapshot,
  span: Span,
): AsyncGenerator<readonly (readonly [Buffer, Buffer])[]> {
  const range = { ...spanRange(span), readAheadBytes: READ_AHEAD_BYTES };
  for await (const page of readPages(snapshot, range, PAGE_SIZE))
    yield page.map(([key, value]) => [asBuffer(key), asBuffer(value)] as const);
}

/** `lt` is an exclusive upper bound below the end of the replica's spans. */
type IterateOptions = Partial<Pick<StoreRange, 'reverse' | 'readAheadBytes' | 'lt' | 'keysOnly'>>;

/**
 * Opens one iterator across all of a replica's spans. Its bounds may include other replicas' data,
 * so readers must seek to each bucket.
 */
export function iterateShard(
  descriptor: Descriptor,
  source: Pick<StoreSnapshot, 'iterate'>,
  options: IterateOptions,
): StoreIterator {
  const prefixes = descriptor.spans.map((span) => span.storagePrefix);
  return source.iterate({
    gte: bucketStart(Math.min(...prefixes) as StoragePrefix, 0),
    lt: bucketStart(Math.max(...prefixes) as StoragePrefix, BUCKETS),
    ...options,
  });
}

/** Runs `read` on a new snapshot of the store, with an iterator from `iterateShard`. */
export async function withShardIterator<T>(
  { context, descriptor }: ShardAccess,
  options: IterateOptions,
  read: (iterator: StoreIterator, snapshot: StoreSnapshot) => Promise<T>,
): Promise<T> {
  const snapshot = context.store.snapshot();
  const iterator = iterateShard(descriptor, snapshot, options);
  try {
    return await read(iterator, snapshot);
  } finally {
    await iterator.close();
    await snapshot.close();
  }
}
