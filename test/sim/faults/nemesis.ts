/**
 * Injects faults at random times during a run's fault phase, then heals them. The enabled kinds and
 * their frequency are chosen once per seed.
 */

import type { Cluster } from '../cluster.js';
import type { Focus } from '../plan.js';
import type { Rng } from '../world/rng.js';
import { CLOCK_FAULTS } from './clocks.js';
import { CORRUPTION_FAULTS } from './corruption.js';
import { DAMAGE_FAULTS } from './damage.js';
import { DISK_FAULTS } from './disks.js';
import type { Fault, FaultContext } from './fault.js';
import { INDEX_FAULTS } from './indexes.js';
import { LEASE_FAULTS } from './leases.js';
import { MEMBER_FAULTS } from './membership.js';
import { MERGE_FAULTS } from './merges.js';
import { MOVE_FAULTS } from './moves.js';
import { NETWORK_FAULTS } from './network.js';
import { Operator } from './operator.js';
import { PROCESS_FAULTS } from './processes.js';
import { SNAPSHOT_FAULTS } from './snapshots.js';
import { SPLIT_FAULTS } from './splits.js';
import { STEP_FAULTS } from './steps.js';
import { TRIGGERED_FAULTS } from './triggered.js';

export const ALL_FAULTS: readonly Fault[] = [
  ...PROCESS_FAULTS,
  ...NETWORK_FAULTS,
  ...DISK_FAULTS,
  ...CLOCK_FAULTS,
  ...LEASE_FAULTS,
  ...CORRUPTION_FAULTS,
  ...SNAPSHOT_FAULTS,
  ...SPLIT_FAULTS,
  ...MERGE_FAULTS,
  ...MEMBER_FAULTS,
  ...MOVE_FAULTS,
  ...TRIGGERED_FAULTS,
  ...STEP_FAULTS,
];

/** Fits a fault into a short run. Some still outlast a lease. */
const shorten =
  (weightFactor: number) =>
  ({ durationMs: [min, max], ...fault }: Fault): Fault => ({
    ...fault,
    weight: weightFactor * fault.weight,
    durationMs: [min / 4, max / 4],
  });

/** The faults of the seeds that are focused on commits. Most hit a commit step. */
export const COMMIT_FAULTS: readonly Fault[] = [
  ...STEP_FAULTS.map(shorten(8)),
  ...[...PROCESS_FAULTS, ...NETWORK_FAULTS, ...SPLIT_FAULTS, ...MERGE_FAULTS, ...MOVE_FAULTS].map(
    shorten(1),
  ),
];

/** The faults that damage seeds mix with their own. */
const DAMAGE_COMPANIONS = [
  PROCESS_FAULTS,
  NETWORK_FAULTS,
  SPLIT_FAULTS,
  MERGE_FAULTS,
  MEMBER_FAULTS,
  MOVE_FAULTS,
].flat();

/** The faults of search seeds. Their checks of expiry need sound clocks. */
export const SEARCH_FAULTS: readonly Fault[] = [
  ...INDEX_FAULTS,
  ...[...SPLIT_FAULTS, ...MERGE_FAULTS, ...MOVE_FAULTS, ...STEP_FAULTS].map(shorten(3)),
  ...[PROCESS_FAULTS, NETWORK_FAULTS, DISK_FAULTS, MEMBER_FAULTS].flat().map(shorten(1)),
  ...SNAPSHOT_FAULTS,
  ...TRIGGERED_FAULTS,
];
const STORE_CORRUPTION = CORRUPTION_FAULTS.filter(({ kind }) => kind !== 'corrupt WAL segment');

/** Minimum number of fault kinds enabled per seed. */
const MIN_KINDS = 5;

export class Nemesis {
  readonly #cluster: Cluster;
  readonly #rng: Rng;
  readonly #faults: readonly Fault[];
  readonly #meanMs: number;
  readonly #running = new Map<Fault, () => void>();
  readonly counts = new Map<string, number>();
  readonly operator: Operator;
  readonly #context: FaultContext;
  #healed = false;
  /** Completed operations when the last fault was due. */
  #operations = 0;

