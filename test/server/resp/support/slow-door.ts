/**
 * The Redis door with a clock that makes all work slow, so that turns can be counted, not timed.
 */

import { type Clock, systemClock } from '../../../../src/common/clock.js';
import type { MonoMs } from '../../../../src/common/ids.js';
import { startRespServer } from '../../../../src/server/resp/server.js';
import type { RespServer } from '../../../../src/server/resp/types.js';
import { doorOptions, FakeRouter } from './fake-door.js';

export interface SlowDoor {
  readonly door: RespServer;
  readonly address: string;
  readonly router: FakeRouter;
  /** Ends of turns that the door has asked for. */
  readonly turns: () => number;
}

/** Every look at the clock takes as long as a slice of work may. */
export async function startSlowDoor(): Promise<SlowDoor> {
  let now = 0;
  let turns = 0;
  const clock: Clock = {
    ...systemClock,
    monotonic() {
      now += 10;
      return now as MonoMs;
    },
    defer(run) {
      turns++;
      systemClock.defer(run);
    },
  };
  const router = new FakeRouter(() => 0);
  const door = await startRespServer({ ...doorOptions(router), clock });
  return { door, address: door.address as string, router, turns: () => turns };
}
