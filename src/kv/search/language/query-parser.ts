/**
 * Parses the query of FT.SEARCH, and resolves its fields and parameters. It never backtracks.
 *
 *     query     = ("*" | expression)? ("=>" "[" "KNN" value @field $vector (name value)* "]" attributes?)?
 *     clause    = ("-" | "~")* operand attributes*
 *     operand   = "(" expression ")" | text | "ismissing" "(" @field ")" | @field comparison number
 *               | @field ("|" name)* ":" clause | @field ":" ("{" tag ("|" tag)* "}" | "[" range "]")
 *     text      = word | word* | *word | *word* | %word% | w'pattern' | "phrase"
 *     range     = "("? number ("("? number)? | number number number unit | "VECTOR_RANGE" number $vector
 *     attributes = "=>" "{" ($name ":" value ";"?)* "}"
 *
 * An expression joins clauses by `|` and by juxtaposition. The dialects group them differently:
 *
 * | Query               | Dialect 1             | Dialect 2             |
 * |---------------------|-----------------------|-----------------------|
 * | `a b \| c`          | `(a b) \| c`          | `(a b) \| c`          |
 * | `@t:{a} b \| c`     | `@t:{a} (b \| c)`     | `(@t:{a} b) \| c`     |
 * | `-a b`              | `-(a b)`              | `(-a) b`              |
 * | `@f:a b \| c`       | `@f:((a b) \| c)`     | `((@f:a) b) \| c`     |
 *
 * Dialect 1 lacks parameters, vectors, comparisons, `ismissing` and wildcards. In it, a clause on an
 * unknown field matches nothing, where dialect 2 fails.
 *
 * @see https://redis.io/docs/latest/develop/ai/search-and-query/advanced-concepts/query_syntax/
 */

import { MAX_NEIGHBORS } from '../../../api/search.js';
import { asBuffer, type ByteKey, fromByteKey, toByteKey } from '../../../common/bytes.js';
import { MAX_LATITUDE, MAX_LONGITUDE, METERS_PER_UNIT } from '../../encodings/geohash.js';
import { parseDouble } from '../../encodings/strtod.js';
import { CommandError } from '../../handler/errors.js';
import type {
  Field,
  GeoField,
  NumericField,
  Pattern,
  Query,
  Schema,
  Search,
  TagField,
  TextField,
  VectorField,
  VectorQuery,
} from '../types.js';
import { excerpt, unsupported } from './arg-cursor.js';
import { fieldNamed } from './fields.js';
import { type ExactNumber, parseExactNumber, remainderOf } from './numbers.js';
import {
  type Dialect,
  queryTooLarge,
  resolveTag,
  type Token,
  tokenize,
  unescapeText,
  wordsOf,
} from './query-lexer.js';
import { tagFormOf } from './tags.js';
import { combine, IGNORED, NOTHING, TextQueries } from './text-queries.js';
import { normalize } from './unicode.js';
import { stopWordsOf } from './words.js';

/** Includes the text of a parameter each time that it is used, but not vectors. */
const MAX_QUERY_BYTES = 128 * 1024;
const MAX_TERMS = 1024;
/** Bounds the recursion of the parser and of the evaluation. */
const MAX_DEPTH = 64;
const MAX_VECTORS = 16;
const MAX_FUZZY_DISTANCE = 3;

/** These tune Redis's approximate search, and cannot change an exact result. */
const VECTOR_TUNING = new Set([
  'batch_size',
  'ef_runtime',
  'epsilon',
  'hybrid_policy',
  'shard_k_ratio',
]);
/** Attributes that are accepted only with the value that turns them off. */
const DISABLED_ATTRIBUTES = new Map([
  ['inorder', 'false'],
  ['phonetic', 'false'],
  ['slop', '-1'],
]);

/** The options of FT.SEARCH that affect how its query is read. */
export interface QueryOptions {
  readonly dialect: Dialect;
  readonly parameters: ReadonlyMap<ByteKey, Uint8Array>;
  readonly isVerbatim: boolean;
  /** INFIELDS, or null for all text fields. */
  readonly textFields: readonly ByteKey[] | null;
}

