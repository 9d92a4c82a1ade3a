/** The cluster metadata after disaster recovery. */
import { describe, expect, it } from 'vitest';
import type {
  ClusterMetadata,
  ShardReport,
} from '../../../src/cluster/metadata/cluster-metadata.js';
import { applyMetaCommand, type MetaCommand } from '../../../src/cluster/metadata/commands.js';
import { logIndex, shardId, term } from '../../../src/common/ids.js';
import { ModelLeaders } from './model-leaders.js';
import { applyAll, newMetadata } from './support.js';

it('removes the lost nodes and their replicas, and fails open jobs', () => {
  const drain = { kind: 'drain', args: { node: 5 } } as const;
  const before = applyAll(newMetadata(5, 5), { op: 'start-job', request: 'r', plan: drain });
  const fields = before.shards.map(
    ({ preferredLeader: _, desired: __, pendingSplit: ___, ...rest }) => rest,
  );
  const recovery = { lost: [3, 4, 5], shards: fields, forced: [], nextShard: 1_006 };
  const command: MetaCommand = { op: 'recover', recovery };
  const after = applyAll(before, command);
  expect(after.nodes.map(({ id }) => id)).toEqual([1, 2]);
  expect(after).toMatchObject({ removedNodes: [3, 4, 5], nextShard: 1_006 });
  expect(after.jobs).toMatchObject([{ state: 'failed', error: 'the cluster lost its quorum' }]);
  expect(after.shards[0]?.desired?.map(({ node }) => node)).toEqual([1, 2]);
  expect(applyMetaCommand(after, command).metadata).toBe(after);
  const loseAll = { op: 'recover', recovery: { ...recovery, lost: [1, 2, 3, 4, 5] } } as const;
  expect(applyMetaCommand(before, loseAll).reply).toMatchObject({ code: 'CONFLICT' });
});

describe('a merge', () => {
  const attempt = 3;
  const before = newMetadata(3, 2);
  const fields = before.shards.map(
    ({ preferredLeader: _, desired: __, pendingSplit: ___, ...rest }) => rest,
  );
  const [target, source] = fields as [ShardReport, ShardReport];
  const at = { index: logIndex(20), term: term(5) };
  const held = { ...target, mergeState: { kind: 'held', attempt, partner: shardId(2) } } as const;
  const frozen = {
    ...source,
    mergeState: { kind: 'frozen', attempt, partner: shardId(1), at },
    rangeEpoch: 2,
  } as const;
  const merge = { attempt, job: 1, tries: 0, target: 1, source: 2, reason: null } as const;
  const prepared = { ...merge, phase: 'prepare', frozen: null } as const;
  const decided = { ...merge, phase: 'commit', frozen } as const;
  const releasedState = { kind: 'none', attempt } as const;
  const widened = {
    ...target,
    range: { first: 0, last: 255 },
    rangeEpoch: 3,
    mergeState: releasedState,
  };

  const recovered = (
    merges: ClusterMetadata['merges'],
    shards: readonly ShardReport[],
    forced = [0],
  ) => {
    const recovery = { lost: [3], shards, forced, nextShard: 2_000 };
    return applyAll({ ...before, merges }, { op: 'recover', recovery });
  };

  it('is aborted if its shards lost quorum, and continues otherwise', () => {
    const released = [target, source].map((shard) => ({ ...shard, mergeState: releasedState }));
    for (const forced of [[1, 2], []]) {
      const current = recovered([decided], released, forced);
      expect(current).toMatchObject({ merges: [], merged: [], shards: [{ id: 1 }, { id: 2 }] });
    }
    expect(recovered([decided], [held, frozen]).merges).toEqual([decided]);
    expect(recovered([prepared], [held, frozen]).merges).toEqual([prepared]);
  });

  it('that the target has applied is complete, whatever phase the metadata shows', () => {
    const mergedShard = { shard: 2, into: 1, attempt };
    const replicas = source.members.map(({ replica }) => replica);
    for (const merge of [decided, prepared]) {
      const current = recovered([merge], [widened]);
      expect(current).toMatchObject({ merges: [], merged: [{ ...mergedShard, replicas }] });
    }
    // The commit was in the target's log but not yet applied.
    const later = recovered([prepared], [held, frozen]);
    const reported = applyAll(later, { op: 'report-shard', shard: widened });
    expect(reported).toMatchObject({ merges: [], merged: [mergedShard] });
  });

  it('missing from the metadata is restored and can be decided', () => {
    const current = recovered([], [held, frozen]);
    expect(current.merges).toMatchObject([{ attempt, target: 1, source: 2, phase: 'prepare' }]);
    expect(current.nextAttempt).toBe(attempt + 1);
    const converged = applyAll(current, { op: 'commit-merge', attempt, source: frozen });
    expect(converged.merges[0]?.phase).toBe('commit');
    // The lost decision had already released the target.
    const late = recovered([], [{ ...target, mergeState: releasedState }, frozen]);
    const aborted = applyAll(late, { op: 'commit-merge', attempt, source: frozen });
    expect(aborted.merges).toMatchObject([{ phase: 'abort' }]);
    const free = { ...source, mergeState: releasedState, rangeEpoch: 3 };
    expect(applyAll(aborted, { op: 'report-shard', shard: free }).merges).toEqual([]);
  });

  it('or split after recovery uses an attempt number that no shard has seen', () => {
    const free = [target, source].map((shard) => ({ ...shard, mergeState: releasedState }));
    const current = recovered([], free);
    expect(current.nextAttempt).toBe(attempt + 1);
    for (const plan of [
      { kind: 'merge', args: { target: 1, source: 2 } },
      { kind: 'split', args: { shard: 1, at: null, into: 2 } },
    ] as const) {
      const converged = new ModelLeaders(current).converge(
        applyAll(current, { op: 'start-job', request: plan.kind, plan }),
      );
      expect(converged.jobs).toMatchObject([{ state: 'done' }]);
    }
  });
});
