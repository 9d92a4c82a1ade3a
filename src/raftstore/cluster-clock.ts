/**
 * A node's view of cluster time, which drives expiry and deduplication. It measures elapsed time:
 * it never goes backward and does not follow jumps of the wall clock, so a TTL lasts as long as
 * requested. A replicated offset, normally 0, converts it to Unix time and absorbs those jumps.
 *
 * Drift is slewed toward the median of the live nodes' reference times (wall clock minus offset),
 * so one wrong clock out of three has no effect.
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
  #offset: number;
  #adjustedAt: MonoMs;
  #last = 0;
  readonly #wallOffsetMs: () => number;
  /** Since when this node's wall clock and the median have agreed on a jump. */
  #jumpedAt: MonoMs | null = null;
  #proposedWallOffsetMs: number | null = null;
  #trusted = false;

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
    const isInitialSync = !this.#trusted && peerOffsets.length === 0;
    this.#trusted = true;
    const skew = skewToMedian(offsets, this.#offset);
    if (isInitialSync && skew > 0) {
      // Only the wall clocks can tell how long the whole cluster was down.
      this.#offset += skew;
    } else if (Math.abs(skew) <= STEP_THRESHOLD_MS) {
      this.#offset += Math.max(-MAX_SLEW_RATE * elapsed, Math.min(MAX_SLEW_RATE * elapsed, skew));
    } else if (skew > 0) this.#catchUpWithPeers(samples, skew);
    this.#detectJump(skewToMedian(offsets, this.#offset), now);
  }

  /** If a peer's cluster time is ahead as well, this machine was paused and no clock has jumped. */
  #catchUpWithPeers(samples: readonly ClockSample[], skew: number): void {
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

/**
 * Returns how far the median of `offsets` is ahead of `offset`. With an even count, any value
 * between the two middle samples counts as the median: there is no way to tell which of the two is
 * wrong, so a clock between them stays where it is.
 */
function skewToMedian(offsets: number[], offset: number): number {
  offsets.sort((a, b) => a - b);
  const lower = offsets[Math.floor((offsets.length - 1) / 2)] as number;
  const upper = offsets[Math.floor(offsets.length / 2)] as number;
  return Math.max(lower, Math.min(upper, offset)) - offset;
}
