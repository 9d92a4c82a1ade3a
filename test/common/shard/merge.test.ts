/** What binds two shards that merge, what the merge comes to, and what is void. */
import { describe, expect, it } from 'vitest';
import {
  epoch,
  epochMs,
  logIndex,
  nodeId,
  replicaId,
  revision,
  type StoragePrefix,
  shardId,
  term,
} from '../../../src/common/ids.js';
import type { Descriptor, Member, MergeState } from '../../../src/common/shard/descriptor.js';
import {
  canCommitMerge,
  createCommitMergeRequest,
  createPrepareMergeRequest,
  type MergeStepRequest,
  planMerge,
  planMergeStep,
} from '../../../src/common/shard/merge.js';
import { createSplitRequest, planSplit } from '../../../src/common/shard/split.js';
import { descriptorWith } from '../../support/descriptor.js';

const AT = { index: logIndex(50), term: term(6) };
const TARGET = shardId(4);
const SOURCE = shardId(5);
const member = (replica: number, node: number): Member => ({
  replica: replicaId(replica),
  node: nodeId(node),
  role: 'voter',
  outgoing: null,
  demoted: false,
});

const target = descriptorWith({
  shard: TARGET,
  range: { first: 64, last: 127 },
  pieces: [{ range: { first: 64, last: 127 }, space: 3 as StoragePrefix }],
  rangeEpoch: epoch(4),
  membersEpoch: epoch(6),
  members: [member(1, 1), member(2, 2)],
  revision: revision(900),
  clusterTime: epochMs(5000),
  sessionHorizon: epochMs(100),
});
const source = descriptorWith({
  shard: SOURCE,
  range: { first: 128, last: 191 },
  pieces: [
    { range: { first: 128, last: 150 }, space: 3 as StoragePrefix },
    { range: { first: 151, last: 191 }, space: 8 as StoragePrefix },
  ],
  rangeEpoch: epoch(9),
  members: [member(7, 1), member(9, 2)],
  revision: revision(30),
  clusterTime: epochMs(7000),
  sessionHorizon: epochMs(50),
});

const changed = (shard: Descriptor, order: MergeStepRequest | null): Descriptor => {
  const change = order === null ? null : planMergeStep(shard, order, AT);
  if (change === null) throw new Error('void');
  return { ...shard, ...change };
};
const hold = (shard: Descriptor, attempt: number) =>
  createPrepareMergeRequest(shard, { step: 'hold', attempt, partner: SOURCE });
const freeze = (shard: Descriptor, attempt: number) =>
  createPrepareMergeRequest(shard, { step: 'freeze', attempt, partner: TARGET });
const release = (attempt: number): MergeStepRequest => ({ step: 'release', attempt });
const none = (attempt: number): MergeState => ({ kind: 'none', attempt });

const held = changed(target, hold(target, 3));
const frozen = changed(source, freeze(source, 3));

