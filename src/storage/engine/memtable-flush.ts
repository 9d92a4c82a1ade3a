/**
 * Forces LevelDB to flush its memtable. `DBImpl::CompactRange` first writes the memtable to a
 * synced SSTable and deletes its log, even during another compaction. It then waits for that
 * compaction, which can take seconds, so this module watches for the log to disappear instead.
 */
import { readdir } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

/** LevelDB gives no notification when it deletes a log. */
const POLL_INTERVAL_MS = 5;
/**
 * The flush request is an empty write, which LevelDB drops if it is grouped with an earlier write
 * (`DBImpl::BuildBatchGroup`). With concurrent writers, it may take several attempts.
 */
const MAX_ATTEMPTS = 100;

export interface MemtableFlushDeps {
  /** The database directory. */
  readonly dir: string;
  readonly compactEmptyRange: () => Promise<void>;
  /** Throws LevelDB's background error, if it has one. */
  readonly checkWritable: () => Promise<void>;
}

const listLogFiles = async (dir: string): Promise<string[]> =>
  (await readdir(dir)).filter((name) => name.endsWith('.log'));

/** Returns a function that resolves once all writes made before the call are in synced SSTables. */
export function createMemtableFlusher(deps: MemtableFlushDeps): () => Promise<void> {
  const { dir, compactEmptyRange, checkWritable } = deps;
  /** Compactions are serialized because each occupies a thread pool thread. */
  let last: Promise<void> = Promise.resolve();

  /** Requests a flush. Returns the name of a log that survived the compaction, if any. */
  const tryFlush = async (logs: readonly string[]): Promise<string | undefined> => {
    let finished = false;
    const end = (): void => {
      finished = true;
    };
    const compaction = last.then(compactEmptyRange).then(end, end);
    last = compaction;
    for (;;) {
      const wasFinished = finished;
      const remainingLog = (await listLogFiles(dir)).find((name) => logs.includes(name));
      if (remainingLog === undefined || wasFinished) return remainingLog;
      await Promise.race([compaction, sleep(POLL_INTERVAL_MS)]);
    }
  };

  return async () => {
    await last;
    const logs = await listLogFiles(dir);
    for (let attempt = 1; ; attempt++) {
      const remainingLog = await tryFlush(logs);
      if (remainingLog === undefined) return;
      await checkWritable();
      if (attempt === MAX_ATTEMPTS)
        throw new Error(`LevelDB did not flush ${remainingLog} to an SSTable`);
    }
  };
}
