/** The order of a search's matches, and the merging of the shards' results into one page. */

import { MAX_REPLY_BYTES } from '../../../api/limits.js';
import { CommandError } from '../../handler/errors.js';
import type { Hit, Search, SearchResult } from '../types.js';

export type Rank = Omit<Hit, 'fields'>;
/** Returns a negative number if `a` comes first. */
export type Order = (a: Rank, b: Rank) => number;

export const RESULTS_TOO_LARGE = new CommandError(
  `ERR the search results exceed the limit of ${MAX_REPLY_BYTES} bytes; use a smaller LIMIT, RETURN or NOCONTENT`,
  'REPLY_TOO_LARGE',
);
/** What each string of a reply counts beyond its length. */
export const FRAMING_BYTES = 16;

const compare = <T>(a: T, b: T): number => (a < b ? -1 : a > b ? 1 : 0);

export const byDistance: Order = (a, b) => compare(a.distance, b.distance) || compare(a.key, b.key);
const byScore: Order = (a, b) => compare(b.score, a.score) || compare(a.key, b.key);

/** The order of the reply. Documents without a sort key come last in both directions. */
export function orderOf({ sortBy, knn }: Search): Order {
  if (sortBy === null) return knn === null ? byScore : byDistance;
  const direction = sortBy.isDescending ? -1 : 1;
  return (a, b) =>
    (a.sortKey === null || b.sortKey === null
      ? Number(a.sortKey === null) - Number(b.sortKey === null)
      : direction * compare(a.sortKey, b.sortKey)) || compare(a.key, b.key);
}

/** The size of a hit without its fields. */
export const rankBytes = ({ key, sortKey }: Rank): number =>
  4 * FRAMING_BYTES + key.length + (typeof sortKey === 'string' ? sortKey.length : 0);

/**
 * Returns the page that LIMIT asks for. KNN first selects the `k` nearest documents of all shards, and
 * only then does SORTBY order them.
 *
 * @throws {CommandError} If the page is too large for a reply.
 */
export function mergeResults(search: Search, parts: readonly SearchResult[]): SearchResult {
  const { knn, offset, limit } = search;
  let total = 0;
  let hits: Hit[] = [];
  for (const part of parts) total += part.total;
  hits = hits.concat(...parts.map((part) => part.hits));
  // Each part is sorted already, so these sorts only merge runs.
  if (knn !== null) {
    total = Math.min(total, knn.k);
    hits = hits.sort(byDistance).slice(0, knn.k);
  }
  hits = hits.sort(orderOf(search)).slice(offset, offset + limit);

  let bytes = 0;
  for (const hit of hits) {
    bytes += rankBytes(hit);
    for (const field of hit.fields) bytes += FRAMING_BYTES + field.length;
  }
  if (bytes > MAX_REPLY_BYTES) throw RESULTS_TOO_LARGE;
  return { total, hits };
}
