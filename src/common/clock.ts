/**
 * The clock port: the only way to time outside pure code, so that tests and the simulator can turn
 * the hands. `systemClock` is the real one.
 */
import type { EpochMs, MonoMs } from './ids.js';

export interface Timer {
  cancel(): void;
}

export interface Clock {
  /** Monotonic milliseconds, fractional; never goes back, says nothing about the date. */
  monotonic(): MonoMs;
  /** The machine's idea of the date; may jump either way. */
  wall(): EpochMs;
  /** Calls `run` once after `ms` milliseconds. Never on the way of a request. */
  after(ms: number, run: () => void): Timer;
  /**
   * Calls `run` at the end of this turn of the event loop, after all readable sockets were read.
   */
  endOfTurn(run: () => void): void;
}

/** Resolves after `ms` milliseconds of this clock. */
export const elapse = (clock: Clock, ms: number): Promise<void> =>
  new Promise((resolve) => void clock.after(ms, resolve));

/** The end of this turn, as a promise: how long work is cut into slices. */
export const endOfTurn = (clock: Clock): Promise<void> =>
  new Promise((resolve) => clock.endOfTurn(resolve));

/** The longest time of a timer of Node; a longer one would end at once. */
const LONGEST_MS = 2 ** 31 - 1;

export const systemClock: Clock = {
  monotonic: () => performance.now() as MonoMs,
  wall: () => Date.now() as EpochMs,
  after(ms, run) {
    const next = (left: number): NodeJS.Timeout =>
      left > LONGEST_MS
        ? setTimeout(() => {
            timer = next(left - LONGEST_MS);
          }, LONGEST_MS)
        : setTimeout(run, left);
    let timer = next(ms);
    return { cancel: () => clearTimeout(timer) };
  },
  endOfTurn: (run) => void setImmediate(run),
};
