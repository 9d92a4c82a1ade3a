/**
 * Finds out whether this node is much slower than its peers, and sets `NodeHealth.slowness`. A slow
 * node hands its leaderships to other nodes. Raft would not do that: it replaces only a silent leader.
 *
 * Each node judges only itself. Once a second, it does the following:
 *
 * 1. It measures its delays: WAL syncs, store reads and waits for a core (`ResourceSampler`), and
 *    the network (`LinkMeter`).
 * 2. It lets the `SlownessDetector` compare them with the delays that its peers last reported.
 * 3. It polls the peers for their current delays. These calls are also the round trips that the
 *    `LinkMeter` times.
 *
 * An idle node has nothing to measure, so a poll can ask it for a probe: a sync or a read whose only
 * purpose is to be timed. For example, nodes 1, 2 and 3 all sync in 2 ms, until node 1's disk degrades:
 *
 * 1. A sync on node 1 takes 100 ms. While its syncs look slow, node 1 probes its disk, and asks its
 *    peers to probe theirs.
 * 2. After three such seconds, the median of node 1's last five samples is 100 ms.
 * 3. Nodes 2 and 3 still report 2 ms. When that has lasted for four seconds, node 1 declares itself
 *    slow. If the three shared a degraded storage network, all would report 100 ms, and none would be slow.
 * 4. The disk recovers. The probes show the recovery even if no client writes. After ten seconds of
 *    normal delays, node 1 is healthy again.
 *
 * @see docs/internals/repair.md#slow-nodes
 */

import { LARGE_TRANSFER_BYTES } from '../../api/limits.js';
import type { Slowness } from '../../api/status.js';
import type { Messenger, RemoteCall } from '../../cluster/peers/messenger.js';
import { type PeriodicTask, repeat } from '../../common/clock.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import { META_GROUP, type NodeId } from '../../shard/ids.js';
import type { NodeContext } from '../context.js';
import type { LocalState } from '../startup/local-state.js';
import { LinkMeter } from './link-meter.js';
import { ResourceSampler } from './resource-sampler.js';
import {
  type Delays,
  hasSuspectReads,
  isSuspectSync,
  lowerMedian,
  SlownessDetector,
} from './slowness.js';

const INTERVAL_MS = 1_000;

/** The request of a poll: the probes that the peer should start. A later poll fetches the results. */
interface Probes {
  readonly probeDisk: boolean;
  readonly probeReads?: boolean;
}

/** The answer to a poll. */
interface Report extends Delays {
  /** How often, and for how long, the peer was recently cut off. See `LinkOutages`. */
  readonly outages?: { readonly count: number; readonly totalMs: number };
}

const totalUploadedBytes = ({ metrics }: NodeContext): number =>
  Object.values(metrics.api).reduce((sum, api) => sum + api.connections.uploadedBytes, 0);

export class DelayMonitor {
  readonly #context: NodeContext;
  readonly #raftStore: RaftStore;
  readonly #fetchReport: RemoteCall<Probes, Report>;
  readonly #resources: ResourceSampler;
  readonly #link = new LinkMeter();
  readonly #detector = new SlownessDetector();
  /** Each peer's last answer. It is kept while the peer is unreachable. */
  readonly #reports = new Map<NodeId, Report>();
  /** `totalUploadedBytes` at the previous check. */
  #uploadedBytes: number;

