/**
 * Clock faults: wall clock jumps and drift. Only one wall clock is wrong at a time, except in
 * five-node clusters. There, two clocks of a reachable majority of three may be ahead, which
 * advances cluster time by at most the smaller offset.
 */
import type { Cluster } from '../cluster.js';
import type { SimNode } from '../node/sim-node.js';
import type { Chance } from '../world/chance.js';
import type { Fault } from './fault.js';

export const RIGHT_WALL = 1_800_000_000_000;

/** Peers keep using a clock sample for this long (the cluster clock's staleness limit). */
const REMEMBERED_MS = 3_500;
const righted = new WeakMap<Cluster, number>();

function mayGoWrong(cluster: Cluster, chance: Chance): SimNode | null {
  const wrong = cluster.nodes.filter(({ hands }) => hands.wallOffset !== RIGHT_WALL);
  const lately = cluster.timeline.now - (righted.get(cluster) ?? -REMEMBERED_MS) < REMEMBERED_MS;
  return wrong.length > 0 || lately ? null : chance.pick(cluster.nodes);
}

function setRight(cluster: Cluster, nodes: readonly SimNode[]): void {
  for (const { hands } of nodes) hands.wallOffset = RIGHT_WALL;
  righted.set(cluster, cluster.timeline.now);
}

const LOOK_MS = 100;

/**
 * Tracks how far cluster time lags after a full outage. If one of the first two clocks sampled is
 * hours behind, the length of the outage is unknown and cluster time resumes from the last write.
 * Keys may expire that much later.
 */
export function watchOutages(cluster: Cluster): void {
  let wasKnown = false;
  const look = (): void => {
    const clocks = cluster.nodes.flatMap(({ up, running }) =>
      up && running?.host?.clusterClock.trusted === true ? [running.host.clusterClock] : [],
    );
    const isWrong = cluster.nodes.some(({ hands }) => hands.wallOffset < RIGHT_WALL);
    if (!wasKnown && isWrong) {
      const lags = clocks.map((clock) => cluster.timeline.now + RIGHT_WALL - clock.now());
      cluster.clocksLagMs = Math.max(cluster.clocksLagMs, ...lags);
    }
    wasKnown = clocks.length > 0;
    cluster.timeline.in(LOOK_MS, null, 'clock poll', look);
  };
  look();
}

export const CLOCK_FAULTS: readonly Fault[] = [
  {
    kind: 'wall clock jump',
    weight: 4,
    lasts: [500, 12_000],
    begin(cluster, chance) {
      const node = mayGoWrong(cluster, chance);
      if (node === null) return null;
      const jump = chance.pick([-7_200_000, -20_000, -900, 900, 20_000, 3_600_000]);
      cluster.timeline.say(`the wall clock of node ${node.id} jumps by ${jump} ms`);
      node.hands.wallOffset += jump;
      return () => setRight(cluster, [node]);
    },
  },
  {
    // The leader timestamps entries; neither it nor its successor may adopt the wrong time.
    kind: 'leader wall clock jump',
    weight: 3,
    focus: 'clocks',
    lasts: [400, 6_000],
    begin(cluster, chance) {
      const led = cluster.nodes.filter((node) =>
        [...(node.running?.host?.replicas.values() ?? [])].some(({ isLeader }) => isLeader),
      );
      if (led.length === 0 || mayGoWrong(cluster, chance) === null) return null;
      const node = chance.pick(led);
      const jump = chance.pick([2_500, 6_000, 20_000, 3_600_000]);
      cluster.timeline.say(`the wall clock of leader ${node.id} jumps by ${jump} ms`);
      node.hands.wallOffset += jump;
      const { host } = node.running ?? {};
      const after = chance.below(3) === 0 ? null : chance.between(50, 1_500);
      if (after !== null) {
        cluster.timeline.in(after, null, 'transfer', () => {
          if (node.running?.host !== host || !node.up || host == null) return;
          for (const [group, { isLeader }] of host.replicas) {
            if (isLeader) host.transferLeader(group, chance.pick(cluster.nodes).id);
          }
        });
      }
      return () => setRight(cluster, [node]);
    },
  },
  {
    kind: 'two of five wall clocks jump',
    weight: 3,
    focus: 'clocks',
    lasts: [500, 8_000],
    begin(cluster, chance) {
      if (cluster.nodes.length < 5 || mayGoWrong(cluster, chance) === null) return null;
      const first = chance.below(5);
      const second = (first + 1 + chance.below(4)) % 5;
      const jumps = [first, second].map((at) => {
        const jump = chance.pick([-7_200_000, -20_000, -2_000, 2_000, 20_000, 60_000]);
        const node = cluster.nodes[at];
        if (node !== undefined) node.hands.wallOffset += jump;
        cluster.timeline.say(`the wall clock of node ${at + 1} jumps by ${jump} ms`);
        return jump;
      });
      cluster.clocksLeadMs = Math.max(cluster.clocksLeadMs, Math.min(...jumps));
      return () => setRight(cluster, cluster.nodes);
    },
  },
  {
    // Expired keys must stay expired, and new keys must get their full TTL.
    kind: 'next leader has a lagging clock',
    weight: 3,
    focus: 'clocks',
    lasts: [400, 6_000],
    begin(cluster, chance) {
      const node = mayGoWrong(cluster, chance);
      if (node === null || !node.up) return null;
      node.hands.wallOffset -= 7_200_000;
      cluster.timeline.say(`the wall clock of node ${node.id} lags; transferring leadership to it`);
      for (const other of cluster.nodes) {
        const host = other.paused ? null : other.running?.host;
        if (host == null || other === node) continue;
        other.running?.process.later(0, 'transfer', () => {
          for (const [group, { isLeader }] of host.replicas)
            if (isLeader) host.transferLeader(group, node.id);
        });
      }
      return () => setRight(cluster, [node]);
    },
  },
  {
    kind: 'clock drift',
    weight: 3,
    lasts: [1_000, 15_000],
    begin(cluster, chance) {
      const node = chance.pick(cluster.nodes);
      const rate = chance.pick([0.96, 0.99, 1.01, 1.04]);
      const set = (to: number): void => {
        const process = node.running?.process;
        if (process?.alive) process.setRate(to);
        else node.hands.rate = to;
      };
      cluster.timeline.say(`the clock of node ${node.id} runs at ${rate}`);
      set(rate);
      return () => set(1);
    },
  },
];
