/** Runs simulator seeds on a pool of worker processes. */
import { execFileSync, fork } from 'node:child_process';
import type { Result } from '../../test/sim/run.js';

export type WorkerResult = Result & { readonly cpuMs: number };

interface PoolOptions {
  readonly seeds: Iterable<number>;
  readonly workers: number;
  /** Called once per seed, in completion order. */
  onResult(result: WorkerResult): void;
  /** Checked before each seed starts. Seeds that are already running always finish. */
  shouldStop?(): boolean;
}

/** Newer Node versions run the simulator faster and produce identical traces. */
const NODE = process.env.RKV_SIM_NODE || process.execPath;

const V8_FLAGS = [
  // Most objects live for one or two events, so a large young generation saves about 20%.
  '--min-semi-space-size=128',
  '--max-semi-space-size=128',
  // With one worker per core, background threads only add contention (20% and 15%).
  '--single-threaded-gc',
  '--no-concurrent-recompilation',
  // Fewer full collections save 4%.
  '--heap-growing-percent=900',
];

/** Selects the flags that this Node version supports; an unknown flag would abort the worker. */
function workerFlags(): string[] {
  const help = execFileSync(NODE, ['--v8-options'], { encoding: 'utf8' });
  const isSupported = (flag: string) =>
    help.includes(`\n  ${flag.replace(/=.*/, '').replace('--no-', '--')} (`);
  return ['--enable-source-maps', ...V8_FLAGS.filter(isSupported)];
}

/**
 * Runs seeds until none are left, `shouldStop` returns true or a worker crashes.
 *
 * @returns A description of the first worker crash, or null.
 */
export async function runSeeds(bundlePath: string, options: PoolOptions): Promise<string | null> {
  const queue = options.seeds[Symbol.iterator]();
  const execArgv = workerFlags();
  let crash: string | null = null;
  const runWorker = () =>
    new Promise<void>((resolve) => {
      /** Null once the worker has been asked to exit. */
      let activity: string | null = 'starting';
      const child = fork(bundlePath, ['--worker'], { execPath: NODE, execArgv });
      child.on('message', (message: WorkerResult | 'ready') => {
        if (message !== 'ready') options.onResult(message);
        const next = queue.next();
        if (next.done || crash !== null || options.shouldStop?.()) {
          activity = null;
          child.send('end');
        } else {
          activity = `running seed ${next.value}`;
          child.send({ seed: next.value });
        }
      });
      child.on('exit', (code, signal) => {
        if (activity !== null) crash ??= `A worker exited with ${signal ?? code} while ${activity}`;
        resolve();
      });
    });
  await Promise.all(Array.from({ length: options.workers }, runWorker));
  return crash;
}
