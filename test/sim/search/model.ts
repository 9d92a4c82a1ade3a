/**
 * The indexes and queries of the search workload, and what a full scan answers. Nothing here uses the
 * parser, analyzer or matcher of `src/kv/search`. The vocabulary is small enough for each field type
 * to be evaluated in a line: words have no stems, places lie on the equator, and vectors are integers.
 */

import type { ByteKey } from '../../../src/common/bytes.js';
import { HASH, JSON_DOCUMENT } from '../../../src/kv/handler/txn.js';
import type { Window } from '../../../src/kv/search/types.js';
import { decodeMember, EXPIRY_INDEX_FROM } from '../../../src/kv/types/element-names.js';
import { decodeField } from '../../../src/kv/types/hash.js';
import type { BackupKey } from '../../../src/rpc/codec/backup-chunk.js';
import type { Argument } from '../../redis/support/encode-command.js';
import { toText } from '../workload/operation.js';
import type { Rng } from '../world/rng.js';

export const TAGS = ['red', 'green', 'blue', 'gray'];
export const WORDS = ['fox', 'fog', 'owl', 'elk', 'ñu'];
/** Each of these ends a word. */
const SEPARATORS = [' ', ' ', ', ', '’', '—', '\u00a0'];
/** Numbers, longitudes and the elements of vectors are integers below this. */
export const VALUES = 8;
/** One degree of longitude on the equator, roughly. */
const DEGREE_KM = 111;
/** More than the number of keys. */
const ALL = 1000;

/** All indexes start with the same fields, and differ in the keys that they cover. */
export interface Index {
  readonly on: 'HASH' | 'JSON';
  readonly prefixes: readonly string[];
  /** Whether it has `FILTER`, and so leaves out the documents with a small `n`. */
  readonly isFiltered?: boolean;
}

const MIN_FILTERED_N = 3;
/** A hash that this excludes becomes a document when its `n` expires. */
const FILTER = `!exists(@n) || @n >= ${MIN_FILTERED_N}`;
/** The attribute under which FT.ALTER adds the field `serial`. */
export const ADDED = 'added';

const FIELDS = {
  tags: 'TAG',
  n: 'NUMERIC',
  /** A document with this field fails to index, because the value is never a number. */
  bad: 'NUMERIC',
  text: 'TEXT',
  place: 'GEO',
  vector: 'VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2',
};

export function createCommand(name: string, { on, prefixes, isFiltered }: Index): string[] {
  const fields = Object.entries(FIELDS).flatMap(([field, type]) => [
    ...(on === 'JSON' ? [field === 'tags' ? '$.tags[*]' : `$.${field}`, 'AS'] : []),
    field,
    ...type.split(' '),
  ]);
  const covered = ['ON', on, 'PREFIX', `${prefixes.length}`, ...prefixes];
  return [
    'FT.CREATE',
    name,
    ...covered,
    ...(isFiltered ? ['FILTER', FILTER] : []),
    'SCHEMA',
    ...fields,
  ];
}

/** The inverse of `createCommand`, given the arguments after the name. */
export function indexOf(args: readonly Uint8Array[]): Index {
  const [, on, , count, ...rest] = args.map(toText);
  return {
    on: on as Index['on'],
    prefixes: rest.slice(0, Number(count)),
    isFiltered: rest.includes('FILTER'),
  };
}

export const encodeVector = (vector: readonly number[]): Buffer =>
  Buffer.from(new Float32Array(vector).buffer);

export interface Document {
  readonly tags?: readonly string[] | undefined;
  readonly n?: number | undefined;
  readonly bad?: string | undefined;
  readonly serial?: number | undefined;
  /** UTF-8 bytes. */
  readonly text?: ByteKey | undefined;
  readonly place?: string | undefined;
  readonly vector?: readonly number[] | undefined;
  /** The whole value, as `contentOf` gives it for a hit. */
  readonly content: string;
}

/** Returns a word in either case, and with its accent composed or not. */
const spell = (rng: Rng, word: string): string =>
  rng.pick([word, word.toUpperCase()]).normalize(rng.pick(['NFC', 'NFD']));

export function wordsOf({ text = '' }: Document): string[] {
  const decoded = Buffer.from(text, 'latin1').toString();
  return (
    decoded
      .normalize()
      .toLowerCase()
      .match(/\p{L}+/gu) ?? []
  );
}

/** Some of the fields of a document. */
export function randomFields(
  rng: Rng,
): [name: string, value: string | number | string[] | number[]][] {
  const words = [rng.pick(WORDS), ...rng.subset(WORDS, 400)];
  const all = {
    tags: [rng.pick(TAGS), ...rng.subset(TAGS, 200)],
    n: rng.below(VALUES),
    text: words.map((word) => spell(rng, word)).join(rng.pick(SEPARATORS)),
    place: `${rng.below(VALUES)},0`,
    vector: [rng.below(VALUES), rng.below(VALUES)],
  };
  return rng.subset(Object.entries(all), 650);
}

