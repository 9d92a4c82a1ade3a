/**
 * Detects asynchronous store reads that became stale while apply continued:
 *
 * 1. A read of key K, which is not in memory, starts.
 * 2. An entry changes K, a flush writes it, and K is evicted.
 * 3. The read returns the old value.
 *
 * A changed key stays in memory until its flush is durable, so only a completed flush that includes
 * this replica can make a read stale. Other shards' flushes are ignored; otherwise a long read
 * would never finish on a busy node.
 */
export class ReadValidator {
  /** The latest flush that includes records of this replica. */
  #lastSealedFlush = 0;
  #version = 0;

  /** Capture this just before a read, and pass it to `isValid` before using the result. */
  get version(): number {
    return this.#version;
  }

  isValid(version: number): boolean {
    return version === this.#version;
  }

  onSealed(flush: number): void {
    this.#lastSealedFlush = flush;
  }

  /** Called when a flush is durable, before its records are evicted. */
  onWritten(flush: number): void {
    if (this.#lastSealedFlush === flush) this.#version++;
  }

  /** Called on receiving another replica's records, which may be part of a running flush. */
  inheritFrom(other: ReadValidator): void {
    this.#lastSealedFlush = Math.max(this.#lastSealedFlush, other.#lastSealedFlush);
  }

  /** Invalidates all pending reads, for example when the replica's spans change. */
  invalidate(): void {
    this.#version++;
  }
}
