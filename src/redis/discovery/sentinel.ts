/**
 * Chooses the node that Redis Sentinel clients use as their master
 * (docs/internals/connections.md#sentinel). Every node serves every key, so the choice affects
 * availability and speed, but never correctness.
 *
 * The master is part of the cluster metadata. The first query elects one, and until then nothing
 * here runs. Afterwards the metadata leader replaces a master only if another node is healthier.
 */

import type { ClusterContext } from '../../cluster/context.js';
import {
  findNode,
  isCordoned,
  mayVote,
  type NodeRecord,
  type SentinelMaster,
} from '../../cluster/metadata/cluster-metadata.js';
import { readLatestMetadata } from '../../cluster/metadata/linearizable-read.js';
import { shardsOn } from '../../cluster/metadata/shards.js';
import { sleep, type Timer } from '../../common/clock.js';
import { META_GROUP, nodeId, shardId } from '../../shard/ids.js';

const POLL_MS = 50;
/** Short, because Sentinel clients use short timeouts and the local metadata is rarely behind. */
const READ_TIMEOUT_MS = 250;
/** Failed probes after which this node counts as cut off. Together they outlast an election. */
const MAX_FAILED_PROBES = 4;

/** A node's fitness to be the master. Higher is better. */
const HEALTH = { down: 0, draining: 1, impaired: 2, healthy: 3 } as const;

/** One node's view of the master and of the other nodes. */
export interface SentinelView {
  readonly master: SentinelMaster;
  /** Whether clients should use the master: it is reachable, and this node is not cut off. */
  readonly isAvailable: boolean;
  /** Whether this node has had no quorum for an election timeout, or for `MAX_FAILED_PROBES` probes. */
  readonly isCutOff: boolean;
  /** Nodes that are reachable, have a Redis port and are neither draining nor cordoned. */
  readonly serving: readonly number[];
}

type Listener = (before: SentinelView, after: SentinelView) => void;

export class Sentinel {
  readonly #cluster: ClusterContext;
  readonly #listeners: Listener[] = [];
  readonly #timers = new Set<Timer>();
  readonly #unwatch: () => void;
  #state: 'unused' | 'running' | 'closed' = 'unused';
  /** Null until the metadata has been confirmed, so that replaying old changes notifies no client. */
  #lastView: SentinelView | null = null;
  #failedProbes = 0;
  #isProposing = false;
  /** In monotonic milliseconds, as is `#lastOutageAt`. */
  #lastPollAt = -Infinity;
  /** When this node last had no quorum, or resumed after a stall. */
  #lastOutageAt = -Infinity;

