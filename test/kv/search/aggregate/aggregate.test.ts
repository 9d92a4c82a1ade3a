import { describe, expect, it } from 'vitest';
import {
  inProtocol,
  isArrayReply,
  type ProtocolReply,
  type Reply,
} from '../../../../src/api/reply.js';
import { toByteKey } from '../../../../src/common/bytes.js';
import { runToEnd } from '../../../../src/common/steps.js';
import { parseAggregation } from '../../../../src/kv/search/aggregate/aggregate-args.js';
import { executeAggregation } from '../../../../src/kv/search/aggregate/collectors.js';
import {
  isPageable,
  mergePage,
  mergeParts,
  type PagePosition,
} from '../../../../src/kv/search/aggregate/merge.js';
import { Meter } from '../../../../src/kv/search/aggregate/meter.js';
import type { Aggregation, ShardOptions } from '../../../../src/kv/search/aggregate/plan.js';
import { aggregateReply, fieldsOfRows } from '../../../../src/kv/search/aggregate/replies.js';
import {
  findTagField,
  listTags,
  tagValuesReply,
} from '../../../../src/kv/search/aggregate/tag-values.js';
import { readStatistics } from '../../../../src/kv/search/query/collect.js';
import { sumStatistics } from '../../../../src/kv/search/query/scores.js';
import type { DocumentContent } from '../../../../src/kv/search/types.js';
import type { Argument } from '../../../redis/support/encode-command.js';
import type { Plain } from '../../../redis/support/resp-client.js';
import { agrees, randomAggregation } from '../../../sim/search/aggregations.js';
import {
  createCommand,
  encodeVector,
  type Index,
  randomFields,
} from '../../../sim/search/model.js';
import { Rng } from '../../../sim/world/rng.js';
import { hash, json, MemoryIndex, schemaFrom, utf8 } from '../memory-index.js';

type Documents = readonly (readonly [string, DocumentContent])[];

const UNLIMITED = new Meter(() => undefined);
const LARGE_BLOCKS = { columnDocuments: 2048, tableEntries: 64, pageBytes: 32 * 1024 };

function shardsOf(args: string, documents: Documents, count = 3): MemoryIndex[] {
  // The shards share a plan, which refers to the fields of one schema.
  const schema = schemaFrom(args);
  const limits = documents.length > 100 ? LARGE_BLOCKS : undefined;
  return Array.from({ length: count }, (_, shard) => {
    const own = documents.filter((_, i) => i % count === shard);
    return new MemoryIndex(schema, own, 2, limits);
  });
}

function plain(reply: Reply): Plain {
  if (reply instanceof Uint8Array) return toByteKey(reply);
  if (isArrayReply(reply)) return reply.map(plain);
  return typeof reply === 'object' && reply !== null && 'items' in reply
    ? plain(reply.items)
    : (reply as Plain);
}

/** Words in single quotes or in a range stay together. */
const argsOf = (line: string): string[] =>
  [...line.matchAll(/'([^']*)'|\S+\[.*?\]|\S+/g)].map(([word, quoted]) => quoted ?? word);

const parse = ([{ schema }]: readonly MemoryIndex[], args: readonly Argument[]): Aggregation =>
  parseAggregation(
    schema,
    args.map((arg) => (typeof arg === 'object' ? arg : Buffer.from(String(arg)))),
  );

async function partsOf(shards: readonly MemoryIndex[], plan: Aggregation, options: ShardOptions) {
  const selection = { ...plan, keys: null };
  const statistics = sumStatistics(
    await Promise.all(shards.map((shard) => readStatistics(shard, shard.schema, selection))),
  );
  return Promise.all(
    shards.map((shard) => executeAggregation(shard, shard.schema, plan, options, statistics)),
  );
}

async function replyTo(shards: readonly MemoryIndex[], args: readonly Argument[], seed = 0) {
  const plan = parse(shards, args);
  const parts = await partsOf(shards, plan, { seed, page: null });
  const { rows, total } = runToEnd(mergeParts(plan, parts, seed, UNLIMITED));
  return runToEnd(
    aggregateReply(fieldsOfRows(plan.outputs, rows), UNLIMITED, total),
  ) as ProtocolReply;
}

