/**
 * Finds a search's page among the matches of all shards, without fetching those before it.
 *
 * Each round asks every shard for a **window** of its own ranks. A hit's rank in its shard, together with
 * its place among the hits of the other shards, bounds its rank among all. Take `LIMIT 1000 10` on two
 * shards:
 *
 * 1. Keys are spread by a hash, so the page probably starts near rank 500 of each shard. The first round
 *    asks for ranks 400 to 600, without the documents.
 * 2. Merging them shows that 493 hits of one shard and 507 of the other precede the page.
 * 3. The second round asks for each shard's part of the page and one neighbor on each side, with the
 *    documents. The neighbors prove that the page has not moved in between.
 *
 * If hash tags have spread the keys unevenly, the first guess misses. Further rounds then sample the
 * ranks that are left, and each leaves an eighth of them at most.
 *
 * The reply is made only of the last round, so it is a snapshot of each shard. If writes have moved the
 * page out of that round's windows, the round is repeated with wider ones.
 */

import { MAX_REPLY_BYTES } from '../../../api/limits.js';
import { forEachInSteps, type Steps } from '../../../common/steps.js';
import type { Hit, Search, SearchResult, Window } from '../types.js';
import { sortInSteps } from '../work.js';
import {
  hitBytes,
  isInSelectionOrder,
  orderOf,
  RESULTS_TOO_LARGE,
  selectionOrderOf,
} from './hits.js';

/** The ranks `from <= rank < to` of one shard. */
interface Ranks {
  readonly from: number;
  readonly to: number;
}

/** A hit with its shard's number, and its rank there. */
interface Placed {
  readonly hit: Hit;
  readonly shard: number;
  readonly rank: number;
}

/** The half-width of the first guess, in standard deviations. */
const GUESS_DEVIATIONS = 4;
/** A window with more ranks than this, beyond those of the page, is sampled. */
const MAX_UNSAMPLED = 1024;
const SAMPLES = 32;
/** How many neighbors a window has on each side. It grows whenever writes have moved the page. */
const NEIGHBORS = { first: 1, growth: 8, max: 512 };

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

export class Pager {
  /** What to ask of each shard in the next round. */
  windows: readonly Window[];
  readonly #search: Search;
  readonly #shares: readonly number[];
  /** The page's ranks among all matches. If SORTBY reorders the nearest, those of all the nearest. */
  readonly #page: Ranks;
  #neighbors = NEIGHBORS.first;

