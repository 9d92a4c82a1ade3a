/**
 * Remembers when this node's link cut it off from the cluster, and decides whether that link flaps.
 * Like route flap damping (RFC 2439), this keeps leaders away until the link has proved stable.
 *
 * @see docs/internals/raft.md#the-control-connection
 */

/** Older outages are forgotten. */
const WINDOW_MS = 5 * 60_000;
/** One outage more than the peers proves nothing, as their report of a shared one may be late. */
const MIN_EXCESS_OUTAGES = 2;
/** A link is stable once it has stayed up for this many times the longest interval between its outages. */
const STABLE_INTERVALS = 2;

/** All times are monotonic milliseconds. */
export class LinkOutages {
  #outages: { readonly endedAt: number; readonly durationMs: number }[] = [];
  #current: { readonly startedAt: number; isOwnLink: boolean } | null = null;

  /** Call on the first connection to a peer's process. Its start explains any current outage. */
  onPeerStarted(): void {
    if (this.#current !== null) this.#current.isOwnLink = false;
  }

  /**
   * Call periodically while this node reaches no quorum.
   *
   * @param lostPeers - How many peers have just fallen silent. With one, either end could be at fault.
   */
  onCutOff(now: number, lostPeers: number): void {
    this.#current ??= { startedAt: now, isOwnLink: lostPeers > 1 };
  }

  /** Call periodically while this node reaches a quorum. */
  onConnected(now: number): void {
    if (this.#current?.isOwnLink)
      this.#outages.push({ endedAt: now, durationMs: now - this.#current.startedAt });
    this.#current = null;
    this.#outages = this.#outages.filter(({ endedAt }) => now - endedAt < WINDOW_MS);
  }

  /** The number of recent outages. */
  get count(): number {
    return this.#outages.length;
  }

  /** Their total duration, from when each was detected. */
  get totalMs(): number {
    return Math.round(this.#outages.reduce((sum, { durationMs }) => sum + durationMs, 0));
  }

  /** @param peerCount - The typical `count` of the peers. A fault that all nodes share blames none. */
  isFlapping(now: number, peerCount: number): boolean {
    if (this.count - peerCount < MIN_EXCESS_OUTAGES) return false;
    const ends = this.#outages.map(({ endedAt }) => endedAt);
    const longestIntervalMs = Math.max(...ends.slice(1).map((end, i) => end - ends[i]!));
    return now - ends.at(-1)! < STABLE_INTERVALS * longestIntervalMs;
  }
}
