/** Process faults: kills, power cuts and pauses, plus leadership transfers. */
import { groupId } from '../../../src/common/ids.js';
import type { Cluster } from '../cluster.js';
import type { SimNode } from '../node/sim-node.js';
import type { Chance } from '../world/chance.js';
import type { Fault } from './fault.js';

/** A crash is immediate or happens within this many side effects. */
const EFFECTS = 60;

export function someNode(cluster: Cluster, chance: Chance): SimNode | null {
  const up = cluster.nodes.filter((node) => node.up && !node.paused);
  return up.length === 0 ? null : chance.pick(up);
}

function kill(cluster: Cluster, chance: Chance, powerCut: boolean): (() => void) | null {
  const node = someNode(cluster, chance);
  if (node === null) return null;
  if (chance.below(3) === 0) node.kill('a fault', powerCut);
  else node.killSoon(1 + chance.below(EFFECTS), powerCut);
  return () => node.revive();
}

/** Kills every node at once, as in a rack power failure. */
function killAll(cluster: Cluster, chance: Chance): () => void {
  const powerCut = chance.below(2) === 0;
  for (const node of cluster.nodes) node.kill('all nodes die', powerCut);
  return () => {
    for (const node of cluster.nodes) {
      cluster.timeline.in(chance.below(500), null, 'start', () => node.start());
    }
  };
}

export const PROCESS_FAULTS: readonly Fault[] = [
  {
    kind: 'process kill',
    weight: 6,
    lasts: [20, 4_000],
    begin: (cluster, chance) => kill(cluster, chance, false),
  },
  {
    kind: 'node power loss',
    weight: 6,
    lasts: [50, 6_000],
    begin: (cluster, chance) => kill(cluster, chance, true),
  },
  { kind: 'all nodes die', weight: 1, lasts: [50, 1_000], begin: killAll },
  {
    kind: 'process pause',
    weight: 4,
    lasts: [100, 5_000],
    begin(cluster, chance) {
      const node = someNode(cluster, chance);
      const process = node?.running?.process;
      if (node === null || process === undefined) return null;
      cluster.timeline.say(`node ${node.id} paused`);
      process.pause();
      return () => {
        cluster.timeline.say(`node ${node.id} resumed`);
        process.resume();
      };
    },
  },
  {
    kind: 'leader transfer',
    weight: 4,
    lasts: [1, 10],
    begin(cluster, chance) {
      const group = groupId(chance.below(cluster.groups));
      const leader = cluster.nodes.find((node) => {
        return node.running?.host?.replicas.get(group)?.isLeader === true && !node.paused;
      });
      if (leader === undefined) return null;
      const to = chance.pick(cluster.nodes);
      cluster.timeline.say(
        `transferring leadership of group ${group} from node ${leader.id} to ${to.id}`,
      );
      leader.running?.process.later(0, 'transfer', () => {
        leader.running?.host?.transferLeader(group, to.id);
      });
      return () => undefined;
    },
  },
];
