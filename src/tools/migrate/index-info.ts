/**
 * Reconstructs the arguments of FT.CREATE from the RESP2 reply to FT.INFO, of RediSearch 2.2 and later
 * and of valkey-search.
 *
 * Whatever may change a result is passed on, so that the parser of FT.CREATE refuses what rkv lacks. An
 * unknown property of a definition or a field is refused here for the same reason. The top level also
 * has dozens of statistics, so unknown entries are ignored there.
 */

import { bulk, toPairs } from '../../api/reply.js';
import { type ByteKey, toByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';

export type InfoReply = Buffer | number | null | readonly InfoReply[];

/** Entries of `index_definition`, with their option and the value that needs none. */
const DEFINITION_OPTIONS = new Map<string, readonly [option: string, neutral?: string]>([
  ['key_type', ['ON']],
  ['filter', ['FILTER']],
  ['default_language', ['LANGUAGE', 'english']],
  ['default_score', ['SCORE', '1']],
  ['language_field', ['LANGUAGE_FIELD', '__language']],
  ['score_field', ['SCORE_FIELD', '__score']],
  ['payload_field', ['PAYLOAD_FIELD', '__payload']],
]);

/** A field's flags, in an order that FT.CREATE accepts. */
const FLAGS = [
  'CASESENSITIVE',
  'NOSTEM',
  'WITHSUFFIXTRIE',
  'INDEXEMPTY',
  'INDEXMISSING',
  'SORTABLE',
  'UNF',
  'NOINDEX',
];

/** Properties of a vector field, by lowercase name, with their options. */
const VECTOR_OPTIONS = new Map([
  ['data_type', 'TYPE'],
  ['dim', 'DIM'],
  ['dimensions', 'DIM'],
  ['distance_metric', 'DISTANCE_METRIC'],
  ['m', 'M'],
  ['ef_construction', 'EF_CONSTRUCTION'],
  ['ef_runtime', 'EF_RUNTIME'],
]);

/** Properties of a field that describe its size or its memory. */
const STATISTICS = new Set(['size', 'capacity', 'block_size', 'user_indexed_memory']);

const refusal = (reason: string): RkvError => new RkvError('USAGE', reason);
const unknownFormat = (): RkvError => refusal('FT.INFO has an unknown format');

function text(reply: InfoReply | undefined): ByteKey {
  if (typeof reply === 'number') return `${reply}`;
  if (!Buffer.isBuffer(reply)) throw unknownFormat();
  return toByteKey(reply);
}

function list(reply: InfoReply | undefined): InfoReply[] {
  if (!Array.isArray(reply)) throw unknownFormat();
  return [...reply];
}

const toMap = (reply: InfoReply | undefined): Map<string, InfoReply> =>
  new Map(toPairs(list(reply)).map(([name, value]) => [text(name), value]));

function counted(option: string, reply: InfoReply): ByteKey[] {
  const items = list(reply).map(text);
  return [option, `${items.length}`, ...items];
}

function definitionArgs(definition: ReadonlyMap<string, InfoReply>): ByteKey[] {
  // RediSearch omits a score of 0.
  const args = definition.has('default_score') ? [] : ['SCORE', '0'];
  for (const [name, value] of definition) {
    // INDEXALL only speeds up some queries.
    if (name === 'indexes_all') continue;
    if (name === 'prefixes') {
      if (list(value).length > 0) args.push(...counted('PREFIX', value));
      continue;
    }
    const [option, neutral] = DEFINITION_OPTIONS.get(name) ?? [];
    if (option === undefined) throw refusal(`FT.INFO shows the unknown option ${name}`);
    const isUnset = option.endsWith('_FIELD') && text(value) === '';
    if (text(value) !== neutral && !isUnset) args.push(option, text(value));
  }
  return args;
}

/** Returns a field's properties by lowercase name, and its flags. */
function readField(reply: InfoReply) {
  const properties = new Map<string, ByteKey>();
  const flags = new Set<string>();
  const items = list(reply);
  while (items.length > 0) {
    const name = text(items.shift());
    if (Array.isArray(items[0])) {
      // valkey-search nests the properties of a vector field, and within them those of its algorithm.
      items.unshift(...list(items.shift()));
    } else if (FLAGS.includes(name)) {
      // Newer versions of valkey-search follow a flag by 0 or 1.
      const hasValue = /^[01]$/.test(`${items[0]}`);
      if (!hasValue || text(items.shift()) === '1') flags.add(name);
    } else properties.set(name === 'name' ? 'algorithm' : name.toLowerCase(), text(items.shift()));
  }
  return { properties, flags };
}

function fieldArgs(reply: InfoReply, caseSensitive: readonly ByteKey[]): ByteKey[] {
  const { properties, flags } = readField(reply);
  if (caseSensitive.some((name) => name === properties.get('attribute')))
    flags.add('CASESENSITIVE');
  const take = (name: string): ByteKey => {
    const value = properties.get(name);
    if (value === undefined) throw refusal(`FT.INFO does not show the ${name} of a field`);
    properties.delete(name);
    return value;
  };
  const type = take('type');
  const args = [take('identifier'), 'AS', take('attribute'), type];
  // The parser names this type better than its properties would.
  if (type === 'GEOSHAPE') return args;
  if (type === 'VECTOR') {
    const options = [...VECTOR_OPTIONS].flatMap(([name, option]) =>
      properties.has(name) ? [option, take(name)] : [],
    );
    args.push(take('algorithm'), `${options.length}`, ...options);
  }
  if (properties.has('weight')) args.push('WEIGHT', take('weight'));
  // A tag of a JSON document has an empty separator unless one was given.
  const separator = properties.has('separator') ? take('separator') : '';
  if (separator !== '') args.push('SEPARATOR', separator);
  const unknown = [...properties.keys()].find((name) => !STATISTICS.has(name));
  if (unknown !== undefined) throw refusal(`FT.INFO shows the unknown option ${unknown}`);
  return [...args, ...FLAGS.filter((flag) => flags.has(flag))];
}

export const fieldsFromInfo = (reply: InfoReply) =>
  list(toMap(reply).get('attributes'))
    .map(readField)
    .map(({ properties, flags }) => ({
      name: properties.get('attribute') ?? '',
      type: properties.get('type'),
      flags,
    }));

/**
 * Returns the arguments after the index's name. They lack what FT.INFO does not show.
 *
 * @param caseSensitive - The fields that are known to have this option, even if the reply omits it.
 * @throws {RkvError} `USAGE` with the reason, if no arguments are known to give the same index.
 */
export function argsFromInfo(reply: InfoReply, caseSensitive: readonly ByteKey[] = []): Buffer[] {
  const info = toMap(reply);
  // valkey-search shows this only for an index with a TEXT field.
  if (info.has('punctuation')) throw refusal('valkey-search splits and stems TEXT differently');
  const stopWords = info.get('stopwords_list');
  return [
    ...definitionArgs(toMap(info.get('index_definition'))),
    ...list(info.get('index_options') ?? []).map(text),
    ...(stopWords === undefined ? [] : counted('STOPWORDS', stopWords)),
    'SCHEMA',
    ...list(info.get('attributes')).flatMap((field) => fieldArgs(field, caseSensitive)),
  ].map(bulk);
}