export interface ParsedQuery extends Pick<Search, 'query' | 'knn'> {
  /** The names under which the query yields distances. */
  readonly distanceNames: readonly ByteKey[];
}

/** @throws {CommandError} If the query is malformed, exceeds a limit, or does not fit the schema. */
export function parseQuery(schema: Schema, query: Uint8Array, options: QueryOptions): ParsedQuery {
  if (query.length > MAX_QUERY_BYTES) throw queryTooLarge(MAX_QUERY_BYTES, 'bytes');
  return new QueryParser(schema, toByteKey(query), options).parse();
}

export interface Bound extends ExactNumber {
  readonly isExclusive: boolean;
}

const LOWEST: Bound = { value: -Infinity, remainder: 0, isExclusive: false };
const HIGHEST: Bound = { value: Infinity, remainder: 0, isExclusive: false };

/** Parses a bound such as `5`, `(5` or `-inf`, which is given as one argument. */
export function parseBound(text: ByteKey): Bound | null {
  const isExclusive = text.startsWith('(');
  const number = parseExactNumber(isExclusive ? text.slice(1) : text);
  return number && { ...number, isExclusive };
}

export function numericQuery(field: NumericField, min: Bound, max: Bound): Query {
  if (field.isUnindexed) return NOTHING;
  return {
    kind: 'numeric',
    field,
    min: min.value,
    max: max.value,
    minRemainder: min.remainder,
    maxRemainder: max.remainder,
    excludesMin: min.isExclusive,
    excludesMax: max.isExclusive,
  };
}

/** @throws {CommandError} If the center is not on the map, or the radius or its unit is invalid. */
export function geoQuery(
  field: GeoField,
  longitude: number,
  latitude: number,
  radius: number,
  unit: ByteKey,
): Query {
  const meters = METERS_PER_UNIT[unit.toUpperCase()];
  if (meters === undefined) throw new CommandError('Invalid GeoFilter unit');
  if (Math.abs(longitude) > MAX_LONGITUDE || Math.abs(latitude) > MAX_LATITUDE)
    throw new CommandError('Invalid GeoFilter lat/lon');
  if (radius <= 0) throw new CommandError('Invalid GeoFilter radius');
  if (field.isUnindexed) return NOTHING;
  return { kind: 'geo', field, longitude, latitude, radiusMeters: radius * meters };
}

const isValue = ({ kind }: Token): boolean =>
  kind === 'word' || kind === 'number' || kind === 'parameter' || kind === 'quoted';

const isKeyword = (token: Token, lowercase: string): boolean =>
  token.kind === 'word' &&
  token.affix === null &&
  token.text.length === lowercase.length &&
  token.text.toLowerCase() === lowercase;

/** A parameter that is not an attribute such as `$weight:`, or a comparison. */
const DIALECT_2_SYNTAX = /\$\w{1,64}(?![\w:])|@\w{1,64} ?[<>!=]=?[ \d$-]/;

const CLAUSE_STARTS = new Set<Token['kind']>(['(', '-', '~', '%', 'field', 'wildcard']);

type FieldOf<Type extends Field['type']> = Extract<Field, { type: Type }>;

class QueryParser {
  readonly #schema: Schema;
  readonly #query: ByteKey;
  readonly #options: QueryOptions;
  readonly #isDialect1: boolean;
  readonly #tokens: readonly Token[];
  readonly #distanceNames: ByteKey[] = [];
  #position = 0;
  /** The fields in which words are searched. Null until a word or a field modifier needs them. */
  #scope: readonly TextField[] | null = null;
  #isInsideModifier = false;
  #bytes: number;
  #terms = 0;
  #vectors = 0;
  #depth = 0;

  constructor(schema: Schema, query: ByteKey, options: QueryOptions) {
    this.#schema = schema;
    this.#query = query;
    this.#options = options;
    this.#isDialect1 = options.dialect === 1;
    this.#tokens = tokenize(query, options.dialect);
    this.#bytes = query.length;
  }

