/**
 * What a lock covers, and when two locks conflict.
 *
 * @see docs/internals/transactions.md, "Shared locks"
 */

import { NameSet } from '../../common/map-key.js';
import { type KeyId, type KeyIdRange, type LockScope, toKeyId } from './intent.js';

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

const databaseRange = (database: number): KeyIdRange => [
  toKeyId({ database, key: '' }),
  toKeyId({ database: database + 1, key: '' }),
];

/** Whether the scope locks something in the database, and nothing in any other. */
export function isConfinedTo(scope: LockScope, database: number): boolean {
  const [start, end] = databaseRange(database);
  return (
    !isEmptyScope(scope) &&
    lockedKeys(scope).every((key) => key.startsWith(start)) &&
    scope.ranges.every(([from, to]) => start <= from && to <= end)
  );
}

/** An empty scope conflicts too, because its script may have yet to find its keys. */
export function conflictsWithClear(scope: LockScope, { database }: ClearScope): boolean {
  if (database === null || isEmptyScope(scope)) return true;
  const [start, end] = databaseRange(database);
  return (
    lockedKeys(scope).some((key) => key.startsWith(start)) ||
    scope.ranges.some(([from, to]) => from < end && start < to)
  );
}

/** Returns a test for the scopes that cannot be held together with this one. */
export function conflictsWith(scope: LockScope): (other: LockScope) => boolean {
  const exclusive = new NameSet(scope.keys);
  const shared = new NameSet(scope.sharedKeys);
  return (other) =>
    other.keys.some((key) => exclusive.has(key) || shared.has(key)) ||
    other.sharedKeys.some((key) => exclusive.has(key)) ||
    writesInRanges(other, scope.ranges) ||
    writesInRanges(scope, other.ranges);
}
