/** Hooks that keep the node logs of failed tests, beside the errors from failure-reporter.ts. */
import { afterAll, afterEach, beforeEach, type RunnerTask } from 'vitest';
import { keepResult } from '../../scripts/lib/test-results.js';

const hasFailed = (task: RunnerTask): boolean =>
  task.result?.state === 'fail' || ('tasks' in task && task.tasks.some(hasFailed));

/** Returns the directory in test-results/ for a test or suite, or undefined unless it has failed. */
export function failurePath(task: RunnerTask): string | undefined {
  if (!hasFailed(task)) return undefined;
  return task === task.file ? task.name : `${task.file.name}/${task.name.replaceAll('/', ' ')}`;
}

/** Like `afterEach` or `afterAll`, but passes the {@link failurePath} of the test or suite. */
export function afterTests(
  scope: 'each' | 'all',
  hook: (failurePath: string | undefined) => Promise<void>,
): void {
  if (scope === 'each') afterEach(({ task }) => hook(failurePath(task)));
  // biome-ignore lint/correctness/noEmptyPattern: vitest requires a pattern for the fixtures.
  else afterAll(({}, suite) => hook(failurePath(suite)));
}

/** Keeps the logs of nodes that run in containers, after each test that fails. */
export function keepLogsOnFailure(readLogs: () => Promise<string>): void {
  beforeEach(({ task, onTestFailed }) =>
    onTestFailed(async () => keepResult(`${failurePath(task)}/nodes.log`, await readLogs())),
  );
}
