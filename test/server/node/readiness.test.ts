import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import type { ClusterStatus } from '../../../src/common/status.js';
import { Readiness } from '../../../src/server/node/readiness.js';
import { manualClock } from '../../support/manual-clock.js';

it('is ready once a restarted node keeps up with the writes, and until it stops', async () => {
  const clock = manualClock();
  let progress = { state: 'snapshot', applied: 0, commit: 100 };
  let canServe = true;
  const status = async () => {
    const members = [
      { node: 1, role: 'voter', ...progress },
      { node: 3, role: 'voter', state: 'down', applied: 0 },
    ];
    const meta = { id: 0, leader: 2, commit: progress.commit, members };
    return { meta, shards: [] } as unknown as ClusterStatus;
  };
  const readiness = new Readiness({
    node: 1,
    clock,
    isBootstrap: false,
    canServe: () => canServe,
    status,
  });
  const isReadyAt = async (applied: number, commit: number) => {
    progress = { state: 'replicate', applied, commit };
    clock.advance(500);
    await setImmediate();
    return readiness.isReady;
  };
  readiness.start();
  await setImmediate();
  expect(readiness.isReady).toBe(false);
  expect(await isReadyAt(90, 200)).toBe(false);
  expect(await isReadyAt(150, 300)).toBe(false);
  expect(await isReadyAt(395, 400)).toBe(true);
  expect(clock.pendingTimers).toBe(0);
  canServe = false;
  expect(readiness.isReady).toBe(false);
  canServe = true;
  readiness.stop();
  expect(readiness.isReady).toBe(false);
});
