/**
 * Brings what LevelDB has in memory into tables. Before it compacts a range, whichever, it writes
 * its memtable out, syncs the table and deletes the log (`DBImpl::CompactRange`), also while
 * another compaction is under way. Then it waits for that to end, which may take seconds; nobody
 * here does.
 */
import { readdir } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

/** LevelDB does not say when a log is gone. */
const LOOK_EVERY_MS = 5;
/**
 * The order to write the memtable out is a write without rows, and LevelDB forgets it when it joins
 * it to one before it (`DBImpl::BuildBatchGroup`). So beside writers it may take some tries.
 */
const TRIES = 100;

export interface SettlerParts {
  /** Of the database. */
  readonly dir: string;
  /** Compacts a range without rows. */
  readonly compactNothing: () => Promise<void>;
  /** Throws why LevelDB cannot write, if it knows. */
  readonly complain: () => Promise<void>;
}

const logsIn = async (dir: string): Promise<string[]> =>
  (await readdir(dir)).filter((name) => name.endsWith('.log'));

/** What it returns resolves when all that was written before the call is in synced tables. */
export function createSettler(parts: SettlerParts): () => Promise<void> {
  const { dir, compactNothing, complain } = parts;
  /** One at a time: each holds a thread of the pool. */
  let last: Promise<void> = Promise.resolve();

  /** Has them written; resolves with one that is still there after a whole compaction. */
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
      if (tries === TRIES) throw new Error(`${left} was not written into a table`);
    }
  };
}
