/**
 * Range reads over a collection's elements, merging the overlay with the store. Both are captured
 * at the same instant, so a concurrent flush can neither hide nor duplicate an element.
 */
import { assert } from '../../../common/assert.js';
import { asBuffer, type ByteKey } from '../../../common/bytes.js';
import { RkvError } from '../../../common/errors.js';
import type { EpochMs, MonoMs } from '../../../common/ids.js';
import type { StoreIterator } from '../../engine/ordered-store.js';
import type { ShardAccess } from '../context.js';
import { reportCorruption } from '../context.js';
import {
  decodeElement,
  elementKey,
  generationEnd,
  generationName,
  generationPrefix,
} from '../encoding/elements.js';
import type { CachedCollection, CachedElement } from '../overlay/cached-records.js';
import type { ElementPage, ElementRange, KeyRef } from '../types.js';
import { Heap } from './heap.js';

const PAGE_SIZE = 512;
const READ_AHEAD_BYTES = 64 * 1024;

interface Item {
  readonly name: ByteKey;
  readonly value: Uint8Array | null;
}

/** Returns null if the key no longer has this generation. */
export async function readElementsIfCurrent(
  shard: ShardAccess,
  ref: KeyRef,
  generation: number,
  range: ElementRange,
): Promise<ElementPage | null> {
  // The key may have been evicted while the read was queued.
  if (shard.peek(ref) === undefined) await shard.load([{ ...ref, need: 'meta' }]);
  const isCurrent = shard.peek(ref)?.meta?.generation === generation;
  return isCurrent ? readElements(shard, ref, generation, range) : null;
}

export async function readElements(
  shard: ShardAccess,
  ref: KeyRef,
  generation: number,
  range: ElementRange,
): Promise<ElementPage> {
  assert(generation !== 0, 'a string has no elements');
  if (shard.detached) throw replicaReplacedError();
  const cachedKey = shard.peek(ref);
  const cached = cachedKey?.collection?.generation === generation ? cachedKey.collection : null;
  const origin = cachedKey?.meta?.stats?.origin ?? ref;
  const name = cached?.name ?? generationName(origin, generation);
  const prefix = generationPrefix(shard.prefixForBucket(ref.bucket), ref.bucket, name);
  const page = new ElementPageBuilder(
    range,
    shard.descriptor.clusterTime,
    new Heap(isNameBefore, overlayElements(cached, range)),
  );
  if (cached?.complete) {
    page.merge([], true);
    return page.result();
  }
  const iterator = shard.context.store.iterate({
    gte: elementKey(prefix, range.from),
    lt: range.to === null ? generationEnd(prefix) : elementKey(prefix, range.to),
    readAheadBytes: READ_AHEAD_BYTES,
  });
  try {
    await fill(shard, page, iterator, prefix.length, range);
  } finally {
    await iterator.close();
  }
  return page.result();
}

const replicaReplacedError = (): RkvError =>
  new RkvError(
    'NOT_READY',
    'the replica was replaced while reading a collection; retry the request',
  );

const isNameBefore = (a: Item, b: Item): boolean => a.name < b.name;

/** The dirty elements in the range, or all elements in it if the collection is fully cached. */
function overlayElements(collection: CachedCollection | null, { from, to }: ElementRange): Item[] {
  const found: Item[] = [];
  if (collection === null) return found;
  const isIncluded = (element: CachedElement): boolean =>
    (element.dirtyInFlush !== 0 || collection.complete) &&
    element.name >= from &&
    (to === null || element.name < to);
  for (const element of collection.elements.values()) {
    if (isIncluded(element)) found.push({ name: element.name, value: element.value });
  }
  return found;
}

async function fill(
  shard: ShardAccess,
  page: ElementPageBuilder,
  iterator: StoreIterator,
  nameOffset: number,
  { count, deadline = Infinity as MonoMs }: ElementRange,
): Promise<void> {
  let pageSize = Math.min(count + 1, PAGE_SIZE);
  for (;;) {
    const pairs = await iterator.next(pageSize);
    if (shard.detached) throw replicaReplacedError();
    const items = pairs.map(([raw, stored]) => {
      const key = asBuffer(raw);
      const decoded = decodeElement(key, asBuffer(stored));
      if (decoded !== null)
        return { name: key.toString('latin1', nameOffset), value: decoded.payload };
      const reason = 'checksum mismatch in a collection element';
      throw reportCorruption(shard.context, shard.descriptor.shard, reason);
    });
    if (page.merge(items, pairs.length === 0)) return;
    if (shard.context.clock.monotonic() > deadline) {
      throw new RkvError('TIMEOUT', 'the collection could not be read before the deadline');
    }
    pageSize = PAGE_SIZE;
  }
}

class ElementPageBuilder {
  private readonly range: ElementRange;
  private readonly time: EpochMs;
  private readonly overlay: Heap<Item>;
  private readonly items: { name: ByteKey; value: Uint8Array }[] = [];
  private bytes = 0;
  private done = false;

  constructor(range: ElementRange, time: EpochMs, overlay: Heap<Item>) {
    this.range = range;
    this.time = time;
    this.overlay = overlay;
  }

  result(): ElementPage {
    return { items: this.items, done: this.done, time: this.time };
  }

  /**
   * Merges the next stored elements. Returns true if the page is full or the range is exhausted.
   */
  merge(stored: readonly Item[], end: boolean): boolean {
    for (const item of stored) {
      if (this.mergeOverlay(item.name) || this.add(item)) return true;
    }
    if (!end) return false;
    this.done = !this.mergeOverlay(null);
    return true;
  }

  /** Adds overlay elements up to and including `name`. Returns true if the page is full. */
  private mergeOverlay(name: ByteKey | null): boolean {
    for (let next = this.overlay.peek(); next !== undefined; next = this.overlay.peek()) {
      if (name !== null && next.name > name) return false;
      if (this.add(next)) return true;
      this.overlay.pop();
      this.lastOverlayName = next.name;
    }
    return false;
  }

  private lastOverlayName: ByteKey | null = null;

  private add({ name, value }: Item): boolean {
    if (value === null || name === this.lastOverlayName) return false;
    const size = name.length + value.length;
    const { count, bytes } = this.range;
    const full = this.items.length >= count || this.bytes + size > bytes;
    if (full && this.items.length > 0) return true;
    this.bytes += size;
    this.items.push({ name, value });
    return false;
  }
}
