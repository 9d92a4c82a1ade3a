/** Who may be given leadership, as the nodes tell each other. */
import { describe, expect, it } from 'vitest';
import { type NodeId, nodeId } from '../../src/common/ids.js';
import { NodeHeartbeats } from '../../src/raftstore/node-heartbeats.js';
import type { RaftStore } from '../../src/raftstore/raft-store.js';
import type { RaftStoreDeps } from '../../src/raftstore/types.js';
import type { NodeHeartbeat } from '../../src/rpc/transport/transport.js';
import { manualClock } from '../support/manual-clock.js';

const HEARTBEAT_MS = 100;
const ELECTION_MS = 1_000;

/** Node 1 among `nodes`; what it sends is kept. */
function setup(nodes: number) {
  const clock = manualClock();
  const sent: NodeHeartbeat[] = [];
  const clusterClock = {
    trusted: true,
    now: () => 0,
    adjust: () => undefined,
    onBeat: () => undefined,
  };
  const duties = { fit: true };
  const host = {
    node: nodeId(1),
    resting: false,
    replicas: new Map<number, unknown>(),
    leaders: { learn: () => undefined, lose: () => undefined },
    clusterClock,
    duties,
  };
  const limits = { heartbeatMs: HEARTBEAT_MS, electionMs: ELECTION_MS };
  const transport = {
    beat: (_: NodeId, beat: NodeHeartbeat) => void sent.push(beat),
    flush: () => undefined,
  };
  const parts = { clock, limits, transport } as unknown as RaftStoreDeps;
  const beats = new NodeHeartbeats(host as unknown as RaftStore, parts);
  beats.setPeers(Array.from({ length: nodes - 1 }, (_, i) => nodeId(i + 2)));
  beats.start();
  const hear = (...from: number[]): void => {
    for (const id of from) {
      beats.onHeartbeat(nodeId(id), { node: nodeId(id), wallMs: 0, clusterMs: 0, leads: null });
    }
  };
  const says = (): boolean => {
    clock.advance(HEARTBEAT_MS);
    return sent.at(-1)?.ineligible !== true;
  };
  return { clock, beats, duties, hear, says, sent, replicas: host.replicas };
}

describe('a node takes leadership', () => {
  it('only while it hears a majority: whom it does not reach cannot elect it', () => {
    const { clock, hear, says } = setup(5);
    expect(says()).toBe(false);
    hear(2);
    expect(says()).toBe(false);
    hear(2, 3);
    expect(says()).toBe(true);
    clock.advance(ELECTION_MS / 2);
    hear(2);
    clock.advance(ELECTION_MS / 2);
    expect(says()).toBe(false);
  });

  it('only when it can work, however many it hears', () => {
    const { duties, hear, says, beats } = setup(3);
    hear(2, 3);
    expect(says()).toBe(true);
    expect(beats.acceptsLeadership(nodeId(1))).toBe(true);
    duties.fit = false;
    expect(says()).toBe(false);
    expect(beats.acceptsLeadership(nodeId(1))).toBe(false);
  });

  it('however many are off that no majority waits for', () => {
    const { beats, hear } = setup(6);
    const readers = new Set([4, 5, 6].map(nodeId));
    beats.setPeers([2, 3, 4, 5, 6].map(nodeId), readers);
    hear(4, 5, 6);
    expect(beats.majorityAlive).toBe(false);
    hear(2);
    expect(beats.majorityAlive).toBe(true);
    expect(beats.allAlive).toBe(false);
    hear(3);
    expect(beats.allAlive).toBe(true);
    // Where all are outside, somebody has to decide all the same.
    beats.setPeers([nodeId(2)], new Set([1, 2].map(nodeId)));
    expect(beats.majorityAlive).toBe(true);
  });

  it('when it is alone in its cluster', () => {
    const { beats } = setup(1);
    expect(beats.acceptsLeadership(nodeId(1))).toBe(true);
  });
});

describe('a node says that it leads', () => {
  const replica = (role: string, term: number) => ({
    // As of its last turn.
    leads: true,
    self: 4,
    view: () => ({ role, term }),
  });

  it('at once, also right behind a change of its peers', () => {
    const { clock, beats, sent, replicas } = setup(3);
    clock.endTurns();
    beats.setPeers([2, 3, 4].map(nodeId));
    clock.endTurns();
    replicas.set(1, replica('leader', 7));
    beats.onLeadershipChanged();
    const before = sent.length;
    clock.endTurns();
    expect(sent.slice(before).map(({ leads }) => leads?.length)).toEqual([1, 1, 1]);
  });

  it('in the term in which it does, and no more once its core has heard of a later one', () => {
    const { clock, sent, replicas } = setup(3);
    replicas.set(1, replica('leader', 7));
    replicas.set(2, replica('follower', 8));
    clock.advance(HEARTBEAT_MS);
    expect(sent[0]?.leads).toEqual([{ group: 1, term: 7, replica: 4 }]);
  });
});

describe('the silence of a node', () => {
  it('is counted from when it was expected', () => {
    const { beats, clock, hear } = setup(3);
    hear(2);
    clock.advance(60_000);
    expect(beats.silentMs(nodeId(2))).toBe(60_000);
    // It comes again, with another disk.
    beats.expectNode(nodeId(2));
    clock.advance(5_000);
    expect(beats.silentMs(nodeId(2))).toBe(5_000);
    hear(2);
    beats.expectNode(nodeId(2));
    expect(beats.silentMs(nodeId(2))).toBe(0);
  });
});
