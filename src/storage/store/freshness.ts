/**
 * Whether what was read from the store may be taken when it comes, for apply goes on meanwhile:
 *
 * 1. We begin to read K, which is not in memory.
 * 2. An entry changes K, a flush writes it, and K leaves memory.
 * 3. Our answer comes, older than the store.
 *
 * What has changed stays in memory until its flush is durable, so nothing but the end of a flush
 * that had rows of this very replica makes an answer old. Other shards' flushes do not: with them a
 * long read would never end on a busy node.
 */
export class ReadValidator {
  /** Number of the last flush that has rows of this replica. */
  private lastSealedFlush = 0;
  private invalidations = 0;

  /** Call right before a read begins; the answer may be taken while `isFresh` of it. */
  get version(): number {
    return this.invalidations;
  }

  isValid(version: number): boolean {
    return version === this.invalidations;
  }

  onSealed(flush: number): void {
    this.lastSealedFlush = flush;
  }

  /** The flush is durable; what it wrote is about to leave memory. */
  onWritten(flush: number): void {
    if (this.lastSealedFlush === flush) this.invalidations++;
  }

  /** Rows of another replica come here, perhaps in the middle of their flush. */
  inheritFrom(other: ReadValidator): void {
    this.lastSealedFlush = Math.max(this.lastSealedFlush, other.lastSealedFlush);
  }

  /** The replica's rows lie elsewhere from here on. */
  invalidate(): void {
    this.invalidations++;
  }
}
