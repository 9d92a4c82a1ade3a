/**
 * A node's view of cluster time, which drives expiry and deduplication. It measures elapsed time:
 * it never goes backward and does not follow jumps of the wall clock, so a TTL lasts as long as
 * requested. A replicated offset, normally 0, converts it to Unix time and absorbs those jumps.
 *
 * Drift is slewed toward the median of the live nodes' reference times (wall clock minus offset),
 * but only as far as half of all voting nodes confirm. A minority of wrong clocks thus has no effect,
 * even if it is most of the nodes that are up.
 *
 * @see docs/internals/cluster-time.md
 */
import type { Clock } from '../common/clock.js';
import type { EpochMs, MonoMs } from '../common/time.js';
import type { NodeId } from '../shard/ids.js';

/** Maximum correction, as a fraction of the elapsed time. */
const MAX_SLEW_RATE = 0.1;
/** A larger skew is a jump. Slewing it away would take more than 50 s. */
const STEP_THRESHOLD_MS = 5_000;
/** How long a jump must persist before the wall-clock offset follows it. */
const JUMP_DELAY_MS = 10_000;
/** A jump back to cluster time is almost certainly a correction, so it is followed sooner. */
const RETURN_DELAY_MS = 500;
/** Clocks that differ by no more than this are considered to agree. */
export const CLOCK_TOLERANCE_MS = 1_000;
const SAMPLE_TTL_MS = 3_000;
/** How long a cold start waits for the missing nodes if their clocks could change the result. */
const COLD_START_WAIT_MS = 3_000;
const NO_NODES: ReadonlySet<NodeId> = new Set();

interface ClockSample {
  /** The peer's reference time minus the local monotonic clock at receipt. */
  readonly offset: number;
  /** Like `offset`, for the peer's cluster clock. Null if that clock is not trusted yet. */
  readonly clusterOffset: number | null;
  readonly at: MonoMs;
}

export class ClusterClock {
  readonly #clock: Clock;
  readonly #samples = new Map<NodeId, ClockSample>();
  /**
   * Cluster time minus the monotonic clock. Samples are relative to that clock too, so that they do not
   * age. Only `wallOffsetMs` is another kind of offset.
   */
  #offset: number;
  #adjustedAt: MonoMs;
  #last = 0;
  readonly #wallOffsetMs: () => number;
  /** Since when this node's wall clock and the median have agreed on a jump. */
  #jumpedAt: MonoMs | null = null;
  #proposedWallOffsetMs: number | null = null;
  #trusted = false;
  /** Since when this node has heard half of the clocks, from nodes none of which knows the time. */
  #coldStartAt: MonoMs | null = null;
  #missingClocks = 0;

  /** Runs from `appliedTime`, the latest applied log time, until enough peers have reported. */
  constructor(clock: Clock, appliedTime: EpochMs, wallOffsetMs = (): number => 0) {
    this.#wallOffsetMs = wallOffsetMs;
    this.#clock = clock;
    this.#adjustedAt = this.#elapsed();
    this.#offset = appliedTime - this.#adjustedAt;
    this.#last = appliedTime;
  }

  /** False until enough clocks have been sampled. No entry may be timestamped before then. */
  get trusted(): boolean {
    return this.#trusted;
  }

  /**
   * How many more voting nodes must start before the time is known, if this node has a quorum and
   * lacks only their clocks. Otherwise 0.
   */
  get missingClocks(): number {
    return this.#missingClocks;
  }

