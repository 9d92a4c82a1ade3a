/**
 * Compares data commands of all types with Redis. Most cases call the handlers in memory, which is
 * fast enough for every boundary value; random sequences also run on a real node.
 */
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { isArrayReply, type Reply } from '../../src/api/reply.js';
import { formatDouble } from '../../src/common/double.js';
import { createPrng } from '../../src/common/prng.js';
import { command, longBudget, MemoryKeyspace } from '../kv/support/memory-keyspace.js';
import { mismatch } from '../redis/differential/compare.js';
import { ORDERED_HASHES, startSingleNode, TINY_PAGES } from '../redis/differential/differential.js';
import { RawClient, type Tokens } from '../redis/differential/raw-client.js';
import { parseTree } from '../redis/differential/reply.js';
import { boundarySequences, randomSequence, readBack } from '../redis/differential/sequences.js';
import { REDIS_SERVER, RedisServer, SKIP_REASONS } from '../redis/differential/server.js';
import { TEMPLATES, UNCOMPARED_TEMPLATES } from '../redis/differential/templates.js';
import { useSandbox } from './support.js';

const SEED = Number(process.env.RKV_SEED ?? 1);

type Server = Pick<RawClient, 'pipeline'>;

function encodeResp2(reply: Reply): string {
  if (reply === null) return '$-1\r\n';
  if (typeof reply === 'string') return `+${reply}\r\n`;
  if (typeof reply !== 'object') return `:${BigInt(reply)}\r\n`;
  if (reply instanceof Uint8Array)
    return `$${reply.length}\r\n${Buffer.from(reply).toString('latin1')}\r\n`;
  if (isArrayReply(reply)) return `*${reply.length}\r\n${reply.map(encodeResp2).join('')}`;
  if (reply.kind === 'error') return `-${reply.text}\r\n`;
  if (reply.kind === 'null-array') return '*-1\r\n';
  return encodeResp2(
    reply.kind === 'double' ? Buffer.from(formatDouble(reply.value, reply.isFixed)) : reply.items,
  );
}

function inMemory(pageBytes?: number): Server {
  const keyspace = new MemoryKeyspace(pageBytes);
  keyspace.budget = longBudget();
  keyspace.advance(Date.now() - keyspace.now);
  return {
    pipeline: async (commands) =>
      commands.map(([name, ...args]) => encodeResp2(keyspace.execute(command(name!, ...args)))),
  };
}

