/**
 * Runs one seed: a fault phase, then healing, with all invariants checked throughout. A run with
 * too little activity also fails, since it proves nothing.
 */

import type { LongCommand } from '../../src/cluster/txn/long/long-commands.js';
import { discardInterpreters } from '../../src/kv/scripting/interpreter.js';
import type { BucketRange } from '../../src/shard/descriptor.js';
import { FeedFollower, followsFeed } from './archive/feed-follower.js';
import { Cluster } from './cluster.js';
import { buggify } from './faults/buggify.js';
import { trackClockLag } from './faults/clocks.js';
import { runLastingFault } from './faults/lasting.js';
import { rollBackAndReplaceDisk } from './faults/lost-disk.js';
import { Nemesis } from './faults/nemesis.js';
import { TriggerWatcher } from './faults/trigger-watcher.js';
import { AcknowledgedIsDurable } from './invariants/acknowledged-is-durable.js';
import { AtMostOnce } from './invariants/at-most-once.js';
import { AtomicCommit } from './invariants/atomic-commit.js';
import { AtomicReads } from './invariants/atomic-reads.js';
import { assertBalanced, BALANCE_TIMEOUT_MS, findImbalance } from './invariants/balance.js';
import { CleanStores, GC_TIMEOUT_MS } from './invariants/clean-stores.js';
import { ConnectionOrder } from './invariants/connection-order.js';
import { Deliveries } from './invariants/deliveries.js';
import { ElectionSafety } from './invariants/election-safety.js';
import { EqualDigests } from './invariants/equal-digests.js';
import { ExpectedErrors } from './invariants/expected-errors.js';
import { Expiry } from './invariants/expiry.js';
import { Indexes } from './invariants/indexes.js';
import type { Invariant } from './invariants/invariant.js';
import { LeaderCompleteness } from './invariants/leader-completeness.js';
import { Linearizability } from './invariants/linearizability.js';
import { LogMatching } from './invariants/log-matching.js';
import { LongCommands } from './invariants/long-commands.js';
import { Monotonicity } from './invariants/monotonicity.js';
import { NormalLatency } from './invariants/normal-latency.js';
import {
  assertConverged,
  convergenceProblem,
  ELECTION_TIMEOUTS,
  type Survivor,
} from './invariants/progress.js';
import { ReadLayers } from './invariants/read-layers.js';
import { ReadsAfterWatch } from './invariants/reads-after-watch.js';
import { Repair } from './invariants/repair.js';
import { Rewrites } from './invariants/rewrites.js';
import { Searches } from './invariants/searches.js';
import { SearchesAfterWrites } from './invariants/searches-after-writes.js';
import { SlotsOwnedOnce } from './invariants/slots-owned-once.js';
import { StateMachineSafety } from './invariants/state-machine-safety.js';
import { TemporaryKeys } from './invariants/temporary-keys.js';
import { Transactions } from './invariants/transactions.js';
import { Watches } from './invariants/watches.js';
import { LogMirror } from './node/log-mirror.js';
import { type Feature, planForSeed, seedKind } from './plan.js';
import { type Backup, BackupWorkload, stringOf } from './workload/backups.js';
import type { Outcome } from './workload/client.js';
import { GuardedReadWorkload, hasGuardedReads } from './workload/guarded-reads.js';
import { latin1 } from './workload/operation.js';
import { ORDERED_KEYS, PipelineWorkload } from './workload/pipelines.js';
import { QueueWorkload } from './workload/queues.js';
import { SearchWorkload } from './workload/searches.js';
import { TemporaryKeyWorkload } from './workload/temporary-keys.js';
import { WatchWorkload } from './workload/watchers.js';
import { Rng } from './world/rng.js';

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

/** A run that has not reached its minimum activity by this time fails. */
const MAX_FAULT_PHASE_MS = 150_000;
/** The faults of a swarm seed end early after this many events, which bounds its CPU time. */
const SWARM_EVENTS = 4_000;
const LAST_EVENTS = 60;
const POLL_MS = 250;
/** Minimum time the balancer runs without load. */
const QUIET_MS = 15_000;
/** A blocking pop whose call was dropped waits for three request timeouts. */
const BLOCKING_ATTEMPT_MS = 15_000;
/** A long command whose call was dropped keeps its locks for up to two request timeouts. */
const LONG_OPERATION_MS = 10_000;
const WATCH_CATCH_UP_MS = 15_000;
/** Lets a search client's last request time out, and the indexers finish. */
const INDEX_CATCH_UP_MS = 30_000;