/** A canonical form of a hit's names and values. Omits what a search adds to the document. */
export function contentOf({ on }: Index, fields: readonly string[]): string {
  const values = new Map<string, string>();
  for (let i = 0; i < fields.length; i += 2) values.set(fields[i]!, fields[i + 1]!);
  if (on === 'JSON') return values.get('$') ?? '';
  values.delete('__vector_score');
  return JSON.stringify([...values].sort());
}

/**
 * Returns null if the index does not cover the key, or the key has expired.
 *
 * @param time - Cluster time. Use 0 to include what has expired.
 */
export function documentOf(index: Index, value: BackupKey | null, time: number): Document | null {
  const document = unfilteredDocumentOf(index, value, time);
  return index.isFiltered && (document?.n ?? Infinity) < MIN_FILTERED_N ? null : document;
}

function unfilteredDocumentOf(
  index: Index,
  value: BackupKey | null,
  time: number,
): Document | null {
  if (value?.type !== (index.on === 'HASH' ? HASH : JSON_DOCUMENT)) return null;
  if (!index.prefixes.some((prefix) => value.key.startsWith(prefix))) return null;
  if ((value.expiresAt ?? Infinity) <= time) return null;
  if (index.on === 'JSON') {
    const content = toText(value.elements[0]!.value);
    // Like the fields of a hash, its strings stay bytes.
    return { ...JSON.parse(content), content };
  }
  const live = hashFields(value).filter(({ expiresAt }) => (expiresAt ?? Infinity) > time);
  if (live.length === 0) return null;
  const pairs = live.map((field) => [field.name, toText(field.value)] as const);
  const { tags, n, serial, bad, text, place, vector } = Object.fromEntries(pairs);
  const floats = Buffer.from(vector ?? '', 'latin1');
  return {
    tags: tags?.split(','),
    n: n === undefined ? undefined : Number(n),
    serial: serial === undefined ? undefined : Number(serial),
    bad,
    text,
    place,
    vector: vector === undefined ? undefined : [floats.readFloatLE(0), floats.readFloatLE(4)],
    content: contentOf(index, pairs.flat()),
  };
}

const hashFields = ({ elements }: BackupKey) =>
  elements
    .filter(({ name }) => name < EXPIRY_INDEX_FROM)
    .map(({ name, value }) => ({ name: toText(decodeMember(name)), ...decodeField(value) }));

/** The times at which the key or one of its fields expires. */
export function expiriesOf(value: BackupKey | null): number[] {
  const expiring = value === null ? [] : [value, ...(value.type === HASH ? hashFields(value) : [])];
  return expiring.flatMap(({ expiresAt }) => expiresAt ?? []);
}

export interface Filter {
  readonly text: string;
  matches(document: Document): boolean;
}

export interface Search {
  /** The arguments of FT.SEARCH after the name. */
  readonly args: readonly Argument[];
  readonly filter: Filter;
  /** Hits are in ascending order of this. Null if they are ordered by score, which an aggregation checks. */
  readonly rank: ((document: Document) => number) | null;
  /** The `k` of KNN, or Infinity. */
  readonly k: number;
  readonly offset: number;
  readonly limit: number;
  readonly hasContent: boolean;
}

export const EVERYTHING: Filter = { text: '*', matches: () => true };

export const hasTag = (...tags: readonly string[]): Filter => ({
  text: `@tags:{${tags.join('|')}}`,
  matches: (document) => tags.some((tag) => document.tags?.includes(tag)),
});

/** Only an index that has been altered accepts this. */
export const HAS_ADDED: Filter = {
  text: `@${ADDED}:[0 +inf]`,
  matches: ({ serial }) => serial !== undefined,
};

/** Asks for all matches, with their content. */
export const searchAll = (filter = EVERYTHING): Search => ({
  args: [filter.text, 'LIMIT', 0, ALL, 'DIALECT', 2],
  filter,
  rank: null,
  k: Infinity,
  offset: 0,
  limit: ALL,
  hasContent: true,
});

export const isMatch = ({ filter, k }: Search, document: Document | null): document is Document =>
  document !== null &&
  document.bad === undefined &&
  (k === Infinity || document.vector !== undefined) &&
  filter.matches(document);

