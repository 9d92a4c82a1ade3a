/**
 * The balancer loop. The metadata leader periodically collects statistics, runs the planner and
 * starts the next steps: leader transfers, and one replica change at a time as an ordinary job. It
 * keeps no essential state, so a new leader simply continues.
 */

import {
  type BalancePolicy,
  balancerRequestId,
  type ClusterView,
  isAutomaticJob,
  type NodeView,
  type ShardStats,
} from '../../cluster/balancer/cluster-view.js';
import { preferredLeaderNode } from '../../cluster/balancer/leaders.js';
import { mergeCandidates } from '../../cluster/balancer/merges.js';
import {
  nextLeaderTransfers,
  nextMerges,
  nextMoves,
  planAll,
  simulateSteps,
} from '../../cluster/balancer/plan.js';
import { isFinished } from '../../cluster/jobs/job.js';
import { findNode, findShard } from '../../cluster/metadata/cluster-metadata.js';
import type { MetaCommand } from '../../cluster/metadata/commands.js';
import { currentPlacement, replaceNode } from '../../cluster/metadata/shard-placement.js';
import { must } from '../../common/assert.js';
import type { BalanceStatus, BalanceStep, BalanceVerb } from '../../common/balance.js';
import { type Clock, sleep, type Timer } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import { META_GROUP, type MonoMs, type NodeId, nodeId, shardId } from '../../common/ids.js';
import type { Logger } from '../../common/logging/logger.js';
import { SLOTS_PER_BUCKET } from '../../common/shard/slot.js';
import type { Options } from '../../config/options.js';
import { type GatherParts, gatherReports } from './gather.js';
import type { MetaClient } from './meta-client.js';
import type { NodeReport } from './reports.js';

export interface BalancerParts extends GatherParts {
  readonly clock: Clock;
  readonly metaClient: MetaClient;
  readonly options: Pick<Options, 'balanceMs' | keyof BalancePolicy>;
  readonly logger: Logger;
}

const TIMEOUT_MS = 2_000;
/** Rounds run this many times more often while there is work. */
const HASTE = 5;
const MAX_LEADERS = 8;

export class Balancer {
  readonly #parts: BalancerParts;
  /** Moving average per shard, so that a brief spike moves nothing. */
  readonly #loads = new Map<number, number>();
  /** When each boundary became a merge candidate, so that a brief lull merges nothing. */
  readonly #smallSince = new Map<number, MonoMs>();
  #timer: Timer | null = null;
  #stopped = false;

  constructor(parts: BalancerParts) {
    this.#parts = parts;
  }