export class Run {
  readonly mirror = new LogMirror();
  readonly linearizability = new Linearizability();
  readonly expiry = new Expiry();
  readonly cleanStores = new CleanStores();
  readonly atomicReads = new AtomicReads();
  readonly transactions = new Transactions();
  readonly atomicCommit = new AtomicCommit();
  readonly longCommands = new LongCommands();
  readonly rewrites = new Rewrites();
  readonly connectionOrder = new ConnectionOrder();
  readonly temporaryKeys = new TemporaryKeys();
  readonly deliveries = new Deliveries();
  readonly watches = new Watches();
  readonly readsAfterWatch = new ReadsAfterWatch();
  readonly slots = new SlotsOwnedOnce();
  readonly sessions = new AtMostOnce();
  readonly expectedErrors = new ExpectedErrors();
  readonly normalLatency = new NormalLatency();
  readonly repair = new Repair();
  readonly searches = new Searches(() => this.cluster);
  readonly searchesAfterWrites = new SearchesAfterWrites();
  readonly indexes = new Indexes(() => this.cluster, this.searches.history);
  /** Set if no intact copy of some group is left, so that the cluster cannot serve again. */
  isBeyondRepair = false;
  readonly acknowledged: AcknowledgedIsDurable;
  readonly invariants: readonly Invariant[];
  readonly triggerWatchers = {
    triggers: new TriggerWatcher(),
    snapshotTriggers: new TriggerWatcher(),
    removalTriggers: new TriggerWatcher(),
    gcTriggers: new TriggerWatcher(),
  };
  readonly cluster: Cluster;
  readonly nemesis: Nemesis;
  readonly watchers: WatchWorkload;
  readonly pipelines: PipelineWorkload;
  readonly queues: QueueWorkload;
  readonly guardedReads: GuardedReadWorkload;
  readonly temporaryKeyClients: TemporaryKeyWorkload;
  readonly searchClients: SearchWorkload;
  readonly seed: number;
  readonly feed: FeedFollower;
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
      new Monotonicity(),
      new EqualDigests(),
      new ReadLayers(),
      this.sessions,
      this.slots,
      this.linearizability,
      this.expiry,
      this.atomicReads,
      this.transactions,
      this.atomicCommit,
      this.rewrites,
      this.longCommands,
      this.connectionOrder,
      this.temporaryKeys,
      this.deliveries,
      this.watches,
      this.readsAfterWatch,
      this.cleanStores,
      this.expectedErrors,
      this.normalLatency,
      this.repair,
      ...(seedKind(seed) === 'search'
        ? [this.searches, this.searchesAfterWrites, this.indexes]
        : []),
    ];
    this.cluster = new Cluster({
      seed,
      plan: (rng) => planForSeed(seed, rng),
      // The durability check must see a restored log before the mirror resets to it.
      watchers: [
        this.acknowledged,
        this.mirror,
        ...this.invariants.slice(1),
        ...Object.values(this.triggerWatchers),
      ],
      onOutcome: (outcome) => this.#onOutcome(outcome),
    });
    this.cluster.trace.echo = echo;
    this.cluster.steps.active.add(this.longCommands.onStep);
    const backups = new BackupWorkload(this.cluster, new Rng(seed + 3).fork(), (backup) =>
      this.#onBackup(backup),
    );
    this.feed = new FeedFollower(this.cluster, new Rng(seed + 6).fork());
    const context = { ...this.triggerWatchers, backups };
    this.nemesis = new Nemesis(this.cluster, this.cluster.rng.fork(), context);
    this.watchers = new WatchWorkload(this.cluster, this.watches, new Rng(seed + 1).fork());
    this.guardedReads = new GuardedReadWorkload(
      this.cluster,
      this.readsAfterWatch,
      new Rng(seed + 8).fork(),
    );
    this.pipelines = new PipelineWorkload(
      this.cluster,
      this.connectionOrder,
      new Rng(seed + 2).fork(),
    );
    this.queues = new QueueWorkload(
      this.cluster,
      this.pipelines,
      this.deliveries,
      new Rng(seed + 4).fork(),
    );
    this.temporaryKeyClients = new TemporaryKeyWorkload(
      this.cluster,
      this.pipelines,
      this.temporaryKeys,
      new Rng(seed + 7).fork(),
    );
    this.searchClients = new SearchWorkload(
      this.cluster,
      this.searches,
      this.searchesAfterWrites,
      new Rng(seed + 9).fork(),
    );
  }

  #onDisk(node: number, bytes: Uint8Array): boolean {
    return this.cluster.nodes[node - 1]?.disk.holdsDurably(bytes, '.wal') === true;
  }

  #onOutcome(outcome: Outcome): void {
    if (outcome.result === 'ok') this.operations++;
    this.expectedErrors.onOutcome(outcome);
    this.linearizability.onOutcome(outcome);
    this.expiry.onOutcome(outcome);
    this.atomicReads.onOutcome(outcome);
    this.transactions.onOutcome(outcome);
    this.rewrites.onOutcome(outcome);
    this.acknowledged.onOutcome(outcome);
  }

  #onBackup(backup: Backup): void {
    this.atomicReads.onBackup(backup);
    this.rewrites.onBackup(backup);
    const bitmaps = ORDERED_KEYS.map((key) => latin1(stringOf(backup.keys.get(key))));
    this.connectionOrder.onRead(bitmaps.toReversed());
  }

  async runFaultPhase(): Promise<void> {
    const { cluster, nemesis } = this;
    const { swarm, lastingFault } = cluster.plan;
    if (cluster.plan.damage) for (const node of cluster.nodes) node.rebuildsStore = true;
    cluster.start();
    this.#startWorkloads();
    trackClockLag(cluster);
    if (lastingFault !== null) return runLastingFault(cluster, lastingFault, this.normalLatency);
    await cluster.run(cluster.plan.faultPhase.from);
    nemesis.start();
    const { diskLostAt, victim } = cluster.plan;
    // Use the corruption victim, since only one of three replicas may be lost permanently.
    if (diskLostAt !== null) {
      cluster.timeline.at(diskLostAt, null, 'a disk is lost', () =>
        rollBackAndReplaceDisk(cluster, victim, new Rng(this.seed + 5).fork()),
      );
    }
    if (swarm !== null) return this.#runSwarm(swarm);
    await cluster.run(cluster.plan.faultPhase.to);
    // Extend the phase if heavy faults left too little activity.
    const enough = (): boolean => this.#activityShortfall() === null;
    await cluster.run(MAX_FAULT_PHASE_MS, enough);
  }

  #startWorkloads(): void {
    const { swarm, search, limits } = this.cluster.plan;
    if (search) {
      this.indexes.start();
      this.searchClients.start();
      return;
    }
    if (swarm?.has('watcher') ?? true) this.watchers.start();
    if (swarm?.has('ordered pipelines') ?? true) this.pipelines.start();
    if (swarm?.has('queues')) this.queues.start();
    if (limits.length > 0) this.temporaryKeyClients.start();
    if (followsFeed(this.seed)) this.feed.start();
    if (hasGuardedReads(this.seed)) this.guardedReads.start();
  }

  async #runSwarm(features: ReadonlySet<Feature>): Promise<void> {
    const { cluster } = this;
    cluster.timeline.log(`features: ${[...features].join(', ')}`);
    for (const feature of features) cluster.coverage.hitKind('feature', feature);
    const stop = buggify(cluster, cluster.rng.fork());
    await cluster.run(cluster.plan.faultPhase.to, () => cluster.trace.events >= SWARM_EVENTS);
    stop();
  }

  get #completedOperations(): number {
    return this.operations + this.searchClients.operations;
  }

  #activityShortfall(): string | null {
    const { counts, total } = this.nemesis;
    const { minActivity } = this.cluster.plan;
    const operations = this.#completedOperations;
    if (operations < minActivity.operations) return `${operations} completed operations`;
    if (total < minActivity.faults) return `${total} faults`;
    return counts.size < minActivity.kinds ? `faults of ${counts.size} kinds` : null;
  }

  async healAndConverge(): Promise<void> {
    const { cluster, nemesis } = this;
    const { timeline } = cluster;
    timeline.log('healing');
    nemesis.heal();
    cluster.network.flushBacklogs();
    this.watchers.isHealing = true;
    this.pipelines.stop();
    this.queues.stop();
    this.guardedReads.stop();
    this.temporaryKeyClients.stop();
    this.searchClients.stop();
    this.feed.finish();
    for (const client of cluster.clients) client.stop();
    if (cluster.plan.damage) this.isBeyondRepair = !(await this.repair.wait(cluster));
    if (this.isBeyondRepair) return;
    const started = timeline.now;
    const { electionMs } = cluster.electionOptions;
    // Only a timeout ends a dropped call, because its connection stays open.
    const hasLostCall = cluster.coverage.get('network: call lost') > 0;
    const mayHaveLostPop =
      hasLostCall && cluster.plan.swarm?.has('blocking pops') && this.queues.busyCount > 0;
    const maybeStalled = hasLostCall ? this.#activeLongCommands() : [];
    const lostCallMs = Math.max(
      mayHaveLostPop ? BLOCKING_ATTEMPT_MS : 0,
      maybeStalled.length > 0 ? LONG_OPERATION_MS : 0,
    );
    const deadline = started + ELECTION_TIMEOUTS * electionMs + lostCallMs;
    const { expectedErrors } = this;
    let polledAt = 0;
    const converged = (): boolean => {
      if (timeline.now - polledAt < 50) return false;
      polledAt = timeline.now;
      const problem = this.#convergenceProblem();
      if (problem !== null) return false;
      if (expectedErrors.healed) return true;
      // A long command runs on after its client has given up, and would block the final operations.
      if (this.#activeLongCommands().some((each) => maybeStalled.includes(each))) return false;
      // Every group has a leader. Check that they serve by writing to each shard and reading every
      // key.
      expectedErrors.healed = true;
      const ranges = this.#ranges();
      for (const client of cluster.clients) client.finish(ranges);
      this.pipelines.read();
      this.queues.finish();
      return false;
    };
    await cluster.run(deadline, converged);
    if (cluster.violation !== null) return;
    cluster.guard(() =>
      assertConverged(
        expectedErrors.healed
          ? this.#convergenceProblem()
          : (this.#convergenceProblem() ?? 'the final operations never started'),
      ),
    );
    timeline.log(`healed in ${timeline.now - started} ms`);
  }

  /** Runs the final queries of a search seed, and waits until every index equals its data. */
  async awaitIndexes(): Promise<void> {
    const { cluster, searchClients, indexes } = this;
    const waitFor = async (findProblem: () => string | null): Promise<void> => {
      const deadline = cluster.timeline.now + INDEX_CATCH_UP_MS;
      while (cluster.violation === null) {
        const problem = findProblem();
        if (problem === null) return;
        if (cluster.timeline.now >= deadline) cluster.fail(indexes.name, problem);
        else await cluster.run(cluster.timeline.now + POLL_MS);
      }
    };
    const unanswered = () => (searchClients.isIdle ? null : 'a client is still waiting');
    await waitFor(unanswered);
    searchClients.finish();
    await waitFor(() => unanswered() ?? this.#convergenceProblem() ?? indexes.problem());
  }

  /** Waits for the watchers to receive every change so far, and checks what they received. */
  async awaitWatchers(): Promise<void> {
    const { cluster, watches } = this;
    const { sequence } = watches;
    const deadline = cluster.timeline.now + WATCH_CATCH_UP_MS;
    while (cluster.violation === null) {
      const problem = watches.problem(sequence);
      if (problem === null) return;
      if (cluster.timeline.now >= deadline) cluster.fail(watches.name, problem);
      else await cluster.run(cluster.timeline.now + POLL_MS);
    }
  }

  /** Waits for GC to remove all deleted data, and for the last locks to end. */
  async awaitGc(): Promise<void> {
    const { cluster, cleanStores, longCommands } = this;
    const { timeline } = cluster;
    const alive = cluster.nodes.filter(({ retired }) => retired === null);
    let polledAt = 0;
    const clean = (): boolean => {
      if (timeline.now - polledAt < POLL_MS) return false;
      polledAt = timeline.now;
      return (longCommands.problem(alive) ?? cleanStores.problem(alive)) === null;
    };
    await cluster.run(timeline.now + GC_TIMEOUT_MS, clean);
    const leftover = longCommands.problem(alive);
    if (leftover !== null) cluster.fail(longCommands.name, leftover);
    if (cluster.violation === null) cluster.guard(() => cleanStores.assertClean(alive));
  }

  /** Waits for the balancer to converge. Shards split under load may merge now. */
  async awaitBalance(): Promise<void> {
    const { cluster } = this;
    const { timeline, plan, nodes } = cluster;
    // The balancer keeps waiting for a permanently dead node, so it cannot converge.
    if (!plan.balanced || nodes.some(({ retired }) => retired !== null)) return;
    const deadline = timeline.now + BALANCE_TIMEOUT_MS;
    let polledAt = timeline.now + QUIET_MS;
    let problem: string | null = null;
    const isBalanced = (): boolean => {
      if (timeline.now - polledAt < POLL_MS) return false;
      polledAt = timeline.now;
      problem = findImbalance(this.#survivors()) ?? this.#convergenceProblem();
      return problem === null;
    };
    await cluster.run(deadline, isBalanced);
    if (cluster.violation === null) cluster.guard(() => assertBalanced(problem));
  }

  #survivors(): readonly Survivor[] {
    const alive = this.cluster.nodes.filter(({ retired }) => retired === null);
    return alive.map((node) => ({
      id: node.id,
      raftStore: node.serving ? (node.running?.raftStore ?? null) : null,
    }));
  }

  /** Bucket ranges of all shard replicas. */
  #ranges(): readonly BucketRange[] {
    const raftStores = this.cluster.nodes.map((node) => node.running?.raftStore);
    return raftStores.flatMap((raftStore) =>
      [...(raftStore?.replicas.values() ?? [])]
        .filter(({ group, stateMachine }) => group !== 0 && stateMachine !== null)
        .map(({ descriptor }) => descriptor.range),
    );
  }

  #activeLongCommands(): LongCommand[] {
    const { nodes } = this.cluster;
    return nodes.flatMap(({ running }) => [...(running?.longCommands?.active.values() ?? [])]);
  }

  #convergenceProblem(): string | null {
    const { cluster } = this;
    const survivors = this.#survivors();
    const busy = cluster.clients.filter((client) => client.busy).length + this.queues.busyCount;
    return (
      convergenceProblem(cluster.groups, survivors, busy, cluster.merged) ??
      this.nemesis.operator.convergenceProblem() ??
      cluster.placements.convergenceProblem(survivors.map(({ raftStore }) => raftStore))
    );
  }

  checkHistories(): void {
    const { cluster } = this;
    cluster.guard(() => {
      this.linearizability.check();
      this.expiry.check(cluster.clocksLeadMs, cluster.clocksLagMs);
      this.transactions.check();
      this.rewrites.check();
      this.deliveries.check();
      this.searches.check();
      this.searchesAfterWrites.check();
      this.slots.assertCovers(this.#ranges());
    });
    const shortfall = this.#activityShortfall();
    if (shortfall !== null) cluster.fail('minimum activity', `only ${shortfall}`);
  }

  result(): Result {
    const { cluster, nemesis } = this;
    const { violation, trace, timeline, coverage } = cluster;
    for (const { name, checks } of this.invariants) coverage.hit(`checked: ${name}`, checks);
    coverage.hit('transaction: committed', this.atomicCommit.commits);
    coverage.hit('transaction: committed in chunks', this.atomicCommit.longCommits);
    coverage.add(this.longCommands.coverage.counts);
    for (const { store } of cluster.nodes) {
      for (const [name, count] of Object.entries(store.counts)) {
        coverage.hit(`store: ${name}`, count);
      }
    }
    return {
      seed: this.seed,
      violation:
        violation === null ? null : { invariant: violation.invariant, message: violation.message },
      hash: trace.hash,
      events: trace.events,
      simulatedMs: timeline.now,
      operations: this.#completedOperations,
      faults: cluster.plan.lastingFault === null ? nemesis.total : 1,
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
  discardInterpreters();
  const run = new Run(seed, echo);
  await run.runFaultPhase();
  if (run.cluster.violation === null) await run.healAndConverge();
  if (run.isBeyondRepair) {
    run.cluster.guard(() => run.linearizability.check());
    return run.result();
  }
  if (run.cluster.violation === null) await run.awaitBalance();
  if (run.cluster.violation === null && run.cluster.plan.search) await run.awaitIndexes();
  if (run.cluster.violation === null) await run.awaitGc();
  if (run.cluster.violation === null) await run.awaitWatchers();
  if (run.cluster.violation === null) run.checkHistories();
  return run.result();
}
