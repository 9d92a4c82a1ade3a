/**
 * Helps lagging followers of the groups that this node leads. The leader retains the log that they
 * need, and slows its writes if they would otherwise never catch up. Both are bounded, so that a
 * slow minority cannot stall the group.
 *
 * @see docs/internals/raft.md#catching-up for what each threshold gains.
 */

import type { MonoMs } from '../common/time.js';
import type { RaftStatus } from '../raft/types.js';
import type { GroupId, LogIndex, NodeId, ReplicaId } from '../shard/ids.js';
import type { RaftStoreContext } from './context.js';
import type { Replica } from './replica/replica.js';

const SAMPLE_MS = 1_000;
/** After this many throttled samples, one is left unthrottled to measure the clients' demand. */
const MAX_THROTTLED_SAMPLES = 8;
/** Bounds both the unused write quota and the wait that one large write causes for later ones. */
const QUOTA_SECONDS = 0.25;
/** Retained log may use this share of the free disk space. */
export const FREE_DISK_SHARE = 1 / 4;
/** The WAL can need this many bytes on disk per byte of retained log. */
const WAL_SPACE_AMPLIFICATION = 2;
/**
 * The least allowance while a peer has no room for a snapshot, in windows of appends in flight. A follower
 * gets a quarter of it, which is twice the lag at which `ShardSpace` refuses writes.
 */
const LOW_PEER_WINDOWS = 12;
/** A follower that is silent for less than this keeps the log that follows its snapshot. */
const ABSENT_AFTER_MS = 10_000;
/** The log's growth is averaged over about as long as the snapshot of a large shard takes. */
const GROWTH_WINDOW_MS = 15 * 60_000;

/** A moving average of a byte rate. */
class Rate {
  /** Bytes counted since the last sample. */
  bytes = 0;
  perSecond = 0;

  sample(elapsedMs: number): void {
    const latest = (1000 * this.bytes) / elapsedMs;
    this.perSecond = this.perSecond === 0 ? latest : (this.perSecond + latest) / 2;
    this.bytes = 0;
  }
}

/** Limits the writes to the groups that one node follows, since they share its link, CPU and disk. */
class Throttle {
  /** A token bucket, which the write queues drain. */
  quotaBytes = 0;
  limitPerSecond = Infinity;
  /** The rate of writes while they are not throttled. */
  readonly demand = new Rate();
  /** The rate at which the follower node accepts log and snapshot bytes. Null unless it lags. */
  intake: Rate | null = null;
  /** The follower node's lag, summed over its groups on each tick. */
  lagBytes = 0;
  #throttledSamples = 0;

  /**
   * Limits writes to half of the node's intake. A node that takes less than half of the demand, or
   * less than an eighth of a window per second, is not worth waiting for.
   *
   * @param windowBytes - How far a healthy node may lag, because of appends in flight.
   */
  sample(elapsedMs: number, windowBytes: number): void {
    const wasThrottled = this.limitPerSecond !== Infinity;
    if (wasThrottled) this.demand.bytes = 0;
    else this.demand.sample(elapsedMs);
    this.#throttledSamples = wasThrottled ? this.#throttledSamples + 1 : 0;
    this.intake?.sample(elapsedMs);
    if (this.lagBytes <= windowBytes / 4) this.intake = null;
    else if (this.lagBytes > 2 * windowBytes) this.intake ??= new Rate();
    const [intake, demand] = [this.intake?.perSecond ?? 0, this.demand.perSecond];
    const helps = intake >= Math.max(windowBytes / 8, demand / 2) && intake / 2 < demand;
    this.limitPerSecond =
      helps && this.#throttledSamples < MAX_THROTTLED_SAMPLES ? intake / 2 : Infinity;
  }

  refill(elapsedMs: number): void {
    if (this.limitPerSecond === Infinity) return;
    const max = this.limitPerSecond * QUOTA_SECONDS;
    const earned = (this.limitPerSecond * elapsedMs) / 1000;
    this.quotaBytes = Math.min(max, Math.max(this.quotaBytes, -max) + earned);
  }
}

