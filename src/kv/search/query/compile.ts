/** Compiles a query into the clauses that nominate candidates, and the test that decides on each. */

import type { ByteKey } from '../../../common/bytes.js';
import type { Steps } from '../../../common/steps.js';
import { type Area, coveringRanges, distance, toPoint } from '../../encodings/geohash.js';
import type { Row } from '../indexing/row.js';
import {
  isLongTag,
  numberRange,
  prefixRange,
  tagTerm,
  termRange,
  unionOf,
} from '../indexing/terms.js';
import { foldCase } from '../language/case-fold.js';
import { queryTooLarge } from '../language/query-lexer.js';
import { forEachWord, stopWordsOf } from '../language/words.js';
import type { Clause, Pattern, Query, Schema, TagField, VectorQuery } from '../types.js';
import { ITEM_UNITS, type Work } from '../work.js';
import { type Condition, NO_MATCH, NOTHING } from './condition.js';
import { compilePattern, type PatternMatcher } from './patterns.js';
import { TextConditions } from './text-conditions.js';
import { vectorDistance } from './vector-distance.js';

type QueryOf<Kind extends Query['kind']> = Query & { readonly kind: Kind };

/** Each is a seek in the postings. A word counts once for each field in which it is searched. */
const MAX_LOOKUPS = 8192;
/** A comparison with a fuzzy word cannot be suspended. */
const MAX_FUZZY_BYTES = 256;

/** `coveringRanges` can miss points of a circle that comes near a pole, or is very large. */
const MAX_COVERED_LATITUDE = 80;
const MAX_COVERED_RADIUS_METERS = 1_000_000;
const METERS_PER_DEGREE = 111_000;

export interface CompiledQuery {
  readonly condition: Condition;
  readonly text: TextConditions;
  /** The VECTOR_RANGE conditions that give their distance a name. */
  readonly namedRanges: readonly VectorQuery[];
}

/**
 * Only TEXT conditions have scores, except that `*` gives every document the score 1.
 *
 * @param isScored - If false, scores are meaningless, and the tests are cheaper.
 * @throws {CommandError} If the query exceeds a limit.
 */
export function* compileQuery(
  schema: Schema,
  query: Query,
  isScored: boolean,
  work: Work,
): Steps<CompiledQuery> {
  const compiler = new Compiler(schema, isScored, work);
  const condition = (yield* compiler.compile(query)) ?? NOTHING;
  return { condition, text: compiler.text, namedRanges: compiler.namedRanges };
}

class Compiler {
  readonly text: TextConditions;
  readonly namedRanges: VectorQuery[] = [];
  readonly #stopWords: ReadonlySet<ByteKey>;
  readonly #isScored: boolean;
  readonly #work: Work;
  #lookups = 0;

  constructor(schema: Schema, isScored: boolean, work: Work) {
    this.text = new TextConditions(work, isScored);
    this.#stopWords = stopWordsOf(schema);
    this.#isScored = isScored;
    this.#work = work;
  }

