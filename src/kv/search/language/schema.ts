/**
 * Parses the arguments of FT.CREATE.
 *
 * The catalog, the store and backups keep these arguments as they were given, and parse them again
 * here. So what this module accepts is a stored format: a later release must accept it too, with the
 * same meaning, and accepting more needs a new cluster version.
 *
 * @see https://redis.io/docs/latest/commands/ft.create/
 */

import { MAX_CATALOG_BYTES } from '../../../api/search.js';
import { type ByteKey, fromByteKey, toByteKey } from '../../../common/bytes.js';
import { CommandError } from '../../handler/errors.js';
import { UNMETERED } from '../../json/node.js';
import { parsePath, type Segment } from '../../json/path.js';
import { optionToken } from '../../spec/args.js';
import type { Args } from '../../spec/spec.js';
import { Expression } from '../aggregate/expression/expression.js';
import type { Field, IndexFilter, Schema, VectorField } from '../types.js';
import { ArgCursor, excerpt, unsupported } from './arg-cursor.js';

/** A field's ordinal is one byte of its terms. */
const MAX_FIELDS = 255;
/** Every flush tests each changed key against each prefix. */
const MAX_PREFIXES = 256;
const MAX_STOP_WORDS = 1024;
const MAX_DIMENSIONS = 32_768;
const MAX_FILTER_INPUTS = 32;

/** These only tune Redis's data structures, or disable what rkv lacks anyway. */
const IGNORED_OPTIONS = new Set(['MAXTEXTFIELDS', 'NOHL', 'NOSCOREIDX']);
/** In Redis, each of these changes which documents match, their scores or the index's lifetime. */
const REFUSED_OPTIONS = new Set([
  'ASYNC',
  'INDEXALL',
  'LANGUAGE_FIELD',
  'NOFIELDS',
  'NOFREQS',
  'NOOFFSETS',
  'PAYLOAD_FIELD',
  'SCORE_FIELD',
  'SKIPINITIALSCAN',
  'TEMPORARY',
]);

const SCALAR_OPTIONS = ['SORTABLE', 'NOINDEX', 'INDEXMISSING'];
const STRING_OPTIONS = [...SCALAR_OPTIONS, 'INDEXEMPTY', 'WITHSUFFIXTRIE'];
/** Any other argument starts the next field. */
const FIELD_OPTIONS: Record<Field['type'], readonly string[]> = {
  TAG: [...STRING_OPTIONS, 'SEPARATOR', 'CASESENSITIVE'],
  TEXT: [...STRING_OPTIONS, 'WEIGHT', 'NOSTEM', 'PHONETIC'],
  NUMERIC: SCALAR_OPTIONS,
  GEO: SCALAR_OPTIONS,
  VECTOR: ['INDEXMISSING'],
};

/** See `alteredArgs`. No field can start like this, since ADD is not a type. */
const ADDED_FIELDS_MARKER = ['SCHEMA', 'ADD'];

const TUNING_OPTIONS: Record<VectorField['algorithm'], readonly string[]> = {
  FLAT: ['INITIAL_CAP', 'BLOCK_SIZE'],
  HNSW: ['INITIAL_CAP', 'BLOCK_SIZE', 'M', 'EF_CONSTRUCTION', 'EF_RUNTIME', 'EPSILON'],
};

const overLimit = (limit: number, what: string): CommandError =>
  new CommandError(`Schema is limited to ${limit} ${what}`, 'LIMIT');

/**
 * @param args - The arguments after the index's name.
 * @throws {CommandError} If they are malformed, exceed a limit, or have an unsupported option.
 */
export const parseSchema = (args: Args): Schema => parse(args).schema;

/** True if the arguments need `INDEX_EDITS_CLUSTER_VERSION`. Throws as `parseSchema` does. */
export const usesIndexEdits = (args: Args): boolean => parse(args).usesEdits;