/** A group that this node leads. */
interface LedGroup {
  /** The Raft status at the previous tick. */
  view: RaftStatus;
  /** By follower, from the start of a snapshot until the follower has caught up. */
  readonly snapshotIndexes: Map<ReplicaId, LogIndex>;
}

/** How much more log the node may retain. */
interface Allowance {
  bytes: number;
  entries: number;
}

export class CatchUp {
  readonly #context: RaftStoreContext;
  /** Least recently written first, so that throttled groups take turns. */
  readonly #groups = new Map<Replica, LedGroup>();
  readonly #throttles = new Map<NodeId, Throttle>();
  /** The log that this node has appended as a leader, decaying exponentially over `GROWTH_WINDOW_MS`. */
  readonly #recentLog = { bytes: 0, entries: 0 };
  #tickedAt: MonoMs;
  #sampledAt: MonoMs;

  constructor(context: RaftStoreContext) {
    this.#context = context;
    this.#tickedAt = context.clock.monotonic();
    this.#sampledAt = this.#tickedAt;
  }

  /** @param index - A lower bound on the index of the outgoing snapshot, or null if sending failed. */
  onSnapshot(group: GroupId, to: ReplicaId, index: LogIndex | null): void {
    const replica = this.#context.replicas.get(group);
    if (!replica?.isLeader) return;
    const { snapshotIndexes } = this.#ledGroup(replica);
    if (index === null) snapshotIndexes.delete(to);
    else snapshotIndexes.set(to, index);
    // Taking the snapshot flushes the store, which may compact the log before the next tick.
    this.#updateGroups();
  }

  onSnapshotChunk(to: NodeId, bytes: number): void {
    const intake = this.#throttles.get(to)?.intake;
    if (intake) intake.bytes += bytes;
  }

