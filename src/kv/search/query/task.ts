/**
 * Work that alternates between computing and waiting for blocks. As an async function, it would need a
 * time slice of its own for each block. As a generator, it runs through cached blocks without a pause,
 * and all of its time counts against the query's budget.
 */

import type { Steps } from '../../../common/steps.js';
import type { MaybePromise } from '../../../storage/store/index/run/types.js';
import type { Budget } from './collector.js';

/** Yields nothing where it may be suspended. To wait, it yields a function that returns a promise. */
export type Task<T = void> = Generator<(() => Promise<void>) | void, T, undefined>;

/** Waits for a read that has been started, unless its result was in memory. */
export function* wait<T>(value: MaybePromise<T>): Task<T> {
  if (!(value instanceof Promise)) return value;
  // The budget may pause before the promise is awaited.
  value.catch(() => undefined);
  return yield* waitFor(() => value);
}

/** Calls `start` outside of the current time slice, so that it can use the budget itself. */
export function* waitFor<T>(start: () => Promise<T>): Task<T> {
  let result: T | undefined;
  yield async () => {
    result = await start();
  };
  return result as T;
}

/** Runs a task in time slices. When it settles, none of the task's reads is running. */
export async function perform<T>(budget: Budget, task: Task<T>): Promise<T> {
  let step = { done: false } as ReturnType<Task<T>['next']>;
  function* untilWait(): Steps {
    for (step = task.next(); !step.done && step.value === undefined; step = task.next()) yield;
  }
  while (!step.done) {
    step = { done: false, value: undefined };
    try {
      await budget.run(untilWait());
    } finally {
      if (!step.done && step.value) await step.value();
    }
  }
  return step.value;
}
