/**
 * Estimates a shard's hottest keys and buckets with a Space-Saving sketch (Metwally et al. 2005)
 * and per-bucket counters. On average one command in 32 is sampled; the others are only counted.
 * Counts decay exponentially as new samples arrive.
 */
import { type ByteKey, fromByteKey, toByteKey } from '../../common/bytes.js';
import { createPrng, type Prng } from '../../common/prng.js';
import { SampleCountdown } from '../../common/sampling.js';
import { fromKeyId } from '../../kv/entry/intent.js';
import { isRequest, type LockItem, type Operation, type ShardWork } from '../../kv/operation.js';
import { membersOf, namedKeys, toKeyRef } from '../../kv/request.js';
import type { BucketRange } from '../../shard/descriptor.js';
import { BUCKETS } from '../../shard/slot.js';
import type { KeyRef } from '../../storage/store/types.js';

/** Bounds the time spent on one request, and its weight in the estimates. */
const MAX_SAMPLES_PER_REQUEST = 8;
const MAX_KEYS = 32;
/** All counts are halved after this many samples. */
const DECAY_INTERVAL = 512;
const MIN_SAMPLES = 64;
/** Minimum fraction of requests for a key to count as hot. */
const MIN_HOT_SHARE = 0.02;
/** Longer keys are truncated. */
const MAX_KEY_BYTES = 256;

export interface HotKey {
  readonly key: ByteKey;
  readonly database: number;
  /** Lower bound on the key's fraction of the shard's commands. */
  readonly part: number;
}

interface TrackedKey {
  readonly key: ByteKey;
  readonly database: number;
  count: number;
  /** Maximum overestimate of `count`, inherited from the evicted key. */
  error: number;
}

/** The keys that a cross-shard transaction opens. Its validation and commit only revisit them. */
function openedItems(operation: Operation): readonly LockItem[] {
  if (operation.kind === 'lock') return operation.items;
  return operation.kind === 'read-keys' && operation.onLocked === 'wait' ? operation.items : [];
}

function commandCount(work: ShardWork): number {
  if (!isRequest(work)) return openedItems(work).length;
  return work.kind === 'group' ? work.members.length : 1;
}

export class LoadSampler {
  /** Commands so far. Each key of a cross-shard transaction counts as one. */
  commands = 0;
  /** Like `commands`, by kind, and counting each command of a MULTI too. */
  readonly totals = { reads: 0, writes: 0 };
  readonly #keys: TrackedKey[] = [];
  readonly #buckets = new Float64Array(BUCKETS);
  readonly #prng: Prng;
  readonly #countdown: SampleCountdown;
  #samples = 0;
  #untilDecay = DECAY_INTERVAL;

  constructor(seed: number) {
    this.#prng = createPrng(seed);
    this.#countdown = new SampleCountdown(seed + 1);
  }

  record(work: ShardWork): void {
    this.#addToTotals(work);
    const commands = commandCount(work);
    this.commands += commands;
    const samples = Math.min(this.#countdown.advance(commands), MAX_SAMPLES_PER_REQUEST);
    for (let i = 0; i < samples; i++) {
      const key = this.#pickKey(work);
      if (key !== undefined) this.#sample(key);
    }
  }

  #addToTotals(work: ShardWork): void {
    const { totals } = this;
    if (!isRequest(work)) {
      const mayWrite = work.kind === 'lock' && work.mode === 'exclusive' && work.role !== 'reader';
      for (const item of openedItems(work)) {
        // A request for pages revisits a key that is already open.
        if (!('key' in item) || item.pages !== undefined) continue;
        if (mayWrite && !item.isShared) totals.writes++;
        else totals.reads++;
      }
    } else if (work.kind === 'group' || work.kind === 'batch') {
      for (const member of work.members) this.#addToTotals(member);
    } else if (work.isWrite) totals.writes++;
    else totals.reads++;
  }

  #pickKey(work: ShardWork): KeyRef | undefined {
    if (!isRequest(work)) {
      const item = this.#pick(openedItems(work));
      return item && 'key' in item ? fromKeyId(item.bucket, item.key) : undefined;
    }
    const member = this.#pick(membersOf(work));
    const named = member && this.#pick([...namedKeys(member)]);
    return named && toKeyRef(named);
  }

  #pick<T>(items: readonly T[]): T | undefined {
    return items[items.length > 1 ? this.#prng.below(items.length) : 0];
  }

  #sample({ bucket, database, key }: KeyRef): void {
    this.#samples++;
    this.#buckets[bucket] = (this.#buckets[bucket] as number) + 1;
    // The copy keeps a slice from retaining the whole of a long key.
    this.#count(toByteKey(fromByteKey(key.slice(0, MAX_KEY_BYTES))), database);
    if (--this.#untilDecay <= 0) this.#decay();
  }

  #count(key: ByteKey, database: number): void {
    const keys = this.#keys;
    const tracked = keys.find((each) => each.key === key && each.database === database);
    if (tracked !== undefined) tracked.count++;
    else if (keys.length < MAX_KEYS) keys.push({ key, database, count: 1, error: 0 });
    else {
      const coldest = keys.reduce((a, b) => (b.count < a.count ? b : a));
      keys[keys.indexOf(coldest)] = {
        key,
        database,
        count: coldest.count + 1,
        error: coldest.count,
      };
    }
  }

  #decay(): void {
    this.#untilDecay = DECAY_INTERVAL;
    this.#samples /= 2;
    this.#buckets.set(this.#buckets.map((count) => count / 2));
    for (const tracked of this.#keys) {
      tracked.count /= 2;
      tracked.error /= 2;
    }
  }

  /** Returns hot keys, hottest first. Empty if the load is uniform or there are too few samples. */
  hottest(limit: number): readonly HotKey[] {
    if (this.#samples < MIN_SAMPLES) return [];
    return this.#keys
      .map(({ key, database, count, error }) => ({
        key,
        database,
        part: (count - error) / this.#samples,
      }))
      .filter(({ part }) => part >= MIN_HOT_SHARE)
      .sort((a, b) => b.part - a.part)
      .slice(0, limit);
  }

  /**
   * Returns the bucket boundary that divides the load most evenly, and the lighter side's fraction.
   */
  bestSplitPoint({
    first,
    last,
  }: BucketRange): { readonly bucket: number; readonly lighterFraction: number } | null {
    let total = 0;
    for (let bucket = first; bucket <= last; bucket++) total += this.#buckets[bucket] as number;
    if (total < MIN_SAMPLES) return null;
    let best: { bucket: number; lighterFraction: number } | null = null;
    let before = 0;
    for (let bucket = first + 1; bucket <= last; bucket++) {
      before += this.#buckets[bucket - 1] as number;
      const lighterFraction = Math.min(before, total - before) / total;
      if (best === null || lighterFraction > best.lighterFraction)
        best = { bucket, lighterFraction };
    }
    return best;
  }
}
