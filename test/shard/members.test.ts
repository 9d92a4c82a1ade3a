import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { AssertionError } from '../../src/common/assert.js';
import type { NodeId, ReplicaId } from '../../src/shard/ids.js';
import { applyConfigToDescriptor, toRaftMembers } from '../../src/shard/members.js';
import { descriptorWith } from '../support/descriptor.js';

const ids = (...numbers: number[]): ReplicaId[] => numbers as ReplicaId[];
const placed = (...numbers: number[]) =>
  numbers.map((n) => ({ replica: n as ReplicaId, node: (n * 10) as NodeId }));

describe('members', () => {
  const initial = descriptorWith();

  it('enters and leaves a joint configuration', () => {
    const joint = {
      voters: ids(2, 3),
      outgoing: ids(1),
      learners: ids(4),
      learnersNext: ids(1),
      autoLeave: true,
    };
    const middle = {
      ...initial,
      ...applyConfigToDescriptor(initial, { placed: placed(2, 3, 4) }, joint),
    };
    expect(middle.members).toEqual([
      { replica: 1, node: 1, role: null, outgoing: 'voter', demoted: true },
      { replica: 2, node: 20, role: 'voter', outgoing: null, demoted: false },
      { replica: 3, node: 30, role: 'voter', outgoing: null, demoted: false },
      { replica: 4, node: 40, role: 'learner', outgoing: null, demoted: false },
    ]);
    expect(middle).toMatchObject({ autoLeave: true, membersEpoch: 2, nextReplica: 5 });
    expect(toRaftMembers(middle)).toEqual(joint);

    const left = {
      voters: ids(2, 3),
      outgoing: [],
      learners: ids(1, 4),
      learnersNext: [],
      autoLeave: false,
    };
    const end = { ...middle, ...applyConfigToDescriptor(middle, { placed: [] }, left) };
    expect(toRaftMembers(end)).toEqual(left);
    expect(end.members.find(({ replica }) => replica === 1)).toEqual({
      replica: 1,
      node: 1,
      role: 'learner',
      outgoing: null,
      demoted: false,
    });
  });

  it('never reuses a replica ID or moves a replica to another node', () => {
    const only = { voters: ids(1), outgoing: [], learners: [], learnersNext: [], autoLeave: false };
    expect(applyConfigToDescriptor(initial, { placed: placed(9) }, only).nextReplica).toBe(10);
    const later = { ...initial, nextReplica: 50 as ReplicaId };
    expect(applyConfigToDescriptor(later, { placed: placed(9) }, only).nextReplica).toBe(50);
    const moved = { placed: [{ replica: 1 as ReplicaId, node: 2 as NodeId }] };
    expect(() => applyConfigToDescriptor(initial, moved, only)).toThrow(AssertionError);
    const unknown = { ...only, voters: ids(1, 7) };
    expect(() => applyConfigToDescriptor(initial, { placed: [] }, unknown)).toThrow(AssertionError);
  });

  it('round-trips any configuration', async () => {
    const subset = fc
      .uniqueArray(fc.integer({ min: 1, max: 9 }), { maxLength: 5 })
      .map((list) => ids(...list.sort((a, b) => a - b)));
    const members = fc.record({
      voters: subset,
      outgoing: subset,
      learners: subset,
      learnersNext: subset,
      autoLeave: fc.boolean(),
    });
    await fc.assert(
      fc.property(members, (raft) => {
        const learners = raft.learners.filter((id) => !raft.voters.includes(id));
        const valid = { ...raft, learners };
        const empty = { ...initial, members: [] };
        const all = { placed: placed(1, 2, 3, 4, 5, 6, 7, 8, 9) };
        const next = { ...empty, ...applyConfigToDescriptor(empty, all, valid) };
        expect(toRaftMembers(next)).toEqual(valid);
      }),
    );
  });
});
