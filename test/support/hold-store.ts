/** Locks a store from another process, as a running node would. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';

const PROGRAM = join(import.meta.dirname, 'hold-store.mjs');

/** Resolves with a release function once the store is locked. Rejects with the child's stderr. */
export async function holdStore(dir: string): Promise<() => Promise<void>> {
  const child = spawn(process.execPath, [PROGRAM, dir], { stdio: ['ignore', 'pipe', 'pipe'] });
  let stderr = '';
  child.stderr.on('data', (bytes: Buffer) => {
    stderr += String(bytes);
  });
  const closed = once(child, 'close');
  const isHeld = await Promise.race([once(child.stdout, 'data'), closed.then(() => null)]);
  if (isHeld === null) throw new Error(stderr);
  return async () => {
    child.kill('SIGKILL');
    await closed;
  };
}
