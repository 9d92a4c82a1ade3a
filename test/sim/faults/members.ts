/** Membership faults: voters are temporarily demoted to learners. */
import { type GroupId, groupId, type ReplicaId } from '../../../src/common/ids.js';
import type { Cluster } from '../cluster.js';
import type { Chance } from '../world/chance.js';
import type { Fault } from './fault.js';
import type { Operator } from './operator.js';

const anyGroup = (cluster: Cluster, chance: Chance): GroupId =>
  groupId(chance.below(cluster.groups));

/** Picks random voters, biased toward the leader, whose demotion forces a leadership transfer. */
function drawVoters(
  cluster: Cluster,
  chance: Chance,
  operator: Operator,
  group: GroupId,
  count: number,
): ReadonlySet<ReplicaId> {
  const voters = operator.votersOf(group).map(({ replica }) => replica);
  const drawn = new Set<ReplicaId>();
  for (const node of cluster.nodes) {
    const replica = node.running?.host?.replicas.get(group);
    const leads = replica?.isLeader === true && voters.includes(replica.self);
    if (leads && chance.below(2) === 0) drawn.add(replica.self);
  }
  while (drawn.size < Math.min(count, voters.length - 1)) drawn.add(chance.pick(voters));
  return drawn;
}

export const MEMBER_FAULTS: readonly Fault[] = [
  {
    kind: 'voter demotion',
    weight: 4,
    lasts: [300, 6_000],
    begin(cluster, chance, { operator }) {
      const group = anyGroup(cluster, chance);
      if (!operator.demote(group, drawVoters(cluster, chance, operator, group, 1))) return null;
      return () => operator.restore(group);
    },
  },
  {
    kind: 'joint membership change',
    weight: 5,
    lasts: [800, 8_000],
    begin(cluster, chance, { operator }) {
      const group = anyGroup(cluster, chance);
      const draw = (): ReadonlySet<ReplicaId> =>
        drawVoters(cluster, chance, operator, group, 1 + chance.below(3));
      if (!operator.demote(group, draw())) return null;
      // Switch to another set midway, so that one change both promotes and demotes.
      let over = false;
      cluster.timeline.in(chance.between(200, 3_000), null, 'operator', () => {
        if (!over) operator.demote(group, draw());
      });
      return () => {
        over = true;
        operator.restore(group);
      };
    },
  },
];
