/** The balancer sizes shards by how long `CatchUp` predicts that it can retain a snapshot's log. */
import { expect, it } from 'vitest';
import type { MonoMs } from '../../src/common/time.js';
import { CatchUp } from '../../src/raftstore/catch-up.js';
import type { RaftStoreContext } from '../../src/raftstore/context.js';
import { groupId, type LogIndex, type ReplicaId } from '../../src/shard/ids.js';

const MIB = 1024 * 1024;
const GIB = 1024 * MIB;
const GROUP = groupId(1);
const FOLLOWER = 2 as ReplicaId;

/** A leader that appends one entry of 1 MiB per second. Its WAL takes twice the retained log. */
function leaderWith(freeBytes: number) {
  const log = { lastIndex: 1, retainedBytes: 0 };
  const replica = {
    group: GROUP,
    isLeader: true,
    raft: { logBytes: (from: number, to: number) => (to - from) * MIB, setCatchUpWindow() {} },
    nodeForReplica: () => 2,
    wake() {},
    view: () => ({
      lastIndex: log.lastIndex,
      commit: log.lastIndex,
      lastCompacted: { index: 1 },
      progress: [{ replica: FOLLOWER, match: 0 }],
    }),
  };
  const catchUp = new CatchUp({
    clock: { monotonic: () => 0 },
    replicas: new Map([[GROUP, replica]]),
    limits: { snapshotLogBytes: 5 * GIB, maxHeldEntries: Infinity, maxInflightBytes: 8 * MIB },
    heartbeats: { isDead: () => false, isSlow: () => false, silentMs: () => 0 },
    freeDiskBytes: () => freeBytes - 2 * log.retainedBytes,
    wal: {
      hold(_: unknown, after: number | null) {
        log.retainedBytes = after === null ? 0 : (log.lastIndex - after) * MIB;
      },
    },
  } as unknown as RaftStoreContext);
  const writeForOneSecond = () => catchUp.onTick((1000 * log.lastIndex++) as MonoMs);
  return { catchUp, log, writeForOneSecond };
}

it.each([8, 20, 30, 500])('predicts how long the log lasts with %i GiB free', (freeGib) => {
  const { catchUp, log, writeForOneSecond } = leaderWith(freeGib * GIB);
  for (let i = 0; i < 2 * 3600; i++) writeForOneSecond();
  const predictedSeconds = 1 / catchUp.logFillPerSecond();

  const snapshotIndex = log.lastIndex as LogIndex;
  catchUp.onSnapshot(GROUP, FOLLOWER, snapshotIndex);
  do writeForOneSecond();
  while (log.retainedBytes > 0);
  expect(predictedSeconds / (log.lastIndex - snapshotIndex)).toBeCloseTo(1, 1);
});
