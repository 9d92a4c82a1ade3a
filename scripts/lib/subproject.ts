import { statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { acquireLock, type FileLock } from '../../src/common/lockfile.js';
import { ROOT } from './paths.js';

const LOCK_POLL_MS = 200;

async function waitForLock(path: string): Promise<FileLock> {
  for (;;) {
    const result = await acquireLock(path);
    if (result.kind === 'held') return result.lock;
    await sleep(LOCK_POLL_MS);
  }
}

/**
 * Installs the dependencies of a directory that has its own package.json, unless they are current.
 * Concurrent callers wait for each other, because `npm ci` begins by deleting node_modules.
 *
 * @param path - Relative to the repository root.
 * @returns The absolute path.
 */
export async function installSubproject(path: string): Promise<string> {
  const cwd = join(ROOT, path);
  const modifiedAt = (file: string) =>
    statSync(join(cwd, file), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  const lock = await waitForLock(join(cwd, '.install-lock'));
  try {
    if (modifiedAt('node_modules/.package-lock.json') < modifiedAt('package-lock.json')) {
      await execa({ cwd })`npm ci --ignore-scripts --prefer-offline --no-audit --no-fund`;
    }
  } finally {
    await lock.release();
  }
  return cwd;
}
