/** Runs the Sidekiq and Celery loads in test/applications, which check their own results. */
import { join } from 'node:path';
import { execa } from 'execa';
import { ROOT } from '../../lib/paths.js';
import type { Scope } from '../../lib/scope.js';
import type { Sample } from '../scenario.js';

/** Debian's Python, to which its python3-celery belongs. */
const PYTHON = '/usr/bin/python3';
const TIMEOUT_MS = 300_000;

export interface Application {
  readonly name: string;
  /** The number of tasks that are timed. */
  readonly tasks: number;
  readonly program: string;
  readonly args: readonly string[];
}

export const APPLICATIONS: readonly Application[] = [
  { name: 'Sidekiq', tasks: 300, program: 'sidekiq', args: ['-r', './sidekiq_load.rb'] },
  { name: 'Celery', tasks: 100, program: PYTHON, args: ['celery_load.py'] },
];

/** Runs `warmUpTasks` and then `tasks` tasks on the server at `address`, and times the latter. */
export async function timeTasks(
  scope: Scope,
  { program, args }: Application,
  address: string,
  { warmUpTasks, tasks }: { warmUpTasks: number; tasks: number },
): Promise<Sample['metrics']> {
  const tempDir = scope.tempDir('tasks');
  const interruption = new AbortController();
  scope.defer(() => interruption.abort());
  const { stdout } = await execa(program, args, {
    cwd: join(ROOT, 'test/applications'),
    env: {
      // Celery's worker is killed, so it leaves its temporary files behind.
      TMPDIR: tempDir,
      REDIS_URL: `redis://${address}`,
      WARM_UP_TASKS: `${warmUpTasks}`,
      TASKS: `${tasks}`,
    },
    timeout: TIMEOUT_MS,
    cancelSignal: interruption.signal,
    // Lets the Celery load stop its worker.
    killSignal: 'SIGINT',
  });
  return JSON.parse(stdout);
}