function parse(args: Args): { schema: Schema; usesEdits: boolean } {
  let bytes = 0;
  for (const arg of args) {
    bytes += arg.length + 1;
    if (bytes > MAX_CATALOG_BYTES) throw overLimit(MAX_CATALOG_BYTES, 'bytes');
  }
  const cursor = new ArgCursor(args);
  const { filterText, ...options } = parseIndexOptions(cursor);
  let usesEdits = filterText !== null;
  if (cursor.isAtEnd) throw new CommandError('Fields arguments are missing');
  const fields: Field[] = [];
  while (!cursor.isAtEnd) {
    if (fields.length === MAX_FIELDS) throw overLimit(MAX_FIELDS, 'fields');
    if (ADDED_FIELDS_MARKER.every((word, i) => optionToken(args[cursor.position + i]) === word)) {
      for (const word of ADDED_FIELDS_MARKER) cursor.accept(word);
      usesEdits = true;
    }
    const field = parseField(cursor, options.on, fields.length);
    if (fields.some(({ attribute }) => attribute === field.attribute))
      throw new CommandError(`Duplicate field in schema - ${excerpt(field.attribute)}`);
    fields.push(field);
  }
  const filter = filterText === null ? null : parseFilter(filterText, options.on, fields);
  return { schema: { ...options, fields, filter }, usesEdits };
}

/**
 * Returns the arguments of FT.CREATE for an index after FT.ALTER. They are the old ones and the new fields.
 * A marker precedes a field with a name such as `weight`, which would read as an option of the one before.
 *
 * @param alterArgs - The arguments of FT.ALTER after the index's name.
 * @throws {CommandError} Unless these start with SCHEMA ADD, and have more.
 */
export function alteredArgs(args: Args, alterArgs: Args): Args {
  const cursor = new ArgCursor(alterArgs);
  if (cursor.accept('SKIPINITIALSCAN')) throw unsupported('SKIPINITIALSCAN in FT.ALTER');
  if (!cursor.accept('SCHEMA')) throw new CommandError('ALTER must be followed by SCHEMA');
  if (!cursor.accept('ADD')) throw new CommandError('Unknown action passed to ALTER SCHEMA');
  if (cursor.isAtEnd) throw new CommandError('No fields provided');
  const isAmbiguous = ['UNF', ...Object.values(FIELD_OPTIONS).flat()].includes(cursor.peek());
  const marker = isAmbiguous ? ADDED_FIELDS_MARKER.map(fromByteKey) : [];
  return [...args, ...marker, ...alterArgs.slice(cursor.position)];
}

/** A name is `__key`, an attribute, or in a hash any other field. */
function parseFilter(text: ByteKey, on: Schema['on'], fields: readonly Field[]): IndexFilter {
  const names = new Set<ByteKey>();
  new Expression(text, { slotOf: (name) => names.add(name).size, isPortable: true });
  if (names.size > MAX_FILTER_INPUTS) throw overLimit(MAX_FILTER_INPUTS, 'fields in FILTER');
  const inputs = Array.from(names, (name) => {
    if (name === '__key') return { name, identifier: null, isNumeric: false };
    const field = fields.find(({ attribute }) => attribute === name);
    if (field === undefined && on === 'JSON')
      throw new CommandError(`Property \`${excerpt(name)}\` of FILTER is not in the schema`);
    return { name, identifier: field?.identifier ?? name, isNumeric: field?.type === 'NUMERIC' };
  });
  return { text, inputs };
}

