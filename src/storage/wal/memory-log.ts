/**
 * An in-memory WAL for `--engine memory`, tests and the simulator. Writes complete in order at the
 * end of the event-loop iteration. Completed writes are kept in a `MemoryDisk`, which can be
 * reopened to simulate a restart.
 */
import type { Clock } from '../../common/clock.js';
import type { GroupId, LogIndex } from '../../common/ids.js';
import type { EntryId } from '../../raft/types.js';
import type { GroupLog } from './group-log.js';
import type { Log, LogEntry, LogRecord, LogStats, RestoredGroup, RestoredLog } from './log.js';
import { fromMemory } from './reader.js';
import { type EntryRef, type MetaRecord, pendingRef } from './refs.js';
import { Retention } from './retention.js';
import { LogState } from './state.js';

export interface MemoryDisk {
  readonly durable: LogState;
}

export const createMemoryDisk = (): MemoryDisk => ({ durable: new LogState() });

export interface MemoryLogOptions {
  readonly clock: Clock;
  /** Defaults to an empty disk. */
  readonly disk?: MemoryDisk;
  /** Released entries beyond this size are discarded. Default: 16 MiB. */
  readonly maxLogBytesPerGroup?: number;
  /** Limit on entries retained for snapshot transfers. Default: 1 GiB. */
  readonly maxHeldBytes?: number;
}

/** Opens the log stored in `options.disk`. Never fails. */
export async function openMemoryLog(options: MemoryLogOptions): Promise<Log> {
  return new MemoryLog(options);
}

interface PendingWrite {
  readonly records: readonly LogRecord[];
  readonly onDurable: () => void;
}

class MemoryLog implements Log {
  readonly restored: RestoredLog;
  readonly #clock: Clock;
  readonly #disk: MemoryDisk;
  readonly #state: LogState;
  readonly #retention: Retention;
  #pending: PendingWrite[] = [];
  #since: number | null = null;
  #frames = 0;
  #closed = false;
  #onFrame: () => void = () => undefined;

  constructor(options: MemoryLogOptions) {
    const { clock, disk = createMemoryDisk() } = options;
    this.#clock = clock;
    this.#disk = disk;
    this.#state = cloneState(disk.durable);
    this.restored = this.#state.restored(null);
    this.#retention = new Retention({
      segmentBytes: 1,
      keepSegments: 0,
      maxLogBytesPerGroup: options.maxLogBytesPerGroup ?? 16 << 20,
      maxHeldBytes: options.maxHeldBytes ?? 1 << 30,
    });
  }

  get busy(): boolean {
    return this.#since !== null;
  }

  setFrameListener(listener: () => void): void {
    this.#onFrame = listener;
  }

  frameAgeMs(): number {
    return this.#since === null ? 0 : this.#clock.monotonic() - this.#since;
  }

  write(records: readonly LogRecord[], _sync: boolean, onDurable: () => void): void {
    if (this.#closed) return;
    const owned = records.map(copyRecord);
    for (const record of owned) apply(this.#state, record);
    this.#pending.push({ records: owned, onDurable });
    if (this.#since !== null) return;
    this.#since = this.#clock.monotonic();
    this.#clock.defer(() => this.#complete());
  }

  cachedEntries(group: GroupId, from: LogIndex, to: LogIndex, maxBytes: number): LogEntry[] | null {
    const refs = this.#state.pick(group, { from, to, maxBytes });
    return refs === null ? null : fromMemory(refs);
  }

  async entries(
    group: GroupId,
    from: LogIndex,
    to: LogIndex,
    maxBytes: number,
  ): Promise<readonly LogEntry[] | null> {
    return this.cachedEntries(group, from, to, maxBytes);
  }

  release(group: GroupId, index: LogIndex): void {
    const log = this.#state.groups.get(group);
    if (log === undefined || this.#closed) return;
    log.release(index);
    this.#retention.maxSegments(this.#state.groups.values());
    const lastCompacted = this.#retention.compactionPointForSizeLimit(log);
    if (lastCompacted !== null) {
      this.write(
        [{ kind: 'floor', group, replica: log.replica, ...lastCompacted }],
        false,
        () => {},
      );
    }
  }

  setDiskLow(): void {}

  hold(group: GroupId, index: LogIndex | null): void {
    this.#state.hold(group, index);
  }

  groupState(group: GroupId): RestoredGroup | null {
    return this.#state.groupState(group);
  }

  lastCompacted(group: GroupId): EntryId | null {
    return this.#state.lastCompacted(group);
  }

  liveBytes(group: GroupId): number {
    return this.#state.liveBytes(group);
  }

  stats(): LogStats {
    let bytes = 0;
    for (const log of this.#state.groups.values()) bytes += log.bytes;
    return { segments: 1, bytes, frames: this.#frames, syncs: this.#frames };
  }

  /** Completes pending writes and ignores later ones. */
  async close(): Promise<void> {
    this.#complete();
    this.#closed = true;
  }

  #complete(): void {
    const pending = this.#pending;
    if (pending.length === 0 || this.#closed) return;
    this.#pending = [];
    this.#since = null;
    this.#frames += 1;
    for (const { records } of pending) {
      for (const record of records) apply(this.#disk.durable, record);
    }
    for (const { onDurable } of pending) onDurable();
    this.#onFrame();
  }
}

/** Copies the payloads, which may be slices of a reusable receive buffer. */
function copyRecord(record: LogRecord): LogRecord {
  switch (record.kind) {
    case 'append': {
      const entries = record.entries.map((entry) => ({
        ...entry,
        bytes: Buffer.from(entry.bytes),
      }));
      return { ...record, entries };
    }
    case 'snapshot':
      return { ...record, descriptor: Buffer.from(record.descriptor) };
    default:
      return record;
  }
}

function apply(state: LogState, record: LogRecord): void {
  if (record.kind === 'append') state.append(record, record.entries.map(pendingRef));
  else state.meta({ record, relocated: false, frame: null });
}

function cloneState(from: LogState): LogState {
  const state = new LogState();
  for (const ref of from.tombstones.values()) state.meta({ ...ref });
  for (const log of from.groups.values()) cloneGroup(log, state);
  return state;
}

function cloneGroup(log: GroupLog, into: LogState): void {
  const meta = (record: MetaRecord) => into.meta({ record, relocated: true, frame: null });
  const { group, replica, lastCompacted } = log;
  meta({ kind: 'floor', group, replica, ...lastCompacted });
  if (log.snapshotRef !== null) meta(log.snapshotRef.record);
  if (log.hardState !== null) meta(log.hardState.record);
  const refs: EntryRef[] = [];
  for (let i = lastCompacted.index + 1; i <= log.last; i++) {
    const ref = log.get(i);
    if (ref !== undefined) refs.push({ ...ref });
  }
  into.append({ group, replica }, refs);
}
