/**
 * Entry point of the simulator bundle. With `--worker`, receives seeds from its parent over IPC and
 * sends back the results.
 */
import { realpathSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { type Result, runSeed } from './run.js';

export { FIRST_SEED, seedKind } from './plan.js';
export { REQUIRED_COVERAGE } from './required-coverage.js';

/** The first unhandled rejection, which would have crashed a real node. */
let unhandled: unknown = null;
process.on('unhandledRejection', (error) => {
  unhandled ??= error;
});

/** Runs a seed, reporting an unhandled rejection as a violation. */
export async function runSeedGuarded(
  seed: number,
  echo: ((line: string) => void) | null,
): Promise<Result> {
  unhandled = null;
  const result = await runSeed(seed, echo);
  if (unhandled === null || result.violation !== null) return result;
  const message =
    unhandled instanceof Error ? (unhandled.stack ?? unhandled.message) : String(unhandled);
  return { ...result, violation: { invariant: 'no unhandled rejections', message } };
}

function runWorker(): void {
  process.on('message', (message: { readonly seed: number } | 'end') => {
    if (message === 'end') {
      process.disconnect();
      return;
    }
    const startUsage = process.cpuUsage();
    runSeedGuarded(message.seed, null).then(
      (result) => {
        const { user, system } = process.cpuUsage(startUsage);
        const cpuMs = (user + system) / 1000;
        process.send?.({ ...result, lastEvents: tail(result), cpuMs });
      },
      (error: unknown) => {
        throw error;
      },
    );
  });
  process.send?.('ready');
}

/** Only failed runs need their last events. */
const tail = ({ violation, lastEvents }: Result): readonly string[] =>
  violation === null ? [] : lastEvents;

/** Node resolves symlinks in `import.meta.url`, so compare real paths. */
const program = process.argv[1];
if (program !== undefined && import.meta.url === pathToFileURL(realpathSync(program)).href) {
  if (process.argv[2] === '--worker') runWorker();
}
