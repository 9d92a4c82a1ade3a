/** All access to time goes through `Clock`, so that tests and the simulator can control it. */
import type { EpochMs, MonoMs } from './ids.js';

/** Handle to a callback scheduled with {@link Clock.after}. */
export interface Timer {
  /** Cancels the callback. Does nothing if it has already run. */
  cancel(): void;
}

/** Source of time and timers. */
export interface Clock {
  /** Returns fractional milliseconds since an arbitrary origin. Never decreases. */
  monotonic(): MonoMs;
  /** Returns the system time in Unix milliseconds. May jump in either direction. */
  wall(): EpochMs;
  /** Runs `callback` once after `ms` milliseconds. Too costly to call per request. */
  after(ms: number, callback: () => void): Timer;
  /** Runs `callback` at the end of this event-loop iteration, after I/O, like `setImmediate`. */
  defer(callback: () => void): void;
}

/** Resolves after `ms` milliseconds on `clock`. */
export const sleep = (clock: Clock, ms: number): Promise<void> =>
  new Promise((resolve) => void clock.after(ms, resolve));

/** Resolves at the end of this event-loop iteration. Used to time-slice long work. */
export const yieldToEventLoop = (clock: Clock): Promise<void> =>
  new Promise((resolve) => clock.defer(resolve));

/** Node's maximum timer delay. A longer timer would fire immediately. */
const MAX_TIMEOUT_MS = 2 ** 31 - 1;

export const systemClock: Clock = {
  monotonic: () => performance.now() as MonoMs,
  wall: () => Date.now() as EpochMs,
  after(ms, callback) {
    const schedule = (remainingMs: number): NodeJS.Timeout =>
      remainingMs > MAX_TIMEOUT_MS
        ? setTimeout(() => {
            timer = schedule(remainingMs - MAX_TIMEOUT_MS);
          }, MAX_TIMEOUT_MS)
        : setTimeout(callback, remainingMs);
    let timer = schedule(ms);
    return { cancel: () => clearTimeout(timer) };
  },
  defer: (callback) => void setImmediate(callback),
};
