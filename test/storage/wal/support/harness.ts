/** Helpers for opening a WAL on a `CrashFs` and building records. */
import { systemClock } from '../../../../src/common/clock.js';
import type {
  GroupId,
  LogIndex,
  ReplicaId,
  StoragePrefix,
  Term,
} from '../../../../src/shard/ids.js';
import { type FileLogOptions, openFileLog } from '../../../../src/storage/wal/file-log.js';
import type { Log, LogEntry, LogError, LogRecord } from '../../../../src/storage/wal/log.js';
import { type ManualClock, manualClock } from '../../../support/manual-clock.js';
import type { CrashFs } from './crash-fs.js';

export const DIR = '/wal';

/** Timers advance manually, but deferred callbacks use the real event loop, as `CrashFs` does. */
export const logClock = (): ManualClock => manualClock(undefined, systemClock.defer);

export interface Opened {
  readonly log: Log;
  readonly clock: ManualClock;
  readonly fatal: LogError[];
  readonly lines: string[];
  readonly files: CrashFs;
}

export async function openOn(
  files: CrashFs,
  overrides: Partial<FileLogOptions> = {},
): Promise<Opened> {
  const clock = logClock();
  const fatal: LogError[] = [];
  const lines: string[] = [];
  const opening = openFileLog({
    dir: DIR,
    clusterId: 'cluster-a',
    nodeId: 1,
    clock,
    segmentBytes: 64 * 1024,
    onFatal: (error) => fatal.push(error),
    logger: (line) => lines.push(line),
    files,
    ...overrides,
  });
  return {
    log: await awaitWithClock(clock, opening, () => !files.dead),
    clock,
    fatal,
    lines,
    files,
  };
}

/** Advances the clock until the promise settles. Rejects if `alive` returns false. */
export async function awaitWithClock<T>(
  clock: ManualClock,
  awaited: Promise<T>,
  alive: () => boolean = () => true,
): Promise<T> {
  let settled = false;
  const mark = () => {
    settled = true;
  };
  awaited.then(mark, mark);
  for (let turn = 0; !settled; turn++) {
    if (!alive()) throw new Error('the disk is dead');
    if (turn > 100_000) throw new Error('timed out waiting for the promise');
    await nextIteration();
    if (turn % 4 === 3) clock.advance(5);
  }
  return awaited;
}

export const nextIteration = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

export async function until(condition: () => boolean, clock?: ManualClock): Promise<void> {
  for (let turn = 0; !condition(); turn++) {
    if (turn > 100_000) throw new Error(`never came true: ${condition}`);
    await nextIteration();
    if (clock !== undefined && turn % 4 === 3) clock.advance(5);
  }
}

export const G = (group: number): GroupId => group as GroupId;
export const R = (replica: number): ReplicaId => replica as ReplicaId;
export const I = (index: number): LogIndex => index as LogIndex;
export const T = (term: number): Term => term as Term;

export const entry = (index: number, term: number, text: string): LogEntry => ({
  index: I(index),
  term: T(term),
  kind: text === '' ? 'noop' : 'normal',
  bytes: Buffer.from(text),
});

export const append = (group: number, entries: readonly LogEntry[], replica = 1): LogRecord => ({
  kind: 'append',
  group: G(group),
  replica: R(replica),
  entries,
});

export const hardState = (group: number, term: number, commit: number, replica = 1): LogRecord => ({
  kind: 'hard-state',
  group: G(group),
  replica: R(replica),
  state: { term: T(term), vote: R(replica), commit: I(commit) },
});

export const floorRecord = (
  group: number,
  index: number,
  term: number,
  replica = 1,
): LogRecord => ({
  kind: 'floor',
  group: G(group),
  replica: R(replica),
  index: I(index),
  term: T(term),
});

export const snapshot = (
  group: number,
  index: number,
  term: number,
  keepsAbove: boolean,
  replica = 1,
): LogRecord => ({
  kind: 'snapshot',
  group: G(group),
  replica: R(replica),
  index: I(index),
  term: T(term),
  storagePrefix: 7 as StoragePrefix,
  keepsAbove,
  descriptor: Buffer.from(`descriptor ${index}`),
});

export const installed = (group: number, index: number, replica = 1): LogRecord => ({
  kind: 'installed',
  group: G(group),
  replica: R(replica),
  index: I(index),
});

export const tombstone = (group: number, replica: number): LogRecord => ({
  kind: 'tombstone',
  group: G(group),
  replica: R(replica),
});

type Writable = Pick<Log, 'write'>;

/** Writes and waits until it is durable. */
export const writeDurably = (log: Writable, records: readonly LogRecord[]): Promise<void> =>
  new Promise((resolve) => log.write(records, true, resolve));

/** The log's restored contents as plain data, for comparisons. */
export async function contents(log: Log): Promise<unknown> {
  const { groups, tombstones } = log.restored;
  const byGroup: Record<string, unknown> = {};
  for (const [group, it] of [...groups].sort((a, b) => a[0] - b[0])) {
    const { replica, hardState: hard, lastCompacted, entries, snapshot: snap } = it;
    const [first] = entries;
    const last = [...entries].at(-1);
    const read = first && last ? await log.entries(group, first.index, last.index, 1e9) : [];
    byGroup[group] = {
      replica,
      hard,
      lastCompacted: { ...lastCompacted },
      snapshot: snap === null ? null : { ...snap, descriptor: text(snap.descriptor) },
      entries: read?.map((item) => `${item.index}/${item.term}/${item.kind}/${text(item.bytes)}`),
    };
  }
  return { groups: byGroup, tombstones: [...tombstones].sort((a, b) => a[0] - b[0]) };
}

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

/** Bytes of the entries above the compaction point. */
export const liveBytes = (log: Log, group: GroupId): number =>
  [...(log.groupState(group)?.entries ?? [])].reduce((sum, { size }) => sum + size, 0);
