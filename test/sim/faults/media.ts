/**
 * Silent data corruption, limited to one node per seed so that intact copies always exist. A
 * corrupt record quarantines its replica, which is rebuilt. A corrupt WAL segment is detected at
 * the next start and keeps the node down permanently. A misread is transient: the stored bytes are
 * intact.
 */
import type { Cluster } from '../cluster.js';
import type { SimNode } from '../node/sim-node.js';
import type { Chance } from '../world/chance.js';
import type { Fault } from './fault.js';

function victimOf(cluster: Cluster): SimNode | null {
  const victim = cluster.nodes[cluster.plan.victim];
  return victim === undefined || victim.retired !== null ? null : victim;
}

/** Nodes whose stored data has already been corrupted. */
const rotten = new WeakSet<SimNode>();

/** Storage prefix 0 holds node-local records; all others belong to replicas. */
const ofReplica = (key: string): boolean => key.slice(0, 4) !== '\0\0\0\0';

/** Flips a bit early in a closed segment, where it cannot be mistaken for a torn tail. */
function rotSegment(node: SimNode, chance: Chance): string | null {
  const names = [...node.disk.names.keys()].filter((name) => name.endsWith('.wal')).sort();
  if (names.length < 2) return null;
  const name = chance.pick(names.slice(0, -1));
  const file = node.disk.names.get(name);
  if (file === undefined || file.cache.length < 1024) return null;
  const at = 16 + chance.below(Math.min(file.cache.length, 4096) / 2);
  const bits = 1 << chance.below(8);
  for (const bytes of [file.cache, file.durable]) bytes[at] = (bytes[at] ?? 0) ^ bits;
  return `${name} at byte ${at}`;
}

export const MEDIA_FAULTS: readonly Fault[] = [
  {
    kind: 'corrupt store record',
    weight: 3,
    lasts: [10, 20],
    begin(cluster) {
      const victim = victimOf(cluster);
      const key = victim?.store.rotAny(ofReplica) ?? null;
      if (victim === null || key === null) return null;
      rotten.add(victim);
      victim.mayEndBy.add('CORRUPT');
      cluster.timeline.say(`corrupted a record in the store of node ${victim.id}`);
      return () => undefined;
    },
  },
  {
    kind: 'transient misreads',
    weight: 4,
    lasts: [300, 6_000],
    begin(cluster, chance) {
      const victim = victimOf(cluster);
      if (victim === null || victim.store.misread !== null) return null;
      victim.mayEndBy.add('CORRUPT');
      const rate = chance.pick([5, 30, 200]);
      cluster.timeline.say(`corrupting ${rate} in 1000 reads on node ${victim.id}`);
      victim.disk.mood.misreads = Math.min(900, 5 * rate);
      victim.store.misread = (key, value) => {
        if (value.length === 0 || !ofReplica(key) || !chance.permille(rate)) return null;
        cluster.coverage.hit('store: misread');
        victim.disk.misreadsGiven++;
        const spoiled = Buffer.from(value);
        const at = chance.below(value.length);
        spoiled[at] = (spoiled[at] ?? 0) ^ (1 << chance.below(8));
        return spoiled;
      };
      // The whole WAL is only read at startup.
      if (chance.below(3) === 0) {
        victim.kill('restart with misreads', false);
        victim.start();
      }
      return () => {
        victim.disk.mood.misreads = 0;
        victim.store.misread = null;
        victim.start();
      };
    },
  },
  {
    kind: 'corrupt WAL segment',
    weight: 1,
    lasts: [10, 20],
    begin(cluster, chance) {
      const victim = victimOf(cluster);
      if (victim === null || rotten.has(victim)) return null;
      const where = rotSegment(victim, chance);
      if (where === null) return null;
      rotten.add(victim);
      victim.mayEndBy.add('CORRUPT');
      cluster.timeline.say(`a bit flips in ${where}`);
      return () => undefined;
    },
  },
];
