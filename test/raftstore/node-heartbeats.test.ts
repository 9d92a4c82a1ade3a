import { describe, expect, it, vi } from 'vitest';
import type { RaftStoreContext } from '../../src/raftstore/context.js';
import { NodeHeartbeats } from '../../src/raftstore/node-heartbeats.js';
import type { NodeHeartbeat } from '../../src/rpc/transport/transport.js';
import { type NodeId, nodeId } from '../../src/shard/ids.js';
import { id, TestReplica } from '../raft/support/build.js';
import { manualClock } from '../support/manual-clock.js';

const HEARTBEAT_MS = 100;
const ELECTION_MS = 1_000;

/** Creates node 1 of a cluster of `nodes` and records the heartbeats it sends. */
function setup(nodes: number) {
  const clock = manualClock();
  const sent: NodeHeartbeat[] = [];
  const clusterClock = {
    trusted: true,
    now: () => 0,
    referenceTime: () => 0,
    adjust: () => undefined,
    onHeartbeat: () => undefined,
    onPeerDown: () => undefined,
  };
  const health = { isEligible: true, isSlow: false };
  const components = {
    node: nodeId(1),
    replicas: new Map<number, unknown>(),
    scheduler: { wake: () => undefined },
    leaders: { get: () => nodeId(1), update: () => undefined, invalidateNode: () => undefined },
    clusterClock,
    store: { spareDiskBytes: Infinity },
    health,
  };
  const limits = { heartbeatMs: HEARTBEAT_MS, electionMs: ELECTION_MS };
  const transport = {
    heartbeat: (_: NodeId, heartbeat: NodeHeartbeat) => void sent.push(heartbeat),
    flush: () => undefined,
  };
  const deps = { clock, limits, transport };
  const heartbeats = new NodeHeartbeats(
    {
      ...components,
      ...deps,
    } as unknown as RaftStoreContext,
    components.replicas as never,
    components.leaders as never,
  );
  vi.spyOn(heartbeats, 'allQuiesced', 'get').mockReturnValue(false);
  heartbeats.setPeers(Array.from({ length: nodes - 1 }, (_, i) => nodeId(i + 2)));
  heartbeats.start();
  const receiveFrom = (...from: number[]): void => {
    for (const id of from) {
      heartbeats.onHeartbeat(nodeId(id), {
        node: nodeId(id),
        wallMs: 0,
        clusterMs: 0,
        ledGroups: null,
      });
    }
  };
  const advertisesEligible = (): boolean => {
    clock.advance(HEARTBEAT_MS);
    return sent.at(-1)?.ineligible !== true;
  };
  return {
    clock,
    heartbeats,
    health,
    receiveFrom,
    advertisesEligible,
    sent,
    replicas: components.replicas,
  };
}

describe('a node accepts leadership', () => {
  it('only while it can reach a majority', () => {
    const { clock, receiveFrom, advertisesEligible } = setup(5);
    expect(advertisesEligible()).toBe(false);
    receiveFrom(2);
    expect(advertisesEligible()).toBe(false);
    receiveFrom(2, 3);
    expect(advertisesEligible()).toBe(true);
    clock.advance(ELECTION_MS / 2);
    receiveFrom(2);
    clock.advance(ELECTION_MS / 2);
    expect(advertisesEligible()).toBe(false);
  });

  it('only while it is healthy', () => {
    const { health, receiveFrom, advertisesEligible, heartbeats } = setup(3);
    receiveFrom(2, 3);
    expect(advertisesEligible()).toBe(true);
    expect(heartbeats.acceptsLeadership(nodeId(1))).toBe(true);
    health.isEligible = false;
    expect(advertisesEligible()).toBe(false);
    expect(heartbeats.acceptsLeadership(nodeId(1))).toBe(false);
  });

  it('regardless of non-voting nodes', () => {
    const { heartbeats, receiveFrom } = setup(6);
    const readers = new Set([4, 5, 6].map(nodeId));
    heartbeats.setPeers([2, 3, 4, 5, 6].map(nodeId), readers);
    receiveFrom(4, 5, 6);
    expect(heartbeats.quorumAlive).toBe(false);
    receiveFrom(2);
    expect(heartbeats.quorumAlive).toBe(true);
    // If every node is non-voting, all of them count.
    heartbeats.setPeers([nodeId(2)], new Set([1, 2].map(nodeId)));
    expect(heartbeats.quorumAlive).toBe(true);
  });

  it('when it is alone in its cluster', () => {
    const { heartbeats } = setup(1);
    expect(heartbeats.acceptsLeadership(nodeId(1))).toBe(true);
  });
});

describe('a node announces its leadership', () => {
  const replica = (role: string, term: number) => ({
    // Stale: the value from when the replica was last processed.
    isLeader: true,
    self: 4,
    view: () => ({ role, term }),
  });

  it('immediately, even just after its peers changed', () => {
    const { clock, heartbeats, sent, replicas } = setup(3);
    clock.runDeferred();
    heartbeats.setPeers([2, 3, 4].map(nodeId));
    clock.runDeferred();
    replicas.set(1, replica('leader', 7));
    heartbeats.onLeadershipChanged();
    const before = sent.length;
    clock.runDeferred();
    expect(sent.slice(before).map(({ ledGroups }) => ledGroups?.length)).toEqual([1, 1, 1]);
  });

  it('using the Raft core’s current role and term', () => {
    const { clock, sent, replicas } = setup(3);
    replicas.set(1, replica('leader', 7));
    replicas.set(2, replica('follower', 8));
    clock.advance(HEARTBEAT_MS);
    expect(sent[0]?.ledGroups).toEqual([{ group: 1, term: 7, replica: 4 }]);
  });
});

