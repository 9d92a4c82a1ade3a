/** Both ends of a snapshot transfer. `chunk-codec.ts` has the wire format. */

import { yieldToEventLoop } from '../../../common/clock.js';
import { RkvError } from '../../../common/errors.js';
import { putUint32 } from '../../../common/integers.js';
import { forEachYielding, SLICE_MS, TimeSlice } from '../../../common/steps.js';
import { contains, type Descriptor } from '../../../shard/descriptor.js';
import type { GroupId, ReplicaId, StoragePrefix } from '../../../shard/ids.js';
import type { BatchBuilder } from '../../engine/ordered-store.js';
import { putNodeRecord } from '../batch-writer.js';
import { reportCorruption, type StoreContext } from '../context.js';
import { decodeDescriptor } from '../encoding/descriptor.js';
import { bucketOfKey, NODE_RECORDS, nodeKey, STORAGE_PREFIX_BYTES } from '../encoding/keys.js';
import type { GcContext } from '../gc/context.js';
import type { SpanGc } from '../gc/span-gc.js';
import type { IndexStore } from '../index/index-store.js';
import { isIndexRecord, receiveIndexRecord, sendIndexes } from '../index/transfer.js';
import { readReplica } from '../node-records.js';
import { fullSpan, spanPages } from '../spans.js';
import { RecordVerifier } from '../verifier.js';
import { ChunkReader, type ChunkRecord, ChunkWriter } from './chunk-codec.js';

/** Sent after the last chunk so that the receiver can verify the snapshot. */
export interface SnapshotSummary {
  readonly chunks: number;
  readonly records: number;
  /** Sum of all record CRCs modulo 2^52. */
  readonly digest: number;
}

export interface OutgoingSnapshot {
  readonly descriptor: Descriptor;
  readonly chunks: AsyncIterable<Uint8Array>;
  /** Valid when `chunks` has ended. */
  summary(): SnapshotSummary;
  close(): Promise<void>;
}

export interface IncomingSnapshot {
  readonly storagePrefix: StoragePrefix;
  /** Resolves when ready for the next chunk. An error may surface only on the following call. */
  chunk(bytes: Uint8Array): Promise<void>;
  /** Verifies the totals, makes the data durable, and returns the descriptor to install. */
  finish(summary: SnapshotSummary): Promise<Descriptor>;
  abort(): Promise<void>;
}

/**
 * Streams a replica's records from one store snapshot. They are verified against the replica's
 * counters while streaming, so local data loss never spreads to another replica. Call right after a
 * flush: the overlay is not included.
 */
