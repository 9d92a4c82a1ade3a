/** Compiles a query into a plan, which finds and scores the matches of one run at a time. */

import type { ByteKey } from '../../../common/bytes.js';
import type { Steps } from '../../../common/steps.js';
import { intersect, isEmpty, subtract, unite } from '../../../storage/store/index/run/bitmap.js';
import type { Run } from '../../../storage/store/index/run/run.js';
import type { Bitmap } from '../../../storage/store/index/run/types.js';
import { presentTerm, stemTerm, tagTerm, wordTerm } from '../indexing/terms.js';
import { queryTooLarge } from '../language/query-lexer.js';
import { startOfStemmed, stemOf } from '../language/words.js';
import type { Field, Pattern, Query, TextField, VectorQuery } from '../types.js';
import { ITEM_UNITS, type Work } from '../work.js';
import type { Budget } from './collector.js';
import { filterGeo, filterNumeric, filterVectorRange } from './column-filters.js';
import { compilePattern } from './patterns.js';
import { filterPhrase } from './phrase.js';
import type { RunScores } from './scores.js';
import type { Task } from './task.js';
import { type Lookup, type TermContext, TermSet } from './term-set.js';

type QueryOf<Kind extends Query['kind']> = Query & { readonly kind: Kind };

/** Each is a lookup in every run. A word counts once for each field in which it is searched. */
const MAX_LOOKUPS = 8192;
/** See `TermContext.spareBytes`. */
const MAX_KEPT_BYTES = 2 * 1024 * 1024;

/**
 * An AND applies its conditions in this order. The later ones cost more for each document that is left,
 * or are not run at all if none is.
 */
const COST = { term: 0, pattern: 1, column: 2, positions: 3, distance: 4 } as const;

export interface Condition {
  readonly cost: number;
  /** Removes the documents that do not match from `docs`. */
  filter(run: Run, docs: Bitmap): Task;
  /** Adds to the scores of `docs`, all of which match. Undefined if it would add nothing. */
  readonly score?: Scorer | undefined;
}

type Scorer = (scores: RunScores, docs: Bitmap, weight: number) => Task;

export interface Plan {
  readonly condition: Condition;
  /** The fields that the query names. */
  readonly fields: ReadonlySet<Field>;
  /** Every word of a document that the query can match starts with one of these. */
  readonly wordPrefixes: readonly ByteKey[];
  /** What BM25 treats as one term each: a word, all words with one stem, or all that match a pattern. */
  readonly scoredTerms: readonly TermSet[];
  /** The VECTOR_RANGE conditions that give their distance a name. */
  readonly namedRanges: readonly VectorQuery[];
}

/**
 * Only TEXT conditions have scores, except that `*` gives every document the score 1.
 *
 * @throws {CommandError} If the query exceeds a limit.
 */
export function* planQuery(query: Query, work: Work, budget: Budget): Steps<Plan> {
  const planner = new Planner(work, budget);
  const condition = yield* planner.compile(query);
  const { fields, wordPrefixes, scoredTerms, namedRanges } = planner;
  return { condition, fields, wordPrefixes, scoredTerms, namedRanges };
}

/** Whether a condition of one of these kinds adds to the scores. */
function isScoredBy(query: Query, kinds: readonly Query['kind'][]): boolean {
  if ('children' in query) return query.children.some((child) => isScoredBy(child, kinds));
  if ('child' in query) return query.kind !== 'not' && isScoredBy(query.child, kinds);
  return kinds.includes(query.kind);
}

/** Whether a query has words, whose scores depend on the statistics of the whole index. */
export const hasScoredTerms = (query: Query): boolean => isScoredBy(query, ['word', 'phrase']);

/** True only if all matches have the same score. */
export function hasEqualScores(query: Query): boolean {
  if (query.kind === 'and') return query.children.every(hasEqualScores);
  return query.kind === 'all' || !isScoredBy(query, ['all', 'word', 'phrase']);
}

function* keepAll(): Task {}

const EVERYTHING: Condition = {
  cost: COST.term,
  filter: keepAll,
  *score(scores, docs, weight) {
    scores.addConstant(docs, weight);
    yield;
  },
};

