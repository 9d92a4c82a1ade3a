/** What queries and indexed writes cost, in CPU time of all three nodes, next to a GET and an unindexed write. */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { createPrng } from '../../../src/common/prng.js';
import { TempCluster } from '../../lib/cluster.js';
import { cpuTimeMs, timeMs, waitUntilIdle } from '../../lib/process.js';
import { runStreams } from '../cold/clients.js';
import { type CommandArgs, connectPool, type RespClient } from '../resp-client.js';
import type { BenchContext, Sample, Scenario } from '../scenario.js';
import {
  BROAD_QUERIES,
  createIndex,
  customerQuery,
  order,
  regionQuery,
  sendAll,
  setOrder,
  waitForIndex,
} from './orders.js';

const TIMEOUT_MS = 60_000;
const DIMENSIONS = 1536;
const STRING_KEYS = 10_000;
/** Longer than the age at which changes are flushed, and then indexed. */
const FLUSH_MS = 1200;

/** The CPU time of the processes' main threads, in milliseconds. */
const eventLoopMs = (pids: readonly number[]): number =>
  pids.reduce(
    (sum, pid) => sum + Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, 'utf8'), 10) / 1e6,
    0,
  );

function randomVector(seed: number): Buffer {
  const random = createPrng(seed);
  return Buffer.from(
    Float32Array.from({ length: DIMENSIONS }, () => random.below(2000) / 1000 - 1).buffer,
  );
}

class SearchBench {
  readonly #context: BenchContext;
  readonly #count: number;
  readonly #pids: readonly number[];
  readonly #address: string;
  readonly #pool: readonly RespClient[];
  readonly #connection: RespClient;

  constructor(
    context: BenchContext,
    pids: readonly number[],
    address: string,
    pool: readonly RespClient[],
  ) {
    this.#context = context;
    this.#count = context.keys ?? (context.quick ? 2000 : 100_000);
    this.#pids = pids;
    this.#address = address;
    this.#pool = pool;
    this.#connection = pool[0]!;
  }

