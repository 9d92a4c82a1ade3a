/**
 * Measures this node's delays once a second, and fetches those of its peers, which also times the
 * links to them. Sets `NodeHealth.slowness` to the verdict of the `SlownessDetector`.
 */

import { LARGE_TRANSFER_BYTES } from '../../api/limits.js';
import type { Slowness } from '../../api/status.js';
import type { Messenger, RemoteCall } from '../../cluster/peers/messenger.js';
import { type PeriodicTask, repeat } from '../../common/clock.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import { META_GROUP, type NodeId } from '../../shard/ids.js';
import type { ReadProbe } from '../../storage/store/read/read-probe.js';
import type { NodeContext } from '../context.js';
import type { LocalState } from '../startup/local-state.js';
import {
  type Delays,
  hasSuspectReads,
  isSuspectSync,
  lowerMedian,
  SlownessDetector,
} from './slowness.js';

const INTERVAL_MS = 1_000;
/** The verdict uses the median of this many samples, which ignores a single stall. */
const WINDOW_SAMPLES = 5;

/** The latest samples of one measurement. */
class SlidingWindow {
  readonly samples: number[] = [];

  add(sample: number): void {
    if (this.samples.push(sample) > WINDOW_SAMPLES) this.samples.shift();
  }

  get latest(): number {
    return this.samples.at(-1) ?? 0;
  }

  get median(): number {
    return lowerMedian(this.samples);
  }
}

/** What a node asks its peers to measure, because they may be idle. */
interface Probes {
  readonly probeDisk: boolean;
  readonly probeReads?: boolean;
}

/** The answer to `delays`. */
interface Report extends Delays {
  readonly outages?: { readonly count: number; readonly totalMs: number };
}

interface Peer {
  readonly delays: Report;
  readonly roundTripsMs: SlidingWindow;
  /** The shortest round trip since this node started. It counts as distance, not as delay. */
  readonly bestRoundTripMs: number;
}

/** Uses the fastest recent round trip, because the others may have queued behind this node's own traffic. */
const linkDelayMs = ({ roundTripsMs, bestRoundTripMs }: Peer): number =>
  Math.min(...roundTripsMs.samples) - bestRoundTripMs;

/** All times are cumulative milliseconds. */
function readCounters({ clock, environment, metrics }: NodeContext, { storage }: LocalState) {
  const reads = storage.state.tables?.reads.latency.pool;
  return {
    at: clock.monotonic(),
    uploadedBytes: Object.values(metrics.api).reduce(
      (sum, api) => sum + api.connections.uploadedBytes,
      0,
    ),
    syncs: metrics.walSync.count,
    syncMs: metrics.walSync.sumMs,
    reads: reads?.count ?? 0,
    readMs: reads?.sumMs ?? 0,
    readOperations: storage.state.tables?.reads.operations ?? 0,
    thread: environment.mainThreadTime(),
    process: environment.processCpu(),
    activeMs: environment.eventLoopActiveMs?.() ?? 0,
  };
}

export class DelayMonitor {
  readonly #context: NodeContext;
  readonly #raftStore: RaftStore;
  readonly #local: LocalState;
  readonly #fetchDelays: RemoteCall<Probes, Report>;
  readonly #detector = new SlownessDetector();
  readonly #peers = new Map<NodeId, Peer>();
  readonly #syncMs = new SlidingWindow();
  readonly #cpuWaitMs = new SlidingWindow();
  readonly #idleShare = new SlidingWindow();
  readonly #usedCores = new SlidingWindow();
  readonly #readsPerSecond = new SlidingWindow();
  readonly #readMs = new SlidingWindow();
  readonly #readIops = new SlidingWindow();
  readonly #longestReadMs = new SlidingWindow();
  readonly #readProbe: ReadProbe;
  #counters: ReturnType<typeof readCounters>;
  #linkDelayMs = 0;

