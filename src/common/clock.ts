/** All access to time goes through `Clock`, so that tests and the simulator can control it. */
import { uptime } from 'node:os';
import type { EpochMs, MonoMs } from './time.js';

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
  /** Returns the total milliseconds of system sleep that `monotonic` has not counted. */
  suspendedMs?(): number;
  /**
   * Runs `callback` once after `ms` milliseconds. Too costly to call per request. With `unref`, the
   * timer does not keep the process alive.
   */
  after(ms: number, callback: () => void, options?: { readonly unref: boolean }): Timer;
  /** Runs `callback` at the end of this event-loop iteration, after I/O, like `setImmediate`. */
  defer(callback: () => void): void;
}

/** Resolves after `ms` milliseconds on `clock`. */
export const sleep = (clock: Clock, ms: number): Promise<void> =>
  new Promise((resolve) => void clock.after(ms, resolve));

/** Like `sleep`, but also resolves as soon as `signal` aborts. Leaves no timer or listener behind. */
export function sleepUntilAborted(clock: Clock, ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) return resolve();
    const finish = (): void => {
      timer.cancel();
      signal.removeEventListener('abort', finish);
      resolve();
    };
    const timer = clock.after(ms, finish);
    signal.addEventListener('abort', finish);
  });
}

/** Checks `isDone` every `intervalMs`. Resolves with false if it does not hold after `timeoutMs`. */
export async function pollUntil(
  clock: Clock,
  isDone: () => boolean,
  timeoutMs: number,
  intervalMs: number,
): Promise<boolean> {
  const deadline = clock.monotonic() + timeoutMs;
  while (!isDone()) {
    if (clock.monotonic() >= deadline) return false;
    await sleep(clock, intervalMs);
  }
  return true;
}

/** Work that repeats in the background. */
export interface PeriodicTask {
  readonly isStopped: boolean;
  /** Starts no further round. A round that is running continues, and can check `isStopped`. */
  stop(): void;
}

/**
 * Runs rounds one after another, the first one at once or after `firstDelayMs`. Each resolves with
 * the milliseconds until the next, or with null to end the task.
 */
export function repeat(
  clock: Clock,
  round: (task: PeriodicTask) => Promise<number | null>,
  firstDelayMs = 0,
): PeriodicTask {
  let timer = firstDelayMs > 0 ? clock.after(firstDelayMs, run) : undefined;
  const task = {
    isStopped: false,
    stop() {
      task.isStopped = true;
      timer?.cancel();
    },
  };
  async function run(): Promise<void> {
    const delayMs = await round(task);
    if (delayMs !== null && !task.isStopped) timer = clock.after(delayMs, run);
  }
  if (timer === undefined) void run();
  return task;
}

/** Resolves at the end of this event-loop iteration. Used to time-slice long work. */
export const yieldToEventLoop = (clock: Pick<Clock, 'defer'>): Promise<void> =>
  new Promise((resolve) => clock.defer(resolve));

/** Node's maximum timer delay. A longer timer would fire immediately. */
const MAX_TIMEOUT_MS = 2 ** 31 - 1;

/** Above the resolution of the system's uptime, which is a second on some platforms. */
const MIN_SUSPEND_MS = 2_000;

/**
 * Builds {@link Clock.suspendedMs}. System sleep advances both the wall clock and the uptime past
 * the monotonic clock, whereas setting the time moves only the wall clock. The uptime is costly to
 * read, so it is consulted only after a jump.
 */
export function trackSuspends(
  clock: Pick<Clock, 'monotonic' | 'wall'>,
  uptimeMs: () => number,
): () => number {
  let last: { readonly wallLead: number; readonly uptimeLead: number } | null = null;
  let totalMs = 0;
  return () => {
    const wallLead = clock.wall() - clock.monotonic();
    if (last !== null && Math.abs(wallLead - last.wallLead) < MIN_SUSPEND_MS) return totalMs;
    const uptimeLead = uptimeMs() - clock.monotonic();
    const sleptMs =
      last === null ? 0 : Math.min(wallLead - last.wallLead, uptimeLead - last.uptimeLead);
    if (sleptMs >= MIN_SUSPEND_MS) totalMs += sleptMs;
    last = { wallLead, uptimeLead };
    return totalMs;
  };
}

const monotonic = (): MonoMs => performance.now() as MonoMs;
const wall = (): EpochMs => Date.now() as EpochMs;

/** Some sandboxes deny access to the uptime. Sleep then looks like a jump of the wall clock. */
function systemUptimeMs(): number {
  try {
    return uptime() * 1000;
  } catch {
    return Number.NaN;
  }
}

export const systemClock: Clock = {
  monotonic,
  wall,
  suspendedMs: trackSuspends({ monotonic, wall }, systemUptimeMs),
  after(ms, callback, options) {
    const schedule = (remainingMs: number): NodeJS.Timeout => {
      const next =
        remainingMs > MAX_TIMEOUT_MS
          ? setTimeout(() => {
              timer = schedule(remainingMs - MAX_TIMEOUT_MS);
            }, MAX_TIMEOUT_MS)
          : setTimeout(callback, remainingMs);
      return options?.unref ? next.unref() : next;
    };
    let timer = schedule(ms);
    return { cancel: () => clearTimeout(timer) };
  },
  defer: (callback) => void setImmediate(callback),
};
