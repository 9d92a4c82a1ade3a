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

/**
 * False only if the scope is confined to other databases. An empty scope does not tell: its script may
 * have yet to find its keys, and a long command's intent does not list them.
 */
export function conflictsWithClear(scope: LockScope, { database }: ClearScope): boolean {
  if (database === null || isEmptyScope(scope)) return true;
  const start = toKeyId({ database, key: '' });
  const end = toKeyId({ database: database + 1, key: '' });
  const isCleared = (key: KeyId): boolean => key.startsWith(start);
  return (
    scope.keys.some(isCleared) ||
    scope.sharedKeys.some(isCleared) ||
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