  constructor(context: NodeContext, raftStore: RaftStore, local: LocalState, messenger: Messenger) {
    this.#context = context;
    this.#raftStore = raftStore;
    this.#local = local;
    this.#readProbe = local.storage.state.createReadProbe(context.clock);
    this.#counters = readCounters(context, local);
    this.#fetchDelays = messenger.define('delays', 'json', ({ probeDisk, probeReads }) => {
      if (probeDisk) this.#probeDisk();
      if (probeReads) this.#probeReads();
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
      disk: this.#syncMs.median,
      reads: this.#longestReadMs.median,
      link: this.#linkDelayMs,
      cpu: this.#cpuWaitMs.median,
      cores: this.#counters.process.cores,
    };
  }

  #check(): void {
    const { health, heartbeats } = this.#raftStore;
    const voters = this.#otherVoters().filter((node) => heartbeats.isAlive(node));
    this.#sample(voters.flatMap((node) => this.#peers.get(node) ?? []));
    const successors = voters
      .filter((node) => heartbeats.acceptsLeadership(node))
      .flatMap((node) => this.#peers.get(node)?.delays ?? []);
    const usage = {
      idleShare: this.#idleShare.median,
      usedCores: this.#usedCores.median,
      reads: { perSecond: this.#readsPerSecond.median, meanMs: this.#readMs.median },
      readIops: this.#readIops.median,
    };
    const slowness = this.#detector.update(this.#delays, usage, successors, this.#counters.at);
    health.setSlowness(this.#checkFlapping() ?? slowness);
    // An idle node repeats its last sync time. After a long sync, this node and its peers measure again.
    const probeDisk = isSuspectSync(this.#syncMs.latest, successors);
    if (probeDisk) this.#probeDisk();
    // A slow node gets no more reads, so only probes can show whether it has recovered.
    if (health.slowness?.cause === 'reads') this.#probeReads();
    // The latest sample gives the peers time to fill their windows before the verdict.
    const probeReads = hasSuspectReads(
      Math.max(this.#longestReadMs.latest, this.#longestReadMs.median),
      usage,
    );
    for (const node of voters) void this.#poll(node, { probeDisk, probeReads });
  }

  /** Uses the last reports of unreachable peers too, so that the verdict lasts through an outage. */
  #checkFlapping(): Slowness | null {
    const { outages } = this.#raftStore.heartbeats;
    const peers = this.#otherVoters().flatMap(
      (node) => this.#peers.get(node)?.delays.outages ?? [],
    );
    const peerCount = lowerMedian(peers.map(({ count }) => count));
    if (peers.length === 0 || !outages.isFlapping(this.#counters.at, peerCount)) return null;
    const peerDelayMs = lowerMedian(peers.map(({ totalMs }) => totalMs));
    return { cause: 'flapping', delayMs: outages.totalMs, peerDelayMs };
  }

  /**
   * The other voters of this node's shards, which have the same writes to sync. A node without shards
   * uses those of the metadata group.
   */
  #otherVoters(): NodeId[] {
    const replicas = [...this.#raftStore.replicas.values()];
    const shards = replicas.filter(({ group }) => group !== META_GROUP);
    const voters = (shards.length > 0 ? shards : replicas)
      .flatMap(({ descriptor }) => descriptor.members)
      .filter(({ role, node }) => role === 'voter' && node !== this.#context.self);
    return [...new Set(voters.map(({ node }) => node))];
  }

  #sample(peers: readonly Peer[]): void {
    const before = this.#counters;
    const now = readCounters(this.#context, this.#local);
    this.#counters = now;
    const elapsedMs = now.at - before.at;

    const syncs = now.syncs - before.syncs;
    const meanSyncMs = syncs > 0 ? (now.syncMs - before.syncMs) / syncs : this.#syncMs.latest;
    this.#syncMs.add(Math.max(meanSyncMs, this.#local.storage.log.frameAgeMs()));

    const reads = now.reads - before.reads;
    this.#readsPerSecond.add((1000 * reads) / elapsedMs);
    this.#readMs.add((now.readMs - before.readMs) / Math.max(1, reads));

    // Not left to `#poll`: on a saturated link, polls time out, and the last delay would persist.
    const hasUploads = now.uploadedBytes - before.uploadedBytes >= LARGE_TRANSFER_BYTES;
    const { hasBulkTransfer, health } = this.#raftStore;
    if ((hasUploads || hasBulkTransfer) && health.slowness?.cause !== 'link')
      for (const peer of peers) peer.roundTripsMs.add(peer.bestRoundTripMs);
    const linkMs = lowerMedian(peers.map(linkDelayMs));
    // A single link does not show which end is at fault, so it can only lower the delay.
    this.#linkDelayMs = peers.length > 1 ? linkMs : Math.min(linkMs, this.#linkDelayMs);

    const waitMs = now.thread.waitMs - before.thread.waitMs;
    const runnableMs = now.thread.cpuMs - before.thread.cpuMs + waitMs;
    // The kernel's times omit blocking reads, and the event loop's omit the wait for a core on waking.
    const busyMs = Math.max(runnableMs, now.activeMs - before.activeMs);
    this.#cpuWaitMs.add((1000 * waitMs) / elapsedMs);
    this.#idleShare.add(Math.max(0, 1 - busyMs / elapsedMs));
    this.#usedCores.add((now.process.cpuMs - before.process.cpuMs) / elapsedMs);

    this.#readIops.add((1000 * (now.readOperations - before.readOperations)) / elapsedMs);
    this.#longestReadMs.add(this.#takeLongestReadMs());
  }

  /** Uses the longest read, because cache hits would dominate a mean. */
  #takeLongestReadMs(): number {
    const { syncMs = 0, poolMs = 0 } = this.#local.storage.state.tables?.reads.takeLongest() ?? {};
    const probeMs = this.#readProbe.takeMs();
    // A busy event loop is late to notice that the thread pool has completed a read.
    return Math.max(syncMs, Math.max(poolMs, probeMs) * this.#idleShare.latest);
  }

  #probeReads(): void {
    const spans = [...this.#local.storage.state.descriptors.values()]
      .filter(({ shard }) => shard !== META_GROUP)
      .flatMap((descriptor) => descriptor.spans);
    this.#readProbe.start(spans, this.#context.environment.random);
  }

  #probeDisk(): void {
    const hasNewSync = this.#context.metrics.walSync.count > this.#counters.syncs;
    if (!hasNewSync && !this.#raftStore.health.diskSpaceLow) this.#local.storage.log.probe();
  }

  async #poll(node: NodeId, probes: Probes): Promise<void> {
    const { clock } = this.#context;
    const sentAt = clock.monotonic();
    const isQueued = this.#raftStore.hasBulkTransfer;
    const delays = await this.#fetchDelays(node, probes);
    if (delays === undefined) return;
    const roundTripMs = clock.monotonic() - sentAt;
    const known = this.#peers.get(node);
    const roundTripsMs = known?.roundTripsMs ?? new SlidingWindow();
    const bestRoundTripMs = Math.min(roundTripMs, known?.bestRoundTripMs ?? Infinity);
    // A wait behind this node's own data must not make it slow. It does not prove a recovery either.
    const isOwnLoad = isQueued && this.#raftStore.health.slowness?.cause !== 'link';
    roundTripsMs.add(isOwnLoad ? bestRoundTripMs : roundTripMs);
    this.#peers.set(node, { delays, roundTripsMs, bestRoundTripMs });
  }
}
