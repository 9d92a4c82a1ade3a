/**
 * Times reads on a node that has none of its own, for the detection of slow nodes
 * (docs/internals/repair.md#slow-nodes).
 */
import type { Clock } from '../../../common/clock.js';
import type { Span } from '../../../shard/descriptor.js';
import type { OrderedStore, StoreRange } from '../../engine/ordered-store.js';
import { bucketStart } from '../encoding/keys.js';

/** A few blocks, so that each probe passes the end of what the previous one has cached. */
const PROBE_BYTES = 32 * 1024;
const MAX_RECORDS = 1000;

/**
 * Reads backward from a random bucket. A repeated read would only measure the caches, and a forward
 * one the kernel's read-ahead.
 */
export class ReadProbe {
  readonly #store: OrderedStore;
  readonly #clock: Clock;
  /** The rest of the span that is being read. */
  #unread: StoreRange | null = null;
  /** The probe that is unfinished, or has finished since the last `takeMs`. */
  #probe: { readonly startedAt: number; readonly endedAt?: number } | null = null;

  constructor(store: OrderedStore, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /**
   * Starts a probe, unless the result of the previous one is outstanding.
   *
   * @param spans - The data to read from.
   * @param random - Returns an integer from 0 to `bound - 1`.
   */
  start(spans: readonly Span[], random: (bound: number) => number): void {
    if (this.#probe !== null || spans.length === 0) return;
    const startedAt = this.#clock.monotonic();
    this.#probe = { startedAt };
    const finish = (unread: StoreRange | null): void => {
      this.#unread = unread;
      this.#probe = { startedAt, endedAt: this.#clock.monotonic() };
    };
    // The store keeps track of read errors itself.
    this.#read(this.#unread ?? randomRange(spans, random)).then(finish, () => finish(null));
  }

  /** Returns the milliseconds that the probe has taken so far, or 0. A finished probe counts once. */
  takeMs(): number {
    if (this.#probe === null) return 0;
    const { startedAt, endedAt } = this.#probe;
    if (endedAt !== undefined) this.#probe = null;
    return (endedAt ?? this.#clock.monotonic()) - startedAt;
  }

  /** Returns the rest of the range, or null if it was empty. */
  async #read(range: StoreRange): Promise<StoreRange | null> {
    const iterator = this.#store.iterate({ ...range, reverse: true, readAheadBytes: PROBE_BYTES });
    const records = await iterator.next(MAX_RECORDS).finally(() => iterator.close());
    const lastKey = records.at(-1)?.[0];
    return lastKey ? { gte: range.gte, lt: lastKey } : null;
  }
}

function randomRange(spans: readonly Span[], random: (bound: number) => number): StoreRange {
  const { storagePrefix, range } = spans[random(spans.length)] as Span;
  const last = range.first + random(range.last - range.first + 1);
  return { gte: bucketStart(storagePrefix, range.first), lt: bucketStart(storagePrefix, last + 1) };
}
