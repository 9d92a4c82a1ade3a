/**
 * Measures how long this node waits for its own disk and CPU, for the detection of slow nodes
 * (delay-monitor.ts).
 *
 * The node keeps cumulative counters, such as the number of WAL syncs and their total duration. Once a
 * second, `sample` turns the counters' growth into one `Sample`. If the WAL's counters have grown by
 * 50 syncs and 150 ms, that sample's `syncMs` is 3.
 *
 * Decisions use the median of the last five samples. If their `syncMs` are 3, 2, 400, 3 and 4, the
 * median is 3, so the one stall does not make the node slow.
 */

import { META_GROUP } from '../../shard/ids.js';
import type { ReadProbe } from '../../storage/store/read/read-probe.js';
import type { NodeContext } from '../context.js';
import type { Storage } from '../startup/storage.js';
import { SlidingWindow } from './sliding-window.js';
import { lowerMedian, type Usage } from './slowness.js';

/** What happened on this node in one interval of about a second. */
interface Sample {
  // Three delays, which the node compares with those of its peers.

  /** The mean duration of a WAL sync, or the age of the unfinished one if that is greater. */
  readonly syncMs: number;
  /** The longest read of the store. A mean would hide a slow disk behind the many cache hits. */
  readonly longestReadMs: number;
  /** Milliseconds per second that the main thread was ready to run, but waited for a core. */
  readonly cpuWaitMs: number;

  // The node's own load, which may explain those delays. `Usage` describes these fields.

  readonly idleShare: number;
  readonly usedCores: number;
  readonly poolReadsPerSecond: number;
  readonly meanPoolReadMs: number;
  readonly readIops: number;
}

/** `at` is monotonic time. The other times are cumulative. All are in milliseconds. */
function readCounters({ clock, environment, metrics }: NodeContext, { state }: Storage) {
  const poolReads = state.tables?.reads.latency.pool;
  return {
    at: clock.monotonic(),
    syncs: metrics.walSync.count,
    syncMs: metrics.walSync.sumMs,
    poolReads: poolReads?.count ?? 0,
    poolReadMs: poolReads?.sumMs ?? 0,
    readOperations: state.tables?.reads.operations ?? 0,
    thread: environment.mainThreadTime(),
    process: environment.processCpu(),
    eventLoopActiveMs: environment.eventLoopActiveMs?.() ?? 0,
  };
}

type Counters = ReturnType<typeof readCounters>;

export class ResourceSampler {
  readonly #context: NodeContext;
  readonly #storage: Storage;
  readonly #readProbe: ReadProbe;
  readonly #window = new SlidingWindow<Sample>();
  /** The counters at the end of the latest sample. */
  #counters: Counters;

  constructor(context: NodeContext, storage: Storage) {
    this.#context = context;
    this.#storage = storage;
    this.#readProbe = storage.state.createReadProbe(context.clock);
    this.#counters = readCounters(context, storage);
  }

  /** When the latest sample ended, in monotonic milliseconds. */
  get sampledAt(): number {
    return this.#counters.at;
  }

  /** The cores that the node could use at that time. */
  get cores(): number {
    return this.#counters.process.cores;
  }

  /** How busy the node was, as medians of the recent samples. */
  get usage(): Usage {
    return {
      idleShare: this.median('idleShare'),
      usedCores: this.median('usedCores'),
      reads: {
        perSecond: this.median('poolReadsPerSecond'),
        meanMs: this.median('meanPoolReadMs'),
      },
      readIops: this.median('readIops'),
    };
  }

  /** Returns a field of the latest sample, or 0 before the first. */
  latest(field: keyof Sample): number {
    return this.#window.samples.at(-1)?.[field] ?? 0;
  }

  /** Returns a field's median over the recent samples, or 0 before the first. */
  median(field: keyof Sample): number {
    return lowerMedian(this.#window.samples.map((sample) => sample[field]));
  }

  /** Adds a sample for the time since the previous call. */
  sample(): void {
    const before = this.#counters;
    const now = readCounters(this.#context, this.#storage);
    this.#counters = now;
    const elapsedMs = now.at - before.at;
    const perSecond = (increase: number): number => (1000 * increase) / elapsedMs;
    const poolReads = now.poolReads - before.poolReads;
    const idleShare = Math.max(0, 1 - busyMs(before, now) / elapsedMs);
    this.#window.add({
      syncMs: this.#syncMs(before, now),
      longestReadMs: this.#takeLongestReadMs(idleShare),
      cpuWaitMs: perSecond(now.thread.waitMs - before.thread.waitMs),
      idleShare,
      usedCores: (now.process.cpuMs - before.process.cpuMs) / elapsedMs,
      poolReadsPerSecond: perSecond(poolReads),
      meanPoolReadMs: (now.poolReadMs - before.poolReadMs) / Math.max(1, poolReads),
      readIops: perSecond(now.readOperations - before.readOperations),
    });
  }

  /** Syncs an empty WAL frame, unless the next sample has a sync to measure already. */
  probeDisk(): void {
    const hasNewSync = this.#context.metrics.walSync.count > this.#counters.syncs;
    if (!hasNewSync) this.#storage.log.probe();
  }

  /** Reads a little of a shard's data, so that the next sample has a read to measure. */
  probeReads(): void {
    const spans = [...this.#storage.state.descriptors.values()]
      .filter(({ shard }) => shard !== META_GROUP)
      .flatMap((descriptor) => descriptor.spans);
    this.#readProbe.start(spans, this.#context.environment.random);
  }

  #syncMs(before: Counters, now: Counters): number {
    const syncs = now.syncs - before.syncs;
    // A second without a sync says nothing about the disk, so the previous value is repeated.
    const meanMs = syncs > 0 ? (now.syncMs - before.syncMs) / syncs : this.latest('syncMs');
    // The counters include only finished syncs, and would miss one that hangs.
    return Math.max(meanMs, this.#storage.log.frameAgeMs());
  }

  /**
   * A read in the thread pool is timed until the event loop runs its callback, and a busy event loop
   * does that late. Such a read therefore counts only in proportion to the loop's idle time: if it
   * took 800 ms while the loop was 10% idle, it counts as 80 ms. A synchronous read counts in full.
   */
  #takeLongestReadMs(idleShare: number): number {
    const { syncMs = 0, poolMs = 0 } = this.#storage.state.tables?.reads.takeLongest() ?? {};
    const probeMs = this.#readProbe.takeMs();
    return Math.max(syncMs, Math.max(poolMs, probeMs) * idleShare);
  }
}

/**
 * How long the main thread had work to do. There are two measurements, and each misses something, so
 * this takes the greater one. The kernel does not count the time in which the thread was blocked in a
 * read. The event loop does not count the wait for a core after an event has woken it.
 */
function busyMs(before: Counters, now: Counters): number {
  const waitMs = now.thread.waitMs - before.thread.waitMs;
  const runnableMs = now.thread.cpuMs - before.thread.cpuMs + waitMs;
  return Math.max(runnableMs, now.eventLoopActiveMs - before.eventLoopActiveMs);
}
