import type { Steps } from '../../../common/steps.js';
import { ITEM_UNITS, type Work } from '../work.js';

/** Keeps the first `k` items of an order, in a binary heap whose root is the last of them. */
export class TopK<T> {
  readonly #k: number;
  readonly #order: (a: T, b: T) => number;
  readonly #heap: T[] = [];

  constructor(k: number, order: (a: T, b: T) => number) {
    this.#k = k;
    this.#order = order;
  }

  /** In no particular order. */
  get items(): readonly T[] {
    return this.#heap;
  }

  /** The item that the next better one would replace. Undefined while there is room. */
  get last(): T | undefined {
    return this.#heap.length < this.#k ? undefined : this.#heap[0];
  }

  /** Returns the item that no longer fits, which can be the new one. */
  add(item: T): T | undefined {
    const heap = this.#heap;
    if (heap.length < this.#k) {
      let index = heap.length;
      while (index > 0 && this.#order(heap[(index - 1) >> 1]!, item) < 0) {
        heap[index] = heap[(index - 1) >> 1]!;
        index = (index - 1) >> 1;
      }
      heap[index] = item;
      return undefined;
    }
    const last = heap[0];
    if (last === undefined || this.#order(item, last) >= 0) return item;
    this.#replaceRoot(item);
    return last;
  }

  /** Removes all items, and returns them in order. */
  *drain(work: Work): Steps<T[]> {
    const heap = this.#heap;
    const items: T[] = [];
    while (heap.length > 0) {
      items.push(heap[0]!);
      const leaf = heap.pop()!;
      if (heap.length > 0) this.#replaceRoot(leaf);
      if (work.add(4 * ITEM_UNITS)) yield;
    }
    return items.reverse();
  }

  #replaceRoot(item: T): void {
    const heap = this.#heap;
    let index = 0;
    for (let child = 1; child < heap.length; child = 2 * index + 1) {
      if (child + 1 < heap.length && this.#order(heap[child]!, heap[child + 1]!) < 0) child++;
      if (this.#order(item, heap[child]!) >= 0) break;
      heap[index] = heap[child]!;
      index = child;
    }
    heap[index] = item;
  }
}
