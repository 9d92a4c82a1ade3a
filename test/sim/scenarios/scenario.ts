/**
 * Harness for scripted scenarios: a simulated cluster (real node code on simulated disks, network
 * and clocks) with invariant checks, but without random faults or clients. `forEachSeed` repeats a
 * scenario with different randomness, such as which unsynced data survives a power cut.
 */

import type { Command, ReadMode, RequestId } from '../../../src/api/request.js';
import { RkvError } from '../../../src/common/errors.js';
import type { Options } from '../../../src/config/options.js';
import type { Admin } from '../../../src/server/admin.js';
import { Cluster } from '../cluster.js';
import type { SimFile } from '../disk/file.js';
import { convergenceProblem, ELECTION_TIMEOUTS } from '../invariants/progress.js';
import type { Watcher } from '../node/observer.js';
import { SimNode } from '../node/sim-node.js';
import { nodeOptions, type Plan, randomPlan } from '../plan.js';
import { Rng } from '../world/rng.js';
import { type Attempt, CLIENT_ID, command, replyText, ScenarioClient } from './client.js';
import { ScenarioInvariants } from './invariants.js';

export interface ScenarioOptions {
  readonly nodes?: number;
  /** Initial replicas per shard. Defaults to the number of nodes. */
  readonly replicas?: number;
  readonly seed?: number;
  /** Defaults to true, so that a request to several shards involves remote leaders. */
  readonly spreadLeaders?: boolean;
  readonly options?: Partial<Options>;
  readonly osCache?: Plan['osCache'];
  readonly indexLimits?: Plan['indexLimits'];
  /** An observer in addition to the invariant checkers. */
  readonly watcher?: Watcher;
  /** Turns the invariant checkers off, for a scenario that gives up committed entries. */
  readonly rewritesHistory?: boolean;
  /** Runs before any node starts. */
  readonly before?: (scenario: Scenario) => void;
}

/** Scenarios need a second or two of CPU; this allows for a heavily loaded machine. */
export const SCENARIO_TIMEOUT_MS = 120_000;
/** Default wait timeout, in simulated time. */
const WAIT_TIMEOUT_MS = 20_000;
const RETRY_MS = 50;

/** The default sizes suit real disks, and would be slow to copy at every simulated start. */
const SIZES = {
  segmentBytes: 32 * 1024,
  keyCacheBytes: 1 << 20,
  diskReserveBytes: 256 * 1024,
};

/** A plan in which every field that affects scenarios is fixed. */
const scenarioPlan = (nodes: number, replicas: number, options: Partial<Options>): Plan => ({
  ...randomPlan(new Rng(1)),
  nodes,
  replicas,
  clients: 0,
  gcBatchSize: 2,
  syncReadBudgetMs: Infinity,
  options: { shards: 1, tickMs: 100, ...SIZES, ...options },
});

export class Scenario {
  readonly cluster: Cluster;
  readonly #invariants: ScenarioInvariants;
  readonly #client: ScenarioClient;

