/** Group commit: collects all groups' records from one event-loop iteration into one WAL frame. */
import type { Log, LogRecord } from '../storage/wal/log.js';

interface QueuedRecords {
  readonly records: readonly LogRecord[];
  readonly onDurable: () => void;
}

export class WalBatcher {
  readonly #wal: Log;
  #queued: QueuedRecords[] = [];
  #sync = false;

  constructor(wal: Log) {
    this.#wal = wal;
  }

  add(records: readonly LogRecord[], sync: boolean, onDurable: () => void): void {
    this.#queued.push({ records, onDurable });
    this.#sync ||= sync;
  }

  /** Writes the queued records as one frame, with at most one sync. */
  flush(): void {
    if (this.#queued.length === 0) return;
    const queued = this.#queued;
    const sync = this.#sync;
    this.#queued = [];
    this.#sync = false;
    const records: LogRecord[] = [];
    for (const item of queued) for (const record of item.records) records.push(record);
    this.#wal.write(records, sync, () => {
      for (const item of queued) item.onDurable();
    });
  }
}