  parse(): ParsedQuery {
    const query = this.#peek().kind === 'end' ? NOTHING : (this.#star() ?? this.#expression());
    const knn = this.#accept('=>') ? this.#knn() : null;
    this.#expect('end');
    return { query: query === IGNORED ? NOTHING : query, knn, distanceNames: this.#distanceNames };
  }

  /** Reads `*`, in any number of parentheses. It cannot be combined with other clauses. */
  #star(): Query | null {
    let depth = 0;
    while (this.#peek(depth).kind === '(') depth++;
    if (this.#peek(depth).kind !== '*') return null;
    this.#position += depth + 1;
    for (; depth > 0; depth--) this.#expect(')');
    return { kind: 'all' };
  }

  #expression(): Query {
    return this.#isDialect1 ? this.#intersection() : this.#union();
  }

  #union(): Query {
    const children: Query[] = [];
    do children.push(this.#isDialect1 ? this.#clause() : this.#intersection());
    while (this.#accept('|'));
    return combine('or', children);
  }

  /** @param endsAt - Further tokens at which to stop. */
  #intersection(endsAt?: readonly Token['kind'][]): Query {
    const children: Query[] = [];
    let next: Token;
    do {
      children.push(this.#isDialect1 ? this.#union() : this.#clause());
      next = this.#peek();
    } while ((isValue(next) || CLAUSE_STARTS.has(next.kind)) && !endsAt?.includes(next.kind));
    return combine('and', children);
  }

  #clause(): Query {
    if (this.#depth++ > MAX_DEPTH) throw queryTooLarge(MAX_DEPTH, 'levels of nesting');
    let query = this.#operand();
    let weight = 1;
    while (this.#acceptAttributes())
      this.#attributes((name, value) => {
        if (name === 'weight') weight = weightOf(value);
        else if (query.kind === 'vector-range') query = this.#tuned(query, name, value);
        else checkDisabled(name, value);
      });
    this.#depth--;
    return weight === 1 || query === IGNORED ? query : { kind: 'weighted', child: query, weight };
  }

  #operand(): Query {
    if (this.#accept('(')) {
      const query = this.#expression();
      this.#expect(')');
      return query;
    }
    // In dialect 1, these operators extend over the following clauses, except for a few kinds.
    if (this.#accept('-')) {
      const child = this.#isDialect1 ? this.#intersection(['-', '~', 'quoted']) : this.#clause();
      return child === IGNORED ? child : { kind: 'not', child };
    }
    if (this.#accept('~')) {
      const child = this.#isDialect1 ? this.#intersection(['~']) : this.#clause();
      return child === IGNORED ? child : { kind: 'optional', child };
    }
    const token = this.#peek();
    if (token.kind === 'field') return this.#fieldClause();
    if (this.#isDialect1) return this.#isListedWord(token) ? this.#wordList() : this.#text();
    const isMissing = isKeyword(token, 'ismissing') && this.#peek(1).kind === '(';
    return isMissing ? this.#missing() : this.#text();
  }

  /** In dialect 1, adjacent words form one operand. A stop word ends it. */
  #wordList(): Query {
    const words: Query[] = [];
    do words.push(this.#text());
    while (this.#isListedWord(this.#peek()));
    return combine('and', words);
  }

  #isListedWord({ kind, text, affix }: Token): boolean {
    if (affix !== null) return false;
    return kind === 'number' || (kind === 'word' && !this.#isStopWord(text));
  }

  #isStopWord(word: ByteKey): boolean {
    return stopWordsOf(this.#schema).has(normalize(word, 'words'));
  }

  #text(): Query {
    const fields = this.#textScope();
    const queries = new TextQueries(
      this.#schema,
      fields,
      this.#options.isVerbatim,
      this.#countTerm,
    );
    if (this.#peek().kind === '%') return this.#fuzzy(queries);
    if (this.#peek().kind === 'wildcard') return queries.pattern(this.#wildcard());
    const token = this.#peek();
    const text = this.#escapedText();
    // An empty parameter, as from a search box, is no error. Without INDEXEMPTY it matches nothing.
    if (token.text === '' && this.#isInsideModifier) checkIndexesEmpty(fields);
    if (token.kind !== 'quoted' || token.affix !== null || text === '')
      return queries.words(text, { kind: token.affix ?? 'exact' }, token.kind !== 'word');
    if (this.#isDialect1) this.#checkPhrase(token);
    return queries.phrase(text);
  }

  /** Redis's dialect 1 fails at an early stop word, and redis-om turns that error into advice. */
  #checkPhrase(phrase: Token): void {
    const [first, second] = wordsOf(phrase.text);
    for (const word of [first, second])
      if (word && this.#isStopWord(word[0]))
        throw errorAt('Syntax error', phrase.offset + 1 + word.index, word[0]);
  }

  #wildcard(): Pattern {
    const { text } = this.#expect('wildcard');
    return {
      kind: 'wildcard',
      text: text.startsWith('$') ? this.#textParameter(text.slice(1)) : text,
    };
  }

  #fuzzy(queries: TextQueries): Query {
    let distance = 0;
    while (distance < MAX_FUZZY_DISTANCE && this.#accept('%')) distance++;
    const { kind, affix } = this.#peek();
    if (affix !== null) throw this.#syntaxError();
    const text = this.#escapedText();
    for (let i = 0; i < distance; i++) this.#expect('%');
    return queries.words(text, { kind: 'fuzzy', distance }, kind !== 'word');
  }

  #textScope(): readonly TextField[] {
    const { textFields } = this.#options;
    this.#scope ??= this.#schema.fields.filter(
      (field): field is TextField =>
        field.type === 'TEXT' && (textFields?.includes(field.attribute) ?? true),
    );
    return this.#scope;
  }

  #missing(): Query {
    this.#checkOutsideModifier();
    this.#countTerm();
    this.#position += 2;
    const name = this.#expect('field');
    const field = this.#lookUp(name)!;
    if (!field.indexesMissing)
      throw errorAt(
        "'ismissing' requires defining the field with 'INDEXMISSING'",
        name.offset,
        name.text,
      );
    this.#expect(')');
    return { kind: 'missing', field };
  }

  /** In dialect 2, `@title:(...)` may contain only text. */
  #checkOutsideModifier(): void {
    if (this.#isInsideModifier && !this.#isDialect1) throw this.#syntaxError();
  }

  #fieldClause(): Query {
    this.#checkOutsideModifier();
    const name = this.#next();
    if (this.#peek().kind === 'comparison') return this.#comparison(name);
    const names = [name];
    while (this.#accept('|')) {
      this.#countTerm();
      names.push(this.#expect(this.#peek().kind === 'number' ? 'number' : 'word'));
    }
    this.#expect(':');
    if (names.length === 1 && this.#accept('{')) return this.#tags(this.#field(name, 'TAG'));
    if (names.length === 1 && this.#accept('[')) return this.#range(name);
    if (names.length === 1 && this.#peek().kind === '(' && this.#peek(1).kind === '{')
      return this.#tagUnion(this.#field(name, 'TAG'));

    const named = new Set(names.map((each) => this.#field(each, 'TEXT')));
    const outerScope = this.#textScope();
    const wasInsideModifier = this.#isInsideModifier;
    this.#scope = outerScope.filter((field) => named.has(field));
    this.#isInsideModifier = true;
    const query = this.#isDialect1 ? this.#union() : this.#clause();
    this.#scope = outerScope;
    this.#isInsideModifier = wasInsideModifier;
    return query;
  }

  #tags(field: TagField | null): Query {
    const patterns: Pattern[] = [];
    do patterns.push(this.#tag());
    while (this.#accept('|'));
    this.#expect('}');
    if (field === null) return NOTHING;
    if (patterns.some(({ text }) => text === '')) checkIndexesEmpty([field]);
    if (field.isUnindexed) return NOTHING;
    const form = tagFormOf(field);
    const normalized = patterns.map((each) => ({ ...each, text: normalize(each.text, form) }));
    return { kind: 'tag', field, patterns: normalized };
  }

  /** Reads `({a} | {b})`. Redis has no such form, but `@langchain/redis` sends it. */
  #tagUnion(field: TagField | null): Query {
    const children: Query[] = [];
    this.#expect('(');
    do {
      this.#expect('{');
      children.push(this.#tags(field));
    } while (this.#accept('|'));
    this.#expect(')');
    return combine('or', children);
  }

  #tag(): Pattern {
    this.#countTerm();
    const { kind, text, affix } = this.#peek();
    if (kind === 'wildcard') return this.#wildcard();
    if (kind !== 'tag') return { kind: affix ?? 'exact', text: unescapeText(this.#escapedText()) };
    const tag = resolveTag(text, (name) => unescapeText(this.#textParameter(name)));
    this.#position++;
    return { kind: affix ?? 'exact', text: tag };
  }

  /** Reads what follows `@field:[`. */
  #range(name: Token): Query {
    this.#countTerm();
    const query = this.#peek().kind === 'word' ? this.#vectorRange(name) : this.#numbers(name);
    this.#expect(']');
    return query;
  }

  #numbers(name: Token): Query {
    const first = this.#bound();
    const isSingle = this.#peek().kind === ']' && !this.#isDialect1 && !first.isExclusive;
    const second = isSingle ? first : this.#bound();
    if (this.#peek().kind === ']') {
      const field = this.#field(name, 'NUMERIC');
      return field === null ? NOTHING : numericQuery(field, first, second);
    }
    const radius = this.#number();
    const unit = this.#value();
    const field = this.#field(name, 'GEO');
    return field === null ? NOTHING : geoQuery(field, first.value, second.value, radius, unit);
  }

  #comparison(name: Token): Query {
    this.#countTerm();
    const field = this.#field(name, 'NUMERIC')!;
    const operator = this.#next().text;
    const bound = { ...this.#exactNumber(), isExclusive: operator.length === 1 };
    const min = operator.startsWith('<') ? LOWEST : bound;
    const max = operator.startsWith('>') ? HIGHEST : bound;
    const query = numericQuery(field, min, max);
    return operator === '!=' ? { kind: 'not', child: query } : query;
  }

  #bound(): Bound {
    const hasParenthesis = this.#accept('(');
    let isNegated = false;
    while (this.#accept('-')) isNegated = !isNegated;
    const { value, remainder, isExclusive } = this.#boundValue();
    return {
      value: isNegated ? -value : value,
      remainder: isNegated ? 0 - remainder : remainder,
      isExclusive: hasParenthesis || isExclusive,
    };
  }

  /** Reads a number or a parameter, which can have a sign of its own. */
  #boundValue(): Bound {
    const { kind, text, affix } = this.#peek();
    if ((kind !== 'number' && kind !== 'parameter') || affix !== null) throw this.#syntaxError();
    const given = this.#value();
    if (kind === 'number') {
      // The lexer has checked the text. Of its forms, `Number` lacks only `inf`.
      const value = Number(text);
      if (Number.isNaN(value)) return text.startsWith('-') ? LOWEST : HIGHEST;
      return { value, remainder: remainderOf(text, value), isExclusive: false };
    }
    const bound = parseBound(given);
    if (bound === null)
      throw new CommandError(
        `Invalid numeric value (${excerpt(given)}) for parameter \`${excerpt(text)}\``,
      );
    return bound;
  }

  #exactNumber(): ExactNumber {
    const { offset, text } = this.#peek();
    const bound = this.#bound();
    if (bound.isExclusive) throw errorAt('Syntax error', offset, text);
    return bound;
  }

  #number(): number {
    return this.#exactNumber().value;
  }

  #vectorRange(name: Token): Query {
    if (this.#isDialect1 || !isKeyword(this.#peek(), 'vector_range')) throw this.#syntaxError();
    this.#position++;
    const field = this.#field(name, 'VECTOR')!;
    const radius = this.#number();
    if (radius < 0)
      throw new CommandError(
        `Error parsing vector similarity query: negative radius (${radius}) given in a range query`,
      );
    return { kind: 'vector-range', field, radius, vector: this.#vector(field), distanceName: null };
  }

  /** Reads what follows the query's last `=>`. */
  #knn(): Search['knn'] {
    if (this.#isDialect1) throw this.#syntaxError();
    this.#expect('[');
    if (!isKeyword(this.#peek(), 'knn')) throw this.#syntaxError();
    this.#position++;
    const k = this.#number();
    if (!Number.isInteger(k) || k < 0) throw new CommandError(`Invalid numeric value (${k}) for K`);
    if (k > MAX_NEIGHBORS)
      throw new CommandError(`ERR KNN exceeds the limit of ${MAX_NEIGHBORS} results`, 'LIMIT');
    const field = this.#field(this.#expect('field'), 'VECTOR')!;
    let knn: VectorQuery = { field, vector: this.#vector(field), distanceName: null };
    while (!this.#accept(']')) {
      const name = this.#expect('word').text.toLowerCase();
      knn = this.#tuned(knn, name === 'as' ? 'yield_distance_as' : name, this.#value());
    }
    if (this.#acceptAttributes())
      this.#attributes((name, value) => {
        knn = this.#tuned(knn, name, value);
      });
    const distanceName = knn.distanceName ?? this.#declareDistance(`__${field.attribute}_score`);
    return { ...knn, k, distanceName };
  }

  #vector({ dimensions }: VectorField): Float32Array {
    if (++this.#vectors > MAX_VECTORS) throw queryTooLarge(MAX_VECTORS, 'vectors');
    const blob = asBuffer(this.#parameter(this.#expect('parameter').text));
    const vector = new Float32Array(dimensions);
    if (blob.length !== vector.byteLength)
      throw new CommandError(
        `Error parsing vector similarity query: query vector blob size (${blob.length}) does not match index's expected size (${vector.byteLength}).`,
      );
    for (let i = 0; i < dimensions; i++) {
      const element = blob.readFloatLE(i * Float32Array.BYTES_PER_ELEMENT);
      if (!Number.isFinite(element))
        throw new CommandError('Error parsing vector similarity query: an element is not finite');
      vector[i] = element;
    }
    return vector;
  }

  /** Applies one option or attribute of a vector query. */
  #tuned<T extends VectorQuery>(query: T, name: ByteKey, value: ByteKey): T {
    if (VECTOR_TUNING.has(name)) return query;
    if (name !== 'yield_distance_as')
      throw new CommandError(
        `Error parsing vector similarity parameters: Invalid option ${excerpt(name)}`,
      );
    if (query.distanceName !== null)
      throw new CommandError(
        `Distance field was specified twice for vector query: ${excerpt(query.distanceName)} and ${excerpt(value)}`,
      );
    return { ...query, distanceName: this.#declareDistance(value) };
  }

  #declareDistance(name: ByteKey): ByteKey {
    if (this.#schema.fields.some(({ attribute }) => attribute === name))
      throw new CommandError(`Property \`${excerpt(name)}\` already exists in schema`);
    if (this.#distanceNames.includes(name))
      throw new CommandError(`Property \`${excerpt(name)}\` specified more than once`);
    this.#distanceNames.push(name);
    return name;
  }

  #acceptAttributes(): boolean {
    if (this.#peek().kind !== '=>' || this.#peek(1).kind !== '{') return false;
    this.#position += 2;
    return true;
  }

  /** Reads what follows `=>{`, and passes each attribute to `apply`, with its name in lowercase. */
  #attributes(apply: (name: ByteKey, value: ByteKey) => void): void {
    do {
      if (this.#peek().kind !== 'parameter') continue;
      const name = this.#next().text.toLowerCase();
      this.#expect(':');
      apply(name, this.#value());
    } while (this.#accept(';'));
    this.#expect('}');
  }

  /** Returns null only in dialect 1, for a field that is unknown or has another type. */
  #field<Type extends Field['type']>(name: Token, type: Type): FieldOf<Type> | null {
    const field = this.#lookUp(name);
    if (field?.type === type) return field as FieldOf<Type>;
    if (this.#isDialect1) return null;
    throw errorAt(`Expected a ${type} field`, name.offset, name.text);
  }

  /** Returns undefined only in dialect 1. */
  #lookUp({ text, offset }: Token): Field | undefined {
    const name = unescapeText(text);
    const field = fieldNamed(this.#schema, name);
    if (field === undefined && !this.#isDialect1) throw errorAt('Unknown field', offset, name);
    return field;
  }

  /** Reads a value without stars, and removes its escapes. */
  #value(): ByteKey {
    if (this.#peek().affix !== null) throw this.#syntaxError();
    return unescapeText(this.#escapedText());
  }

  /** Consumes a value's token, and returns its text or its parameter's. */
  #escapedText(): ByteKey {
    const token = this.#peek();
    if (!isValue(token)) throw this.#syntaxError();
    const text = token.kind === 'parameter' ? this.#textParameter(token.text) : token.text;
    this.#position++;
    return text;
  }

  #textParameter(name: ByteKey): ByteKey {
    if (this.#isDialect1) throw this.#syntaxError();
    const value = this.#parameter(name);
    this.#bytes += value.length;
    if (this.#bytes > MAX_QUERY_BYTES) throw queryTooLarge(MAX_QUERY_BYTES, 'bytes');
    return toByteKey(value);
  }

  #parameter(name: ByteKey): Uint8Array {
    const value = this.#options.parameters.get(name);
    if (value === undefined) throw new CommandError(`No such parameter \`${excerpt(name)}\``);
    return value;
  }

  readonly #countTerm = (): void => {
    if (++this.#terms > MAX_TERMS) throw queryTooLarge(MAX_TERMS, 'terms');
  };

  #peek(ahead = 0): Token {
    return this.#tokens[this.#position + ahead] ?? this.#tokens.at(-1)!;
  }

  #next(): Token {
    return this.#tokens[this.#position++]!;
  }

  #accept(kind: Token['kind']): boolean {
    if (this.#peek().kind !== kind) return false;
    this.#position++;
    return true;
  }

  #expect(kind: Token['kind']): Token {
    const token = this.#peek();
    if (token.kind !== kind || token.affix !== null) throw this.#syntaxError();
    return this.#next();
  }

  /** Like Redis, gives the next token's offset, and quotes the last token that has any text. */
  #syntaxError(): CommandError {
    const near = this.#tokens.findLast(({ text }, i) => i <= this.#position && text !== '');
    const needsDialect2 = this.#isDialect1 && DIALECT_2_SYNTAX.test(this.#query);
    const hint = needsDialect2 ? ' (parameters, comparisons and vectors need DIALECT 2)' : '';
    return errorAt('Syntax error', this.#peek().offset, near?.text ?? '', hint);
  }
}

const errorAt = (problem: string, offset: number, near: ByteKey, hint = ''): CommandError =>
  new CommandError(`${problem} at offset ${offset} near ${excerpt(near)}${hint}`);

function weightOf(text: ByteKey): number {
  const weight = parseDouble(fromByteKey(text));
  if (weight === null || weight < 0 || weight === Infinity)
    throw new CommandError(`Invalid value (${excerpt(text)}) for \`weight\``);
  return weight;
}

function checkDisabled(attribute: ByteKey, value: ByteKey): void {
  const disabled = DISABLED_ATTRIBUTES.get(attribute);
  if (disabled === undefined) throw new CommandError(`Invalid attribute ${excerpt(attribute)}`);
  if (value.toLowerCase() !== disabled) throw unsupported(`the attribute $${attribute}`);
}

function checkIndexesEmpty(fields: readonly (TagField | TextField)[]): void {
  if (!fields.some((field) => field.indexesEmpty))
    throw new CommandError(
      'Use `INDEXEMPTY` in field creation in order to index and query for empty strings',
    );
}
