import { expect, it, vi } from 'vitest';
import { SnapshotManager } from '../../src/raftstore/snapshot-manager.js';
import { groupId, replicaId } from '../../src/shard/ids.js';
import { StoreFailed } from '../../src/storage/engine/ordered-store.js';
import { manualClock } from '../support/manual-clock.js';

// `readFailedAt` lets a damaged node restart out of turn, which can cost all its shards their quorum.
it.each([
  { error: 'Corruption: block checksum mismatch', hasOtherCopy: true, quarantines: true },
  { error: 'Corruption: block checksum mismatch', hasOtherCopy: false, quarantines: false },
  { error: 'IO error', hasOtherCopy: true, quarantines: false },
])(
  'either quarantines the sender or records the failure: $error, other copy: $hasOtherCopy',
  async ({ error, hasOtherCopy, quarantines }) => {
    const group = groupId(1);
    const replica = {
      group,
      descriptor: { members: [{ node: 1 }, { node: 2 }, { node: 3 }] },
      nodeForReplica: () => 2,
      view: () => ({ role: 'leader' }),
      raft: { reportSnapshot: vi.fn() },
      wake: vi.fn(),
    };
    const context = {
      node: 1,
      clock: manualClock(),
      limits: { jobBytesPerSecond: 1 },
      replicas: new Map([[group, replica]]),
      heartbeats: { isAlive: () => true, isBehind: (node: number) => node === 2 || !hasOtherCopy },
      store: { snapshot: () => Promise.reject(new StoreFailed('read', new Error(error))) },
      logEvent: vi.fn(),
    };
    const quarantine = { add: vi.fn() };
    const catchUp = { onSnapshot: vi.fn() };
    const snapshots = new SnapshotManager(context as never, quarantine as never, catchUp as never);
    snapshots.send(group, replicaId(2));
    await expect.poll(() => snapshots.stats.sendFailures).toBe(1);
    expect(quarantine.add).toHaveBeenCalledTimes(quarantines ? 1 : 0);
    expect(snapshots.readFailedAt).toBe(quarantines ? -Infinity : context.clock.monotonic());
  },
);
