/**
 * The simulator's event queue. Events run in time order, with ties in scheduling order. Microtasks
 * are drained after each event. Nothing waits for real time.
 */
import type { Trace } from './trace.js';

/** The process an event belongs to. */
export interface Owner {
  readonly id: number;
  /** Returns false to skip the event. A paused owner reschedules it itself. */
  admits(event: SimEvent): boolean;
}

export interface SimEvent {
  readonly at: number;
  readonly sequence: number;
  readonly owner: Owner | null;
  readonly kind: string;
  run: (() => void) | null;
}

const earlier = (a: SimEvent, b: SimEvent): boolean =>
  a.at < b.at || (a.at === b.at && a.sequence < b.sequence);

/** Yield to the real event loop about once per this many events. */
const YIELD_INTERVAL = 4096;

/**
 * Drains the nextTick and microtask queues, as Node does between callbacks. This uses a legacy
 * internal API because awaiting a promise and a tick per event costs about 8% of the run time.
 */
const drainMicrotasks = (process as unknown as { _tickCallback(): void })._tickCallback;

export class Timeline {
  /** Milliseconds since the beginning of the simulation. */
  now = 0;
  readonly trace: Trace;
  readonly #heap: SimEvent[] = [];
  #sequence = 0;
  /** Handles an exception from an event. By default it ends the run. */
  onThrow: (owner: Owner | null, error: unknown) => void = (_, error) => {
    throw error;
  };

  constructor(trace: Trace) {
    this.trace = trace;
  }

  get waiting(): number {
    return this.#heap.length;
  }

  /** Schedules an event at an absolute simulated time. Past times are clamped to now. */
  at(at: number, owner: Owner | null, kind: string, run: () => void): SimEvent {
    const event = { at: Math.max(at, this.now), sequence: this.#sequence++, owner, kind, run };
    this.#push(event);
    return event;
  }

  after(ms: number, owner: Owner | null, kind: string, run: () => void): SimEvent {
    return this.at(this.now + ms, owner, kind, run);
  }

  /** Resolves after `ms`, independently of any process. */
  sleep(ms: number, kind: string): Promise<void> {
    return new Promise((resolve) => void this.after(ms, null, kind, resolve));
  }

  log(line: string): void {
    this.trace.log(this.now, line);
  }

  /** Runs events until time `end`, or until `stop` returns true. */
  run(end: number, stop: () => boolean): Promise<void> {
    return new Promise((resolve, reject) => {
      const loop = (): void => {
        try {
          let event: SimEvent | null;
          do {
            event = stop() ? null : this.#next(end);
            drainMicrotasks();
          } while (event !== null && event.sequence % YIELD_INTERVAL !== 0);
          if (event === null) resolve();
          else setImmediate(loop);
        } catch (error) {
          reject(error);
        }
      };
      // Start from a macrotask: microtasks cannot be drained from within one.
      setImmediate(loop);
    });
  }

  /** Runs the next event. Returns null if there is none up to `end`. */
  #next(end: number): SimEvent | null {
    for (;;) {
      const event = this.#heap[0];
      if (event === undefined || event.at > end) break;
      this.#pop();
      if (event.run === null) continue;
      this.now = event.at;
      if (event.owner !== null && !event.owner.admits(event)) continue;
      this.trace.event(event.at, event.owner?.id ?? 0, event.kind);
      try {
        event.run();
      } catch (error) {
        this.onThrow(event.owner, error);
      }
      return event;
    }
    this.now = Math.max(this.now, end);
    return null;
  }

  #push(event: SimEvent): void {
    const heap = this.#heap;
    let at = heap.length;
    heap.push(event);
    while (at > 0) {
      const parent = (at - 1) >> 1;
      const above = heap[parent] as SimEvent;
      if (!earlier(event, above)) break;
      heap[at] = above;
      at = parent;
    }
    heap[at] = event;
  }

  #pop(): void {
    const heap = this.#heap;
    const last = heap.pop() as SimEvent;
    const { length } = heap;
    if (length === 0) return;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= length) break;
      const right = child + 1;
      if (right < length && earlier(heap[right] as SimEvent, heap[child] as SimEvent)) {
        child = right;
      }
      const below = heap[child] as SimEvent;
      if (!earlier(below, last)) break;
      heap[at] = below;
      at = child;
    }
    heap[at] = last;
  }
}
