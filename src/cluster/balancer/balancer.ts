/**
 * The balancer loop. The metadata leader periodically collects statistics, runs the planner and
 * starts the next steps: leader transfers, and one replica change at a time as an ordinary job. It
 * keeps no essential state, so a new leader simply continues.
 */

import type { BalanceAction, BalanceStatus, BalanceStep } from '../../api/balance.js';
import { must } from '../../common/assert.js';
import { type PeriodicTask, repeat, sleep } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/time.js';
import { META_GROUP, type NodeId, nodeId, shardId } from '../../shard/ids.js';
import { SLOTS_PER_BUCKET } from '../../shard/slot.js';
import type { ClusterContext } from '../context.js';
import { findShard, isFinished } from '../metadata/cluster-metadata.js';
import type { MetaCommand } from '../metadata/commands.js';
import { readLatestMetadata } from '../metadata/linearizable-read.js';
import { currentPlacement, replaceNode } from '../metadata/shards.js';
import { collectReports } from '../status/collect-reports.js';
import { availableDataBytes, incomingSnapshotBytes, type NodeReport } from '../status/reports.js';
import {
  balancerRequestId,
  type ClusterView,
  isAutomaticJob,
  type NodeView,
  PlannerIndex,
  type ShardStats,
} from './cluster-view.js';
import { explainLeaders } from './explain-leaders.js';
import { preferredLeaderNode } from './leader-loads.js';
import { LEADER_REASONS, nextLeaderTransfers, toPreference } from './leaders.js';
import { mergeCandidates, mergeDelayMs, nextMerges } from './merges.js';
import { MOVE_REASONS, replaceLostVoter, replacementSuffix } from './placement.js';
import { nextPlacementSteps, planAll } from './plan.js';
import { forecastSplits, simulateSteps } from './simulate.js';
import { SPLIT_REASONS } from './splits.js';

const TIMEOUT_MS = 2_000;
/** Rounds run this many times more often while there is work. */
const BUSY_SPEEDUP = 5;
const MAX_LEADER_CHANGES_PER_ROUND = 64;
/**
 * Number of `balanceMs` intervals for which the workload must call for a transfer or split before it
 * starts. A brief spike then moves nothing, and the effect of earlier transfers has been measured.
 */
const WORKLOAD_DELAY_INTERVALS = 2;
/** For this long after a step, rates may predate it. Even `rkv balance` must not split again on those. */
const STALE_RATES_MS = 5_000;

export class Balancer {
  readonly #cluster: ClusterContext;
  /** Moving average per shard, so that a brief spike moves nothing. */
  readonly #smoothedLoads = new Map<number, number>();
  /** When each boundary became a merge candidate, so that a brief lull merges nothing. */
  #mergeableSince = new Map<number, MonoMs>();
  /** The last time at which the workload called for no step, or its steps were started. */
  #settledAt: MonoMs;
  #lastStepAt = -Infinity;
  /** While a split for load runs: the measurements that caused it, divided among the new shards. */
  #splitForecast: ClusterView | null = null;
  #task: PeriodicTask | undefined;
  #warnedZone: string | null = null;

  constructor(cluster: ClusterContext) {
    this.#cluster = cluster;
    this.#settledAt = cluster.clock.monotonic();
  }

  /** Call again when `balanceMs` changes. */
  start(): void {
    this.stop();
    const { clock, options } = this.#cluster;
    if (options.balanceMs > 0) this.#task = repeat(clock, () => this.#round(), options.balanceMs);
  }

  stop(): void {
    this.#task?.stop();
  }

