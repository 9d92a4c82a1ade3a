/**
 * Finds the stored rows that may satisfy a query's clauses.
 *
 * There are no statistics on terms. Instead, the postings of all clauses are read side by side, in
 * growing pages, until one clause ends. That one is the most selective. Take
 * `@status:{open} @customer:{42}`, with 90,000 open orders and 10 of that customer: the search reads a
 * few dozen postings of each, and then 10 rows.
 */

import type { ByteKey } from '../../../common/bytes.js';
import { NameMap, NameSet } from '../../../common/map-key.js';
import type { Steps } from '../../../common/steps.js';
import type { Posting, Row } from '../../../storage/store/index/encoding.js';
import type { IndexView } from '../../../storage/store/index/index-view.js';
import type { TermRange } from '../../../storage/store/index/types.js';
import { unionOf } from '../indexing/terms.js';
import type { Clause } from '../types.js';
import type { SearchBudget } from './search-budget.js';

/** Beyond this, a clause's postings are only counted, and are read again if it wins. */
const MAX_BUFFERED_BYTES = 1024 * 1024;
const POSTING_BYTES = 100;
/** Each clause in the race holds an iterator and a buffer. */
const MAX_RACING_CLAUSES = 6;
/** If a clause has more than this share of all rows, reading them all in order is cheaper than seeking. */
const FULL_SCAN_SHARE = 1 / 8;
/** Few seeks cost less than finding out how many rows there are. */
const MIN_FULL_SCAN_POSTINGS = 256;

/** The first of the sorted terms that is in one of the clause's ranges, which `unionOf` has sorted. */
export function firstTermIn(clause: Clause, terms: readonly ByteKey[]): ByteKey | undefined {
  let next = 0;
  for (const term of terms) {
    while (next < clause.length && (clause[next] as TermRange)[1] <= term) next++;
    if (next < clause.length && (clause[next] as TermRange)[0] <= term) return term;
  }
  return undefined;
}

export const isSingleTerm = (clause: Clause): boolean =>
  clause.length === 1 && clause.every(([from, to]) => to === `${from}\0`);

/** One clause in the race. */
class Contender {
  readonly clause: Clause;
  /** Null once there are too many to keep. */
  postings: Posting[] | null = [];
  count = 0;
  hasEnded = false;
  readonly pages: AsyncGenerator<Posting[], void>;
  #bytes = 0;

  constructor(view: IndexView, clause: Clause) {
    this.clause = clause;
    this.pages = view.postings(clause);
  }

  /** Reads until the clause has more than `count` postings, or has ended. */
  async readBeyond(count: number, budget: SearchBudget): Promise<void> {
    while (this.count <= count && !this.hasEnded) {
      const { done, value } = await this.pages.next();
      if (done) this.hasEnded = true;
      else await budget.run(this.#add(value));
    }
  }

  *#add(page: readonly Posting[]): Steps {
    this.count += page.length;
    if (this.postings === null) return;
    for (const posting of page) {
      this.postings.push(posting);
      this.#bytes += POSTING_BYTES + posting.key.length;
    }
    if (this.#bytes > MAX_BUFFERED_BYTES) this.postings = null;
    yield;
  }
}

/**
 * Returns, in pages, the row of each key that is not pending and may satisfy all clauses, once.
 *
 * @returns `too-many` if there are more than `maxCandidates`.
 */
export async function candidateRows(
  view: IndexView,
  clauses: readonly Clause[],
  budget: SearchBudget,
  maxCandidates = Infinity,
): Promise<AsyncIterable<readonly Row[]> | 'too-many'> {
  const canExceed = maxCandidates < Infinity && view.estimatedRows > maxCandidates;
  if (clauses.length === 0) return canExceed ? 'too-many' : view.rows();
  const ended = await race(view, clauses, budget, canExceed ? maxCandidates : Infinity);
  if (ended === 'too-many') return ended;
  if (ended === 'full-scan') return view.rows();
  const winner = ended[0] as Contender;
  if (winner.postings === null) return streamRows(view, winner.clause);
  return view.rowsOf(await budget.run(intersect(ended)));
}

/** Returns the clauses that have ended first, smallest first, or else why it has stopped. */
async function race(
  view: IndexView,
  clauses: readonly Clause[],
  budget: SearchBudget,
  maxCandidates: number,
): Promise<Contender[] | 'full-scan' | 'too-many'> {
  const contenders = clauses
    .map(unionOf)
    // Each range costs a seek.
    .sort((a, b) => a.length - b.length)
    .slice(0, MAX_RACING_CLAUSES)
    .map((clause) => new Contender(view, clause));
  try {
    for (let count = 32; ; count = Math.min(4 * count, maxCandidates)) {
      for (const contender of contenders) await contender.readBeyond(count, budget);
      const ended = contenders.filter(({ hasEnded }) => hasEnded).sort((a, b) => a.count - b.count);
      const fewest = ended[0]?.count ?? Math.min(...contenders.map((each) => each.count));
      if (fewest > maxCandidates) return 'too-many';
      if (ended.length === 0 && maxCandidates < Infinity) continue;
      if (fewest > MIN_FULL_SCAN_POSTINGS && fewest > FULL_SCAN_SHARE * view.estimatedRows)
        return 'full-scan';
      if (ended.length > 0) return ended;
    }
  } finally {
    for (const { pages } of contenders) await pages.return();
  }
}

/** The distinct keys that all buffered clauses have. */
function* intersect([winner, ...others]: readonly Contender[]): Steps<Posting[]> {
  let keys = winner?.postings as Posting[];
  if (!isSingleTerm(winner?.clause as Clause)) {
    const distinct = new NameMap<Posting>();
    for (const posting of keys) distinct.set(posting.key, posting);
    keys = [...distinct.values()];
  }
  for (const { postings } of others) {
    yield;
    if (postings === null) continue;
    const present = new NameSet(postings.map(({ key }) => key));
    keys = keys.filter(({ key }) => present.has(key));
  }
  return keys;
}

/**
 * A document with the tags `a` and `b` has two postings in `@tags:{a|b}`. Remembering the keys that
 * were seen would take memory in proportion to the matches. Instead, only the posting of the document's
 * first matching term nominates it.
 */
async function* streamRows(view: IndexView, clause: Clause): AsyncGenerator<Row[], void> {
  const hasDuplicates = !isSingleTerm(clause);
  for await (const page of view.postings(clause)) {
    let next = 0;
    for await (const rows of view.rowsOf(page)) {
      yield hasDuplicates
        ? rows.filter((row) => firstTermIn(clause, row.terms) === page[next++]?.term)
        : rows;
    }
  }
}
