import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { ClusterMetadata, JobPlan } from '../../../src/cluster/metadata/cluster-metadata.js';
import { applyMetaCommand, type MetaCommand } from '../../../src/cluster/metadata/commands.js';
import { BUCKETS } from '../../../src/shard/slot.js';
import { ModelLeaders } from '../metadata/model-leaders.js';
import { applyAll, newMetadata } from '../metadata/support.js';

const start = (plan: JobPlan, request: string): MetaCommand => ({ op: 'start-job', request, plan });
const divide = (into: number, request = 'divide') =>
  start({ kind: 'split', args: { shard: null, at: null, into } }, request);
const splitAt = (at: number, request = `at ${at}`) =>
  start({ kind: 'split', args: { shard: 1, at, into: 2 } }, request);
const AUTO_SPLIT = splitAt(128, 'balance-split');
const AUTO_MERGE = start({ kind: 'merge', args: { target: 1, source: 2 } }, 'balance-merge');

const run = (metadata: ClusterMetadata, ...commands: MetaCommand[]) =>
  new ModelLeaders(metadata).converge(applyAll(metadata, ...commands));
const starts = ({ shards }: ClusterMetadata) =>
  shards.map(({ range }) => range.first).sort((a, b) => a - b);
const states = ({ jobs }: ClusterMetadata) => jobs.map(({ state }) => state);
const QUARTERS = [0, 64, 128, 192];

it('numbers the shards in slot order', () => {
  const done = run(newMetadata(3, 1), divide(4));
  expect(done.shards.map(({ range }) => range.first)).toEqual(QUARTERS);
  expect(done.jobs).toMatchObject([{ state: 'done', shards: [1, 2, 3, 4] }]);
});

it('makes any layout even, and changes nothing when repeated', async () => {
  const boundaries = fc.uniqueArray(fc.integer({ min: 1, max: 84 }), { maxLength: 3 });
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 3 }), boundaries, fc.nat(4), (shards, points, more) => {
      const splits = points.sort((a, b) => b - a).map((at) => splitAt(at));
      const before = run(newMetadata(5, shards), ...splits);
      const count = before.shards.length + more;
      const done = run(before, divide(count));
      const result = { state: 'done', shards: done.shards.map(({ id }) => id) };
      expect(done.jobs.at(-1)).toMatchObject(result);
      expect(done.shards).toHaveLength(count);
      const ideal = BUCKETS / count;
      for (const { range } of done.shards)
        expect(Math.abs(range.last - range.first + 1 - ideal)).toBeLessThan(0.2 * ideal + 1);
      const repeated = applyAll(done, divide(count, 'again'));
      expect(repeated.shards).toEqual(done.shards);
      expect(repeated.jobs.at(-1)).toMatchObject(result);
    }),
  );
});

it('keeps a boundary that is nearly in place', () => {
  expect(starts(run(newMetadata(3, 1), splitAt(125), divide(4)))).toEqual([0, 64, 125, 192]);
});

it('is rejected if there are more shards', () => {
  const five = run(newMetadata(3, 1), divide(4), splitAt(8));
  const { metadata, reply } = applyMetaCommand(five, divide(4, 'again'));
  const message = expect.stringMatching(/5 shards.*--shard.*shard merge/);
  expect(reply).toEqual({ ok: false, code: 'CONFLICT', message });
  expect(metadata).toBe(five);
});

it.each(['running', 'canceled'])('can be repeated at every step of a %s job', (state) => {
  let peakShards = 0;
  for (let steps = 0; ; steps++) {
    let metadata = applyAll(newMetadata(5, 3), divide(4));
    const leaders = new ModelLeaders(metadata);
    for (let i = 0; i < steps; i++) metadata = leaders.round(metadata);
    if (states(metadata)[0] !== 'running') break;
    peakShards = Math.max(peakShards, metadata.shards.length);
    if (state === 'canceled')
      metadata = applyMetaCommand(metadata, { op: 'cancel-job', job: 1 }).metadata;
    const done = leaders.converge(applyAll(metadata, divide(4, 'again')));
    expect(starts(done)).toEqual(QUARTERS);
    expect(states(done)[1]).toBe('done');
  }
  expect(peakShards).toBeGreaterThan(4);
});

it("takes over the balancer's boundaries, even from a merge that is already planned", () => {
  const halves = run(newMetadata(3, 1), AUTO_SPLIT);
  expect(halves.autoSplitBoundaries).toHaveLength(1);
  const done = run(halves, divide(2), AUTO_MERGE);
  expect(done.autoSplitBoundaries).toEqual([]);
  expect(states(done)).toEqual(['done', 'done', 'failed']);
  expect(starts(done)).toEqual([0, 128]);
});

it('waits for a running split or merge of the balancer', () => {
  const one = newMetadata(3, 1);
  for (const done of [
    run(one, AUTO_SPLIT, divide(4)),
    run(run(one, AUTO_SPLIT), AUTO_MERGE, divide(4)),
  ]) {
    expect(starts(done)).toEqual(QUARTERS);
    expect(done.autoSplitBoundaries).toEqual([]);
  }
});