describe('a pact', () => {
  it('holds the target and freezes the source, whose epoch is another from then on', () => {
    expect(held).toEqual({ ...target, pact: { kind: 'held', attempt: 3, partner: SOURCE } });
    const pact = { kind: 'frozen', attempt: 3, partner: TARGET, at: AT };
    expect(frozen).toEqual({ ...source, pact, rangeEpoch: 10 });
  });

  it('is asked for on a shard that is free, as the proposer saw it', () => {
    expect(hold(held, 4)).toBeNull();
    expect(freeze(frozen, 4)).toBeNull();
    const joint = { ...target, members: [{ ...member(1, 1), outgoing: 'voter' as const }] };
    expect(hold(joint, 3)).toBeNull();
    const order = hold(target, 3) as MergeStepRequest;
    expect(planMergeStep(joint, order, AT)).toBeNull();
    expect(planMergeStep(held, order, AT)).toBeNull();
    expect(planMergeStep({ ...target, rangeEpoch: epoch(5) }, order, AT)).toBeNull();
    expect(planMergeStep({ ...target, membersEpoch: epoch(7) }, order, AT)).toBeNull();
  });

  it('ends by a release of its own attempt alone', () => {
    expect(changed(held, release(3))).toEqual({ ...target, pact: none(3) });
    expect(changed(frozen, release(3))).toEqual({ ...source, pact: none(3), rangeEpoch: 11 });
    for (const attempt of [2, 4]) {
      expect(planMergeStep(held, release(attempt), AT)).toBeNull();
      expect(planMergeStep(frozen, release(attempt), AT)).toBeNull();
    }
  });

  it('is barred by a release that comes before it, and by that of a later attempt', () => {
    const late = hold(target, 3) as MergeStepRequest;
    for (const attempt of [3, 7]) {
      const barred = changed(target, release(attempt));
      expect(barred.pact).toEqual(none(attempt));
      expect(planMergeStep(barred, late, AT)).toBeNull();
      expect(planMergeStep(barred, release(attempt), AT)).toBeNull();
      expect(planMergeStep(barred, release(2), AT)).toBeNull();
      expect(hold(barred, attempt + 1)).not.toBeNull();
    }
  });

  it('keeps a shard from being split', () => {
    const order = createSplitRequest(target, 96, shardId(9));
    if (order === null) throw new Error('no such split');
    expect(planSplit(target, order)).not.toBeNull();
    expect(planSplit(held, order)).toBeNull();
    expect(createSplitRequest(held, 96, shardId(9))).toBeNull();
    expect(createSplitRequest(frozen, 150, shardId(9))).toBeNull();
  });
});

describe('a takeover', () => {
  const order = createCommitMergeRequest({ ...frozen, id: SOURCE });

  it('names the source as it froze, and where its replicas are', () => {
    expect(order).toEqual({
      attempt: 3,
      source: SOURCE,
      placed: [
        { replica: 7, node: 1 },
        { replica: 9, node: 2 },
      ],
      frozenAt: AT,
      range: source.range,
      rangeEpoch: 10,
    });
  });

  it('joins ranges and pieces, and goes on from the larger of all counters', () => {
    const merged = {
      range: { first: 64, last: 191 },
      pieces: [
        { range: { first: 64, last: 150 }, space: 3 },
        { range: { first: 151, last: 191 }, space: 8 },
      ],
      rangeEpoch: 11,
      revision: 900,
      clusterTime: 7000,
      sessionHorizon: 100,
      pact: none(3),
    };
    expect(planMerge(held, frozen, order)).toEqual(merged);
    const other = planMerge({ ...held, range: { first: 192, last: 200 } }, frozen, order);
    expect(other?.range).toEqual({ first: 128, last: 200 });
  });

  it('is void but for the shard that is held for it, and happens once', () => {
    const merged = { ...held, ...planMerge(held, frozen, order) };
    expect(planMerge(merged, frozen, order)).toBeNull();
    expect(planMerge(target, frozen, order)).toBeNull();
    expect(planMerge(held, frozen, { ...order, attempt: 4 })).toBeNull();
    expect(planMerge(held, frozen, { ...order, source: shardId(6) })).toBeNull();
    expect(planMerge({ ...held, range: { first: 0, last: 9 } }, frozen, order)).toBeNull();
    expect([held, target, merged].map((shard) => canCommitMerge(shard, order))).toEqual([
      true,
      false,
      false,
    ]);
    expect(() => createCommitMergeRequest({ ...source, id: SOURCE })).toThrow(/frozen/);
  });

  it('ends the replica whose source is not the one that the order speaks of', () => {
    const at = { index: AT.index, term: term(5) };
    const other = { ...frozen, pact: { ...frozen.pact, at } } as Descriptor;
    expect(() => planMerge(held, other, order)).toThrow(/the log/);
    expect(() => planMerge(held, source, order)).toThrow(/frozen/);
  });
});
