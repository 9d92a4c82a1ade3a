/**
 * A connection's output buffer, allocated on first use. Bytes returned by `take` belong to the
 * socket and are not overwritten until `rewind` confirms that they were sent.
 */
const NO_BYTES = Buffer.alloc(0);
const FIRST_CHUNK_BYTES = 1024;
const LARGEST_CHUNK_BYTES = 16 * 1024;

export class ReplyChunk {
  bytes: Buffer = NO_BYTES;
  /** The next byte to write. */
  at = 0;
  /** End of the bytes already moved to `#ready`. */
  #taken = 0;
  #size = FIRST_CHUNK_BYTES;
  /** Sealed chunks and large values that precede the current chunk. */
  #ready: Buffer[] = [];
  #readyBytes = 0;

  get pendingBytes(): number {
    return this.#readyBytes + this.at - this.#taken;
  }

  /** Ensures capacity for `size` more bytes. Use `reference` for data larger than a chunk. */
  reserve(size: number): void {
    if (this.bytes.length - this.at >= size) return;
    this.#close();
    while (this.#size < size) this.#size *= 2;
    this.bytes = Buffer.allocUnsafeSlow(this.#size);
    this.#size = Math.min(2 * this.#size, LARGEST_CHUNK_BYTES);
    this.at = 0;
    this.#taken = 0;
  }

  /** Appends bytes without copying. The caller must not modify them afterward. */
  reference(bytes: Buffer): void {
    this.#close();
    this.#ready.push(bytes);
    this.#readyBytes += bytes.length;
  }

  /** Everything written since the last call, in order. */
  take(): Buffer[] {
    this.#close();
    const taken = this.#ready;
    this.#ready = [];
    this.#readyBytes = 0;
    return taken;
  }

  rewind(): void {
    if (this.pendingBytes > 0) return;
    this.at = 0;
    this.#taken = 0;
  }

  #close(): void {
    if (this.at === this.#taken) return;
    const part = this.bytes.subarray(this.#taken, this.at);
    this.#ready.push(part);
    this.#readyBytes += part.length;
    this.#taken = this.at;
  }
}
