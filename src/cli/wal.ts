/** Helpers shared by the `wal` commands. */
import { readdir } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { readIdentity } from '../cluster/membership/data-dir.js';
import { RkvError } from '../common/errors.js';
import { lockHolder } from '../common/lockfile.js';
import { containsWal } from '../tools/wal.js';

const listDir = (dir: string): Promise<string[]> =>
  readdir(dir).catch((error: NodeJS.ErrnoException) => {
    throw new RkvError('USAGE', `cannot read the directory ${dir}: ${error.code}`);
  });

/**
 * Resolves a data directory or WAL directory to the WAL directory.
 *
 * @throws {RkvError} `USAGE` if there is no WAL, `WRONG_IDENTITY` if the data directory is from
 *   an unsupported version, `IN_USE` if the node is running.
 */
export async function resolveWalDir(path: string): Promise<string> {
  const dir = resolve(path);
  const names = await listDir(dir);
  const isDataDir = names.includes('wal');
  const wal = isDataDir ? join(dir, 'wal') : dir;
  const files = isDataDir ? await listDir(wal) : names;
  if (!containsWal(files)) {
    throw new RkvError('USAGE', `no WAL found in ${path}`, {
      hint: "a node's data directory or its wal subdirectory",
    });
  }
  const dataDir = dirname(wal);
  await readIdentity(dataDir).catch((error) => {
    // A damaged identity file must not prevent an inspection of the log.
    if (error instanceof RkvError && error.code === 'WRONG_IDENTITY') throw error;
  });
  const holder = await lockHolder(join(dataDir, 'LOCK'));
  if (holder === null) return wal;
  throw new RkvError(
    'IN_USE',
    `${path} is in use by a node running as process ${holder.pid}; stop the node first`,
  );
}

export function corruptWalError(problems: readonly string[], dir: string): RkvError {
  const more = problems.length - 1;
  const suffix = more > 0 ? ` (and ${more} more)` : '';
  return new RkvError('CORRUPT', `${problems[0] ?? 'no reason given'}${suffix}`, {
    hint: `rkv wal dump ${dir}`,
  });
}

/** Maps a WAL read failure to the error code that a node would exit with. */
export function walReadError(thrown: unknown, dir: string): unknown {
  if (!(thrown instanceof Error)) return thrown;
  const { message: reason } = thrown;
  const details = { cause: thrown };
  if (thrown.name === 'LogCorruption') return new RkvError('CORRUPT', reason, details);
  if (thrown.name === 'LogMismatch') return new RkvError('WRONG_IDENTITY', reason, details);
  if (!('syscall' in thrown)) return thrown;
  return new RkvError('STORAGE_FAILED', `cannot read the WAL in ${dir}: ${reason}`, details);
}
