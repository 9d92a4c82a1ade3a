/**
 * A query sees every write that was acknowledged before it began, and is a snapshot within a shard. This
 * uses only what clients observe, and so does not depend on a model of intents as `Searches` does.
 *
 * Clients increment counters. A counter only grows, so a write with an unknown outcome needs no care.
 */

import { keyBucket } from '../../../src/shard/slot.js';
import { assertInvariant, type Invariant } from './invariant.js';

/** By key. A missing key counts as 0. */
export type Counts = ReadonlyMap<string, number>;

/** Counters whose names end like this are only ever incremented together, in one MULTI. */
export const TWIN = ':twin';

const bucketOf = (key: string): number => keyBucket(Buffer.from(key));

export class SearchesAfterWrites implements Invariant {
  readonly name = 'searches see acknowledged writes';
  checks = 0;
  /** The highest acknowledged value of each counter. Replaced on each change. */
  acknowledged: Counts = new Map();
  /** By key, a space and value: `acknowledged` when the increment to that value was sent. */
  readonly #predecessors = new Map<string, Counts>();
  readonly #snapshots: Counts[] = [];

  /** @param before - `acknowledged` when the increment was sent. */
  onIncrement(key: string, value: number, before: Counts): void {
    this.#predecessors.set(`${key} ${value}`, before);
    const highest = Math.max(value, this.acknowledged.get(key) ?? 0);
    this.acknowledged = new Map(this.acknowledged).set(key, highest);
  }

  /** @param before - `acknowledged` when the query was sent. */
  onQuery(seen: Counts, before: Counts): void {
    this.checks++;
    this.#snapshots.push(seen);
    for (const [key, value] of before) this.#assertSeen(seen, key, value, 'the query began');
  }

  /** Keys of one bucket are always in one shard. Call last, since a query may precede a write's reply. */
  check(): void {
    for (const seen of this.#snapshots) {
      for (const [key, value] of seen) {
        for (const [other, floor] of this.#predecessors.get(`${key} ${value}`) ?? [])
          if (bucketOf(other) === bucketOf(key))
            this.#assertSeen(seen, other, floor, `the write of ${key} = ${value}, which it sees`);
        const twin = key.endsWith(TWIN) ? key.slice(0, -TWIN.length) : key + TWIN;
        if (seen.has(twin) || key.endsWith(TWIN))
          assertInvariant(this.name, seen.get(twin) === value, () => {
            return `a query sees half of a MULTI: ${key} = ${value}, ${twin} = ${seen.get(twin)}`;
          });
      }
    }
  }

  #assertSeen(seen: Counts, key: string, floor: number, event: string): void {
    const value = seen.get(key) ?? 0;
    assertInvariant(this.name, value >= floor, () => {
      return `a query sees ${key} = ${value}, but ${floor} was acknowledged before ${event}`;
    });
  }
}
