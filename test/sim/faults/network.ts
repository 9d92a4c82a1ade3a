/**
 * Network faults: full, partial and one-way partitions, latency, limited bandwidth, loss, duplication
 * and reordering.
 */
import type { NodeId } from '../../../src/shard/ids.js';
import type { Cluster } from '../cluster.js';
import { HEALTHY_WIRE, type Wire } from '../network/network.js';
import type { SimNode } from '../node/sim-node.js';
import { HOT_KEY, leadersForKey } from '../workload/leaders.js';
import type { Rng } from '../world/rng.js';
import type { Fault } from './fault.js';

type Pair = readonly [NodeId, NodeId];

/** All ordered pairs of distinct nodes. */
function pairs(cluster: Cluster): Pair[] {
  const ids = cluster.nodes.map(({ id }) => id);
  return ids.flatMap((from) => ids.filter((to) => to !== from).map((to): Pair => [from, to]));
}

function cutAll(cluster: Cluster, cut: readonly Pair[]): () => void {
  const fresh = cut.filter(([from, to]) => !cluster.network.wire(from, to).cut);
  for (const [from, to] of fresh) {
    cluster.timeline.log(`the wire ${from} > ${to} is cut`);
    cluster.network.cut(from, to);
  }
  return () => {
    for (const [from, to] of fresh) cluster.network.heal(from, to);
    if (fresh.length > 0) cluster.timeline.log(`healed: ${fresh.map((p) => p.join('>'))}`);
  };
}

/** Temporarily overrides some properties of the given wires, and restores only those. */
function degrade(cluster: Cluster, wires: readonly Pair[], overrides: Partial<Wire>): () => void {
  const degraded = wires.map(([from, to]) => cluster.network.wire(from, to));
  for (const wire of degraded) Object.assign(wire, overrides);
  const healthy = Object.fromEntries(
    Object.keys(overrides).map((name) => [name, HEALTHY_WIRE[name as keyof Wire]]),
  );
  return () => {
    for (const wire of degraded) Object.assign(wire, healthy);
  };
}

/**
 * Picks a leader of the hot key in read-focused seeds, otherwise the node that leads the most
 * groups.
 */
function leaderToIsolate(cluster: Cluster, rng: Rng): SimNode | null {
  const hot = cluster.plan.focus === 'reads' ? leadersForKey(cluster.nodes, HOT_KEY) : [];
  if (hot.length > 0) return rng.pick(hot);
  const leaderCount = (node: SimNode): number =>
    [...(node.running?.raftStore?.replicas.values() ?? [])].filter(({ isLeader }) => isLeader)
      .length;
  const busiest = cluster.nodes.reduce((a, b) => (leaderCount(b) > leaderCount(a) ? b : a));
  return leaderCount(busiest) > 0 && !busiest.paused ? busiest : null;
}

const randomPairs = (cluster: Cluster, rng: Rng): Pair[] => {
  const rate = 1 + rng.below(1000);
  const chosen = pairs(cluster).filter(() => rng.permille(rate));
  return chosen.length > 0 ? chosen : [rng.pick(pairs(cluster))];
};

