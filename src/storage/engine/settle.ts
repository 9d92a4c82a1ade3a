/**
 * Forces LevelDB to flush its memtable. `DBImpl::CompactRange` first writes the memtable to a
 * synced SSTable and deletes its log, even during another compaction. It then waits for that
 * compaction, which can take seconds, so this module watches for the log to disappear instead.
 */
import { readdir } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

/** LevelDB gives no notification when it deletes a log. */
const LOOK_EVERY_MS = 5;
/**
 * The flush request is an empty write, which LevelDB drops if it is grouped with an earlier write
 * (`DBImpl::BuildBatchGroup`). With concurrent writers, it may take several attempts.
 */
const TRIES = 100;

export interface SettlerParts {
  /** The database directory. */
  readonly dir: string;
  readonly compactNothing: () => Promise<void>;
  /** Throws LevelDB's background error, if it has one. */
  readonly complain: () => Promise<void>;
}

const logsIn = async (dir: string): Promise<string[]> =>
  (await readdir(dir)).filter((name) => name.endsWith('.log'));

/** Returns a function that resolves once all writes made before the call are in synced SSTables. */
export function createSettler(parts: SettlerParts): () => Promise<void> {
  const { dir, compactNothing, complain } = parts;
  /** Compactions are serialized because each occupies a thread pool thread. */
  let last: Promise<void> = Promise.resolve();

  /** Requests a flush. Returns the name of a log that survived the compaction, if any. */
  const write = async (logs: readonly string[]): Promise<string | undefined> => {
    let over = false;
    const end = (): void => {
      over = true;
    };
    const compaction = last.then(compactNothing).then(end, end);
    last = compaction;
    for (;;) {
      const wasOver = over;
      const left = (await logsIn(dir)).find((name) => logs.includes(name));
      if (left === undefined || wasOver) return left;
      await Promise.race([compaction, sleep(LOOK_EVERY_MS)]);
    }
  };

  return async () => {
    await last;
    const logs = await logsIn(dir);
    for (let tries = 1; ; tries++) {
      const left = await write(logs);
      if (left === undefined) return;
      await complain();
      if (tries === TRIES) throw new Error(`LevelDB did not flush ${left} to an SSTable`);
    }
  };
}