export function randomFilter(rng: Rng, depth: number): Filter {
  const [low, width] = [rng.below(VALUES), rng.below(VALUES / 2)];
  const [word, next] = [rng.pick(WORDS), rng.pick(WORDS)];
  const containing = (text: string, part: string): Filter => ({
    text: `@text:${text}`,
    matches: (document) => ` ${wordsOf(document).join(' ')}`.includes(` ${part}`),
  });
  const combine = (operator: string, method: 'every' | 'some'): Filter => {
    const parts = [randomFilter(rng, depth - 1), randomFilter(rng, depth - 1)];
    return {
      text: `(${parts.map(({ text }) => `(${text})`).join(operator)})`,
      matches: (document) => parts[method]((part) => part.matches(document)),
    };
  };
  const leaves: (() => Filter)[] = [
    () => hasTag(rng.pick(TAGS)),
    () => hasTag(rng.pick(TAGS), rng.pick(TAGS)),
    () => ({
      text: `@n:[${low} ${low + width}]`,
      matches: ({ n }) => n! >= low && n! <= low + width,
    }),
    () => ({ text: `@n:[(${low} +inf]`, matches: ({ n }) => n! > low }),
    () =>
      rng.pick([
        containing(spell(rng, word), word),
        containing('fo*', 'fo'),
        containing(`"${word} ${next}"`, `${word} ${next}`),
      ]),
    () => ({
      text: `@place:[${low} 0 ${(width + 0.5) * DEGREE_KM} km]`,
      matches: ({ place }) => Math.abs(Number(place?.split(',')[0]) - low) <= width,
    }),
  ];
  if (depth === 0 || rng.below(2) === 0) return rng.pick(leaves)();
  if (rng.below(3) > 0) return rng.below(2) === 0 ? combine(' ', 'every') : combine('|', 'some');
  const child = randomFilter(rng, depth - 1);
  return { text: `-(${child.text})`, matches: (document) => !child.matches(document) };
}

export function randomSearch(rng: Rng): Search {
  const filter = rng.below(4) === 0 ? EVERYTHING : randomFilter(rng, 2);
  const all = searchAll(filter);
  switch (rng.below(8)) {
    case 0:
      return { ...all, args: [...all.args, 'NOCONTENT'], hasContent: false };
    case 1:
    case 2: {
      const [offset, limit, sign] = [rng.below(3), rng.below(5), rng.pick([1, -1])];
      const order = ['SORTBY', 'n', sign > 0 ? 'ASC' : 'DESC'];
      // Redis refuses an offset with a limit of 0.
      const page = { offset: limit === 0 ? 0 : offset, limit };
      const args = [filter.text, ...order, 'LIMIT', page.offset, limit, 'DIALECT', 2];
      return { ...all, ...page, args, rank: ({ n }) => (n === undefined ? Infinity : sign * n) };
    }
    case 3: {
      const [k, x, y] = [1 + rng.below(4), rng.below(VALUES), rng.below(VALUES)];
      const text = `${filter === EVERYTHING ? '*' : `(${filter.text})`}=>[KNN ${k} @vector $v]`;
      const args = [text, 'PARAMS', 2, 'v', encodeVector([x, y]), ...all.args.slice(1)];
      const rank = ({ vector }: Document) => (vector![0]! - x) ** 2 + (vector![1]! - y) ** 2;
      return { ...all, args, k, rank };
    }
    case 4: {
      // A query of this kind need not test every match.
      const [broad, limit] = [rng.pick([EVERYTHING, hasTag(rng.pick(TAGS))]), rng.below(2)];
      return { ...searchAll(broad), args: [broad.text, 'LIMIT', 0, limit], limit };
    }
    default:
      return all;
  }
}

export interface Answer {
  readonly total: number;
  readonly hits: readonly { readonly key: ByteKey; readonly content: string }[];
}

/**
 * Compares one shard's answer with a full scan.
 *
 * @param matches - The documents that satisfy `isMatch`.
 * @param window - The ranks that the shard was asked for.
 * @returns The first difference, or null.
 */
export function shardAnswerProblem(
  { rank, k, hasContent }: Search,
  matches: ReadonlyMap<ByteKey, Document>,
  { from, to, stride, withContent }: Window,
  { total, hits }: Answer,
): string | null {
  const keys = hits.map(({ key }) => key);
  if (new Set(keys).size < hits.length) return 'a key is returned twice';
  for (const { key, content } of hits) {
    const expected = matches.get(key)?.content;
    if (expected === undefined) return `${key} does not match: ${content}`;
    if (hasContent && withContent && content !== expected)
      return `${key} is ${expected}, not ${content}`;
  }
  const rankOf = (key: ByteKey): number => rank?.(matches.get(key)!) ?? 0;
  // The sort is stable, so the key breaks ties.
  const ranked = [...matches.keys()]
    .sort()
    .sort((a, b) => rankOf(a) - rankOf(b) || 0)
    .slice(0, k);
  if (total !== ranked.length) return `the total is ${total} for ${ranked}`;
  const expected = ranked.slice(from, to).filter((_, i) => i % stride === 0);
  const isRight = rank === null ? keys.length === expected.length : `${keys}` === `${expected}`;
  return isRight ? null : `the hits are ${keys} instead of ${expected}`;
}
