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
import type { Piece } from '../../common/shard/descriptor.js';
import { BUCKETS } from '../../common/shard/slot.js';
import { HeaderTable, mix } from './header-table.js';
import { beginnings } from './key-parts.js';
import { bucketOfKey, HEAD_KEY_BYTES, spaceOfKey, TABLE_CODES, tableOfKey } from './keys.js';
import type { NodeStateOptions } from './node-state.js';
import type { OpenedStore } from './open.js';

/** The filter's part of what is given for headers: 16 bits a key where the table has 448. */
const PART = 8;
const DEFAULT_BYTES = 16 * 1024 * 1024;
const TWO_32 = 2 ** 32;

export class StoredKeys {
  private readonly words: Uint32Array;
  private readonly firstOwnSpace: number;
  /** Buckets of older spaces that were read whole; a byte each. */
  private readonly read = new Map<number, Uint8Array>();
  /** The word of what was hashed last. */
  private at = 0;

  /** `firstOwnSpace`: the store has no row in it, nor in any above. */
  constructor(limitBytes: number, firstOwnSpace: number) {
    this.words = new Uint32Array(Math.max(1, Math.floor(limitBytes / 4)));
    this.firstOwnSpace = firstOwnSpace;
  }

  /** Takes the key of any row of the store; those of heads matter. */
  add(key: Uint8Array): void {
    if (tableOfKey(key) !== TABLE_CODES.d) return;
    for (const length of beginnings(key, HEAD_KEY_BYTES)) this.mark(key, length);
    this.mark(key, key.length);
  }

  /**
   * False: the store surely has no head of this key, and none that begins with it when it ends with
   * one of its first `MAX_CUTS` cuts.
   */
  mayHave(key: Uint8Array): boolean {
    const bits = this.hash(key, key.length);
    if (((this.words[this.at] as number) & bits) === bits) return true;
    return !this.knows(spaceOfKey(key), bucketOfKey(key));
  }

  /** Every row that a snapshot of the store had in this piece was added since the start. */
  markRead({ space, range }: Piece): void {
    if (space >= this.firstOwnSpace) return;
    const buckets = this.read.get(space) ?? new Uint8Array(BUCKETS);
    this.read.set(space, buckets.fill(1, range.first, range.last + 1));
  }

  private knows(space: number, bucket: number): boolean {
    return space >= this.firstOwnSpace || this.read.get(space)?.[bucket] === 1;
  }

  private mark(key: Uint8Array, length: number): void {
    const bits = this.hash(key, length);
    this.words[this.at] = (this.words[this.at] as number) | bits;
  }

  /** Of so many first bytes up to four bits of one word: a single access to memory. */
  private hash(key: Uint8Array, length: number): number {
    let a = length;
    let b = 0;
    for (let i = 0; i < length; i++) {
      a = Math.imul(a ^ (key[i] as number), 0x9e3779b1);
      b = Math.imul((b << 5) | (b >>> 27), 0x85ebca77) + (key[i] as number);
    }
    this.at = Math.floor(((mix(a ^ (b >>> 16)) >>> 0) / TWO_32) * this.words.length);
    const bits = mix(b ^ (a >>> 16));
    return (1 << bits) | (1 << (bits >>> 5)) | (1 << (bits >>> 10)) | (1 << (bits >>> 15));
  }
}

/** What is remembered of keys that are no rows in memory, in one budget. */
export function rememberedKeys(
  { headerCacheBytes, hashSeed }: NodeStateOptions,
  { nextSpace }: OpenedStore,
): { readonly table: HeaderTable; readonly keys: StoredKeys } {
  const bytes = headerCacheBytes ?? DEFAULT_BYTES;
  const part = Math.floor(bytes / PART);
  return {
    table: new HeaderTable(bytes - part, hashSeed),
    keys: new StoredKeys(part, nextSpace),
  };
}
