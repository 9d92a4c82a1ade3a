/**
 * Lets DBSIZE and KEYS, which read without locks, find out whether they may have seen half of a command.
 *
 * For example, DBSIZE counts shard A, a RENAME moves a key from A to B, and DBSIZE then counts that key again
 * in B. So each replica notes when a command that creates or deletes several keys was last applied. The reader
 * learns each shard's revision before it reads the shard, and asks for those notes afterward.
 *
 * @see docs/internals/transactions.md#dbsize-and-keys
 */

import { MAX_USER_DATABASE } from '../api/limits.js';
import { matchesDatabase } from '../storage/store/counters.js';
import type { FlushTarget } from './entry/mutation.js';
import { overlaps } from './watch/selector.js';

/** One shard's part of the reply of RKV.KEYSET, for one database. */
export type KeySetReport = readonly [
  firstBucket: number,
  lastBucket: number,
  revision: number,
  keyCount: number,
  /** No cross-shard command has created or deleted several keys after this revision. */
  crossShardChange: number,
  /** The same for any command. */
  anyChange: number,
];

/** What RKV.WALK appends to its reply: the shard as it was when the page began. */
export type PageMark = readonly [
  firstBucket: number,
  lastBucket: number,
  revision: number,
  /** 1 if the shard applied nothing while the page was read, and otherwise 0. */
  isSnapshot: number,
];

/** The commands that a read can see in part. A count reads each shard at once, and a listing page by page. */
export type ChangeScope = 'cross-shard' | 'any';

/** A replica's notes. They are not persisted. */
export class KeySetChanges {
  /** By database. */
  readonly #changedAt: Record<ChangeScope, Float64Array>;

  /** @param revision - The shard's. Any earlier write may have been such a change. */
  constructor(revision: number) {
    const create = () => new Float64Array(MAX_USER_DATABASE + 1).fill(revision);
    this.#changedAt = { 'cross-shard': create(), any: create() };
  }

  record(target: FlushTarget, revision: number, isCrossShard: boolean): void {
    for (let database = 0; database <= MAX_USER_DATABASE; database++) {
      if (!matchesDatabase(target, database)) continue;
      this.#changedAt.any[database] = revision;
      if (isCrossShard) this.#changedAt['cross-shard'][database] = revision;
    }
  }

  changedAt(database: number, scope: ChangeScope): number {
    return this.#changedAt[scope][database] ?? 0;
  }
}

/** Returns the user databases that have more than one of these keys. */
export function databasesWithSeveral(keys: readonly { readonly database: number }[]): number[] {
  const seen = new Set<number>();
  const repeated = new Set<number>();
  for (const { database } of keys)
    if (database <= MAX_USER_DATABASE) (seen.has(database) ? repeated : seen).add(database);
  return [...repeated];
}

/** Whether such a command may have been applied between two replies. The shards may have split or merged. */
export function hasKeySetChanged(
  before: readonly (KeySetReport | PageMark)[],
  after: readonly KeySetReport[],
  scope: ChangeScope,
): boolean {
  const bucketsOf = ([first, last]: KeySetReport | PageMark) => ({ first, last });
  return after.some((later) => {
    const [, , , , crossShardChange, anyChange] = later;
    const changedAt = scope === 'any' ? anyChange : crossShardChange;
    return before.some((earlier) => {
      const [, , revision] = earlier;
      return changedAt > revision && overlaps(bucketsOf(earlier), bucketsOf(later));
    });
  });
}
