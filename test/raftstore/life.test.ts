/** Replicas that come, and that ask what became of them. */
import { expect, it } from 'vitest';
import { groupId, nodeId, type ReplicaId } from '../../src/common/ids.js';
import { EMPTY_DESIRED_STATE } from '../../src/raftstore/desired-state.js';
import type { RaftStore } from '../../src/raftstore/raft-store.js';
import type { ReplicaFactory } from '../../src/raftstore/replica-factory.js';
import { ReplicaLifecycle } from '../../src/raftstore/replica-lifecycle.js';
import type { PeerRpc, RaftStoreDeps } from '../../src/raftstore/types.js';
import type { PeerMessage } from '../../src/rpc/transport/transport.js';
import { manualClock } from '../support/manual-clock.js';

const GROUP = groupId(2);

function lifeOf(former: number, buried: number, peers: Partial<PeerRpc> = {}) {
  const host = {
    node: nodeId(1),
    replicas: new Map<number, unknown>(),
    splits: { keepsFor: () => false },
    leaders: { of: (group: number) => (group === 3 ? nodeId(3) : null) },
    wishes: EMPTY_DESIRED_STATE,
  };
  const parts = {
    clock: manualClock(),
    log: { restored: { tombstones: new Map([[GROUP, buried]]) } },
    former: new Map([[GROUP, former]]),
    say: () => undefined,
    peers,
  };
  const factory = { empty: (_: number, self: ReplicaId) => ({ self }) };
  const life = new ReplicaLifecycle(
    host as unknown as RaftStore,
    parts as unknown as RaftStoreDeps,
    factory as unknown as ReplicaFactory,
  );
  life.start();
  return { host, life };
}

/** Whether a message of that kind makes replica `to`. */
function makerOf(former: number, buried: number) {
  const { host, life } = lifeOf(former, buried);
  return (kind: string, to: number): boolean => {
    const message = { kind, to, from: 1 };
    host.replicas.clear();
    return (
      life.getOrCreate(nodeId(1), { group: GROUP, message } as unknown as PeerMessage) !== null
    );
  };
}

// A disk that took the place of a lost one has voted for nobody, and must not: a member that slept
// through the change would take its vote for that of the replica it knew.
it.each([
  [3, 0],
  [1, 3],
])('replicas of an earlier disk are not made again: former %i, buried %i', (former, buried) => {
  const makes = makerOf(former, buried);
  for (const kind of ['vote', 'pre-vote', 'append', 'heartbeat']) {
    expect([kind, makes(kind, 3), makes(kind, 4)]).toEqual([kind, false, true]);
  }
});

it('replicas without a leader ask the other members what is committed, the others do not', () => {
  const asked: unknown[] = [];
  const { host, life } = lifeOf(0, 0, {
    queryRemoved: () => undefined,
    queryApplied: (to, groups) => void asked.push([to, groups]),
  });
  const follower = (group: number, leader: number | null) => ({
    group,
    leads: false,
    view: () => ({ leader }),
    where: { nodes: [1, 2, 3].map(nodeId) },
  });
  host.replicas.set(2, follower(2, null)).set(3, follower(3, 3)).set(4, follower(4, null));
  host.replicas.set(5, { leads: true });
  life.onTick();
  expect(asked).toEqual([
    [2, [2, 4]],
    [3, [2, 4]],
  ]);
});
