/**
 * The node-level records: replica descriptors and counters, the storage prefix counter, and recent
 * batch sequence numbers. If any is damaged or missing at startup, the entire store is unusable.
 * The scrubber's position is an exception: without it, the scrubber starts over.
 */

import { RkvError } from '../../common/errors.js';
import { getUint56 } from '../../common/integers.js';
import type { Descriptor } from '../../shard/descriptor.js';
import type { GroupId, StoragePrefix } from '../../shard/ids.js';
import {
  type BatchBuilder,
  type OrderedStore,
  readFirstPage,
  readPages,
  type StoreSnapshot,
} from '../engine/ordered-store.js';
import { BatchHistory } from './batch-history.js';
import { reportCorruption, type StoreContext } from './context.js';
import { type BucketCounters, decodeCounts } from './counters.js';
import { decodeDescriptor } from './encoding/descriptor.js';
import {
  ALL_PREFIXES,
  decodeNodeKey,
  NODE_RECORDS,
  nodeKey,
  storagePrefixOf,
} from './encoding/keys.js';
import { decodeRecord } from './encoding/records.js';

interface NodeRecord {
  readonly number: number;
  /** Null on a checksum mismatch. */
  readonly payload: Buffer | null;
}

interface StoredReplica {
  readonly descriptor: Descriptor;
  readonly counts: BucketCounters;
}

export interface OpenedStore {
  readonly replicas: readonly StoredReplica[];
  readonly nextPrefix: number;
  readonly scrubPosition: number;
  readonly numbers: BatchHistory;
  /** Describes the first damaged or missing record, or null if there is none. */
  readonly damage: string | null;
}

const PAGE_SIZE = 1000;

export async function readNodeRecords(store: OrderedStore): Promise<OpenedStore> {
  const byKind = new Map<number, NodeRecord[]>();
  const numbers = new BatchHistory();
  let damage: string | null = null;
  const range = { gte: Buffer.alloc(4), lt: ALL_PREFIXES.gte };
  for await (const pairs of readPages(store, range, PAGE_SIZE)) {
    for (const [key, value] of pairs) {
      const name = decodeNodeKey(key);
      if (name === null) {
        damage ??= 'a node-level record has a malformed key';
        continue;
      }
      if (name.kind === NODE_RECORDS.batch) {
        numbers.restore(name.number, decodeRecord(key, value));
        continue;
      }
      const records = byKind.get(name.kind) ?? [];
      records.push({ number: name.number, payload: decodeRecord(key, value) });
      byKind.set(name.kind, records);
    }
  }
  damage ??= numbers.findDamage();
  if (numbers.oldest === numbers.next && byKind.size > 0)
    damage ??= 'all batch sequence numbers are missing';
  const nextPrefix = readNextPrefix(byKind.get(NODE_RECORDS.nextPrefix)?.[0]);
  if (nextPrefix === null) damage ??= 'the storage prefix counter is damaged';
  const replicas = [];
  for (const record of byKind.get(NODE_RECORDS.replica) ?? []) {
    const counts = byKind.get(NODE_RECORDS.counts)?.find(({ number }) => number === record.number);
    const replica = readReplicaRecords(record, counts);
    if (typeof replica === 'string') damage ??= replica;
    else replicas.push(replica);
  }
  // An aborted snapshot may have left records under a prefix beyond the persisted counter.
  const [last] = await readFirstPage(store, { ...ALL_PREFIXES, reverse: true }, 1);
  const free = last === undefined ? 1 : storagePrefixOf(last[0]) + 1;
  const scrubPosition = byKind.get(NODE_RECORDS.scrubPosition)?.[0]?.payload?.[0] ?? 0;
  return { replicas, nextPrefix: Math.max(nextPrefix ?? 1, free), scrubPosition, numbers, damage };
}

function readNextPrefix(record: NodeRecord | undefined): number | null {
  if (record === undefined) return 1;
  return record.payload?.length === 7 ? getUint56(record.payload, 0) : null;
}

function readReplicaRecords(record: NodeRecord, packed: NodeRecord | undefined) {
  const bytes = record.payload;
  if (bytes === null) return `checksum mismatch in the descriptor of shard ${record.number}`;
  const counts = packed?.payload ? decodeCounts(packed.payload) : null;
  if (counts === null) return `the counters of shard ${record.number} are missing or damaged`;
  try {
    return { descriptor: decodeDescriptor(bytes), counts };
  } catch (error) {
    if (error instanceof RkvError) return error.message;
    throw error;
  }
}

/** Returns null if the record is damaged. */
function decodeStoredCounts(key: Buffer, stored: Uint8Array): BucketCounters | null {
  const payload = decodeRecord(key, stored);
  return payload && decodeCounts(payload);
}

/** Descriptor and counts of a group as of a store snapshot. Throws CORRUPT. */
export async function readReplica(
  context: StoreContext,
  snapshot: StoreSnapshot,
  group: GroupId,
): Promise<StoredReplica> {
  const keys = [nodeKey(NODE_RECORDS.replica, group), nodeKey(NODE_RECORDS.counts, group)] as const;
  const [replica, packed] = await snapshot.getMany(keys);
  if (replica === undefined || packed === undefined) {
    throw new RkvError('NOT_FOUND', `this node's store has no replica of shard ${group}`);
  }
  const descriptor = decodeRecord(keys[0], replica);
  const counts = decodeStoredCounts(keys[1], packed);
  if (descriptor && counts) return { descriptor: decodeDescriptor(descriptor), counts };
  throw reportCorruption(context, group, 'checksum mismatch in the replica descriptor or counters');
}

/**
 * Reads the counters of a fully received snapshot. Returns null if none awaits installation, which
 * deletes this record. Throws `CORRUPT`.
 */
export function readIncomingCounts(
  context: StoreContext,
  group: GroupId,
  storagePrefix: StoragePrefix,
): BucketCounters | null {
  const key = nodeKey(NODE_RECORDS.incoming, storagePrefix);
  const stored = context.store.getSync(key);
  if (stored === undefined) return null;
  const counts = decodeStoredCounts(key, stored);
  if (counts !== null) return counts;
  const record = `the counters of the snapshot at storage prefix ${storagePrefix}`;
  throw reportCorruption(context, group, `checksum mismatch in ${record}`);
}

/** Deletes a replica's descriptor and counters. */
export function deleteReplica(batch: BatchBuilder, group: GroupId): void {
  batch.del(nodeKey(NODE_RECORDS.replica, group));
  batch.del(nodeKey(NODE_RECORDS.counts, group));
}

/**
 * Deletes a dropped replica's descriptor and counters, unless they now belong to a newer replica.
 * These records are keyed by group alone, and the deletion runs in the background:
 *
 * 1. Replica 3 of a group is dropped, and its deletion waits for a flush.
 * 2. The group returns to this node as replica 7, and its snapshot is installed.
 * 3. The deletion runs, and would remove the descriptor of replica 7.
 *
 * Call it while filling a batch of `BatchWriter.write`, so that no install can be written between
 * the check and the deletion.
 */
export async function deleteDroppedReplica(
  store: OrderedStore,
  batch: BatchBuilder,
  dropped: Descriptor,
): Promise<void> {
  const key = nodeKey(NODE_RECORDS.replica, dropped.shard);
  const [stored] = await store.getMany([key]);
  const bytes = stored === undefined ? null : decodeRecord(key, stored);
  const isNewer = bytes !== null && decodeDescriptor(bytes).replica > dropped.replica;
  if (!isNewer) deleteReplica(batch, dropped.shard);
}
