/** Throughput of collections with a million elements. */
import assert from 'node:assert/strict';
import { randomBytes, randomInt } from 'node:crypto';
import { TempCluster } from '../lib/cluster.js';
import { type CommandArgs, connectResp, isError, type RespClient } from './resp-client.js';
import type { BenchContext, Sample, Scenario } from './scenario.js';

const CLIENTS = 64;
/** Connections that fill a collection concurrently. */
const LOADERS = 4;
const TIMEOUT_MS = 60_000;
/** Elements per command when filling or draining, and single commands per timed burst. */
const BURST = 1_000;
/** Timed bursts per workload of the `collections` scenarios. */
const BURSTS = 6;
const STRING_KEYS = 10_000;
const SMALL_BITMAP_BITS = 10_000;
const SETRANGE_BYTES = 500_000;
/** XADD takes one entry. The IDs are 1-0, 1-1 and so on, so that a position gives an ID. */
const FILL_STREAM = `for i = 1, ${BURST} do redis.call('XADD', KEYS[1], '1-*', 'field', i) end`;

// One hash tag, so that every command takes the same route.
const [LIST, HASH, ZSET, STREAM] = ['{b}list', '{b}hash', '{b}zset', '{b}stream'];

const numbered = (id: number): string => `element:${id}`;

/** A distinct name for each ID, in pseudorandom order. */
function scrambled(id: number): string {
  const mixed = Math.imul(id, 0x9e3779b1);
  return `element:${(Math.imul(mixed ^ (mixed >>> 16), 0x85ebca6b) >>> 0).toString(36)}`;
}

/** Generates the next command of a workload. */
type Workload = () => CommandArgs;

/** redis-benchmark repeats one command, so it cannot keep a collection at a given size. */
class Load {
  readonly cluster: TempCluster;
  readonly #connections: readonly RespClient[];

  private constructor(cluster: TempCluster, connections: readonly RespClient[]) {
    this.cluster = cluster;
    this.#connections = connections;
  }

  /** The connections close with the cluster. */
  static async start({ scope, root }: BenchContext): Promise<Load> {
    const cluster = await TempCluster.start(scope, { root });
    await cluster.waitForBalancedLeaders();
    const [node] = await cluster.runningNodes();
    const open = () => connectResp(node!.addresses.redis!, TIMEOUT_MS);
    return new Load(cluster, await Promise.all(Array.from({ length: CLIENTS }, open)));
  }

  /** Returns the reply, even if it is an error. */
  call(command: CommandArgs) {
    return this.#connections[0]!.callWithArgs(command);
  }

  async send(command: CommandArgs, connection = this.#connections[0]!): Promise<void> {
    const deadline = performance.now() + TIMEOUT_MS;
    let reply = await connection.callWithArgs(command);
    // TRYAGAIN means that nothing was applied. The failed attempts count toward the measured time.
    while (
      typeof reply === 'string' &&
      reply.startsWith('-TRYAGAIN') &&
      performance.now() < deadline
    ) {
      reply = await connection.callWithArgs(command);
    }
    if (isError(reply)) assert.fail(`${command[0]}: ${reply}`);
  }

