/** Compares random queries with a naive evaluation of the documents themselves. */

import * as fc from 'fast-check';
import { stem } from 'porter2';
import { describe, expect, it } from 'vitest';
import { distance, MAX_LATITUDE, toPoint, toScore } from '../../../../src/kv/encodings/geohash.js';
import type {
  GeoField,
  NumericField,
  Pattern,
  Query,
  Search,
  TagField,
  TextField,
  VectorField,
} from '../../../../src/kv/search/types.js';
import { json, MemoryIndex, schemaFrom, searchShards, utf8 } from '../memory-index.js';

const SCHEMA = schemaFrom(
  'ON JSON SCHEMA $.tags AS tags TAG INDEXMISSING $.n[*] AS n NUMERIC $.title AS title TEXT ' +
    '$.body AS body TEXT NOSTEM $.at AS at GEO $.v AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2',
);
const [TAGS, N, TITLE, BODY, AT, V] = SCHEMA.fields as [
  TagField,
  NumericField,
  TextField,
  TextField,
  GeoField,
  VectorField,
];

const LONG = 'x'.repeat(252);
// biome-ignore format: a list of words.
const word = fc.constantFrom(
  'run', 'Runs', 'running', 'ran', 'rune', 'fox', 'FOXES', 'Émile', 'émail', 'ab', '日本', 'the',
  `${LONG}a`, `${LONG}ab`, `${LONG}abc`, `${LONG}abcd`, `${LONG}abce`,
);
/** The parser normalizes a query's words, and removes its stop words. */
const queryWord = word.filter((each) => each !== 'the').map((each) => utf8(each.toLowerCase()));
const number = fc.constantFrom(-1e300, -2, -1.5, -0, 0, 5e-324, 1, 2, 255, 256, 1e300);
const bound = fc.oneof(number, fc.constantFrom(-Infinity, Infinity));
const few = <T>(item: fc.Arbitrary<T>, minLength = 0) =>
  fc.array(item, { minLength, maxLength: 3 });
const vector = fc.array(fc.integer({ min: -3, max: 3 }), { minLength: 2, maxLength: 2 });

const documentArb = fc.record(
  {
    tags: few(word),
    n: few(number),
    title: few(few(word).map((words) => words.join(', '))),
    body: few(few(word).map((words) => words.join(' '))),
    v: vector,
  },
  { requiredKeys: [] },
);
type Document = typeof documentArb extends fc.Arbitrary<infer T> ? T : never;

const patternArb: fc.Arbitrary<Pattern> = fc.oneof(
  queryWord.map((text) => ({ kind: 'exact' as const, text })),
  fc.record({
    kind: fc.constantFrom('prefix', 'suffix', 'infix'),
    text: fc.oneof(queryWord, fc.constantFrom('ru', 'un', 'é', 'bc', 'ce').map(utf8)),
  }),
  fc.record({
    kind: fc.constant('wildcard'),
    text: fc
      .array(fc.constantFrom('*', '*', '?', 'r', 'n', 'x', 'é', 'e', '本'), { maxLength: 4 })
      .map((symbols) => utf8(symbols.join(''))),
  }),
  fc.record({
    kind: fc.constant('fuzzy'),
    text: queryWord,
    distance: fc.integer({ min: 1, max: 3 }),
  }),
);
const fields = fc.constantFrom([TITLE], [BODY], [TITLE, BODY]);

const { query: queryArb } = fc.letrec<{ query: Query }>((tie) => ({
  query: fc.oneof(
    { maxDepth: 3 },
    fc.record({ kind: fc.constant('word'), fields, pattern: patternArb, isVerbatim: fc.boolean() }),
    fc.record({
      kind: fc.constant('phrase'),
      fields,
      words: few(queryWord, 2),
    }),
    fc.record({ kind: fc.constant('tag'), field: fc.constant(TAGS), patterns: few(patternArb, 1) }),
    fc.record({
      kind: fc.constant('numeric'),
      field: fc.constant(N),
      min: bound,
      max: bound,
      minRemainder: fc.constant(0),
      maxRemainder: fc.constant(0),
      excludesMin: fc.boolean(),
      excludesMax: fc.boolean(),
    }),
    fc.constantFrom<Query>({ kind: 'all' }, { kind: 'missing', field: TAGS }),
    fc.record({ kind: fc.constantFrom('and', 'or'), children: few(tie('query'), 1) }),
    fc.record({ kind: fc.constantFrom('not', 'optional'), child: tie('query') }),
  ),
}));

const lower = (bytes: string): string => Buffer.from(bytes, 'latin1').toString().toLowerCase();
const wordsOf = (text: string): string[] =>
  text
    .toLowerCase()
    .split(/[ ,]/)
    .filter((each) => each !== '' && each !== 'the');

function levenshtein(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 0; i < a.length; i++) {
    const next = [i + 1];
    for (let j = 0; j < b.length; j++)
      next.push(Math.min(next[j]! + 1, row[j + 1]! + 1, row[j]! + Number(a[i] !== b[j])));
    row = next;
  }
  return row[b.length]!;
}

function fits(pattern: Pattern, value: string): boolean {
  const text = lower(pattern.text);
  if (pattern.kind === 'fuzzy') return levenshtein(text, value) <= pattern.distance;
  const wildcard = text.replaceAll('?', '.').replace(/\*+/g, '.*');
  const sources = { exact: text, prefix: `${text}.*`, suffix: `.*${text}`, infix: `.*${text}.*` };
  return new RegExp(`^${{ ...sources, wildcard }[pattern.kind]}$`).test(value);
}

