import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import type { ClusterStatus } from '../../../src/api/status.js';
import type { ClusterContext } from '../../../src/cluster/context.js';
import { Readiness } from '../../../src/node/health/readiness.js';
import type { Admin } from '../../../src/server/admin.js';
import type { AccessControl } from '../../../src/server/auth/access-control.js';
import { manualClock } from '../../support/manual-clock.js';

it('is ready once a restarted node keeps up with the writes, and until it stops', async () => {
  const clock = manualClock();
  let progress = { state: 'snapshot', applied: 0, commit: 100 };
  const heartbeats = { quorumAlive: true };
  const clusterClock = { trusted: true };
  const meta = { metadata: { jobs: [] as unknown[] } };
  const status = async () => {
    const members = [
      { node: 1, role: 'voter', ...progress },
      { node: 3, role: 'voter', state: 'down', applied: 0 },
    ];
    const group = { id: 0, leader: 2, commit: progress.commit, members };
    return { meta: group, shards: [] } as unknown as ClusterStatus;
  };
  const readiness = new Readiness(
    { node: 1, clock, meta, raftStore: { heartbeats, clusterClock } } as unknown as ClusterContext,
    { isReady: true } as AccessControl,
    { status, topology: () => ({ shards: [{ leader: 2 }] }) } as unknown as Admin,
    false,
  );
  const isReadyAt = async (applied: number, commit: number) => {
    progress = { state: 'replicate', applied, commit };
    clock.advance(500);
    await setImmediate();
    return readiness.isReady;
  };
  readiness.start();
  await setImmediate();
  expect(readiness.isReady).toBe(false);
  meta.metadata.jobs = [{ kind: 'replace', args: { node: 1 }, state: 'running' }];
  expect(await isReadyAt(100, 100)).toBe(false);
  meta.metadata.jobs = [];
  expect(await isReadyAt(90, 200)).toBe(false);
  expect(await isReadyAt(150, 300)).toBe(false);
  expect(await isReadyAt(395, 400)).toBe(true);
  expect(clock.pendingTimers).toBe(0);
  heartbeats.quorumAlive = false;
  expect(readiness.isReady).toBe(false);
  heartbeats.quorumAlive = true;
  clusterClock.trusted = false;
  expect(readiness.isReady).toBe(false);
  clusterClock.trusted = true;
  readiness.stop();
  expect(readiness.isReady).toBe(false);
});
