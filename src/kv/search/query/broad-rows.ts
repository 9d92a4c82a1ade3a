/**
 * Reads the stored rows for a broad query: `*` or one tag, with thousands of matches.
 *
 * Testing every match takes seconds for a million documents, although the client wants only their number
 * and one page. Take `@status:{open} SORTBY created DESC`, with a quarter of all orders open:
 *
 * 1. Each posting of `open` is one match, so `countRows` counts them without reading a row.
 * 2. `readPage` reads the postings of `created` from the largest value down, and the row of each. After
 *    about 40 rows it has ten open orders, and no later one can take their place.
 *
 * Step 2 does badly if the open orders happen to be the oldest. It then gives up, and the query tests
 * every match after all.
 */

import type { ByteKey } from '../../../common/bytes.js';
import type { DocumentKey, Posting, Row } from '../../../storage/store/index/encoding.js';
import type { IndexView } from '../../../storage/store/index/index-view.js';
import { Row as RowReader } from '../indexing/row.js';
import { numberRange, numberTerm } from '../indexing/terms.js';
import type { Clause, NumericField, Page } from '../types.js';
import type { SearchBudget } from './search-budget.js';

/** Passes the live rows on to the query. It also checks the deadline, so call it for empty batches too. */
type TestRows = (rows: readonly Row[]) => Promise<void>;

/** If more of the documents are in buckets that cannot be counted, a full scan is faster. */
const MAX_UNCOUNTABLE_SHARE = 1 / 4;
/** Reading a row by its key takes about as long as reading this many postings in order. */
const POSTINGS_PER_ROW = 8;
/** `readPage` gives up once it has cost this share of what testing every match would. */
const MAX_WASTED_SHARE = 1 / 2;
/** A full scan costs about as much as reading this share of the rows by their keys. */
const FULL_SCAN_COST = 1 / 4;
/** A page in key order costs a seek in every bucket. Each so many count as `alwaysTestedCandidates`. */
const SEEKS_PER_THRESHOLD = 8;

/** Up to this many candidates, testing them all is cheaper than `countRows` and `readPage`. */
export function maxWorthTesting(view: IndexView, { size, sortField }: Page): number {
  const { alwaysTestedCandidates } = view.limits;
  const seeks = size > 0 && sortField === null ? view.progress.length : 0;
  // If `m` of `n` rows match, `readPage` can expect to read `size * n / m`. That should be below `m / 4`.
  return Math.max(
    alwaysTestedCandidates * Math.max(1, seeks / SEEKS_PER_THRESHOLD),
    2 * Math.sqrt(size * view.estimatedRows),
  );
}

/** Whether `countRows` can count most rows without testing them. */
export function isMostlyCountable(view: IndexView, time: number): boolean {
  let uncountable = 0;
  for (let bucket = view.buckets.first; bucket <= view.buckets.last; bucket++)
    if (!view.hasOnlyLiveRows(bucket, time)) uncountable += view.progressOf(bucket).documents;
  return uncountable <= MAX_UNCOUNTABLE_SHARE * view.estimatedRows;
}

/**
 * Counts the rows that have a term, without those of pending keys. A posting does not tell whether its key
 * has expired. So the rows of the buckets that may have such a key are passed to `test` instead.
 *
 * @param clause - A single term, or undefined for all rows.
 * @param time - Rows that may expire up to this time are tested.
 */
export async function countRows(
  view: IndexView,
  clause: Clause | undefined,
  time: number,
  budget: SearchBudget,
  test: TestRows,
): Promise<number> {
  const isCountable = (bucket: number): boolean => view.hasOnlyLiveRows(bucket, time);
  let count = 0;
  if (clause !== undefined) {
    for await (const postings of view.postings(clause)) {
      const uncounted = postings.filter(({ bucket }) => !isCountable(bucket));
      count += postings.length - uncounted.length;
      for await (const rows of view.rowsOf(uncounted)) await test(rows);
      await budget.checkpoint();
    }
    return count;
  }
  for (let bucket = view.buckets.first; bucket <= view.buckets.last; bucket++) {
    if (isCountable(bucket)) count += view.progressOf(bucket).documents;
    else for await (const rows of view.rows({ first: bucket, last: bucket })) await test(rows);
  }
  // The totals include the rows that pending keys still have.
  for await (const rows of view.outdatedRows()) {
    count -= rows.filter(({ bucket, failure }) => failure === null && isCountable(bucket)).length;
    await budget.checkpoint();
  }
  return count;
}

