import type { Clock, Timer } from '../common/clock.js';

/**
 * A network timeout that tolerates event-loop stalls.
 *
 * Node runs timers before reading sockets, so a plain timer can fire while the response is already
 * buffered. This one waits in two halves, so that one stall consumes at most half of the time, and
 * polls sockets once more before calling `run`.
 */
export function setIoTimeout(clock: Clock, ms: number, run: () => void): Timer {
  let cancelled = false;
  const fire = (): void => {
    if (!cancelled) run();
  };
  const half = Math.floor(ms / 2);
  let timer = clock.after(half, () => {
    timer = clock.after(ms - half, () => clock.defer(fire));
  });
  return {
    cancel() {
      cancelled = true;
      timer.cancel();
    },
  };
}