  async load(): Promise<void> {
    await sendAll(this.#pool, 1, () => createIndex('orders', 'order:'));
    await sendAll(this.#pool, this.#count, setOrder('order:', this.#count));
    await sendAll(this.#pool, STRING_KEYS, (i) => ['SET', `string:${i}`, order(i, this.#count)]);
    await waitForIndex(this.#connection, 'orders');
    await this.#settle();
  }

  /** One client that waits for each reply. */
  async *queries(shards: string): AsyncGenerator<Sample> {
    const count = this.#count;
    const cases = [
      ['sorted query, 10 matches', 3000, (i: number) => customerQuery(i, count)],
      ['sorted query, 1,000 matches', 300, (i: number) => regionQuery(i, count)],
      ...Object.entries(BROAD_QUERIES).map(([name, query]) => [name, 10, () => query] as const),
    ] as const;
    for (const [name, repetitions, command] of cases) {
      const workload = `${name}, ${shards}`;
      if (!this.#context.cases.test(workload)) continue;
      const get = await this.#measureReads(10_000, (i) => [
        'GET',
        `string:${(i * 7919) % STRING_KEYS}`,
      ]);
      const query = await this.#measureReads(repetitions, command);
      yield {
        workload,
        metrics: { ...query, 'GET CPU ms': get['CPU ms'], GETs: query['CPU ms'] / get['CPU ms'] },
      };
    }
  }

  /** Includes the flushes and the indexing that follow the replies. */
  async *writes(): AsyncGenerator<Sample> {
    const cases = [
      ['indexed write', 'five', []],
      ['indexed write with 120 words of text', 'text', ['$.note AS note TEXT']],
    ] as const;
    for (const [workload, name, fields] of cases) {
      if (!this.#context.cases.test(workload)) continue;
      await sendAll(this.#pool, 1, () => createIndex(name, `${name}:`, ...fields));
      const plain = await this.#measureWrites(`plain-${name}:`);
      const indexed = await this.#measureWrites(`${name}:`);
      yield {
        workload,
        metrics: {
          ...indexed,
          'event loop ÷ unindexed': indexed['event loop µs'] / plain['event loop µs'],
        },
      };
    }
  }

  async *queriesUnderWrites(): AsyncGenerator<Sample> {
    const workload = 'sorted query, 10 matches, during 1,000 updates per second';
    if (!this.#context.cases.test(workload)) return;
    const { scope, quick } = this.#context;
    let [queries, updates] = [0, 0];
    const update = (): CommandArgs => [
      'JSON.SET',
      `order:${(++updates * 7919) % this.#count}`,
      '$.total',
      updates,
    ];
    const [metrics] = await runStreams(
      { scope, address: this.#address, durationMs: quick ? 500 : 10_000 },
      { connections: 16, callers: 16 },
      [
        { nextCommand: () => customerQuery(queries++, this.#count), arrivalsPerSecond: 100 },
        { nextCommand: update, arrivalsPerSecond: 1000 },
      ],
    );
    yield { workload, metrics: metrics! };
  }

  async *nearestNeighbors(): AsyncGenerator<Sample> {
    const workload = `KNN among 10,000 vectors of ${DIMENSIONS} dimensions`;
    if (!this.#context.cases.test(workload)) return;
    const field = `v VECTOR HNSW 6 TYPE FLOAT32 DIM ${DIMENSIONS} DISTANCE_METRIC COSINE`;
    await sendAll(this.#pool, 1, () =>
      `FT.CREATE vectors PREFIX 1 vector: SCHEMA ${field}`.split(' '),
    );
    const count = this.#context.quick ? 100 : 10_000;
    await sendAll(this.#pool, count, (i) => ['HSET', `vector:${i}`, 'v', randomVector(i)], 20);
    await this.#settle();
    const query = (i: number): CommandArgs => [
      ...[
        'FT.SEARCH',
        'vectors',
        '*=>[KNN 10 @v $q]',
        'PARAMS',
        2,
        'q',
        randomVector(-i),
        'DIALECT',
        2,
      ],
    ];
    yield { workload, metrics: await this.#measureReads(20, query) };
  }

  async #settle(): Promise<void> {
    await sleep(FLUSH_MS);
    await waitUntilIdle(this.#pids, 300);
  }

  async #measureReads(repetitions: number, command: (i: number) => CommandArgs) {
    const count = this.#context.quick ? 2 : repetitions;
    const run = () => sendAll([this.#connection], count, command, 1);
    await run();
    const before = cpuTimeMs(this.#pids);
    const ms = (await timeMs(run)) / count;
    return { ms, 'CPU ms': (cpuTimeMs(this.#pids) - before) / count };
  }

  /** Many clients, each of which waits for its reply. */
  async #measureWrites(prefix: string) {
    const count = this.#count / 4;
    const write = (name: string) =>
      sendAll(this.#pool, count, setOrder(prefix + name, this.#count), 1);
    await write('warm-up:');
    await this.#settle();
    const [loopBefore, before] = [eventLoopMs(this.#pids), cpuTimeMs(this.#pids)];
    const ms = await timeMs(() => write(''));
    await this.#settle();
    return {
      'ops/s': (1000 * count) / ms,
      'event loop µs': (1000 * (eventLoopMs(this.#pids) - loopBefore)) / count,
      'CPU µs': (1000 * (cpuTimeMs(this.#pids) - before)) / count,
    };
  }
}

async function start(context: BenchContext, shards: number): Promise<SearchBench> {
  const { scope, root } = context;
  const cluster = await TempCluster.start(scope, { root, args: ['--shards', String(shards)] });
  await cluster.waitForBalancedLeaders();
  const [nodes, status] = await Promise.all([cluster.runningNodes(), cluster.status()]);
  const address = nodes.find(({ id }) => id === status.shards[0]!.leader)!.addresses.redis!;
  const pool = await connectPool(scope, address, 32, TIMEOUT_MS);
  const bench = new SearchBench(
    context,
    nodes.map(({ pid }) => pid),
    address,
    pool,
  );
  await bench.load();
  return bench;
}

export const SEARCH_SCENARIO: Scenario = {
  name: 'search',
  description: 'queries and indexed writes on 100,000 JSON documents, and a vector search',
  async *run(context) {
    const one = await start(context, 1);
    yield* one.queries('1 shard');
    yield* one.queriesUnderWrites();
    yield* one.writes();
    yield* one.nearestNeighbors();
    if (context.cases.test('sorted query, 10 matches, 8 shards'))
      yield* (await start(context, 8)).queries('8 shards');
  },
};
