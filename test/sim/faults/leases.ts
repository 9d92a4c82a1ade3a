/** Faults that aim at leader leases. */
import { proposeMetaCommand } from '../jobs.js';
import type { Fault } from './fault.js';

export const LEASE_FAULTS: readonly Fault[] = [
  {
    // The followers start an early election, while the leader still serves its own clients.
    kind: 'leader loses its connections',
    weight: 3,
    focus: 'reads',
    durationMs: [300, 1_500],
    inject({ nodes, network, timeline }, rng) {
      const leaders = nodes.filter(({ running }) =>
        [...(running?.raftStore?.replicas.values() ?? [])].some(({ isLeader }) => isLeader),
      );
      if (leaders.length === 0) return null;
      const { id } = rng.pick(leaders);
      const peers = nodes.map((node) => node.id).filter((peer) => peer !== id);
      timeline.log(`node ${id} loses its connections`);
      for (const peer of peers) {
        network.cut(id, peer);
        network.disconnect(id, peer, 'reset', 1);
      }
      return () => {
        for (const peer of peers) network.heal(id, peer);
      };
    },
  },
  {
    kind: 'leases switched off and on',
    weight: 2,
    durationMs: [50, 3_000],
    inject(cluster) {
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