it('does not count its own stall as the silence of its peers', () => {
  const { heartbeats, clock, receiveFrom } = setup(3);
  receiveFrom(2, 3);
  const seenByEarlierTimer: boolean[] = [];
  clock.after(1, () => seenByEarlierTimer.push(heartbeats.quorumAlive));
  clock.stall(5 * ELECTION_MS);
  expect([...seenByEarlierTimer, heartbeats.quorumAlive]).toEqual([true, true]);
  clock.advance(ELECTION_MS);
  expect(heartbeats.quorumAlive).toBe(false);
});

it('detects silent peers even if it stalls in every iteration', () => {
  const { heartbeats, clock, receiveFrom } = setup(3);
  receiveFrom(2, 3);
  for (let i = 0; i < 6; i++) clock.stall(ELECTION_MS);
  expect(heartbeats.quorumAlive).toBe(false);
});

describe('quorumSeenRecently', () => {
  it.each([1, 2, 3, 50])('needs more than half of %i idle nodes without shards', (nodes) => {
    const { heartbeats, clock, receiveFrom } = setup(nodes);
    vi.spyOn(heartbeats, 'allQuiesced', 'get').mockReturnValue(true);
    const needed = Array.from({ length: nodes >> 1 }, (_, i) => i + 2);
    expect(heartbeats.quorumSeenRecently).toBe(true);
    clock.advance(ELECTION_MS + 1);
    receiveFrom(...needed.slice(1));
    expect(heartbeats.quorumSeenRecently).toBe(nodes === 1);
    receiveFrom(...needed);
    expect(heartbeats.quorumSeenRecently).toBe(true);
  });

  it('outlasts a broken connection by an election timeout', () => {
    const { heartbeats, clock, receiveFrom } = setup(3);
    clock.advance(5 * ELECTION_MS);
    receiveFrom(2);
    heartbeats.onPeerDown(nodeId(2));
    clock.advance(ELECTION_MS);
    expect(heartbeats.quorumSeenRecently).toBe(true);
    clock.advance(1);
    expect(heartbeats.quorumSeenRecently).toBe(false);
  });

  it('survives a stall of this node', () => {
    const { heartbeats, clock, receiveFrom } = setup(3);
    receiveFrom(2);
    clock.stall(5 * ELECTION_MS);
    expect(heartbeats.quorumSeenRecently).toBe(true);
  });

  it('waits for a joining node, and forgets a removed one', () => {
    const { heartbeats, clock } = setup(1);
    clock.advance(5 * ELECTION_MS);
    heartbeats.expectNode(nodeId(2));
    heartbeats.setPeers([nodeId(2)]);
    expect(heartbeats.quorumSeenRecently).toBe(true);
    clock.advance(ELECTION_MS + 1);
    expect(heartbeats.quorumSeenRecently).toBe(false);
    heartbeats.setPeers([]);
    expect(heartbeats.quorumSeenRecently).toBe(true);
  });
});

describe('silentMs', () => {
  it('restarts when the node is expected to join', () => {
    const { heartbeats, clock, receiveFrom } = setup(3);
    receiveFrom(2);
    clock.advance(60_000);
    expect(heartbeats.silentMs(nodeId(2))).toBe(60_000);
    // The node rejoins with a new disk.
    heartbeats.expectNode(nodeId(2));
    clock.advance(5_000);
    expect(heartbeats.silentMs(nodeId(2))).toBe(5_000);
    receiveFrom(2);
    heartbeats.expectNode(nodeId(2));
    expect(heartbeats.silentMs(nodeId(2))).toBe(0);
  });
});

it.each(['go silent', 'disconnect'])(
  'a quiesced leader steps down when its followers %s',
  (how) => {
    const { heartbeats, clock, receiveFrom, replicas } = setup(3);
    const leader = new TestReplica({}, { quiesceTicks: 3, checkQuorum: true }).becomeLeader();
    const view = () => leader.raft.status();
    const runTicks = (): void => {
      for (let i = 0; i < 100; i++) leader.tick().drain();
    };
    leader.drain();
    for (const from of [2, 3]) {
      const result = { ok: true, match: view().lastIndex } as const;
      leader.step('append-reply', from, view().term, { result, round: 0 }).drain();
    }
    replicas.set(1, {
      raft: leader.raft,
      isLeader: true,
      view,
      replicaOnNode: id,
      wake: () => undefined,
    });
    receiveFrom(2, 3);
    runTicks();
    expect(view()).toMatchObject({ role: 'leader', quiesced: true });

    if (how === 'go silent') clock.advance(2 * ELECTION_MS);
    else for (const peer of [2, 3]) heartbeats.onPeerDown(nodeId(peer));
    runTicks();
    expect(view().leader).toBeNull();
  },
);

it('sends its leaderships to a peer that connects, and nothing to the others', () => {
  const { clock, heartbeats, sent } = setup(50);
  clock.runDeferred();
  sent.length = 0;
  heartbeats.onPeerUp(nodeId(2));
  clock.runDeferred();
  expect(sent).toMatchObject([{ ledGroups: [] }]);
});
