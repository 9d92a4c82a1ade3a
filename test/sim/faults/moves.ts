/** Moves shards to other nodes, sometimes changing the destination mid-move. */
import { type GroupId, groupId } from '../../../src/common/ids.js';
import type { Placement } from '../../../src/raftstore/membership-planner.js';
import type { Cluster } from '../cluster.js';
import { askJob } from '../merging.js';
import type { Chance } from '../world/chance.js';
import type { Fault } from './fault.js';

/** Picks random nodes for the initial number of voters. */
function drawPlaces({ plan, nodes }: Cluster, chance: Chance): readonly Placement[] {
  const left = nodes.map(({ id }) => id);
  return Array.from({ length: plan.replicas }, (): Placement => {
    const [node] = left.splice(chance.below(left.length), 1);
    return { node: node as (typeof left)[number], role: 'voter' };
  });
}

function anyShard({ groups, merging, merged }: Cluster, chance: Chance): GroupId | null {
  const group = 1 + chance.below(groups - 1);
  return merging.has(group) || merged.has(group) ? null : groupId(group);
}

/** Requests a move job as an operator would. The metadata group rejects invalid ones. */
function askMove(cluster: Cluster, chance: Chance, shard: GroupId): (() => void) | null {
  const hosts = cluster.nodes.map(({ running }) => running?.host?.replicas.has(shard) === true);
  const nodesWith = (has: boolean) => cluster.nodes.filter((_, at) => hosts[at] === has);
  if (!hosts.includes(true) || !hosts.includes(false)) return null;
  const [from, to] = [chance.pick(nodesWith(true)).id, chance.pick(nodesWith(false)).id];
  const asked = askJob(cluster, { kind: 'move', args: { shard, from, to } });
  return asked ? () => undefined : null;
}

export const MOVE_FAULTS: readonly Fault[] = [
  {
    kind: 'shard move',
    weight: 6,
    focus: 'moves',
    lasts: [200, 6_000],
    begin(cluster, chance) {
      if (cluster.plan.nodes <= cluster.plan.replicas) return null;
      const group = anyShard(cluster, chance);
      if (group === null) return null;
      if (cluster.plan.balanced) return askMove(cluster, chance, group);
      cluster.wishes.set(group, drawPlaces(cluster, chance));
      const again = chance.below(3) === 0;
      return () => {
        const isThere = !cluster.merging.has(group) && !cluster.merged.has(group);
        if (again && isThere) cluster.wishes.set(group, drawPlaces(cluster, chance));
      };
    },
  },
];