  constructor(cluster: ClusterContext) {
    this.#cluster = cluster;
    this.#unwatch = cluster.meta.watch(({ sentinelMaster }) => {
      if (sentinelMaster === undefined || this.#state !== 'unused') return;
      this.#state = 'running';
      this.#repeat(() => this.#poll(), POLL_MS);
      this.#repeat(() => this.#probe(), cluster.options.electionMs);
    });
  }

  async close(): Promise<void> {
    this.#state = 'closed';
    this.#unwatch();
    for (const timer of this.#timers) timer.cancel();
  }

  /** The listener is called with successive views, at least whenever they differ. */
  onChange(listener: Listener): void {
    this.#listeners.push(listener);
  }

  /**
   * Returns the current view, or null if no master could be elected yet. During a failover it waits
   * up to an election timeout for the new master, because clients back off for longer than that takes.
   */
  async discover(): Promise<SentinelView | null> {
    const { clock, meta, options } = this.#cluster;
    const deadline = clock.monotonic() + options.electionMs;
    while (this.#hasQuorum && clock.monotonic() < deadline) {
      const latest = await readLatestMetadata(this.#cluster, READ_TIMEOUT_MS).catch((error) =>
        this.#cluster.errors.tolerate('cannot read the metadata', error),
      );
      const view = this.#view((latest ?? meta.metadata).sentinelMaster);
      if (view?.isAvailable) return view;
      if (view === null && !this.#isProposing) void this.#replace(undefined, HEALTH.draining);
      await sleep(clock, POLL_MS);
    }
    return this.#view(meta.metadata.sentinelMaster);
  }

  /** Replaces the master with another healthy node. Returns false if there is none, or no quorum. */
  failover({ master }: SentinelView): Promise<boolean> {
    return this.#replace(master, HEALTH.healthy);
  }

  get #hasQuorum(): boolean {
    const { heartbeats } = this.#cluster.raftStore;
    return heartbeats.quorumAlive && this.#failedProbes < MAX_FAILED_PROBES;
  }

  #view(master: SentinelMaster | undefined): SentinelView | null {
    if (master === undefined) return null;
    const { meta, raftStore, options } = this.#cluster;
    const masterHealth = this.#health(findNode(meta.metadata, master.node));
    return {
      master,
      isAvailable: this.#hasQuorum && masterHealth > HEALTH.down,
      isCutOff:
        raftStore.heartbeats.isolatedMs >= options.electionMs ||
        this.#failedProbes >= MAX_FAILED_PROBES,
      serving: meta.metadata.nodes
        .filter((node) => this.#health(node) > HEALTH.draining)
        .map(({ id }) => id),
    };
  }

  #health(node: NodeRecord | undefined): number {
    const { heartbeats } = this.#cluster.raftStore;
    if (!node?.addresses.redis || !heartbeats.isAlive(nodeId(node.id))) return HEALTH.down;
    if (node.lifecycle !== 'serving' || isCordoned(this.#cluster.meta.metadata, node.id))
      return HEALTH.draining;
    return heartbeats.acceptsLeadership(nodeId(node.id)) ? HEALTH.healthy : HEALTH.impaired;
  }

  #repeat(task: () => void | Promise<void>, intervalMs: number, delayMs = 0): void {
    if (this.#state === 'closed') return;
    const timer = this.#cluster.clock.after(delayMs, async () => {
      this.#timers.delete(timer);
      await task();
      this.#repeat(task, intervalMs, intervalMs);
    });
    this.#timers.add(timer);
  }

  #poll(): void {
    const { clock, meta, options, raftStore } = this.#cluster;
    const now = clock.monotonic();
    if (!this.#hasQuorum || now - this.#lastPollAt > options.electionMs) this.#lastOutageAt = now;
    this.#lastPollAt = now;
    const before = this.#lastView;
    const after = this.#view(meta.metadata.sentinelMaster);
    // A linearizable read may have seen a master that the local replica has not applied yet.
    if (before === null || after === null || after.master.epoch < before.master.epoch) return;
    this.#lastView = after;
    for (const listener of this.#listeners) listener(before, after);
    // Only the metadata leader replaces a master. Nodes that disagree about health would make it flap.
    if (this.#isProposing || raftStore.replicas.get(META_GROUP)?.isLeader !== true) return;
    // Around this node's own outage, a healthy master looks down or impaired until its next heartbeat.
    if (now - this.#lastOutageAt < options.electionMs) return;
    void this.#replace(after.master, this.#health(findNode(meta.metadata, after.master.node)) + 1);
  }

  /** Heartbeats miss a partition in which this node hears its peers, but they do not hear it. */
  async #probe(): Promise<void> {
    try {
      const latest = await readLatestMetadata(this.#cluster, this.#cluster.options.electionMs);
      this.#failedProbes = 0;
      this.#lastView ??= this.#view(latest.sentinelMaster);
    } catch (error) {
      this.#cluster.errors.tolerate('cannot read the metadata', error);
      this.#failedProbes++;
    }
  }

  /** Returns whether `master` has been replaced, by this call or a concurrent one. */
  async #replace(master: SentinelMaster | undefined, minHealth: number): Promise<boolean> {
    const { meta, metaClient, raftStore, options, logger } = this.#cluster;
    const { nodes, shards } = meta.metadata;
    const isInZone = ({ labels }: NodeRecord) => Number(labels.zone === options.leaderZone);
    const leaders = (node: NodeRecord) =>
      shards.filter(({ id }) => raftStore.leaders.get(shardId(id)) === node.id).length;
    // During an election no node leads, and one without replicas would have to forward for good.
    const replicas = (node: NodeRecord) => shardsOn(meta.metadata, node.id).length;
    const [best] = nodes
      .filter((node) => node.id !== master?.node && this.#health(node) >= minHealth)
      .sort(
        (a, b) =>
          this.#health(b) - this.#health(a) ||
          Number(mayVote(b)) - Number(mayVote(a)) ||
          isInZone(b) - isInZone(a) ||
          leaders(b) - leaders(a) ||
          replicas(b) - replicas(a),
      );
    if (best === undefined) return false;
    const next = { node: best.id, epoch: (master?.epoch ?? 0) + 1 };
    this.#isProposing = true;
    const reply = await metaClient
      .propose({ op: 'set-sentinel-master', master: next }, options.electionMs)
      .catch((error) => this.#cluster.errors.tolerate('cannot change the Sentinel master', error));
    this.#isProposing = false;
    if (reply?.ok && reply.changed) logger.info({ master: next.node }, 'new Sentinel master');
    return reply?.ok === true;
  }
}