/** Returns the total, and each row as one line. */
async function aggregate(shards: readonly MemoryIndex[], line: string, seed = 0) {
  const [total, ...rows] = plain(
    inProtocol(await replyTo(shards, argsOf(line), seed), 2),
  ) as Plain[];
  const text = (item: Plain): string =>
    Array.isArray(item) ? `[${item.map(text).join(' ')}]` : String(item);
  return [total, ...rows.map((row) => text(row).slice(1, -1))];
}

async function tagValues(shards: readonly MemoryIndex[], attribute: string): Promise<Plain> {
  const field = findTagField(shards[0]!.schema, Buffer.from(attribute));
  const parts = await Promise.all(shards.map((shard) => listTags(shard, shard.schema, field)));
  return plain(runToEnd(tagValuesReply(parts, UNLIMITED)));
}

const reads = (shards: readonly MemoryIndex[]): number =>
  shards.reduce((sum, { used }) => sum + used.reads, 0);

const shop = () =>
  shardsOf('SCHEMA brand TAG tags TAG price NUMERIC name TEXT SORTABLE', [
    ['a', hash({ brand: 'Acme', tags: 'Red, big', price: '30', name: 'anvil', note: 'heavy' })],
    ['b', hash({ brand: 'Bolt', tags: 'red,red', price: '10.50', name: 'Bell' })],
    ['c', hash({ brand: 'Acme', price: '20', name: 'cart' })],
    ['d', hash({ price: '40', name: 'Drum' })],
    ['e', hash({ brand: 'Bolt', tags: 'É', name: 'easel' })],
  ]);