  /** @param shares - The fraction of all buckets that each shard has. */
  constructor(search: Search, shares: readonly number[]) {
    const { offset, limit, knn } = search;
    const k = knn?.k ?? Infinity;
    this.#search = search;
    this.#shares = shares;
    if (limit === 0 || offset >= k) this.#page = { from: 0, to: 0 };
    else if (isInSelectionOrder(search))
      this.#page = { from: offset, to: Math.min(offset + limit, k) };
    else this.#page = { from: 0, to: k };
    this.windows =
      this.#page.from === 0 || shares.length === 1
        ? shares.map(() => ({ ...this.#page, stride: 1, withContent: true }))
        : this.#guess();
  }

  /**
   * Takes the shards' answers to `windows`. Returns the page, or null if it needs another round.
   *
   * @throws {CommandError} If the page is too large for a reply.
   */
  *advance(parts: readonly SearchResult[]): Steps<SearchResult | null> {
    const { windows } = this;
    const placed = yield* this.#merge(parts);
    const bounds = yield* this.#locate(placed, parts);
    const isFound = bounds.every(({ from, to }, shard) => {
      const window = windows[shard]!;
      return from === to || (window.stride === 1 && window.from <= from && to <= window.to);
    });
    const isEmpty = bounds.every(({ from, to }) => from === to);
    const hasContent = windows.every(({ withContent }) => withContent);
    if (isFound && (hasContent || isEmpty || this.#search.returned?.length === 0))
      return yield* this.#finish(placed, bounds, parts);

    if (!hasContent) this.windows = bounds.map((ranks) => this.#around(ranks, isFound));
    else if (this.#neighbors === NEIGHBORS.max) this.windows = this.#guess();
    else {
      this.#neighbors *= NEIGHBORS.growth;
      this.windows = windows.map((ranks) => this.#around(ranks, true));
    }
    return null;
  }

  #guess(): Window[] {
    const { from, to } = this.#page;
    return this.#shares.map((share) => {
      const margin = GUESS_DEVIATIONS * Math.sqrt(to * share * (1 - share)) + 2;
      return {
        from: Math.max(0, Math.floor(from * share - margin)),
        to: Math.min(to, Math.ceil(to * share + margin)),
        stride: 1,
        withContent: false,
      };
    });
  }

  #around(ranks: Ranks, withContent: boolean): Window {
    const page = this.#page;
    const margin = withContent ? this.#neighbors : NEIGHBORS.growth * this.#neighbors;
    const from = Math.max(0, ranks.from - margin);
    const to = Math.min(page.to, ranks.to + margin);
    const isExact = withContent || to - from <= 2 * (page.to - page.from + margin) + MAX_UNSAMPLED;
    return { from, to, stride: isExact ? 1 : Math.ceil((to - from) / SAMPLES), withContent };
  }

  *#merge(parts: readonly SearchResult[]): Steps<Placed[]> {
    const placed: Placed[] = [];
    for (const [shard, { hits }] of parts.entries()) {
      const { from, stride } = this.windows[shard]!;
      yield* forEachInSteps(hits.entries(), ([i, hit]) =>
        placed.push({ hit, shard, rank: from + i * stride }),
      );
    }
    const order = selectionOrderOf(this.#search);
    return parts.length === 1 ? placed : yield* sortInSteps(placed, (a, b) => order(a.hit, b.hit));
  }

  /** Returns the ranks of each shard that may be on the page. Lower ones precede it, and higher ones follow. */
  *#locate(placed: readonly Placed[], parts: readonly SearchResult[]): Steps<Ranks[]> {
    const page = this.#page;
    const totals = parts.map(({ total }) => total);
    const rankAt = (shard: number, i: number): number => {
      const { from, stride } = this.windows[shard]!;
      return i < parts[shard]!.hits.length ? from + i * stride : totals[shard]!;
    };
    // The fewest and the most matches of each shard that can precede the current hit.
    const fewest = totals.map(() => 0);
    const most = totals.map((_, shard) => rankAt(shard, 0));
    const seen = totals.map(() => 0);
    let [sumOfFewest, sumOfMost] = [0, sum(most)];
    const before = totals.map(() => 0);
    yield* forEachInSteps(placed, ({ shard, rank }) => {
      if (sumOfFewest - fewest[shard]! + rank >= page.to) return false;
      if (sumOfMost < page.from) before[shard] = rank + 1;
      const next = rankAt(shard, ++seen[shard]!);
      sumOfFewest += rank + 1 - fewest[shard]!;
      sumOfMost += next - rank;
      [fewest[shard], most[shard]] = [rank + 1, next];
      return true;
    });
    const total = sum(totals);
    return totals.map((own, shard) => {
      const from = Math.min(own, Math.max(before[shard]!, page.from - (total - own)));
      return { from, to: Math.max(from, Math.min(most[shard]!, page.to)) };
    });
  }

  *#finish(
    placed: readonly Placed[],
    bounds: readonly Ranks[],
    parts: readonly SearchResult[],
  ): Steps<SearchResult> {
    const search = this.#search;
    const { from, to } = this.#page;
    let hits: Hit[] = [];
    yield* forEachInSteps(placed, ({ hit, shard, rank }) => {
      if (rank >= bounds[shard]!.from && rank < bounds[shard]!.to) hits.push(hit);
    });
    const skipped = sum(bounds.map((ranks) => ranks.from));
    hits = hits.slice(from - skipped, to - skipped);
    if (!isInSelectionOrder(search)) {
      const { offset, limit } = search;
      hits = (yield* sortInSteps(hits, orderOf(search))).slice(offset, offset + limit);
    }
    let bytes = 0;
    yield* forEachInSteps(hits, (hit) => {
      bytes += hitBytes(hit);
    });
    if (bytes > MAX_REPLY_BYTES) throw RESULTS_TOO_LARGE;
    return {
      total: Math.min(sum(parts.map(({ total }) => total)), search.knn?.k ?? Infinity),
      hits,
    };
  }
}
