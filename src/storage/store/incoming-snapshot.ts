/**
 * A replica that is received from a peer, into a space of its own. Each chunk is one batch of the
 * node's writer; nothing of it can be seen until a descriptor lists the space, and the next start
 * throws an unfinished one away, so it is made safe once, at the end. A chunk, a row or a sum that
 * is not what it says refuses the whole.
 */
import { endOfTurn } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { GroupId, ReplicaId, SpaceId } from '../../common/ids.js';
import { putUint32 } from '../../common/integers.js';
import { type BucketRange, contains, type Descriptor } from '../../common/shard/descriptor.js';
import { Auditor } from './auditor.js';
import type { BatchWriter } from './batch-writer.js';
import { ChunkReader, type ChunkRow } from './chunk-codec.js';
import { corrupt, type StoreContext } from './context.js';
import { type Counts, decodeCounts } from './counts.js';
import { decodeDescriptor } from './descriptor-codec.js';
import { putNodeRow } from './flusher.js';
import { bucketOfKey, NODE_ROWS, nodeKey, SPACE_BYTES } from './keys.js';
import { decodeRow } from './row-codec.js';
import type { IncomingSnapshot } from './snapshot-types.js';

const ROWS_PER_LOOK = 32;
const SLICE_MS = 1;

export interface IncomingWiring {
  readonly context: StoreContext;
  readonly writer: BatchWriter;
  readonly group: GroupId;
  readonly replica: ReplicaId;
  readonly space: SpaceId;
  /** The sender's, as it came. */
  readonly descriptor: Uint8Array;
  /** All rows are durable and right. */
  readonly onWhole: (space: SpaceId, counts: Counts) => void;
  /** Deletes the space, unless it has been installed. */
  readonly onAbort: (space: SpaceId) => Promise<void>;
}

/**
 * Counts of a space that was received whole; null: there is none that waits, as its row goes in the
 * batch that installs it. Throws CORRUPT.
 */
export function readIncoming(context: StoreContext, group: GroupId, space: SpaceId): Counts | null {
  const key = nodeKey(NODE_ROWS.incoming, space);
  const stored = context.store.getSync(key);
  if (stored === undefined) return null;
  const row = decodeRow(key, stored);
  const counts = row === null ? null : decodeCounts(row);
  if (counts === null)
    throw corrupt(context, group, `the counts of the snapshot in space ${space} fail their check`);
  return counts;
}

type Summary = Parameters<IncomingSnapshot['finish']>[0];

function refuse(why: string): never {
  throw new RkvError('CORRUPT', `a snapshot is refused: ${why}`);
}

export function openIncoming(wiring: IncomingWiring): IncomingSnapshot {
  const { writer, space } = wiring;
  const sent = decodeDescriptor(wiring.descriptor);
  if (sent.shard !== wiring.group) refuse(`it is of shard ${sent.shard}, not ${wiring.group}`);
  if (sent.state === 'fenced' || sent.state === 'installing') refuse(`its state is ${sent.state}`);
  const reader = new ChunkReader();
  const auditor = new Auditor();
  const check = checkOf(sent.range, auditor);
  let state: 'open' | 'broken' | 'ended' = 'open';
  /** The last chunk; the next one travels meanwhile. */
  let writing: Promise<void> = Promise.resolve();

  const mustBeOpen = (): void => {
    if (state !== 'open') refuse('it was broken off');
  };

  /** An abort may come at any time, and nothing is written after it. */
  const stillOpenAfter = async (work: Promise<void>): Promise<void> => {
    await work;
    mustBeOpen();
  };

  const guarded = async <T>(work: () => Promise<T>): Promise<T> => {
    mustBeOpen();
    try {
      return await work();
    } catch (error) {
      state = 'broken';
      throw error;
    }
  };

  return {
    space,
    chunk: (bytes) =>
      guarded(async () => {
        const rows = reader.add(bytes);
        if (typeof rows === 'string') refuse(rows);
        await stillOpenAfter(writing);
        // What fits one chunk is an ordinary batch: a node may receive many small shards, and each
        // settling makes a table.
        writing = writeRows(wiring, rows, check, { sync: reader.chunks === 1 });
        // Its error is thrown to whoever waits for it next.
        writing.catch(() => undefined);
      }),
    finish: (summary) =>
      guarded(async () => {
        await stillOpenAfter(writing);
        compare(summary, reader, auditor);
        const wrong = auditor.difference(auditor.counts);
        if (wrong !== null) refuse(wrong);
        if (!auditor.counts.addRemovals(summary.removals)) refuse('its removals are none');
        const packed = auditor.counts.encode();
        // From the next row on the space counts as whole, also after a crash.
        if (reader.chunks > 1) await stillOpenAfter(writer.settle());
        await writer.write((batch) => putNodeRow(batch, NODE_ROWS.incoming, space, packed));
        state = 'ended';
        wiring.onWhole(space, auditor.counts);
        return received(sent, wiring.replica, space);
      }),
    async abort() {
      state = 'broken';
      await wiring.onAbort(space);
    },
  };
}

type Check = (key: Buffer, value: Buffer) => void;

function checkOf(range: BucketRange, auditor: Auditor): Check {
  let last: Buffer | null = null;
  return (key, value) => {
    if (last !== null && key.compare(last) <= 0) refuse('its rows are out of order');
    last = key;
    const bucket = bucketOfKey(key);
    if (!contains(range, bucket)) refuse(`it has bucket ${bucket}`);
    const wrong = auditor.add(key, value);
    if (wrong !== null) refuse(wrong);
  };
}

function writeRows(
  { context, writer, space }: IncomingWiring,
  rows: readonly ChunkRow[],
  check: Check,
  how: { readonly sync: boolean },
): Promise<void> {
  return writer.write(async (batch) => {
    let until = context.clock.monotonic() + SLICE_MS;
    for (const [at, row] of rows.entries()) {
      const key = withSpace(space, row.key);
      check(key, row.value);
      batch.put(key, row.value);
      if (at % ROWS_PER_LOOK === ROWS_PER_LOOK - 1 && context.clock.monotonic() >= until) {
        await endOfTurn(context.clock);
        until = context.clock.monotonic() + SLICE_MS;
      }
    }
  }, how);
}

/** The sender's state as this replica's own. */
const received = (sent: Descriptor, replica: ReplicaId, space: SpaceId): Descriptor => ({
  ...sent,
  replica,
  pieces: [{ range: sent.range, space }],
});

function compare(summary: Summary, reader: ChunkReader, auditor: Auditor): void {
  if (reader.unfinished) refuse('it ends inside a row');
  if (reader.chunks !== summary.chunks) {
    refuse(`${reader.chunks} of ${summary.chunks} chunks came`);
  }
  if (auditor.rows !== summary.rows) refuse(`${auditor.rows} of ${summary.rows} rows came`);
  if (auditor.digest !== summary.digest) refuse('its digest is another');
}

function withSpace(space: SpaceId, key: Buffer): Buffer {
  const whole = Buffer.allocUnsafe(SPACE_BYTES + key.length);
  putUint32(whole, 0, space);
  whole.set(key, SPACE_BYTES);
  return whole;
}
