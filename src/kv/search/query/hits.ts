/** The order and the size of a search's hits, on which the shards and the receiving node must agree. */

import { MAX_REPLY_BYTES } from '../../../api/limits.js';
import { CommandError } from '../../handler/errors.js';
import type { Hit, Search } from '../types.js';

export type Rank = Omit<Hit, 'fields'>;
/** Returns a negative number if `a` comes first. */
export type Order = (a: Rank, b: Rank) => number;

export const RESULTS_TOO_LARGE = new CommandError(
  `ERR the search results exceed the limit of ${MAX_REPLY_BYTES} bytes; use a smaller LIMIT, RETURN or NOCONTENT`,
  'REPLY_TOO_LARGE',
);
/** What each string of a reply counts beyond its length. */
export const FRAMING_BYTES = 16;

export const compare = <T>(a: T, b: T): number => (a < b ? -1 : a > b ? 1 : 0);

const byDistance: Order = (a, b) => compare(a.distance, b.distance) || compare(a.key, b.key);
const byScore: Order = (a, b) => compare(b.score, a.score) || compare(a.key, b.key);

/** The order of the reply. Documents without a sort key come last in both directions. */
export function orderOf({ sortBy, knn }: Search): Order {
  if (sortBy === null) return knn === null ? byScore : byDistance;
  const direction = sortBy.isDescending ? -1 : 1;
  return (a, b) =>
    (a.sortKey === null || b.sortKey === null
      ? Number(a.sortKey === null) - Number(b.sortKey === null)
      : direction * (compare(a.sortKey, b.sortKey) || a.remainder - b.remainder)) ||
    compare(a.key, b.key);
}

/** The size of a hit without its fields. */
export const rankBytes = ({ key, sortKey }: Rank): number =>
  4 * FRAMING_BYTES + key.length + (typeof sortKey === 'string' ? sortKey.length : 0);

export function hitBytes(hit: Hit): number {
  let bytes = rankBytes(hit);
  for (const field of hit.fields) bytes += FRAMING_BYTES + field.length;
  return bytes;
}

/** False if KNN first selects the nearest documents of all shards, and SORTBY then reorders them. */
export function isInSelectionOrder({ knn, sortBy }: Search): boolean {
  if (knn === null || sortBy === null) return true;
  return sortBy.kind === 'distance' && sortBy.name === knn.distanceName && !sortBy.isDescending;
}

/** The order in which a shard ranks its matches. */
export const selectionOrderOf = (search: Search): Order =>
  search.knn === null ? orderOf(search) : byDistance;

/** Whether the order or the reply has scores. */
export const needsScores = ({ limit, withScores, sortBy, knn }: Search): boolean =>
  limit > 0 && (withScores || (sortBy === null && knn === null));