describe('FT.AGGREGATE', () => {
  it.each([
    ['* LOAD 1 @__key LIMIT 1 2', [5, '__key b', '__key c']],
    ['* SCORER TFIDF LIMIT 0 0', [5]],
    ['@price:[0 25]', [2, '', '']],
    ['@brand:{acme} LOAD 4 note AS n @price', [2, 'n heavy price 30', 'price 20']],
    ['@price:[20 20] LOAD * APPLY upper(@name) AS name', [1, 'name CART brand Acme price 20']],
    ['@name:anvil LOAD 6 @price AS note @note AS was', [1, 'note 30 was heavy']],
    ['* LOAD * FILTER exists(@note) GROUPBY 1 @note', [1, 'note heavy']],
    [
      '* GROUPBY 1 @brand REDUCE SUM 1 @price',
      [
        3,
        ...['Acme 50', 'Bolt 10.5', 'null 40'].map(
          (row) => `brand ${row.replace(' ', ' __generated_aliassumprice ')}`,
        ),
      ],
    ],
    ['@brand:{none} GROUPBY 0 REDUCE COUNT 0', [0]],
    ['@name:easel GROUPBY 0 REDUCE AVG 1 @price AS a REDUCE MIN 1 @price AS m', [1, 'a nan m inf']],
    [
      '@tags:{red} APPLY split(lower(@tags)) AS tag GROUPBY 2 @tag @brand REDUCE COUNT 0 AS n',
      [3, 'tag big brand Acme n 1', 'tag red brand Acme n 1', 'tag red brand Bolt n 1'],
    ],
    [
      '* GROUPBY 1 @brand REDUCE COUNT 0 AS n GROUPBY 1 @n REDUCE TOLIST 1 @brand AS all',
      [2, 'n 1 all []', 'n 2 all [Acme Bolt]'],
    ],
    ['* GROUPBY 1 @brand REDUCE COUNT 0 AS n FILTER @n>1 LIMIT 1 5', [2, 'brand Bolt n 2']],
    ['* SORTBY 2 @price DESC', [5, 'price 40', 'price 30', 'price 20', 'price 10.5', '']],
    ['* SORTBY 1 @name MAX 3', [5, 'name anvil', 'name Bell', 'name cart']],
    [
      '* SORTBY 6 @brand DESC @price ASC MAX 3',
      [5, 'brand Bolt price 10.5', 'brand Bolt', 'brand Acme price 20'],
    ],
    ['* LIMIT 1 1 SORTBY 1 @price', [5, 'price 20']],
    ['* SORTBY 1 @price MAX 1 APPLY 2*@price AS p LIMIT 1 1', [5, 'price 20 p 40']],
    ["* SORTBY 1 @price FILTER 'exists(@price) && @price > 20' LIMIT 0 1", [2, 'price 30']],
    ['* SORTBY 1 @price MAX 3 FILTER @price>15 LIMIT 1 5', [2, 'price 30']],
    [
      '* SORTBY 2 @name DESC GROUPBY 1 @brand REDUCE FIRST_VALUE 1 @name AS last LIMIT 0 2',
      [3, 'brand Acme last cart', 'brand Bolt last easel'],
    ],
    ['@brand:{$b} FILTER @name==$n PARAMS 4 b acme n cart DIALECT 2', [1, 'name cart']],
  ])('answers %s', async (line, expected) => {
    expect(await aggregate(shop(), line)).toEqual(expected);
  });

  it.each([
    ['* GROUPBY 1 @note', 'Property `note` not loaded nor in schema'],
    ['* GROUPBY 1 @brand SORTBY 1 @price', 'Property `price` not loaded nor in pipeline'],
    ['* GROUPBY 1 @brand LOAD 1 @price', 'LOAD cannot be applied after GROUPBY'],
    ['* GROUPBY 1 @brand REDUCE COUNT 0 AS brand', 'specified more than once'],
    ['* GROUPBY 2 @brand', 'Bad arguments for GROUPBY'],
    ['* GROUPBY 0 REDUCE SUM 0', 'Bad arguments for SUM'],
    ['* GROUPBY 0 REDUCE COUNT 1 @price', 'Unknown argument `@price`'],
    ['* GROUPBY 0 REDUCE MEDIAN 1 @price', 'No such reducer: MEDIAN'],
    ['* GROUPBY 0 REDUCE COLLECT 2 FIELDS *', 'COLLECT is not supported'],
    ['* GROUPBY 0 REDUCE QUANTILE 2 @price 50', 'between 0.0 and 1.0'],
    ['* GROUPBY 0 REDUCE RANDOM_SAMPLE 2 @price 1001', '1000 values in a sample'],
    ['* APPLY @price+1 AS next', 'consider using EXISTS if applicable for price'],
    ['* SCORER TFIDF ADDSCORES', 'SCORER TFIDF is not supported'],
    ['* LIMIT -1 1', 'Bad arguments for LIMIT'],
    ['* WITHCURSOR COUNT 0', 'Bad arguments for COUNT'],
    ['* NOCONTENT', 'Unknown argument `NOCONTENT` at position 1'],
  ])('refuses %s', async (line, message) => {
    await expect(aggregate(shop(), line)).rejects.toThrow(message);
  });

  it('has the shape of FT.SEARCH in RESP3', async () => {
    const reply = await replyTo(shop(), argsOf('* SORTBY 1 @price MAX 1'));
    const results = [['extra_attributes', ['price', '10.5'], 'values', []]];
    // biome-ignore format: one entry per line
    expect(plain(inProtocol(reply, 3))).toEqual([
      'attributes', [],
      'format', 'STRING',
      'results', results,
      'total_results', 5,
      'warning', [],
    ]);
  });

  it('groups JSON by each element of an array, and loads a path as RETURN does', async () => {
    const shards = shardsOf('ON JSON SCHEMA $.tags AS tags TAG $.n AS n NUMERIC', [
      ['a', json({ tags: ['x', 'y', 'x'], n: 1, rank: 10, is: true })],
      ['b', json({ tags: 'y', n: 2, rank: 9 })],
      ['c', json({ tags: [], n: 4, rank: 100 })],
    ]);
    const sums = [3, 'tags x s 1', 'tags y s 3', 'tags null s 4'];
    expect(await aggregate(shards, '* GROUPBY 1 @tags REDUCE SUM 1 @n AS s')).toEqual(sums);
    expect(reads(shards)).toBe(0);
    expect(await aggregate(shards, '* FILTER 1 GROUPBY 1 @tags REDUCE SUM 1 @n AS s')).toEqual(
      sums,
    );
    expect(await aggregate(shards, '* LOAD 5 @tags $.is $.rank AS r SORTBY 1 @r MAX 2')).toEqual([
      3,
      'tags y r 9',
      'tags ["x","y","x"] $.is 1 r 10',
    ]);
    expect(await aggregate(shards, '@n:[2 2] LOAD *')).toEqual([
      1,
      '$ {"tags":"y","n":2,"rank":9}',
    ]);
  });

  describe('on JSON arrays and booleans', () => {
    const shards = shardsOf(
      'ON JSON SCHEMA $.on AS on TAG $.tags AS tags TAG $.v[*].p AS p NUMERIC',
      [
        ['a', json({ on: true, tags: ['x', 'y'], v: [{ p: 9 }, { p: 1 }] })],
        ['b', json({ on: false, tags: 'y', v: [{ p: 5 }] })],
        ['c', json({ on: false, tags: [], v: [] })],
      ],
      2,
    );

    it.each([
      ['@on=="true"', 'a'],
      ['@on==1', 'a'],
      ['"false"==@on', 'b c'],
      ['@on', 'a'],
      ['@tags=="y"', 'a b'],
      ['@tags!="x"', 'b c'],
      ['@p<2', 'a'],
      ['@p>4', 'a b'],
      ['exists(@p)&&@p*2==2', 'a'],
      ['startswith(@tags,"y")', 'a b'],
      ['startswith(@tags,"z")||upper(@tags)=="X"', 'a'],
    ])('filters by %s', async (expression, keys) => {
      const line = `* FILTER ${expression} GROUPBY 0 REDUCE TOLIST 1 @__key AS keys`;
      expect(await aggregate(shards, line)).toEqual([1, `keys [${keys}]`]);
    });

    it.each([
      ['LOAD 2 @tags @p', [3, 'tags ["x","y"] p [9,1]', 'tags y p 5', 'tags []']],
      ['LOAD 3 $.v[*] AS v', [3, 'v [{"p":9},{"p":1}]', 'v {"p":5}', '']],
      ['SORTBY 2 @p DESC', [3, 'p [9,1]', 'p 5', '']],
      ['SORTBY 2 @tags DESC', [3, 'tags y', 'tags ["x","y"]', 'tags []']],
      ['FILTER @p>0 APPLY @p*@p AS q', [2, 'p [9,1] q [81 1]', 'p 5 q 25']],
      ['FILTER @p>0 APPLY floor(@p/4) AS q GROUPBY 1 @q', [3, 'q 0', 'q 1', 'q 2']],
    ])('loses no value in %s', async (steps, rows) => {
      expect(await aggregate(shards, `* ${steps}`)).toEqual(rows);
    });

    it('reduces and groups by every number', async () => {
      const calls = ['MIN', 'MAX', 'SUM', 'AVG'].map((name) => `REDUCE ${name} 1 @p AS ${name}`);
      const line = `* GROUPBY 0 ${calls.join(' ')} REDUCE COUNT 0 AS rows`;
      expect(await aggregate(shards, line)).toEqual([1, 'MIN 1 MAX 9 SUM 15 AVG 5 rows 3']);
      expect(await aggregate(shards, '* GROUPBY 1 @p')).toEqual([4, 'p 1', 'p 5', 'p 9', 'p null']);
    });
  });

  it('keeps every digit of a stored number', async () => {
    const ids = [
      '9007199254740993',
      '9007199254740992',
      '18446744073709551615',
      '1700000000.123456',
    ];
    const shards = shardsOf(
      'SCHEMA id NUMERIC',
      ids.map((id) => [id, hash({ id })]),
      2,
    );
    expect(await aggregate(shards, '* GROUPBY 1 @id')).toEqual([
      4,
      ...[3, 1, 0, 2].map((i) => `id ${ids[i]}`),
    ]);
    expect(await aggregate(shards, `* FILTER @id==${ids[0]}`)).toEqual([1, `id ${ids[0]}`]);
    const extremes = '* GROUPBY 0 REDUCE MIN 1 @id AS min REDUCE MAX 1 @id AS max';
    expect(await aggregate(shards, extremes)).toEqual([1, `min ${ids[3]} max ${ids[2]}`]);
  });

  it('sums without losing small numbers among large ones', async () => {
    const documents = ['1e20', '0.1', '-1e20', '0.2'].map(
      (n, i) => [`k${i}`, hash({ n })] as const,
    );
    for (const count of [1, 2, 3]) {
      const shards = shardsOf('SCHEMA n NUMERIC', documents, count);
      expect(await aggregate(shards, '* GROUPBY 0 REDUCE SUM 1 @n AS s')).toEqual([1, 's 0.3']);
    }
  });

  it('agrees with a full scan, however the documents are divided', async () => {
    for (let seed = 0; seed < 60; seed++) {
      const rng = new Rng(seed);
      const index: Index = { on: rng.pick(['HASH', 'JSON'] as const), prefixes: ['k'] };
      const documents = Array.from({ length: rng.below(30) }, (_, i) => ({
        key: `k${10 + i}`,
        fields: Object.fromEntries(randomFields(rng)),
      }));
      const contents = documents.map(({ key, fields }) => {
        const { tags, vector } = fields as { tags?: string[]; vector?: number[] };
        const strings = Object.entries(fields).map(([name, value]) => [name, String(value)]);
        const packed = {
          ...Object.fromEntries(strings),
          ...(vector && { vector: encodeVector(vector) }),
        };
        return [key, index.on === 'JSON' ? json({ ...fields, tags }) : hash(packed)] as const;
      });
      const shards = shardsOf(
        createCommand('i', index).slice(2).join(' '),
        contents,
        1 + rng.below(4),
      );
      const entries = documents.map(({ key, fields }) => ({
        ...fields,
        text: fields.text === undefined ? undefined : utf8(fields.text as string),
        key,
        content: '',
      }));
      for (let i = 0; i < 12; i++) {
        const { command, args, reply } = randomAggregation(rng, i);
        const actual =
          command === 'FT.TAGVALS'
            ? await tagValues(shards, 'tags')
            : plain(inProtocol(await replyTo(shards, args), 2));
        const expected = reply(entries, index, entries);
        if (!agrees(expected, actual))
          expect(actual, `seed ${seed}: ${args.join(' ')}`).toEqual(expected);
      }
    }
  });
});

