import { expect, it } from 'vitest';
import { parseSchema } from '../../../src/kv/search/language/schema.js';
import { argsFromInfo, type InfoReply } from '../../../src/tools/migrate/index-info.js';
import { attribute, infoReply, type Scripted } from './index-info-replies.js';

function asReceived(reply: Scripted): InfoReply {
  if (typeof reply === 'string') return Buffer.from(reply);
  return typeof reply === 'number' ? reply : reply.map(asReceived);
}

function reconstruct(reply: Scripted): string {
  const args = argsFromInfo(asReceived(reply));
  parseSchema(args);
  return args.join(' ');
}

const vector = (...rest: Scripted[]) => attribute('v', 'v', 'VECTOR', ...rest);

it("reconstructs RediSearch's fields and options", () => {
  const attributes = [
    attribute('$.a', 'a', 'TAG', 'SEPARATOR', '', 'CASESENSITIVE', 'SORTABLE', 'UNF', 'INDEXEMPTY'),
    attribute('$.b', 'SORTABLE', 'TEXT', 'WEIGHT', '2.5', 'NOSTEM', 'INDEXMISSING'),
    attribute('$.c', 'c', 'NUMERIC', 'SORTABLE', 'UNF', 'NOINDEX'),
    attribute('$.d', 'd', 'GEO'),
    attribute('$.e', 'e', 'VECTOR', 'algorithm', 'HNSW', 'data_type', 'FLOAT32', 'dim', 4).concat([
      ...['distance_metric', 'COSINE', 'M', 16, 'ef_construction', 200],
    ]),
  ];
  const rest = ['stopwords_list', []];
  expect(reconstruct(infoReply({ on: 'JSON', options: ['NOHL'], attributes, rest }))).toBe(
    'ON JSON PREFIX 1 order: NOHL STOPWORDS 0 SCHEMA ' +
      '$.a AS a TAG CASESENSITIVE INDEXEMPTY SORTABLE UNF ' +
      '$.b AS SORTABLE TEXT WEIGHT 2.5 NOSTEM INDEXMISSING ' +
      '$.c AS c NUMERIC SORTABLE UNF NOINDEX $.d AS d GEO ' +
      '$.e AS e VECTOR HNSW 10 TYPE FLOAT32 DIM 4 DISTANCE_METRIC COSINE M 16 EF_CONSTRUCTION 200',
  );
  expect(reconstruct(infoReply({ definition: [] }))).toContain('SCORE 0');
  expect(reconstruct(infoReply({ definition: ['filter', '@n>1'] }))).toContain('FILTER @n>1');
});

it("reconstructs valkey-search's fields", () => {
  const tag = (name: string, ...flag: string[]) =>
    attribute(name, name, 'TAG', 'SEPARATOR', '|', ...flag, 'size', '1');
  const attributes = [
    tag('a', 'CASESENSITIVE'),
    tag('b', 'CASESENSITIVE', '1'),
    tag('c', 'CASESENSITIVE', '0'),
    vector('index', [
      ...['capacity', 1024, 'dimensions', 3, 'distance_metric', 'L2', 'size', '0'],
      ...['data_type', 'FLOAT32', 'algorithm', ['name', 'FLAT', 'block_size', 1024]],
    ]),
  ];
  expect(reconstruct(infoReply({ attributes }))).toBe(
    'ON HASH PREFIX 1 order: SCHEMA a AS a TAG SEPARATOR | CASESENSITIVE ' +
      'b AS b TAG SEPARATOR | CASESENSITIVE c AS c TAG SEPARATOR | ' +
      'v AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 3 DISTANCE_METRIC L2',
  );
});

const FLOAT64 = ['algorithm', 'FLAT', 'data_type', 'FLOAT64', 'dim', 2, 'distance_metric', 'L2'];

it.each([
  ['FILTER', { definition: ['filter', 'log(@total)>1'] }],
  ['german', { definition: ['default_language', 'german'] }],
  ['SCORE_FIELD', { definition: ['score_field', 'rank'] }],
  ['new_option', { definition: ['new_option', '1'] }],
  ['NOOFFSETS', { options: ['NOOFFSETS'] }],
  ['GEOSHAPE', { attributes: [attribute('g', 'g', 'GEOSHAPE', 'coord_system', 'FLAT')] }],
  ['FLOAT64', { attributes: [vector(...FLOAT64)] }],
  ['compression', { attributes: [vector(...FLOAT64, 'compression', 'SQ8')] }],
  ['does not show the algorithm', { attributes: [vector()] }],
  ['unknown format', { attributes: [attribute('a', 'a', 'TAG', 'NEWFLAG')] }],
  ['stems TEXT differently', { rest: ['punctuation', ',.'] }],
])('refuses an index that would answer differently: %s', (reason, parts) => {
  expect(() => reconstruct(infoReply(parts))).toThrow(new RegExp(reason, 'i'));
});