export async function openOutgoing(
  context: StoreContext,
  indexes: IndexStore,
  group: GroupId,
): Promise<OutgoingSnapshot> {
  const snapshot = context.pacer.snapshot();
  let open = true;
  const close = async (): Promise<void> => {
    if (!open) return;
    open = false;
    await snapshot.close();
  };
  try {
    const { descriptor, counts } = await readReplica(context, snapshot, group);
    const verifier = new RecordVerifier();
    const writer = new ChunkWriter();
    async function* streamChunks(): AsyncGenerator<Uint8Array> {
      const spans = [...descriptor.spans].sort((a, b) => a.range.first - b.range.first);
      for (const span of spans) {
        for await (const page of spanPages(snapshot, span)) {
          const slice = new TimeSlice(context.clock, SLICE_MS.snapshot);
          for (const [key, value] of page) {
            const problem = verifier.add(key, value);
            if (problem !== null) throw reportCorruption(context, group, problem);
            // `yield*` would await a promise for each record, even if it completes no chunk.
            for (const chunk of writer.add(key.subarray(STORAGE_PREFIX_BYTES), value)) yield chunk;
            if (!slice.isSpent) continue;
            await yieldToEventLoop(context.clock);
            slice.restart();
          }
          await yieldToEventLoop(context.clock);
        }
      }
      const problem = verifier.findMismatch(counts);
      if (problem !== null) throw reportCorruption(context, group, problem);
      const slice = new TimeSlice(context.clock, SLICE_MS.snapshot);
      for await (const page of sendIndexes(indexes, snapshot, spans)) {
        for (const { key, value } of page) for (const chunk of writer.add(key, value)) yield chunk;
        if (!slice.isSpent) continue;
        await yieldToEventLoop(context.clock);
        slice.restart();
      }
      const last = writer.end();
      if (last !== null) yield last;
    }
    return {
      descriptor,
      chunks: streamChunks(),
      summary: () => ({
        chunks: writer.chunks,
        records: verifier.records,
        digest: verifier.digest,
      }),
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}

interface SnapshotTarget {
  readonly group: GroupId;
  readonly replica: ReplicaId;
  /** A new prefix, which receives the data. */
  readonly storagePrefix: StoragePrefix;
}

function rejectSnapshot(reason: string): never {
  throw new RkvError('CORRUPT', `snapshot rejected: ${reason}`);
}

/**
 * Receives a snapshot into a new storage prefix, one batch per chunk. The data is invisible until a
 * descriptor refers to the prefix, and startup discards incomplete snapshots, so it is made durable
 * only once, at the end. Any verification failure rejects the entire snapshot.
 *
 * @param descriptor - The sender's encoded descriptor.
 */
export function openIncoming(
  { clock }: StoreContext,
  { writer, replicas }: GcContext,
  spanGc: SpanGc,
  indexes: IndexStore,
  { group, replica, storagePrefix }: SnapshotTarget,
  descriptor: Uint8Array,
): IncomingSnapshot {
  const sent = decodeDescriptor(descriptor);
  if (sent.shard !== group) rejectSnapshot(`it belongs to shard ${sent.shard}, not ${group}`);
  if (sent.state === 'quarantined' || sent.state === 'installing')
    rejectSnapshot(`its state is ${sent.state}`);
  replicas.incoming.set(storagePrefix, null);
  const reader = new ChunkReader();
  const verifier = new RecordVerifier();
  let lastKey: Buffer | null = null;
  let state: 'open' | 'aborted' | 'ended' = 'open';
  /** The previous chunk's write, which overlaps with receiving the next chunk. */
  let writing: Promise<void> = Promise.resolve();

  const put = (batch: BatchBuilder, record: ChunkRecord): void => {
    if (isIndexRecord(record)) {
      receiveIndexRecord(batch, storagePrefix, record);
      return;
    }
    const key = withPrefix(storagePrefix, record.key);
    if (lastKey !== null && key.compare(lastKey) <= 0)
      rejectSnapshot('its records are out of order');
    lastKey = key;
    const bucket = bucketOfKey(key);
    if (!contains(sent.range, bucket)) rejectSnapshot(`bucket ${bucket} is outside its range`);
    const problem = verifier.add(key, record.value);
    if (problem !== null) rejectSnapshot(problem);
    batch.put(key, record.value);
  };

  const verify = ({ chunks, records, digest }: SnapshotSummary): void => {
    if (reader.hasPartialRecord) rejectSnapshot('its last record is truncated');
    if (reader.chunks !== chunks) rejectSnapshot(`received ${reader.chunks} of ${chunks} chunks`);
    if (verifier.records !== records)
      rejectSnapshot(`received ${verifier.records} of ${records} records`);
    if (verifier.digest !== digest) rejectSnapshot('digest mismatch');
    const problem = verifier.findMismatch(verifier.counts);
    if (problem !== null) rejectSnapshot(problem);
  };

  const ensureOpen = (): void => {
    if (state !== 'open') rejectSnapshot('the transfer was aborted');
  };

  /** An abort may come at any time, and nothing is written after it. */
  const stillOpenAfter = async (work: Promise<void>): Promise<void> => {
    await work;
    ensureOpen();
  };

  const guarded = async <T>(work: () => Promise<T>): Promise<T> => {
    ensureOpen();
    try {
      return await work();
    } catch (error) {
      state = 'aborted';
      throw error;
    }
  };

  return {
    storagePrefix,
    chunk: (bytes) =>
      guarded(async () => {
        const records = reader.add(bytes);
        if (typeof records === 'string') rejectSnapshot(records);
        await stillOpenAfter(writing);
        // Sync the first chunk so that small snapshots can skip `makeDurable`, which creates an
        // SSTable on every call.
        const sync = reader.chunks === 1;
        writing = writer.write(
          (batch) => forEachYielding(clock, SLICE_MS.storeWrites, records, batch, put),
          { sync },
        );
        // The next `chunk` or `finish` call rethrows any error.
        writing.catch(() => undefined);
      }),
    finish: (summary) =>
      guarded(async () => {
        await stillOpenAfter(writing);
        verify(summary);
        const packed = verifier.counts.encode();
        // The data must be durable before the record that marks the snapshot as complete.
        if (reader.chunks > 1) await stillOpenAfter(writer.makeDurable());
        await writer.write((batch) =>
          putNodeRecord(batch, NODE_RECORDS.incoming, storagePrefix, packed),
        );
        state = 'ended';
        replicas.incoming.set(storagePrefix, verifier.counts);
        return { ...sent, replica, spans: [{ range: sent.range, storagePrefix }] };
      }),
    async abort() {
      state = 'aborted';
      // An installed snapshot belongs to the replica.
      if (!replicas.incoming.delete(storagePrefix)) return;
      await writer.write((batch) => batch.del(nodeKey(NODE_RECORDS.incoming, storagePrefix)));
      indexes.deleteOrphans();
      await spanGc.remove([fullSpan(storagePrefix)]);
    },
  };
}

function withPrefix(storagePrefix: StoragePrefix, key: Buffer): Buffer {
  const storeKey = Buffer.allocUnsafe(STORAGE_PREFIX_BYTES + key.length);
  putUint32(storeKey, 0, storagePrefix);
  storeKey.set(key, STORAGE_PREFIX_BYTES);
  return storeKey;
}
