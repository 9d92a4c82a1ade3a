/**
 * The key ranges that an attempt locks for its key queries, which prevents phantoms, and for its flushes.
 *
 * @see docs/internals/transactions.md, "Listing keys"
 */

import { NameMap } from '../../common/map-key.js';
import type { KeyIdRange } from '../../kv/entry/intent.js';
import type { FlushTarget } from '../../kv/entry/mutation.js';
import type { KeyQuery } from '../../kv/handler/source.js';
import { inRanges } from '../../kv/locks/lock-scope.js';
import type { ReadItem } from '../../kv/operation.js';
import type { Authority } from '../router/types.js';
import { flushTarget, lockedRange, rangeId } from './key-query.js';
import { MAX_RANGES } from './limits.js';

const ALL_NAMES = { from: '', to: null };

export interface NewRanges {
  readonly ranges: readonly KeyIdRange[];
  /** The databases among them to lock exclusively. Undefined if there are none. */
  readonly flushes?: readonly FlushTarget[] | undefined;
}

export class LockedRanges {
  /** By `rangeId`. */
  readonly #ranges = new NameMap<KeyIdRange>();
  readonly #flushes = new Set<FlushTarget>();

  get size(): number {
    return this.#ranges.size;
  }

  /**
   * Records the ranges that the queries need, and returns the new ones for the caller to lock.
   * Beyond `MAX_RANGES`, a range is widened so that later queries are likely to fall inside it.
   *
   * @param authority - Limits the widening to keys that the user may read.
   */
  add(queries: readonly KeyQuery[], authority: Authority | undefined): NewRanges {
    const flushes: FlushTarget[] = [];
    const ranges = queries.flatMap((query) => {
      if (query.flush !== undefined) {
        if (this.coversQuery(query)) return [];
        this.#flushes.add(flushTarget(query));
        flushes.push(flushTarget(query));
        this.#ranges.set(rangeId(lockedRange(query)), lockedRange(query));
        return [lockedRange(query)];
      }
      const bounds = this.size < MAX_RANGES ? query : (authority?.widen(query) ?? ALL_NAMES);
      const range = lockedRange({ ...query, ...bounds });
      if (this.#ranges.has(rangeId(range))) return [];
      this.#ranges.set(rangeId(range), range);
      return [range];
    });
    return { ranges, flushes: flushes.length > 0 ? flushes : undefined };
  }

  /** Whether a single range contains all that the query can find, or a flush has its lock. */
  coversQuery(query: KeyQuery): boolean {
    if (query.flush !== undefined) return this.#flushes.has(flushTarget(query));
    const [from, to] = lockedRange(query);
    return [...this.#ranges.values()].some(([start, end]) => start <= from && to <= end);
  }

  /** Whether there are ranges, and each of the keys is in one of them. */
  coversKeys(items: readonly ReadItem[]): boolean {
    if (this.size === 0) return false;
    const ranges = [...this.#ranges.values()];
    return items.every(({ key }) => inRanges(ranges, key));
  }
}
