/** Assembles the nodes, network and clients of one simulated cluster in a single process. */
import { type GroupId, groupId, type NodeId, nodeId } from '../../src/common/ids.js';
import { Coverage } from './coverage.js';
import { Violation } from './invariants/invariant.js';
import { Client, type Outcome } from './load/client.js';
import { Network } from './network/network.js';
import { Observer, type Watcher } from './node/observer.js';
import { SimNode } from './node/sim-node.js';
import { optionsOf, type Plan } from './plan.js';
import { Wishes } from './wishes.js';
import { Chance } from './world/chance.js';
import { Timeline } from './world/timeline.js';
import { Trace } from './world/trace.js';

/** Client IDs start above all node IDs. */
const FIRST_CLIENT = 100;

export interface ClusterParts {
  readonly seed: number;
  readonly plan: (chance: Chance) => Plan;
  readonly watchers: readonly Watcher[];
  readonly onOutcome: (outcome: Outcome) => void;
}

export class Cluster {
  readonly trace = new Trace();
  readonly timeline = new Timeline(this.trace);
  readonly coverage = new Coverage();
  readonly chance: Chance;
  readonly plan: Plan;
  readonly network: Network;
  readonly nodes: readonly SimNode[];
  readonly clients: readonly Client[];
  readonly wishes = new Wishes(() => this.nodes);
  /** Groups that have been merged into another. */
  readonly merged = new Set<number>();
  /** Split children created in a run with the balancer enabled. */
  readonly #born = new Set<number>();
  /** Groups with a merge in progress. Other faults must not split or move them. */
  readonly merging = new Set<number>();
  /** Upper bound on how far a majority of reachable clocks has run ahead. */
  clocksLeadMs = 0;
  /** Upper bound on how far cluster time has lagged; see `trackClockLag`. */
  clocksLagMs = 0;
  /** The first invariant violation, which ends the run. */
  violation: Violation | null = null;

  constructor(parts: ClusterParts) {
    this.chance = new Chance(parts.seed);
    this.plan = parts.plan(this.chance.fork());
    const { timeline, coverage, plan } = this;
    this.network = new Network(timeline, this.chance.fork(), coverage);
    const observer = new Observer({
      timeline,
      coverage,
      watchers: [...parts.watchers, this.#mergers],
      onHost: (host) => this.wishes.tell(host),
      guard: (check) => this.guard(check),
    });
    const founders = new Map<NodeId, string>();
    for (let id = 1; id <= plan.nodes; id++) founders.set(nodeId(id), `sim-${id}:1`);
    this.nodes = [...founders.keys()].map(
      (id) =>
        new SimNode({
          id,
          timeline,
          coverage,
          observer,
          founders,
          network: this.network,
          chance: this.chance.fork(),
          options: optionsOf(plan, id),
          cleanUpRows: plan.cleanUpRows,
          onBug: (node, error) => this.fail('no unexpected node exits', describe(node, error)),
        }),
    );
    this.clients = Array.from(
      { length: plan.clients },
      (_, at) =>
        new Client({
          id: FIRST_CLIENT + at,
          timeline,
          coverage,
          network: this.network,
          nodes: this.nodes,
          chance: this.chance.fork(),
          thinkMs: plan.thinkMs,
          together: plan.together,
          lull: plan.lull,
          focus: plan.focus,
          leases: plan.options.leaseReads === true,
          onDone: (outcome) => this.guard(() => parts.onOutcome(outcome)),
        }),
    );
    timeline.onThrow = (owner, error) => {
      if (error instanceof Violation) this.violation ??= error;
      else this.fail('no callback throws', `node ${owner?.id ?? '-'}: ${stackOf(error)}`);
    };
  }

  readonly #mergers: Watcher = {
    onApplied: (_node, _group, { result: { merge, split } }) => {
      if (merge !== undefined) this.merged.add(merge.request.source);
      if (split !== undefined && this.plan.balanced) this.#onBorn(split.child.shard);
    },
  };

  /** The metadata group allocates shard IDs and may leave gaps. Treat unused IDs as merged. */
  #onBorn(group: number): void {
    if (this.#born.has(group)) return;
    for (let id = this.groups; id < group; id++) this.merged.add(id);
    this.merged.delete(group);
    this.#born.add(group);
  }

  /** Number of groups, including the metadata group and the children of pending splits. */
  get groups(): number {
    const wished = 1 + Number(this.plan.options.shards) + this.wishes.children;
    return Math.max(wished, ...[...this.#born].map((group) => group + 1));
  }

  get groupIds(): readonly GroupId[] {
    return Array.from({ length: this.groups }, (_, group) => groupId(group));
  }

  get electionOptions(): { readonly electionMs: number } {
    return optionsOf(this.plan, 1);
  }

  fail(invariant: string, what: string): void {
    this.guard(() => {
      throw new Violation(invariant, what);
    });
  }

  /** Records a violation instead of throwing it through the node code under test. */
  guard(check: () => void): void {
    try {
      check();
    } catch (error) {
      if (!(error instanceof Violation)) throw error;
      if (this.violation === null) this.timeline.say(`VIOLATION ${error.message}`);
      this.violation ??= error;
    }
  }

  start(): void {
    for (const node of this.nodes) {
      this.timeline.in(this.chance.below(200), null, 'start', () => node.start());
    }
    for (const client of this.clients) client.start();
  }

  run(until: number, stop: () => boolean = () => false): Promise<void> {
    return this.timeline.run(until, () => this.violation !== null || stop());
  }
}

const stackOf = (error: unknown): string =>
  error instanceof Error ? (error.stack ?? error.message) : String(error);

const describe = (node: SimNode, error: unknown): string => `node ${node.id}: ${stackOf(error)}`;
