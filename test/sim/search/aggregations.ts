/**
 * The aggregations of the search workload, and what a full scan answers. Each is computed in its own few
 * lines, from all documents at once. Nothing here uses `src/kv/search`, or knows of shards.
 */

import type { ByteKey } from '../../../src/common/bytes.js';
import type { Argument } from '../../redis/support/encode-command.js';
import type { Plain } from '../../redis/support/resp-client.js';
import type { Rng } from '../world/rng.js';
import {
  type Document,
  EVERYTHING,
  encodeVector,
  type Index,
  randomFilter,
  VALUES,
  WORDS,
  wordsOf,
} from './model.js';

/** In the order of the keys. */
export type Entries = readonly (Document & { readonly key: ByteKey })[];

type Expected = number | string | null | undefined | readonly Expected[];

export interface Aggregation {
  readonly command: 'FT.AGGREGATE' | 'FT.TAGVALS';
  /** The arguments after the name. */
  readonly args: readonly Argument[];
  readonly hasScores: boolean;
  /**
   * @param documents - All that are in the index.
   * @param corpus - The same, when the statistics for the scores were counted.
   */
  reply(documents: Entries, index: Index, corpus: Entries): Expected;
}

type Row = Readonly<Record<string, Expected>>;

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);
const ascending = <T>(a: T, b: T): number => (a < b ? -1 : a > b ? 1 : 0);
const distinct = <T>(values: readonly T[]): T[] => [...new Set(values)].sort(ascending);
const numbersOf = (documents: Entries): number[] =>
  documents.flatMap(({ n }) => n ?? []).sort(ascending);

const rowsReply = (rows: readonly Row[], total = rows.length): Expected => [
  total,
  ...rows.map((row) => Object.entries(row).flatMap((pair) => (pair[1] === undefined ? [] : pair))),
];

/** A document is in the group of each of its values. Those without any come last, under null. */
function groupBy<Value>(documents: Entries, valuesOf: (document: Document) => readonly Value[]) {
  const groups = distinct(documents.flatMap(valuesOf)).map((value): [Value | null, Entries] => [
    value,
    documents.filter((document) => valuesOf(document).includes(value)),
  ]);
  const rest = documents.filter((document) => valuesOf(document).length === 0);
  if (rest.length > 0) groups.push([null, rest]);
  return groups;
}

/** The value of a hash is not split unless the aggregation says so. */
const storedTags = ({ on }: Index, { tags }: Document): readonly string[] =>
  on === 'JSON' || tags === undefined ? (tags ?? []) : [tags.join()];

function deviation(numbers: readonly number[]): number {
  const mean = sum(numbers) / numbers.length;
  const squares = sum(numbers.map((n) => (n - mean) ** 2));
  return numbers.length < 2 ? 0 : Math.sqrt(squares / (numbers.length - 1));
}

/** Documents without `n` come last. The sort is stable, so the key breaks ties. */
const largestFirst = (documents: Entries): Entries =>
  documents.toSorted((a, b) => (b.n ?? -1) - (a.n ?? -1));

const REDUCERS: readonly (readonly [call: string, result: (group: Entries) => Expected])[] = [
  ['COUNT 0', (group) => group.length],
  ['SUM 1 @n', (group) => (numbersOf(group).length > 0 ? sum(numbersOf(group)) : Number.NaN)],
  ['AVG 1 @n', (group) => sum(numbersOf(group)) / numbersOf(group).length],
  ['MIN 1 @n', (group) => Math.min(...numbersOf(group))],
  ['MAX 1 @n', (group) => Math.max(...numbersOf(group))],
  ['STDDEV 1 @n', (group) => deviation(numbersOf(group))],
  [
    'QUANTILE 2 @n 0.5',
    (group) => numbersOf(group)[Math.ceil(numbersOf(group).length / 2) - 1] ?? Number.NaN,
  ],
  ['COUNT_DISTINCT 1 @n', (group) => distinct(numbersOf(group)).length],
  ['COUNT_DISTINCTISH 1 @__key', (group) => group.length],
  ['TOLIST 1 @place', (group) => distinct(group.flatMap(({ place }) => place ?? []))],
  ['FIRST_VALUE 4 @__key BY @n DESC', (group) => largestFirst(group)[0]!.key],
  ['FIRST_VALUE 1 @text', (group) => group[0]!.text ?? null],
];

/** BM25 with k1 = 1.2 and b = 0.75. */
function score(word: string, document: Document, corpus: Entries): number {
  const having = corpus.filter((each) => wordsOf(each).includes(word)).length;
  const rarity = Math.log(1 + (corpus.length - having + 0.5) / (having + 0.5));
  const averageLength = sum(corpus.map((each) => wordsOf(each).length)) / corpus.length;
  const words = wordsOf(document);
  const count = words.filter((each) => each === word).length;
  return (rarity * count * 2.2) / (count + 1.2 * (0.25 + (0.75 * words.length) / averageLength));
}

