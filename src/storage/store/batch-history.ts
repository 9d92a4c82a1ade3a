/**
 * The sequence numbers and sizes of a store's recent batches (see `batch-writer.ts`). A lightly used
 * node writes one tiny batch per second, so the window holds hundreds of thousands of them.
 */
import { getUint56 } from '../../common/integers.js';
import { PackedArray } from '../../common/packed-array.js';

/** A batch's size, and the oldest number that was retained when it was written. */
const RECORD_BYTES = 14;

export class BatchHistory {
  /** The retained numbers run from `oldest` to just before `next`, without a gap. */
  oldest = 1;
  next = 1;
  readonly #sizes = new PackedArray();
  #totalBytes = 0;
  #damagedNumber: number | null = null;
  /** What the newest stored record says that `oldest` should be. */
  #expectedOldest = 1;

  /** Adds a batch of `bytes`, and returns its number. */
  append(bytes: number): number {
    this.#sizes.set(this.next, bytes);
    this.#totalBytes += bytes;
    return this.next++;
  }

  /** Forgets the oldest batches while the others still add up to `windowBytes`, and reports their numbers. */
  trim(windowBytes: number, onForgotten: (number: number) => void): void {
    while (this.oldest < this.next - 1) {
      const remainingBytes = this.#totalBytes - this.#sizes.get(this.oldest);
      if (remainingBytes < windowBytes) break;
      this.#totalBytes = remainingBytes;
      onForgotten(this.oldest++);
    }
    this.#sizes.retain(this.oldest, this.next);
  }

  /**
   * Adds a stored record at startup. Call it in ascending order, and then call `findDamage`.
   *
   * @param payload - Null on a checksum mismatch.
   */
  restore(number: number, payload: Buffer | null): void {
    if (payload?.length !== RECORD_BYTES) {
      this.#damagedNumber ??= number;
      return;
    }
    if (number !== this.next) {
      this.oldest = number;
      this.next = number;
      this.#totalBytes = 0;
    }
    this.append(getUint56(payload, 0));
    this.#expectedOldest = getUint56(payload, 7);
  }

  /** Describes a corrupt record or a gap among the restored ones, if any. */
  findDamage(): string | null {
    if (this.#damagedNumber !== null) return `batch number ${this.#damagedNumber} is damaged`;
    return this.oldest > this.#expectedOldest
      ? `batch ${this.oldest - 1} of the store is missing`
      : null;
  }
}
