/**
 * Clock faults: wall clock jumps, drift, and machines that freeze together with their clocks. Only a
 * minority of the wall clocks is wrong at a time: one, or two of five.
 */
import type { Cluster } from '../cluster.js';
import type { SimNode } from '../node/sim-node.js';
import type { Process } from '../world/process.js';
import type { Rng } from '../world/rng.js';
import type { Fault } from './fault.js';

export const TRUE_WALL_OFFSET = 1_800_000_000_000;

/** Peers keep using a clock sample for this long (the cluster clock's staleness limit). */
const SAMPLE_TTL_MS = 3_500;
const correctedAt = new WeakMap<Cluster, number>();

function pickNodeToSkew(cluster: Cluster, rng: Rng): SimNode | null {
  const skewed = cluster.nodes.filter(
    ({ hardwareClock }) => hardwareClock.wallOffset !== TRUE_WALL_OFFSET,
  );
  const recentlySkewed =
    cluster.timeline.now - (correctedAt.get(cluster) ?? -SAMPLE_TTL_MS) < SAMPLE_TTL_MS;
  return skewed.length > 0 || recentlySkewed ? null : rng.pick(cluster.nodes);
}

function correctClocks(cluster: Cluster, nodes: readonly SimNode[]): void {
  for (const { hardwareClock } of nodes) hardwareClock.wallOffset = TRUE_WALL_OFFSET;
  correctedAt.set(cluster, cluster.timeline.now);
}

/** Pauses a process together with its clocks, as a hypervisor does. Returns a function that resumes it. */
export function freeze(process: Process): () => void {
  const frozenAt = process.timeline.now;
  process.pause(/* stopsClock */ true);
  return () => {
    process.hardwareClock.wallOffset -= process.timeline.now - frozenAt;
    process.resume(true);
  };
}

/** For how long a thawed node hears nothing from its peers. */
const LATE_MESSAGES_MS = 200;
const POLL_MS = 100;

/**
 * Tracks how far cluster time lags after a full outage. If one of the first clocks sampled is
 * hours behind, the length of the outage is unknown and cluster time resumes from the last write.
 * Keys may expire that much later.
 */
export function trackClockLag(cluster: Cluster): void {
  let wasTrusted = false;
  const poll = (): void => {
    const clocks = cluster.nodes.flatMap(({ up, running }) =>
      up && running?.raftStore?.clusterClock.trusted === true
        ? [running.raftStore.clusterClock]
        : [],
    );
    const isLagging = cluster.nodes.some(
      ({ hardwareClock }) => hardwareClock.wallOffset < TRUE_WALL_OFFSET,
    );
    if (!wasTrusted && isLagging) {
      const lags = clocks.map((clock) => cluster.timeline.now + TRUE_WALL_OFFSET - clock.now());
      cluster.clocksLagMs = Math.max(cluster.clocksLagMs, ...lags);
    }
    wasTrusted = clocks.length > 0;
    cluster.timeline.after(POLL_MS, null, 'clock poll', poll);
  };
  poll();
}

