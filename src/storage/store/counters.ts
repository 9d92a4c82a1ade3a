/**
 * Key count, byte count and digest for each bucket and database of a replica. Every put and delete
 * updates them, and they are flushed as one record in the same batch as the data. The scrubber and
 * snapshot transfers verify the data against them.
 */

import { MAX_USER_DATABASE, PROBE_DATABASE } from '../../api/limits.js';
import {
  DIGEST_MODULUS,
  digestMinus,
  digestPlus,
  getUint56,
  putUint56,
} from '../../common/integers.js';
import { type BucketRange, contains } from '../../shard/descriptor.js';
import { BUCKETS } from '../../shard/slot.js';

export interface BucketCounter {
  keys: number;
  /** Number of keys that have an expiry. */
  expires: number;
  /** Upper bound on the keys' expiry times. Not persisted: Infinity for counters read from disk. */
  latestExpiry: number;
  /** Total size of keys, values and elements. */
  bytes: number;
  /** Sum of the records' CRCs modulo 2^52. */
  digest: number;
}

/** bucket u16, database u8, then keys, bytes, digest of 7 bytes each */
const ENTRY_BYTES = 3 + 3 * 7;
/** Flag in the bucket field: the entry holds only the number of expiring keys. */
const EXPIRES_BIT = 0x2000;
/** Flag in the bucket field: the entry holds only a FLUSHDB watermark. */
const CLEARED_BIT = 0x8000;

const TYPICAL_PAGE_BYTES = 1024;

const ALL_BUCKETS: BucketRange = { first: 0, last: BUCKETS - 1 };

export const countIndex = (bucket: number, database: number): number => (bucket << 8) | database;
export const bucketOfCount = (index: number): number => index >>> 8;

/** Whether `selected`, where null stands for all user databases, includes `database`. */
export const matchesDatabase = (selected: number | null, database: number): boolean =>
  selected === null ? database <= MAX_USER_DATABASE : database === selected;

export class BucketCounters {
  readonly entries = new Map<number, BucketCounter>();
  /**
   * FLUSHDB watermarks by `countIndex`. Keys at or below the revision are logically deleted but may
   * still be stored (see `ClearedKeyGc`). Not replicated: each node collects at its own pace.
   */
  readonly cleared = new Map<number, number>();
  changed = false;

  getOrCreate(bucket: number, database: number): BucketCounter {
    const index = countIndex(bucket, database);
    let count = this.entries.get(index);
    if (!count) {
      count = { ...EMPTY_COUNTER };
      this.entries.set(index, count);
    }
    return count;
  }

  keyCount(bucket: number, database: number): number {
    return this.entries.get(countIndex(bucket, database))?.keys ?? 0;
  }

  /** False only if every key of the bucket and database has expired at `time`. */
  mayHaveLiveKeys(bucket: number, database: number, time: number): boolean {
    const count = this.entries.get(countIndex(bucket, database)) ?? EMPTY_COUNTER;
    return count.keys > count.expires || (count.keys > 0 && count.latestExpiry > time);
  }

  /** True if no key of the bucket and database has an expiry, and none that FLUSHDB removed is stored. */
  areAllStoredKeysLive(bucket: number, database: number): boolean {
    const index = countIndex(bucket, database);
    return !this.entries.get(index)?.expires && !this.cleared.has(index);
  }

  /**
   * Roughly the store's records for a bucket and database: keys, expiry index entries and pages.
   * Infinity while keys that FLUSHDB removed are stored, since nothing counts those.
   */
  estimateRecords(bucket: number, database: number): number {
    const index = countIndex(bucket, database);
    const { keys, expires, bytes } = this.entries.get(index) ?? EMPTY_COUNTER;
    return this.cleared.has(index) ? Infinity : keys + expires + bytes / TYPICAL_PAGE_BYTES;
  }