  constructor(context: NodeContext, raftStore: RaftStore, local: LocalState, messenger: Messenger) {
    this.#context = context;
    this.#raftStore = raftStore;
    this.#resources = new ResourceSampler(context, local.storage);
    this.#uploadedBytes = totalUploadedBytes(context);
    this.#fetchReport = messenger.define('delays', 'json', ({ probeDisk, probeReads }) => {
      if (probeDisk) this.#probeDisk();
      if (probeReads) this.#resources.probeReads();
      const { count, totalMs } = raftStore.heartbeats.outages;
      return { ...this.#delays, outages: { count, totalMs } };
    });
  }

  start(): PeriodicTask {
    const round = async (): Promise<number> => {
      this.#check();
      return INTERVAL_MS;
    };
    return repeat(this.#context.clock, round, INTERVAL_MS);
  }

  get #delays(): Delays {
    return {
      disk: this.#resources.median('syncMs'),
      reads: this.#resources.median('longestReadMs'),
      link: this.#link.delayMs,
      cpu: this.#resources.median('cpuWaitMs'),
      cores: this.#resources.cores,
    };
  }

  #check(): void {
    const { health, heartbeats } = this.#raftStore;
    const voters = this.#otherVoters().filter((node) => heartbeats.isAlive(node));
    this.#measure(voters);

    // Handing over helps only if a node that could take over is faster, so only those are compared.
    const successors = voters
      .filter((node) => heartbeats.acceptsLeadership(node))
      .flatMap((node) => this.#reports.get(node) ?? []);
    const { usage, sampledAt } = this.#resources;
    const slowness = this.#detector.update(this.#delays, usage, successors, sampledAt);
    health.setSlowness(this.#checkFlapping() ?? slowness);

    const probes = this.#chooseProbes(successors);
    if (probes.probeDisk) this.#probeDisk();
    // Reads avoid a slow node, so only probes can show whether its reads have recovered.
    if (health.slowness?.cause === 'reads') this.#resources.probeReads();
    for (const node of voters) void this.#poll(node, probes);
  }

  #measure(voters: readonly NodeId[]): void {
    this.#resources.sample();
    const uploadedBytes = totalUploadedBytes(this.#context);
    const hasUploads = uploadedBytes - this.#uploadedBytes >= LARGE_TRANSFER_BYTES;
    this.#uploadedBytes = uploadedBytes;
    const hasOwnTraffic = hasUploads || this.#raftStore.hasBulkTransfer;
    this.#link.update(voters, this.#excusesLinkDelay(hasOwnTraffic));
  }

  /**
   * Whether to disregard a long round trip because this node is moving a lot of data.
   *
   * Suppose that node 1 sends a snapshot, and its polls wait behind it for 300 ms. That must not make
   * node 1 slow, since the next leader would have to send the same data and would become slow in turn.
   * But if node 1's link was found slow before the snapshot began, the delay still counts. Otherwise
   * each large transfer would look like a recovery.
   */
  #excusesLinkDelay(hasOwnTraffic: boolean): boolean {
    return hasOwnTraffic && this.#raftStore.health.slowness?.cause !== 'link';
  }

  /**
   * Asks for probes after a single long sync or read, without waiting for the median to rise. The
   * peers' medians need several seconds to follow, and must have done so before this node's verdict.
   */
  #chooseProbes(successors: readonly Delays[]): Probes {
    const resources = this.#resources;
    const readMs = Math.max(resources.latest('longestReadMs'), resources.median('longestReadMs'));
    return {
      probeDisk: isSuspectSync(resources.latest('syncMs'), successors),
      probeReads: hasSuspectReads(readMs, resources.usage),
    };
  }

  #probeDisk(): void {
    if (!this.#raftStore.health.diskSpaceLow) this.#resources.probeDisk();
  }

  async #poll(node: NodeId, probes: Probes): Promise<void> {
    const { clock } = this.#context;
    const sentAt = clock.monotonic();
    const hadOwnTraffic = this.#raftStore.hasBulkTransfer;
    const report = await this.#fetchReport(node, probes);
    if (report === undefined) return;
    this.#link.record(node, clock.monotonic() - sentAt, this.#excusesLinkDelay(hadOwnTraffic));
    this.#reports.set(node, report);
  }

  /**
   * A link that keeps going down and up may be fast in between, so no delay reveals it. This node also
   * counts as slow if it has been cut off more often than its peers.
   *
   * The reports of unreachable peers count here. During an outage all peers are unreachable, and the
   * verdict would otherwise be withdrawn each time.
   */
  #checkFlapping(): Slowness | null {
    const { outages } = this.#raftStore.heartbeats;
    const peers = this.#otherVoters().flatMap((node) => this.#reports.get(node)?.outages ?? []);
    const peerCount = lowerMedian(peers.map(({ count }) => count));
    if (peers.length === 0 || !outages.isFlapping(this.#resources.sampledAt, peerCount))
      return null;
    const peerDelayMs = lowerMedian(peers.map(({ totalMs }) => totalMs));
    return { cause: 'flapping', delayMs: outages.totalMs, peerDelayMs };
  }

  /**
   * The peers to compare with: the other voters of this node's shards, which have the same writes to
   * sync. A node without shards uses those of the metadata group.
   */
  #otherVoters(): NodeId[] {
    const replicas = [...this.#raftStore.replicas.values()];
    const shards = replicas.filter(({ group }) => group !== META_GROUP);
    const voters = (shards.length > 0 ? shards : replicas)
      .flatMap(({ descriptor }) => descriptor.members)
      .filter(({ role, node }) => role === 'voter' && node !== this.#context.self);
    return [...new Set(voters.map(({ node }) => node))];
  }
}
