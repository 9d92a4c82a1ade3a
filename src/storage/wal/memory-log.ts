/**
 * An in-memory WAL, for `--engine memory`. Writes complete in order at the end of the event-loop
 * iteration.
 */
import type { Clock } from '../../common/clock.js';
import type { GroupId, LogIndex } from '../../shard/ids.js';
import type { Log, LogEntry, LogRecord, LogStats } from './log.js';
import { LogState } from './state.js';

/** The approximate size of the objects that hold an entry. */
const ENTRY_OVERHEAD_BYTES = 256;

export interface MemoryLogOptions {
  readonly clock: Clock;
  /** Limits the released entries' payloads, and separately their objects. Default: 16 MiB. */
  readonly maxLogBytesPerGroup?: number;
}

/** Opens an empty log. Never fails. */
export async function openMemoryLog(options: MemoryLogOptions): Promise<Log> {
  return new MemoryLog(options);
}

class MemoryLog extends LogState implements Log {
  readonly restored = this.toRestored(null);
  readonly lastFrame = 0;
  readonly syncedFrame = 0;
  readonly #clock: Clock;
  readonly #maxLogBytesPerGroup: number;
  #pending: (() => void)[] = [];
  #since: number | null = null;
  #frames = 0;
  #closed = false;
  #onFrame: () => void = () => undefined;

  constructor(options: MemoryLogOptions) {
    super();
    this.#clock = options.clock;
    this.#maxLogBytesPerGroup = options.maxLogBytesPerGroup ?? 16 << 20;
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
    for (const record of records) this.apply(copyRecord(record));
    this.#pending.push(onDurable);
    if (this.#since !== null) return;
    this.#since = this.#clock.monotonic();
    this.#clock.defer(() => this.#complete());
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
    const log = this.groups.get(group);
    if (log === undefined || this.#closed) return;
    log.release(index);
    const maxBytes = this.#maxLogBytesPerGroup;
    const floor = log.floorForSizeLimit(maxBytes, maxBytes / ENTRY_OVERHEAD_BYTES);
    if (floor !== null) this.write([floor], false, () => {});
  }

  setDiskLow(): void {}

  probe(): void {}

  stats(): LogStats {
    let bytes = 0;
    for (const log of this.groups.values()) bytes += log.bytes;
    return {
      segments: 1,
      bytes,
      cachedBytes: bytes,
      indexBytes: this.indexBytes(),
      frames: this.#frames,
      syncs: this.#frames,
    };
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
    for (const onDurable of pending) onDurable();
    this.#onFrame();
  }
}

/** Copies the payloads, which may be slices of a reusable receive buffer. */
function copyRecord(record: LogRecord): LogRecord {
  if (record.kind === 'snapshot') return { ...record, descriptor: Buffer.from(record.descriptor) };
  if (record.kind !== 'append') return record;
  const entries = record.entries.map((entry) => ({ ...entry, bytes: Buffer.from(entry.bytes) }));
  return { ...record, entries };
}
