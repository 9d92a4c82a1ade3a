/**
 * Remembers a node's recent key deletions, so that WATCH can tell whether a missing key has existed
 * in the meantime. Not replicated or persisted: whatever is forgotten raises its bucket's floor, which
 * can cause a needless conflict but never hides a change.
 *
 * Revisions are only compared within a bucket, where they keep growing through splits and merges. The
 * table therefore need not know which shard owns a bucket.
 *
 * @see docs/internals/execution.md#watch
 */

import { mix32 } from '../../common/integers.js';
import { type BucketRange, contains } from '../../shard/descriptor.js';
import { BUCKETS } from '../../shard/slot.js';
import { bucketOfCount, countIndex, matchesDatabase } from './counters.js';
import type { KeyRef } from './types.js';

const SLOT_BYTES = 16;
const MAX_LOAD = 0.75;

function raise(revisions: Float64Array, index: number, revision: number): void {
  if (revision > (revisions[index] as number)) revisions[index] = revision;
}

/** A hash table with linear probing, from a key's hash to a revision. */
class Generation {
  /** The highest revision stored for each bucket. */
  readonly latest = new Float64Array(BUCKETS);
  /** Pairs of hash and revision. A free slot is all zeros. */
  readonly #slots: Float64Array;
  readonly #slotCount: number;
  #size = 0;

  constructor(bytes: number) {
    this.#slotCount = Math.max(4, Math.floor(bytes / SLOT_BYTES));
    this.#slots = new Float64Array(2 * this.#slotCount);
  }

  get isFull(): boolean {
    return this.#size >= MAX_LOAD * this.#slotCount;
  }

  get(hash: number): number {
    return this.#slots[this.#find(hash) + 1] as number;
  }

  add(hash: number, bucket: number, revision: number): void {
    const offset = this.#find(hash);
    if (this.#slots[offset] === 0) this.#size++;
    this.#slots[offset] = hash;
    raise(this.#slots, offset + 1, revision);
    raise(this.latest, bucket, revision);
  }

  clear(): void {
    this.#slots.fill(0);
    this.latest.fill(0);
    this.#size = 0;
  }

  /** Returns the offset of the hash's slot, or of the free slot where it belongs. */
  #find(hash: number): number {
    const slots = this.#slots;
    let offset = 2 * ((hash & 0x3fff_ffff) % this.#slotCount);
    while (slots[offset] !== 0 && slots[offset] !== hash)
      offset = offset + 2 === slots.length ? 0 : offset + 2;
    return offset;
  }
}

export class Tombstones {
  #current: Generation;
  #previous: Generation;
  readonly #seed: number;
  /** By bucket: any key may have been deleted up to this revision. */
  readonly #floors = new Float64Array(BUCKETS);
  /** By `countIndex`: the revision at which a key was last created. */
  readonly #lastCreations = new Map<number, number>();
  /** By `countIndex`: the last creation before the latest FLUSHDB. */
  readonly #clearedCreations = new Map<number, number>();

  /** Keeps at least the last 24,576 distinct keys for each MiB of `limitBytes`. */
  constructor(limitBytes: number, seed: number) {
    this.#current = new Generation(limitBytes / 2);
    this.#previous = new Generation(limitBytes / 2);
    this.#seed = seed;
  }

  /** See `ShardState.tombstoneRevision`. */
  get(ref: KeyRef): number {
    const hash = this.#hash(ref);
    return Math.max(
      this.#current.get(hash),
      this.#previous.get(hash),
      this.#floors[ref.bucket] as number,
      this.#clearedCreations.get(countIndex(ref.bucket, ref.database)) ?? 0,
    );
  }

  add(ref: KeyRef, revision: number): void {
    if (this.#current.isFull) {
      const oldest = this.#previous;
      for (const [bucket, latest] of oldest.latest.entries()) raise(this.#floors, bucket, latest);
      oldest.clear();
      this.#previous = this.#current;
      this.#current = oldest;
    }
    this.#current.add(this.#hash(ref), ref.bucket, revision);
  }

  /** See `ShardState.recordCreation`. */
  onCreate(ref: KeyRef, shardRevision: number, keyRevision: number): void {
    const index = countIndex(ref.bucket, ref.database);
    if (shardRevision > (this.#lastCreations.get(index) ?? 0))
      this.#lastCreations.set(index, shardRevision);
    // Once the key has expired, its own revision would date its creation too early.
    if (keyRevision < shardRevision) this.add(ref, shardRevision);
  }

  /** FLUSHDB does not list its keys, but none of them is newer than its bucket's last creation. */
  onClear(database: number | null, buckets: BucketRange): void {
    for (const [index, revision] of this.#lastCreations) {
      if (matchesDatabase(database, index & 0xff) && contains(buckets, bucketOfCount(index)))
        this.#clearedCreations.set(index, revision);
    }
  }

  /** Declares the deletions up to `revision` unknown. */
  forget({ first, last }: BucketRange, revision: number): void {
    for (let bucket = first; bucket <= last; bucket++) raise(this.#floors, bucket, revision);
  }

  /** A positive integer of 52 bits. Keys that collide share a tombstone, which is safe. */
  #hash({ database, key }: KeyRef): number {
    let low = mix32(this.#seed ^ database);
    let high = mix32(low + 1);
    for (let at = 0; at < key.length; at++) {
      const byte = key.charCodeAt(at);
      low = Math.imul(low ^ byte, 0x9e3779b1);
      high = Math.imul((high << 5) | (high >>> 27), 0x85ebca77) + byte;
    }
    return 1 + (mix32(high) >>> 12) * 2 ** 32 + (mix32(low ^ high) >>> 0);
  }
}
