/**
 * A RESP server whose clock makes all work look slow, so tests can count yields instead of timing
 * them.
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
  /** Number of times the server has deferred work. */
  readonly turns: () => number;
}

/** Every clock read advances time by more than one time slice. */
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
