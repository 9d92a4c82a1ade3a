/**
 * `npm run dev`: rebuilds dist/ after every change, without checking types. Each build is a new
 * process, because it imports the commands, and Node.js never reloads a module.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { hashInputs } from './build/stamp.js';
import { parseOptions } from './lib/options.js';
import { ROOT } from './lib/paths.js';

/** Polling also sees a change that is made during a build, and ignores a save that changes nothing. */
const POLL_MS = 500;

parseOptions('npm run dev', {});

/** Returns null if a file vanished while it was being read, as an editor's temporary file may. */
function tryHashInputs(): string | null {
  try {
    return hashInputs(ROOT);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
}

async function build(): Promise<void> {
  console.log('Building...');
  const run = execa({ cwd: ROOT, stdio: 'inherit', reject: false });
  const { failed, durationMs } =
    await run`${process.execPath} --import tsx scripts/build.ts --if-stale --skip-type-check`;
  const outcome = failed ? 'The build failed' : `Built in ${(durationMs / 1000).toFixed(1)} s`;
  console.log(`${outcome}. Waiting for changes.`);
}

let built: string | undefined;
for (;;) {
  const inputs = tryHashInputs();
  if (inputs !== null && inputs !== built) {
    built = inputs;
    await build();
  }
  await sleep(POLL_MS);
}
