/** Keeps the writes to each key in arrival order while some of them wait for the disk. */

import { NameMap } from '../../common/map-key.js';

/** A write's place in the queues of its keys. */
interface Place<Write> {
  readonly keys: readonly string[];
  /** How many of those queues have an earlier write. */
  waitCount: number;
  readonly write: Write;
}

export class KeyOrder<Write> {
  /** By key, in arrival order. Never empty. */
  readonly #queues = new NameMap<Set<Place<Write>>>();
  readonly #places = new Map<Write, Place<Write>>();

  get isEmpty(): boolean {
    return this.#places.size === 0;
  }

  /** Whether a new write to these keys would have to wait. */
  hasAny(keys: readonly string[]): boolean {
    return keys.some((key) => this.#queues.has(key));
  }

  /** Appends a write to the queue of each key. Keys may be repeated. */
  add(write: Write, keys: readonly string[]): void {
    const place = { keys, waitCount: 0, write };
    this.#places.set(write, place);
    for (const key of keys) {
      const queue = this.#queues.get(key);
      if (queue === undefined) this.#queues.set(key, new Set([place]));
      else if (!queue.has(place)) {
        queue.add(place);
        place.waitCount++;
      }
    }
  }

  has(write: Write): boolean {
    return this.#places.has(write);
  }

  /** Whether no earlier write shares a key with this one. */
  isFirst(write: Write): boolean {
    return (this.#places.get(write)?.waitCount ?? 0) === 0;
  }

  /** Removes a write, if it is present, and returns those that have become first. */
  delete(write: Write): Write[] {
    const place = this.#places.get(write);
    const unblocked: Write[] = [];
    if (place === undefined) return unblocked;
    this.#places.delete(write);
    for (const key of place.keys) {
      const queue = this.#queues.get(key);
      if (!queue?.has(place)) continue;
      const [first, second] = queue;
      queue.delete(place);
      if (second === undefined) this.#queues.delete(key);
      else if (first === place && --second.waitCount === 0) unblocked.push(second.write);
    }
    return unblocked;
  }
}
