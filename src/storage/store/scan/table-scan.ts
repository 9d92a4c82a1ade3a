/**
 * Streams an auxiliary table when a replica is opened, bucket by bucket in key order. The overlay
 * and the store are captured when iteration begins.
 */
import type { ByteKey } from '../../../common/bytes.js';
import { reportCorruption, type ShardAccess } from '../context.js';
import { TABLE_CODES, TABLE_PREFIX_BYTES, type Table, tableStart } from '../encoding/keys.js';
import { decodeRecord } from '../encoding/records.js';
import type { AuxOverlay } from '../overlay/aux-overlay.js';
import { iterateShard, ownedBuckets } from '../spans.js';
import type { TableRecord } from '../types.js';
import { PrefixReader } from './prefix-reader.js';

const PAGE_SIZE = 500;
const READ_AHEAD_BYTES = 256 * 1024;

export async function* streamTable(
  shard: ShardAccess & { readonly aux: AuxOverlay },
  table: Table,
): AsyncGenerator<TableRecord> {
  const buckets = ownedBuckets(shard.descriptor);
  const overlay = new Map(
    buckets.map((bucket) => [bucket, shard.aux.unflushedChanges(table, bucket)]),
  );
  const snapshot = shard.context.store.snapshot();
  const iterator = iterateShard(shard.descriptor, snapshot, { readAheadBytes: READ_AHEAD_BYTES });
  const reader = new PrefixReader(iterator, PAGE_SIZE);
  try {
    for (const bucket of buckets) {
      const records = await storedRecords(shard, reader, table, bucket);
      for (const { key, value } of overlay.get(bucket) ?? []) {
        if (value === null) records.delete(key);
        else records.set(key, value);
      }
      const keys = [...records.keys()].sort((a, b) => (a < b ? -1 : 1));
      for (const key of keys) yield { bucket, key, value: records.get(key) as Uint8Array };
    }
  } finally {
    await iterator.close();
    await snapshot.close();
  }
}

/** Reads and verifies one bucket's stored records, ignoring the overlay. */
export async function storedRecords(
  shard: ShardAccess,
  reader: PrefixReader,
  table: Table,
  bucket: number,
): Promise<Map<ByteKey, Uint8Array>> {
  const records = new Map<ByteKey, Uint8Array>();
  const prefix = tableStart(shard.prefixForBucket(bucket), bucket, TABLE_CODES[table]);
  await reader.read(prefix, (key, stored) => {
    const payload = decodeRecord(key, stored);
    if (payload === null) {
      const reason = `checksum mismatch in table ${table} of bucket ${bucket}`;
      throw reportCorruption(shard.context, shard.descriptor.shard, reason);
    }
    records.set(key.toString('latin1', TABLE_PREFIX_BYTES), payload);
  });
  return records;
}
