/**
 * Runs one seed: a fault phase, then healing, with all invariants checked throughout. A run with
 * too little activity also fails, since it proves nothing.
 */
import type { BucketRange } from '../../src/common/shard/descriptor.js';
import { Cluster } from './cluster.js';
import { watchOutages } from './faults/clocks.js';
import { replaceDisk } from './faults/lost-disk.js';
import { Moments } from './faults/moments.js';
import { Nemesis } from './faults/nemesis.js';
import { AcknowledgedIsDurable } from './invariants/acknowledged-is-durable.js';
import { Answers } from './invariants/answers.js';
import { AtMostOnce } from './invariants/at-most-once.js';
import { BALANCED_MS, mustBeBalanced, uneven } from './invariants/balance.js';
import { CLEAN_UP_MS, CleanStores } from './invariants/clean-stores.js';
import { Deadlines } from './invariants/deadlines.js';
import { ElectionSafety } from './invariants/election-safety.js';
import { EqualDigests } from './invariants/equal-digests.js';
import type { Invariant } from './invariants/invariant.js';
import { LeaderCompleteness } from './invariants/leader-completeness.js';
import { Linearizability } from './invariants/linearizability.js';
import { LogMatching } from './invariants/log-matching.js';
import { NothingRegresses } from './invariants/nothing-regresses.js';
import {
  ELECTION_TIMEOUTS,
  missing,
  mustHaveProgressed,
  type Survivor,
} from './invariants/progress.js';
import { SlotsOwnedOnce } from './invariants/slots-owned-once.js';
import { StateMachineSafety } from './invariants/state-machine-safety.js';
import { Transactions } from './invariants/transactions.js';
import { WholeReads } from './invariants/whole-reads.js';
import type { Outcome } from './load/client.js';
import { LogMirror } from './node/log-mirror.js';
import { planOf } from './plan.js';

export interface Result {
  readonly seed: number;
  readonly violation: { readonly invariant: string; readonly message: string } | null;
  /** Hash of the whole trace. */
  readonly hash: string;
  readonly events: number;
  readonly simulatedMs: number;
  readonly operations: number;
  readonly faults: number;
  readonly faultKinds: number;
  readonly nodes: number;
  readonly coverage: readonly (readonly [string, number])[];
  readonly lastEvents: readonly string[];
}

/** Minimum activity for a run to count. */
const LEAST = { operations: 500, faults: 10, kinds: 3 } as const;
const FIRST_FAULT_MS = 1_500;
/** A run that has not reached `MIN_ACTIVITY` by this time fails. */
const LONGEST_MS = 150_000;
const LAST_EVENTS = 60;
const LOOK_MS = 250;
/** Minimum time the balancer runs without load. */
const QUIET_MS = 15_000;

export class Run {
  readonly mirror = new LogMirror();
  readonly linearizability = new Linearizability();
  readonly deadlines = new Deadlines();
  readonly cleanStores = new CleanStores();
  readonly wholeReads = new WholeReads();
  readonly transactions = new Transactions();
  readonly slots = new SlotsOwnedOnce();
  readonly sessions = new AtMostOnce();
  readonly answers = new Answers();
  readonly acknowledged: AcknowledgedIsDurable;
  readonly invariants: readonly Invariant[];
  readonly moments = {
    triggers: new Moments(),
    snapshotTriggers: new Moments(),
    removalTriggers: new Moments(),
    gcTriggers: new Moments(),
  };
  readonly cluster: Cluster;
  readonly nemesis: Nemesis;
  readonly seed: number;
  operations = 0;

