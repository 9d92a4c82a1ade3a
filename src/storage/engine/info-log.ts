/**
 * Bounds LevelDB's diagnostic file `LOG`, which LevelDB itself renames to `LOG.old` only when it opens.
 * LevelDB keeps the file open, so it is copied and truncated, as with logrotate's `copytruncate`.
 */
import { open, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

export const MAX_INFO_LOG_BYTES = 2 * 1024 * 1024;
const CHECK_INTERVAL_MS = 60_000;
/** The unit of `Stats.blocks`. */
const BLOCK_BYTES = 512;

/** Starts checking the files of the open database in `dir`, and returns a function that stops that. */
export function limitInfoLog(dir: string): () => Promise<void> {
  // Diagnostics must not stop a node, so errors are ignored.
  const check = (name: string) => rotateIfLarge(dir, name).catch(() => undefined);
  let running = check('LOG.old');
  const timer = setInterval(() => {
    running = running.then(() => check('LOG'));
  }, CHECK_INTERVAL_MS).unref();
  return () => {
    clearInterval(timer);
    return running;
  };
}

/** Empties a file that is over the limit, and keeps its end in `LOG.old`. */
async function rotateIfLarge(dir: string, name: string): Promise<void> {
  const file = await open(join(dir, name), 'r+');
  try {
    // The stock binary keeps writing at its old offset, so its file begins with a hole.
    const { size, blocks } = await file.stat();
    if (Math.min(size, blocks * BLOCK_BYTES) <= MAX_INFO_LOG_BYTES) return;
    const tail = Buffer.alloc(MAX_INFO_LOG_BYTES / 2);
    await file.read(tail, 0, tail.length, size - tail.length);
    await file.truncate(0);
    await writeFile(join(dir, 'LOG.old'), tail, { mode: 0o600 });
  } finally {
    await file.close();
  }
}