describe('a large aggregation', () => {
  const SIZE = 6000;
  const documents = Array.from({ length: SIZE }, (_, i) => {
    const fields = { kind: `k${i % 3}`, n: `${(i * 7) % SIZE}`, note: `note ${i}` };
    return [`key${String(i).padStart(4, '0')}`, hash(fields)] as const;
  });
  const shards = shardsOf('SCHEMA kind TAG n NUMERIC', documents);

  it('reads no document for a facet, and only the first ones for a sort', async () => {
    const before = reads(shards);
    const facet = '@n:[0 2999] GROUPBY 1 @kind REDUCE COUNT 0 AS c REDUCE SUM 1 @n AS s LIMIT 0 1';
    expect(await aggregate(shards, facet)).toEqual([3, 'kind k0 c 1000 s 1498500']);
    expect(reads(shards)).toBe(before);
    const top = await aggregate(shards, '* LOAD 1 note SORTBY 1 @n MAX 2');
    expect(top).toEqual([SIZE, 'note note 0 n 0', 'note note 5143 n 1']);
    expect(reads(shards) - before).toBe(2 * shards.length);
  });

  it('sends a state for each group, and not its rows', async () => {
    const plan = parse(shards, argsOf('* GROUPBY 1 @kind REDUCE AVG 1 @n REDUCE STDDEV 1 @n'));
    const parts = await partsOf(shards, plan, { seed: 0, page: null });
    expect(Buffer.concat(parts.flatMap(({ chunks }) => chunks)).length).toBeLessThan(500);
  });

  it('returns ten rows of a sort without a limit, but groups all of them', async () => {
    expect(await aggregate(shards, '* SORTBY 1 @n')).toHaveLength(1 + 10);
    const counted = await aggregate(shards, '* SORTBY 1 @n GROUPBY 0 REDUCE COUNT 0 AS c');
    expect(counted).toEqual([1, `c ${SIZE}`]);
  });

  it('has exact quantiles, and estimates distinct values within 3%', async () => {
    const quantiles = [0, 0.07, 0.5, 1].map((q) => `REDUCE QUANTILE 2 @n ${q} AS ${q}`).join(' ');
    expect(await aggregate(shards, `* GROUPBY 0 ${quantiles}`)).toEqual([
      1,
      '0 0 0.07 419 0.5 2999 1 5999',
    ]);
    for (const max of [2400, SIZE]) {
      const [, row] = await aggregate(
        shards,
        `@n:[0 (${max}] GROUPBY 0 REDUCE COUNT_DISTINCTISH 1 @n AS d`,
      );
      expect(Math.abs(Number(String(row).slice(2)) / max - 1)).toBeLessThan(0.03);
    }
  });

  it('samples all shards evenly, and differently for each seed', async () => {
    const sample = async (seed: number) =>
      String((await aggregate(shards, '* GROUPBY 0 REDUCE RANDOM_SAMPLE 2 @kind 900', seed))[1]);
    const kinds = await sample(1);
    expect(kinds.match(/k\d/g)).toHaveLength(900);
    for (const kind of [/k0/g, /k1/g, /k2/g])
      expect(kinds.match(kind)!.length).toBeGreaterThan(250);
    expect(await sample(2)).not.toBe(kinds);
  });

  it.each([
    ['* LOAD 1 note', 700, 1e9],
    ['* LOAD 1 note FILTER contains(@note,"7") LIMIT 150 900', 100, 1e9],
    ['* LOAD 1 note SORTBY 2 @kind DESC LIMIT 1990 2000 APPLY @n+1 AS m', 1e9, 60_000],
  ])('yields the same rows in pages: %s', async (line, maxRows, maxBytes) => {
    const plan = parse(shards, argsOf(line));
    expect(isPageable(plan)).toBe(true);
    const pages = [];
    for (let position: PagePosition | null = { after: null, rows: 0 }; position !== null;) {
      const page = { after: position.after, maxRows, maxBytes };
      const parts = await partsOf(shards, plan, { seed: 0, page });
      const merged: ReturnType<typeof mergePage> = mergePage(plan, parts, position, UNLIMITED);
      const { rows, next } = runToEnd(merged);
      pages.push([...fieldsOfRows(plan.outputs, rows)]);
      position = next;
    }
    expect(pages.length).toBeGreaterThan(2);
    expect(pages.flat()).toEqual(
      (plain(inProtocol(await replyTo(shards, argsOf(line)), 2)) as Plain[]).slice(1),
    );
  });

  it('is refused once it needs too much memory, or too much work for one row', async () => {
    const one = shardsOf(
      'SCHEMA t TAG',
      [['a', hash({ list: 'x,'.repeat(300), big: 'x'.repeat(1e6) })]],
      1,
    );
    await expect(aggregate(one, `*${' FILTER 1'.repeat(257)}`)).rejects.toThrow('256 clauses');
    const copies = Array.from({ length: 40 }, (_, i) => `big AS b${i}`).join(' ');
    await expect(aggregate(one, `* LOAD 120 ${copies}`)).rejects.toThrow('out of memory');
    await expect(aggregate(one, `* LOAD 1 big${' FILTER strlen(@big)'.repeat(9)}`)).rejects.toThrow(
      'for one row',
    );
    const list = `split("${Array.from({ length: 300 }, (_, i) => i)}")`;
    const product = `* APPLY ${list} AS a APPLY @a AS b GROUPBY 2 @a @b`;
    await expect(aggregate(one, product)).rejects.toThrow('65536 groups');
    const wide = `* APPLY format("%s${'x'.repeat(10_000)}",@n) AS wide GROUPBY 1 @wide`;
    await expect(aggregate(shards, wide)).rejects.toThrow('groups of one shard exceed the limit');
  });
});

describe('FT.TAGVALS', () => {
  it('lists the tags of all shards as they are indexed', async () => {
    expect(await tagValues(shop(), 'tags')).toEqual(['big', 'red', utf8('é')]);
  });

  it('refuses other fields', async () => {
    await expect(tagValues(shop(), 'price')).rejects.toThrow('Not a tag field');
    await expect(tagValues(shop(), 'note')).rejects.toThrow('No such field');
  });
});
