import { expect, it } from 'vitest';
import { systemClock } from '../../src/common/clock.js';
import type { MonoMs } from '../../src/common/time.js';
import { Phase, Trace } from '../../src/common/trace.js';
import { SlowRequests } from '../../src/server/slow-requests.js';
import { serverOptions } from '../redis/support/fake-server.js';

it('keeps a bounded number of the slowest requests, for an hour', () => {
  let now = 1000;
  const clock = { ...systemClock, monotonic: () => now as MonoMs };
  const { liveOptions } = serverOptions({ execute: () => undefined }).node.settings;
  const log = new SlowRequests(clock, liveOptions);
  const origin = { api: 'http', address: '', name: '', user: '' } as const;
  const add = (ms: number) =>
    log.add(origin, { name: 'get', args: [] }, new Trace(clock, Phase.diskRead, now - ms), now);
  const slowestMs = () => log.slowest.map(({ microseconds }) => microseconds / 1000);
  for (const ms of [30, 50, 20, 60, 40, 10]) add(ms);
  now += 59 * 60_000;
  add(15);
  expect(slowestMs()).toEqual([60, 50, 40, 15]);
  now += 60_000;
  expect(slowestMs()).toEqual([15]);
});
