import { describe, expect, it } from 'vitest';
import { MAX_REPLY_BYTES } from '../../../../src/api/limits.js';
import { parseSearch } from '../../../../src/kv/search/language/search-args.js';
import type { DocumentContent } from '../../../../src/kv/search/types.js';
import { floats, hash, json, MemoryIndex, schemaFrom, searchShards } from '../memory-index.js';

const indexOf = (args: string, documents: Record<string, DocumentContent>) =>
  new MemoryIndex(schemaFrom(args), Object.entries(documents));

/** @param options - Separated by spaces. `param` is available as `$p`. */
async function search(
  index: MemoryIndex,
  query: string,
  options = '',
  param: Buffer | string = '',
) {
  const args = [
    query,
    ...options.split(' ').filter(Boolean),
    'PARAMS',
    '2',
    'p',
    param,
    'DIALECT',
    '2',
  ];
  const parsed = parseSearch(
    index.schema,
    args.map((arg) => Buffer.from(arg)),
  );
  const { total, hits } = await searchShards(parsed, () => [index]);
  return {
    total,
    keys: hits.map(({ key }) => key),
    scores: hits.map(({ score }) => score),
    fields: hits.map(({ fields }) => fields.map((field) => Buffer.from(field).toString())),
  };
}

const keysOf = async (...args: Parameters<typeof search>) => (await search(...args)).keys.join('');

describe('planning', () => {
  const numbered = Array.from({ length: 100 }, (_, n) => [
    `k${n}`,
    hash({ n: `${n}`, t: `t${n}`, s: `word${n} common`, g: `${n},0` }),
  ]);

  it.each([
    ['@n:[(10 (13]', 2],
    ['@t:{t1*|t20}', 12],
    ['word7 | (@n:[0 50] @t:{t8})', 2],
    ['"word7 common"', 1],
    ["w'word1?'", 10],
    ['@g:[50 0 10 km]', 1],
    ['@n:[0 4] -@t:{t1}', 4],
    ['@t:{t1} | -common', 1],
  ])('counts the matches of %s', async (query, total) => {
    const index = indexOf('SCHEMA n NUMERIC t TAG s TEXT g GEO', Object.fromEntries(numbered));
    expect(await search(index, query)).toMatchObject({ total });
  });

  it('reads no documents that it does not need', async () => {
    const index = indexOf('SCHEMA n NUMERIC s TEXT', Object.fromEntries(numbered));
    expect(await search(index, 'common', 'LIMIT 0 0')).toMatchObject({ total: 100, keys: [] });
    expect(await keysOf(index, 'common', 'NOCONTENT SORTBY n DESC LIMIT 1 2')).toBe('k98k97');
    expect(await keysOf(index, '*', 'NOCONTENT INKEYS 2 k5 other')).toBe('k5');
    expect((await search(index, '@n:[7 7]', 'RETURN 1 __key')).fields).toEqual([['__key', 'k7']]);
    expect(index.used.reads).toBe(0);
    expect(await keysOf(index, '*', 'SORTBY n LIMIT 90 2')).toBe('k90k91');
    expect(index.used.reads).toBe(2);
  });
});

describe('SORTBY', () => {
  it.each([
    ['TEXT', 'bacd', 'cabd'],
    ['TEXT SORTABLE', 'abcd', 'cbad'],
    ['TAG SORTABLE NOINDEX', 'abcd', 'cbad'],
    ['TAG SORTABLE UNF', 'bacd', 'cabd'],
  ])('orders a %s field, with missing values last', async (type, ascending, descending) => {
    const index = indexOf(`SCHEMA f ${type}`, {
      d: hash({}),
      c: hash({ f: 'cherry' }),
      b: hash({ f: 'Banana' }),
      a: hash({ f: 'apple' }),
    });
    expect(await keysOf(index, '*', 'SORTBY f')).toBe(ascending);
    expect(await keysOf(index, '*', 'SORTBY f DESC')).toBe(descending);
  });

  it.each(['TEXT', 'TEXT SORTABLE', 'TAG'])('compares all of a long %s value', async (type) => {
    const values = { a: 'z', b: 'y', c: '', d: 'x' };
    const index = indexOf(
      `SCHEMA f ${type}`,
      Object.fromEntries(
        Object.entries(values).map(([key, end]) => [key, hash({ f: 'p'.repeat(256) + end })]),
      ),
    );
    expect(await keysOf(index, '*', 'SORTBY f')).toBe('cdba');
    expect(await keysOf(index, '*', 'SORTBY f LIMIT 1 2')).toBe('db');
  });
});

