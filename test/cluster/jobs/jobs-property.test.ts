/**
 * Runs random jobs, cancellations and node removals against leaders that stall and report late. In
 * the end every job has finished, no change is pending, every bucket has one owner, and every shard
 * is fully replicated on nodes that are not drained.
 */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { advanceJobs } from '../../../src/cluster/jobs/job-lifecycle.js';
import {
  type ClusterMetadata,
  findNode,
  isFinished,
  type JobPlan,
} from '../../../src/cluster/metadata/cluster-metadata.js';
import { applyMetaCommand, type MetaCommand } from '../../../src/cluster/metadata/commands.js';
import { BUCKETS } from '../../../src/shard/slot.js';
import { ModelLeaders } from '../metadata/model-leaders.js';
import { newMetadata, nodeInfo } from '../metadata/support.js';

const shard = fc.integer({ min: 1, max: 9 });
const node = fc.integer({ min: 1, max: 6 });
const bucket = fc.nat(255);

const plan: fc.Arbitrary<JobPlan> = fc.oneof(
  fc.record({
    kind: fc.constant('split' as const),
    args: fc.record({
      shard,
      at: fc.option(bucket, { nil: null }),
      into: fc.integer({ min: 2, max: 5 }),
    }),
  }),
  fc.record({
    kind: fc.constant('move' as const),
    args: fc.record({ shard, from: node, to: node }),
  }),
  fc.record({ kind: fc.constant('drain' as const), args: fc.record({ node }) }),
  fc.record({ kind: fc.constant('replace' as const), args: fc.record({ node }) }),
  fc.record({
    kind: fc.constant('merge' as const),
    args: fc.record({ target: shard, source: shard }),
  }),
  fc.tuple(shard, fc.uniqueArray(node, { minLength: 3, maxLength: 3 })).map(([id, nodes]) => ({
    kind: 'rebalance' as const,
    args: { shard: id, desired: nodes.map((item) => ({ node: item, role: 'voter' as const })) },
  })),
  fc
    .tuple(bucket, bucket, fc.option(fc.uniqueArray(node, { minLength: 3, maxLength: 3 })))
    .map(([a, b, nodes]) => ({
      kind: 'create' as const,
      args: { first: Math.min(a, b), last: Math.max(a, b), nodes },
    })),
);

const event = fc.oneof(
  { weight: 2, arbitrary: plan.map((jobPlan) => ({ do: 'start' as const, jobPlan })) },
  {
    weight: 1,
    arbitrary: fc.integer({ min: 1, max: 12 }).map((id) => ({ do: 'cancel' as const, id })),
  },
  {
    weight: 2,
    arbitrary: fc.integer({ min: 1, max: 12 }).map((id) => ({ do: 'again' as const, id })),
  },
  {
    weight: 1,
    arbitrary: fc
      .uniqueArray(node, { maxLength: 2 })
      .map((nodes) => ({ do: 'unreachable' as const, nodes: nodes.sort((a, b) => a - b) })),
  },
  {
    weight: 6,
    arbitrary: fc.record({ do: fc.constant('work' as const), id: shard, ago: fc.nat(6) }),
  },
  { weight: 4, arbitrary: shard.map((id) => ({ do: 'report' as const, id })) },
  { weight: 2, arbitrary: shard.map((id) => ({ do: 'settle' as const, id })) },
  { weight: 1, arbitrary: node.map((id) => ({ do: 'leave' as const, id })) },
  {
    weight: 1,
    arbitrary: fc.integer({ min: 1, max: 6 }).map((attempt) => ({ do: 'abort' as const, attempt })),
  },
);

type Event = typeof event extends fc.Arbitrary<infer T> ? T : never;

/** A canceled drain still moves shard 1 to node 5, which is lost like its member on node 2. */
const TWO_LOST_DISKS_IN_ONE_SHARD: Event[] = [
  { do: 'unreachable', nodes: [5] },
  { do: 'start', jobPlan: { kind: 'drain', args: { node: 1 } } },
  { do: 'start', jobPlan: { kind: 'replace', args: { node: 5 } } },
  { do: 'unreachable', nodes: [4] },
  { do: 'again', id: 2 },
  { do: 'work', id: 1, ago: 1 },
  { do: 'again', id: 1 },
  { do: 'work', id: 1, ago: 3 },
  { do: 'start', jobPlan: { kind: 'replace', args: { node: 2 } } },
  { do: 'report', id: 1 },
  { do: 'again', id: 4 },
];

