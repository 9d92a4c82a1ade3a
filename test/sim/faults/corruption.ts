/**
 * Silent data corruption, limited to one node per seed so that intact copies always exist. A
 * corrupt record quarantines its replica, which is rebuilt. A corrupt WAL segment is detected at
 * the next start and keeps the node down permanently. A misread is transient: the stored bytes are
 * intact.
 */
import { TABLE_CODES, TABLE_PREFIX_BYTES } from '../../../src/storage/store/encoding/keys.js';
import type { Cluster } from '../cluster.js';
import type { SimNode } from '../node/sim-node.js';
import type { Rng } from '../world/rng.js';
import type { Fault } from './fault.js';

function liveVictim(cluster: Cluster): SimNode | null {
  const victim = cluster.nodes[cluster.plan.victim];
  return victim === undefined || victim.retired !== null ? null : victim;
}

/** Nodes whose stored data has already been corrupted. */
const corruptedNodes = new WeakSet<SimNode>();

/** Storage prefix 0 holds node-local records; all others belong to replicas. */
const isReplicaKey = (key: string): boolean => key.slice(0, 4) !== '\0\0\0\0';

export const isPageKey = (key: string): boolean =>
  isReplicaKey(key) && key.charCodeAt(TABLE_PREFIX_BYTES - 1) === TABLE_CODES.pages;

/** Flips a bit early in a closed segment, where it cannot be mistaken for a torn tail. */
function corruptSegment(node: SimNode, rng: Rng): string | null {
  const names = [...node.disk.names.keys()].filter((name) => name.endsWith('.wal')).sort();
  if (names.length < 2) return null;
  const name = rng.pick(names.slice(0, -1));
  const file = node.disk.names.get(name);
  if (file === undefined || file.cache.length < 1024) return null;
  const at = 16 + rng.below(Math.min(file.cache.length, 4096) / 2);
  const bits = 1 << rng.below(8);
  for (const bytes of [file.cache, file.durable]) bytes[at] = (bytes[at] ?? 0) ^ bits;
  return `${name} at byte ${at}`;
}

export const CORRUPTION_FAULTS: readonly Fault[] = [
  {
    kind: 'corrupt store record',
    weight: 3,
    durationMs: [10, 20],
    inject(cluster, rng) {
      const victim = liveVictim(cluster);
      const key = victim?.store.corruptRandom(rng.pick([isReplicaKey, isPageKey])) ?? null;
      if (victim === null || key === null) return null;
      corruptedNodes.add(victim);
      victim.expectedFatalErrors.add('CORRUPT');
      if (isPageKey(key)) cluster.coverage.hit('tree: page corrupted');
      cluster.timeline.log(`corrupted a record in the store of node ${victim.id}`);
      return () => undefined;
    },
  },
  {
    kind: 'transient misreads',
    weight: 4,
    durationMs: [300, 6_000],
    inject(cluster, rng) {
      const victim = liveVictim(cluster);
      if (victim === null || victim.store.misread !== null) return null;
      victim.expectedFatalErrors.add('CORRUPT');
      const rate = rng.pick([5, 30, 200]);
      cluster.timeline.log(`corrupting ${rate} in 1000 reads on node ${victim.id}`);
      victim.disk.faults.misreads = Math.min(900, 5 * rate);
      victim.store.misread = (key, value) => {
        if (value.length === 0 || !isReplicaKey(key) || !rng.permille(rate)) return null;
        cluster.coverage.hit('store: misread');
        victim.disk.misreadCount++;
        const corrupted = Buffer.from(value);
        const at = rng.below(value.length);
        corrupted[at] = (corrupted[at] ?? 0) ^ (1 << rng.below(8));
        return corrupted;
      };
      // The whole WAL is only read at startup.
      if (rng.below(3) === 0) {
        victim.kill('restart with misreads', false);
        victim.start();
      }
      return () => {
        victim.disk.faults.misreads = 0;
        victim.store.misread = null;
        victim.start();
      };
    },
  },
  {
    kind: 'corrupt WAL segment',
    weight: 1,
    durationMs: [10, 20],
    inject(cluster, rng) {
      const victim = liveVictim(cluster);
      if (victim === null || corruptedNodes.has(victim)) return null;
      const location = corruptSegment(victim, rng);
      if (location === null) return null;
      corruptedNodes.add(victim);
      victim.expectedFatalErrors.add('CORRUPT');
      cluster.timeline.log(`a bit flips in ${location}`);
      return () => undefined;
    },
  },
];
