import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { ROOT } from './paths.js';

const CACHE = join(ROOT, 'node_modules/.cache/rkv-builds');

/**
 * Builds a commit of this repository with its own dependencies, and caches the result.
 *
 * @param commit - A hash. A branch name would keep returning its first build.
 * @returns The root of the built tree.
 */
export async function buildCommit(commit: string): Promise<string> {
  const cached = join(CACHE, commit);
  if (existsSync(cached)) return cached;
  console.error(`Building ${commit}...`);
  // Not in the cache, because build tools treat sources below node_modules as dependencies.
  const root = await mkdtemp(join(tmpdir(), 'rkv-build-'));
  try {
    await execa({ cwd: ROOT })`git archive ${commit}`.pipe`tar -x -C ${root}`;
    await execa({ cwd: root })`npm ci --include=dev --ignore-scripts --prefer-offline --no-audit`;
    await execa({ cwd: root })`npm run build`;
    await mkdir(CACHE, { recursive: true });
    // A move between file systems is not atomic, and a partial tree must not look cached.
    const staged = `${cached}.${process.pid}`;
    await execa`mv ${root} ${staged}`;
    await rename(staged, cached);
    return cached;
  } finally {
    await rm(root, { recursive: true, force: true });
  }
}
