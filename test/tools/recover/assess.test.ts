/** Tests the pure recovery logic on descriptions of surviving replicas. */
import { describe, expect, it } from 'vitest';
import type { Identity } from '../../../src/cluster/membership/identity-file.js';
import type { ClusterMetadata } from '../../../src/cluster/metadata/cluster-metadata.js';
import { groupId, META_GROUP, type NodeId, nodeId, replicaId } from '../../../src/common/ids.js';
import type { Descriptor, Member } from '../../../src/common/shard/descriptor.js';
import { emptyDescriptor } from '../../../src/common/shard/descriptor.js';
import { toRaftMembers } from '../../../src/common/shard/members.js';
import { assess, ID_SAFETY_GAP } from '../../../src/tools/recover/assess.js';
import { forceSingleMember, toWalRecords } from '../../../src/tools/recover/force.js';
import { buildPlan } from '../../../src/tools/recover/plan.js';
import type { SurvivingReplica, Survivor } from '../../../src/tools/recover/survivor.js';
import { newMetadata } from '../../cluster/metadata/support.js';

const voter = (node: number): Member => ({
  replica: replicaId(node),
  node: nodeId(node),
  role: 'voter',
  outgoing: null,
  demoted: false,
});

interface ReplicaOptions {
  readonly nodes?: readonly number[];
  readonly last?: number;
  readonly term?: number;
  readonly change?: Partial<Descriptor>;
}

function replica(
  node: number,
  group: number,
  range: readonly [number, number],
  options: ReplicaOptions,
): SurvivingReplica {
  const { nodes = [1, 2, 3], last = 20, term = 5, change = {} } = options;
  const descriptor: Descriptor = {
    ...emptyDescriptor(groupId(group), replicaId(node)),
    range: { first: range[0], last: range[1] },
    members: nodes.map(voter),
    nextReplica: replicaId(4),
    state: 'live',
    ...change,
  };
  const end = { index: last, term };
  return { node, descriptor, last: end, term, rangeSize: () => ({ keys: 0, bytes: 0 }) };
}

const survivor = (
  node: number,
  replicas: readonly SurvivingReplica[],
  metadata?: ClusterMetadata,
): Survivor => ({
  dir: `d${node}`,
  identity: { nodeId: node as NodeId } as Identity,
  metadata: metadata ?? newMetadata(5, 1),
  replicas: [replica(node, META_GROUP, [0, 0], { nodes: [1, 2, 3, 4, 5] }), ...replicas],
  boots: new Map(),
});

const outcomes = (survivors: readonly Survivor[]) =>
  assess(survivors).shards.map((outcome) => {
    const { first, last } = outcome.range;
    const shard = 'shard' in outcome ? outcome.shard : outcome.copy.descriptor.shard;
    return [outcome.kind, shard, first, last, outcome.kind === 'gone' ? null : outcome.copy.node];
  });