  onTick(now: MonoMs): void {
    const { limits, replicas, scheduler } = this.#context;
    for (const replica of replicas.values()) if (replica.isLeader) this.#ledGroup(replica);
    const isSampleDue = now - this.#sampledAt >= SAMPLE_MS;
    for (const throttle of this.#throttles.values()) {
      if (isSampleDue) throttle.sample(now - this.#sampledAt, limits.maxInflightBytes);
      throttle.refill(now - this.#tickedAt);
    }
    const decay = Math.exp((this.#tickedAt - now) / GROWTH_WINDOW_MS);
    this.#recentLog.bytes *= decay;
    this.#recentLog.entries *= decay;
    this.#tickedAt = now;
    if (isSampleDue) this.#sampledAt = now;
    this.#updateGroups();
    // The groups whose heartbeat is due are already scheduled, and must not get the new quota first.
    for (const { group, throttle } of this.#groups.keys())
      if (throttle !== null) scheduler.wakeLast(group);
  }

  /** The fraction of the log that this node may retain which an average second of writes fills. */
  logFillPerSecond(): number {
    const { bytes, entries } = this.#recentLog;
    // The allowance shrinks as the log takes disk space, so use the space that is left when they meet.
    const finalFreeBytes =
      this.#context.freeDiskBytes() / (1 + WAL_SPACE_AMPLIFICATION * FREE_DISK_SHARE);
    const allowance = this.#fullAllowance(finalFreeBytes);
    const fraction = Math.max(bytes / Math.max(1, allowance.bytes), entries / allowance.entries);
    return fraction / (GROWTH_WINDOW_MS / 1000);
  }

  #fullAllowance(freeDiskBytes: number): Allowance {
    const { limits } = this.#context;
    const bytes = Math.min(limits.snapshotLogBytes, FREE_DISK_SHARE * freeDiskBytes);
    return { bytes, entries: limits.maxHeldEntries };
  }

  #ledGroup(replica: Replica): LedGroup {
    const led = this.#groups.get(replica) ?? { view: replica.view(), snapshotIndexes: new Map() };
    this.#groups.set(replica, led);
    return led;
  }

  #updateGroups(): void {
    const { limits, wal, freeDiskBytes, heartbeats } = this.#context;
    const allowance = this.#fullAllowance(freeDiskBytes());
    if (heartbeats.isAnyPeerLow)
      allowance.bytes = Math.max(allowance.bytes, LOW_PEER_WINDOWS * limits.maxInflightBytes);
    const lagging: Replica[] = [];
    for (const throttle of this.#throttles.values()) throttle.lagBytes = 0;
    // The log after a snapshot gets its allowance first, or the snapshot would be repeated.
    const groups = [...this.#groups].sort(
      ([, a], [, b]) => b.snapshotIndexes.size - a.snapshotIndexes.size,
    );
    for (const [replica, led] of groups) {
      const [previous, view] = [led.view, replica.view()];
      const isLeading = replica.isLeader && !replica.stopped;
      led.view = view;
      if (!isLeading || view.lastIndex > previous.lastIndex) this.#groups.delete(replica);
      if (isLeading) {
        this.#groups.set(replica, led);
        this.#recentLog.bytes += replica.raft.logBytes(previous.lastIndex, view.lastIndex);
        this.#recentLog.entries += view.lastIndex - previous.lastIndex;
      }
      const retainAfter = isLeading
        ? this.#updateFollowers(replica, previous, allowance)
        : view.commit;
      wal.hold(replica.group, retainAfter < view.commit ? retainAfter : null);
      if (retainAfter < view.commit) lagging.push(replica);
      allowance.bytes -= replica.raft.logBytes(retainAfter, view.commit);
      allowance.entries -= view.commit - retainAfter;
    }
    // Lagging groups share one in-flight window, or they would overflow the peer's send queue.
    for (const { raft } of lagging) raft.setCatchUpWindow(limits.maxInflightBytes / lagging.length);
  }

  /** Updates the followers' throttles, applies the strictest, and returns the index after which to retain the log. */
  #updateFollowers(replica: Replica, previous: RaftStatus, allowance: Allowance): LogIndex {
    const { raft } = replica;
    const { view, snapshotIndexes } = this.#ledGroup(replica);
    let retainAfter = view.commit;
    let strictest: Throttle | undefined;
    for (const { replica: id, match } of view.progress) {
      const node = replica.nodeForReplica(id);
      if (id === replica.self || node === null) continue;
      const throttle = this.#throttles.get(node) ?? new Throttle();
      this.#throttles.set(node, throttle);
      if (throttle.limitPerSecond < (strictest?.limitPerSecond ?? Infinity)) strictest = throttle;
      throttle.demand.bytes += raft.logBytes(previous.lastIndex, view.lastIndex);
      const matchBefore = previous.progress.find((member) => member.replica === id)?.match;
      if (throttle.intake && matchBefore)
        throttle.intake.bytes += raft.logBytes(matchBefore, match);

      const position = Math.max(match, snapshotIndexes.get(id) ?? 0) as LogIndex;
      const lag = raft.logBytes(position, view.commit);
      const used = Math.max(lag / allowance.bytes, (view.commit - position) / allowance.entries);
      if (match >= position && match >= previous.commit) snapshotIndexes.delete(id);
      const gotSnapshot = snapshotIndexes.has(id);
      if (position < view.lastCompacted.index || used > (gotSnapshot ? 1 : 1 / 4)) continue;
      if (lag > this.#maxLag(replica, node, gotSnapshot)) continue;
      if (position < retainAfter) retainAfter = position;
      // A slow node would set the pace of the writes for as long as its fault lasts.
      if (this.#context.heartbeats.isSlow(node)) continue;
      // Writes do not prolong a snapshot, so they are slowed only if the log might outgrow the allowance.
      if (match >= position || used > 1 / 4) throttle.lagBytes += lag;
    }
    if (replica.throttle !== null && strictest === undefined) replica.wake();
    replica.throttle = strictest ?? null;
    return retainAfter;
  }

  /** The bytes of log beyond which the follower gets a new snapshot instead. */
  #maxLag(replica: Replica, node: NodeId, gotSnapshot: boolean): number {
    const { heartbeats, limits } = this.#context;
    if (heartbeats.isDead(node)) return 0;
    const silentMs = heartbeats.silentMs(node);
    if (gotSnapshot && silentMs < ABSENT_AFTER_MS) return Infinity;
    if (silentMs === 0) return limits.logBytesPerGroup;
    // Copying a small shard is quicker than replaying a long log.
    return Math.min(limits.logBytesPerGroup, 2 * (replica.stateMachine?.state.counts().bytes ?? 0));
  }
}
