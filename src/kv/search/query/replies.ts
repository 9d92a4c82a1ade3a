/** Builds the replies of FT.SEARCH and FT.INFO in Redis's shapes. */

import { bulk, doubleReply, mapReply, type Reply, replyByProtocol } from '../../../api/reply.js';
import type { IndexStats } from '../../../api/search.js';
import type { ByteKey } from '../../../common/bytes.js';
import { formatDouble } from '../../../common/double.js';
import { ITEMS_PER_STEP, type Steps } from '../../../common/steps.js';
import type { IndexDefinition } from '../../../storage/store/index/types.js';
import { schemaOf } from '../language/definition.js';
import type { Field, Hit, Search, SearchResult } from '../types.js';

const MIB = 1024 * 1024;
/** Redis's defaults for HNSW. */
const DEFAULT_M = 16;
const DEFAULT_EF_CONSTRUCTION = 200;

/** A map whose keys are in the order of the object's properties. */
const objectReply = (object: Readonly<Record<string, Reply>>): Reply =>
  mapReply(Object.entries(object).flat());

/**
 * In RESP2, the total followed by each hit's key, score, sort key and fields, in one flat array.
 * In RESP3, a map with one map per hit.
 *
 * @param merged - Has only the hits of the requested page.
 */
export function* searchReply(search: Search, merged: SearchResult): Steps<Reply> {
  const flat: Reply[] = [];
  const results: Reply[] = [];
  for (const hit of merged.hits) {
    const items: Reply[] = ['id', bulk(hit.key)];
    if (search.withScores) items.push('score', doubleReply(hit.score));
    if (search.withSortKeys) items.push('sortkey', sortKeyReply(hit));
    if (search.returned?.length !== 0) items.push('extra_attributes', mapReply(hit.fields));
    for (let i = 1; i < items.length; i += 2) flat.push(items[i]!);
    items.push('values', []);
    if (results.push(mapReply(items)) % ITEMS_PER_STEP === 0) yield;
  }
  return resultsReply(merged.total, flat, results);
}

/** The outer shape that FT.SEARCH and FT.AGGREGATE share. `flat` is for RESP2, and `results` for RESP3. */
export function resultsReply(total: number, flat: Reply[], results: readonly Reply[]): Reply {
  flat.unshift(total);
  // biome-ignore format: one entry per line
  const map = mapReply([
    'attributes', [],
    'format', 'STRING',
    'results', results,
    'total_results', total,
    'warning', [],
  ]);
  return replyByProtocol(flat, map);
}

/** The first character tells a number from a string. */
function sortKeyReply({ sortKey, remainder }: Hit): Reply {
  if (sortKey === null) return null;
  if (remainder !== 0) return bulk(`#${BigInt(sortKey) + BigInt(remainder)}`);
  return bulk(typeof sortKey === 'number' ? `#${formatDouble(sortKey)}` : `$${sortKey}`);
}

/**
 * Has Redis 8's fields in its order, since some clients read them by position. Those that describe
 * Redis's data structures are 0.
 */
