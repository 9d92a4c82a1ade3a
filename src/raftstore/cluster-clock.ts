/**
 * A node's view of cluster time: its monotonic clock plus an offset that is slewed toward the
 * median of the live nodes' wall clocks. It never goes backward, and one wrong clock out of three
 * has no effect.
 */
import type { Clock } from '../common/clock.js';
import type { EpochMs, MonoMs, NodeId } from '../common/ids.js';

/** Maximum correction, as a fraction of the elapsed time. */
const MAX_SLEW_RATE = 0.1;
/** If the median is further ahead than this, the clock steps forward instead of slewing. */
const STEP_THRESHOLD_MS = 10_000;
/**
 * How long the skew must persist before a step. Nodes on one host share a clock that may be set
 * wrongly for a moment, and keys expired by a step cannot be restored.
 */
const STEP_DELAY_MS = 60_000;
const SAMPLE_TTL_MS = 3_000;
const NO_NODES: ReadonlySet<NodeId> = new Set();

interface ClockSample {
  /** The peer's wall clock minus the local monotonic clock at receipt. */
  readonly offset: number;
  /** The same for the peer's cluster clock, or null if that is not trusted yet. */
  readonly clusterOffset: number | null;
  readonly at: MonoMs;
}

export class ClusterClock {
  readonly #clock: Clock;
  readonly #samples = new Map<NodeId, ClockSample>();
  #offset: number;
  #adjustedAt: MonoMs;
  #last = 0;
  /** A forward step that is waiting for `STEP_DELAY_MS` to pass. */
  #pendingStep: { readonly skew: number; readonly since: MonoMs } | null = null;
  #trusted = false;

  /** Runs from `appliedTime`, the latest applied log time, until enough peers have reported. */
  constructor(clock: Clock, appliedTime: EpochMs) {
    this.#clock = clock;
    this.#adjustedAt = clock.monotonic();
    this.#offset = appliedTime - this.#adjustedAt;
    this.#last = appliedTime;
  }

  /** False until enough clocks have been sampled. No entry may be timestamped before then. */
  get trusted(): boolean {
    return this.#trusted;
  }

  now(): EpochMs {
    const now = Math.floor(this.#clock.monotonic() + this.#offset);
    if (now > this.#last) this.#last = now;
    return this.#last as EpochMs;
  }

  /**
   * The current time including any pending step. TTLs count from here so that the step cannot
   * expire them early: a suspended host is as likely as a wrong clock.
   */
  upperBound(): EpochMs {
    return (this.now() + (this.#pendingStep?.skew ?? 0)) as EpochMs;
  }

  /** Ensures that the clock is not behind the timestamp of an applied entry. */
  advanceTo(time: EpochMs): void {
    if (time <= this.#last) return;
    this.#last = time;
    this.#offset = Math.max(this.#offset, time - this.#clock.monotonic());
  }

  /** @param clusterMs - The peer's cluster time, or 0 if it is not trusted yet. */
  onHeartbeat(node: NodeId, wallMs: number, clusterMs = 0): void {
    const at = this.#clock.monotonic();
    const clusterOffset = clusterMs === 0 ? null : clusterMs - at;
    this.#samples.set(node, { offset: wallMs - at, clusterOffset, at });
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
   */
  adjust(
    votingNodes: number,
    nonVoting: ReadonlySet<NodeId> = NO_NODES,
    isNonVoting = false,
  ): void {
    const now = this.#clock.monotonic();
    const elapsed = Math.max(0, now - this.#adjustedAt);
    this.#adjustedAt = now;
    const samples: ClockSample[] = [];
    for (const [node, sample] of this.#samples) {
      if (now - sample.at <= SAMPLE_TTL_MS && !nonVoting.has(node)) samples.push(sample);
    }
    const offsets = samples.map(({ offset }) => offset);
    if (!isNonVoting) offsets.unshift(this.#clock.wall() - now);
    if (offsets.length === 0) return;
    // Require a majority, or an isolated node would follow its own wrong clock. Two-node clusters
    // are exempt: neither node can outvote the other, and the survivor must keep serving its
    // shards.
    if (offsets.length * 2 <= votingNodes && votingNodes !== 2) return;
    // After a restart, adopt the time of peers that kept running. Expiry times are based on it,
    // whereas the local applied time stopped while this node was down.
    const peerOffsets = this.#trusted
      ? []
      : samples.flatMap(({ clusterOffset }) => clusterOffset ?? []);
    this.#offset = Math.max(this.#offset, ...peerOffsets);
    const isInitialSync = !this.#trusted && peerOffsets.length === 0;
    this.#trusted = true;
    const skew = skewToMedian(offsets, this.#offset);
    // The first sync may step immediately: this node has not assigned any expiry times yet.
    if (isInitialSync && skew > 0) this.#offset += skew;
    else if (skew > STEP_THRESHOLD_MS) this.#step(skew, now);
    else {
      this.#pendingStep = null;
      this.#offset += Math.max(-MAX_SLEW_RATE * elapsed, Math.min(MAX_SLEW_RATE * elapsed, skew));
    }
  }

  /** Steps forward once the skew has persisted for `STEP_DELAY_MS`. */
  #step(skew: number, now: MonoMs): void {
    const since = this.#pendingStep?.since ?? now;
    const isConfirmed = now - since >= STEP_DELAY_MS;
    this.#pendingStep = isConfirmed ? null : { skew: Math.floor(skew), since };
    if (isConfirmed) this.#offset += skew;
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