  constructor(seed: number, echo: ((line: string) => void) | null) {
    this.seed = seed;
    this.acknowledged = new AcknowledgedIsDurable({
      mirror: this.mirror,
      onDisk: (node, bytes) => this.#onDisk(node, bytes),
    });
    this.invariants = [
      this.acknowledged,
      new ElectionSafety(),
      new LogMatching(this.mirror),
      new LeaderCompleteness(this.mirror),
      new StateMachineSafety(),
      new NothingRegresses(),
      new EqualDigests(),
      this.sessions,
      this.slots,
      this.linearizability,
      this.deadlines,
      this.wholeReads,
      this.transactions,
      this.cleanStores,
      this.answers,
    ];
    this.cluster = new Cluster({
      seed,
      plan: (chance) => planOf(seed, chance),
      // The durability check must see a restored log before the mirror resets to it.
      watchers: [
        this.acknowledged,
        this.mirror,
        ...this.invariants.slice(1),
        ...Object.values(this.moments),
      ],
      onOutcome: (outcome) => this.#onOutcome(outcome),
    });
    this.cluster.trace.echo = echo;
    this.nemesis = new Nemesis(this.cluster, this.cluster.chance.fork(), this.moments);
  }

  #onDisk(node: number, bytes: Uint8Array): boolean {
    return this.cluster.nodes[node - 1]?.disk.holdsDurably(bytes, '.wal') === true;
  }

  #onOutcome(outcome: Outcome): void {
    if (outcome.result === 'ok') this.operations++;
    this.answers.onOutcome(outcome);
    this.linearizability.onOutcome(outcome);
    this.deadlines.onOutcome(outcome);
    this.wholeReads.onOutcome(outcome);
    this.transactions.onOutcome(outcome);
    this.acknowledged.onOutcome(outcome);
  }

  async faulty(): Promise<void> {
    const { cluster, nemesis } = this;
    cluster.start();
    watchOutages(cluster);
    await cluster.run(FIRST_FAULT_MS);
    nemesis.start();
    const { diskLostAt, victim } = cluster.plan;
    // Use the corruption victim, since only one of three replicas may be lost permanently.
    if (diskLostAt !== null) {
      cluster.timeline.at(diskLostAt, null, 'a disk is lost', () => replaceDisk(cluster, victim));
    }
    await cluster.run(cluster.plan.faultyMs);
    // Extend the phase if heavy faults left too little activity.
    const enough = (): boolean => this.#tooLittle() === null;
    await cluster.run(LONGEST_MS, enough);
  }

  #tooLittle(): string | null {
    const { counts, total } = this.nemesis;
    if (this.operations < LEAST.operations) return `${this.operations} completed operations`;
    if (total < LEAST.faults) return `${total} faults`;
    return counts.size < LEAST.kinds ? `faults of ${counts.size} kinds` : null;
  }

  async healed(): Promise<void> {
    const { cluster, nemesis } = this;
    const { timeline } = cluster;
    timeline.say('healing');
    nemesis.heal();
    for (const client of cluster.clients) client.stop();
    const started = timeline.now;
    const { electionMs } = cluster.electionOptions;
    const until = started + ELECTION_TIMEOUTS * electionMs;
    const { answers } = this;
    let looked = 0;
    const rested = (): boolean => {
      if (timeline.now - looked < 50) return false;
      looked = timeline.now;
      const what = this.#missing();
      if (what !== null) return false;
      if (answers.healed) return true;
      // Every group has a leader. Check that they serve by writing to each shard and reading every
      // key.
      answers.healed = true;
      const ranges = this.#ranges();
      for (const client of cluster.clients) client.finish(ranges);
      return false;
    };
    await cluster.run(until, rested);
    if (cluster.violation !== null) return;
    cluster.guard(() =>
      mustHaveProgressed(
        answers.healed
          ? this.#missing()
          : (this.#missing() ?? 'the final operations never started'),
      ),
    );
    timeline.say(`healed in ${timeline.now - started} ms`);
  }

  /** Waits for GC to remove all deleted data. */
  async cleaned(): Promise<void> {
    const { cluster, cleanStores } = this;
    const { timeline } = cluster;
    const alive = cluster.nodes.filter(({ retired }) => retired === null);
    let looked = 0;
    const clean = (): boolean => {
      if (timeline.now - looked < LOOK_MS) return false;
      looked = timeline.now;
      return cleanStores.problem(alive) === null;
    };
    await cluster.run(timeline.now + CLEAN_UP_MS, clean);
    if (cluster.violation === null) cluster.guard(() => cleanStores.mustBeClean(alive));
  }

  /** Waits for the balancer to converge. Shards split under load may merge now. */
  async balanced(): Promise<void> {
    const { cluster } = this;
    const { timeline, plan, nodes } = cluster;
    // The balancer keeps waiting for a permanently dead node, so it cannot converge.
    if (!plan.balanced || nodes.some(({ retired }) => retired !== null)) return;
    const until = timeline.now + BALANCED_MS;
    let looked = timeline.now + QUIET_MS;
    let what: string | null = null;
    const even = (): boolean => {
      if (timeline.now - looked < LOOK_MS) return false;
      looked = timeline.now;
      what = uneven(this.#survivors()) ?? this.#missing();
      return what === null;
    };
    await cluster.run(until, even);
    if (cluster.violation === null) cluster.guard(() => mustBeBalanced(what));
  }

  #survivors(): readonly Survivor[] {
    const alive = this.cluster.nodes.filter(({ retired }) => retired === null);
    return alive.map((node) => ({
      id: node.id,
      host: node.serving ? (node.running?.host ?? null) : null,
    }));
  }

  /** Bucket ranges of all shard replicas. */
  #ranges(): readonly BucketRange[] {
    const hosts = this.cluster.nodes.map((node) => node.running?.host);
    return hosts.flatMap((host) =>
      [...(host?.replicas.values() ?? [])]
        .filter(({ group, machine }) => group !== 0 && machine !== null)
        .map(({ descriptor }) => descriptor.range),
    );
  }

  #missing(): string | null {
    const { cluster } = this;
    const survivors = this.#survivors();
    const busy = cluster.clients.filter((client) => client.busy).length;
    return (
      missing(cluster.groups, survivors, busy, cluster.merged) ??
      this.nemesis.operator.missing() ??
      cluster.wishes.missing(survivors.map(({ host }) => host))
    );
  }

  judge(): void {
    const { cluster } = this;
    cluster.guard(() => {
      this.linearizability.check();
      this.deadlines.check(cluster.clocksLeadMs, cluster.clocksLagMs);
      this.transactions.check();
      this.slots.mustCover(this.#ranges());
    });
    const little = this.#tooLittle();
    if (little !== null) cluster.fail('minimum activity', `only ${little}`);
  }

  result(): Result {
    const { cluster, nemesis } = this;
    const { violation, trace, timeline, coverage } = cluster;
    coverage.hit('session: request deduplicated', this.sessions.copies);
    for (const { name, checks } of this.invariants) coverage.hit(`checked: ${name}`, checks);
    for (const { store } of cluster.nodes) {
      for (const [what, count] of Object.entries(store.counts)) {
        coverage.hit(`store: ${what}`, count);
      }
    }
    return {
      seed: this.seed,
      violation:
        violation === null ? null : { invariant: violation.invariant, message: violation.message },
      hash: trace.hash,
      events: trace.events,
      simulatedMs: timeline.now,
      operations: this.operations,
      faults: nemesis.total,
      faultKinds: nemesis.counts.size,
      nodes: cluster.plan.nodes,
      coverage: [...coverage.counts].filter(([, count]) => count > 0),
      lastEvents: trace.last(LAST_EVENTS),
    };
  }
}

/** Runs one seed; `echo` gets every line of its trace. */
export async function runSeed(
  seed: number,
  echo: ((line: string) => void) | null = null,
): Promise<Result> {
  const run = new Run(seed, echo);
  await run.faulty();
  if (run.cluster.violation === null) await run.healed();
  if (run.cluster.violation === null) await run.balanced();
  if (run.cluster.violation === null) await run.cleaned();
  if (run.cluster.violation === null) run.judge();
  return run.result();
}
