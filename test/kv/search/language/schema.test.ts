import { describe, expect, it } from 'vitest';
import { HASH, JSON_DOCUMENT } from '../../../../src/kv/handler/txn.js';
import { createDefinition, schemaOf } from '../../../../src/kv/search/language/definition.js';
import { parseSchema } from '../../../../src/kv/search/language/schema.js';

const argsOf = (line: string) => line.split(' ').map((arg) => Buffer.from(arg));
const parse = (line: string) => parseSchema(argsOf(line));
const VECTOR = 'TYPE FLOAT32 DIM 3 DISTANCE_METRIC L2';

describe('parseSchema', () => {
  it('defaults to all hashes, and splits their tags at commas', () => {
    expect(parse('SCHEMA a TAG')).toMatchObject({
      on: 'HASH',
      prefixes: [''],
      stopWords: null,
      defaultScore: 1,
      fields: [{ type: 'TAG', ordinal: 0, identifier: 'a', attribute: 'a', separator: ',' }],
    });
  });

  it('reads keywords in any case and order', () => {
    const options = 'stopwords 2 The a score 0.5 NOHL prefix 2 b: a: language English on json';
    const fields = '$.a[*] as a tag $.b[0].c AS b text sortable weight 2 nostem indexempty';
    expect(parse(`${options} schema ${fields}`)).toMatchObject({
      on: 'JSON',
      prefixes: ['b:', 'a:'],
      stopWords: ['the', 'a'],
      defaultScore: 0.5,
      fields: [
        { identifier: '$.a[*]', attribute: 'a', separator: null, isSortable: false },
        { ordinal: 1, weight: 2, isStemmed: false, isSortable: true, indexesEmpty: true },
      ],
    });
  });

  it('implies UNF where Redis does', () => {
    const isUnf = (line: string) => parse(line).fields[0]!.isUnnormalized;
    expect(isUnf('SCHEMA a TEXT SORTABLE')).toBe(false);
    expect(isUnf('SCHEMA a TEXT SORTABLE UNF')).toBe(true);
    expect(isUnf('SCHEMA a TAG SORTABLE CASESENSITIVE')).toBe(true);
    expect(isUnf('ON JSON SCHEMA $.a TEXT SORTABLE')).toBe(true);
  });

  it('takes an option of another type for the name of the next field', () => {
    const { fields } = parse('SCHEMA price NUMERIC weight NUMERIC');
    expect(fields.map((field) => field.attribute)).toEqual(['price', 'weight']);
  });

  it('keeps the tuning options of a vector', () => {
    const { fields } = parse(`SCHEMA v VECTOR hnsw 10 M 8 ${VECTOR} EPSILON 0.01 INDEXMISSING`);
    expect(fields[0]).toMatchObject({
      algorithm: 'HNSW',
      dimensions: 3,
      metric: 'L2',
      indexesMissing: true,
      tuning: new Map([
        ['M', 8],
        ['EPSILON', 0.01],
      ]),
    });
  });

  it.each([
    ['ON HASH', 'No schema found'],
    ['SCHEMA', 'Fields arguments are missing'],
    ['ON SET SCHEMA a TAG', 'Invalid rule type'],
    ['Bogus SCHEMA a TAG', 'Unknown argument `Bogus`'],
    ['PREFIX 9 a SCHEMA a TAG', 'Bad arguments for PREFIX: Expected an argument'],
    ['PREFIX -1 SCHEMA a TAG', 'Bad arguments for PREFIX: Value is outside'],
    ['SCORE 2 SCHEMA a TAG', 'Invalid score'],
    ['SCHEMA a', 'Field `a` does not have a type'],
    ['SCHEMA a AS', 'AS requires an argument'],
    ['SCHEMA a BLOB', 'Invalid field type for field `a`'],
    ['SCHEMA a TAG b AS a TEXT', 'Duplicate field in schema - a'],
    ['SCHEMA a TAG SEPARATOR ab', 'Tag separator must be a single character'],
    ['SCHEMA a TEXT WEIGHT x', 'Bad arguments for weight'],
    ['SCHEMA a TAG NOINDEX INDEXMISSING', 'both `NOINDEX` and `INDEXMISSING`'],
    ['ON JSON SCHEMA $.a[ TAG', "Invalid JSONPath '$.a['"],
    ['SCHEMA v VECTOR FLAT 3 TYPE FLOAT32 DIM', 'expected even number'],
    ['SCHEMA v VECTOR FLAT 4 TYPE FLOAT32 DIM 3', 'without specifying DISTANCE_METRIC'],
    [`SCHEMA v VECTOR FLAT 8 ${VECTOR} M 4`, 'Bad arguments for algorithm FLAT: M'],
    ['SCHEMA v VECTOR FLAT 2 DIM 32769', 'limited to 32768 dimensions'],
  ])('rejects %s', (line, error) => {
    expect(() => parse(line)).toThrow(error);
  });

  it.each([
    ['TEMPORARY 60 SCHEMA a TAG', 'TEMPORARY'],
    ['SKIPINITIALSCAN SCHEMA a TAG', 'SKIPINITIALSCAN'],
    ['NOOFFSETS SCHEMA a TAG', 'NOOFFSETS'],
    ['TEMPORARY 5 SCHEMA a TAG', 'TEMPORARY'],
    ['LANGUAGE german SCHEMA a TAG', 'LANGUAGE german'],
    ['SCHEMA a TEXT PHONETIC dm:en', 'PHONETIC'],
    ['SCHEMA a GEOSHAPE', 'GEOSHAPE'],
    ['SCHEMA v VECTOR SVS-VAMANA 0', 'SVS-VAMANA'],
    ['SCHEMA v VECTOR FLAT 2 TYPE FLOAT16', 'FLOAT16'],
    ['ON JSON SCHEMA $..a TAG', 'recursive descent'],
    ['ON JSON SCHEMA $.a[?(@.b)] TAG', 'a filter'],
    ['ON JSON SCHEMA $.a[1:] TAG', 'a slice'],
    ['ON JSON SCHEMA $.a[1,2] TAG', 'a union'],
  ])('refuses %s by name', (line, name) => {
    expect(() => parse(line)).toThrow(new RegExp(`${name}.* is not supported`));
  });

  it('limits the fields and the size', () => {
    const fields = (count: number) => Array.from({ length: count }, (_, i) => `f${i} TAG`);
    expect(parse(`SCHEMA ${fields(255).join(' ')}`).fields).toHaveLength(255);
    expect(() => parse(`SCHEMA ${fields(256).join(' ')}`)).toThrow('limited to 255 fields');
    expect(() => parse(`SCHEMA ${'a'.repeat(200_000)} TAG`)).toThrow('limited to 131072 bytes');
  });
});

