import { describe, expect, it } from 'vitest';
import type { StateMachine } from '../../../src/kv/state-machine.js';
import type { ConfState, TraceEvent } from '../../../src/raft/types.js';
import {
  type GroupId,
  groupId,
  type LogIndex,
  type NodeId,
  nodeId,
  type ReplicaId,
  replicaId,
  type Term,
} from '../../../src/shard/ids.js';
import { isQuorum, VotingHistory } from './voting.js';

const GROUP: GroupId = groupId(1);
const [node1, node2, node3, node4, node5] = [1, 2, 3, 4, 5].map(nodeId) as [
  NodeId,
  NodeId,
  NodeId,
  NodeId,
  NodeId,
];

/** Replica n lives on node n. */
const opened = (): StateMachine =>
  ({
    state: {
      descriptor: {
        members: [node1, node2, node3, node4, node5].map((node) => ({
          replica: replicaId(node),
          node,
          role: node <= 3 ? 'voter' : 'learner',
          outgoing: null,
          demoted: false,
        })),
        autoLeave: false,
      },
    },
  }) as unknown as StateMachine;

const leads: TraceEvent = { kind: 'role', role: 'leader', term: 7 as Term, at: 0 as never };
const commits = (index: number): TraceEvent => ({
  kind: 'commit',
  index: index as LogIndex,
  term: 7 as Term,
});
const changes = (index: number, overrides: Partial<ConfState>): TraceEvent => ({
  kind: 'config',
  index: index as LogIndex,
  members: {
    voters: [],
    outgoing: [],
    learners: [],
    learnersNext: [],
    autoLeave: false,
    ...overrides,
  },
});
const replicas = (...numbers: number[]): ReplicaId[] => numbers.map(replicaId);

describe('the configuration an entry was committed under', () => {
  it('is the configuration of the leader at commit time, even for entries after a change', () => {
    const history = new VotingHistory();
    for (const node of [node1, node2]) history.onOpened(node, GROUP, opened());
    history.onTrace(node1, GROUP, leads);
    history.onTrace(node1, GROUP, commits(12));
    // A follower's commit index does not reveal which quorum committed the entry.
    history.onTrace(node2, GROUP, commits(14));
    expect(history.at(GROUP, 13)).toBeNull();
    history.onTrace(node1, GROUP, changes(11, { voters: replicas(1, 2), outgoing: [] }));
    history.onTrace(node1, GROUP, commits(20));
    const joint = changes(15, { voters: replicas(3, 4, 5), outgoing: replicas(1, 2) });
    history.onTrace(node1, GROUP, joint);
    history.onTrace(node1, GROUP, commits(21));
    expect(history.at(GROUP, 12)).toEqual({ voters: [node1, node2, node3], outgoing: [] });
    expect(history.at(GROUP, 13)).toEqual({ voters: [node1, node2], outgoing: [] });
    expect(history.at(GROUP, 20)).toEqual({ voters: [node1, node2], outgoing: [] });
    expect(history.at(GROUP, 21)).toEqual({
      voters: [node3, node4, node5],
      outgoing: [node1, node2],
    });
    expect(history.at(GROUP, 22)).toBeNull();
  });

  it('requires both majorities when joint', () => {
    const storedOn = (...nodes: NodeId[]) => {
      return (node: NodeId): boolean => nodes.includes(node);
    };
    const joint = { voters: [node3, node4, node5], outgoing: [node1, node2] };
    expect(isQuorum(joint, storedOn(node1, node2, node3, node4))).toBe(true);
    expect(isQuorum(joint, storedOn(node1, node3, node4, node5))).toBe(false);
    expect(isQuorum(joint, storedOn(node1, node2, node3))).toBe(false);
    expect(isQuorum({ voters: [node1, node2, node3], outgoing: [] }, storedOn(node1, node3))).toBe(
      true,
    );
    expect(isQuorum({ voters: [node1, node2], outgoing: [] }, storedOn(node2))).toBe(false);
  });
});
