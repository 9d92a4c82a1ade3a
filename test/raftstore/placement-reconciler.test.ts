import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { nextConfState } from '../../src/raft/confchange.js';
import type { Placement } from '../../src/raftstore/desired-state.js';
import {
  type GroupState,
  type MembershipStep,
  nextMembershipStep,
} from '../../src/raftstore/placement-reconciler.js';
import type { Descriptor, Member } from '../../src/shard/descriptor.js';
import { epoch, type NodeId, nodeId, replicaId } from '../../src/shard/ids.js';
import { applyConfigToDescriptor, toRaftMembers } from '../../src/shard/members.js';

type Shard = Pick<Descriptor, 'members' | 'nextReplica' | 'autoLeave' | 'membersEpoch'>;

const placement = (node: number, role: Placement['role'] = 'voter'): Placement => ({
  node: nodeId(node),
  role,
});

/** A shard with a voter on each node. Replica IDs equal node IDs. */
const shardOn = (...nodes: readonly number[]): Shard => ({
  members: nodes.map(
    (node): Member => ({
      replica: replicaId(node),
      node: nodeId(node),
      role: 'voter',
      outgoing: null,
      demoted: false,
    }),
  ),
  nextReplica: replicaId(Math.max(...nodes) + 1),
  autoLeave: false,
  membersEpoch: epoch(1),
});

/** All replicas are caught up except those on `down` nodes. */
function groupState(descriptor: Shard, down: readonly number[] = []): GroupState {
  const isAlive = (node: NodeId): boolean => !down.includes(node);
  return {
    descriptor,
    isAlive,
    progress: descriptor.members.map(({ replica, node, role }) => ({
      replica,
      role: role ?? 'voter',
      state: isAlive(node) ? 'replicate' : 'probe',
      match: 10 as never,
      active: isAlive(node),
    })),
  };
}

/** Applies a step, automatically leaving any joint configuration. */
function applyStep(shard: Shard, { change, placed }: MembershipStep): Shard {
  const changed = nextConfState(toRaftMembers(shard as Descriptor), change);
  if (!changed.ok) throw new Error(`Raft rejected the change: ${changed.reason}`);
  const next = applyConfigToDescriptor(shard as Descriptor, { placed }, changed.members);
  return next.autoLeave ? applyStep(next, { change: { kind: 'leave' }, placed: [] }) : next;
}

const countVoters = ({ members }: Shard): number =>
  members.filter(({ role }) => role === 'voter').length;

describe('nextMembershipStep', () => {
  it('adds, swaps in one change, then removes', () => {
    const desired = [placement(2), placement(3), placement(4)];
    let shard = shardOn(1, 2, 3);
    const steps: unknown[] = [];
    for (let step = nextMembershipStep(desired, groupState(shard)); step !== null;) {
      steps.push(step.change.kind === 'change' && step.change.steps);
      shard = applyStep(shard, step);
      step = nextMembershipStep(desired, groupState(shard));
    }
    expect(steps).toEqual([
      [{ op: 'add-learner', replica: 4 }],
      [
        { op: 'add-voter', replica: 4 },
        { op: 'add-learner', replica: 1 },
      ],
      [{ op: 'remove', replica: 1 }],
    ]);
    expect(shard.members.map(({ node }) => node)).toEqual([2, 3, 4]);
  });

  it('converges from any placement without a dip in the number of voters', async () => {
    const someNodes = fc.uniqueArray(fc.integer({ min: 1, max: 7 }), {
      minLength: 1,
      maxLength: 5,
    });
    await fc.assert(
      fc.property(someNodes, someNodes, someNodes, (from, via, to) => {
        let shard = shardOn(...from);
        const minVoters = Math.min(from.length, via.length, to.length);
        // The desired placement changes partway through.
        for (const [nodes, maxSteps] of [
          [via, via.length % 3],
          [to, 10],
        ] as const) {
          const desired = nodes.map((node) => placement(node));
          for (let i = 0; i < maxSteps; i++) {
            const step = nextMembershipStep(desired, groupState(shard));
            if (step === null) break;
            shard = applyStep(shard, step);
            expect(countVoters(shard)).toBeGreaterThanOrEqual(minVoters);
          }
        }
        const nodes = shard.members.map(({ node }) => node as number).sort((a, b) => a - b);
        expect(nodes).toEqual([...to].sort((a, b) => a - b));
        expect(countVoters(shard)).toBe(to.length);
      }),
    );
  });

  it('waits for a new replica that is down or not caught up', () => {
    const desired = [placement(2), placement(3), placement(4)];
    const shard = shardOn(1, 2, 3);
    expect(nextMembershipStep(desired, groupState(shard, [4]))).toBeNull();
    const added = applyStep(
      shard,
      nextMembershipStep(desired, groupState(shard)) as MembershipStep,
    );
    expect(nextMembershipStep(desired, groupState(added, [4]))).toBeNull();
  });

  it('replaces a dead voter but never drops a live one in favor of a dead one', () => {
    let shard = shardOn(1, 2, 3);
    const replacement = [placement(1), placement(2), placement(4)];
    for (let i = 0; i < 3; i++) {
      shard = applyStep(
        shard,
        nextMembershipStep(replacement, groupState(shard, [3])) as MembershipStep,
      );
    }
    expect(shard.members.map(({ node }) => node)).toEqual([1, 2, 4]);
    const fewer = [placement(1), placement(3)];
    expect(nextMembershipStep(fewer, groupState(shardOn(1, 2, 3), [3]))).toBeNull();
  });

  it('leaves a joint configuration without autoLeave, and requires at least one voter', () => {
    const shard = shardOn(1, 2, 3);
    const joint = applyConfigToDescriptor(
      shard as Descriptor,
      { placed: [] },
      {
        voters: [replicaId(1)],
        outgoing: [1, 2, 3].map(replicaId),
        learners: [],
        learnersNext: [2, 3].map(replicaId),
        autoLeave: false,
      },
    );
    expect(nextMembershipStep([placement(1)], groupState(joint))?.change).toEqual({
      kind: 'leave',
    });
    expect(
      nextMembershipStep([placement(1)], groupState({ ...joint, autoLeave: true })),
    ).toBeNull();
    expect(nextMembershipStep([placement(1, 'learner')], groupState(shard))).toBeNull();
  });
});
