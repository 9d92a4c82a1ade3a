/**
 * Parses the arguments of FT.SEARCH.
 *
 * @see https://redis.io/docs/latest/commands/ft.search/
 */

import { MAX_SEARCH_RESULTS } from '../../../api/search.js';
import { type ByteKey, fromByteKey, toByteKey } from '../../../common/bytes.js';
import { CommandError, wrongArity } from '../../handler/errors.js';
import { optionToken } from '../../spec/args.js';
import type { Args } from '../../spec/spec.js';
import type { Field, Query, ReturnedField, Schema, Search, SortBy } from '../types.js';
import { ArgCursor, excerpt, unsupported } from './arg-cursor.js';
import { fieldNamed, loadedField } from './fields.js';
import { type Dialect, queryTooLarge } from './query-lexer.js';
import { type Bound, geoQuery, numericQuery, parseBound, parseQuery } from './query-parser.js';

const DEFAULT_LIMIT = 10;
/** These two bound the time of parsing, which cannot be suspended. */
const MAX_ARGUMENTS = 16_384;
const MAX_ARGUMENT_BYTES = 4 * 1024 * 1024;
/** The most names in RETURN or INFIELDS, and the most uses of FILTER and GEOFILTER. */
const MAX_NAMES = 256;

const REFUSED_OPTIONS = new Set([
  'EXPANDER',
  'EXPLAINSCORE',
  'FORMAT',
  'HIGHLIGHT',
  'INORDER',
  'NOSTOPWORDS',
  'PAYLOAD',
  'SLOP',
  'SUMMARIZE',
  'WITHCURSOR',
  'WITHPAYLOADS',
]);

/** The options that FT.SEARCH and FT.AGGREGATE share. They can be passed to `parseQuery`. */
export class SharedOptions {
  dialect: Dialect;
  readonly parameters = new Map<ByteKey, Uint8Array>();
  isVerbatim = false;
  textFields: ByteKey[] | null = null;
  timeoutMs: number | null = null;

  constructor(defaultDialect: Dialect) {
    this.dialect = defaultDialect;
  }

  /** Reads the arguments of the uppercase `option`. Returns false if it is not a shared one. */
  parse(option: string, cursor: ArgCursor): boolean {
    switch (option) {
      case 'PARAMS':
        parseParameters(cursor.list(option), this.parameters);
        return true;
      case 'DIALECT': {
        const dialect = cursor.integer(option, 1);
        if (dialect !== 1 && dialect !== 2) throw unsupported(`DIALECT ${dialect}`, 'use 1 or 2');
        this.dialect = dialect;
        return true;
      }
      case 'VERBATIM':
        this.isVerbatim = true;
        return true;
      case 'TIMEOUT':
        this.timeoutMs = cursor.integer(option) || null;
        return true;
      case 'LANGUAGE':
        cursor.english();
        return true;
      case 'SCORER':
        if (!cursor.accept('BM25STD') && !cursor.accept('BM25'))
          throw unsupported(`SCORER ${excerpt(cursor.text(option))}`, 'use BM25STD');
        return true;
      default:
        return false;
    }
  }
}

/**
 * Makes a query's arguments independent of the cluster's default dialect, so that all shards read them
 * alike. A DIALECT among them comes later, and so still decides.
 */
export const withDialect = (args: Args, defaultDialect: Dialect): Args =>
  defaultDialect === 1 ? args : args.toSpliced(1, 0, fromByteKey('DIALECT'), fromByteKey('2'));

/** @throws {CommandError} If the arguments of a query are too many or too large to parse at once. */
export function checkArgumentSize(args: Args): void {
  if (args.length > MAX_ARGUMENTS) throw queryTooLarge(MAX_ARGUMENTS, 'arguments');
  if (args.reduce((bytes, arg) => bytes + arg.length, 0) > MAX_ARGUMENT_BYTES)
    throw queryTooLarge(MAX_ARGUMENT_BYTES, 'bytes of arguments');
}

/** The options as they were given. Names are resolved afterwards, since the query can define some. */
class SearchOptions extends SharedOptions {
  readonly filters: Query[] = [];
  sortBy: { readonly name: ByteKey; readonly isDescending: boolean } | null = null;
  offset = 0;
  limit = DEFAULT_LIMIT;
  returned: ReturnedField[] | null = null;
  hasContent = true;
  withScores = false;
  withSortKeys = false;
  keys: ByteKey[] | null = null;
}

/**
 * @param args - The arguments after the index's name, of which the first is the query.
 * @returns A search that does not refer to `args`.
 * @throws {CommandError} If they are malformed, exceed a limit, or have an unsupported option.
 */
export function parseSearch(schema: Schema, args: Args, defaultDialect: Dialect = 1): Search {
  if (args.length === 0) throw wrongArity('ft.search');
  checkArgumentSize(args);
  const options = new SearchOptions(defaultDialect);
  for (const cursor = new ArgCursor(args, 1); !cursor.isAtEnd;)
    parseOption(schema, cursor, options);
  const { query, knn, distanceNames } = parseQuery(schema, args[0]!, options);
  // These names are resolved later, but may need a field that this schema lacks.
  for (const name of options.textFields ?? []) fieldNamed(schema, name);
  for (const { identifier } of options.returned ?? []) loadedField(schema, identifier);
  const { filters } = options;
  return {
    query: filters.length === 0 ? query : { kind: 'and', children: [query, ...filters] },
    knn,
    sortBy: options.sortBy && resolveSortBy(schema, distanceNames, options.sortBy),
    offset: options.offset,
    limit: options.limit,
    returned: options.hasContent ? options.returned : [],
    withScores: options.withScores,
    withSortKeys: options.withSortKeys,
    keys: options.keys,
    timeoutMs: options.timeoutMs,
  };
}

