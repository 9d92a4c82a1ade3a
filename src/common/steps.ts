/**
 * Time slicing: long work shares the event loop with Raft heartbeats and other requests.
 *
 * - A loop whose length a client controls is a generator (`Steps`), run by the node's request
 *   scheduler, which shares one slice among all clients.
 * - A loop over the node's own work checks a `TimeSlice`, or is a `forEachYielding`.
 *
 * Time comes from a `Clock`, so slicing is deterministic in the simulator.
 */
import { type Clock, yieldToEventLoop } from './clock.js';

/**
 * How long each kind of work may hold the event loop, in milliseconds. Several can run in one
 * iteration, so together they must stay far below the election timeout.
 */
export const SLICE_MS = {
  /** Costly steps of client requests, shared by all APIs and connections of a node. */
  requests: 5,
  /** Commands on all shards of a node. After this long they pause, so that timers can run. */
  commands: 50,
  /** Evaluating one shard's queued writes. */
  evaluation: 10,
  /** Applying one shard's entries, or serving its reads. Short, so that no shard starves the rest. */
  replica: 2,
  /** Synchronous prefetching of one entry's or command's keys. Asynchronous reads take over. */
  storeReads: 3,
  /** Synchronous store reads of all commands on a node. Beyond this, their data counts as cold. */
  pointReads: 20,
  /** Building a LevelDB batch, for a flush or a received snapshot. */
  storeWrites: 1,
  /** Analyzing documents for secondary indexes, and building their batches. */
  indexing: 1,
  /** All searches of a node that have only just started. */
  cheapSearches: 4,
  /** The longer searches, at each of the other four levels of the `SearchScheduler`. */
  search: 2,
  /** Verifying and encoding the records of one outgoing snapshot. */
  snapshot: 5,
  /** Applying entries to an application's own state machine (`rkv/runtime`). */
  runtimeApply: 10,
} as const;

/** A time budget that starts at construction. */
export class TimeSlice {
  readonly #clock: Pick<Clock, 'monotonic'>;
  readonly #budgetMs: number;
  #end = 0;

  constructor(clock: Pick<Clock, 'monotonic'>, budgetMs: number) {
    this.#clock = clock;
    this.#budgetMs = budgetMs;
    this.restart();
  }

  /** Reads the clock on every access. */
  get isSpent(): boolean {
    return this.#clock.monotonic() >= this.#end;
  }

  restart(): void {
    this.#end = this.#clock.monotonic() + this.#budgetMs;
  }
}

const ITEMS_PER_CLOCK_CHECK = 32;

/**
 * Visits cheap items in order, yielding to the event loop whenever `budgetMs` is spent. `context`
 * lets `visit` be a top-level function: V8 would have to optimize a new closure on every call.
 */
export async function forEachYielding<Item, Context>(
  clock: Clock,
  budgetMs: number,
  items: readonly Item[],
  context: Context,
  visit: (context: Context, item: Item) => void,
): Promise<void> {
  const slice = new TimeSlice(clock, budgetMs);
  for (let index = 0; index < items.length; index++) {
    visit(context, items[index] as Item);
    if ((index + 1) % ITEMS_PER_CLOCK_CHECK === 0 && slice.isSpent) {
      await yieldToEventLoop(clock);
      slice.restart();
    }
  }
}

/** A computation that yields wherever it may be suspended. */
export type Steps<T = void> = Generator<void, T, undefined>;

/**
 * Time-slices a task that alternates between steps and asynchronous reads. Only the time in its steps
 * counts, and it carries over from one `run` to the next. One task at a time may use a slicer.
 */
export class Slicer {
  readonly #clock: Pick<Clock, 'monotonic'>;
  readonly #budgetMs: number;
  readonly #pause: () => Promise<void>;
  #spentMs = 0;

  /** @param pause - Resolves when the task may run again. If it rejects, so does `run`. */
  constructor(clock: Clock, budgetMs: number, pause = () => yieldToEventLoop(clock)) {
    this.#clock = clock;
    this.#budgetMs = budgetMs;
    this.#pause = pause;
  }

  async run<T>(steps: Steps<T>): Promise<T> {
    for (let last = this.#clock.monotonic(); ;) {
      const step = steps.next();
      const now = this.#clock.monotonic();
      this.#spentMs += now - last;
      last = now;
      if (this.#spentMs >= this.#budgetMs) {
        await this.#pause();
        this.#spentMs = 0;
        last = this.#clock.monotonic();
      }
      if (step.done) return step.value;
    }
  }
}

/** The part of the node's request scheduler that the layers below the servers use. */
export interface StepRunner {
  runTimed<T>(work: () => T): Promise<T>;
  runSteps<T>(steps: Steps<T>): Promise<T>;
}

/** Runs a command's handler once the node's pacing of slow commands allows it. */
export type RunCommand = <T>(work: () => T) => Promise<T>;

/** About a millisecond of work, if an item is an argument or a key. */
export const ITEMS_PER_STEP = 1024;

/** Visits the items in order, until `visit` returns false. */
export function* forEachInSteps<T>(items: Iterable<T>, visit: (item: T) => unknown): Steps {
  let count = 0;
  for (const item of items) {
    if (visit(item) === false) return;
    if (++count % ITEMS_PER_STEP === 0) yield;
  }
}

export function* mapInSteps<T, U>(items: Iterable<T>, transform: (item: T) => U): Steps<U[]> {
  const results: U[] = [];
  yield* forEachInSteps(items, (item) => results.push(transform(item)));
  return results;
}

export function runToEnd<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

/**
 * Time-slices the steps, unless they cover so few items that they can run at once. Callers should
 * await the result only if it is a promise, which keeps small requests synchronous.
 */
export const runSliced = <T>(runner: StepRunner, items: number, steps: Steps<T>): T | Promise<T> =>
  items > ITEMS_PER_STEP ? runner.runSteps(steps) : runToEnd(steps);
