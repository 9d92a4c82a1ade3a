/**
 * Counts rows again as they are read from a store or a stream: each row's CRC, order and place, and
 * per bucket the keys, bytes and digest they come to. The scrub and both ends of a snapshot compare
 * that with what apply has counted.
 */

import { DIGEST_MODULUS, digestMinus, digestPlus } from '../../common/integers.js';
import type { BucketRange } from '../../common/shard/descriptor.js';
import { BucketCounters } from './counts.js';
import { elementNameOffset } from './element-codec.js';
import {
  bucketOfKey,
  DATA_KEY_HEADER_BYTES,
  decodeExpiryKey,
  TABLE_CODES,
  TABLE_PREFIX_BYTES,
  tableOfKey,
} from './keys.js';
import {
  checkedCrc,
  crcOfStored,
  decodeKeyMeta,
  earliestExpiry,
  recordLength,
  totalBytes,
  totalDigest,
} from './row-codec.js';

const KNOWN_TABLES: ReadonlySet<number> = new Set(Object.values(TABLE_CODES));

export class RecordVerifier {
  readonly counts = new BucketCounters();
  records = 0;
  bytes = 0;
  /** Sum of all rows' CRCs, of every table. */
  digest = 0;
  /** Deadlines of heads less deadline rows: both must come to nothing. */
  private expiryRows = 0;
  private expirySum = 0;
  /** Elements of live generations less what heads say of them. */
  private elementRecords = 0;
  private elementBytes = 0;
  private elementSum = 0;
  /** Generations of the present bucket that are buried; their table comes first. */
  private readonly garbageGenerations = new Set<string>();
  private bucket = -1;

  /** Takes the next row; says what is wrong with it, or null. */
  add(key: Buffer, stored: Buffer): string | null {
    const bucket = bucketOfKey(key);
    const table = tableOfKey(key);
    this.records++;
    this.bytes += key.length + stored.length;
    if (bucket !== this.bucket) {
      this.bucket = bucket;
      this.garbageGenerations.clear();
    }
    if (!KNOWN_TABLES.has(table)) return `a row of no known table in bucket ${bucket}`;
    if (table === TABLE_CODES.d) return this.addKeyRecord(bucket, key, stored);
    if (checkedCrc(key, stored) === null) {
      return `a row of table ${String.fromCharCode(table)} in bucket ${bucket} fails its check`;
    }
    const crc = crcOfStored(stored);
    this.digest = digestPlus(this.digest, crc);
    if (table === TABLE_CODES.m) this.counts.addDigest(bucket, crc);
    if (table === TABLE_CODES.x) this.addExpiry(-1, decodeExpiryKey(key).expiresAt);
    if (table === TABLE_CODES.b)
      this.garbageGenerations.add(key.toString('latin1', TABLE_PREFIX_BYTES));
    return table === TABLE_CODES.c ? this.addElement(key, stored, crc) : null;
  }

  /** What is wrong with the whole of these buckets, or of all; null: nothing. */
  findMismatch(expected: BucketCounters, buckets?: BucketRange): string | null {
    const mismatch = expected.findMismatch(this.counts, buckets);
    if (mismatch !== null) return mismatch;
    if (this.expiryRows !== 0 || this.expirySum !== 0) {
      return `${Math.abs(this.expiryRows)} deadlines do not fit the keys they are of`;
    }
    if (this.elementRecords !== 0 || this.elementBytes !== 0 || this.elementSum !== 0) {
      return `${Math.abs(this.elementRecords)} elements do not fit the heads they are of`;
    }
    return null;
  }

  private addKeyRecord(bucket: number, key: Buffer, stored: Buffer): string | null {
    const meta = decodeKeyMeta(key, stored);
    if (meta === null) return `a key of bucket ${bucket} fails its check`;
    this.digest = digestPlus(this.digest, meta.crc);
    const keyBytes = key.length - DATA_KEY_HEADER_BYTES;
    const database = key[DATA_KEY_HEADER_BYTES - 1] as number;
    const expires = meta.expiresAt !== null;
    this.counts.add(bucket, database, keyBytes + totalBytes(meta), totalDigest(meta), expires);
    const expiresAt = earliestExpiry(meta);
    if (expiresAt !== null) this.addExpiry(1, expiresAt);
    if (meta.stats !== null) {
      this.elementRecords -= meta.stats.records;
      this.elementBytes -= meta.stats.bytes;
      this.elementSum = digestMinus(this.elementSum, meta.stats.digest);
    }
    return null;
  }

  private addElement(key: Buffer, stored: Buffer, crc: number): string | null {
    const start = elementNameOffset(key);
    if (start < 0) return `an element of bucket ${this.bucket} has a key of no known form`;
    const isGarbage =
      this.garbageGenerations.size > 0 &&
      this.garbageGenerations.has(key.toString('latin1', TABLE_PREFIX_BYTES, start));
    if (isGarbage) return null;
    this.elementRecords++;
    this.elementBytes += key.length - start + stored.length - recordLength(0);
    this.elementSum = digestPlus(this.elementSum, crc);
    return null;
  }

  private addExpiry(sign: 1 | -1, expiresAt: number): void {
    this.expiryRows += sign;
    const folded = expiresAt % DIGEST_MODULUS;
    this.expirySum = (this.expirySum + sign * folded) % DIGEST_MODULUS;
  }
}
