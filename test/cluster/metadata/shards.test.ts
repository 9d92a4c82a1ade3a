import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type {
  ClusterMetadata,
  ShardReport,
} from '../../../src/cluster/metadata/cluster-metadata.js';
import { toShardReport } from '../../../src/cluster/metadata/shards.js';
import type { Member } from '../../../src/shard/descriptor.js';
import { nodeId, replicaId } from '../../../src/shard/ids.js';
import { BUCKETS } from '../../../src/shard/slot.js';
import { descriptorWith } from '../../support/descriptor.js';
import { applyAll, getShard, newMetadata } from './support.js';

const shardReport = (metadata: ClusterMetadata, id: number): ShardReport => {
  const { preferredLeader: _, desired: __, pendingSplit: ___, ...fields } = getShard(metadata, id);
  return fields;
};
const report = (metadata: ClusterMetadata, ...shards: ShardReport[]): ClusterMetadata =>
  applyAll(metadata, ...shards.map((shard) => ({ op: 'report-shard', shard }) as const));

describe('reports of a split', () => {
  const start = newMetadata();
  const original = shardReport(start, 4);
  const parent = { ...original, rangeEpoch: 2, range: { first: 192, last: 223 } };
  const child = { ...original, id: 5, rangeEpoch: 2, range: { first: 224, last: 255 } };

  it('give the same result in either order', () => {
    const result = report(start, parent, child);
    expect(report(start, child, parent)).toEqual(result);
    expect(shardReport(result, 4)).toEqual(parent);
    expect(shardReport(result, 5)).toEqual(child);
    expect(result.nextShard).toBe(6);
  });

  it("a child's report narrows its parent at once: no slot has two owners", () => {
    expect(getShard(report(start, child), 4).range).toEqual(parent.range);
  });

  it("a stale parent report does not reclaim the child's range", () => {
    const late = { ...original, membersEpoch: 7 };
    expect(getShard(report(start, child, late), 4).range).toEqual(parent.range);
    expect(getShard(report(start, child, late), 5).range).toEqual(child.range);
  });

  it('a merge removes the source, whose late report is ignored', () => {
    const merged = { ...parent, rangeEpoch: 3, range: original.range };
    const result = report(start, parent, child, merged);
    expect(result.shards.map((shard) => shard.id)).toEqual([1, 2, 3, 4]);
    expect(report(result, child)).toBe(result);
  });
});

/** Generates a history of splits and merges, with the report for each step. */
function history(steps: readonly (readonly [number, number])[]) {
  const start = newMetadata();
  let shards = start.shards.map(({ id }) => shardReport(start, id));
  const reports: ShardReport[] = [];
  const replace = (removed: readonly number[], ...current: ShardReport[]): void => {
    shards = [...shards.filter((shard) => !removed.includes(shard.id)), ...current];
    shards.sort((a, b) => a.range.first - b.range.first);
    reports.push(...current);
  };
  let next = start.nextShard;
  for (const [pick, choice] of steps) {
    const shard = shards[pick % shards.length] as ShardReport;
    const { first, last } = shard.range;
    const neighbor = shards.find((other) => other.range.first === last + 1);
    if (choice % 3 > 0 && last > first) {
      const at = first + 1 + (choice % (last - first));
      const rangeEpoch = shard.rangeEpoch + 1;
      const child = { ...shard, id: next++, rangeEpoch, range: { first: at, last } };
      replace([shard.id], { ...shard, rangeEpoch, range: { first, last: at - 1 } }, child);
    } else if (neighbor !== undefined) {
      const rangeEpoch = Math.max(shard.rangeEpoch, neighbor.rangeEpoch) + 1;
      const range = { first, last: neighbor.range.last };
      replace([shard.id, neighbor.id], { ...shard, rangeEpoch, range });
    }
  }
  return { reports: [...reports, ...shards], alive: shards };
}

function owners(metadata: ClusterMetadata): number[] {
  const counts: number[] = new Array(BUCKETS).fill(0);
  for (const { range } of metadata.shards) {
    for (let bucket = range.first; bucket <= range.last; bucket++)
      counts[bucket] = (counts[bucket] ?? 0) + 1;
  }
  return counts;
}

describe('reports in any order, late and repeated', () => {
  it('never give a bucket two owners, and converge once the current shards have reported', async () => {
    const steps = fc.array(fc.tuple(fc.nat(50), fc.nat(500)), { maxLength: 30 });
    await fc.assert(
      fc.property(steps, fc.array(fc.nat(1000), { maxLength: 60 }), (changes, order) => {
        const { reports, alive } = history(changes);
        let metadata = newMetadata();
        for (const pick of order) {
          metadata = report(metadata, reports[pick % reports.length] as ShardReport);
          expect(Math.max(...owners(metadata))).toBeLessThanOrEqual(1);
        }
        metadata = report(metadata, ...alive);
        expect(metadata.shards.map(({ id }) => shardReport(metadata, id))).toEqual(
          [...alive].sort((a, b) => a.id - b.id),
        );
      }),
      { numRuns: 200 },
    );
  });
});

it('reports only the incoming voters of a joint configuration', () => {
  const staying = { role: 'voter', outgoing: 'voter', demoted: false } as const;
  const incoming = { role: 'voter', outgoing: null, demoted: false } as const;
  const outgoing = { role: null, outgoing: 'voter', demoted: true } as const;
  const members = [outgoing, staying, staying, incoming].map((roles, i): Member => {
    return { replica: replicaId(i + 1), node: nodeId(i + 1), ...roles };
  });
  const { members: reported } = toShardReport({ ...descriptorWith(), members });
  expect(reported.map(({ role }) => role)).toEqual(['learner', 'voter', 'voter', 'voter']);
});
