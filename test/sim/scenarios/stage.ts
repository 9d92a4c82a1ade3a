/**
 * Harness for scripted scenarios: a simulated cluster (real node code on simulated disks, network
 * and clocks) with invariant checks, but without random faults or clients. `forEachSeed` repeats a
 * scenario with different randomness, such as which unsynced data survives a power cut.
 */

import { RkvError } from '../../../src/common/errors.js';
import type { Command, ReadMode, RequestId } from '../../../src/common/request.js';
import type { Options } from '../../../src/config/options.js';
import { Cluster } from '../cluster.js';
import type { SimFile } from '../disk/file.js';
import { ELECTION_TIMEOUTS, missing } from '../invariants/progress.js';
import type { Watcher } from '../node/observer.js';
import type { SimNode } from '../node/sim-node.js';
import { drawPlan, type Plan } from '../plan.js';
import { Chance } from '../world/chance.js';
import { type Attempt, CALLER, Caller, command, told } from './caller.js';
import { Judges } from './judges.js';

export interface Scene {
  readonly nodes?: number;
  /** Initial replicas per shard. Defaults to the number of nodes. */
  readonly replicas?: number;
  readonly draw?: number;
  readonly options?: Partial<Options>;
  /** An observer in addition to the invariant checkers. */
  readonly watcher?: Watcher;
  /** Runs before any node starts. */
  readonly before?: (stage: Stage) => void;
}

/** Scenarios need a second or two of CPU; this allows for a heavily loaded machine. */
export const BUSY_MACHINE_MS = 120_000;
/** Default wait timeout, in simulated time. */
const PATIENCE_MS = 20_000;
const RETRY_MS = 50;

/** The default sizes suit real disks, and would be slow to copy at every simulated start. */
const SIZES = {
  segmentBytes: 32 * 1024,
  headerCacheBytes: 1 << 20,
  diskReserveBytes: 256 * 1024,
  ballastBytes: 32 * 1024,
};

/** A plan in which every field that affects scenarios is fixed. */
const planOf = (nodes: number, replicas: number, options: Partial<Options>): Plan => ({
  ...drawPlan(new Chance(1)),
  nodes,
  replicas,
  clients: 0,
  cleanUpRows: 2,
  options: { shards: 1, tickMs: 100, ...SIZES, ...options },
});

export class Stage {
  readonly cluster: Cluster;
  readonly #judges: Judges;
  readonly #caller: Caller;

  private constructor(scene: Scene) {
    const { nodes = 3, draw = 1, options = {}, watcher } = scene;
    const { replicas = nodes } = scene;
    this.#judges = new Judges((node, bytes) => this.node(node).disk.holdsDurably(bytes, '.wal'));
    const { watchers } = this.#judges;
    this.cluster = new Cluster({
      seed: draw,
      plan: () => planOf(nodes, replicas, options),
      watchers: watcher === undefined ? watchers : [...watchers, watcher],
      onOutcome: () => undefined,
    });
    this.#caller = new Caller(this.cluster.chance.bytes(16).toString('latin1'));
  }

  /** Creates the cluster without starting any node. */
  static dark(scene: Scene = {}): Stage {
    const stage = new Stage(scene);
    scene.before?.(stage);
    return stage;
  }

  /** Starts all nodes and waits until every shard has a leader. */
  static async open(scene: Scene = {}): Promise<Stage> {
    const stage = Stage.dark(scene);
    stage.cluster.start();
    await stage.rest();
    return stage;
  }

  node(id: number): SimNode {
    const node = this.cluster.nodes[id - 1];
    if (node === undefined) throw new Error(`there is no node ${id}`);
    return node;
  }