function parseOption(schema: Schema, cursor: ArgCursor, options: SearchOptions): void {
  const given = cursor.bytes('FT.SEARCH');
  const option = optionToken(given);
  switch (option) {
    case 'LIMIT':
      options.offset = cursor.integer(option);
      options.limit = cursor.integer(option);
      if (options.offset + options.limit > MAX_SEARCH_RESULTS)
        throw new CommandError(
          `LIMIT exceeds maximum of ${MAX_SEARCH_RESULTS}, including the offset`,
          'LIMIT',
        );
      break;
    case 'SORTBY': {
      if (options.sortBy !== null) throw new CommandError('Multiple SORTBY steps are not allowed');
      const name = cursor.text(option);
      options.sortBy = { name, isDescending: !cursor.accept('ASC') && cursor.accept('DESC') };
      break;
    }
    case 'RETURN':
      options.returned = parseReturned(cursor.list(option));
      break;
    case 'NOCONTENT':
      options.hasContent = false;
      break;
    case 'WITHSCORES':
      options.withScores = true;
      break;
    case 'WITHSORTKEYS':
      options.withSortKeys = true;
      break;
    // The total is always exact.
    case 'WITHCOUNT':
    case 'WITHOUTCOUNT':
      break;
    case 'INKEYS':
      options.keys = cursor.list(option).map(toByteKey);
      break;
    case 'INFIELDS': {
      const names = cursor.list(option);
      if (names.length > MAX_NAMES) throw queryTooLarge(MAX_NAMES, 'fields in INFIELDS');
      options.textFields = names.length === 0 ? null : names.map(toByteKey);
      break;
    }
    case 'FILTER':
    case 'GEOFILTER':
      if (options.filters.length === MAX_NAMES) throw queryTooLarge(MAX_NAMES, 'filters');
      options.filters.push((option === 'FILTER' ? parseFilter : parseGeoFilter)(schema, cursor));
      break;
    default:
      if (options.parse(option, cursor)) break;
      if (REFUSED_OPTIONS.has(option)) throw unsupported(`${option} in FT.SEARCH`);
      throw new CommandError(
        `Unknown argument \`${excerpt(toByteKey(given))}\` at position ${cursor.position - 1} for <main>`,
      );
  }
}

/** A name that is given twice is returned once. */
function parseReturned(args: Args): ReturnedField[] {
  const fields = new Map<ByteKey, ReturnedField>();
  const cursor = new ArgCursor(args);
  for (let count = 0; !cursor.isAtEnd; count++) {
    if (count === MAX_NAMES) throw queryTooLarge(MAX_NAMES, 'fields in RETURN');
    const identifier = cursor.text('RETURN');
    const name = cursor.accept('AS') ? cursor.text('RETURN path AS name') : identifier;
    if (!fields.has(name)) fields.set(name, { identifier, name });
  }
  return [...fields.values()];
}

function parseParameters(args: Args, parameters: Map<ByteKey, Uint8Array>): void {
  if (args.length % 2 !== 0)
    throw new CommandError('Parameters must be specified in PARAM VALUE pairs');
  for (let i = 0; i < args.length; i += 2) {
    const name = toByteKey(args[i]!);
    if (parameters.has(name)) throw new CommandError(`Duplicate parameter \`${excerpt(name)}\``);
    parameters.set(name, args[i + 1]!);
  }
}

/** Reads `field min max`. */
function parseFilter(schema: Schema, cursor: ArgCursor): Query {
  const field = filteredField(schema, cursor.text('FILTER'), 'NUMERIC');
  const bound = (which: string): Bound => {
    const text = cursor.text('FILTER');
    const parsed = parseBound(text);
    if (parsed === null) throw new CommandError(`Bad ${which} range: ${excerpt(text)}`);
    return parsed;
  };
  return numericQuery(field, bound('lower'), bound('upper'));
}

/** Reads `field longitude latitude radius unit`. */
function parseGeoFilter(schema: Schema, cursor: ArgCursor): Query {
  const field = filteredField(schema, cursor.text('GEOFILTER'), 'GEO');
  const number = () => cursor.number('GEOFILTER');
  return geoQuery(field, number(), number(), number(), cursor.keyword('GEOFILTER'));
}

function filteredField<Type extends Field['type']>(schema: Schema, name: ByteKey, type: Type) {
  const field = fieldNamed(schema, name);
  if (field === undefined) throw new CommandError(`Unknown Field '${excerpt(name)}'`);
  if (field.type !== type)
    throw new CommandError(`Field '${excerpt(name)}' is not a ${type.toLowerCase()} field`);
  return field as Extract<Field, { type: Type }>;
}

function resolveSortBy(
  schema: Schema,
  distanceNames: readonly ByteKey[],
  { name: given, isDescending }: NonNullable<SearchOptions['sortBy']>,
): SortBy {
  const name = given.startsWith('@') ? given.slice(1) : given;
  if (distanceNames.includes(name)) return { kind: 'distance', name, isDescending };
  const field = fieldNamed(schema, given) ?? fieldNamed(schema, name);
  if (field === undefined)
    throw new CommandError(`Property \`${excerpt(given)}\` not loaded nor in schema`);
  if (field.type === 'VECTOR') throw unsupported('SORTBY on a vector', 'sort by its distance');
  return { kind: 'field', field, isDescending };
}
