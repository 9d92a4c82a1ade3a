/**
 * Reassembles a request that spans several chunks. Grows with the bytes received, never with a
 * declared length: capacity is at most twice, and total copying at most three times, the bytes
 * received.
 */
const NO_BYTES = Buffer.alloc(0);

export class RequestBuffer {
  #bytes: Buffer = NO_BYTES;
  #length = 0;
  #copied = 0;

  get length(): number {
    return this.#length;
  }

  /** Bytes allocated. */
  get capacity(): number {
    return this.#bytes.length;
  }

  /** Total bytes copied. Tests use it to verify linear time. */
  get copied(): number {
    return this.#copied;
  }

  /**
   * Appends chunk[from, to). `missing` is the number of bytes left in the request, or -1 if
   * unknown; it avoids over-allocating.
   */
  append(chunk: Uint8Array, from: number, to: number, missing: number): void {
    const length = this.#length + to - from;
    if (length > this.#bytes.length) {
      const spareBytes = missing < 0 ? length : Math.min(missing, length);
      const larger = Buffer.allocUnsafe(length + spareBytes);
      larger.set(this.#bytes.subarray(0, this.#length), 0);
      this.#copied += this.#length;
      this.#bytes = larger;
    }
    this.#bytes.set(chunk.subarray(from, to), this.#length);
    this.#copied += to - from;
    this.#length = length;
  }

  /** Transfers ownership of the buffer to the caller and resets. */
  take(): Buffer {
    const taken = this.#bytes.subarray(0, this.#length);
    this.#bytes = NO_BYTES;
    this.#length = 0;
    return taken;
  }
}
