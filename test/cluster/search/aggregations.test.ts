/** Cursors on two nodes, over two shards in memory. */

import { describe, expect, it } from 'vitest';
import { LINEARIZABLE } from '../../../src/api/request.js';
import { type Messenger, valueCodec } from '../../../src/cluster/peers/messenger.js';
import { Aggregations } from '../../../src/cluster/search/aggregations.js';
import type { IndexReader, ReadSettings } from '../../../src/cluster/search/index-reader.js';
import { SearchLimits } from '../../../src/cluster/search/search-limits.js';
import { RkvError } from '../../../src/common/errors.js';
import { runToEnd } from '../../../src/common/steps.js';
import type { MonoMs } from '../../../src/common/time.js';
import type { OperationOf } from '../../../src/kv/operation.js';
import {
  parseAggregation,
  parseCursorCommand,
} from '../../../src/kv/search/aggregate/aggregate-args.js';
import { executeAggregation } from '../../../src/kv/search/aggregate/collectors.js';
import { createDefinition, schemaOf } from '../../../src/kv/search/language/definition.js';
import { parseSearch } from '../../../src/kv/search/language/search-args.js';
import { readStatistics } from '../../../src/kv/search/query/collect.js';
import { MemoryBudget } from '../../../src/memory/budget.js';
import { nodeId } from '../../../src/shard/ids.js';
import { hash, MemoryIndex } from '../../kv/search/memory-index.js';
import { plain } from '../../kv/support/memory-keyspace.js';
import { manualClock } from '../../support/manual-clock.js';

const argsOf = (line: string) => line.split(' ').map((arg) => Buffer.from(arg));
const INDEX = createDefinition('i', argsOf('SCHEMA n NUMERIC text TEXT'), '');
const TARGET = { index: INDEX, catalogRevision: 1 };
const MIB = 1024 * 1024;

function setup({ size = 10, padding = '', memory = new MemoryBudget() } = {}) {
  const clock = manualClock(0, setImmediate);
  const schema = schemaOf(INDEX);
  const shards = [0, 1].map((shard) => {
    const numbers = Array.from({ length: size }, (_, n) => n).filter((n) => n % 2 === shard);
    return new MemoryIndex(
      schema,
      numbers.map((n) => [
        `k${1000 + n}`,
        hash({ n: `${n}`, padding, text: `wool${' yarn'.repeat(n % 10)}` }),
      ]),
    );
  });
  const state = {
    failure: null as RkvError | 'resharded' | null,
    losesResponses: false,
    firstBuckets: [0, 128],
  };
  async function readAll(
    operation: (buckets: null) => OperationOf<'aggregate' | 'index-statistics'>,
  ) {
    if (state.failure instanceof RkvError) throw state.failure;
    const work = operation(null);
    const part = (shard: MemoryIndex): Promise<unknown> =>
      work.kind === 'aggregate'
        ? executeAggregation(
            shard,
            schema,
            parseAggregation(schema, work.args),
            work,
            work.statistics,
          )
        : readStatistics(shard, schema, parseSearch(schema, work.args));
    return state.failure ?? Promise.all(shards.map(part));
  }
  const handlers = new Map<string, (request: unknown) => unknown>();
  const codec = valueCodec<unknown>();
  const overWire = (value: unknown) => codec.decode(codec.encode(value));
  let serial = 0;
  const nodes = [1, 2].map((id) => {
    const define = (name: string, _: unknown, handler: (request: unknown) => unknown) => {
      handlers.set(`${id} ${name}`, handler);
      return async (to: number, request: unknown) => {
        const response = await handlers.get(`${to} ${name}`)?.(overWire(request));
        return state.losesResponses || response === undefined ? undefined : overWire(response);
      };
    };
    return new Aggregations({
      routing: { clock, firstBuckets: () => state.firstBuckets },
      reader: { readAll } as unknown as IndexReader,
      limits: new SearchLimits(clock, memory),
      messenger: { node: nodeId(id), define: define as Messenger['define'] },
      scheduler: { runTimed: async (work) => work(), runSteps: async (steps) => runToEnd(steps) },
      memory,
      random: () => serial++,
    });
  });
  const settings = (fields: Partial<ReadSettings>): ReadSettings => ({
    read: LINEARIZABLE,
    deadline: (clock.monotonic() + 1000) as MonoMs,
    ...fields,
  });
  /** Returns the first value of each row, and the cursor. */
  const summary = (reply: Parameters<typeof plain>[0]) => {
    if (typeof reply === 'string') return { values: reply, id: 0 };
    const [[[, ...rows]], id] = plain(reply) as [[[number, ...string[][]]], number];
    return { values: rows.map((row) => row[1]).join(' '), id };
  };
  const open = async (line: string, fields: Partial<ReadSettings> = {}) =>
    summary(await nodes[0]!.aggregate(TARGET, schema, argsOf(line), 1)(settings(fields)));
  const cursor = async (
    line: string,
    { node = 0, indexIds = [INDEX.id], ...fields }: CursorOptions = {},
  ) =>
    summary(
      await nodes[node]!.cursor(parseCursorCommand(argsOf(line)), indexIds, 1, settings(fields)),
    );
  return { clock, memory, shards, state, open, cursor };
}