describe('assess', () => {
  it('reports possible metadata loss if a damaged replica has a newer log', () => {
    const three = [1, 2, 3].map((node) => survivor(node, [replica(node, 1, [0, 255], {})]));
    const metadataOutcome = (survivors: readonly Survivor[]) =>
      buildPlan(survivors, assess(survivors)).meta.fate;
    expect(metadataOutcome(three)).toBe('whole');
    const [one, ...others] = three as [Survivor, ...Survivor[]];
    const nodes = [1, 2, 3, 4, 5];
    const damaged = replica(1, META_GROUP, [0, 0], {
      nodes,
      last: 21,
      change: { state: 'quarantined' },
    });
    expect(
      metadataOutcome([{ ...one, replicas: [damaged, ...one.replicas.slice(1)] }, ...others]),
    ).toBe('kept');
  });

  it('chooses the replica with the most up-to-date log', () => {
    const nodes = [2, 3, 4, 5];
    const two = survivor(2, [replica(2, 1, [0, 255], { nodes, last: 90, term: 5 })]);
    const three = survivor(3, [replica(3, 1, [0, 255], { nodes, last: 30, term: 6 })]);
    expect(outcomes([two, three])).toEqual([['kept', 1, 0, 255, 3]]);
    expect(assess([two, three]).lost).toEqual([1, 4, 5]);
  });

  it('requires both majorities during joint consensus', () => {
    const leaving = (node: number): Member => ({ ...voter(node), role: null, outgoing: 'voter' });
    const joint = [voter(1), voter(2), leaving(4), leaving(5)];
    const one = survivor(1, [replica(1, 1, [0, 255], { change: { members: joint } })]);
    const two = survivor(2, [replica(2, 1, [0, 255], { change: { members: joint } })]);
    expect(outcomes([one, two])).toEqual([['kept', 1, 0, 255, 1]]);
    const plain = { nodes: [1, 2, 3] };
    const whole = [1, 2].map((node) => survivor(node, [replica(node, 1, [0, 255], plain)]));
    expect(outcomes(whole)).toEqual([['whole', 1, 0, 255, 1]]);
  });

  it('recreates lost buckets under an unused shard ID', () => {
    const one = survivor(1, [replica(1, 1, [0, 99], {}), replica(1, 2, [200, 255], {})]);
    expect(outcomes([one])).toEqual([
      ['kept', 1, 0, 99, 1],
      ['gone', 2 + ID_SAFETY_GAP, 100, 199, null],
      ['kept', 2, 200, 255, 1],
    ]);
  });

  it('ignores a pre-merge replica', () => {
    const merged = replica(1, 1, [0, 255], { change: { rangeEpoch: 3 as never } });
    const source = replica(1, 2, [128, 255], { change: { rangeEpoch: 1 as never } });
    expect(outcomes([survivor(1, [source, merged])])).toEqual([['kept', 1, 0, 255, 1]]);
    // With a surviving quorum, the other node may still need the source to apply the merge.
    const late = replica(2, 2, [128, 255], { change: { rangeEpoch: 1 as never } });
    const assessment = assess([survivor(1, [merged]), survivor(2, [late])]);
    expect(assessment).toMatchObject({ shards: [{ kind: 'whole' }], merged: [2] });
  });

  it('splits a stale replica into the ranges that no newer shard owns', () => {
    const old = replica(1, 1, [0, 255], { nodes: [1, 3, 4] });
    const child = (shard: number, range: readonly [number, number]) =>
      replica(2, shard, range, { nodes: [2, 3, 4], change: { rangeEpoch: 3 as never } });
    const surviving = [
      survivor(1, [old]),
      survivor(2, [child(7, [64, 127]), child(9, [192, 255])]),
    ];
    const part = 2 + ID_SAFETY_GAP;
    expect(outcomes(surviving)).toEqual([
      ['kept', 1, 0, 63, 1],
      ['kept', 7, 64, 127, 2],
      ['lost-child', part, 128, 191, 1],
      ['kept', 9, 192, 255, 2],
    ]);
    const [group] = assess(surviving).shards;
    if (group?.kind !== 'kept') return expect.fail('the old copy');
    const { descriptor, payloads, children, discarded } = forceSingleMember(group);
    expect(payloads.map(({ kind }) => kind)).toEqual([
      'writes',
      'config',
      'config',
      'split',
      'split',
      'split',
    ]);
    expect(descriptor.range).toEqual({ first: 0, last: 63 });
    expect(children).toMatchObject([{ shard: part, range: { first: 128, last: 191 } }]);
    expect(discarded.map(({ range }) => range.first)).toEqual([192, 64]);
    const ids = [part, ...discarded.map(({ shard }) => shard)];
    expect(new Set(ids).size).toBe(3);
    expect(Math.max(...ids)).toBeLessThan(assess(surviving).nextShard);
  });

  it('refuses to recover from a damaged replica', () => {
    const one = survivor(1, [replica(1, 1, [0, 255], { change: { state: 'quarantined' } })]);
    expect(() => outcomes([one])).toThrow('all surviving replicas of shard 1 are damaged');
  });
});

describe('forceSingleMember', () => {
  it.each([
    ['three voters', [1, 2, 3].map(voter)],
    ['a learner', [{ ...voter(1), role: 'learner' as const }, voter(2), voter(3)]],
    ['a joint configuration', [voter(1), { ...voter(2), role: null, outgoing: 'voter' as const }]],
  ])('leaves a single voter, starting from %s', (_, members) => {
    const surviving = replica(1, 1, [0, 255], { change: { members } });
    const { descriptor, payloads } = forceSingleMember({ copy: surviving, splits: [] });
    expect(toRaftMembers(descriptor)).toMatchObject({ voters: [1], outgoing: [], learners: [] });
    expect(descriptor.nextReplica).toBeGreaterThan(ID_SAFETY_GAP);
    expect(descriptor.membersEpoch).toBeGreaterThan(surviving.descriptor.membersEpoch);
    const [append, state] = toWalRecords(surviving, payloads);
    const last = 20 + payloads.length;
    expect(append).toMatchObject({ kind: 'append', replica: 1 });
    expect(state).toMatchObject({
      kind: 'hard-state',
      state: { term: 6, vote: null, commit: last },
    });
  });
});
