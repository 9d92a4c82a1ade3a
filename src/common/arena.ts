/**
 * A bump allocator for small buffers with similar lifetimes, which reduces allocation and GC cost.
 * Memory is never reused, and one long-lived buffer keeps its whole chunk alive.
 */
export class Arena {
  readonly #chunkBytes: number;
  #chunk: Buffer = Buffer.alloc(0);
  #at = 0;

  constructor(chunkBytes: number) {
    this.#chunkBytes = chunkBytes;
  }

  /** Returns at least `bytes` of free space. Call `commit` with the number of bytes used. */
  take(bytes: number): Buffer {
    this.#reserve(bytes);
    return this.#chunk.subarray(this.#at);
  }

  keep(bytes: number): void {
    this.#at += bytes;
  }

  /** Returns exactly `bytes` of uninitialized memory. */
  cut(bytes: number): Buffer {
    this.#reserve(bytes);
    const from = this.#at;
    this.#at += bytes;
    return this.#chunk.subarray(from, this.#at);
  }

  #reserve(bytes: number): void {
    if (this.#chunk.length - this.#at >= bytes) return;
    this.#chunk = Buffer.allocUnsafeSlow(Math.max(this.#chunkBytes, bytes));
    this.#at = 0;
  }
}
