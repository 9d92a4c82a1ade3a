/** Merges adjacent shards concurrently with other faults. */
import { groupId } from '../../../src/common/ids.js';
import type { Cluster } from '../cluster.js';
import { askMerge } from '../merging.js';
import type { Chance } from '../world/chance.js';
import type { Fault } from './fault.js';
import { wholeShards } from './splits.js';

/** Once the merge has completed, makes the target available to other faults again. */
function settle({ merging, merged }: Cluster, target: number, source: number): boolean {
  if (!merged.has(source)) return false;
  merging.delete(source);
  merging.delete(target);
  return true;
}

export const MERGE_FAULTS: readonly Fault[] = [
  {
    kind: 'shard merge',
    weight: 6,
    focus: 'moves',
    lasts: [2_000, 8_000],
    begin(cluster, chance: Chance) {
      const { merging, timeline, wishes } = cluster;
      const whole = wholeShards(cluster).filter(({ plain }) => plain);
      const pairs = whole.flatMap(({ group, range }) => {
        const next = whole.find((other) => other.range.first === range.last + 1);
        return next === undefined ? [] : [[group, next.group] as const];
      });
      if (pairs.length === 0 || merging.size > 0) return null;
      const pair = chance.pick(pairs);
      const [target, source] = chance.below(2) === 0 ? pair : [pair[1], pair[0]];
      if (!askMerge(cluster, target, source)) return null;
      if (cluster.plan.balanced) return () => undefined;
      wishes.release(groupId(target), groupId(source));
      merging.add(target);
      merging.add(source);
      timeline.say(`merging group ${source} into group ${target}`);
      const look = (): void => {
        if (!settle(cluster, target, source)) timeline.in(500, null, 'a merge', look);
      };
      timeline.in(500, null, 'a merge', look);
      return () => undefined;
    },
  },
];
