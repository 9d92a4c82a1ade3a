/** Splits shards concurrently with other faults. */
import { groupId, shardId } from '../../../src/common/ids.js';
import type { BucketRange } from '../../../src/common/shard/descriptor.js';
import type { Cluster } from '../cluster.js';
import { askJob } from '../merging.js';
import type { Chance } from '../world/chance.js';
import type { Fault } from './fault.js';

/** More shards would spread the load too thin. */
const MAX_CHILDREN = 6;

interface Whole {
  readonly group: number;
  readonly range: BucketRange;
  /** No membership change is in progress. */
  readonly plain: boolean;
  /** The latest merge attempt the shard has seen. */
  readonly attempt: number;
}

/** Returns shards with no split or merge pending, as seen by their most up-to-date replica. */
export function wholeShards({ nodes, groups, wishes, merging, merged }: Cluster): readonly Whole[] {
  const found: Whole[] = [];
  for (let group = 1; group < groups; group++) {
    if (merging.has(group) || merged.has(group)) continue;
    const known = nodes.flatMap(({ running }) => {
      const replica = running?.host?.replicas.get(groupId(group));
      return replica?.machine ? [replica.descriptor] : [];
    });
    const newest = known.sort((a, b) => b.rangeEpoch - a.rangeEpoch)[0];
    if (newest === undefined) continue;
    const { range, pact, members } = newest;
    const cut = wishes.cutOf(groupId(group));
    // A later merge may have restored the range that was split off.
    const isOver = cut === null || range.last < cut.at || pact.attempt >= cut.attempt;
    if (isOver) {
      const plain = members.every(({ role, outgoing }) => role === 'voter' && outgoing === null);
      found.push({ group, range, plain, attempt: pact.attempt });
    }
  }
  return found;
}

export const SPLIT_FAULTS: readonly Fault[] = [
  {
    kind: 'shard split',
    weight: 6,
    focus: 'moves',
    lasts: [100, 3_000],
    begin(cluster, chance: Chance) {
      const { wishes, groups, timeline } = cluster;
      const whole = wholeShards(cluster).filter(({ range }) => range.last > range.first);
      if (whole.length === 0 || wishes.children >= MAX_CHILDREN) return null;
      const { group, range, attempt } = chance.pick(whole);
      const at = range.first + 1 + chance.below(range.last - range.first);
      if (cluster.plan.balanced) {
        const args = { shard: group, at, into: 2 };
        return askJob(cluster, { kind: 'split', args }) ? () => undefined : null;
      }
      wishes.cut(groupId(group), at, shardId(groups), attempt + 1);
      timeline.say(`splitting group ${group} at bucket ${at} into group ${groups}`);
      return () => undefined;
    },
  },
];