  start(): void {
    if (this.#parts.options.balanceMs > 0) this.#arm(false);
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  #arm(busy: boolean): void {
    if (this.#stopped) return;
    const { clock, options } = this.#parts;
    const ms = busy ? options.balanceMs / HASTE : options.balanceMs;
    this.#timer = clock.after(ms, () => void this.#round());
  }

  async #round(): Promise<void> {
    const { host, meta, node, logger } = this.#parts;
    let busy = false;
    if (host.leaders.get(META_GROUP) !== node || !meta.metadata.balancing) {
      this.#loads.clear();
      this.#smallSince.clear();
    } else {
      try {
        const sight = this.#steadied(await this.#look(TIMEOUT_MS));
        const begun = await this.#begin({ ...sight, stableBoundaries: this.#calm(sight) });
        busy = begun.length > 0 || this.#jobs().length > 0;
      } catch (error) {
        // For example, the metadata group lost its leader. The next round retries.
        logger.debug({ error: String(error) }, 'balancer round failed');
      }
    }
    this.#arm(busy);
  }

  async asked(verb: BalanceVerb, timeoutMs: number): Promise<BalanceStatus> {
    if (verb === 'pause' || verb === 'resume') {
      const on = verb === 'resume';
      await this.#propose({ op: 'set-balancing', on }, timeoutMs);
      return { paused: !on, steps: [], jobs: this.#jobs(), leaving: [] };
    }
    const sight = await this.#look(timeoutMs / 2);
    const steps = verb === 'plan' ? await this.#plan(sight) : await this.#begin(sight);
    const paused = !this.#parts.meta.metadata.balancing;
    return { paused, steps, jobs: this.#jobs(), leaving: this.#leaving(sight) };
  }

  async #plan(sight: ClusterView): Promise<readonly BalanceStep[]> {
    const plan: BalanceStep[] = [];
    for (const step of planAll(sight)) {
      plan.push(step);
      // Yield to client requests.
      await sleep(this.#parts.clock, 0);
    }
    return plan;
  }

  async #look(timeoutMs: number): Promise<ClusterView> {
    const { meta, options } = this.#parts;
    const reports = await gatherReports(this.#parts, timeoutMs);
    const { metadata } = meta;
    return {
      metadata,
      nodes: new Map(metadata.nodes.map(({ id }) => [id, this.#sightOf(nodeId(id), reports)])),
      shards: shardSights(reports),
      policy: options,
      // Operator-requested runs skip the merge delay.
      stableBoundaries: null,
    };
  }

  #sightOf(node: NodeId, reports: ReadonlyMap<NodeId, NodeReport>): NodeView {
    const report = reports.get(node);
    if (report !== undefined) return { state: 'up', availableBytes: report.roomBytes };
    const lost = this.#parts.host.heartbeats.isDead(node);
    return { state: lost ? 'lost' : 'unreachable', availableBytes: null };
  }

  #steadied(sight: ClusterView): ClusterView {
    const shards = new Map<number, ShardStats>();
    for (const [id, seen] of sight.shards) {
      const load = Math.round(((this.#loads.get(id) ?? 0) + seen.load) / 2);
      this.#loads.set(id, load);
      shards.set(id, { ...seen, load });
    }
    return { ...sight, shards };
  }

  /** Boundaries that have been merge candidates in every round for `mergeAfterMs`. */
  #calm(sight: ClusterView): ReadonlySet<number> {
    const now = this.#parts.clock.monotonic();
    const small = new Set(mergeCandidates(sight).map(({ boundary }) => boundary));
    for (const border of this.#smallSince.keys()) {
      if (!small.has(border)) this.#smallSince.delete(border);
    }
    for (const border of small) {
      if (!this.#smallSince.has(border)) this.#smallSince.set(border, now);
    }
    const { mergeAfterMs } = sight.policy;
    const calm = [...this.#smallSince].filter(([, since]) => now - since >= mergeAfterMs);
    return new Set(calm.map(([border]) => border));
  }

  /** Starts the next steps that are not blocked by a running job, and returns them. */
  async #begin(sight: ClusterView): Promise<readonly BalanceStep[]> {
    const begun: BalanceStep[] = [];
    const work = async (steps: readonly BalanceStep[]): Promise<void> => {
      for (const step of steps) {
        if (await this.#propose(commandOf(sight, step), TIMEOUT_MS)) begun.push(step);
      }
    };
    if (this.#jobs().length === 0) await work(nextMoves(sight));
    let now = sight;
    for (let i = 0; i < MAX_LEADERS; i++) {
      const steps = nextLeaderTransfers(now);
      if (steps.length === 0) break;
      await work(steps);
      now = simulateSteps(now, steps);
    }
    if (begun.length === 0 && this.#jobs().length === 0) await work(nextMerges(now));
    for (const step of begun) this.#parts.logger.info({ ...step }, 'balancing');
    return begun;
  }

  /** Returns whether the command changed the metadata. */
  async #propose(command: MetaCommand, timeoutMs: number): Promise<boolean> {
    const reply = await this.#parts.metaClient.propose(command, timeoutMs);
    if (reply.ok) return reply.changed;
    // The plan is stale. The next round plans again.
    if (reply.code === 'CONFLICT' || reply.code === 'NOT_FOUND') return false;
    throw new RkvError(reply.code, reply.message);
  }

  #jobs(): readonly number[] {
    const { jobs } = this.#parts.meta.metadata;
    return jobs.filter((job) => isAutomaticJob(job) && !isFinished(job)).map(({ id }) => id);
  }

  /** Shards whose leader is about to move to the preferred node. */
  #leaving({ metadata, nodes }: ClusterView): readonly number[] {
    const { leaders } = this.#parts.host;
    return metadata.shards
      .filter((shard) => {
        const home = preferredLeaderNode(shard);
        if (home === null || nodes.get(home)?.state !== 'up') return false;
        return findNode(metadata, home) !== undefined && leaders.get(shardId(shard.id)) !== home;
      })
      .map(({ id }) => id);
  }
}

function commandOf({ metadata }: ClusterView, step: BalanceStep): MetaCommand {
  const { shard: id } = step;
  if (step.do === 'lead') {
    return { op: 'set-preferred-leader', shard: id, preference: { node: step.to, by: 'balancer' } };
  }
  const shard = must(findShard(metadata, id), 'shard of a step');
  const request = balancerRequestId(metadata, shard);
  if (step.do === 'split') {
    const args = { shard: id, at: step.at / SLOTS_PER_BUCKET, into: 2 };
    return { op: 'start-job', request, plan: { kind: 'split', args } };
  }
  if (step.do === 'merge') {
    const args = { target: step.into, source: id };
    return { op: 'start-job', request, plan: { kind: 'merge', args } };
  }
  const places = currentPlacement(shard);
  const desired =
    step.do === 'copy'
      ? [...places, { node: step.to, role: 'learner' as const }]
      : replaceNode(places, step.from, step.to);
  return { op: 'start-job', request, plan: { kind: 'rebalance', args: { shard: id, desired } } };
}

/** Takes size and writes from the leader, and sums reads over all replicas. */
function shardSights(reports: ReadonlyMap<NodeId, NodeReport>): ReadonlyMap<number, ShardStats> {
  const shards = new Map<number, ShardStats>();
  for (const { groups } of reports.values()) {
    for (const { group, bytes, halves, leads, readsPerSecond, writesPerSecond } of groups) {
      const known = shards.get(group);
      shards.set(group, {
        bytes: leads || known === undefined ? bytes : known.bytes,
        loadSplit: halves ?? known?.loadSplit ?? null,
        load: (known?.load ?? 0) + readsPerSecond + (leads ? writesPerSecond : 0),
      });
    }
  }
  return shards;
}
