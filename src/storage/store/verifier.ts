/**
 * Verifies stored records: checks each CRC and recomputes the key count, byte count and digest of
 * every bucket. The scrubber and both ends of a snapshot transfer use it to detect lost or damaged
 * records.
 */

import { MalformedRecord } from '../../common/byte-codec.js';
import type { ByteKey } from '../../common/bytes.js';
import { DIGEST_MODULUS, digestPlus, mix32 } from '../../common/integers.js';
import type { BucketRange } from '../../shard/descriptor.js';
import {
  decodePage,
  decodeTreeValue,
  type Page,
  type PageVersion,
  references,
  type Summary,
  summarize,
} from '../tree/page.js';
import { BucketCounters } from './counters.js';
import {
  bucketOfKey,
  DATA_KEY_HEADER_BYTES,
  decodeExpiryKey,
  decodePageKey,
  TABLE_CODES,
  tableOfKey,
} from './encoding/keys.js';
import {
  crcOfStored,
  decodeKeyMeta,
  decodeRecord,
  earliestExpiry,
  keyRecordValue,
  totalBytes,
} from './encoding/records.js';

const KNOWN_TABLES: ReadonlySet<number> = new Set(Object.values(TABLE_CODES));

export class RecordVerifier {
  readonly counts = new BucketCounters();
  records = 0;
  bytes = 0;
  /** Sum of the CRCs of all records, across all tables. */
  digest = 0;
  /** Expiring keys minus expiry index records. The count and the sum must both end at zero. */
  #expiryRecords = 0;
  #expirySum = 0;
  /**
   * References to pages minus pages. Each page has exactly one reference, from a root, another page or
   * a GC marker, so the count and the sum of their hashes must both end at zero.
   */
  #pageCountBalance = 0;
  #pageHashBalance = 0;

  /** Adds the next record in key order. Returns what is wrong with it, or null if it is valid. */
  add(key: Buffer, stored: Buffer): string | null {
    try {
      return this.#add(key, stored);
    } catch (error) {
      if (error instanceof MalformedRecord) return `${error.message} in bucket ${bucketOfKey(key)}`;
      throw error;
    }
  }

  #add(key: Buffer, stored: Buffer): string | null {
    const bucket = bucketOfKey(key);
    const table = tableOfKey(key);
    this.records++;
    this.bytes += key.length + stored.length;
    if (!KNOWN_TABLES.has(table)) return `record in bucket ${bucket} belongs to an unknown table`;
    if (table === TABLE_CODES.keys) return this.#addKeyRecord(bucket, key, stored);
    const payload = decodeRecord(key, stored);
    if (payload === null) {
      return `checksum mismatch in table ${String.fromCharCode(table)} of bucket ${bucket}`;
    }
    const crc = crcOfStored(stored);
    this.digest = digestPlus(this.digest, crc);
    if (table === TABLE_CODES.clusterMetadata) this.counts.addDigest(bucket, crc);
    if (table === TABLE_CODES.expiryIndex) this.#addExpiry(-1, decodeExpiryKey(key).expiresAt);
    if (table === TABLE_CODES.pages || table === TABLE_CODES.gcMarkers) {
      const { treeId, pageId: id } = decodePageKey(key);
      const page = decodePage(payload);
      this.#addReferences(treeId, page);
      if (table === TABLE_CODES.pages)
        this.#addPage(-1, treeId, { id, version: page.version, ...summarize(page) });
    }
    return null;
  }

  /**
   * Compares the totals of `buckets` (default: all) with `expected`. Returns null if they match.
   */
  findMismatch(expected: BucketCounters, buckets?: BucketRange): string | null {
    const mismatch = expected.findMismatch(this.counts, buckets);
    if (mismatch !== null) return mismatch;
    if (this.#expiryRecords !== 0 || this.#expirySum !== 0) {
      return (
        'expiry index does not match the keys (record count differs by ' +
        `${Math.abs(this.#expiryRecords)})`
      );
    }
    if (this.#pageCountBalance !== 0 || this.#pageHashBalance !== 0)
      return `pages do not match their references (count differs by ${Math.abs(this.#pageCountBalance)})`;
    return null;
  }

  #addKeyRecord(bucket: number, key: Buffer, stored: Buffer): string | null {
    const meta = decodeKeyMeta(key, stored);
    if (meta === null) return `checksum mismatch in a key of bucket ${bucket}`;
    this.digest = digestPlus(this.digest, meta.crc);
    const keyBytes = key.length - DATA_KEY_HEADER_BYTES;
    const database = key[DATA_KEY_HEADER_BYTES - 1] as number;
    this.counts.add(bucket, database, keyBytes + totalBytes(meta), meta.crc, meta.expiresAt);
    const expiresAt = earliestExpiry(meta);
    if (expiresAt !== null) this.#addExpiry(1, expiresAt);
    if (meta.tree?.hasPages)
      this.#addReferences(meta.tree.id, decodeTreeValue(keyRecordValue(stored)).root.page);
    return null;
  }

  #addReferences(treeId: ByteKey, page: Page): void {
    for (const ref of references(page)) this.#addPage(1, treeId, ref);
  }

  #addPage(sign: 1 | -1, treeId: ByteKey, page: PageVersion & Summary): void {
    let hash = page.checksum;
    for (const field of [page.id, page.version, page.count, page.bytes]) hash = mix32(hash ^ field);
    for (let i = 0; i < treeId.length; i++) hash = mix32(hash ^ treeId.charCodeAt(i));
    this.#pageCountBalance += sign;
    this.#pageHashBalance = (this.#pageHashBalance + sign * hash) | 0;
  }

  #addExpiry(sign: 1 | -1, expiresAt: number): void {
    this.#expiryRecords += sign;
    const folded = expiresAt % DIGEST_MODULUS;
    this.#expirySum = (this.#expirySum + sign * folded) % DIGEST_MODULUS;
  }
}