function check(metadata: ClusterMetadata): void {
  const owners: number[] = new Array(BUCKETS).fill(0);
  for (const { range } of metadata.shards) {
    for (let at = range.first; at <= range.last; at++) owners[at] = (owners[at] ?? 0) + 1;
  }
  expect(Math.max(...owners)).toBe(1);
  // Every command leaves the jobs at a fixed point.
  expect(advanceJobs(metadata)).toBe(metadata);
}

/** Whether the node's latest drain job succeeded. */
function isDrained({ nodes, jobs }: ClusterMetadata, id: number): boolean {
  const drains = jobs.filter((job) => job.kind === 'drain' && job.args.node === id);
  const isLeaving = nodes.some((item) => item.id === id && item.lifecycle === 'draining');
  return isLeaving && drains.at(-1)?.state === 'done';
}

let disks = 0;
const lostNode = ({ nodes }: ClusterMetadata) =>
  nodes.find(({ lifecycle }) => lifecycle === 'lost');

it('all jobs finish, however far the shard leaders lag', async () => {
  await fc.assert(
    fc.property(fc.array(event, { maxLength: 60, size: 'max' }), (events) => {
      let metadata = newMetadata(5);
      const leaders = new ModelLeaders(metadata);
      const applyChecked: typeof applyMetaCommand = (current, command) => {
        const result = applyMetaCommand(current, command);
        check(result.metadata);
        return result;
      };
      const past: ClusterMetadata[] = [metadata];
      const apply = (command: MetaCommand): void => {
        metadata = applyChecked(metadata, command).metadata;
        past.push(metadata);
      };
      events.forEach((item, i) => {
        if (item.do === 'start') apply({ op: 'start-job', request: `${i}`, plan: item.jobPlan });
        else if (item.do === 'cancel') apply({ op: 'cancel-job', job: item.id });
        else if (item.do === 'again') {
          const job = metadata.jobs.find(({ id }) => id === item.id);
          apply({ op: 'cancel-job', job: item.id });
          if (job !== undefined) apply({ op: 'start-job', request: `${i}`, plan: job });
        } else if (item.do === 'unreachable')
          apply({ op: 'report-unreachable', nodes: item.nodes });
        else if (item.do === 'leave') apply({ op: 'remove-node', node: item.id });
        else if (item.do === 'work')
          leaders.step(item.id, past.at(-1 - (item.ago % past.length)) as ClusterMetadata);
        else if (item.do === 'abort')
          apply({ op: 'abort-merge', attempt: item.attempt, reason: 'late' });
        else if (item.do === 'settle') {
          const commitRequest = leaders.commitRequest(item.id);
          if (commitRequest !== null) apply(commitRequest);
        } else if (leaders.shards.has(item.id)) apply(leaders.report(item.id));
      });
      apply({ op: 'report-unreachable', nodes: [] });
      metadata = leaders.converge(metadata, applyChecked);
      // Each node with a lost disk rejoins with a new one.
      for (let lost = lostNode(metadata); lost !== undefined; lost = lostNode(metadata)) {
        const before = metadata;
        apply({ op: 'join-node', id: lost.id, node: nodeInfo(lost.id, `disk ${++disks}`) });
        expect(metadata).not.toBe(before);
        metadata = leaders.converge(metadata, applyChecked);
      }
      expect(metadata.jobs.filter((job) => !isFinished(job))).toEqual([]);
      expect(metadata.merges).toEqual([]);
      expect(
        metadata.shards.filter((item) => item.desired !== null || item.pendingSplit !== null),
      ).toEqual([]);
      expect(metadata.shards).toHaveLength(leaders.shards.size);
      const covered = metadata.shards.reduce(
        (sum, { range }) => sum + range.last - range.first + 1,
        0,
      );
      expect(covered).toBe(BUCKETS);
      // Lost disks combined with drains may leave only two nodes.
      const hasEnoughNodes =
        metadata.nodes.filter(({ lifecycle }) => lifecycle === 'serving').length >= 3;
      for (const { members } of metadata.shards) {
        expect(members.every(({ role }) => role === 'voter')).toBe(true);
        expect(members.filter(({ node }) => isDrained(metadata, node))).toEqual([]);
        if (hasEnoughNodes) expect(members).toHaveLength(3);
        const isKnown = ({ node }: { readonly node: number }) => findNode(metadata, node);
        if (hasEnoughNodes) expect(members.every(isKnown)).toBe(true);
        expect(new Set(members.map(({ node }) => node)).size).toBe(members.length);
      }
    }),
    { numRuns: 300, examples: [[TWO_LOST_DISKS_IN_ONE_SHARD]] },
  );
}, 120_000);
