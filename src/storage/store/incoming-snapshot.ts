/**
 * A replica that is received from a peer, into a space of its own. Each chunk is one batch of the
 * node's writer; nothing of it can be seen until a descriptor lists the space, and the next start
 * throws an unfinished one away, so it is made safe once, at the end. A chunk, a row or a sum that
 * is not what it says refuses the whole.
 */
import { yieldToEventLoop } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { GroupId, ReplicaId, StoragePrefix } from '../../common/ids.js';
import { putUint32 } from '../../common/integers.js';
import { type BucketRange, contains, type Descriptor } from '../../common/shard/descriptor.js';
import { RecordVerifier } from './auditor.js';
import type { BatchWriter } from './batch-writer.js';
import { ChunkReader, type ChunkRecord } from './chunk-codec.js';
import { reportCorruption, type StoreContext } from './context.js';
import { type BucketCounters, decodeCounts } from './counts.js';
import { decodeDescriptor } from './descriptor-codec.js';
import { putNodeRecord } from './flusher.js';
import { bucketOfKey, NODE_RECORDS, nodeKey, STORAGE_PREFIX_BYTES } from './keys.js';
import { decodeRecord } from './row-codec.js';
import type { IncomingSnapshot } from './snapshot-types.js';

const RECORDS_PER_CLOCK_CHECK = 32;
const SLICE_MS = 1;

export interface IncomingDeps {
  readonly context: StoreContext;
  readonly writer: BatchWriter;
  readonly group: GroupId;
  readonly replica: ReplicaId;
  readonly storagePrefix: StoragePrefix;
  /** The sender's, as it came. */
  readonly descriptor: Uint8Array;
  /** All rows are durable and right. */
  readonly onComplete: (storagePrefix: StoragePrefix, counts: BucketCounters) => void;
  /** Deletes the space, unless it has been installed. */
  readonly onAbort: (storagePrefix: StoragePrefix) => Promise<void>;
}

/**
 * Counts of a space that was received whole; null: there is none that waits, as its row goes in the
 * batch that installs it. Throws CORRUPT.
 */
export function readIncomingCounts(
  context: StoreContext,
  group: GroupId,
  storagePrefix: StoragePrefix,
): BucketCounters | null {
  const key = nodeKey(NODE_RECORDS.incoming, storagePrefix);
  const stored = context.store.getSync(key);
  if (stored === undefined) return null;
  const record = decodeRecord(key, stored);
  const counts = record === null ? null : decodeCounts(record);
  if (counts === null)
    throw reportCorruption(
      context,
      group,
      `the counts of the snapshot in space ${storagePrefix} fail their check`,
    );
  return counts;
}

type Summary = Parameters<IncomingSnapshot['finish']>[0];

function rejectSnapshot(reason: string): never {
  throw new RkvError('CORRUPT', `a snapshot is refused: ${reason}`);
}

export function openIncoming(deps: IncomingDeps): IncomingSnapshot {
  const { writer, storagePrefix } = deps;
  const sent = decodeDescriptor(deps.descriptor);
  if (sent.shard !== deps.group) rejectSnapshot(`it is of shard ${sent.shard}, not ${deps.group}`);
  if (sent.state === 'fenced' || sent.state === 'installing')
    rejectSnapshot(`its state is ${sent.state}`);
  const reader = new ChunkReader();
  const verifier = new RecordVerifier();
  const check = createRecordCheck(sent.range, verifier);
  let state: 'open' | 'broken' | 'ended' = 'open';
  /** The last chunk; the next one travels meanwhile. */
  let writing: Promise<void> = Promise.resolve();

  const ensureOpen = (): void => {
    if (state !== 'open') rejectSnapshot('it was broken off');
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
      state = 'broken';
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
        // What fits one chunk is an ordinary batch: a node may receive many small shards, and each
        // settling makes a table.
        writing = writeRecords(deps, records, check, { sync: reader.chunks === 1 });
        // Its error is thrown to whoever waits for it next.
        writing.catch(() => undefined);
      }),
    finish: (summary) =>
      guarded(async () => {
        await stillOpenAfter(writing);
        verifySummary(summary, reader, verifier);
        const problem = verifier.findMismatch(verifier.counts);
        if (problem !== null) rejectSnapshot(problem);
        if (!verifier.counts.addRemovals(summary.removals)) rejectSnapshot('its removals are none');
        const packed = verifier.counts.encode();
        // From the next row on the space counts as whole, also after a crash.
        if (reader.chunks > 1) await stillOpenAfter(writer.makeDurable());
        await writer.write((batch) =>
          putNodeRecord(batch, NODE_RECORDS.incoming, storagePrefix, packed),
        );
        state = 'ended';
        deps.onComplete(storagePrefix, verifier.counts);
        return toLocalDescriptor(sent, deps.replica, storagePrefix);
      }),
    async abort() {
      state = 'broken';
      await deps.onAbort(storagePrefix);
    },
  };
}

type Check = (key: Buffer, value: Buffer) => void;

function createRecordCheck(range: BucketRange, verifier: RecordVerifier): Check {
  let last: Buffer | null = null;
  return (key, value) => {
    if (last !== null && key.compare(last) <= 0) rejectSnapshot('its rows are out of order');
    last = key;
    const bucket = bucketOfKey(key);
    if (!contains(range, bucket)) rejectSnapshot(`it has bucket ${bucket}`);
    const problem = verifier.add(key, value);
    if (problem !== null) rejectSnapshot(problem);
  };
}

function writeRecords(
  { context, writer, storagePrefix }: IncomingDeps,
  records: readonly ChunkRecord[],
  check: Check,
  options: { readonly sync: boolean },
): Promise<void> {
  return writer.write(async (batch) => {
    let until = context.clock.monotonic() + SLICE_MS;
    for (const [index, record] of records.entries()) {
      const key = withPrefix(storagePrefix, record.key);
      check(key, record.value);
      batch.put(key, record.value);
      if (
        index % RECORDS_PER_CLOCK_CHECK === RECORDS_PER_CLOCK_CHECK - 1 &&
        context.clock.monotonic() >= until
      ) {
        await yieldToEventLoop(context.clock);
        until = context.clock.monotonic() + SLICE_MS;
      }
    }
  }, options);
}

/** The sender's state as this replica's own. */
const toLocalDescriptor = (
  sent: Descriptor,
  replica: ReplicaId,
  storagePrefix: StoragePrefix,
): Descriptor => ({
  ...sent,
  replica,
  pieces: [{ range: sent.range, space: storagePrefix }],
});

function verifySummary(summary: Summary, reader: ChunkReader, verifier: RecordVerifier): void {
  if (reader.hasPartialRecord) rejectSnapshot('it ends inside a row');
  if (reader.chunks !== summary.chunks) {
    rejectSnapshot(`${reader.chunks} of ${summary.chunks} chunks came`);
  }
  if (verifier.records !== summary.records)
    rejectSnapshot(`${verifier.records} of ${summary.records} rows came`);
  if (verifier.digest !== summary.digest) rejectSnapshot('its digest is another');
}

function withPrefix(storagePrefix: StoragePrefix, key: Buffer): Buffer {
  const storeKey = Buffer.allocUnsafe(STORAGE_PREFIX_BYTES + key.length);
  putUint32(storeKey, 0, storagePrefix);
  storeKey.set(key, STORAGE_PREFIX_BYTES);
  return storeKey;
}