  private constructor(config: ScenarioOptions) {
    const { nodes = 3, seed = 1, options = {}, watcher } = config;
    const { replicas = nodes, spreadLeaders = true, osCache, indexLimits } = config;
    this.#invariants = new ScenarioInvariants((node, bytes) =>
      this.node(node).disk.holdsDurably(bytes, '.wal'),
    );
    const watchers = config.rewritesHistory ? [] : this.#invariants.watchers;
    this.cluster = new Cluster({
      seed,
      plan: () => ({
        ...scenarioPlan(nodes, replicas, options),
        spreadLeaders,
        osCache,
        indexLimits,
      }),
      watchers: watcher === undefined ? watchers : [...watchers, watcher],
      onOutcome: () => undefined,
    });
    this.#client = new ScenarioClient(this.cluster.rng.bytes(16).toString('latin1'));
  }

  /** Creates the cluster without starting any node. */
  static create(config: ScenarioOptions = {}): Scenario {
    const scenario = new Scenario(config);
    config.before?.(scenario);
    return scenario;
  }

  /** Starts all nodes and waits until every shard has a leader. */
  static async open(config: ScenarioOptions = {}): Promise<Scenario> {
    const scenario = Scenario.create(config);
    scenario.cluster.start();
    await scenario.converge();
    return scenario;
  }

  node(id: number): SimNode {
    const node = this.cluster.nodes[id - 1];
    if (node === undefined) throw new Error(`there is no node ${id}`);
    return node;
  }

  get #anyNode(): SimNode {
    return this.cluster.nodes.find((node) => node.serving) ?? this.node(1);
  }

  // Time.

  /** Runs until the condition holds, checking after every event. Throws on timeout. */
  async until(description: string, condition: () => boolean, ms = WAIT_TIMEOUT_MS): Promise<void> {
    if (condition()) return;
    const { cluster } = this;
    await cluster.run(cluster.timeline.now + ms, condition);
    if (cluster.violation !== null) throw cluster.violation;
    if (!condition()) throw new Error(`timed out after ${ms} ms waiting until ${description}`);
  }

  async advance(ms: number): Promise<void> {
    const { cluster } = this;
    await cluster.run(cluster.timeline.now + ms);
    if (cluster.violation !== null) throw cluster.violation;
  }

  // Requests.

  /** Executes a command on a node, retrying transient errors. Returns the `replyText`. */
  async execute(request: Command, node = this.#anyNode, requestId: RequestId | null = null) {
    const deadline = this.cluster.timeline.now + WAIT_TIMEOUT_MS;
    for (;;) {
      const attempt = this.send(request, node, requestId);
      await this.until(`node ${node.id} replies`, () => attempt.reply !== undefined);
      const { reply } = attempt;
      if (reply === undefined) throw new Error('expected a reply');
      if (!(reply instanceof RkvError)) {
        if (requestId !== null) this.#acknowledged(requestId);
        return replyText(reply);
      }
      // An unknown outcome is safe to retry under the same request ID.
      const unknown = reply.code === 'OUTCOME_UNKNOWN' && requestId !== null;
      if (!(reply.retryable || unknown) || this.cluster.timeline.now > deadline) throw reply;
      await this.advance(RETRY_MS);
    }
  }

  /** Sends one attempt without waiting for the reply. */
  send(
    request: Command,
    node = this.#anyNode,
    requestId: RequestId | null = null,
    read?: ReadMode,
  ): Attempt {
    return this.#client.attempt(node, request, requestId, read);
  }

  /** Waits for an attempt's reply. Throws if it is an error. */
  async awaitReply(attempt: Attempt): Promise<string | null> {
    await this.until('the attempt completes', () => attempt.reply !== undefined);
    if (attempt.reply === undefined || attempt.reply instanceof RkvError) throw attempt.reply;
    return replyText(attempt.reply);
  }

  nextRequestId(node = this.#anyNode): RequestId {
    return this.#client.nextRequestId(node);
  }

  #acknowledged(requestId: RequestId): void {
    this.cluster.guard(() =>
      this.#invariants.onAcknowledged({ result: 'ok', requestId, client: CLIENT_ID }),
    );
    if (this.cluster.violation !== null) throw this.cluster.violation;
  }

  /**
   * Sets a key and waits for the acknowledgment. `args` are extra options, such as 'PX', '5000'.
   */
  async set(key: string, value: string, args: readonly string[] = [], node = this.#anyNode) {
    await this.execute(command('set', key, value, ...args), node, this.nextRequestId(node));
  }

  /** Returns the value, or null if the key is absent. */
  get(key: string, node = this.#anyNode): Promise<string | null> {
    return this.execute(command('get', key), node);
  }

  /** Calls the admin API of a node and waits for the result. */
  async administer<T>(call: (admin: Admin) => Promise<T>, node = 3): Promise<T> {
    let isDone = false;
    const result = call(this.node(node).running!.grpc!.admin).finally(() => {
      isDone = true;
    });
    await this.until('the call returns', () => isDone);
    return result;
  }

  /** Starts a new node, and waits until it has joined. */
  async addNode(): Promise<void> {
    const { nodes, plan, rng } = this.cluster;
    const id = nodes.length + 1;
    const node = new SimNode({
      ...this.node(1).deps,
      id,
      rng: rng.fork(),
      options: nodeOptions(plan, id),
    });
    nodes.push(node);
    // A node with an empty disk joins instead of bootstrapping.
    node.loseDisk([]);
    await this.start(id);
  }

  // Faults.

  /** Slows the disk enough to inject a fault during an operation. */
  slowDisk(id: number): void {
    Object.assign(this.node(id).disk.faults, { minLatencyMs: 20, maxLatencyMs: 30 });
  }

  /** The node's WAL segments, oldest first. */
  segments(id: number): readonly SimFile[] {
    const { names } = this.node(id).disk;
    const named = [...names].filter(([name]) => name.endsWith('.wal'));
    return named.sort(([a], [b]) => (a < b ? -1 : 1)).map(([, file]) => file);
  }

  cutPower(id: number): void {
    this.node(id).kill('scenario', true);
  }

  kill(id: number): void {
    this.node(id).kill('scenario', false);
  }

  /** Cuts the power after `effects` more side effects. */
  cutPowerSoon(id: number, effects: number): void {
    this.node(id).killSoon(effects, true);
  }

  /** Starts the nodes and waits until they serve. An unexpected exit is a violation. */
  async start(...ids: readonly number[]): Promise<void> {
    for (const id of ids) this.node(id).start();
    await this.until(`nodes ${ids} serve`, () => ids.every((id) => this.node(id).serving));
  }

  /**
   * Starts a node that drops node heartbeats, and thus clock samples. Returns a function that
   * undoes this.
   */
  async startWithoutHeartbeats(id: number): Promise<() => void> {
    const node = this.node(id);
    node.start();
    await this.until('the transport is open', () => node.running?.transport != null);
    const handler = node.running?.transport?.options.handler;
    if (handler === undefined) throw new Error(`node ${id} has no transport`);
    const { onHeartbeat } = handler;
    Object.assign(handler, { onHeartbeat: () => undefined });
    await this.until(`node ${id} follows`, () => (node.running?.raftStore?.replicas.size ?? 0) > 0);
    return () => void Object.assign(handler, { onHeartbeat });
  }

  /** Returns the group's leader, or null. */
  leader(group = 1): SimNode | null {
    return (
      this.cluster.nodes.find(({ running }) =>
        [...(running?.raftStore?.replicas.values() ?? [])].some(
          (replica) => Number(replica.group) === group && replica.isLeader,
        ),
      ) ?? null
    );
  }

  /** Transfers leadership of the groups to a node, retrying rejected transfers. */
  async makeLeader(id: number, groups = this.cluster.groupIds): Promise<void> {
    const isLeader = (): boolean => groups.every((group) => this.leader(group)?.id === id);
    const to = this.node(id).id;
    for (let tries = 0; !isLeader(); tries++) {
      if (tries > 50) throw new Error(`node ${id} did not become leader`);
      for (const { running } of this.cluster.nodes) {
        for (const group of groups) {
          if (running?.raftStore?.replicas.has(group) !== true) continue;
          running?.process.schedule(0, 'transfer', () =>
            running.raftStore?.transferLeader(group, to),
          );
        }
      }
      await this.advance(200);
    }
  }

  /** Partitions a node from all its peers. */
  isolate(id: number): void {
    for (const other of this.#peers(id)) {
      this.cluster.network.cut(this.node(id).id, other);
      this.cluster.network.cut(other, this.node(id).id);
    }
  }

  reconnect(id: number): void {
    for (const other of this.#peers(id)) {
      this.cluster.network.heal(this.node(id).id, other);
      this.cluster.network.heal(other, this.node(id).id);
    }
  }

  #peers(id: number) {
    return this.cluster.nodes.map((node) => node.id).filter((other) => other !== id);
  }

  /** Waits until all replicas have applied every committed entry and have equal state. */
  async converge(): Promise<void> {
    const { cluster } = this;
    let problem: string | null = null;
    const converged = (): boolean => {
      const survivors = cluster.nodes.map((node) => ({
        id: node.id,
        raftStore: node.serving ? (node.running?.raftStore ?? null) : null,
      }));
      problem = convergenceProblem(cluster.groups, survivors, 0, cluster.merged);
      return problem === null;
    };
    const ms = ELECTION_TIMEOUTS * cluster.electionOptions.electionMs;
    await cluster.run(cluster.timeline.now + ms, converged);
    if (cluster.violation !== null) throw cluster.violation;
    if (problem !== null) throw new Error(`the cluster did not converge: ${problem}`);
  }
}

/** Runs a scenario with seeds 1 to `count`. */
export async function forEachSeed(count: number, run: (seed: number) => Promise<void>) {
  for (let seed = 1; seed <= count; seed++) {
    try {
      await run(seed);
    } catch (error) {
      if (error instanceof Error) error.message = `seed ${seed}: ${error.message}`;
      throw error;
    }
  }
}