  /** Sends `count` commands over `clients` connections. Returns the elapsed milliseconds. */
  async run(
    count: number,
    clients: number,
    command: (index: number) => CommandArgs,
  ): Promise<number> {
    const start = performance.now();
    let next = 0;
    await Promise.all(
      this.#connections.slice(0, clients).map(async (connection) => {
        while (next < count) await this.send(command(next++), connection);
      }),
    );
    return performance.now() - start;
  }

  /** Sends `count` argument groups, `BURST` per command. Returns the elapsed milliseconds. */
  sendMany(
    head: CommandArgs,
    count: number,
    group: (index: number) => CommandArgs,
  ): Promise<number> {
    return this.run(Math.ceil(count / BURST), LOADERS, (batch) => {
      const command = [...head];
      const end = Math.min(count, (batch + 1) * BURST);
      for (let i = batch * BURST; i < end; i++) command.push(...group(i));
      return command;
    });
  }

  /** Alternates bursts of the workloads. Returns each one's rate per second, after a warm-up. */
  async rates(bursts: number, workloads: readonly Workload[]): Promise<number[]> {
    const elapsedMs = workloads.map(() => 0);
    for (let burst = -bursts / 2; burst < bursts; burst++) {
      for (const [i, workload] of workloads.entries()) {
        const ms = await this.run(BURST, CLIENTS, workload);
        if (burst >= 0) elapsedMs[i]! += ms;
      }
    }
    return elapsedMs.map((ms) => (bursts * BURST * 1000) / ms);
  }

  /** Measures named workloads, and compares them with the first one. */
  async *compare(bursts: number, workloads: Record<string, Workload>): AsyncGenerator<Sample> {
    const names = Object.keys(workloads);
    const rates = await this.rates(bursts, Object.values(workloads));
    await this.cluster.waitUntilIdle();
    for (const [i, rate] of rates.entries()) {
      const ratio = i > 0 && { [`% of ${names[0]}`]: (100 * rate) / rates[0]! };
      yield { workload: names[i]!, metrics: { 'ops/s': rate, ...ratio } };
    }
  }
}

const sizeOf = ({ quick }: BenchContext): number => (quick ? 10_000 : 1_000_000);
const stringKey = (): string => `{b}${randomInt(STRING_KEYS)}`;
const updateRandomScore = (size: number): CommandArgs => [
  'ZADD',
  ZSET,
  randomInt(size),
  numbered(randomInt(size)),
];

/** Loads the collections, then updates random elements. Leaves `LIST`, `HASH` and `ZSET` full. */
async function* loadAndUpdate(load: Load, context: BenchContext): AsyncGenerator<Sample> {
  const size = sizeOf(context);
  const score = () => randomInt(size);
  const loads: [string, CommandArgs, number, (id: number) => CommandArgs][] = [
    ['list', ['RPUSH', LIST], size, (id) => [numbered(id)]],
    ['hash', ['HSET', HASH], size, (id) => [numbered(id), id]],
    ['sorted set, random scores', ['ZADD', ZSET], size, (id) => [score(), numbered(id)]],
    // These are smaller to save time.
    ['set', ['SADD', '{b}set'], size / 5, (id) => [numbered(id)]],
    ['sorted set, rising scores', ['ZADD', `${ZSET}:1`], size / 5, (id) => [id, numbered(id)]],
    ['hash, random names', ['HSET', `${HASH}:1`], size / 5, (id) => [scrambled(id), id]],
    [
      'sorted set, random names and scores',
      ['ZADD', `${ZSET}:2`],
      size / 5,
      (id) => [score(), scrambled(id)],
    ],
  ];
  // This also warms up the nodes.
  await load.sendMany(['MSET'], STRING_KEYS, (id) => [`{b}${id}`, numbered(id)]);
  for (const [name, head, count, element] of loads) {
    const ms = await load.sendMany(head, count, element);
    await load.cluster.waitUntilIdle();
    yield { workload: `Load ${count}: ${name}`, metrics: { 'elements/s': (1000 * count) / ms } };
  }
  const [zadd, hset] = await load.rates(context.quick ? 2 : 2 * BURSTS, [
    () => updateRandomScore(size),
    () => ['HSET', HASH, numbered(randomInt(size)), score()],
  ]);
  await load.cluster.waitUntilIdle();
  yield { workload: 'ZADD of a random member', metrics: { 'ops/s': zadd! } };
  yield { workload: 'HSET of a random field', metrics: { 'ops/s': hset! } };
}

/** Fills a bitmap with random bits, because an empty one could be stored sparsely. */
async function bitmapWorkload(load: Load, bits: number): Promise<Workload> {
  const [key, bytes] = [`{b}bits:${bits}`, bits / 8];
  for (let offset = 0; offset < bytes; offset += SETRANGE_BYTES) {
    await load.send([
      'SETRANGE',
      key,
      offset,
      randomBytes(Math.min(SETRANGE_BYTES, bytes - offset)),
    ]);
  }
  return () => ['SETBIT', key, randomInt(bits), randomInt(2)];
}

