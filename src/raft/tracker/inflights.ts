/**
 * Flow control for a follower in the replicate state: a sliding window of unacknowledged append
 * messages, bounded by count and bytes.
 */
import { assert } from '../../common/assert.js';
import type { LogIndex } from '../../common/ids.js';

export class Inflights {
  readonly #maxMessages: number;
  readonly #maxBytes: number;
  /** Last index and bytes of each message, oldest at `#head`. */
  readonly #last: LogIndex[] = [];
  readonly #size: number[] = [];
  #head = 0;
  #bytes = 0;

  constructor(limits: { readonly maxMessages: number; readonly maxBytes: number }) {
    this.#maxMessages = limits.maxMessages;
    this.#maxBytes = limits.maxBytes;
  }

  get count(): number {
    return this.#last.length - this.#head;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The byte limit is soft: the last message added may exceed it. */
  get full(): boolean {
    return this.count >= this.#maxMessages || this.#bytes >= this.#maxBytes;
  }

  add(last: LogIndex, bytes: number): void {
    assert(!this.full, 'cannot add to a full inflight window');
    assert(
      this.count === 0 || last > this.#last[this.#last.length - 1]!,
      'inflight indexes must increase',
    );
    this.#last.push(last);
    this.#size.push(bytes);
    this.#bytes += bytes;
  }

  /** Frees all messages whose last index is ≤ `match`. */
  freeTo(match: LogIndex): void {
    while (this.count > 0 && this.#last[this.#head]! <= match) {
      this.#bytes -= this.#size[this.#head]!;
      this.#head++;
    }
    if (this.#head > 64 || this.count === 0) {
      this.#last.splice(0, this.#head);
      this.#size.splice(0, this.#head);
      this.#head = 0;
    }
  }
}