/** Reads up to and including the keyword SCHEMA. */
function parseIndexOptions(
  cursor: ArgCursor,
): Omit<Schema, 'fields' | 'filter'> & { filterText: ByteKey | null } {
  let on: Schema['on'] = 'HASH';
  let prefixes: ByteKey[] = [];
  let stopWords: ByteKey[] | null = null;
  let defaultScore = 1;
  let filterText: ByteKey | null = null;
  while (!cursor.accept('SCHEMA')) {
    if (cursor.isAtEnd) throw new CommandError('No schema found');
    const given = cursor.bytes('SCHEMA');
    const option = optionToken(given);
    if (option === 'ON') {
      const type = cursor.keyword(option);
      if (type !== 'HASH' && type !== 'JSON') throw new CommandError('Invalid rule type');
      on = type;
    } else if (option === 'PREFIX') {
      prefixes = cursor.list(option).map(toByteKey);
      if (prefixes.length > MAX_PREFIXES) throw overLimit(MAX_PREFIXES, 'prefixes');
    } else if (option === 'STOPWORDS') {
      stopWords = cursor.list(option).map((word) => lowercaseAscii(toByteKey(word)));
      if (stopWords.length > MAX_STOP_WORDS) throw overLimit(MAX_STOP_WORDS, 'stop words');
    } else if (option === 'SCORE') {
      defaultScore = cursor.number(option);
      if (defaultScore < 0 || defaultScore > 1) throw new CommandError('Invalid score');
    } else if (option === 'LANGUAGE') cursor.english();
    else if (option === 'FILTER') filterText = cursor.text(option);
    else if (REFUSED_OPTIONS.has(option)) throw unsupported(`${option} in FT.CREATE`);
    else if (!IGNORED_OPTIONS.has(option))
      throw new CommandError(`Unknown argument \`${excerpt(toByteKey(given))}\``);
  }
  return {
    on,
    prefixes: prefixes.length > 0 ? prefixes : [''],
    stopWords,
    defaultScore,
    filterText,
  };
}

const lowercaseAscii = (text: ByteKey): ByteKey =>
  text.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());

function parseField(cursor: ArgCursor, on: Schema['on'], ordinal: number): Field {
  const identifier = cursor.text('SCHEMA');
  let attribute = identifier;
  if (cursor.accept('AS')) {
    if (cursor.isAtEnd) throw new CommandError('AS requires an argument');
    attribute = cursor.text('AS');
  }
  const name = excerpt(attribute);
  if (cursor.isAtEnd) throw new CommandError(`Field \`${name}\` does not have a type`);
  const type = cursor.keyword('SCHEMA');
  if (type === 'GEOSHAPE') throw unsupported('the field type GEOSHAPE');
  if (!isFieldType(type)) throw new CommandError(`Invalid field type for field \`${name}\``);
  if (on === 'JSON') checkPath(identifier, name);

  const vector = type === 'VECTOR' ? parseVectorOptions(cursor) : null;
  const flags = new Set<string>();
  let separator = on === 'HASH' ? ',' : null;
  let weight = 1;
  while (FIELD_OPTIONS[type].includes(cursor.peek())) {
    const option = cursor.keyword(type);
    flags.add(option);
    if (option === 'PHONETIC') throw unsupported(option);
    if (option === 'SORTABLE' && cursor.accept('UNF')) flags.add('UNF');
    if (option === 'WEIGHT') weight = cursor.number('weight', 0);
    if (option === 'SEPARATOR') {
      separator = cursor.text(option);
      if (separator.length !== 1)
        throw new CommandError(
          `Tag separator must be a single character. Got \`${excerpt(separator)}\``,
        );
    }
  }
  if (flags.has('NOINDEX') && flags.has('INDEXMISSING'))
    throw new CommandError(
      `Field cannot be defined with both \`NOINDEX\` and \`INDEXMISSING\` \`${name}\``,
    );

  const isSortable = flags.has('SORTABLE');
  const isCaseSensitive = flags.has('CASESENSITIVE');
  const impliesUnf = on === 'JSON' || type === 'NUMERIC' || isCaseSensitive;
  const base = {
    ordinal,
    identifier,
    attribute,
    isSortable,
    isUnnormalized: isSortable && (flags.has('UNF') || impliesUnf),
    isUnindexed: flags.has('NOINDEX'),
    indexesMissing: flags.has('INDEXMISSING'),
  };
  const strings = {
    indexesEmpty: flags.has('INDEXEMPTY'),
    hasSuffixTrie: flags.has('WITHSUFFIXTRIE'),
  };
  switch (type) {
    case 'TAG':
      return { type, ...base, ...strings, separator, isCaseSensitive };
    case 'TEXT':
      return { type, ...base, ...strings, weight, isStemmed: !flags.has('NOSTEM') };
    case 'VECTOR':
      return { type, ...base, ...vector! };
    default:
      return { type, ...base };
  }
}