  add(
    bucket: number,
    database: number,
    bytes: number,
    crc: number,
    expiresAt: number | null = null,
  ): void {
    const count = this.#touch(bucket, database);
    count.keys++;
    if (expiresAt !== null) {
      count.latestExpiry = count.expires > 0 ? Math.max(count.latestExpiry, expiresAt) : expiresAt;
      count.expires++;
    }
    count.bytes += bytes;
    count.digest = digestPlus(count.digest, crc);
  }

  remove(bucket: number, database: number, bytes: number, crc: number, expires = false): void {
    const count = this.#touch(bucket, database);
    count.keys--;
    if (expires) count.expires--;
    count.bytes -= bytes;
    count.digest = digestMinus(count.digest, crc);
  }

  /** Whether a stored key with this revision has been removed by FLUSHDB. */
  isCleared(bucket: number, database: number, revision: number): boolean {
    if (this.cleared.size === 0) return false;
    return revision <= this.clearedUpTo(bucket, database);
  }

  /** The highest revision that FLUSHDB has removed, or -1 if none of those keys is still stored. */
  clearedUpTo(bucket: number, database: number): number {
    return this.cleared.get(countIndex(bucket, database)) ?? -1;
  }

  /**
   * Resets the counters of a database (null: all user databases) and sets its FLUSHDB watermarks.
   */
  clearDatabase(database: number | null, revision: number, buckets = ALL_BUCKETS): void {
    for (const [index, count] of this.entries) {
      if (count.keys === 0 || !matchesDatabase(database, index & 0xff)) continue;
      if (!contains(buckets, bucketOfCount(index))) continue;
      count.keys = 0;
      count.expires = 0;
      count.bytes = 0;
      count.digest = 0;
      this.cleared.set(index, revision);
      this.changed = true;
    }
  }

  /** Drops a FLUSHDB watermark after GC, unless a later FLUSHDB has replaced it. */
  markPurged(index: number, revision: number): void {
    if (this.cleared.get(index) !== revision) return;
    this.cleared.delete(index);
    this.changed = true;
  }

  /** Adds a record that is covered by the digest but is not a user key. */
  addDigest(bucket: number, crc: number): void {
    const count = this.#touch(bucket, 0);
    count.digest = digestPlus(count.digest, crc);
  }

  removeDigest(bucket: number, crc: number): void {
    const count = this.#touch(bucket, 0);
    count.digest = digestMinus(count.digest, crc);
  }

  /** Moves the counters of `firstBucket` and above to `to`, or discards them if `to` is null. */
  transferTo(to: BucketCounters | null, firstBucket: number): void {
    if (to !== null) to.changed = true;
    this.changed = true;
    for (const [index, count] of this.entries) {
      if (bucketOfCount(index) < firstBucket) continue;
      this.entries.delete(index);
      to?.entries.set(index, count);
    }
    for (const [index, upTo] of this.cleared) {
      if (bucketOfCount(index) < firstBucket) continue;
      this.cleared.delete(index);
      to?.cleared.set(index, upTo);
    }
  }

