import { describe, expect, it } from 'vitest';
import {
  bulk,
  inProtocol,
  isArrayReply,
  type ProtocolReply,
  type Reply,
  toPairs,
} from '../../../../src/api/reply.js';
import { runToEnd } from '../../../../src/common/steps.js';
import { createDefinition, schemaOf } from '../../../../src/kv/search/language/definition.js';
import { parseSearch } from '../../../../src/kv/search/language/search-args.js';
import { infoReply, searchReply } from '../../../../src/kv/search/query/replies.js';
import type { Hit } from '../../../../src/kv/search/types.js';

const argsOf = (line: string) => line.split(' ').map(bulk);

/** Converts a reply to what a client without typed commands returns. */
function decode(reply: Reply, protocol: 2 | 3): unknown {
  if (reply instanceof Uint8Array) return Buffer.from(reply).toString();
  if (typeof reply !== 'object' || reply === null) return reply;
  if (isArrayReply(reply)) return reply.map((item) => decode(item, protocol));
  if (reply.kind === 'double') return protocol === 2 ? String(reply.value) : reply.value;
  if (reply.kind !== 'map') return decode(inProtocol(reply as ProtocolReply, protocol), protocol);
  const items = reply.items.map((item) => decode(item, protocol));
  return protocol === 2 ? items : Object.fromEntries(toPairs(items));
}

const DEFINITION = createDefinition(
  'idx',
  argsOf(
    'PREFIX 1 k: STOPWORDS 1 x SCHEMA a AS t TAG CASESENSITIVE b TEXT NOSTEM SORTABLE ' +
      'v VECTOR HNSW 8 TYPE FLOAT32 DIM 2 DISTANCE_METRIC IP M 4',
  ),
  'nonce',
);

describe('searchReply', () => {
  const hit = {
    key: 'k:1',
    score: 0.5,
    sortKey: 'y',
    remainder: 0,
    distance: null,
    fields: argsOf('b Y'),
  };
  const reply = (line: string, protocol: 2 | 3, hits: Hit[] = [hit]) =>
    decode(
      runToEnd(searchReply(parseSearch(schemaOf(DEFINITION), argsOf(line)), { total: 7, hits })),
      protocol,
    );

  it('is flat in RESP2', () => {
    expect(reply('*', 2)).toEqual([7, 'k:1', ['b', 'Y']]);
    expect(reply('* NOCONTENT', 2)).toEqual([7, 'k:1']);
    expect(reply('* WITHSORTKEYS WITHSCORES', 2)).toEqual([7, 'k:1', '0.5', '$y', ['b', 'Y']]);
  });

  it('has all digits of a 64-bit sort key', () => {
    const hits = [{ ...hit, sortKey: 2 ** 53, remainder: 1 }];
    expect(reply('* WITHSORTKEYS NOCONTENT', 2, hits)).toEqual([7, 'k:1', '#9007199254740993']);
  });

  it('has a map per hit in RESP3', () => {
    expect(reply('* WITHSCORES', 3)).toEqual({
      attributes: [],
      format: 'STRING',
      results: [{ id: 'k:1', score: 0.5, extra_attributes: { b: 'Y' }, values: [] }],
      total_results: 7,
      warning: [],
    });
    expect(reply('* NOCONTENT', 3)).toHaveProperty('results', [{ id: 'k:1', values: [] }]);
  });
});

describe('infoReply', () => {
  const counts = { documents: 3, failures: 1, postings: 6, bytes: 60, pendingKeys: 0 };
  const stats = { ...counts, buckets: 256, readyBuckets: 64 };
  const reply = infoReply(DEFINITION, stats, { key: 'k:9', reason: 'bad vector' });

  it('has the positions in RESP2 that node-redis 4 reads', () => {
    const items = decode(reply, 2) as unknown[][];
    expect(items[1]).toBe('idx');
    expect(items[5]!.slice(0, 4)).toEqual(['key_type', 'HASH', 'prefixes', ['k:']]);
    expect(items[7]!.map((attribute) => (attribute as unknown[]).join(' '))).toEqual([
      'identifier a attribute t type TAG SEPARATOR , CASESENSITIVE',
      'identifier b attribute b type TEXT WEIGHT 1 SORTABLE NOSTEM',
      'identifier v attribute v type VECTOR algorithm HNSW data_type FLOAT32 dim 2 distance_metric IP M 4 ef_construction 200',
    ]);
    expect(items.slice(8, 10)).toEqual(['num_docs', 3]);
  });

  it('reports flags, progress and failures in RESP3', () => {
    expect(decode(reply, 3)).toMatchObject({
      attributes: [{ flags: ['CASESENSITIVE'] }, { WEIGHT: 1 }, { dim: 2, flags: [] }],
      indexing: 1,
      percent_indexed: 0.25,
      hash_indexing_failures: 1,
      stopwords_list: ['x'],
      'Index Errors': { 'last indexing error': 'bad vector', 'last indexing error key': 'k:9' },
    });
  });
});
