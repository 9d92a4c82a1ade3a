/**
 * A connection's output buffer, allocated on first use. Bytes returned by `take` belong to the
 * socket and are not overwritten until `rewind` confirms that they were sent.
 */
const NO_BYTES = Buffer.alloc(0);
const INITIAL_CHUNK_BYTES = 1024;
const MAX_CHUNK_BYTES = 16 * 1024;

export class ReplyBuffer {
  bytes: Buffer = NO_BYTES;
  /** The next byte to write. */
  offset = 0;
  /** End of the bytes already moved to `#ready`. */
  #taken = 0;
  #size = INITIAL_CHUNK_BYTES;
  /** Sealed chunks and large values that precede the current chunk. */
  #ready: Buffer[] = [];
  #readyBytes = 0;

  get pendingBytes(): number {
    return this.#readyBytes + this.offset - this.#taken;
  }

  /** Ensures capacity for `size` more bytes. Use `reference` for data larger than a chunk. */
  reserve(size: number): void {
    if (this.bytes.length - this.offset >= size) return;
    this.#seal();
    while (this.#size < size) this.#size *= 2;
    this.bytes = Buffer.allocUnsafeSlow(this.#size);
    this.#size = Math.min(2 * this.#size, MAX_CHUNK_BYTES);
    this.offset = 0;
    this.#taken = 0;
  }

  /** Appends bytes without copying. The caller must not modify them afterward. */
  reference(bytes: Buffer): void {
    this.#seal();
    this.#ready.push(bytes);
    this.#readyBytes += bytes.length;
  }

  /** Everything written since the last call, in order. */
  take(): Buffer[] {
    this.#seal();
    const taken = this.#ready;
    this.#ready = [];
    this.#readyBytes = 0;
    return taken;
  }

  rewind(): void {
    if (this.pendingBytes > 0) return;
    this.offset = 0;
    this.#taken = 0;
  }

  #seal(): void {
    if (this.offset === this.#taken) return;
    const chunk = this.bytes.subarray(this.#taken, this.offset);
    this.#ready.push(chunk);
    this.#readyBytes += chunk.length;
    this.#taken = this.offset;
  }
}
