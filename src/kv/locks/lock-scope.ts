/**
 * What a lock covers, and when two locks conflict.
 *
 * @see docs/internals/transactions.md, "Shared locks"
 */

import { MAX_USER_DATABASE } from '../../api/limits.js';
import { NameSet } from '../../common/map-key.js';
import { type KeyId, type KeyIdRange, type LockScope, toKeyId } from '../entry/intent.js';
import type { FlushTarget } from '../entry/mutation.js';

export const NO_LOCKS: LockScope = { keys: [], sharedKeys: [], ranges: [] };

export const inRanges = (ranges: readonly KeyIdRange[], key: KeyId): boolean =>
  ranges.some(([from, to]) => from <= key && key < to);

/** Whether the scope has an exclusive lock on a key in one of the ranges. */
export const writesInRanges = (scope: LockScope, ranges: readonly KeyIdRange[]): boolean =>
  ranges.length > 0 && scope.keys.some((key) => inRanges(ranges, key));

/** The scope's keys, in either mode. */
export const lockedKeys = ({ keys, sharedKeys }: LockScope): readonly KeyId[] =>
  sharedKeys.length === 0 ? keys : keys.concat(sharedKeys);

export const isEmptyScope = ({ keys, sharedKeys, ranges }: LockScope): boolean =>
  keys.length + sharedKeys.length + ranges.length === 0;

/** What a request needs in order to clear a database, or all of them if `database` is null. */
export interface ClearScope {
  readonly database: number | null;
}

export const isClearScope = (scope: LockScope | ClearScope): scope is ClearScope =>
  'database' in scope;

export const databaseRange = (database: FlushTarget): KeyIdRange => [
  toKeyId({ database: database ?? 0, key: '' }),
  toKeyId({ database: (database ?? MAX_USER_DATABASE) + 1, key: '' }),
];

/** Whether the scope has any lock in the databases. */
function usesDatabase(scope: LockScope, database: FlushTarget): boolean {
  const [start, end] = databaseRange(database);
  return (
    lockedKeys(scope).some((key) => start <= key && key < end) ||
    scope.ranges.some(([from, to]) => from < end && start < to)
  );
}

/** Whether either scope has a flush lock on a database that the other uses. */
export const haveFlushConflict = (a: LockScope, b: LockScope): boolean =>
  (a.flushes?.some((database) => usesDatabase(b, database)) ?? false) ||
  (b.flushes?.some((database) => usesDatabase(a, database)) ?? false);

/**
 * Returns what must queue behind a flush that waits for `holder`. If the holder may have begun in another
 * database, more like it could follow and starve the flush, so all new transactions then queue.
 */
export function clearScopeBehind(holder: LockScope, flushes: readonly FlushTarget[]): ClearScope {
  const [database = null] = flushes;
  const isConfined = flushes.length === 1 && database !== null && isConfinedTo(holder, database);
  return { database: isConfined ? database : null };
}

/** Whether the scope locks something in the database, and nothing in any other. */
function isConfinedTo(scope: LockScope, database: number): boolean {
  const [start, end] = databaseRange(database);
  return (
    !isEmptyScope(scope) &&
    lockedKeys(scope).every((key) => key.startsWith(start)) &&
    scope.ranges.every(([from, to]) => start <= from && to <= end)
  );
}

/** An empty scope conflicts too, because its script may have yet to find its keys. */
export const conflictsWithClear = (scope: LockScope, { database }: ClearScope): boolean =>
  database === null || isEmptyScope(scope) || usesDatabase(scope, database);

/** Returns a test for the scopes that cannot be held together with this one. */
export function conflictsWith(scope: LockScope): (other: LockScope) => boolean {
  const exclusive = new NameSet(scope.keys);
  const shared = new NameSet(scope.sharedKeys);
  return (other) =>
    other.keys.some((key) => exclusive.has(key) || shared.has(key)) ||
    other.sharedKeys.some((key) => exclusive.has(key)) ||
    writesInRanges(other, scope.ranges) ||
    writesInRanges(scope, other.ranges) ||
    haveFlushConflict(scope, other);
}