export const NETWORK_FAULTS: readonly Fault[] = [
  {
    kind: 'two-way partition',
    weight: 5,
    durationMs: [200, 9_000],
    inject(cluster, rng) {
      const left = new Set(cluster.nodes.filter(() => rng.below(2) === 0).map(({ id }) => id));
      return cutAll(
        cluster,
        pairs(cluster).filter(([from, to]) => left.has(from) !== left.has(to)),
      );
    },
  },
  {
    kind: 'node isolation',
    weight: 4,
    durationMs: [200, 9_000],
    inject(cluster, rng) {
      const { id } = rng.pick(cluster.nodes);
      return cutAll(
        cluster,
        pairs(cluster).filter((pair) => pair.includes(id)),
      );
    },
  },
  {
    // Peers see the disconnect and elect a new leader, while the old one still serves clients until
    // its quorum check fails.
    kind: 'leader isolation with disconnect',
    weight: 4,
    focus: 'reads',
    durationMs: [800, 4_000],
    inject(cluster, rng) {
      const node = rng.below(3) > 0 ? leaderToIsolate(cluster, rng) : rng.pick(cluster.nodes);
      if (node === null) return null;
      const { id } = node;
      const heal = cutAll(
        cluster,
        pairs(cluster).filter((pair) => pair.includes(id)),
      );
      for (const other of cluster.nodes) {
        if (other !== node) cluster.network.disconnect(id, other.id, 'a fault', 20);
      }
      node.isolated = true;
      return () => {
        node.isolated = false;
        heal();
      };
    },
  },
  {
    kind: 'partial partition',
    weight: 4,
    durationMs: [200, 9_000],
    inject(cluster, rng) {
      const [a, b] = rng.pick(pairs(cluster));
      return cutAll(cluster, [
        [a, b],
        [b, a],
      ]);
    },
  },
  {
    kind: 'one-way link',
    weight: 4,
    durationMs: [200, 9_000],
    inject: (cluster, rng) => cutAll(cluster, [rng.pick(pairs(cluster))]),
  },
  {
    kind: 'one-way node isolation',
    weight: 3,
    durationMs: [200, 6_000],
    inject(cluster, rng) {
      const { id } = rng.pick(cluster.nodes);
      const from = rng.below(2) === 0;
      return cutAll(
        cluster,
        pairs(cluster).filter((pair) => pair[from ? 0 : 1] === id),
      );
    },
  },
  {
    kind: 'message loss',
    weight: 4,
    durationMs: [500, 8_000],
    inject(cluster, rng) {
      const loss = rng.pick([20, 100, 300, 1000]);
      return degrade(cluster, randomPairs(cluster, rng), { loss });
    },
  },
  {
    kind: 'message duplication',
    weight: 3,
    durationMs: [500, 8_000],
    inject: (cluster, rng) =>
      degrade(cluster, randomPairs(cluster, rng), { duplication: rng.pick([50, 500]) }),
  },
  {
    kind: 'message reordering',
    weight: 3,
    durationMs: [500, 8_000],
    inject: (cluster, rng) =>
      degrade(cluster, randomPairs(cluster, rng), { reordering: rng.pick([50, 300]) }),
  },
  {
    // The write is applied, but the client never learns of it.
    kind: 'client reply loss',
    weight: 4,
    durationMs: [500, 6_000],
    inject(cluster, rng) {
      const loss = rng.pick([300, 700, 1000]);
      const nodes = cluster.nodes.filter(() => rng.below(2) === 0);
      const wires = nodes.flatMap(({ id }) =>
        cluster.clients.map((client) => cluster.network.wire(id, client.id)),
      );
      for (const wire of wires) wire.loss = loss;
      return () => {
        for (const wire of wires) wire.loss = HEALTHY_WIRE.loss;
      };
    },
  },
  {
    // Clogs wires one by one and unclogs them in a different order, as FoundationDB's simulator
    // does.
    kind: 'swizzle clogging',
    weight: 3,
    durationMs: [1_500, 7_000],
    inject(cluster, rng) {
      const wires = randomPairs(cluster, rng).map(([from, to]) => cluster.network.wire(from, to));
      let healed = false;
      for (const wire of wires) {
        cluster.timeline.after(rng.between(0, 1_500), null, 'clog', () => {
          if (!healed) Object.assign(wire, { minLatencyMs: 200, maxLatencyMs: 800 });
        });
        cluster.timeline.after(rng.between(1_500, 4_000), null, 'unclog', () => {
          if (!healed)
            Object.assign(wire, {
              minLatencyMs: HEALTHY_WIRE.minLatencyMs,
              maxLatencyMs: HEALTHY_WIRE.maxLatencyMs,
            });
        });
      }
      return () => {
        healed = true;
        for (const wire of wires)
          Object.assign(wire, {
            minLatencyMs: HEALTHY_WIRE.minLatencyMs,
            maxLatencyMs: HEALTHY_WIRE.maxLatencyMs,
          });
      };
    },
  },
  {
    // The workload's values are small, so the rates are too.
    kind: 'limited bandwidth',
    weight: 4,
    durationMs: [1_000, 9_000],
    inject(cluster, rng) {
      const wires = rng.below(2) === 0 ? pairs(cluster) : randomPairs(cluster, rng);
      return degrade(cluster, wires, { bytesPerSecond: rng.pick([8, 32, 128]) * 1024 });
    },
  },
  {
    kind: 'high latency',
    weight: 4,
    durationMs: [300, 6_000],
    inject(cluster, rng) {
      const maxLatencyMs = rng.pick([20, 150, 600, 2_000]);
      return degrade(cluster, randomPairs(cluster, rng), {
        minLatencyMs: maxLatencyMs / 4,
        maxLatencyMs,
      });
    },
  },
];
