/** The clock port with a wall clock that can be put wrong; monotonic time goes on as it is. */
import type { Clock } from '../../../common/clock.js';
import type { EpochMs } from '../../../common/ids.js';
import type { FaultInjector } from './board.js';

/** Offsets the wall clock. Monotonic time is unaffected. */
export function shiftedClock(clock: Clock, injector: FaultInjector): Clock {
  return {
    monotonic: () => clock.monotonic(),
    wall: () => (clock.wall() + injector.clockOffset()) as EpochMs,
    after: (ms, run) => clock.after(ms, run),
    defer: (run) => clock.defer(run),
  };
}
