/**
 * Which keys the store may have, and which beginnings of keys: a Bloom filter, so that the first
 * write of a key reads nothing, and a scan only the buckets that have something for it. A "no" must
 * be right, or counts, digests and pages would be wrong; a "yes" may be a mistake and costs a read.
 *
 * Why a "no" is right: every row comes into the store through the one writer, and its batches add
 * every head here before they are written. So all is known of a space that this process gave out,
 * and of a bucket whose rows were all read under one snapshot of the store (the scrub after a
 * start): what that snapshot does not show was written by this process. Nothing is ever removed.
 */
import type { Span } from '../../common/shard/descriptor.js';
import { BUCKETS } from '../../common/shard/slot.js';
import { KeyMetaCache, mix } from './header-table.js';
import { indexedPrefixLengths } from './key-parts.js';
import {
  bucketOfKey,
  DATA_KEY_HEADER_BYTES,
  prefixOfKey,
  TABLE_CODES,
  tableOfKey,
} from './keys.js';
import type { NodeStateOptions } from './node-state.js';
import type { OpenedStore } from './open.js';

/** The filter's part of what is given for headers: 16 bits a key where the table has 448. */
const FILTER_BUDGET_DIVISOR = 8;
const DEFAULT_BYTES = 16 * 1024 * 1024;
const TWO_32 = 2 ** 32;

export class KeyFilter {
  private readonly words: Uint32Array;
  private readonly firstNewPrefix: number;
  /** Buckets of older spaces that were read whole; a byte each. */
  private readonly scannedBuckets = new Map<number, Uint8Array>();
  /** The word of what was hashed last. */
  private wordIndex = 0;

  /** `firstOwnSpace`: the store has no row in it, nor in any above. */
  constructor(limitBytes: number, firstNewPrefix: number) {
    this.words = new Uint32Array(Math.max(1, Math.floor(limitBytes / 4)));
    this.firstNewPrefix = firstNewPrefix;
  }

  /** Takes the key of any row of the store; those of heads matter. */
  add(key: Uint8Array): void {
    if (tableOfKey(key) !== TABLE_CODES.d) return;
    for (const length of indexedPrefixLengths(key, DATA_KEY_HEADER_BYTES))
      this.setBits(key, length);
    this.setBits(key, key.length);
  }

  /**
   * False: the store surely has no head of this key, and none that begins with it when it ends with
   * one of its first `MAX_CUTS` cuts.
   */
  mayContain(key: Uint8Array): boolean {
    const bits = this.hash(key, key.length);
    if (((this.words[this.wordIndex] as number) & bits) === bits) return true;
    return !this.covers(prefixOfKey(key), bucketOfKey(key));
  }

  /** Every row that a snapshot of the store had in this piece was added since the start. */
  markScanned({ space: storagePrefix, range }: Span): void {
    if (storagePrefix >= this.firstNewPrefix) return;
    const buckets = this.scannedBuckets.get(storagePrefix) ?? new Uint8Array(BUCKETS);
    this.scannedBuckets.set(storagePrefix, buckets.fill(1, range.first, range.last + 1));
  }

  private covers(storagePrefix: number, bucket: number): boolean {
    return (
      storagePrefix >= this.firstNewPrefix || this.scannedBuckets.get(storagePrefix)?.[bucket] === 1
    );
  }

  private setBits(key: Uint8Array, length: number): void {
    const bits = this.hash(key, length);
    this.words[this.wordIndex] = (this.words[this.wordIndex] as number) | bits;
  }

  /** Of so many first bytes up to four bits of one word: a single access to memory. */
  private hash(key: Uint8Array, length: number): number {
    let a = length;
    let b = 0;
    for (let i = 0; i < length; i++) {
      a = Math.imul(a ^ (key[i] as number), 0x9e3779b1);
      b = Math.imul((b << 5) | (b >>> 27), 0x85ebca77) + (key[i] as number);
    }
    this.wordIndex = Math.floor(((mix(a ^ (b >>> 16)) >>> 0) / TWO_32) * this.words.length);
    const bits = mix(b ^ (a >>> 16));
    return (1 << bits) | (1 << (bits >>> 5)) | (1 << (bits >>> 10)) | (1 << (bits >>> 15));
  }
}

/** What is remembered of keys that are no rows in memory, in one budget. */
export function createKeyCaches(
  { headerCacheBytes, hashSeed }: NodeStateOptions,
  { nextPrefix }: OpenedStore,
): { readonly metaCache: KeyMetaCache; readonly keyFilter: KeyFilter } {
  const bytes = headerCacheBytes ?? DEFAULT_BYTES;
  const filterBytes = Math.floor(bytes / FILTER_BUDGET_DIVISOR);
  return {
    metaCache: new KeyMetaCache(bytes - filterBytes, hashSeed),
    keyFilter: new KeyFilter(filterBytes, nextPrefix),
  };
}
