/** Faults that aim at leader leases. */
import type { Cluster } from '../cluster.js';
import { proposeMetaCommand } from '../jobs.js';
import type { Rng } from '../world/rng.js';
import type { Fault } from './fault.js';

/** Returns a function that heals the fault, or null if there is no leader. */
function cutOffLeader({ nodes, network, timeline }: Cluster, rng: Rng, breaksLease: boolean) {
  const leaders = nodes.filter(({ running }) =>
    [...(running?.raftStore?.replicas.values() ?? [])].some(({ isLeader }) => isLeader),
  );
  if (leaders.length === 0) return null;
  const leader = rng.pick(leaders);
  const { id } = leader;
  const peers = nodes.map((node) => node.id).filter((peer) => peer !== id);
  timeline.log(`node ${id} loses its connections${breaksLease ? ', and trusts its lease' : ''}`);
  if (breaksLease) leader.hasBrokenLease = true;
  for (const peer of peers) {
    network.cut(id, peer);
    network.disconnect(id, peer, 'reset', 1);
  }
  return () => {
    if (breaksLease) leader.hasBrokenLease = false;
    for (const peer of peers) network.heal(id, peer);
  };
}

export const LEASE_FAULTS: readonly Fault[] = [
  {
    // The followers start an early election, while the leader still serves its own clients.
    kind: 'leader loses its connections',
    weight: 3,
    focus: 'reads',
    durationMs: [300, 1_500],
    inject: (cluster, rng) => cutOffLeader(cluster, rng, false),
  },
  {
    // As in a virtual machine that was frozen together with its clocks.
    kind: 'deposed leader trusts its lease',
    weight: 3,
    focus: 'reads',
    durationMs: [500, 1_500],
    inject: (cluster, rng) => cutOffLeader(cluster, rng, true),
  },
  {
    kind: 'leases switched off and on',
    weight: 2,
    durationMs: [50, 3_000],
    inject(cluster) {
      // The other seeds freeze leaders together with their clocks.
      if (cluster.plan.options.leaderLeases !== 'on') return null;
      const set = (value: string): boolean =>
        proposeMetaCommand(cluster, {
          op: 'change-settings',
          ifVersion: Number.MAX_SAFE_INTEGER,
          values: [['leaderLeases', value]],
        });
      return set('off') ? () => void set('on') : null;
    },
  },
];