  /** Returns null for a query of only stop words. Its parent then acts as if it were not there. */
  *compile(query: Query): Steps<Condition | null> {
    const work = this.#work;
    switch (query.kind) {
      case 'all':
        return { clauses: [], isExact: true, test: () => 1 };
      case 'and':
      case 'or': {
        if (query.children.length === 0 && query.kind === 'or') return NOTHING;
        const children: Condition[] = [];
        for (const child of query.children) {
          const condition = yield* this.compile(child);
          if (condition !== null) children.push(condition);
          const ranges = condition?.clauses.reduce((sum, clause) => sum + clause.length, 0) ?? 0;
          if (work.add(8 * ITEM_UNITS * (1 + ranges))) yield;
        }
        if (children.length <= 1) return children[0] ?? null;
        return query.kind === 'and' ? allOf(children, work) : anyOf(children, this.#isScored, work);
      }
      case 'not': {
        const child = yield* this.compile(query.child);
        return child && mapScore(child, [], (score) => (score === NO_MATCH ? 0 : NO_MATCH));
      }
      case 'optional': {
        const child = yield* this.compile(query.child);
        return child && mapScore(child, [], (score) => Math.max(score, 0));
      }
      case 'weighted': {
        const child = yield* this.compile(query.child);
        const { weight } = query;
        const weigh = (score: number) => (score <= 0 ? score : weight > 0 ? score * weight : 0);
        return child && mapScore(child, child.clauses, weigh);
      }
      case 'missing':
        return { clauses: [], test: (row) => (row.seek(query.field) ? NO_MATCH : 0) };
      case 'tag':
        return query.field.isUnindexed ? NOTHING : this.#tag(query);
      case 'numeric':
        return query.field.isUnindexed ? NOTHING : numeric(query);
      case 'geo':
        return query.field.isUnindexed ? NOTHING : geo(query, work);
      case 'word':
        return this.#word(query);
      case 'phrase':
        return yield* this.#phrase(query);
      case 'vector-range':
        if (query.distanceName !== null) this.namedRanges.push(query);
        return {
          clauses: [],
          test(row) {
            const found = vectorDistance(query, row);
            return found !== null && found <= Math.fround(query.radius) ? 0 : NO_MATCH;
          },
        };
    }
  }

  #tag({ field, patterns }: QueryOf<'tag'>): Condition {
    const exact = new Set<ByteKey>();
    const matchers: PatternMatcher[] = [];
    for (const given of patterns) {
      const pattern = this.#normalize(given, field.isCaseSensitive);
      if (pattern.kind === 'exact') exact.add(pattern.text);
      else matchers.push(compilePattern(pattern, this.#work));
    }
    const ranges = matchers.map(({ prefix }) => prefixRange(tagTerm(field, prefix)));
    for (const tag of exact) ranges.push(termRange(tagTerm(field, tag)));
    return {
      clauses: matchers.some(({ prefix }) => prefix === '') ? [] : [unionOf(ranges)],
      isExact: matchers.length === 0 && exact.size === 1 && ![...exact].some(isLongTag),
      test: (row) => testTags(field, exact, matchers, row, this.#work),
    };
  }

  #word(query: QueryOf<'word'>): Condition | null {
    const pattern = this.#normalize(query.pattern, false);
    const fields = query.fields.filter((field) => !field.isUnindexed);
    this.#countLookups(fields.length);
    if (pattern.kind !== 'exact')
      return this.text.pattern(fields, compilePattern(pattern, this.#work));
    if (this.#stopWords.has(pattern.text)) return null;
    return this.text.word(fields, pattern.text, query.isVerbatim);
  }

  *#phrase(query: QueryOf<'phrase'>): Steps<Condition | null> {
    const { text } = this.#normalize({ kind: 'exact', text: query.text }, false);
    const fields = query.fields.filter((field) => !field.isUnindexed);
    // `""` finds the empty values of INDEXEMPTY fields.
    const words: ByteKey[] = text === '' ? [''] : [];
    yield* forEachWord(text, this.#work, (word) => {
      if (!this.#stopWords.has(word)) words.push(word);
    });
    this.#countLookups(words.length * Math.max(1, fields.length));
    if (words.length === 0) return null;
    return words.length === 1
      ? this.text.word(fields, words[0]!, true)
      : this.text.phrase(fields, words);
  }

  #normalize(pattern: Pattern, isCaseSensitive: boolean): Pattern {
    if (pattern.kind === 'fuzzy' && pattern.text.length > MAX_FUZZY_BYTES)
      throw queryTooLarge(MAX_FUZZY_BYTES, 'bytes in a fuzzy word');
    return isCaseSensitive ? pattern : { ...pattern, text: foldCase(pattern.text) };
  }

  #countLookups(count: number): void {
    this.#lookups += count;
    if (this.#lookups > MAX_LOOKUPS)
      throw queryTooLarge(MAX_LOOKUPS, 'pairs of a word and a field');
  }
}

/** A test that returns no steps reads its section once at most. */
const testUnits = (row: Row): number => ITEM_UNITS + row.buffer.length;

function allOf(children: readonly Condition[], work: Work): Condition {
  return {
    clauses: children.flatMap((child) => child.clauses),
    *test(row) {
      let total = 0;
      for (const child of children) {
        const result = child.test(row);
        const score = typeof result === 'number' ? result : yield* result;
        if (work.add(testUnits(row))) yield;
        if (score === NO_MATCH) return NO_MATCH;
        total += score;
      }
      return total;
    },
  };
}

function anyOf(children: readonly Condition[], isScored: boolean, work: Work): Condition {
  // A match of `(a b) | (c d)` has `a` or `c`. A child without clauses can match any document.
  const isBounded = children.every((child) => child.clauses.length > 0);
  return {
    clauses: isBounded ? [unionOf(children.flatMap((child) => narrowest(child.clauses)))] : [],
    *test(row) {
      let total = NO_MATCH;
      for (const child of children) {
        const result = child.test(row);
        const score = typeof result === 'number' ? result : yield* result;
        if (work.add(testUnits(row))) yield;
        if (score === NO_MATCH) continue;
        if (!isScored) return score;
        total = Math.max(total, 0) + score;
      }
      return total;
    },
  };
}

/** Guesses that single terms nominate fewer documents than ranges do. */
const narrowest = (clauses: readonly Clause[]): Clause =>
  clauses.find((clause) => clause.every(([from, to]) => to === `${from}\0`)) ?? clauses[0]!;

function mapScore(
  child: Condition,
  clauses: readonly Clause[],
  transform: (score: number) => number,
): Condition {
  return {
    clauses,
    *test(row) {
      const result = child.test(row);
      return transform(typeof result === 'number' ? result : yield* result);
    },
  };
}

function* testTags(
  field: TagField,
  exact: ReadonlySet<ByteKey>,
  matchers: readonly PatternMatcher[],
  row: Row,
  work: Work,
): Steps<number> {
  for (row.seekStrings(field); row.hasMore; ) {
    const tag = row.text();
    if (exact.has(tag)) return 0;
    if (work.add(ITEM_UNITS + tag.length)) yield;
    for (const matcher of matchers) {
      const result = matcher.test(tag);
      if (typeof result === 'boolean' ? result : yield* result) return 0;
      if (work.add(matcher.units(tag))) yield;
    }
  }
  return NO_MATCH;
}

function numeric({ field, min, max, excludesMin, excludesMax }: QueryOf<'numeric'>): Condition {
  const [from, to] = numberRange(field, min, max);
  return {
    clauses: [unionOf([[excludesMin ? `${from}\0` : from, excludesMax ? to.slice(0, -1) : to]])],
    test(row) {
      for (row.seek(field); row.hasMore; ) {
        const value = row.double();
        if (
          (excludesMin ? value > min : value >= min) &&
          (excludesMax ? value < max : value <= max)
        )
          return 0;
      }
      return NO_MATCH;
    },
  };
}

function geo({ field, longitude, latitude, radiusMeters }: QueryOf<'geo'>, work: Work): Condition {
  const center = { longitude, latitude };
  const area: Area = { center, isCircle: true, halfWidth: radiusMeters, halfHeight: radiusMeters };
  const isCovered =
    radiusMeters <= MAX_COVERED_RADIUS_METERS &&
    Math.abs(latitude) + radiusMeters / METERS_PER_DEGREE <= MAX_COVERED_LATITUDE &&
    Math.abs(longitude) < 180;
  const ranges = isCovered ? coveringRanges(area) : [[0, Infinity] as const];
  return {
    clauses: [unionOf(ranges.map(([min, max]) => numberRange(field, min, max)))],
    *test(row) {
      for (row.seek(field); row.hasMore; ) {
        if (distance(center, toPoint(row.double())) <= radiusMeters) return 0;
        if (work.add(2 * ITEM_UNITS)) yield;
      }
      return NO_MATCH;
    },
  };
}