  #touch(bucket: number, database: number): BucketCounter {
    this.changed = true;
    return this.getOrCreate(bucket, database);
  }

  /** Totals for one database, or for all user databases if omitted. */
  total(database?: number, buckets = ALL_BUCKETS): { keys: number; bytes: number } {
    let keys = 0;
    let bytes = 0;
    for (const [index, count] of this.entries) {
      const entryDatabase = index & 0xff;
      if (database === undefined ? entryDatabase === PROBE_DATABASE : entryDatabase !== database)
        continue;
      if (!contains(buckets, bucketOfCount(index))) continue;
      // Idempotency records are not user keys, but compaction and snapshots must know their size.
      if (database !== undefined || entryDatabase <= MAX_USER_DATABASE) keys += count.keys;
      bytes += count.bytes;
    }
    return { keys, bytes };
  }

  expiringKeyCount(database: number): number {
    let sum = 0;
    for (const [index, { expires }] of this.entries)
      if ((index & 0xff) === database) sum += expires;
    return sum;
  }

  digest(): number {
    let sum = 0;
    for (const { digest } of this.entries.values()) sum = digestPlus(sum, digest);
    return sum;
  }

  /** Describes the first bucket whose counters differ from `found`, or returns null. */
  findMismatch(found: BucketCounters, buckets?: BucketRange): string | null {
    for (const index of new Set([...this.entries.keys(), ...found.entries.keys()])) {
      const bucket = bucketOfCount(index);
      if (buckets !== undefined && !contains(buckets, bucket)) continue;
      const expected = this.entries.get(index) ?? EMPTY_COUNTER;
      const actual = found.entries.get(index) ?? EMPTY_COUNTER;
      const sameKeys = expected.keys === actual.keys && expected.expires === actual.expires;
      if (!sameKeys || expected.bytes !== actual.bytes || expected.digest !== actual.digest) {
        return (
          `bucket ${bucket} database ${index & 0xff}: expected ${describe(expected)}, found ` +
          `${describe(actual)}`
        );
      }
    }
    return null;
  }

  encode(): Buffer {
    for (const [index, { keys, bytes, digest }] of this.entries) {
      if (keys === 0 && bytes === 0 && digest === 0) this.entries.delete(index);
    }
    const expiring = [...this.entries].filter(([, { expires }]) => expires > 0);
    const entries = this.entries.size + this.cleared.size + expiring.length;
    const bytes = Buffer.alloc(entries * ENTRY_BYTES);
    let offset = 0;
    const put = (index: number, flag: number, ...fields: number[]): void => {
      bytes.writeUInt16BE(bucketOfCount(index) | flag, offset);
      bytes[offset + 2] = index & 0xff;
      for (const [i, field] of fields.entries()) putUint56(bytes, offset + 3 + 7 * i, field);
      offset += ENTRY_BYTES;
    };
    for (const [index, { expires }] of expiring) put(index, EXPIRES_BIT, expires);
    for (const [index, upTo] of this.cleared) put(index, CLEARED_BIT, upTo);
    for (const [index, count] of this.entries) put(index, 0, count.keys, count.bytes, count.digest);
    this.changed = false;
    return bytes;
  }
}

const EMPTY_COUNTER: BucketCounter = {
  keys: 0,
  expires: 0,
  latestExpiry: Infinity,
  bytes: 0,
  digest: 0,
};

const describe = (count: BucketCounter): string =>
  `${count.keys} keys (${count.expires} expiring) of ${count.bytes} bytes, digest ` +
  `${count.digest.toString(16)}`;

/** Decodes the output of `encode`. Returns null if it is malformed. */
export function decodeCounts(bytes: Uint8Array): BucketCounters | null {
  if (bytes.length % ENTRY_BYTES !== 0) return null;
  const counts = new BucketCounters();
  for (let offset = 0; offset < bytes.length; offset += ENTRY_BYTES) {
    const bucket = ((bytes[offset] as number) << 8) | (bytes[offset + 1] as number);
    const database = bytes[offset + 2] as number;
    if ((bucket & CLEARED_BIT) !== 0) {
      counts.cleared.set(countIndex(bucket & ~CLEARED_BIT, database), getUint56(bytes, offset + 3));
      continue;
    }
    if ((bucket & EXPIRES_BIT) !== 0) {
      const expires = getUint56(bytes, offset + 3);
      if (expires > 0) counts.getOrCreate(bucket & ~EXPIRES_BIT, database).expires = expires;
      continue;
    }
    const count = counts.getOrCreate(bucket, database);
    count.keys = getUint56(bytes, offset + 3);
    count.bytes = getUint56(bytes, offset + 10);
    count.digest = getUint56(bytes, offset + 17);
    if (count.digest >= DIGEST_MODULUS) return null;
  }
  return counts;
}