  async #round(): Promise<number> {
    const { raftStore, meta, node, errors, clock, options } = this.#cluster;
    let busy = false;
    const isLeader = raftStore.leaders.get(META_GROUP) === node;
    if (!isLeader || !meta.metadata.balancing) {
      this.#smoothedLoads.clear();
      this.#mergeableSince.clear();
      this.#splitForecast = null;
      this.#settledAt = clock.monotonic();
      // Rates cover the time since the previous report, and `rkv status` needs recent ones.
      if (isLeader)
        await collectReports(this.#cluster, TIMEOUT_MS).catch((error) =>
          errors.tolerate('cannot collect the reports of the nodes', error),
        );
    } else {
      try {
        this.#warnOfUnknownZone();
        // The transfers get a full interval before any replica is copied.
        if (await this.#spreadAfterSplit()) return options.balanceMs;
        const view = this.#smoothLoads(await this.#collectView(TIMEOUT_MS));
        const mergeableBoundaries = this.#mergeableBoundaries(view);
        const unsettledMs = clock.monotonic() - this.#settledAt;
        const mayFollowWorkload = unsettledMs >= WORKLOAD_DELAY_INTERVALS * options.balanceMs;
        const started = await this.#startSteps({ ...view, mergeableBoundaries }, mayFollowWorkload);
        const splits = started.filter(({ why }) => why === SPLIT_REASONS.load);
        if (splits.length > 0) this.#splitForecast = forecastSplits(view, splits);
        busy = started.length > 0 || this.#activeJobs().length > 0;
      } catch (error) {
        // For example, the metadata group lost its leader. The next round retries.
        errors.tolerate('balancer round failed', error);
      }
    }
    return busy ? options.balanceMs / BUSY_SPEEDUP : options.balanceMs;
  }