  constructor(cluster: Cluster, rng: Rng, context: Omit<FaultContext, 'operator'>) {
    this.#cluster = cluster;
    this.#rng = rng;
    const { focus, swarm, lastingFault, search } = cluster.plan;
    if (lastingFault !== null) this.#faults = [];
    else if (search)
      this.#faults = [
        ...INDEX_FAULTS,
        ...rng.subset(SEARCH_FAULTS.slice(INDEX_FAULTS.length), 300 + rng.below(600)),
        ...(search.damagesStore ? STORE_CORRUPTION.map(shorten(8)) : []),
      ];
    else if (cluster.plan.damage)
      this.#faults = [...DAMAGE_FAULTS, ...rng.subset(DAMAGE_COMPANIONS, 300)];
    else if (swarm !== null)
      this.#faults = swarm.has('nemesis') ? rng.subset(COMMIT_FAULTS, 200) : [];
    else this.#faults = focus === 'commits' ? COMMIT_FAULTS : chooseFaults(rng, focus);
    this.#meanMs = focus === 'commits' ? rng.between(80, 200) : rng.between(500, 2_500);
    if (cluster.plan.damage) this.#meanMs /= 2;
    if (search) this.#meanMs /= 3;
    this.operator = new Operator(cluster, rng.fork());
    this.#context = { ...context, operator: this.operator };
    const corrupts = this.#faults.some(({ kind }) =>
      CORRUPTION_FAULTS.some((fault) => fault.kind === kind),
    );
    if (corrupts) this.operator.victim = cluster.plan.victim + 1;
    cluster.timeline.log(`faults: ${this.#faults.map(({ kind }) => kind).join(', ')}`);
  }

  get total(): number {
    return [...this.counts.values()].reduce((sum, count) => sum + count, 0);
  }

  start(): void {
    if (this.#faults.length > 0) this.#scheduleNext();
  }

  #scheduleNext(): void {
    const wait = this.#rng.between(0, 2 * this.#meanMs);
    this.#cluster.timeline.after(wait, null, 'nemesis', () => {
      if (this.#healed) return;
      if (!this.#isPausing()) this.#injectOne();
      this.#scheduleNext();
    });
  }

  /**
   * Dense faults could keep a cluster down, and then would hit no commit. Most of them therefore wait
   * until clients have made progress, and they end early if the run only lacks operations.
   */
  #isPausing(): boolean {
    const { plan, coverage, timeline } = this.#cluster;
    if (plan.focus !== 'commits') return false;
    const { faults, kinds } = plan.minActivity;
    if (timeline.now > plan.faultPhase.to && this.total >= faults && this.counts.size >= kinds)
      return true;
    const before = this.#operations;
    this.#operations = coverage.get('outcome: ok');
    return this.#operations === before && this.#rng.below(3) > 0;
  }

  #injectOne(): void {
    const fault = this.#pick();
    // One fault per kind at a time; otherwise healing the first would also heal the second.
    if (this.#running.has(fault)) return;
    const undo = fault.inject(this.#cluster, this.#rng, this.#context);
    if (undo === null) return;
    this.counts.set(fault.kind, (this.counts.get(fault.kind) ?? 0) + 1);
    this.#cluster.coverage.hit(`fault: ${fault.kind}`);
    const end = (): void => {
      if (this.#running.get(fault) !== end) return;
      this.#running.delete(fault);
      undo();
    };
    this.#running.set(fault, end);
    const [minMs, maxMs] = fault.durationMs;
    this.#cluster.timeline.after(this.#rng.between(minMs, maxMs), null, 'fault ends', end);
  }

  #pick(): Fault {
    const total = this.#faults.reduce((sum, { weight }) => sum + weight, 0);
    let roll = this.#rng.below(total);
    for (const fault of this.#faults) {
      roll -= fault.weight;
      if (roll < 0) return fault;
    }
    return this.#faults[0] as Fault;
  }

  /** Heals all faults and stops injecting new ones. */
  heal(): void {
    this.#healed = true;
    for (const end of [...this.#running.values()]) end();
    for (const node of this.#cluster.nodes) {
      node.supervised = true;
      node.revive();
    }
  }
}

function chooseFaults(rng: Rng, focus: Focus | null): readonly Fault[] {
  const enableRate = 250 + rng.below(700);
  const isFocus = (fault: Fault): boolean => focus !== null && fault.focus === focus;
  const chosen = ALL_FAULTS.filter((fault) => rng.permille(enableRate) || isFocus(fault));
  for (let at = rng.below(ALL_FAULTS.length); chosen.length < MIN_KINDS; at++) {
    const fault = ALL_FAULTS[at % ALL_FAULTS.length] as Fault;
    if (!chosen.includes(fault)) chosen.push(fault);
  }
  // Scale the weights so that at least half of the injected faults match the focus.
  const sum = (faults: readonly Fault[]): number =>
    faults.reduce((total, { weight }) => total + weight, 0);
  const focused = chosen.filter(isFocus);
  if (focused.length === 0) return chosen;
  const factor = Math.max(1, Math.ceil((sum(chosen) - sum(focused)) / sum(focused)));
  return chosen.map((fault) =>
    isFocus(fault) ? { ...fault, weight: factor * fault.weight } : fault,
  );
}