describe('createDefinition', () => {
  const create = (line: string, nonce = '1', name = 'idx') =>
    createDefinition(name, argsOf(line), nonce);

  it('sorts the prefixes and drops those that another covers', () => {
    expect(create('ON JSON PREFIX 4 b:1 b: a b: SCHEMA $.a TAG')).toMatchObject({
      keyType: JSON_DOCUMENT,
      prefixes: ['a', 'b:'],
    });
    expect(create('PREFIX 2 a  SCHEMA a TAG')).toMatchObject({ keyType: HASH, prefixes: [''] });
  });

  it('derives the ID from the name, the arguments and the nonce', () => {
    const { id } = create('SCHEMA a TAG');
    expect(create('SCHEMA a TAG').id).toBe(id);
    expect(create('SCHEMA b TAG').id).not.toBe(id);
    expect(create('SCHEMA a TAG', '2').id).not.toBe(id);
    expect(create('SCHEMA a TAG', '1', 'other').id).not.toBe(id);
  });

  it('does not refer to the buffers of the request', () => {
    const args = argsOf('SCHEMA copied TAG');
    const definition = createDefinition('idx', args, '1');
    for (const arg of args) arg.fill(0);
    expect(schemaOf(definition).fields[0]!.attribute).toBe('copied');
    expect(schemaOf({ ...definition })).toBe(schemaOf(definition));
  });
});
