/**
 * A size-limited FIFO cache of frame payloads. Frames are built in arena chunks that are never
 * overwritten, so one copy of an entry serves both the disk write and replication.
 */
import type { FrameRef } from './refs.js';

export class FrameCache {
  readonly #maxBytes: number;
  #frames: FrameRef[] = [];
  #head = 0;
  #bytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** Keeps `payload` readable as `frame.payload`; the newest frame stays whatever its size. */
  add(frame: FrameRef, payload: Buffer): void {
    frame.payload = payload;
    this.#frames.push(frame);
    this.#bytes += payload.length;
    while (this.#bytes > this.#maxBytes && this.#head < this.#frames.length - 1)
      this.#evictOldest();
    if (this.#head > 1024 && this.#head * 2 > this.#frames.length) {
      this.#frames = this.#frames.slice(this.#head);
      this.#head = 0;
    }
  }

  #evictOldest(): void {
    const frame = this.#frames[this.#head];
    this.#head += 1;
    if (frame === undefined || frame.payload === null) return;
    this.#bytes -= frame.payload.length;
    frame.payload = null;
  }
}