/** Times single commands that search or remove half of `LIST` or `STREAM`. */
async function* oneOffCommands(load: Load, size: number): AsyncGenerator<Sample> {
  const half = size / 2;
  const commands: Record<string, CommandArgs> = {
    'LINSERT in the middle': ['LINSERT', LIST, 'BEFORE', numbered(half), 'inserted'],
    'LREM in the middle': ['LREM', LIST, 1, numbered(half)],
    'LTRIM to half': ['LTRIM', LIST, 0, half],
    'XTRIM to half': ['XTRIM', STREAM, 'MAXLEN', half],
    'XADD MAXLEN 1000 on the other half': ['XADD', STREAM, 'MAXLEN', 1000, '*', 'field', 0],
  };
  for (const [workload, command] of Object.entries(commands)) {
    const start = performance.now();
    const reply = await load.call(command);
    const ms = performance.now() - start;
    // A refusal is a result, and should not discard the other measurements.
    if (isError(reply)) console.error(`${workload}: ${reply}`);
    yield { workload, metrics: isError(reply) ? { errors: 1 } : { ms } };
  }
}

async function* atFullSize(context: BenchContext): AsyncGenerator<Sample> {
  const load = await Load.start(context);
  const size = sizeOf(context);
  yield* loadAndUpdate(load, context);
  const ms = await load.run(size / BURST, LOADERS, () => ['EVAL', FILL_STREAM, 1, STREAM]);
  await load.cluster.waitUntilIdle();
  yield {
    workload: `Load ${size}: stream, by script`,
    metrics: { 'elements/s': (1000 * size) / ms },
  };

  const bursts = context.quick ? 2 : BURSTS;
  const position = () => randomInt(size - 10);
  const ten = (first = position()) => [first, first + 9];
  yield* load.compare(bursts, {
    GET: () => ['GET', stringKey()],
    ZRANK: () => ['ZRANK', ZSET, numbered(position())],
    ZCOUNT: () => ['ZCOUNT', ZSET, ...[position(), position()].sort((a, b) => a - b)],
    'ZRANGE of ten': () => ['ZRANGE', ZSET, ...ten()],
    'ZRANGEBYSCORE LIMIT of ten': () => [
      'ZRANGEBYSCORE',
      ZSET,
      '-inf',
      '+inf',
      'LIMIT',
      position(),
      10,
    ],
    LINDEX: () => ['LINDEX', LIST, position()],
    'LRANGE of ten': () => ['LRANGE', LIST, ...ten()],
    'XRANGE of ten': () => ['XRANGE', STREAM, `1-${position()}`, '+', 'COUNT', 10],
  });
  yield* load.compare(bursts, {
    SET: () => ['SET', stringKey(), numbered(position())],
    LPUSH: () => ['LPUSH', LIST, scrambled(position())],
    RPUSH: () => ['RPUSH', LIST, scrambled(position())],
    LPOP: () => ['LPOP', LIST],
    RPOP: () => ['RPOP', LIST],
    XADD: () => ['XADD', STREAM, '*', 'field', position()],
    'XADD MAXLEN ~': () => ['XADD', STREAM, 'MAXLEN', '~', size, '*', 'field', position()],
  });
  yield* load.compare(bursts, {
    [`SETBIT in ${SMALL_BITMAP_BITS} bits`]: await bitmapWorkload(load, SMALL_BITMAP_BITS),
    [`SETBIT in ${60 * size} bits`]: await bitmapWorkload(load, 60 * size),
  });
  yield* oneOffCommands(load, size);
}

export const COLLECTION_SCENARIO: Scenario = {
  name: 'collections',
  description: 'loading a million elements, then reads and writes by 64 clients at that size',
  run: atFullSize,
};