class Planner {
  readonly fields = new Set<Field>();
  readonly wordPrefixes: ByteKey[] = [];
  readonly scoredTerms: TermSet[] = [];
  readonly namedRanges: VectorQuery[] = [];
  readonly #context: TermContext;
  readonly #budget: Budget;
  #lookups = 0;

  constructor(work: Work, budget: Budget) {
    this.#context = { work, spareBytes: MAX_KEPT_BYTES };
    this.#budget = budget;
  }

  *compile(query: Query): Steps<Condition> {
    const { work } = this.#context;
    if ('field' in query) this.fields.add(query.field);
    if ('fields' in query) for (const field of query.fields) this.fields.add(field);
    if (work.add(16 * ITEM_UNITS)) yield;
    switch (query.kind) {
      case 'all':
        return EVERYTHING;
      case 'and':
      case 'or': {
        const children: Condition[] = [];
        for (const child of query.children) children.push(yield* this.compile(child));
        if (children.length === 1) return children[0]!;
        return query.kind === 'and' ? allOf(children) : anyOf(children);
      }
      case 'not': {
        const { length } = this.scoredTerms;
        const child = yield* this.compile(query.child);
        this.scoredTerms.length = length;
        return noneOf(child);
      }
      case 'optional': {
        const score = scoreIfMatching(yield* this.compile(query.child));
        return { cost: COST.term, filter: keepAll, score };
      }
      case 'weighted': {
        const child = yield* this.compile(query.child);
        const score = query.weight > 0 ? child.score : undefined;
        // Very small weights can multiply to 0, and 0 times infinity is NaN.
        const times = (weight: number) => weight * query.weight || 0;
        return {
          ...child,
          score: score && ((scores, docs, weight) => score(scores, docs, times(weight))),
        };
      }
      case 'missing':
        return noneOf(
          withAnyTerm([this.#termSet([{ term: presentTerm(query.field), weight: 1 }])]),
        );
      case 'tag': {
        const start = tagTerm(query.field, '');
        const lookups = query.patterns.map((pattern) => this.#lookup(start, pattern, 1));
        const isExact = query.patterns.every(({ kind }) => kind === 'exact');
        return withAnyTerm([this.#termSet(lookups)], isExact ? COST.term : COST.pattern);
      }
      case 'numeric':
        return { cost: COST.column, filter: (run, docs) => filterNumeric(run, docs, query, work) };
      case 'geo':
        return { cost: COST.distance, filter: (run, docs) => filterGeo(run, docs, query, work) };
      case 'word':
        return this.#word(query);
      case 'phrase':
        return this.#phrase(query);
      case 'vector-range':
        if (query.distanceName !== null) this.namedRanges.push(query);
        return {
          cost: COST.distance,
          filter: (run, docs) => filterVectorRange(run, docs, query, work),
        };
    }
  }

  /**
   * As in Redis, `running` stands for three terms: the word itself, the words whose stem is `run`, and
   * the word `run`, which has no separate term for its stem. Their scores add up, so a document with
   * the very word ranks above one with `runs`.
   */
  #word({ fields, pattern, isVerbatim }: QueryOf<'word'>): Condition {
    this.#countLookups(fields.length);
    const sets = [this.#wordSet(fields, pattern)];
    const isStemmed = pattern.kind === 'exact' && pattern.text !== '' && !isVerbatim;
    const stemmed = isStemmed ? fields.filter((field) => field.isStemmed) : [];
    if (stemmed.length > 0) {
      const stem = stemOf(pattern.text);
      this.wordPrefixes.push(startOfStemmed(stem));
      const stemOfField = (field: TextField) => ({
        term: stemTerm(field, stem),
        weight: field.weight,
      });
      sets.push(this.#termSet(stemmed.map(stemOfField)));
      if (stem !== pattern.text) sets.push(this.#wordSet(stemmed, { kind: 'exact', text: stem }));
    }
    const cost = pattern.kind === 'exact' ? COST.term : COST.pattern;
    return { ...withAnyTerm(sets, cost), score: this.#scorer(sets) };
  }

  /** The words must be adjacent in one value of one field, and are not stemmed. */
  #phrase({ fields, words }: QueryOf<'phrase'>): Condition {
    this.#countLookups(words.length * fields.length);
    const inField = (field: TextField): Condition => {
      const terms = words.map((word) => wordTerm(field, word));
      return {
        cost: COST.positions,
        filter: (run, docs) => filterPhrase(run, docs, terms, this.#context.work, this.#budget),
      };
    };
    const sets = words.map((text) => this.#wordSet(fields, { kind: 'exact', text }));
    return { ...anyOf(fields.map(inField)), score: this.#scorer(sets) };
  }

  #scorer(sets: readonly TermSet[]): Scorer {
    const first = this.scoredTerms.length;
    this.scoredTerms.push(...sets);
    return function* (scores, docs, weight) {
      for (const [i, set] of sets.entries()) yield* scores.addTerm(docs, set, first + i, weight);
    };
  }

  #wordSet(fields: readonly TextField[], pattern: Pattern): TermSet {
    this.wordPrefixes.push(compilePattern(pattern, this.#context.work).prefix);
    return this.#termSet(
      fields.map((field) => this.#lookup(wordTerm(field, ''), pattern, field.weight)),
    );
  }

  #termSet(lookups: readonly Lookup[]): TermSet {
    return new TermSet(lookups, this.#context);
  }

  /** @param start - What the field's terms have before the word or the tag. */
  #lookup(start: ByteKey, pattern: Pattern, weight: number): Lookup {
    if (pattern.kind === 'exact') return { term: start + pattern.text, weight };
    return { term: start, matcher: compilePattern(pattern, this.#context.work), weight };
  }

  #countLookups(count: number): void {
    this.#lookups += count;
    if (this.#lookups > MAX_LOOKUPS)
      throw queryTooLarge(MAX_LOOKUPS, 'pairs of a word and a field');
  }
}

const withAnyTerm = (sets: readonly TermSet[], cost: number = COST.term): Condition => ({
  cost,
  *filter(run, docs) {
    let found = yield* sets[0]!.documents(run);
    for (const set of sets.slice(1)) found = unite(found.slice(), yield* set.documents(run));
    intersect(docs, found);
  },
});

/** Returns those of `docs` that match, as a new set. */
function* matching(condition: Condition, run: Run, docs: Bitmap): Task<Bitmap> {
  const found = docs.slice();
  yield* condition.filter(run, found);
  yield;
  return found;
}

const noneOf = (child: Condition): Condition => ({
  cost: child.cost,
  *filter(run, docs) {
    subtract(docs, yield* matching(child, run, docs));
  },
});

const highestCost = (children: readonly Condition[]): number =>
  Math.max(COST.term, ...children.map(({ cost }) => cost));

function allOf(children: readonly Condition[]): Condition {
  const byCost = children.toSorted((a, b) => a.cost - b.cost);
  return {
    cost: highestCost(children),
    *filter(run, docs) {
      for (const child of byCost) {
        if (isEmpty(docs)) return;
        yield* child.filter(run, docs);
        yield;
      }
    },
    score: sumOf(children.map(({ score }) => score)),
  };
}

const anyOf = (children: readonly Condition[]): Condition => ({
  cost: highestCost(children),
  *filter(run, docs) {
    const undecided = docs.slice();
    docs.fill(0);
    for (const child of children) {
      const found = yield* matching(child, run, undecided);
      unite(docs, found);
      if (isEmpty(subtract(undecided, found))) return;
    }
  },
  score: sumOf(children.map(scoreIfMatching)),
});

/** In `(a b) | c`, a document with `a` and `c` gets no score for `a`. */
function scoreIfMatching(child: Condition): Scorer | undefined {
  const { score } = child;
  if (score === undefined) return undefined;
  return function* (scores, docs, weight) {
    const found = yield* matching(child, scores.run, docs);
    if (!isEmpty(found)) yield* score(scores, found, weight);
  };
}

function sumOf(all: readonly (Scorer | undefined)[]): Scorer | undefined {
  const scorers = all.filter((score) => score !== undefined);
  if (scorers.length === 0) return undefined;
  return function* (scores, docs, weight) {
    for (const score of scorers) yield* score(scores, docs, weight);
  };
}
