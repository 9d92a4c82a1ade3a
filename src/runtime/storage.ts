/** The runtime's durable state: a data directory, the write-ahead log and the latest snapshot. */
import { join, resolve } from 'node:path';
import {
  type DataDir,
  openDataDir,
  openMemoryDataDir,
  readIfExists,
} from '../cluster/membership/data-dir.js';
import { bootstrapClusterId } from '../cluster/membership/initial-groups.js';
import { replaceFile } from '../common/atomic-file.js';
import { EMPTY_BYTES } from '../common/bytes.js';
import { crc32 } from '../common/checksum.js';
import { systemClock } from '../common/clock.js';
import { RkvError } from '../common/errors.js';
import type { FailureSignal } from '../node/errors.js';
import type { EntryId } from '../raft/types.js';
import {
  groupId,
  logIndex,
  type NodeId,
  type ReplicaId,
  replicaId,
  storagePrefix,
  term,
  ZERO_INDEX,
  ZERO_TERM,
} from '../shard/ids.js';
import { FileMonitor } from '../storage/file-monitor.js';
import { openFileLog } from '../storage/wal/file-log.js';
import { nodeLogFs } from '../storage/wal/fs.js';
import type { Log, LogRecord } from '../storage/wal/log.js';
import { openMemoryLog } from '../storage/wal/memory-log.js';

/** The log and the transport support many groups; the runtime uses one. */
export const GROUP = groupId(1);

/** The state machine's contents as of a committed entry. */
export interface Snapshot extends EntryId {
  readonly data: Uint8Array;
}

export interface RuntimeStorage {
  /** The identity of this node, and what it remembers about its peers. */
  readonly dataDir: DataDir;
  readonly log: Log;
  /** Resolves once this snapshot, or a newer one, is durable. */
  saveSnapshot(snapshot: Snapshot): Promise<void>;
  close(): Promise<void>;
}

export interface StorageOptions {
  readonly self: NodeId;
  readonly members: ReadonlyMap<NodeId, string>;
  readonly retainedLogBytes: number;
  readonly failure: FailureSignal;
}

interface OpenedStorage {
  readonly storage: RuntimeStorage;
  /** The snapshot to restore before replaying the log. */
  readonly snapshot: Snapshot | null;
}

const CLUSTER_NAME = 'raft-runtime';
const SNAPSHOT_VERSION = 1;
/** CRC of the rest (4 bytes), version (1), index (8) and term (8). */
const SNAPSHOT_HEADER_BYTES = 21;

export function encodeSnapshot(snapshot: Snapshot): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(SNAPSHOT_HEADER_BYTES), snapshot.data]);
  bytes.writeUInt8(SNAPSHOT_VERSION, 4);
  bytes.writeBigUInt64BE(BigInt(snapshot.index), 5);
  bytes.writeBigUInt64BE(BigInt(snapshot.term), 13);
  bytes.writeUInt32BE(crc32(bytes.subarray(4)));
  return bytes;
}

/** @throws {RkvError} `CORRUPT`, naming `source`, for a bad checksum or version. */
export function decodeSnapshot(bytes: Buffer, source: string): Snapshot {
  const isValid =
    bytes.length >= SNAPSHOT_HEADER_BYTES &&
    bytes.readUInt32BE() === crc32(bytes.subarray(4)) &&
    bytes[4] === SNAPSHOT_VERSION;
  if (!isValid)
    throw new RkvError(
      'CORRUPT',
      `the snapshot from ${source} is corrupt or has an unknown format`,
    );
  return {
    index: logIndex(Number(bytes.readBigUInt64BE(5))),
    term: term(Number(bytes.readBigUInt64BE(13))),
    data: bytes.subarray(SNAPSHOT_HEADER_BYTES),
  };
}

/** The WAL record that restarts the log after a snapshot. */
export function snapshotRecord(replica: ReplicaId, last: EntryId, keepsAbove: boolean): LogRecord {
  // Only the key-value store uses the storage prefix and the descriptor.
  const unused = { storagePrefix: storagePrefix(1), descriptor: EMPTY_BYTES };
  return {
    kind: 'snapshot',
    group: GROUP,
    replica,
    index: last.index,
    term: last.term,
    keepsAbove,
    ...unused,
  };
}

