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
export class Freshness {
  /** Number of the last flush that has rows of this replica. */
  private sealed = 0;
  private changes = 0;

  /** Call right before a read begins; the answer may be taken while `isFresh` of it. */
  get mark(): number {
    return this.changes;
  }

  isFresh(mark: number): boolean {
    return mark === this.changes;
  }

  onSealed(flush: number): void {
    this.sealed = flush;
  }

  /** The flush is durable; what it wrote is about to leave memory. */
  onWritten(flush: number): void {
    if (this.sealed === flush) this.changes++;
  }

  /** Rows of another replica come here, perhaps in the middle of their flush. */
  takeOver(other: Freshness): void {
    this.sealed = Math.max(this.sealed, other.sealed);
  }

  /** The replica's rows lie elsewhere from here on. */
  onMoved(): void {
    this.changes++;
  }
}