function matches(query: Query, document: Document): boolean {
  const texts = (field: TextField) =>
    (document[field === TITLE ? 'title' : 'body'] ?? []).map(wordsOf);
  switch (query.kind) {
    case 'and':
      return query.children.every((child) => matches(child, document));
    case 'or':
      return query.children.some((child) => matches(child, document));
    case 'not':
      return !matches(query.child, document);
    case 'missing':
      return document.tags === undefined;
    case 'tag':
      return (document.tags ?? []).some((tag) =>
        query.patterns.some((pattern) => fits(pattern, tag.toLowerCase())),
      );
    case 'numeric':
      return (document.n ?? []).some(
        (n) =>
          (query.excludesMin ? n > query.min : n >= query.min) &&
          (query.excludesMax ? n < query.max : n <= query.max),
      );
    case 'word': {
      const { pattern } = query;
      const isStemmed = pattern.kind === 'exact' && !query.isVerbatim && pattern.text.length <= 64;
      const hasSameStem = (each: string) => stem(each) === stem(lower(pattern.text));
      return query.fields.some((field) =>
        texts(field)
          .flat()
          .some(
            (each) => fits(pattern, each) || (isStemmed && field.isStemmed && hasSameStem(each)),
          ),
      );
    }
    case 'phrase': {
      const phrase = lower(query.words.join(' '));
      return query.fields
        .flatMap(texts)
        .some((words) => ` ${words.join(' ')} `.includes(` ${phrase} `));
    }
    default:
      return true;
  }
}

const EVERYTHING: Search = {
  query: { kind: 'all' },
  knn: null,
  sortBy: null,
  offset: 0,
  limit: 100,
  returned: [],
  withScores: false,
  withSortKeys: false,
  keys: null,
  timeoutMs: null,
};

/** Spreads the documents over some shards. Their keys are their indexes. */
async function find(documents: readonly unknown[], options: Partial<Search>, shardCount = 3) {
  const entries = documents.map((document, i) => [String(i), json(document)] as const);
  const shards = Array.from({ length: shardCount }, (_, shard) => {
    const index = new MemoryIndex(
      SCHEMA,
      entries.filter((_, i) => i % shardCount === shard),
    );
    expect(index.failures.size).toBe(0);
    return index;
  });
  const { total, hits } = await searchShards({ ...EVERYTHING, ...options }, () => shards);
  return {
    total,
    keys: hits.map(({ key }) => Number(key)),
    scores: hits.map(({ score }) => score),
  };
}

const documentsArb = fc.array(documentArb, { minLength: 5, maxLength: 10 });

describe('a search', () => {
  it('finds what a naive evaluation finds, with and without scores', async () => {
    await fc.assert(
      fc.property(documentsArb, queryArb, async (documents, query) => {
        const expected = [...documents.keys()].filter((i) => matches(query, documents[i]!));
        expect((await find(documents, { query })).keys.sort()).toEqual(expected);
        expect((await find(documents, { query, limit: 0 })).total).toBe(expected.length);
      }),
      { numRuns: 300 },
    );
  });

  it('gives the same scores on one shard and on eight', async () => {
    await fc.assert(
      fc.property(documentsArb, queryArb, async (documents, query) => {
        const options = { query, withScores: true };
        expect(await find(documents, options, 8)).toEqual(await find(documents, options, 1));
      }),
    );
  });

  it('selects the nearest documents, then sorts them, and then takes the page', async () => {
    const small = fc.nat(6);
    const options = fc.record({
      knn: fc.option(fc.record({ k: small, target: vector })),
      direction: fc.constantFrom(0, 1, -1),
      offset: small,
      limit: small,
    });
    await fc.assert(
      fc.property(documentsArb, options, async (documents, { knn, direction, offset, limit }) => {
        let keys = [...documents.keys()];
        if (knn) {
          const away = (i: number) =>
            documents[i]!.v!.reduce((sum, x, axis) => sum + (x - knn.target[axis]!) ** 2, 0);
          keys = keys.filter((i) => documents[i]!.v);
          keys = keys.sort((a, b) => away(a) - away(b)).slice(0, knn.k);
        }
        if (direction !== 0) {
          const rank = (i: number) => direction * (documents[i]!.n?.[0] ?? direction * 1e308);
          keys.sort((a, b) => rank(a) - rank(b) || a - b);
        }
        const found = await find(documents, {
          knn: knn && {
            field: V,
            k: knn.k,
            vector: new Float32Array(knn.target),
            distanceName: 'd',
          },
          sortBy: direction === 0 ? null : { kind: 'field', field: N, isDescending: direction < 0 },
          offset,
          limit,
        });
        expect(found).toMatchObject({
          total: keys.length,
          keys: keys.slice(offset, offset + limit),
        });
      }),
    );
  });

  it('finds a point just inside a circle of any size, anywhere', async () => {
    const degrees = (max: number) =>
      fc.integer({ min: -1e6, max: 1e6 }).map((n) => (n / 1e6) * max);
    const point = fc.record({ longitude: degrees(180), latitude: degrees(MAX_LATITUDE) });
    await fc.assert(
      fc.property(point, point, fc.nat(20), async (center, offset, zoom) => {
        const longitude = ((center.longitude + offset.longitude / 2 ** zoom + 540) % 360) - 180;
        const latitude = Math.max(-85, Math.min(center.latitude + offset.latitude / 2 ** zoom, 85));
        const meters = distance(center, toPoint(toScore({ longitude, latitude })));
        const within = async (radiusMeters: number) => {
          const query = { kind: 'geo', field: AT, ...center, radiusMeters } as const;
          return (await find([{ at: `${longitude},${latitude}` }], { query })).total;
        };
        expect([await within(meters), await within(meters * 0.999)]).toEqual([1, 0]);
      }),
      { numRuns: 300 },
    );
  });
});
