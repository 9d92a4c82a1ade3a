/** Builds archives without a cluster. Times are in seconds of cluster time. */
import { inflateSync } from 'node:zlib';
import { writeBackup } from '../../../src/cluster/backup/backup-stream.js';
import {
  type ChangeBatch,
  encodeRecord,
  readRecords,
} from '../../../src/cluster/backup/change-record.js';
import { systemClock } from '../../../src/common/clock.js';
import { Archive } from '../../../src/tools/archive/archive.js';
import { ChainWriter } from '../../../src/tools/archive/chain-writer.js';
import { decodeSegment, encodeSegment } from '../../../src/tools/archive/segment.js';
import { MemoryDestination } from './memory-destination.js';

export const ALL = { first: 0, last: 255 };
export const LOW = { first: 0, last: 127 };
export const HIGH = { first: 128, last: 255 };

type Step = (writer: ChainWriter) => void;

const manifestAt = (seconds: number, keys = 0, offset = 0) => ({
  id: `backup-${seconds}`,
  clusterName: 'test',
  createdAt: 1000 * (seconds + offset),
  wallOffsetMs: 1000 * offset,
  revision: 0,
  keys,
  users: [],
});

export const mark =
  (seconds: number, keys = 0): Step =>
  (writer) =>
    writer.addMark(manifestAt(seconds, keys, writer.cursor.state.wallOffsetMs / 1000));

/** The first mark after a jump of the wall clocks. */
export const jump =
  (seconds: number, offset: number): Step =>
  (writer) =>
    writer.addMark(manifestAt(seconds, 0, offset));

/** One batch, which ends at a point if its shard is the only one. */
export const write =
  (seconds: number, range = ALL, batch: Partial<ChangeBatch> = {}): Step =>
  (writer) => {
    const from = writer.cursor.position.revisionOf(range.first);
    const bytes = encodeRecord({ ...range, from, to: from + 1, time: 1000 * seconds }, [
      { endsAtPoint: range === ALL, clears: [], flushId: null, writes: [], ...batch },
    ]);
    for (const record of readRecords(bytes)) writer.addRecord(record);
  };

export const flush = (seconds: number, flushId: string, range = ALL): Step =>
  write(seconds, range, { flushId, clears: [{ ...range, database: null }] });

export const segmentName = (chain: number, sequence: number) =>
  `chain-00000${chain}/000000000${sequence}.rkvs`;
export const fullName = (chain: number) => `chain-00000${chain}/full.rkvb`;

interface ChainStart {
  readonly at: number;
  /** Of the wall clocks. */
  readonly offset?: number;
  readonly feed?: string;
  readonly clusterUid?: string;
  /** Returns the archive's uptime at a cluster time. By default they are equal. */
  readonly uptime?: (seconds: number) => number;
  /** Leaves out the header fields that 1.0.0-rc.5 did not write. */
  readonly isOld?: boolean;
}

/** The full backup or its time, and the steps of each segment after the first. */
export type ChainSpec = readonly [start: number | ChainStart, ...segments: Step[][]];

async function toOldSegment(bytes: Buffer, previous: string | null) {
  const { header, body } = decodeSegment('segment', bytes);
  const { uptimeMs: _, wallOffsets: __, gaps: ___, previousWithGaps: ____, ...old } = header;
  return encodeSegment({ ...old, previous }, inflateSync(body));
}

export async function buildArchive(
  chains: readonly ChainSpec[],
  clusterId = 'one',
  intervalMs = 10_000,
) {
  const destination = new MemoryDestination();
  const archive = await Archive.openFor(destination, { clusterId, clusterName: 'test' });
  await archive.initialize();
  for (const [i, [start, ...segments]] of chains.entries()) {
    const spec: ChainStart = typeof start === 'number' ? { at: start } : start;
    const { at, offset, feed = 'feed', clusterUid, uptime = (seconds) => seconds } = spec;
    let old: { bytes: Buffer; checksum: string } | undefined;
    const opened = {
      manifest: { ...manifestAt(at, 0, offset), clusterUid },
      position: [{ ...ALL, revision: 0 }],
      nodes: [],
      pausedMs: 0,
    };
    const writer = ChainWriter.start(clusterId, i + 1, opened);
    for (const steps of [[], ...segments]) {
      for (const step of steps) step(writer);
      const uptimeMs = 1000 * uptime(writer.cursor.state.clusterTime / 1000);
      const { header, bytes } = await writer.seal(
        { feed, renewals: 1, clusterUid },
        intervalMs,
        uptimeMs,
      );
      if (spec.isOld) old = await toOldSegment(bytes, old?.checksum ?? null);
      await archive.writeSegment(header, old?.bytes ?? bytes);
    }
    const source = { open: async () => opened, read: async () => null, release: () => undefined };
    await archive.writeFull(i + 1, (output) =>
      writeBackup(source, systemClock, output, { timeoutMs: 0 }),
    );
  }
  const { objects } = destination;
  const truncate = (name: string) => objects.set(name, objects.get(name)!.subarray(0, -1));
  /** Writes a heartbeat that names the chain. */
  const nameChain = (chain: number) =>
    archive.writeHeartbeat({ version: { feed: 'feed', renewals: 1 }, chain, token: 'token' });
  const loseChain = (chain: number) => destination.removeDirectory(`chain-00000${chain}`, 'head');
  return { archive, destination, objects, truncate, nameChain, loseChain };
}