  now(): EpochMs {
    const now = Math.floor(this.#elapsed() + this.#offset);
    if (now > this.#last) this.#last = now;
    return this.#last as EpochMs;
  }

  /** Unix time minus cluster time, in milliseconds. The same on every node, and normally 0. */
  get wallOffsetMs(): number {
    return this.#wallOffsetMs();
  }

  /** The offset that would follow a confirmed jump of the wall clocks, or null if there is none. */
  get proposedWallOffsetMs(): number | null {
    return this.#proposedWallOffsetMs;
  }

  /** Cluster time according to this node's wall clock alone. */
  referenceTime(): number {
    return this.#clock.wall() - this.wallOffsetMs;
  }

  /** How far this node's wall clock is ahead of the time that clients see, or 0 if unknown. */
  get localSkewMs(): number {
    return this.#trusted ? this.referenceTime() - this.now() : 0;
  }

  /** Ensures that the clock is not behind the timestamp of an applied entry. */
  advanceTo(time: EpochMs): void {
    if (time <= this.#last) return;
    this.#last = time;
    this.#offset = Math.max(this.#offset, time - this.#elapsed());
  }

  /** @param clusterMs - The peer's cluster time, or 0 if it is not trusted yet. */
  onHeartbeat(node: NodeId, referenceMs: number, clusterMs = 0): void {
    const at = this.#elapsed();
    const clusterOffset = clusterMs === 0 ? null : clusterMs - at;
    this.#samples.set(node, { offset: referenceMs - at, clusterOffset, at });
  }

  /** Drops the peer's sample, which could otherwise form a majority with the next wrong clock. */
  onPeerDown(node: NodeId): void {
    this.#samples.delete(node);
  }

  /**
   * Moves toward the median of the live voting nodes' clocks. Called once per heartbeat.
   *
   * Two thresholds apply. The node trusts no time until it hears a majority, or a quorum (`isQuorum`).
   * It then moves time only as far as half of all voting nodes confirm.
   *
   * @param nonVoting - Peers whose clocks are ignored.
   * @param isNonVoting - Whether this node's own clock is ignored too.
   * @param isQuorum - Whether this node and the given peers may proceed without a majority.
   */
  adjust(
    votingNodes: number,
    nonVoting: ReadonlySet<NodeId> = NO_NODES,
    isNonVoting = false,
    isQuorum = (_peers: readonly NodeId[]): boolean => false,
  ): void {
    const now = this.#elapsed();
    const elapsed = Math.max(0, now - this.#adjustedAt);
    this.#adjustedAt = now;
    this.#proposedWallOffsetMs = null;
    this.#missingClocks = 0;
    const recent = [...this.#samples].filter(([, { at }]) => now - at <= SAMPLE_TTL_MS);
    const samples = recent.flatMap(([node, sample]) => (nonVoting.has(node) ? [] : sample));
    const offsets = samples.map(({ offset }) => offset);
    if (!isNonVoting) offsets.unshift(this.referenceTime() - now);
    if (offsets.length === 0) return;
    // A node must not follow its own wrong clock, even if it is a quorum by itself. A second clock
    // prevents that (see `skewToMedian`). Two-node clusters are exempt: neither node can outvote
    // the other, and the survivor must keep serving its shards.
    const hasEnoughClocks =
      offsets.length * 2 > votingNodes ||
      votingNodes === 2 ||
      (offsets.length > 1 && isQuorum(recent.map(([node]) => node)));
    if (!hasEnoughClocks) return;
    // After a restart, adopt the time of peers that kept running. Expiry times are based on it,
    // whereas the local applied time stopped while this node was down.
    const peerOffsets = this.#trusted
      ? []
      : samples.flatMap(({ clusterOffset }) => clusterOffset ?? []);
    this.#offset = Math.max(this.#offset, ...peerOffsets);
    const isColdStart = !this.#trusted && peerOffsets.length === 0;
    if (isColdStart && !this.#tryColdStart(offsets, votingNodes, now)) return;
    this.#trusted = true;
    const confirmedSkew = () => skewToMedian(offsets, this.#offset, half(votingNodes));
    // Only the wall clocks can tell how long the whole cluster was down.
    if (isColdStart) this.#offset += Math.max(0, confirmedSkew());
    this.#catchUpWithPeers(samples, skewToMedian(offsets, this.#offset));
    const skew = confirmedSkew();
    if (Math.abs(skew) <= STEP_THRESHOLD_MS)
      this.#offset += Math.max(-MAX_SLEW_RATE * elapsed, Math.min(MAX_SLEW_RATE * elapsed, skew));
    this.#detectJump(confirmedSkew(), now);
  }

  /**
   * Records what a cold start still waits for, and returns whether it may proceed. Fewer than half of the
   * clocks are never enough, even if their nodes could commit.
   *
   * Suppose that two of five nodes start an hour after the last log entry:
   *
   * - If they trusted their clocks, and both were a day ahead, they would expire a day's worth of keys.
   * - If they resumed from that entry, they would be an hour behind. A lock that they granted for 30 s
   *   would end as soon as the other three nodes added the hour.
   */
  #tryColdStart(offsets: number[], votingNodes: number, now: MonoMs): boolean {
    this.#missingClocks = Math.max(0, half(votingNodes) - offsets.length);
    if (this.#missingClocks > 0) {
      this.#coldStartAt = null;
      return false;
    }
    this.#coldStartAt ??= now;
    if (offsets.length >= votingNodes || now - this.#coldStartAt >= COLD_START_WAIT_MS) return true;
    const medianDowntimeMs = skewToMedian(offsets, this.#offset);
    // One node of two has no second opinion. Its peer may well be running, and about to connect.
    if (offsets.length === 1) return medianDowntimeMs <= CLOCK_TOLERANCE_MS;
    // Suppose that three of five clocks put the downtime at 60 s, 60 s and, wrongly, 0 s. The median is
    // 60 s, but three clocks confirm only 0 s. A fourth clock would settle that, so it is worth a wait.
    const confirmedDowntimeMs = skewToMedian(offsets, this.#offset, half(votingNodes));
    return medianDowntimeMs - Math.max(0, confirmedDowntimeMs) <= CLOCK_TOLERANCE_MS;
  }

  /**
   * If a peer's cluster time is ahead as well, this machine was paused and no clock has jumped. The
   * median of the live clocks is enough here, because the step ends at a time that the cluster already has.
   */
  #catchUpWithPeers(samples: readonly ClockSample[], skew: number): void {
    if (skew <= STEP_THRESHOLD_MS) return;
    const latest = Math.max(...samples.map(({ clusterOffset }) => clusterOffset ?? this.#offset));
    const lag = latest - this.#offset;
    if (lag > CLOCK_TOLERANCE_MS) this.#offset += Math.min(lag, skew);
  }

  /**
   * The proposal comes from the local wall clock, and the median only confirms it. Samples of peers
   * that have not applied the last offset yet can therefore not cause a second correction.
   */
  #detectJump(skew: number, now: MonoMs): void {
    const { localSkewMs } = this;
    if (Math.abs(skew) <= STEP_THRESHOLD_MS || Math.abs(localSkewMs - skew) > CLOCK_TOLERANCE_MS) {
      this.#jumpedAt = null;
      return;
    }
    this.#jumpedAt ??= now;
    const offsetMs = Math.round(this.wallOffsetMs + localSkewMs);
    const isReturn = Math.abs(offsetMs) <= STEP_THRESHOLD_MS;
    if (now - this.#jumpedAt < (isReturn ? RETURN_DELAY_MS : JUMP_DELAY_MS)) return;
    this.#proposedWallOffsetMs = isReturn ? 0 : offsetMs;
  }

  #elapsed(): MonoMs {
    return (this.#clock.monotonic() + (this.#clock.suspendedMs?.() ?? 0)) as MonoMs;
  }
}

/** The fewest nodes that are not a minority. */
const half = (nodes: number): number => Math.ceil(nodes / 2);

/**
 * Returns how far the median of `offsets` is ahead of `offset`. With an even count, any value
 * between the two middle samples counts as the median: there is no way to tell which of the two is
 * wrong, so a clock between them stays where it is.
 *
 * @param minClocks - The skew goes only as far as this many samples confirm. For samples that are 0, 60
 *   and 60 s ahead, it is 60 s if two must confirm it, and 0 if three must.
 */
function skewToMedian(offsets: number[], offset: number, minClocks = 1): number {
  const rank = Math.max(minClocks, Math.floor(offsets.length / 2) + 1);
  if (rank > offsets.length) return 0;
  offsets.sort((a, b) => a - b);
  const lower = offsets[offsets.length - rank] as number;
  const upper = offsets[rank - 1] as number;
  return Math.max(lower, Math.min(upper, offset)) - offset;
}
