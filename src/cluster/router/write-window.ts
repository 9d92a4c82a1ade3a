/**
 * Flow control for large writes, on the node that received them.
 *
 * The queues between the router and the disks are FIFO, so a small write waits for every byte ahead
 * of it. Large writes therefore wait here, where the memory budget counts them as client buffers.
 * The window is per node, because all shards share the WAL and the peer connections.
 */
import type { Clock, Timer } from '../../common/clock.js';
import type { MonoMs } from '../../common/time.js';
import { LARGE_WRITE_BYTES } from '../../kv/request.js';

const MIB = 1024 * 1024;

/**
 * The window holds what the cluster commits in this time (Little's law). Beside 32 writers of 1 MiB,
 * that shortens a small write about tenfold, while fast or distant replicas still get a pipeline.
 */
const TARGET_DELAY_MS = 150;
const MIN_WINDOW_BYTES = MIB / 2;
const MAX_WINDOW_BYTES = 4 * MIB;

/**
 * A write stops counting after this long, since it is probably waiting for a lock or a quorum that the
 * other writes do not need. A write of more than 1 MiB gets proportionally longer. Until it is
 * answered, its bucket's writes are likely to stall too, and are counted apart from the others.
 */
export const STALL_MS = 500;

const PATIENCE_CHECK_MS = 250;

interface WindowWrite {
  readonly bytes: number;
  readonly bucket: number;
  readonly start: (release: (() => void) | null) => void;
  timeout: Timer;
}

export class WriteWindow {
  readonly #clock: Clock;
  /** A write of any size starts while less than this is in flight. */
  #windowBytes = MIN_WINDOW_BYTES;
  /** In arrival order. */
  readonly #waiting = new Set<WindowWrite>();
  readonly #inFlightBytes = { regular: 0, stalledBuckets: 0 };
  /** The number of stalled writes by bucket. */
  readonly #stalled = new Map<number, number>();
  #unansweredBytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The size of the writes that have started and are not answered, including stalled ones. */
  get unansweredBytes(): number {
    return this.#unansweredBytes;
  }

  /**
   * Calls `start` exactly once, possibly synchronously.
   *
   * @param start - Receives an idempotent function to call when the write has been answered, or
   *   null if the deadline has passed.
   * @param isPatient - While it returns true, the write keeps its place beyond the deadline.
   */
  acquire(
    bytes: number,
    bucket: number,
    deadline: MonoMs,
    start: WindowWrite['start'],
    isPatient = () => false,
  ): void {
    const onTimeout = (): void => {
      if (isPatient()) write.timeout = this.#clock.after(PATIENCE_CHECK_MS, onTimeout);
      else if (this.#waiting.delete(write)) start(null);
    };
    const timeout = this.#clock.after(Math.max(0, deadline - this.#clock.monotonic()), onTimeout);
    const write = { bytes, bucket, start, timeout };
    this.#waiting.add(write);
    this.#startWaiting();
  }

  #startWaiting(): void {
    for (const write of this.#waiting) {
      const account = this.#stalled.has(write.bucket) ? 'stalledBuckets' : 'regular';
      if (this.#inFlightBytes[account] >= this.#windowBytes) {
        if (this.#stalled.size === 0) break;
        continue;
      }
      this.#waiting.delete(write);
      write.timeout.cancel();
      write.start(this.#trackInFlight(write, account));
    }
  }

  #trackInFlight(
    { bytes, bucket }: WindowWrite,
    account: 'regular' | 'stalledBuckets',
  ): () => void {
    this.#inFlightBytes[account] += bytes;
    this.#unansweredBytes += bytes;
    const queuedBytes = this.#inFlightBytes[account];
    const startedAt = this.#clock.monotonic();
    let state: 'counted' | 'stalled' | 'answered' = 'counted';
    const moveTo = (next: typeof state): void => {
      if (state === 'answered') return;
      if (state === 'counted') {
        stall.cancel();
        this.#inFlightBytes[account] -= bytes;
        if (account === 'regular') this.#resize(queuedBytes, this.#clock.monotonic() - startedAt);
      } else this.#countStalled(bucket, -1);
      if (next === 'stalled') this.#countStalled(bucket, 1);
      else this.#unansweredBytes -= bytes;
      state = next;
      if (this.#waiting.size > 0) this.#clock.defer(() => this.#startWaiting());
    };
    const stall = this.#clock.after(STALL_MS * Math.max(1, bytes / MIB), () => moveTo('stalled'));
    return () => moveTo('answered');
  }

  #resize(committedBytes: number, elapsedMs: number): void {
    const targetBytes = (committedBytes * TARGET_DELAY_MS) / elapsedMs;
    this.#windowBytes = Math.max(MIN_WINDOW_BYTES, Math.min(targetBytes, MAX_WINDOW_BYTES));
  }

  #countStalled(bucket: number, change: number): void {
    const count = (this.#stalled.get(bucket) ?? 0) + change;
    if (count > 0) this.#stalled.set(bucket, count);
    else this.#stalled.delete(bucket);
  }
}

/** A node's two windows, so that a write of 50 kB does not wait for dozens of 1 MiB. */
export class WriteWindows {
  readonly #medium: WriteWindow;
  readonly #large: WriteWindow;

  constructor(clock: Clock) {
    this.#medium = new WriteWindow(clock);
    this.#large = new WriteWindow(clock);
  }

  /** Returns the window for commands of this size, or null for small ones. */
  pick(commandBytes: number): WriteWindow | null {
    if (commandBytes < LARGE_WRITE_BYTES) return null;
    return commandBytes < MIB / 4 ? this.#medium : this.#large;
  }

  get unansweredBytes(): number {
    return this.#medium.unansweredBytes + this.#large.unansweredBytes;
  }
}
