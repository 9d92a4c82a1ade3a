/** Runs the processes of continuous backup for a benchmark. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { listArchive } from '../../src/tools/archive/listing.js';
import { withArchive } from '../../src/tools/archive/with-archive.js';
import { hasExited, waitFor } from '../lib/process.js';
import type { BenchContext } from './scenario.js';

const TIMEOUT_MS = 600_000;

/** Starts `rkv backup ARGS`. */
export function startBackupCommand({ scope, root }: BenchContext, args: readonly string[]) {
  const words = [join(root, 'bin/run.js'), 'backup', ...args];
  return scope.adopt(spawn(process.execPath, words, { stdio: ['ignore', 'ignore', 'inherit'] }));
}

/** Starts an archiver with the default options, and waits for its full backup. */
export async function startArchiver(context: BenchContext, endpoint: string) {
  const dir = context.scope.tempDir('archive');
  const child = startBackupCommand(context, ['follow', dir, '--endpoints', endpoint]);
  const exited = once(child, 'exit');
  const chain = async () => {
    const { chains } = await withArchive(dir, listArchive);
    assert.equal(chains.length, 1, 'The archive must have one unbroken chain.');
    return chains[0]!;
  };
  await waitFor('the full backup', async () => hasExited(child) || (await chain()).points, {
    timeoutMs: TIMEOUT_MS,
  });
  const stop = async () => {
    child.kill('SIGTERM');
    assert.deepEqual(await exited, [0, null], 'The archiver failed.');
    return chain();
  };
  return { dir, pid: child.pid!, chain, stop };
}