const isFieldType = (type: string): type is Field['type'] => Object.hasOwn(FIELD_OPTIONS, type);

/** The analyzer follows a path in one pass over a document, and its work must be linear. */
function checkPath(path: ByteKey, fieldName: ByteKey): void {
  let segments: readonly Segment[];
  try {
    segments = parsePath(fromByteKey(path), UNMETERED).segments;
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    throw new CommandError(`Invalid JSONPath '${excerpt(path)}' in attribute '${fieldName}'`);
  }
  for (const segment of segments) {
    const feature = unsupportedFeatureOf(segment);
    if (feature !== null)
      throw unsupported(
        `${feature} in the path of attribute '${fieldName}'`,
        'use members, array indexes and wildcards',
      );
  }
}

function unsupportedFeatureOf({ selector, isRecursive }: Segment): string | null {
  if (isRecursive) return 'recursive descent';
  switch (selector.kind) {
    case 'wildcard':
      return null;
    case 'names':
      return selector.names.length === 1 ? null : 'a union';
    case 'indexes':
      return selector.indexes.length === 1 ? null : 'a union';
    default:
      return `a ${selector.kind}`;
  }
}

/** Reads `algorithm count (name value)...`. */
function parseVectorOptions(
  cursor: ArgCursor,
): Pick<VectorField, 'algorithm' | 'dimensions' | 'metric' | 'tuning'> {
  const algorithm = cursor.keyword('vector similarity algorithm');
  if (algorithm === 'SVS-VAMANA') throw unsupported(algorithm, 'use FLAT or HNSW');
  if (algorithm !== 'FLAT' && algorithm !== 'HNSW')
    throw new CommandError('Bad arguments for vector similarity algorithm: Unknown argument');
  const args = cursor.list('vector similarity number of parameters');
  if (args.length % 2 !== 0)
    throw new CommandError(
      `Bad number of arguments for vector similarity index: got ${args.length} but expected even number`,
    );

  let hasType = false;
  let dimensions: number | undefined;
  let metric: VectorField['metric'] | undefined;
  const tuning = new Map<string, number>();
  for (const options = new ArgCursor(args); !options.isAtEnd;) {
    const given = options.bytes(algorithm);
    const option = optionToken(given);
    const label = `vector similarity ${algorithm} index \`${option}\``;
    if (option === 'TYPE') {
      if (!options.accept('FLOAT32'))
        throw unsupported(`the vector TYPE ${excerpt(options.text(label))}`, 'use FLOAT32');
      hasType = true;
    } else if (option === 'DIM') {
      dimensions = options.integer(label, 1);
      if (dimensions > MAX_DIMENSIONS) throw overLimit(MAX_DIMENSIONS, 'dimensions per vector');
    } else if (option === 'DISTANCE_METRIC') {
      const name = options.keyword(label);
      if (name !== 'L2' && name !== 'IP' && name !== 'COSINE')
        throw new CommandError(`Bad arguments for ${label}: Unknown argument`);
      metric = name;
    } else if (TUNING_OPTIONS[algorithm].includes(option))
      tuning.set(option, option === 'EPSILON' ? options.number(label, 0) : options.integer(label));
    else
      throw new CommandError(
        `Bad arguments for algorithm ${algorithm}: ${excerpt(toByteKey(given))}`,
      );
  }

  const missing = (option: string) =>
    new CommandError(
      `Missing mandatory parameter: cannot create ${algorithm} index without specifying ${option} argument`,
    );
  if (!hasType) throw missing('TYPE');
  if (dimensions === undefined) throw missing('DIM');
  if (metric === undefined) throw missing('DISTANCE_METRIC');
  return { algorithm, dimensions, metric, tuning };
}
