/** Assembles the nodes, network and clients of one simulated cluster in a single process. */

import { type GroupId, groupId, type NodeId, nodeId } from '../../src/shard/ids.js';
import { Coverage } from './coverage.js';
import { Violation } from './invariants/invariant.js';
import { Network } from './network/network.js';
import { Observer, type Watcher } from './node/observer.js';
import { SimNode } from './node/sim-node.js';
import { StepInterceptors } from './node/step-interceptors.js';
import { PlacementOverrides } from './placement-overrides.js';
import { nodeOptions, type Plan } from './plan.js';
import { Client, type Outcome } from './workload/client.js';
import { Rng } from './world/rng.js';
import { Timeline } from './world/timeline.js';
import { Trace } from './world/trace.js';

/** Client IDs start above all node IDs. */
const FIRST_CLIENT = 100;

export interface ClusterDeps {
  readonly seed: number;
  readonly plan: (rng: Rng) => Plan;
  readonly watchers: readonly Watcher[];
  readonly onOutcome: (outcome: Outcome) => void;
}

export class Cluster {
  readonly trace = new Trace();
  readonly timeline = new Timeline(this.trace);
  readonly coverage = new Coverage();
  readonly rng: Rng;
  readonly plan: Plan;
  readonly network: Network;
  readonly nodes: SimNode[];
  /** The nodes that clients connect to. */
  readonly entryNodes: readonly SimNode[];
  readonly clients: readonly Client[];
  readonly placements = new PlacementOverrides(() => this.nodes);
  readonly steps = new StepInterceptors();
  /** Groups that have been merged into another. */
  readonly merged = new Set<number>();
  /** Split children created in a run with the balancer enabled. */
  readonly #splitChildren = new Set<number>();
  /** Groups with a merge in progress. Other faults must not split or move them. */
  readonly merging = new Set<number>();
  /** Upper bound on how far the other clocks have run ahead of a frozen leader's. */
  clocksLeadMs = 0;
  /** Upper bound on how far cluster time has lagged; see `trackClockLag`. */
  clocksLagMs = 0;
  /** The first invariant violation, which ends the run. */
  violation: Violation | null = null;

  constructor(deps: ClusterDeps) {
    this.rng = new Rng(deps.seed);
    this.plan = deps.plan(this.rng.fork());
    const { timeline, coverage, plan } = this;
    this.network = new Network(timeline, this.rng.fork(), coverage);
    const observer = new Observer({
      timeline,
      coverage,
      watchers: [...deps.watchers, this.#reshardWatcher],
      onRaftStore: (node, raftStore) => {
        this.placements.install(raftStore, plan.spreadLeaders);
        this.steps.install(this.nodes[node - 1] as SimNode, raftStore);
      },
      guard: (check) => this.guard(check),
    });
    const bootstrapNodes = new Map<NodeId, string>();
    for (let id = 1; id <= plan.nodes; id++) bootstrapNodes.set(nodeId(id), `sim-${id}:1`);
    this.nodes = [...bootstrapNodes.keys()].map(
      (id) =>
        new SimNode({
          id,
          timeline,
          coverage,
          observer,
          bootstrapNodes,
          network: this.network,
          rng: this.rng.fork(),
          options: nodeOptions(plan, id),
          gcBatchSize: plan.gcBatchSize,
          syncReadBudgetMs: plan.syncReadBudgetMs,
          osCache: plan.osCache,
          indexLimits: plan.indexLimits,
          keyCacheBytes: plan.options.keyCacheBytes,
          cpuMsPerWrite: plan.cpuMsPerWrite,
          onBug: (node, error) => this.fail('no unexpected node exits', describe(node, error)),
        }),
    );
    this.entryNodes = plan.swarm?.has('one entry node') ? [this.rng.pick(this.nodes)] : this.nodes;
    this.clients = Array.from(
      { length: plan.clients },
      (_, at) =>
        new Client({
          id: FIRST_CLIENT + at,
          timeline,
          coverage,
          network: this.network,
          nodes: this.entryNodes,
          rng: this.rng.fork(),
          thinkMs: plan.thinkMs,
          maxBatch: plan.maxBatch,
          idle: plan.idle,
          focus: plan.focus,
          swarm: plan.swarm,
          onDone: (outcome) => this.guard(() => deps.onOutcome(outcome)),
        }),
    );
    timeline.onThrow = (owner, error) => {
      if (error instanceof Violation) this.violation ??= error;
      else this.fail('no callback throws', `node ${owner?.id ?? '-'}: ${formatError(error)}`);
    };
  }

  readonly #reshardWatcher: Watcher = {
    onApplied: (_node, _group, { result: { merge, split } }) => {
      if (merge !== undefined) this.merged.add(merge.request.source);
      if (split !== undefined && this.plan.balanced) this.#onSplitChild(split.child.shard);
    },
  };

  /** The metadata group allocates shard IDs and may leave gaps. Treat unused IDs as merged. */
  #onSplitChild(group: number): void {
    if (this.#splitChildren.has(group)) return;
    for (let id = this.groups; id < group; id++) this.merged.add(id);
    this.merged.delete(group);
    this.#splitChildren.add(group);
  }

  get #initialShards(): number {
    const { options } = this.plan;
    return options.shards === 'auto' ? 1 : Number(options.shards);
  }

  /** Number of groups, including the metadata group and the children of pending splits. */
  get groups(): number {
    const planned = 1 + this.#initialShards + this.placements.children;
    return Math.max(planned, ...[...this.#splitChildren].map((group) => group + 1));
  }

  get groupIds(): readonly GroupId[] {
    return Array.from({ length: this.groups }, (_, group) => groupId(group));
  }

  get electionOptions(): { readonly electionMs: number } {
    return nodeOptions(this.plan, 1);
  }

  fail(invariant: string, message: string): void {
    this.guard(() => {
      throw new Violation(invariant, message);
    });
  }

  /** Records a violation instead of throwing it through the node code under test. */
  guard(check: () => void): void {
    try {
      check();
    } catch (error) {
      if (!(error instanceof Violation)) throw error;
      if (this.violation === null) this.timeline.log(`VIOLATION ${error.message}`);
      this.violation ??= error;
    }
  }

  start(): void {
    for (const node of this.nodes) {
      this.timeline.after(this.rng.below(200), null, 'start', () => node.start());
    }
    for (const client of this.clients) client.start();
  }

  run(until: number, stop: () => boolean = () => false): Promise<void> {
    return this.timeline.run(until, () => this.violation !== null || stop());
  }
}

const formatError = (error: unknown): string =>
  error instanceof Error ? (error.stack ?? error.message) : String(error);

const describe = (node: SimNode, error: unknown): string =>
  `node ${node.id}: ${formatError(error)}`;