describe('64-bit integers', () => {
  const index = indexOf('SCHEMA n NUMERIC', {
    a: hash({ n: '9007199254740993' }),
    b: hash({ n: '9007199254740992' }),
    c: hash({ n: '9223372036854775807' }),
    d: hash({ n: '9223372036854775806' }),
    e: hash({}),
    f: hash({ n: 'inf' }),
  });

  it.each([
    ['@n:[9007199254740992 9007199254740992]', 'b'],
    ['@n:[9007199254740993 9007199254740993]', 'a'],
    ['@n:[(9007199254740992 (9223372036854775807]', 'ad'],
    ['@n:[(9223372036854775806 +inf]', 'cf'],
  ])('are exact in %s', async (query, keys) => {
    expect(await keysOf(index, query)).toBe(keys);
  });

  it.each([
    ['ASC', 'badcfe'],
    ['DESC', 'fcdabe'],
  ])('are exact in pages of SORTBY %s', async (direction, keys) => {
    for (const [offset, key] of [...keys].entries())
      expect(await keysOf(index, '*', `SORTBY n ${direction} LIMIT ${offset} 1`)).toBe(key);
  });
});

describe('text', () => {
  const index = indexOf('SCHEMA title TEXT WEIGHT 3 body TEXT INDEXEMPTY', {
    a: hash({ body: 'fox runs, fox jumps' }),
    b: hash({ title: 'fox', body: 'running' }),
    c: hash({ body: 'state of the art' }),
    d: hash({ body: '' }),
  });

  it('scores with BM25', async () => {
    const idf = Math.log(1 + (4 - 2 + 0.5) / (2 + 0.5));
    const bm25 = (frequency: number, length: number) =>
      (idf * frequency * 2.2) / (frequency + 1.2 * (0.25 + (0.75 * length) / (9 / 4)));
    expect(await search(index, 'fox', 'WITHSCORES')).toMatchObject({
      keys: ['b', 'a'],
      scores: [expect.closeTo(bm25(3, 2), 9), expect.closeTo(bm25(2, 4), 9)],
    });
  });

  it.each([
    ['runs', '', 'ab'],
    ['running', '', 'ba'],
    ['running', 'VERBATIM', 'b'],
    ['fox ~jumps', '', 'ab'],
    ['(art) => {$weight: 10} | fox', '', 'cba'],
    ['"state of the art"', '', 'c'],
    ['"fox running"', '', ''],
    ['@body:""', '', 'd'],
    ['the', '', ''],
  ])('ranks the matches of %s %s', async (query, options, keys) => {
    expect(await keysOf(index, query, options)).toBe(keys);
  });

  it('finds a word whose stem starts differently', async () => {
    const forms = indexOf('SCHEMA f TEXT', { a: hash({ f: 'slowly dying' }) });
    expect(await keysOf(forms, 'dies')).toBe('a');
  });

  it("uses the index's own stop words", async () => {
    const custom = indexOf('STOPWORDS 1 Fox SCHEMA f TEXT', { a: hash({ f: 'the fox' }) });
    expect([await keysOf(custom, 'the'), await keysOf(custom, 'fox')]).toEqual(['a', '']);
  });
});

describe('vectors', () => {
  const vectors = (metric: string) =>
    indexOf(`SCHEMA t TAG v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC ${metric}`, {
      a: hash({ v: floats(3, 4), t: 'x' }),
      b: hash({ v: floats(-1, 0), t: 'x' }),
      c: hash({ v: floats(0, 0) }),
      d: hash({ t: 'x' }),
    });

  it.each([
    ['L2', 'cba', ['4', '9', '17']],
    ['IP', 'acb', ['-5', '1', '3']],
    ['COSINE', 'acb', ['0.40000000596', '1', '2']],
  ])('returns %s distances without reading documents', async (metric, keys, distances) => {
    const index = vectors(metric);
    expect(await search(index, '*=>[KNN 9 @v $p AS d]', 'RETURN 1 d', floats(2, 0))).toMatchObject({
      total: 3,
      keys: [...keys],
      fields: distances.map((distance) => ['d', distance]),
    });
    expect(index.used.reads).toBe(0);
  });

  it('filters before it selects the nearest', async () => {
    expect(await keysOf(vectors('L2'), '@t:{x}=>[KNN 1 @v $p]', '', floats(2, 0))).toBe('b');
  });

  it('finds and sorts the vectors within a radius', async () => {
    const query = '@v:[VECTOR_RANGE 9 $p]=>{$YIELD_DISTANCE_AS: d}';
    const { fields } = await search(vectors('L2'), query, 'SORTBY d RETURN 2 d t', floats(2, 0));
    expect(fields).toEqual([
      ['d', '4'],
      ['d', '9', 't', 'x'],
    ]);
  });
});