export function infoReply(
  definition: IndexDefinition,
  stats: IndexStats,
  lastFailure: { readonly key: ByteKey; readonly reason: string } | null,
): Reply {
  const schema = schemaOf(definition);
  const zero = doubleReply(0);
  const ratio = (dividend: number, divisor: number) =>
    doubleReply(divisor === 0 ? 0 : dividend / divisor);
  const inProtocol = (protocol: 2 | 3) =>
    objectReply({
      index_name: bulk(definition.name),
      index_options: [],
      index_definition: objectReply({
        key_type: schema.on,
        prefixes: schema.prefixes.map(bulk),
        ...(schema.filter && { filter: bulk(schema.filter.text) }),
        default_score: doubleReply(schema.defaultScore),
        indexes_all: 'false',
      }),
      attributes: schema.fields.map((field) => attributeReply(field, protocol)),
      num_docs: stats.documents,
      max_doc_id: stats.documents,
      num_terms: 0,
      num_records: stats.postings,
      inverted_sz_mb: ratio(stats.bytes, MIB),
      vector_index_sz_mb: zero,
      total_inverted_index_blocks: 0,
      offset_vectors_sz_mb: zero,
      doc_table_size_mb: zero,
      sortable_values_size_mb: zero,
      key_table_size_mb: zero,
      tag_overhead_sz_mb: zero,
      text_overhead_sz_mb: zero,
      total_index_memory_sz_mb: ratio(stats.bytes, MIB),
      geoshapes_sz_mb: zero,
      records_per_doc_avg: ratio(stats.postings, stats.documents),
      bytes_per_record_avg: ratio(stats.bytes, stats.postings),
      offsets_per_term_avg: zero,
      offset_bits_per_record_avg: zero,
      hash_indexing_failures: stats.failures,
      total_indexing_time: zero,
      indexing: stats.readyBuckets < stats.buckets ? 1 : 0,
      percent_indexed: ratio(stats.readyBuckets, stats.buckets),
      number_of_uses: 0,
      cleaning: 0,
      gc_stats: objectReply({
        bytes_collected: zero,
        total_ms_run: zero,
        total_cycles: zero,
        average_cycle_time_ms: zero,
        last_run_time_ms: zero,
        gc_numeric_trees_missed: zero,
        gc_blocks_denied: zero,
      }),
      cursor_stats: objectReply({
        global_idle: 0,
        global_total: 0,
        index_capacity: 0,
        index_total: 0,
      }),
      ...(schema.stopWords && { stopwords_list: schema.stopWords.map(bulk) }),
      dialect_stats: objectReply({ dialect_1: 0, dialect_2: 0, dialect_3: 0, dialect_4: 0 }),
      'Index Errors': objectReply({
        'indexing failures': stats.failures,
        'last indexing error': bulk(lastFailure?.reason ?? 'N/A'),
        'last indexing error key': bulk(lastFailure?.key ?? 'N/A'),
        'background indexing status': 'OK',
      }),
      // Redis also counts the failures of each field here.
      'field statistics': schema.fields.map((field) => mapReply(namesOf(field))),
    });
  return replyByProtocol(inProtocol(2), inProtocol(3));
}

const namesOf = ({ identifier, attribute }: Field): Reply[] => [
  'identifier',
  bulk(identifier),
  'attribute',
  bulk(attribute),
];

/** In RESP2 the flags follow the pairs in one array, whose length can therefore be odd. */
function attributeReply(field: Field, protocol: 2 | 3): Reply {
  const items = [...namesOf(field), 'type', field.type];
  if (field.type === 'TEXT') items.push('WEIGHT', doubleReply(field.weight));
  if (field.type === 'TAG') items.push('SEPARATOR', bulk(field.separator ?? ''));
  if (field.type === 'VECTOR') {
    const { algorithm, dimensions, metric, tuning } = field;
    items.push('algorithm', algorithm, 'data_type', 'FLOAT32');
    items.push('dim', dimensions, 'distance_metric', metric);
    if (algorithm === 'HNSW') {
      items.push('M', tuning.get('M') ?? DEFAULT_M);
      items.push('ef_construction', tuning.get('EF_CONSTRUCTION') ?? DEFAULT_EF_CONSTRUCTION);
    }
  }
  const isString = field.type === 'TAG' || field.type === 'TEXT';
  const flags = Object.entries({
    CASESENSITIVE: field.type === 'TAG' && field.isCaseSensitive,
    SORTABLE: field.isSortable,
    UNF: field.isUnnormalized,
    NOSTEM: field.type === 'TEXT' && !field.isStemmed,
    NOINDEX: field.isUnindexed,
    WITHSUFFIXTRIE: isString && field.hasSuffixTrie,
    INDEXEMPTY: isString && field.indexesEmpty,
    INDEXMISSING: field.indexesMissing,
  }).flatMap(([flag, isSet]) => (isSet ? [flag] : []));
  return protocol === 2 ? [...items, ...flags] : mapReply([...items, 'flags', flags]);
}