  get #any(): SimNode {
    return this.cluster.nodes.find((node) => node.serving) ?? this.node(1);
  }

  // Time.

  /** Runs until the condition holds, checking after every event. Throws on timeout. */
  async until(what: string, condition: () => boolean, ms = PATIENCE_MS): Promise<void> {
    if (condition()) return;
    const { cluster } = this;
    await cluster.run(cluster.timeline.now + ms, condition);
    if (cluster.violation !== null) throw cluster.violation;
    if (!condition()) throw new Error(`timed out after ${ms} ms waiting until ${what}`);
  }

  async pass(ms: number): Promise<void> {
    const { cluster } = this;
    await cluster.run(cluster.timeline.now + ms);
    if (cluster.violation !== null) throw cluster.violation;
  }

  // Requests.

  /** Executes a command on a node, retrying transient errors. Returns the `replyText`. */
  async ask(what: Command, at = this.#any, stamp: RequestId | null = null) {
    const give = this.cluster.timeline.now + PATIENCE_MS;
    for (;;) {
      const attempt = this.begin(what, at, stamp);
      await this.until(`node ${at.id} replies`, () => attempt.answer !== null);
      const { answer } = attempt;
      if (answer === null) throw new Error('expected a reply');
      if (!(answer instanceof RkvError)) {
        if (answer.kind === 'failed') throw new Error(`the command failed: ${answer.code}`);
        if (stamp !== null) this.#acknowledged(stamp);
        return told(answer);
      }
      // An unknown outcome is safe to retry under the same request ID.
      const unknown = answer.code === 'OUTCOME_UNKNOWN' && stamp !== null;
      if (!(answer.retryable || unknown) || this.cluster.timeline.now > give) throw answer;
      await this.pass(RETRY_MS);
    }
  }

  /** Sends one attempt without waiting for the reply. */
  begin(what: Command, at = this.#any, stamp: RequestId | null = null, read?: ReadMode): Attempt {
    return this.#caller.attempt(at, what, stamp, read);
  }

  /** Waits for an attempt's reply. Throws if it is an error. */
  async answerTo(attempt: Attempt): Promise<string | null> {
    await this.until('the attempt completes', () => attempt.answer !== null);
    if (attempt.answer === null || attempt.answer instanceof RkvError) throw attempt.answer;
    return told(attempt.answer);
  }

  stamp(at = this.#any): RequestId {
    return this.#caller.stamp(at);
  }

  #acknowledged(stamp: RequestId): void {
    this.cluster.guard(() => this.#judges.onAcknowledged({ result: 'ok', stamp, client: CALLER }));
    if (this.cluster.violation !== null) throw this.cluster.violation;
  }

  /**
   * Sets a key and waits for the acknowledgment. `args` are extra options, such as 'PX', '5000'.
   */
  async set(key: string, value: string, words: readonly string[] = [], at = this.#any) {
    await this.ask(command('set', key, value, ...words), at, this.stamp(at));
  }

  /** Returns the value, or null if the key is absent. */
  get(key: string, at = this.#any): Promise<string | null> {
    return this.ask(command('get', key), at);
  }

  // Faults.

  /** Slows the disk enough to inject a fault during an operation. */
  slowDisk(id: number): void {
    Object.assign(this.node(id).disk.mood, { fastMs: 20, slowMs: 30 });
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
  async startDeaf(id: number): Promise<() => void> {
    const node = this.node(id);
    node.start();
    await this.until('the transport is open', () => node.running?.transport != null);
    const handler = node.running?.transport?.options.handler;
    if (handler === undefined) throw new Error(`node ${id} has no transport`);
    const { onHeartbeat } = handler;
    Object.assign(handler, { onBeat: () => undefined });
    await this.until(`node ${id} follows`, () => (node.running?.host?.replicas.size ?? 0) > 0);
    return () => void Object.assign(handler, { onBeat: onHeartbeat });
  }

  /** Returns the group's leader, or null. */
  leader(group = 1): SimNode | null {
    return (
      this.cluster.nodes.find(({ running }) =>
        [...(running?.host?.replicas.values() ?? [])].some(
          (replica) => Number(replica.group) === group && replica.isLeader,
        ),
      ) ?? null
    );
  }

  /** Transfers leadership of the groups to a node, retrying rejected transfers. */
  async lead(id: number, groups = this.cluster.groupIds): Promise<void> {
    const led = (): boolean => groups.every((group) => this.leader(group)?.id === id);
    const to = this.node(id).id;
    for (let tries = 0; !led(); tries++) {
      if (tries > 50) throw new Error(`node ${id} did not become leader`);
      for (const { running } of this.cluster.nodes) {
        for (const group of groups) {
          if (running?.host?.replicas.has(group) !== true) continue;
          running?.process.later(0, 'transfer', () => running.host?.transferLeader(group, to));
        }
      }
      await this.pass(200);
    }
  }

  /** Partitions a node from all its peers. */
  cutOff(id: number): void {
    for (const other of this.#othersThan(id)) {
      this.cluster.network.cut(this.node(id).id, other);
      this.cluster.network.cut(other, this.node(id).id);
    }
  }

  joinAgain(id: number): void {
    for (const other of this.#othersThan(id)) {
      this.cluster.network.mend(this.node(id).id, other);
      this.cluster.network.mend(other, this.node(id).id);
    }
  }

  #othersThan(id: number) {
    return this.cluster.nodes.map((node) => node.id).filter((other) => other !== id);
  }

  /** Waits until all replicas have applied every committed entry and have equal state. */
  async rest(): Promise<void> {
    const { cluster } = this;
    let what: string | null = null;
    const rested = (): boolean => {
      const survivors = cluster.nodes.map((node) => ({
        id: node.id,
        host: node.serving ? (node.running?.host ?? null) : null,
      }));
      what = missing(cluster.groups, survivors, 0, cluster.merged);
      return what === null;
    };
    const ms = ELECTION_TIMEOUTS * cluster.electionOptions.electionMs;
    await cluster.run(cluster.timeline.now + ms, rested);
    if (cluster.violation !== null) throw cluster.violation;
    if (what !== null) throw new Error(`the cluster did not converge: ${what}`);
  }
}

/** Runs a scenario with seeds 1 to `count`. */
export async function eachDraw(count: number, story: (draw: number) => Promise<void>) {
  for (let draw = 1; draw <= count; draw++) {
    try {
      await story(draw);
    } catch (error) {
      if (error instanceof Error) error.message = `seed ${draw}: ${error.message}`;
      throw error;
    }
  }
}