describe.skipIf(!REDIS_SERVER)(REDIS_SERVER ? 'data commands' : SKIP_REASONS.server, () => {
  const sandbox = useSandbox('all');
  let server: RedisServer;
  let redis: Record<2 | 3, RawClient>;
  beforeAll(async () => {
    // Like rkv, a listpack stores a score of -0 as 0. A skiplist does not.
    const listpacks = [...ORDERED_HASHES, '--zset-max-listpack-value', '1mb'];
    server = await RedisServer.start([...listpacks, '--locale-collate', 'C']);
    redis = { 2: await RawClient.connect(server.port), 3: await RawClient.connect(server.port, 3) };
  });
  beforeEach(() => redis[2].call(['flushall']));
  afterAll(() => server?.stop());

  /** Returns the first mismatch of each sequence, after the commands that led to it. */
  async function compare(
    rkv: Server,
    sequences: Tokens[][],
    protocol: 2 | 3 = 2,
  ): Promise<string[]> {
    const [theirs, ours] = await Promise.all(
      [redis[protocol], rkv].map((side) => side.pipeline(sequences.flat())),
    );
    let position = 0;
    return sequences.flatMap((sequence) => {
      const problems = sequence.map((tokens) =>
        mismatch({
          name: tokens[0]!,
          tokens,
          protocol,
          ours: ours![position]!,
          theirs: theirs![position++]!,
          tookMs: 0,
        }),
      );
      const first = problems.findIndex((problem) => problem !== null);
      if (first === -1) return [];
      const history = sequence.slice(0, first).map((tokens) => tokens.join(' '));
      return [`${JSON.stringify(history)}\n${problems[first]}`];
    });
  }

  function randomSequences(count: number, seed: number): Tokens[][] {
    const prng = createPrng(seed);
    return Array.from({ length: count }, () => randomSequence(prng, 80));
  }

  for (const { inMemoryCount, onNodeCount, tags } of [
    { inMemoryCount: 40, onNodeCount: 8, tags: [] },
    { inMemoryCount: 200, onNodeCount: 25, tags: ['nightly'] },
  ]) {
    it.each([32, 1024])(
      `match in ${inMemoryCount} random sequences with pages of %i bytes`,
      { tags },
      async (pageBytes) => {
        const sequences = randomSequences(inMemoryCount, SEED + pageBytes);
        expect(await compare(inMemory(pageBytes), sequences)).toEqual([]);
      },
    );

    it(`match in ${onNodeCount} random sequences on a node, in RESP2 and RESP3`, {
      tags,
    }, async () => {
      for (const protocol of [2, 3] as const) {
        const ports = await startSingleNode(sandbox, protocol === 2 ? TINY_PAGES : {});
        const rkv = await RawClient.connect(ports.redis, protocol);
        await redis[2].call(['flushall']);
        for (const sequence of randomSequences(onNodeCount, SEED + protocol))
          expect(await compare(rkv, [sequence], protocol)).toEqual([]);
        rkv.close();
      }
    });
  }

  for (const template of TEMPLATES.filter((each) => [...boundarySequences(each)].length > 0)) {
    // Each form of a BITFIELD write repeats what SETBIT does at the largest offsets.
    const tags = /^bitfield .* SET\b/.test(template) ? ['nightly'] : [];
    it(`match at the boundaries of ${template}`, { tags }, async () => {
      expect(await compare(inMemory(), [...boundarySequences(template)])).toEqual([]);
    });
  }

  it.each([
    ['any scores', 40, (i: number) => (i * 7) % 11],
    ['scores in the order of the members', 1000, (i: number) => Math.floor(i / 3)],
  ])('match in lexicographic ranges over %s', async (_title, size, score) => {
    const prng = createPrng(SEED);
    const bound = () => `${'[('[prng.below(2)]}${1000 + prng.below(size)}`;
    const sequences = Array.from({ length: 40 }, (): Tokens[] => [
      ['del', 'z'],
      ['zadd', 'z', ...items(size, (i) => [`${score(i)}`, `${1000 + i}`])],
      ...['zrangebylex', 'zrevrangebylex'].flatMap((name) => [
        [name, 'z', bound(), bound()],
        [name, 'z', bound(), bound(), 'LIMIT', `${prng.below(4)}`, '3'],
      ]),
      ['zlexcount', 'z', bound(), '+'],
      ['zremrangebylex', 'z', bound(), bound()],
      ['zrange', 'z', '0', '-1'],
    ]);
    expect(await compare(inMemory(), sequences)).toEqual([]);
  });

  it('list the members of small sets in the same order', async () => {
    const prng = createPrng(SEED);
    const member = () => (prng.below(4) === 0 ? `m${prng.below(9)}` : `${prng.below(20) - 5}`);
    const commands = Array.from({ length: 400 }, (_, i): Tokens[] => {
      const key = 'ab'[prng.below(2)]!;
      return [
        i % 20 === 0 ? ['del', 'a', 'b'] : [i % 3 ? 'sadd' : 'srem', key, ...items(3, member)],
        ['smembers', key],
        ['sscan', key, '0'],
        ['sunion', 'a', 'b'],
        ['sinter', 'a', 'b'],
        ['sdiff', key, 'missing'],
        ['sunionstore', 'c', 'b', 'a'],
        ['sort', 'c', 'BY', 'nosort'],
      ];
    }).flat();
    const [ours, theirs] = await Promise.all(
      [inMemory(), redis[2]].map(async (side) =>
        (await side.pipeline(commands)).map(
          (reply, i) => `${commands[i]} ${JSON.stringify(reply)}`,
        ),
      ),
    );
    expect(ours).toEqual(theirs);
  });

  it('match in geo searches of every size, all over the globe', async () => {
    const prng = createPrng(SEED);
    const between = (low: number, high: number) =>
      low + ((high - low) * prng.below(2 ** 30)) / 2 ** 30;
    const pick = <T>(...choices: T[]): T => choices[prng.below(choices.length)]!;
    const sequences = Array.from({ length: 150 }, (): Tokens[] => {
      const center = [pick(between(-180, 180), 180, -180, 0), pick(between(-85, 85), 85, -70, 0)];
      const degrees = 10 ** between(-3, 2.6);
      const point = (): string[] =>
        [180, 85.05112878].map((max, axis) => {
          const coordinate = center[axis]! + between(-degrees, degrees);
          return `${Math.abs(coordinate) > max ? between(-max, max) : coordinate}`;
        });
      const length = () => `${degrees * between(0, 200)}`;
      const area = () => [
        ...pick(
          ['FROMMEMBER', 'm1'],
          ['FROMLONLAT', ...point()],
          ['FROMLONLAT', '180', '85.05112878'],
        ),
        ...pick(['BYRADIUS', length()], ['BYBOX', length(), length()]),
        pick('km', 'km', 'mi', 'ft'),
        ...pick([], [], ['DESC'], ['COUNT', '3'], ['COUNT', '9', 'DESC'], ['COUNT', '5', 'ANY']),
      ];
      const details = ['WITHCOORD', 'WITHHASH', 'WITHDIST'];
      return [
        ['del', 'g'],
        ['geoadd', 'g', ...items(60, (i) => [...point(), `m${i}`])],
        ['geohash', 'g', ...items(60, (i) => `m${i}`)],
        ...Array.from({ length: 10 }, () => ['geosearch', 'g', ...area(), ...details]),
      ];
    });
    expect(await compare(inMemory(), sequences)).toEqual([]);
  });

  it('store the distances of a geo search, up to the rounding of sines', async () => {
    const commands = [
      ['geoadd', 'g', ...items(200, (i) => [`${i / 7}`, `${(i * 37) % 83}`, `m${i}`])],
      ['georadius', 'g', '5', '40', '3000', 'km', 'STORE', 'unused', 'STOREDIST', 'a'],
      ['geosearchstore', 'b', 'g', 'FROMMEMBER', 'm9', 'BYBOX', '4000', '900', 'mi', 'STOREDIST'],
      ['zunion', '3', 'a', 'b', 'unused', 'WITHSCORES'],
    ];
    const [ours, theirs] = await Promise.all(
      [inMemory(), redis[2]].map(async (side) =>
        parseTree((await side.pipeline(commands))[3]!).items.map(
          ({ text }) => Number(text) || text,
        ),
      ),
    );
    expect(theirs!.length).toBeGreaterThan(200);
    expect(ours).toEqual(
      theirs!.map((item) => (typeof item === 'number' ? expect.closeTo(item, 10) : item)),
    );
  });

  const items = (count: number, item: (i: number) => string | string[]): string[] =>
    Array.from({ length: count }, (_, i) => item(i)).flat();

  it.each([
    ['a small list', 'rpush', ['a', '', '-5', '\xff']],
    ['a list of many nodes', 'rpush', items(3000, (i) => `element ${i}`)],
    ['a list with a large element', 'rpush', ['a', 'x'.repeat(20_000)]],
    ['a 16-bit intset', 'sadd', ['1', '-2']],
    ['a 32-bit intset', 'sadd', ['1', '-70000']],
    ['a 64-bit intset', 'sadd', ['1', '-9223372036854775808']],
    ['a small set', 'sadd', ['a', '', '1']],
    ['a large set', 'sadd', items(600, (i) => `m${i}`)],
    ['a small sorted set', 'zadd', ['-inf', 'a', '0.1', '', '3', '7', '1e300', 'b']],
    ['a large sorted set', 'zadd', items(600, (i) => [`${i / 8 - 9}`, `m${i}`])],
  ])('exchange DUMP payloads of %s', async (_title, name, args) => {
    const rkv = inMemory();
    const create = [
      ['del', 'k'],
      [name, 'k', ...args],
    ];
    const [ours, theirs] = await Promise.all(
      [rkv, redis[2]].map(async (side) => (await side.pipeline([...create, ['dump', 'k']]))[2]!),
    );
    expect(await rkv.pipeline([['object|encoding', 'k']])).toEqual(
      await redis[2].pipeline([['object', 'encoding', 'k']]),
    );
    // Each restored key is compared with the other side's copy.
    for (const [side, dumped] of [
      [rkv, theirs],
      [redis[2], ours],
    ] as const) {
      expect(
        await side.pipeline([['restore', 'k', '0', parseTree(dumped!).text, 'REPLACE']]),
      ).toEqual(['+OK\r\n']);
      expect(await compare(rkv, [readBack('k')])).toEqual([]);
    }
  });
});

it.each(UNCOMPARED_TEMPLATES)(
  'handles the boundaries of %s without an internal error',
  async (template) => {
    const commands = [...boundarySequences(template)].flat();
    await expect(inMemory().pipeline(commands)).resolves.toHaveLength(commands.length);
  },
);