/** @param id - Goes into an unused parameter, by which the shards' answers can be attributed. */
export function randomAggregation(rng: Rng, id: number): Aggregation {
  const filter = rng.below(3) === 0 ? EVERYTHING : randomFilter(rng, 1);
  const [x, y] = [rng.below(VALUES), rng.below(VALUES)];
  const aggregate = (
    steps: string,
    reply: (matches: Entries, index: Index, corpus: Entries) => Expected,
    query = filter,
  ): Aggregation => ({
    command: 'FT.AGGREGATE',
    hasScores: steps.includes('ADDSCORES'),
    args: [
      query.text,
      ...steps.split(' '),
      'PARAMS',
      4,
      'id',
      id,
      'v',
      encodeVector([x, y]),
      'DIALECT',
      2,
    ],
    reply: (documents, index, corpus) => reply(documents.filter(query.matches), index, corpus),
  });
  // Half of the groupings have only the reducers that run on columns.
  const reducers = rng.subset(REDUCERS.slice(0, rng.pick([7, REDUCERS.length])), 400);
  const calls = reducers.map(([call], i) => ` REDUCE ${call} AS r${i}`).join('');
  const reduce = (group: Entries): Row =>
    Object.fromEntries(reducers.map(([, result], i) => [`r${i}`, result(group)]));
  const count = 1 + rng.below(4);
  const word = rng.pick(WORDS);

  const kinds: (() => Aggregation)[] = [
    () =>
      aggregate(`GROUPBY 1 @tags${calls}`, (matches, index) => {
        const groups = groupBy(matches, (document) => storedTags(index, document));
        return rowsReply(groups.map(([tags, group]) => ({ tags, ...reduce(group) })));
      }),
    () =>
      aggregate(`GROUPBY 0${calls}`, (matches) =>
        rowsReply(matches.length === 0 ? [] : [reduce(matches)]),
      ),
    () =>
      aggregate(
        `FILTER exists(@n) APPLY floor(@n/2) AS half GROUPBY 1 @half REDUCE COUNT 0 AS size SORTBY 2 @size DESC MAX ${count}`,
        (matches) => {
          const numbered = matches.filter(({ n }) => n !== undefined);
          const rows = groupBy(numbered, ({ n }) => [Math.floor(n! / 2)])
            .map(([half, group]) => ({ half, size: group.length }))
            .sort((a, b) => b.size - a.size);
          return rowsReply(rows.slice(0, count), rows.length);
        },
      ),
    () =>
      aggregate(`LOAD 2 @__key @text SORTBY 2 @n DESC LIMIT ${x % 3} ${count}`, (matches) => {
        const rows = largestFirst(matches).map(({ key, text, n }) => ({ __key: key, text, n }));
        return rowsReply(rows.slice(x % 3).slice(0, count), rows.length);
      }),
    () => {
      const text = `${filter === EVERYTHING ? '*' : `(${filter.text})`}=>[KNN ${count} @vector $v AS d]`;
      const matches = (document: Document) =>
        document.vector !== undefined && filter.matches(document);
      const distance = ({ vector }: Document) => (vector![0]! - x) ** 2 + (vector![1]! - y) ** 2;
      return aggregate(
        'GROUPBY 0 REDUCE TOLIST 1 @__key AS keys REDUCE MAX 1 @d AS radius',
        (all) => {
          const nearest = all.toSorted((a, b) => distance(a) - distance(b)).slice(0, count);
          const keys = distinct(nearest.map(({ key }) => key));
          return rowsReply(all.length === 0 ? [] : [{ keys, radius: distance(nearest.at(-1)!) }]);
        },
        { text, matches },
      );
    },
    () =>
      aggregate(
        'ADDSCORES LOAD 1 @__key',
        (matches, _, corpus) =>
          rowsReply(
            matches.map((match) => ({
              // The word may have been written after the statistics were counted.
              __score: corpus.some((each) => wordsOf(each).length > 0)
                ? score(word, match, corpus)
                : ANY,
              __key: match.key,
            })),
          ),
        { text: `@text:${word}`, matches: (document) => wordsOf(document).includes(word) },
      ),
    () => ({
      command: 'FT.TAGVALS',
      args: ['tags'],
      hasScores: false,
      reply: (documents) => distinct(documents.flatMap(({ tags }) => tags ?? [])),
    }),
  ];
  return rng.pick([kinds[0]!, ...kinds])();
}

const ANY = 'any value';
const SPECIAL_NUMBERS: Readonly<Record<string, number>> = { inf: Infinity, '-inf': -Infinity };

/** Replies have their numbers as strings, with twelve digits. */
export function agrees(expected: Expected, actual: Plain | undefined): boolean {
  if (Array.isArray(expected)) {
    if (!Array.isArray(actual) || actual.length !== expected.length) return false;
    return expected.every((item, i) => agrees(item, actual[i]));
  }
  if (typeof expected !== 'number') return expected === actual || expected === ANY;
  if (Number.isNaN(expected)) return actual === 'nan';
  const number = SPECIAL_NUMBERS[String(actual)] ?? Number(actual ?? Number.NaN);
  return number === expected || Math.abs(number - expected) < 1e-9;
}