/**
 * Passes the rows that could be on the page to `test`, and few others.
 *
 * @param matches - The number of matches in the shard.
 * @returns False if it has given up.
 */
export async function readPage(
  view: IndexView,
  page: Page,
  matches: number,
  test: TestRows,
): Promise<boolean> {
  if (page.sortField === null) {
    await readByKey(view, page, test);
    return true;
  }
  const maxRows = MAX_WASTED_SHARE * Math.min(matches, FULL_SCAN_COST * view.estimatedRows);
  return readByNumber(view, page, page.sortField, maxRows, test);
}

/** Rows, and the postings of a term, are sorted by key within each bucket. This reads the start of each. */
async function readByKey(view: IndexView, { clause, last }: Page, test: TestRows): Promise<void> {
  async function* beforeLast<T extends DocumentKey>(sorted: AsyncIterable<T[]>) {
    for await (const batch of sorted) {
      const lastKey = last()?.key;
      const wanted = lastKey === undefined ? batch : batch.filter(({ key }) => key < lastKey);
      yield wanted;
      if (wanted.length < batch.length) return;
    }
  }
  for (let bucket = view.buckets.first; bucket <= view.buckets.last; bucket++) {
    if (view.progressOf(bucket).documents === 0) continue;
    const only = { first: bucket, last: bucket };
    if (clause === undefined)
      for await (const rows of beforeLast(view.rows(only))) await test(rows);
    else {
      for await (const postings of beforeLast(view.postings(clause, only)))
        for await (const rows of view.rowsOf(postings)) await test(rows);
    }
  }
}

async function readByNumber(
  view: IndexView,
  { isDescending, last }: Page,
  field: NumericField,
  maxRows: number,
  test: TestRows,
): Promise<boolean> {
  let cost = 0;
  for (const run of view.sortedPostings(numberRange(field, -Infinity, Infinity), isDescending)) {
    for await (const { postings, skipped } of run) {
      if (cost > maxRows) return false;
      const { wanted, hasPassedPage } = selectPostings(postings, field, isDescending, last());
      cost += wanted.length + (postings.length + skipped) / POSTINGS_PER_ROW;
      if (wanted.length === 0) await test([]);
      let next = 0;
      // An array has a posting for each of its numbers, but is sorted by the first.
      for await (const rows of view.rowsOf(wanted))
        await test(rows.filter((row) => sortTerm(field, row) === wanted[next++]?.term));
      if (hasPassedPage) break;
    }
  }
  // Documents without the field come last, and have no posting of it.
  return typeof last()?.sortKey === 'number';
}

/** Selects the postings whose documents would come before the page's last one. The key breaks ties. */
function selectPostings(
  postings: Posting[],
  field: NumericField,
  isDescending: boolean,
  last: ReturnType<Page['last']>,
): { wanted: Posting[]; hasPassedPage: boolean } {
  if (typeof last?.sortKey !== 'number') return { wanted: postings, hasPassedPage: false };
  const lastTerm = numberTerm(field, last.sortKey);
  const wanted: Posting[] = [];
  for (const posting of postings) {
    const { term, key } = posting;
    if (isDescending ? term < lastTerm : term > lastTerm) return { wanted, hasPassedPage: true };
    if (term !== lastTerm || key < last.key) wanted.push(posting);
  }
  return { wanted, hasPassedPage: false };
}

function sortTerm(field: NumericField, row: Row): ByteKey | null {
  const sortKey = new RowReader(row).sortKey(field);
  return typeof sortKey === 'number' ? numberTerm(field, sortKey) : null;
}
