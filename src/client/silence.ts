/**
 * How long a node may say nothing while it is called. Node.js runs timers before it reads sockets,
 * so a program that was busy has heard nothing meanwhile, whatever there was to hear.
 */
import type { Clock, Timer } from '../common/clock.js';

/**
 * Calls `run` after `ms` milliseconds, and what waits in the sockets is read before. The time goes
 * in two halves: a program that is busy for longer than all of it loses one, and hears in the
 * other.
 */
export function afterSilence(clock: Clock, ms: number, run: () => void): Timer {
  let isOver = false;
  const atEnd = (): void => {
    if (!isOver) run();
  };
  const half = Math.floor(ms / 2);
  let timer = clock.after(half, () => {
    timer = clock.after(ms - half, () => clock.endOfTurn(atEnd));
  });
  return {
    cancel() {
      isOver = true;
      timer.cancel();
    },
  };
}
