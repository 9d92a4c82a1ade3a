/**
 * The cluster clock of one node: its monotonic clock plus an offset that is slewed towards the
 * median of the live nodes' wall clocks, never back (DESIGN section 6, "Time"). One wrong clock
 * among three moves nothing.
 */
import type { Clock } from '../common/clock.js';
import type { EpochMs, MonoMs, NodeId } from '../common/ids.js';

/** At most this share of the time that passed is added or held back. */
const SLEW = 0.1;
/** A lead of the median above this is stepped, forward only, and not slewed. */
const STEP_MS = 10_000;
/**
 * So long it must stand first: nodes on one machine share one clock, which an operator may set
 * wrong and right again, and deadlines that a step has passed are gone for good.
 */
const STAND_MS = 60_000;
/** A clock not heard of for so long says nothing any more. */
const STALE_MS = 3_000;
const NOBODY: ReadonlySet<NodeId> = new Set();

interface Heard {
  /** The peer's wall clock minus our monotonic clock when it came. */
  readonly offset: number;
  /** The same of its cluster clock; null: it has none to trust yet. */
  readonly cluster: number | null;
  readonly at: MonoMs;
}

export class ClusterClock {
  readonly #clock: Clock;
  readonly #heard = new Map<NodeId, Heard>();
  #offset: number;
  #adjustedAt: MonoMs;
  #last = 0;
  /** A lead above a step that has not stood for long enough, and since when; null: none. */
  #doubtful: { readonly lead: number; readonly since: MonoMs } | null = null;
  #trusted = false;

  /**
   * Goes on from `appliedTime`, the newest time in the state machine, until enough clocks are
   * heard.
   */
  constructor(clock: Clock, appliedTime: EpochMs) {
    this.#clock = clock;
    this.#adjustedAt = clock.monotonic();
    this.#offset = appliedTime - this.#adjustedAt;
    this.#last = appliedTime;
  }

  /** False: too few clocks were heard since the start; nothing may be stamped yet. */
  get trusted(): boolean {
    return this.#trusted;
  }

  now(): EpochMs {
    const now = Math.floor(this.#clock.monotonic() + this.#offset);
    if (now > this.#last) this.#last = now;
    return this.#last as EpochMs;
  }

  /**
   * What the time may turn out to be: deadlines from now on count from here. While a lead is in
   * doubt that is the later of the two, for a machine that has slept is as likely as a wrong clock.
   */
  latest(): EpochMs {
    return (this.now() + (this.#doubtful?.lead ?? 0)) as EpochMs;
  }

  /** An entry applied here carried this time: the clock is never behind it, and goes on from it. */
  atLeast(time: EpochMs): void {
    if (time <= this.#last) return;
    this.#last = time;
    this.#offset = Math.max(this.#offset, time - this.#clock.monotonic());
  }

  /** `clusterMs`: the peer's cluster clock; 0: it does not trust it yet. */
  onBeat(node: NodeId, wallMs: number, clusterMs = 0): void {
    const at = this.#clock.monotonic();
    const cluster = clusterMs === 0 ? null : clusterMs - at;
    this.#heard.set(node, { offset: wallMs - at, cluster, at });
  }

  /** Whoever is gone has no say: a wrong clock of its would side with the next that goes wrong. */
  onPeerDown(node: NodeId): void {
    this.#heard.delete(node);
  }

  /**
   * Once per heartbeat: towards the median of the live clocks of the `nodes` that decide. Those in
   * `outside` do not; `isOutside`: this one neither.
   */
  adjust(nodes: number, outside: ReadonlySet<NodeId> = NOBODY, isOutside = false): void {
    const now = this.#clock.monotonic();
    const elapsed = Math.max(0, now - this.#adjustedAt);
    this.#adjustedAt = now;
    const heard: Heard[] = [];
    for (const [node, one] of this.#heard) {
      if (now - one.at <= STALE_MS && !outside.has(node)) heard.push(one);
    }
    const offsets = heard.map(({ offset }) => offset);
    if (!isOutside) offsets.unshift(this.#clock.wall() - now);
    if (offsets.length === 0) return;
    // Of fewer the median is nobody's: one wrong clock that is cut off would follow itself. Two can
    // never outvote each other; there the one that is left must serve what it holds alone.
    if (offsets.length * 2 <= nodes && nodes !== 2) return;
    // Who ran on has the time that deadlines were made with; applied time stood still meanwhile.
    const known = this.#trusted ? [] : heard.flatMap(({ cluster }) => cluster ?? []);
    this.#offset = Math.max(this.#offset, ...known);
    const first = !this.#trusted && known.length === 0;
    this.#trusted = true;
    const lead = leadOfMedian(offsets, this.#offset);
    // Before its first median this node stamped nothing that a step could make expire early.
    if (first && lead > 0) this.#offset += lead;
    else if (lead > STEP_MS) this.#step(lead, now);
    else {
      this.#doubtful = null;
      this.#offset += Math.max(-SLEW * elapsed, Math.min(SLEW * elapsed, lead));
    }
  }

  /** Takes the whole lead once it has stood. */
  #step(lead: number, now: MonoMs): void {
    const since = this.#doubtful?.since ?? now;
    const hasStood = now - since >= STAND_MS;
    this.#doubtful = hasStood ? null : { lead: Math.floor(lead), since };
    if (hasStood) this.#offset += lead;
  }
}

/**
 * How far the median of `offsets` is ahead of `offset`, the clock's own. Of an even number all
 * between the two in the middle are medians, and a clock that stands there stays: of two that
 * disagree nobody knows which is wrong, and cluster time is what both once agreed on.
 */
function leadOfMedian(offsets: number[], offset: number): number {
  offsets.sort((a, b) => a - b);
  const lower = offsets[Math.floor((offsets.length - 1) / 2)] as number;
  const upper = offsets[Math.floor(offsets.length / 2)] as number;
  return Math.max(lower, Math.min(upper, offset)) - offset;
}
