import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type {
  ClusterMetadata,
  ShardReport,
} from '../../../src/cluster/metadata/cluster-metadata.js';
import { BUCKETS } from '../../../src/common/shard/slot.js';
import { newMetadata, taken, theShard } from './support.js';

const factsOf = (metadata: ClusterMetadata, id: number): ShardReport => {
  const { preferredLeader: _, desired: __, pendingSplit: ___, ...facts } = theShard(metadata, id);
  return facts;
};
const report = (metadata: ClusterMetadata, ...shards: ShardReport[]): ClusterMetadata =>
  taken(metadata, ...shards.map((shard) => ({ op: 'report-shard', shard }) as const));

describe('reports of a split', () => {
  const start = newMetadata();
  const whole = factsOf(start, 4);
  const parent = { ...whole, rangeEpoch: 2, range: { first: 192, last: 223 } };
  const child = { ...whole, id: 5, rangeEpoch: 2, range: { first: 224, last: 255 } };

  it('give the same result in either order', () => {
    const one = report(start, parent, child);
    expect(report(start, child, parent)).toEqual(one);
    expect(factsOf(one, 4)).toEqual(parent);
    expect(factsOf(one, 5)).toEqual(child);
    expect(one.nextShard).toBe(6);
  });

  it("a child's report narrows its parent at once: no slot has two owners", () => {
    expect(theShard(report(start, child), 4).range).toEqual(parent.range);
  });

  it("a stale parent report does not reclaim the child's range", () => {
    const late = { ...whole, membersEpoch: 7 };
    expect(theShard(report(start, child, late), 4).range).toEqual(parent.range);
    expect(theShard(report(start, child, late), 5).range).toEqual(child.range);
  });

  it('a merge removes the source, whose late report is ignored', () => {
    const merged = { ...parent, rangeEpoch: 3, range: whole.range };
    const one = report(start, parent, child, merged);
    expect(one.shards.map((shard) => shard.id)).toEqual([1, 2, 3, 4]);
    expect(report(one, child)).toBe(one);
  });
});

/** Generates a history of splits and merges, with the report for each step. */
function history(steps: readonly (readonly [number, number])[]) {
  const start = newMetadata();
  let shards = start.shards.map(({ id }) => factsOf(start, id));
  const reports: ShardReport[] = [];
  const replace = (gone: readonly number[], ...now: ShardReport[]): void => {
    shards = [...shards.filter((shard) => !gone.includes(shard.id)), ...now];
    shards.sort((a, b) => a.range.first - b.range.first);
    reports.push(...now);
  };
  let next = start.nextShard;
  for (const [pick, how] of steps) {
    const shard = shards[pick % shards.length] as ShardReport;
    const { first, last } = shard.range;
    const neighbour = shards.find((other) => other.range.first === last + 1);
    if (how % 3 > 0 && last > first) {
      const at = first + 1 + (how % (last - first));
      const rangeEpoch = shard.rangeEpoch + 1;
      const child = { ...shard, id: next++, rangeEpoch, range: { first: at, last } };
      replace([shard.id], { ...shard, rangeEpoch, range: { first, last: at - 1 } }, child);
    } else if (neighbour !== undefined) {
      const rangeEpoch = Math.max(shard.rangeEpoch, neighbour.rangeEpoch) + 1;
      const range = { first, last: neighbour.range.last };
      replace([shard.id, neighbour.id], { ...shard, rangeEpoch, range });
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
  it('never give a bucket two owners, and converge once the current shards have reported', () => {
    const steps = fc.array(fc.tuple(fc.nat(50), fc.nat(500)), { maxLength: 30 });
    fc.assert(
      fc.property(steps, fc.array(fc.nat(1000), { maxLength: 60 }), (changes, order) => {
        const { reports, alive } = history(changes);
        let metadata = newMetadata();
        for (const pick of order) {
          metadata = report(metadata, reports[pick % reports.length] as ShardReport);
          expect(Math.max(...owners(metadata))).toBeLessThanOrEqual(1);
        }
        metadata = report(metadata, ...alive);
        expect(metadata.shards.map(({ id }) => factsOf(metadata, id))).toEqual(
          [...alive].sort((a, b) => a.id - b.id),
        );
      }),
      { numRuns: 200 },
    );
  });
});
