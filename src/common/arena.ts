/**
 * A bump allocator for small buffers with similar lifetimes, which reduces allocation and GC cost.
 * Memory is never reused, and one long-lived buffer keeps its whole chunk alive.
 */
export class Arena {
  readonly #chunkBytes: number;
  #chunk: Buffer = Buffer.alloc(0);
  #offset = 0;

  constructor(chunkBytes: number) {
    this.#chunkBytes = chunkBytes;
  }

  /** Returns at least `bytes` of free space. Call `commit` with the number of bytes used. */
  reserve(bytes: number): Buffer {
    this.#ensureCapacity(bytes);
    return this.#chunk.subarray(this.#offset);
  }

  commit(bytes: number): void {
    this.#offset += bytes;
  }

  /** Returns exactly `bytes` of uninitialized memory. */
  allocate(bytes: number): Buffer {
    this.#ensureCapacity(bytes);
    const from = this.#offset;
    this.#offset += bytes;
    return this.#chunk.subarray(from, this.#offset);
  }

  #ensureCapacity(bytes: number): void {
    if (this.#chunk.length - this.#offset >= bytes) return;
    this.#chunk = Buffer.allocUnsafeSlow(Math.max(this.#chunkBytes, bytes));
    this.#offset = 0;
  }
}
