/**
 * What a lock covers, and when two locks conflict.
 *
 * @see docs/internals/transactions.md, "Shared locks"
 */

import { NameSet } from '../../common/map-key.js';
import type { KeyId, KeyIdRange, LockScope } from './intent.js';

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
