/**
 * Estimates a shard's hottest keys and buckets with a Space-Saving sketch (Metwally et al. 2005)
 * and per-bucket counters. On average one request in 32 is sampled; the others cost one decrement.
 * Counts decay exponentially as new samples arrive.
 */
import { type ByteKey, toByteKey } from '../bytes.js';
import { rowByCode } from '../commands/catalog.js';
import { keysOf } from '../commands/route.js';
import { createPrng, type Prng } from '../prng.js';
import type { Command } from '../request.js';
import type { BucketRange } from './descriptor.js';
import { BUCKETS, bucketOf } from './slot.js';

const MEAN_DISTANCE = 32;
const MAX_KEYS = 32;
/** All counts are halved after this many samples. */
const FADES_AFTER = 512;
const ENOUGH = 64;
/** Minimum fraction of requests for a key to count as hot. */
const HOT_PART = 0.02;
/** Longer keys are truncated. */
const MAX_KEY_BYTES = 256;

export interface HotKey {
  readonly key: ByteKey;
  readonly database: number;
  /** Lower bound on the key's fraction of the shard's requests. */
  readonly part: number;
}

interface Named {
  readonly key: ByteKey;
  readonly database: number;
}

export class Heat {
  /** Maps a tracked key to its index in the arrays below. */
  readonly #places = new Map<string, number>();
  readonly #names: Named[] = [];
  readonly #counts = new Float64Array(MAX_KEYS);
  /** Maximum overestimate of each count, inherited from the evicted key. */
  readonly #errors = new Float64Array(MAX_KEYS);
  readonly #buckets = new Float64Array(BUCKETS);
  readonly #prng: Prng;
  #distance = 1;
  #samples = 0;
  #untilFades = FADES_AFTER;

  constructor(seed: number) {
    this.#prng = createPrng(seed);
  }

  pass(command: Command): void {
    if (--this.#distance <= 0) this.#look(command);
  }

  #look({ code, database, args }: Command): void {
    this.#distance = 1 + this.#prng.below(2 * MEAN_DISTANCE - 1);
    const row = rowByCode(code);
    const keys = row === undefined ? [] : keysOf(row, args);
    const key = keys[keys.length > 1 ? this.#prng.below(keys.length) : 0];
    if (key === undefined) return;
    this.#samples++;
    const bucket = bucketOf(key);
    this.#buckets[bucket] = (this.#buckets[bucket] as number) + 1;
    this.#count(toByteKey(key.subarray(0, MAX_KEY_BYTES)), database);
    if (--this.#untilFades <= 0) this.#fade();
  }

  #count(key: ByteKey, database: number): void {
    const name = nameOf(key, database);
    let place = this.#places.get(name);
    if (place === undefined) {
      place = this.#places.size < MAX_KEYS ? this.#places.size : this.#coldest();
      const before = this.#names[place];
      if (before !== undefined) this.#places.delete(nameOf(before.key, before.database));
      this.#errors[place] = this.#counts[place] as number;
      this.#places.set(name, place);
      this.#names[place] = { key, database };
    }
    this.#counts[place] = (this.#counts[place] as number) + 1;
  }

  /** Returns the index of the smallest count. */
  #coldest(): number {
    const counts = this.#counts;
    let coldest = 0;
    for (let place = 1; place < MAX_KEYS; place++) {
      if ((counts[place] as number) < (counts[coldest] as number)) coldest = place;
    }
    return coldest;
  }

  #fade(): void {
    this.#untilFades = FADES_AFTER;
    this.#samples /= 2;
    for (const counts of [this.#buckets, this.#counts, this.#errors]) {
      for (let i = 0; i < counts.length; i++) counts[i] = (counts[i] as number) / 2;
    }
  }

  /** Returns hot keys, hottest first. Empty if the load is uniform or there are too few samples. */
  hottest(most: number): readonly HotKey[] {
    if (this.#samples < ENOUGH) return [];
    const surely = (place: number): number =>
      (this.#counts[place] as number) - (this.#errors[place] as number);
    return this.#names
      .map((name, place) => ({ ...name, part: surely(place) / this.#samples }))
      .filter(({ part }) => part >= HOT_PART)
      .sort((a, b) => b.part - a.part)
      .slice(0, most);
  }

  /**
   * Returns the bucket boundary that divides the load most evenly, and the lighter side's fraction.
   */
  halves({ first, last }: BucketRange): { readonly at: number; readonly part: number } | null {
    let total = 0;
    for (let bucket = first; bucket <= last; bucket++) total += this.#buckets[bucket] as number;
    if (total < ENOUGH) return null;
    let best: { at: number; part: number } | null = null;
    let before = 0;
    for (let at = first + 1; at <= last; at++) {
      before += this.#buckets[at - 1] as number;
      const part = Math.min(before, total - before) / total;
      if (best === null || part > best.part) best = { at, part };
    }
    return best;
  }
}

const nameOf = (key: ByteKey, database: number): string => `${database}:${key}`;