export const CLOCK_FAULTS: readonly Fault[] = [
  {
    kind: 'wall clock jump',
    weight: 4,
    durationMs: [500, 12_000],
    inject(cluster, rng) {
      const node = pickNodeToSkew(cluster, rng);
      if (node === null) return null;
      const jump = rng.pick([-7_200_000, -20_000, -900, 900, 20_000, 3_600_000]);
      cluster.timeline.log(`the wall clock of node ${node.id} jumps by ${jump} ms`);
      node.hardwareClock.wallOffset += jump;
      return () => correctClocks(cluster, [node]);
    },
  },
  {
    // The leader timestamps entries; neither it nor its successor may adopt the wrong time.
    kind: 'leader wall clock jump',
    weight: 3,
    focus: 'clocks',
    durationMs: [400, 6_000],
    inject(cluster, rng) {
      const leaders = cluster.nodes.filter((node) =>
        [...(node.running?.raftStore?.replicas.values() ?? [])].some(({ isLeader }) => isLeader),
      );
      if (leaders.length === 0 || pickNodeToSkew(cluster, rng) === null) return null;
      const node = rng.pick(leaders);
      const jump = rng.pick([2_500, 6_000, 20_000, 3_600_000]);
      cluster.timeline.log(`the wall clock of leader ${node.id} jumps by ${jump} ms`);
      node.hardwareClock.wallOffset += jump;
      const { raftStore } = node.running ?? {};
      const transferDelayMs = rng.below(3) === 0 ? null : rng.between(50, 1_500);
      if (transferDelayMs !== null) {
        cluster.timeline.after(transferDelayMs, null, 'transfer', () => {
          if (node.running?.raftStore !== raftStore || !node.up || raftStore == null) return;
          for (const [group, { isLeader }] of raftStore.replicas) {
            if (isLeader) raftStore.transferLeader(group, rng.pick(cluster.nodes).id);
          }
        });
      }
      return () => correctClocks(cluster, [node]);
    },
  },
  {
    kind: 'two of five wall clocks jump',
    weight: 3,
    focus: 'clocks',
    durationMs: [500, 8_000],
    inject(cluster, rng) {
      if (cluster.nodes.length < 5 || pickNodeToSkew(cluster, rng) === null) return null;
      const first = rng.below(5);
      const second = (first + 1 + rng.below(4)) % 5;
      for (const at of [first, second]) {
        const jump = rng.pick([-7_200_000, -20_000, -2_000, 2_000, 20_000, 60_000]);
        const node = cluster.nodes[at];
        if (node !== undefined) node.hardwareClock.wallOffset += jump;
        cluster.timeline.log(`the wall clock of node ${at + 1} jumps by ${jump} ms`);
      }
      return () => correctClocks(cluster, cluster.nodes);
    },
  },
  {
    // Expired keys must stay expired, and new keys must get their full TTL.
    kind: 'next leader has a lagging clock',
    weight: 3,
    focus: 'clocks',
    durationMs: [400, 6_000],
    inject(cluster, rng) {
      const node = pickNodeToSkew(cluster, rng);
      if (node === null || !node.up) return null;
      node.hardwareClock.wallOffset -= 7_200_000;
      cluster.timeline.log(`the wall clock of node ${node.id} lags; transferring leadership to it`);
      for (const other of cluster.nodes) {
        const raftStore = other.paused ? null : other.running?.raftStore;
        if (raftStore == null || other === node) continue;
        other.running?.process.schedule(0, 'transfer', () => {
          for (const [group, { isLeader }] of raftStore.replicas)
            if (isLeader) raftStore.transferLeader(group, node.id);
        });
      }
      return () => correctClocks(cluster, [node]);
    },
  },
  {
    // A lease cannot survive this, so only the seeds without leases get it.
    kind: 'leader frozen with its clocks',
    weight: 4,
    focus: 'reads',
    durationMs: [500, 3_000],
    inject(cluster, rng) {
      const { network, timeline, plan } = cluster;
      const leaders = cluster.nodes.filter(
        ({ up, paused, running }) =>
          up &&
          !paused &&
          [...(running?.raftStore?.replicas.values() ?? [])].some(({ isLeader }) => isLeader),
      );
      if (plan.options.leaderLeases === 'on' || leaders.length === 0) return null;
      if (pickNodeToSkew(cluster, rng) === null) return null;
      const node = rng.pick(leaders);
      timeline.log(`node ${node.id} is frozen together with its clocks`);
      // No other wall clock may go wrong until this one has been corrected.
      correctedAt.set(cluster, Infinity);
      const frozenAt = timeline.now;
      const thaw = freeze(node.running!.process);
      // The node must meet its clients before it hears of its successor.
      const peers = cluster.nodes.filter(
        (peer) => peer !== node && !network.wire(peer.id, node.id).cut,
      );
      for (const { id } of peers) network.cut(id, node.id);
      return () => {
        timeline.log(`node ${node.id} thaws`);
        thaw();
        // If it still leads, the expiry times that it assigns are early by the length of the freeze.
        cluster.clocksLeadMs += timeline.now - frozenAt;
        timeline.after(LATE_MESSAGES_MS, null, 'late messages', () => {
          for (const { id } of peers) network.heal(id, node.id);
          correctClocks(cluster, [node]);
        });
      };
    },
  },
  {
    kind: 'clock drift',
    weight: 3,
    durationMs: [1_000, 15_000],
    inject(cluster, rng) {
      const node = rng.pick(cluster.nodes);
      const rate = rng.pick([0.96, 0.99, 1.01, 1.04]);
      const set = (to: number): void => {
        const process = node.running?.process;
        if (process?.alive) process.setRate(to);
        else node.hardwareClock.rate = to;
      };
      cluster.timeline.log(`the clock of node ${node.id} runs at ${rate}`);
      set(rate);
      return () => set(1);
    },
  },
];