type CursorOptions = Partial<ReadSettings> & { node?: number; indexIds?: number[] };

const BY_KEY = '* LOAD 1 @n WITHCURSOR COUNT 2';

describe('a cursor', () => {
  it.each([BY_KEY, '* SORTBY 1 @n WITHCURSOR COUNT 2', '* GROUPBY 1 @n WITHCURSOR COUNT 2'])(
    'returns each row once through any node, and then frees its memory: %s',
    async (line) => {
      const { open, cursor, memory } = setup();
      const { values, id } = await open(line);
      expect(values).toBe('0 1');
      expect(memory.usage().searches).toBeGreaterThan(0);
      expect(await cursor(`READ i ${id} COUNT 5`, { node: 1 })).toEqual({
        values: '2 3 4 5 6',
        id,
      });
      expect(await cursor(`READ i ${id} MAXIDLE 9`)).toEqual({ values: '7 8', id });
      expect(await cursor(`READ i ${id}`, { node: 1 })).toEqual({ values: '9', id: 0 });
      await expect(cursor(`READ i ${id}`, { node: 1 })).rejects.toThrow('Cursor not found');
      expect(memory.usage().searches).toBe(0);
    },
  );

  it('continues after a row that fills a reply by itself', async () => {
    const { open, cursor } = setup({ size: 3, padding: 'x'.repeat(4.5 * MIB) });
    const { id } = await open('* LOAD 2 @n padding WITHCURSOR COUNT 1');
    for (const expected of ['1', '2']) expect((await cursor(`READ i ${id}`)).values).toBe(expected);
    expect(await cursor(`READ i ${id}`)).toEqual({ values: '', id: 0 });
  });

  it('keeps its order by score while other documents are written', async () => {
    const { open, cursor, shards, state } = setup({ size: 12 });
    // A single shard would otherwise use its own statistics.
    state.firstBuckets = [0];
    const line = 'wool ADDSCORES SORTBY 2 @__score DESC WITHCURSOR COUNT';
    const all = (await open(`${line} 99`)).values;
    expect(all.split(' ')).toHaveLength(12);
    const { values, id } = await open(`${line} 2`);
    shards.push(new MemoryIndex(schemaOf(INDEX), [['other', hash({ text: 'zebra' })]]));
    expect(`${values} ${(await cursor(`READ i ${id} COUNT 99`)).values}`).toBe(all);
  });

  it('belongs to one user and one index', async () => {
    const { open, cursor } = setup();
    const { id } = await open(BY_KEY, { user: 'ann' });
    for (const node of [0, 1]) {
      for (const other of [{ user: 'bob' }, {}, { user: 'ann', indexIds: [INDEX.id + 1] }]) {
        await expect(cursor(`READ i ${id}`, { node, ...other })).rejects.toThrow(
          'Cursor not found',
        );
        await expect(cursor(`DEL i ${id}`, { node, ...other })).rejects.toThrow('does not exist');
      }
    }
    expect((await cursor(`DEL i ${id}`, { node: 1, user: 'ann' })).values).toBe('OK');
    await expect(cursor(`READ i ${id}`, { user: 'ann' })).rejects.toThrow('Cursor not found');
  });

  it('closes when it has been idle for MAXIDLE, and after five minutes at most', async () => {
    const { open, cursor, clock, memory } = setup();
    const { id } = await open(`${BY_KEY} MAXIDLE 100.0`);
    await open(`${BY_KEY} MAXIDLE 999999999`);
    for (const expected of ['2 3', '4 5']) {
      clock.advance(99);
      expect((await cursor(`READ i ${id}`)).values).toBe(expected);
    }
    clock.advance(100);
    await expect(cursor(`READ i ${id}`)).rejects.toThrow('Cursor not found');
    clock.advance(300_000);
    expect(memory.usage().searches).toBe(0);
  });

  it('keeps its place if a shard fails, and is not left open if its first read does', async () => {
    const { open, cursor, state, memory } = setup();
    const { id } = await open(BY_KEY);
    const held = memory.usage().searches;
    state.failure = new RkvError('NO_LEADER', 'no leader');
    await expect(cursor(`READ i ${id} COUNT 6`, { node: 1 })).rejects.toMatchObject({
      code: 'NO_LEADER',
    });
    await expect(open(BY_KEY)).rejects.toThrow('no leader');
    state.failure = 'resharded';
    expect((await cursor(`READ i ${id} COUNT 6`)).values).toBe('resharded');
    expect((await open(BY_KEY)).values).toBe('resharded');
    expect(memory.usage().searches).toBe(held);
    state.failure = null;
    expect((await cursor(`READ i ${id} COUNT 6`)).values).toBe('2 3 4 5 6 7');
  });

  it('ends instead of skipping the rows of a read that did not reach the client', async () => {
    const { open, cursor, state } = setup();
    const [first, second] = [await open(BY_KEY), await open(BY_KEY)];
    const authority = {
      recheck: () => new RkvError('NOT_READY', 'changed'),
    } as ReadSettings['authority'];
    await expect(cursor(`READ i ${first.id}`, { authority })).rejects.toThrow('has lost rows');
    state.losesResponses = true;
    await expect(cursor(`READ i ${second.id}`, { node: 1 })).rejects.toThrow('has lost rows');
    for (const { id } of [first, second])
      await expect(cursor(`READ i ${id}`)).rejects.toThrow('Cursor not found');
  });

  it('serves one read at a time, and can be deleted during one', async () => {
    const { open, cursor, memory } = setup();
    const { id } = await open(BY_KEY);
    const lines = [`READ i ${id} COUNT 9`, `READ i ${id}`, `DEL i ${id}`];
    const results = lines.map((line) => cursor(line).then(({ values }) => values, String));
    expect(await Promise.all(results)).toEqual([
      expect.stringContaining('Cursor not found'),
      expect.stringContaining('another request is reading'),
      'OK',
    ]);
    expect(memory.usage().searches).toBe(0);
  });

  it('is refused beyond the number or the memory of one user, while others go on', async () => {
    const counted = setup();
    for (let i = 0; i < 128; i++) await counted.open(BY_KEY);
    await expect(counted.open(BY_KEY)).rejects.toThrow('Too many cursors');
    expect((await counted.open(BY_KEY, { user: 'bob' })).values).toBe('0 1');

    // The quota is 8 MiB.
    const { open } = setup({ padding: 'x'.repeat(0.3 * MIB), memory: new MemoryBudget(64 * MIB) });
    const large = '* LOAD 1 padding GROUPBY 2 @n @padding WITHCURSOR COUNT 1';
    for (let i = 0; i < 2; i++) await open(large);
    await expect(open(large)).rejects.toThrow('the cursors of one user exceed the limit of 8 MiB');
    expect((await open(large, { user: 'bob' })).values).toBe('0');
  });

  it('reads more than fits in a reply or in the memory of a query', async () => {
    const { open, cursor, memory } = setup({ size: 400, padding: 'x'.repeat(0.2 * MIB) });
    await expect(open('* LOAD 2 @n padding')).rejects.toThrow('out of memory');
    let { values, id } = await open('* LOAD 2 @n padding WITHCURSOR');
    const batches = [values];
    for (; id !== 0; batches.push(values)) {
      expect(memory.usage().searches).toBeLessThan(16 * MIB);
      ({ values, id } = await cursor(`READ i ${id}`));
    }
    expect(batches.join(' ').trim()).toBe(Array.from({ length: 400 }, (_, n) => n).join(' '));
  });
});
