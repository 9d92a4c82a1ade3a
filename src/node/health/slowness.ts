/**
 * Decides whether this node's disk, network link or CPU is much slower than those of its peers.
 *
 * A node's own load must not make it slow: the load would follow its leaders to the next node.
 *
 * @see docs/internals/repair.md#slow-nodes
 */
import type { Slowness } from '../../api/status.js';
import { Backoff } from '../../common/backoff.js';

/** What delayed a node recently. Peers exchange it as JSON. */
export interface Delays {
  /** Milliseconds per WAL sync. */
  readonly disk: number;
  /** Milliseconds of the longest store read in a second. */
  readonly reads: number;
  /** Milliseconds that a round trip to a quorum takes beyond its best time since the node started. */
  readonly link: number;
  /** Milliseconds per second that the main thread waited for a core. */
  readonly cpu: number;
  /** The cores that the node may use. */
  readonly cores: number;
}

/** How busy this node was while it measured its delays. */
export interface Usage {
  /** The share of the time in which the event loop had nothing to do, from 0 to 1. */
  readonly idleShare: number;
  /** The CPU time of the whole process, in seconds per second. */
  readonly usedCores: number;
  /** The store's reads in the thread pool: their rate, and their mean latency in milliseconds. */
  readonly reads: { readonly perSecond: number; readonly meanMs: number };
  /** The disk operations per second that those reads needed. */
  readonly readIops: number;
}

/** A lack of CPU comes first, because it also lengthens syncs and round trips. */
const CAUSES = ['cpu', 'disk', 'reads', 'link'] as const;
/** Shorter delays are never slow, however fast the peers are. */
const FLOOR_MS = { disk: 20, reads: 500, link: 40, cpu: 300 } as const;
/** A slow node's delay is over this many times that of its peers. */
const SLOW_FACTOR = 4;
/** While the node is slow, `FLOOR_MS` and `SLOW_FACTOR` are divided by this. */
const HYSTERESIS = 2;
/** How long a delay must last, so that peers have time to report that it affects them too. */
const CONFIRM_MS = 4_000;
/**
 * How long a slow node must look healthy to recover. It doubles with each relapse, because a throttled
 * disk or CPU may look healthy until its node leads again.
 */
const RECOVERY_TIME = new Backoff(10_000, 320_000);
const RELAPSE_WINDOW_MS = 10 * 60_000;
/** The smallest cloud volumes allow this rate. A disk that is slow with fewer reads is at fault. */
const BUSY_READS_PER_SECOND = 100;
/** A sync writes data, journal and commit record, and flushes. Each step may queue like a read. */
const OPERATIONS_PER_SYNC = 4;
/** What point reads get of the smallest cloud volume, beside scans, compactions and writes. */
const MIN_SATURATED_READ_IOPS = 30;
/**
 * A leader's reads queue behind each other, and its peers' probes do not. With this cap, a long queue
 * does not make a node slower than peers whose reads are above the floor too.
 */
const MAX_COMPARED_READ_MS = SLOW_FACTOR * FLOOR_MS.reads;

/** The delay of the store's reads, unless they are slow because they use up the disk's IOPS. */
const unexplainedReadMs = (readMs: number, { readIops }: Usage): number =>
  readIops >= MIN_SATURATED_READ_IOPS ? 0 : Math.min(readMs, MAX_COMPARED_READ_MS);

/** Whether reads take long enough that the node needs those of its peers for comparison. */
export const hasSuspectReads = (readMs: number, usage: Usage): boolean =>
  unexplainedReadMs(readMs, usage) > FLOOR_MS.reads / HYSTERESIS;

/** How much of a sync's duration the node's own reads explain, since they share the disk's IOPS. */
const queuedBehindReadsMs = ({ reads }: Usage): number =>
  reads.perSecond >= BUSY_READS_PER_SECOND ? OPERATIONS_PER_SYNC * reads.meanMs : 0;

/** The lower of the two middle values if their number is even, and 0 if there are none. */
export const lowerMedian = (values: readonly number[]): number =>
  values.toSorted((a, b) => a - b)[(values.length - 1) >> 1] ?? 0;

const typical = (peers: readonly Delays[], field: keyof Delays): number =>
  lowerMedian(peers.map((peer) => peer[field] ?? 0));

/** The delay above which a node becomes slow. Without peers, nothing is slow. */
const thresholdMs = (peers: readonly Delays[], cause: (typeof CAUSES)[number]): number =>
  peers.length === 0 ? Infinity : Math.max(FLOOR_MS[cause], SLOW_FACTOR * typical(peers, cause));

/** Whether a WAL sync took long enough to make a node slow, or to keep it slow. */
export const isSuspectSync = (syncMs: number, peers: readonly Delays[]): boolean =>
  syncMs > thresholdMs(peers, 'disk') / HYSTERESIS;

/** Turns periodic measurements into a verdict that does not flap. */
export class SlownessDetector {
  #slowness: Slowness | null = null;
  /** When the measurements began to contradict `#slowness`, or null if they agree with it. */
  #contradictedAt: number | null = null;
  #recoveredAt = -Infinity;
  #relapses = 0;

  /**
   * @param peers - The delays of the healthy nodes that could take over this node's leaders.
   * @param now - Monotonic time in milliseconds.
   * @returns Why this node is slow, or null if it is not.
   */
  update(own: Delays, usage: Usage, peers: readonly Delays[], now: number): Slowness | null {
    const measured = this.#compare(own, usage, peers);
    const wasSlow = this.#slowness !== null;
    if (wasSlow !== (measured !== null)) {
      this.#contradictedAt ??= now;
      const requiredMs = wasSlow ? RECOVERY_TIME.delayMs(this.#relapses) : CONFIRM_MS;
      if (now - this.#contradictedAt < requiredMs) return this.#slowness;
      if (wasSlow) this.#recoveredAt = now;
      else this.#relapses = now - this.#recoveredAt < RELAPSE_WINDOW_MS ? this.#relapses + 1 : 0;
    }
    this.#contradictedAt = null;
    this.#slowness = measured;
    return measured;
  }

  #compare(own: Delays, usage: Usage, peers: readonly Delays[]): Slowness | null {
    const peerCores = Math.min(1, typical(peers, 'cores'));
    const unexplainedMs = {
      // A busy event loop is late to notice that a sync or a round trip has completed.
      disk: (own.disk - queuedBehindReadsMs(usage)) * usage.idleShare,
      link: own.link * usage.idleShare,
      reads: unexplainedReadMs(own.reads, usage),
      // A node that uses up the same quota as its peers have is saturated, not starved.
      cpu: usage.usedCores * SLOW_FACTOR < peerCores ? own.cpu : 0,
    };
    const divisor = this.#slowness === null ? 1 : HYSTERESIS;
    const cause = CAUSES.find((each) => unexplainedMs[each] > thresholdMs(peers, each) / divisor);
    if (cause === undefined) return null;
    return {
      cause,
      delayMs: Math.round(own[cause] ?? 0),
      peerDelayMs: Math.round(typical(peers, cause)),
    };
  }
}
