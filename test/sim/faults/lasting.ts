/** The fault phase of a latency seed: one fault that lasts a minute, while probes time requests. */
import { META_GROUP } from '../../../src/shard/ids.js';
import type { Cluster } from '../cluster.js';
import type { NormalLatency } from '../invariants/normal-latency.js';
import { HEALTHY_WIRE } from '../network/network.js';
import type { SimNode } from '../node/sim-node.js';
import type { LastingFault } from '../plan.js';
import { DEPARTURES, depart } from '../workload/departures.js';
import { ProbeWorkload } from '../workload/probes.js';
import type { Rng } from '../world/rng.js';

/** How long the normal latency is measured. */
const NORMAL_MS = 8_000;
/** The time that the cluster has to notice a faulty node and to work around it. */
const ADAPT_MS = 20_000;
/** Lets the requests of one phase finish before the next begins. */
const DRAIN_MS = 200;

function roleOf({ running }: SimNode): LastingFault['role'] {
  const shards = [...running!.raftStore!.replicas.values()].filter(
    ({ group }) => group !== META_GROUP,
  );
  if (shards.length === 0) return 'spare';
  return shards.some(({ isLeader }) => isLeader) ? 'leader' : 'follower';
}

interface Effect {
  /** Whether the victim's own clients must be served normally, after `ADAPT_MS`. */
  readonly victimServes: boolean;
  /** Returns a function that ends the fault. */
  inject(cluster: Cluster, victim: SimNode, rng: Rng): () => void;
}

const EFFECTS: Record<LastingFault['kind'], Effect> = {
  'slow disk': {
    victimServes: true,
    inject(_cluster, { disk }, rng) {
      const healthy = { ...disk.faults };
      disk.faults.minLatencyMs = rng.pick([100, 200, 400]);
      disk.faults.maxLatencyMs = disk.faults.minLatencyMs * rng.pick([1, 1.5]);
      return () => Object.assign(disk.faults, healthy);
    },
  },
  'slow link': {
    victimServes: false,
    inject({ nodes, network }, victim, rng) {
      const wires = nodes
        .filter((node) => node !== victim)
        .flatMap(({ id }) => [network.wire(id, victim.id), network.wire(victim.id, id)]);
      const minLatencyMs = rng.pick([100, 200]);
      const maxLatencyMs = minLatencyMs * rng.pick([1, 1.5]);
      for (const wire of wires) Object.assign(wire, { minLatencyMs, maxLatencyMs });
      return () => {
        for (const wire of wires) Object.assign(wire, HEALTHY_WIRE);
      };
    },
  },
  pause: {
    victimServes: false,
    inject(_cluster, { running }) {
      running!.process.pause();
      return () => running!.process.resume();
    },
  },
  'lost with the spare': {
    victimServes: false,
    inject({ nodes }, victim, rng) {
      const lost = nodes.filter((node) => node === victim || roleOf(node) === 'spare');
      for (const node of lost) node.kill('a fault', rng.below(2) === 0);
      return () => {
        for (const node of lost) node.revive();
      };
    },
  },
  'departing clients': {
    victimServes: true,
    inject(cluster, victim, rng) {
      for (const departure of DEPARTURES) {
        const leave = () => depart(cluster, victim, departure);
        victim.running!.process.schedule(rng.below(2 * ADAPT_MS), 'request', leave);
      }
      return () => undefined;
    },
  },
};

/** Measures the normal latency, injects the fault until the end of the fault phase, and compares. */
export async function runLastingFault(
  cluster: Cluster,
  { kind, role }: LastingFault,
  invariant: NormalLatency,
): Promise<void> {
  const { nodes, timeline, coverage } = cluster;
  const { from, to } = cluster.plan.faultPhase;
  const rng = cluster.rng.fork();
  await cluster.run(from - NORMAL_MS);
  if (cluster.violation !== null) return;
  const candidates = nodes.filter((node) => roleOf(node) === role);
  if (candidates.length === 0) return cluster.fail('minimum activity', `no node is a ${role}`);
  const victim = rng.pick(candidates);
  const workload = new ProbeWorkload(cluster, rng.fork());
  // A publisher has to wait for the subscriber's node, so that one must stay healthy.
  workload.subscribe(rng.pick(nodes.filter((node) => node !== victim && roleOf(node) !== 'spare')));
  for (const node of nodes) workload.start(node, to - DRAIN_MS);
  await cluster.run(from);
  if (cluster.violation !== null) return;

  const { inject, victimServes } = EFFECTS[kind];
  const adaptedAt = kind === 'departing clients' ? from : from + ADAPT_MS;
  // Only a leader is needed by the clients of other nodes.
  const othersServeAt = roleOf(victim) === 'leader' ? adaptedAt : from;
  const victimServesAt = victimServes ? adaptedAt : Infinity;
  timeline.log(`lasting fault on node ${victim.id}: ${kind}, ${roleOf(victim)}`);
  coverage.hit(`lasting fault: ${kind}, ${roleOf(victim)}`);
  const heal = inject(cluster, victim, rng);
  await cluster.run(to);
  const normal = workload.probes.filter(({ sentAt }) => sentAt < from - DRAIN_MS);
  const unaffected = workload.probes.filter(
    ({ node, sentAt }) => sentAt >= (node === victim.id ? victimServesAt : othersServeAt),
  );
  cluster.guard(() => invariant.check(normal, unaffected));
  heal();
}
