/**
 * The faults of damage seeds. Each damages the stores of several nodes at once, permanently, and
 * leaves their WALs intact.
 */
import type { Cluster } from '../cluster.js';
import type { SimNode } from '../node/sim-node.js';
import type { Rng } from '../world/rng.js';
import type { Fault } from './fault.js';

type Damage = (node: SimNode, rng: Rng) => void;

function randomKey({ store }: SimNode, rng: Rng): string {
  const keys = [...store.keys()];
  return keys.length === 0 ? '' : rng.pick(keys);
}

export const DAMAGES = {
  'quarantined replicas'({ running }, rng) {
    running?.process.schedule(0, 'damage', () => {
      for (const replica of running.raftStore?.replicas.values() ?? [])
        if (!replica.unavailable && rng.permille(700))
          running.raftStore?.quarantine.add(replica.group, 'injected damage');
    });
  },
  'damaged manifests'(node) {
    node.store.damage ??= { kind: 'manifest' };
    node.kill('damaged manifest', true);
    node.start();
  },
  'failed compactions'({ store }) {
    store.damage ??= { kind: 'compaction' };
  },
  'corrupt blocks'(node, rng) {
    node.store.damage ??= { kind: 'block', key: randomKey(node, rng) };
  },
  'bad sectors'(node, rng) {
    node.store.damage ??= { kind: 'sector', key: randomKey(node, rng) };
  },
} satisfies Record<string, Damage>;

function inject(cluster: Cluster, rng: Rng, kind: string, damage: Damage): () => void {
  const { nodes, plan, timeline } = cluster;
  const spared = nodes.find(({ id }) => id === plan.damage?.sparedNode);
  // Stopping the intact node first leaves it with the shortest log.
  if (rng.below(2) === 0) spared?.kill('falls behind', false);
  return () => {
    for (const node of nodes) {
      if (node === spared || !node.serving || rng.below(5) === 0) continue;
      timeline.log(`${kind} on node ${node.id}`);
      node.supervised = true;
      node.expectedFatalErrors.add('NOT_READY').add('STORAGE_FAILED');
      damage(node, rng);
    }
    spared?.start();
  };
}

export const DAMAGE_FAULTS: readonly Fault[] = Object.entries(DAMAGES).map(([kind, damage]) => ({
  kind,
  weight: 6,
  durationMs: [20, 1_500],
  inject: (cluster, rng) => inject(cluster, rng, kind, damage),
}));