  /**
   * Spreads the leaders of a finished split for load without waiting for new measurements. A saturated
   * node that led all parts, and also sent their snapshots, would slow down until requests time out.
   *
   * @returns Whether such a split had finished.
   */
  async #spreadAfterSplit(): Promise<boolean> {
    if (this.#splitForecast === null || this.#activeJobs().length > 0) return false;
    const view = { ...this.#splitForecast, metadata: this.#cluster.meta.metadata };
    this.#splitForecast = null;
    for (const [id, { load }] of view.shards) this.#smoothedLoads.set(id, load);
    const { steps } = await this.#planTransfers(view, true);
    await this.#proposeSteps(view, steps);
    this.#settledAt = this.#cluster.clock.monotonic();
    return true;
  }

  /** A node's own `leaderZone` cannot be refused at startup, because that zone's nodes may join later. */
  #warnOfUnknownZone(): void {
    const { meta, logger, options } = this.#cluster;
    const { leaderZone } = options;
    if (leaderZone === null || leaderZone === this.#warnedZone) return;
    // A node's labels are unknown until it has registered its disk.
    if (
      meta.metadata.nodes.some(
        ({ diskId, labels }) => diskId === null || labels.zone === leaderZone,
      )
    )
      return;
    this.#warnedZone = leaderZone;
    logger.warn({ leaderZone }, 'leaderZone has no effect: no node has this zone label');
  }

  async handleRequest(action: BalanceAction, timeoutMs: number): Promise<BalanceStatus> {
    if (action === 'pause' || action === 'resume') {
      const on = action === 'resume';
      await this.#propose({ op: 'set-balancing', on }, timeoutMs);
      return { paused: !on, steps: [], jobs: this.#activeJobs(), leaving: [], nodes: [] };
    }
    // A node that is cut off from the quorum would find nothing to do, and report success.
    if (action === 'run') await readLatestMetadata(this.#cluster, timeoutMs / 2);
    const view = await this.#collectView(timeoutMs / 2);
    const steps = action === 'plan' ? await this.#plan(view) : await this.#startSteps(view, true);
    const paused = !this.#cluster.meta.metadata.balancing;
    const nodes = explainLeaders(view);
    const leaving = this.#pendingTransfers(view);
    return { paused, steps, jobs: this.#activeJobs(), leaving, nodes };
  }

  async #plan(view: ClusterView): Promise<readonly BalanceStep[]> {
    const plan: BalanceStep[] = [];
    for (const step of planAll(view)) {
      plan.push(step);
      // Yield to client requests.
      await sleep(this.#cluster.clock, 0);
    }
    return plan;
  }

  async #collectView(timeoutMs: number): Promise<ClusterView> {
    const { meta, options } = this.#cluster;
    const reports = await collectReports(this.#cluster, timeoutMs);
    const { metadata } = meta;
    return {
      metadata,
      nodes: new Map(metadata.nodes.map(({ id }) => [id, this.#nodeView(nodeId(id), reports)])),
      shards: aggregateShardStats(reports),
      policy: options,
      // Operator-requested runs skip the merge delay.
      mergeableBoundaries: null,
    };
  }

  #nodeView(node: NodeId, reports: ReadonlyMap<NodeId, NodeReport>): NodeView {
    const report = reports.get(node);
    if (report !== undefined) {
      return {
        state: 'up',
        availableBytes: availableDataBytes(report, reports.values()),
        incomingBytes: incomingSnapshotBytes(node, reports.values()),
        logFillPerSecond: report.logFillPerSecond,
        load: report.load,
        isSlow: report.node.slow !== undefined,
      };
    }
    const lost = this.#cluster.raftStore.heartbeats.isDead(node);
    return { state: lost ? 'lost' : 'unreachable', availableBytes: null };
  }

  #smoothLoads(view: ClusterView): ClusterView {
    const shards = new Map<number, ShardStats>();
    for (const [id, stats] of view.shards) {
      const load = Math.round(((this.#smoothedLoads.get(id) ?? 0) + stats.load) / 2);
      this.#smoothedLoads.set(id, load);
      shards.set(id, { ...stats, load });
    }
    return { ...view, shards };
  }

  /** Boundaries that have been merge candidates in every round for their `mergeDelayMs`. */
  #mergeableBoundaries(view: ClusterView): ReadonlySet<number> {
    const now = this.#cluster.clock.monotonic();
    const since = (at: number): MonoMs => this.#mergeableSince.get(at) ?? now;
    const candidates = mergeCandidates(view).map(({ boundary }) => boundary);
    this.#mergeableSince = new Map(candidates.map((at) => [at, since(at)]));
    return new Set(candidates.filter((at) => now - since(at) >= mergeDelayMs(view, at)));
  }

  /**
   * Starts the next steps that are not blocked by a running job, and returns them.
   *
   * @param mayFollowWorkload - If false, leaders move only for drains and the leader zone, and no
   *   shard splits for load.
   */
  async #startSteps(
    view: ClusterView,
    mayFollowWorkload: boolean,
  ): Promise<readonly BalanceStep[]> {
    const now = this.#cluster.clock.monotonic();
    const hasJobs = this.#activeJobs().length > 0;
    if (hasJobs) this.#lastStepAt = now;
    // A job that finished while the view was being collected still needs `#spreadAfterSplit`.
    const moves =
      hasJobs || this.#splitForecast !== null ? replaceLostVoter(view) : nextPlacementSteps(view);
    const maySplitForLoad = mayFollowWorkload && now - this.#lastStepAt >= STALE_RATES_MS;
    const isSplitDelayed = !maySplitForLoad && moves[0]?.why === SPLIT_REASONS.load;
    const transfers = await this.#planTransfers(view, mayFollowWorkload);
    const started = await this.#proposeSteps(view, [
      ...(isSplitDelayed ? [] : moves),
      ...transfers.steps,
    ]);
    if (!transfers.isDelayed && !isSplitDelayed) this.#settledAt = this.#cluster.clock.monotonic();
    if (started.length > 0 || this.#activeJobs().length > 0) return started;
    return this.#proposeSteps(view, nextMerges(view));
  }

  /** Returns the steps that changed the metadata. */
  async #proposeSteps(view: ClusterView, steps: readonly BalanceStep[]): Promise<BalanceStep[]> {
    const started: BalanceStep[] = [];
    for (const step of steps) {
      if (!(await this.#propose(toCommand(view, step), TIMEOUT_MS))) continue;
      started.push(step);
      this.#lastStepAt = this.#cluster.clock.monotonic();
      this.#cluster.logger.info({ ...step }, 'balancing');
    }
    return started;
  }

  /** Plans one round's transfers. `isDelayed` means that further ones wait for `mayFollowWorkload`. */
  async #planTransfers(view: ClusterView, mayFollowWorkload: boolean) {
    const steps: BalanceStep[] = [];
    for (let current = view; steps.length < MAX_LEADER_CHANGES_PER_ROUND;) {
      const next = nextLeaderTransfers(current);
      const isDelayed = !mayFollowWorkload && next.some(({ why }) => why !== LEADER_REASONS.place);
      if (next.length === 0 || isDelayed) return { steps, isDelayed };
      steps.push(...next);
      current = simulateSteps(current, next);
      // Yield to client requests.
      await sleep(this.#cluster.clock, 0);
    }
    return { steps, isDelayed: false };
  }

  /** Returns whether the command changed the metadata. */
  async #propose(command: MetaCommand, timeoutMs: number): Promise<boolean> {
    const reply = await this.#cluster.metaClient.propose(command, timeoutMs);
    if (reply.ok) return reply.changed;
    // The plan is stale. The next round plans again.
    if (reply.code === 'CONFLICT' || reply.code === 'NOT_FOUND') return false;
    throw new RkvError(reply.code, reply.message);
  }

  #activeJobs(): readonly number[] {
    const { jobs } = this.#cluster.meta.metadata;
    return jobs.filter((job) => isAutomaticJob(job) && !isFinished(job)).map(({ id }) => id);
  }

  /** Shards whose leader is about to move to the preferred node. */
  #pendingTransfers(view: ClusterView): readonly number[] {
    const index = new PlannerIndex(view);
    const { leaders } = this.#cluster.raftStore;
    return view.metadata.shards
      .filter((shard) => {
        const preferred = preferredLeaderNode(shard);
        if (preferred === null || !index.acceptsLeadership(preferred)) return false;
        return leaders.get(shardId(shard.id)) !== preferred;
      })
      .map(({ id }) => id);
  }
}

/** Distinguishes a job from others that are planned for the same state of its shard. */
function requestSuffix(step: BalanceStep): string {
  if (step.do === 'split') return `@${step.at}`;
  return step.do === 'move' && step.why === MOVE_REASONS.lost ? replacementSuffix(step.from) : '';
}

function toCommand({ metadata }: ClusterView, step: BalanceStep): MetaCommand {
  const { shard: id } = step;
  if (step.do === 'lead') {
    return { op: 'set-preferred-leader', shard: id, preference: toPreference(step) };
  }
  const shard = must(findShard(metadata, id), 'shard of a step');
  const request = balancerRequestId(metadata, shard) + requestSuffix(step);
  if (step.do === 'split') {
    const isForLoad = step.why === SPLIT_REASONS.load;
    const args = { shard: id, at: step.at / SLOTS_PER_BUCKET, into: 2, isForLoad };
    return { op: 'start-job', request, plan: { kind: 'split', args } };
  }
  if (step.do === 'merge') {
    const args = { target: step.into, source: id };
    return { op: 'start-job', request, plan: { kind: 'merge', args } };
  }
  const placement = currentPlacement(shard);
  const desired =
    step.do === 'copy'
      ? [...placement, { node: step.to, role: 'learner' as const }]
      : replaceNode(placement, step.from, step.to);
  return { op: 'start-job', request, plan: { kind: 'rebalance', args: { shard: id, desired } } };
}

/**
 * Takes size and writes from the leader, and sums reads over all replicas. A node's CPU time is
 * attributed to the shards it leads, in proportion to the requests that it serves for each.
 */
function aggregateShardStats(
  reports: ReadonlyMap<NodeId, NodeReport>,
): ReadonlyMap<number, ShardStats> {
  const shards = new Map<number, ShardStats>();
  for (const [node, { groups, load }] of reports) {
    const served = groups.reduce((sum, it) => sum + it.readsPerSecond + it.writesPerSecond, 0);
    for (const { group, bytes, loadSplit, isLeader, readsPerSecond, writesPerSecond } of groups) {
      const share = (readsPerSecond + writesPerSecond) / Math.max(1, served);
      const known = shards.get(group);
      shards.set(group, {
        bytes: isLeader || known === undefined ? bytes : known.bytes,
        loadSplit: loadSplit ?? known?.loadSplit ?? null,
        load: (known?.load ?? 0) + readsPerSecond + (isLeader ? writesPerSecond : 0),
        leader: isLeader ? { node, cpuPercent: load.cpuPercent * share } : (known?.leader ?? null),
      });
    }
  }
  return shards;
}