const identityOptions = ({ self, members }: StorageOptions) => ({
  nodeId: self,
  clusterId: null,
  freshClusterId: bootstrapClusterId(CLUSTER_NAME, members),
  immutableOptions: { members: [...members.keys()].join() },
});

/** Opens storage that lasts only as long as the process. */
export async function openMemoryStorage(options: StorageOptions): Promise<OpenedStorage> {
  const log = await openMemoryLog({
    clock: systemClock,
    maxLogBytesPerGroup: options.retainedLogBytes,
  });
  await alignLog(log, null, options);
  const dataDir = await openMemoryDataDir(identityOptions(options));
  // Saved snapshots are read only after a restart. Followers are sent a fresh one.
  const storage = { dataDir, log, saveSnapshot: async () => {}, close: () => log.close() };
  return { storage, snapshot: null };
}

/** Locks and opens a directory, creating it if necessary. */
export async function openDiskStorage(
  path: string,
  options: StorageOptions,
): Promise<OpenedStorage> {
  const { self, failure } = options;
  const dir = resolve(path);
  const snapshotPath = join(dir, 'snapshot');
  const dataDir = await openDataDir({ dir, ...identityOptions(options) });
  const monitor = new FileMonitor({
    dir,
    hasStore: false,
    files: nodeLogFs,
    clock: systemClock,
    // Drops the hint, which names a command of the key-value server.
    onLost: ({ code, message }) => failure.report(new RkvError(code, message)),
  });
  let log: Log | undefined;
  let saving = Promise.resolve();
  let closed = false;
  const close = async (): Promise<void> => {
    closed = true;
    monitor.stop();
    await Promise.allSettled([saving, log?.close()]);
    await dataDir.release();
  };
  try {
    const saved = await readIfExists(snapshotPath);
    const snapshot = saved && decodeSnapshot(saved, snapshotPath);
    log = await openFileLog({
      dir: join(dir, 'wal'),
      clusterId: dataDir.identity.clusterId,
      nodeId: self,
      clock: systemClock,
      files: monitor.files,
      onFatal: failure.report,
      maxLogBytesPerGroup: options.retainedLogBytes,
    });
    let savedIndex = snapshot?.index ?? ZERO_INDEX;
    const compacted = log.lastCompacted(GROUP);
    if (compacted === null ? dataDir.identity.bootstrapped : compacted.index > savedIndex) {
      throw new RkvError('CORRUPT', `${dir} has lost its log or its latest snapshot`);
    }
    await alignLog(log, snapshot, options);
    await dataDir.persistBoot();
    if (snapshot !== null) monitor.requireFile(snapshotPath);
    await monitor.start();
    const saveSnapshot = (next: Snapshot): Promise<void> => {
      if (closed) return Promise.reject(new RkvError('CANCELLED', 'the node has stopped'));
      if (next.index > savedIndex) {
        savedIndex = next.index;
        saving = saving.then(async () => {
          await replaceFile(snapshotPath, encodeSnapshot(next));
          monitor.requireFile(snapshotPath);
        });
      }
      return saving;
    };
    return { storage: { dataDir, log, saveSnapshot, close }, snapshot };
  } catch (error) {
    await close();
    throw error;
  }
}

/**
 * Creates the group's log if needed, and makes it continue from the snapshot. A received snapshot
 * is saved before the log is reset, so a crash in between leaves a log that ends before it or
 * conflicts with it. The snapshot holds only committed state, so such a log can be discarded.
 */
async function alignLog(
  log: Log,
  snapshot: Snapshot | null,
  options: StorageOptions,
): Promise<void> {
  const replica = replicaId(options.self);
  const stored = log.groupState(GROUP);
  let state = stored?.hardState ?? { term: ZERO_TERM, vote: null, commit: ZERO_INDEX };
  const records: LogRecord[] = [];
  if (snapshot !== null) {
    if (stored?.termAt(snapshot.index) === snapshot.term) return;
    records.push(snapshotRecord(replica, snapshot, false));
    if (state.term < snapshot.term) state = { ...state, term: snapshot.term, vote: null };
  }
  records.push({ kind: 'hard-state', group: GROUP, replica, state });
  await options.failure.race(new Promise<void>((done) => log.write(records, true, done)));
}