describe('RETURN', () => {
  it('returns the fields of a hash', async () => {
    const index = indexOf('SCHEMA n AS count NUMERIC', { a: hash({ x: 'y', n: '1.50' }) });
    expect((await search(index, '*')).fields).toEqual([['x', 'y', 'n', '1.50']]);
    expect((await search(index, '*', 'SORTBY count')).fields).toEqual([
      ['count', '1.50', 'x', 'y', 'n', '1.50'],
    ]);
    const { fields } = await search(index, '*', 'RETURN 6 count absent x AS z count');
    expect(fields).toEqual([['count', '1.50', 'z', 'y']]);
  });

  const document = { n: 2.5, s: 'a"\u0001é', yes: true, none: null, list: [{ id: 1 }, { id: 2 }] };
  it.each([
    ['', ['$', JSON.stringify(document)]],
    ['SORTBY n', ['n', '2.5', '$', JSON.stringify(document)]],
    ['RETURN 4 n $.s AS s', ['n', '2.5', 's', document.s]],
    ['RETURN 5 $.yes $.none $.absent s $.[', ['$.yes', '1']],
    [
      'RETURN 2 $.list[*] $.list[?(@.id>1)].id',
      ['$.list[*]', '{"id":1}', '$.list[?(@.id>1)].id', '2'],
    ],
  ])('returns parts of a JSON document for %j', async (options, fields) => {
    const index = indexOf('ON JSON SCHEMA $.n AS n NUMERIC', { a: json(document) });
    expect((await search(index, '*', options)).fields).toEqual([fields]);
  });

  it('unescapes a long string', async () => {
    const s = 'a\n\u0001'.repeat(30_000);
    const index = indexOf('ON JSON SCHEMA $.n NUMERIC', { a: json({ s }) });
    expect((await search(index, '*', 'RETURN 1 $.s')).fields).toEqual([['$.s', s]]);
  });
});

describe('limits', () => {
  const copies = (count: number, content: DocumentContent) =>
    Object.fromEntries(Array.from({ length: count }, (_, i) => [`k${10_000 + i}`, content]));

  it('refuses results that exceed the limit of a reply', async () => {
    const index = indexOf('SCHEMA t TAG', copies(9, hash({ pad: Buffer.alloc(2 ** 21) })));
    await expect(search(index, '*')).rejects.toThrow(`limit of ${MAX_REPLY_BYTES} bytes`);
    const half = indexOf('SCHEMA t TAG', copies(5, hash({ pad: Buffer.alloc(2 ** 21) })));
    const parsed = parseSearch(half.schema, [Buffer.from('*')]);
    await expect(searchShards(parsed, () => [half, half])).rejects.toThrow(/exceed the limit/);
  });

  const many = (text: (i: number) => string, separator: string) =>
    Array.from({ length: 500 }, (_, i) => text(i)).join(separator);
  it.each([
    ['fuzzy words', many((i) => `%%%qqqq${i}%%%`, '|')],
    ['suffixes of tags', `@t:{${many((i) => `*q${i}`, '|')}}`],
    ['a wildcard that backtracks', `w'*${'z'.repeat(2000)}y'`],
    ['an infix', `*${'z'.repeat(2000)}y*`],
    ['a phrase', `"${many(() => 'b', ' ')} c"`],
  ])('can be suspended while it tests one document for %s', async (_, query) => {
    const f = `c ${'b '.repeat(20_000)} ${'z'.repeat(20_000)} ${many((i) => `w${i}`, ' ')}`;
    const index = indexOf('SCHEMA f TEXT t TAG', { a: hash({ f, t: many((i) => `t${i}`, ',') }) });
    index.maxYields = 100;
    await expect(search(index, query)).rejects.toThrow('out of time');
  });
});
