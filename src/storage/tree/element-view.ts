/** Gives access to an element's bytes in place, since allocating buffers dominates a large read. */
import { EMPTY_BYTES } from '../../common/bytes.js';

/** The bytes `start <= offset < end` of a buffer that never changes. */
export class ByteSpan {
  bytes = EMPTY_BYTES;
  start = 0;
  end = 0;

  get length(): number {
    return this.end - this.start;
  }

  set(bytes: Uint8Array, start = 0, end = bytes.length): void {
    this.bytes = bytes;
    this.start = start;
    this.end = end;
  }

  /** Returns all but the first `skipped` bytes. The result stays valid after the next `set`. */
  toBytes(skipped = 0): Uint8Array {
    return this.bytes.subarray(this.start + skipped, this.end);
  }
}

/** The current element of a scan. */
export class ElementView {
  readonly name = new ByteSpan();
  readonly value = new ByteSpan();
}
