/**
 * Runs generated command sequences against rkv and a real Redis, in RESP2 and RESP3, and compares
 * the replies byte for byte, apart from the documented differences.
 */

import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { checkCommandRule } from '../../src/redis/commands/table.js';
import { ACL_SCRIPT, comparableAclReply } from '../redis/differential/acl.js';
import { fetchCommandInfo } from '../redis/differential/command-info.js';
import { mismatch } from '../redis/differential/compare.js';
import {
  CLUSTER_SCENARIOS,
  expectSameReplies,
  ORDERED_HASHES,
  type Ports,
  SCENARIOS,
  startRedisCluster,
  startSingleNode,
  TINY_PAGES,
} from '../redis/differential/differential.js';
import { NEWER } from '../redis/differential/newer.js';
import { RawClient, type Tokens } from '../redis/differential/raw-client.js';
import { parseTree, sorted } from '../redis/differential/reply.js';
import { ALL_SPECS } from '../redis/differential/scenarios.js';
import { REDIS_SERVER, RedisServer, SKIP_REASONS } from '../redis/differential/server.js';
import { useSandbox, waitFor } from './support.js';
import { spreadLeaders } from './writers.js';

/** Fixed here; test/long uses a new seed on each run. */
const SEED = 4;
const RUNS = 40;

const sandbox = useSandbox('all');
let singleNode: Ports;

beforeAll(async () => {
  singleNode = await startSingleNode(sandbox);
});

describe.skipIf(!REDIS_SERVER)(
  REDIS_SERVER ? 'compared with redis-server' : SKIP_REASONS.server,
  () => {
    let redis: RedisServer;
    beforeAll(async () => {
      redis = await RedisServer.start(ORDERED_HASHES);
    });
    afterAll(() => redis?.stop());

    it.each(Object.entries(SCENARIOS))('matches for %s', async (_title, scenarios) => {
      const sides = { ours: singleNode.redis, theirs: redis.port };
      await expectSameReplies(scenarios, sides, { numRuns: RUNS, seed: SEED });
    });

    it('matches with tiny pages', async () => {
      const sides = {
        ours: (await startSingleNode(sandbox, TINY_PAGES)).redis,
        theirs: redis.port,
      };
      for (const topic of [
        'bits and HyperLogLogs',
        'hashes among other types',
        'transactions',
      ] as const)
        await expectSameReplies(SCENARIOS[topic], sides, { numRuns: RUNS / 2, seed: SEED + 1 });
    });

    it('matches Redis in cluster mode', async () => {
      const theirs = await startRedisCluster();
      try {
        const sides = { ours: singleNode.redisCluster, theirs: theirs.port };
        await expectSameReplies(CLUSTER_SCENARIOS, sides, { numRuns: RUNS, seed: SEED });
      } finally {
        await theirs.stop();
      }
    });

    it('matches on a three-node cluster with tiny pages', { tags: ['nightly'] }, async () => {
      Object.assign(sandbox.env, TINY_PAGES);
      const cluster = await sandbox.up(['-n', '3']);
      await spreadLeaders(cluster);
      const ports = cluster.nodes.map(({ addresses }) => Number(addresses.redis?.split(':')[1]));
      const some = [
        SCENARIOS.strings,
        SCENARIOS.keys,
        SCENARIOS.transactions,
        SCENARIOS['hashes among other types'],
      ];
      for (const [i, scenarios] of some.entries()) {
        const sides = { ours: ports[i % 3] as number, theirs: redis.port };
        await expectSameReplies(scenarios, sides, { numRuns: 6, seed: SEED });
      }
      await sandbox.rkv(['cluster', 'down', '--name', cluster.name]);
    });

    it('expires keys for every way of setting a TTL', async () => {
      const clients = [
        await RawClient.connect(singleNode.redis),
        await RawClient.connect(redis.port),
      ];
      const both = async (args: Tokens): Promise<string[]> =>
        Promise.all(clients.map((client) => client.call(args)));
      await both(['flushall']);
      await both(['config', 'resetstat']);
      const soon = `${Date.now() + 60}`;
      const ways: readonly Tokens[] = [
        ['set', 'e:1', 'v', 'PX', '40'],
        ['psetex', 'e:2', '40', 'v'],
        ['set', 'e:3', 'v', 'PXAT', soon],
        ['setex', 'e:4', '1', 'v'],
      ];
      for (const args of ways) expect(await both(args)).toEqual(['+OK\r\n', '+OK\r\n']);
      await both(['set', 'e:5', 'v']);
      expect(await both(['pexpire', 'e:5', '40'])).toEqual([':1\r\n', ':1\r\n']);
      await both(['set', 'e:6', 'v']);
      expect(await both(['getex', 'e:6', 'PX', '40'])).toEqual(['$1\r\nv\r\n', '$1\r\nv\r\n']);
      for (let i = 1; i <= 6; i++) {
        await waitFor(`e:${i} to go`, async () =>
          (await both(['pttl', `e:${i}`])).every((reply) => reply === ':-2\r\n'),
        );
        for (const name of ['get', 'exists', 'type', 'strlen', 'incr', 'ttl']) {
          const [ours = '', theirs = ''] = await both([name, `e:${i}`]);
          const tokens = [name, `e:${i}`];
          expect(mismatch({ name, tokens, protocol: 2, ours, theirs, tookMs: 0 })).toBeNull();
        }
      }
      // A key that is stored with a time in the past may not count, as e:3 can be on a slow machine.
      for (const info of await both(['info', 'stats']))
        expect(info).toMatch(/\nexpired_keys:[56]\r/);
      for (const client of clients) client.close();
    });

    it('exchanges DUMP payloads in both directions', async () => {
      const sides = [
        await RawClient.connect(singleNode.redis),
        await RawClient.connect(redis.port),
      ];
      const values: readonly Tokens[] = [
        ['set', 'r:a', 'a string'],
        ['set', 'r:b', '12345'],
        ['set', 'r:c', 'again and '.repeat(100)],
        ['set', 'r:d', '\x00\xff\r\n'],
        // Hash encodings: listpack with all integer widths, compressed listpack, long values, hash table.
        [
          'hset',
          'r:e',
          '',
          '-1',
          '\x00\xff',
          '127',
          '10',
          '4095',
          'd',
          '-32768',
          'f',
          '9223372036854775807',
        ],
        [
          'hset',
          'r:f',
          ...Array.from({ length: 200 }, (_, i) => [`field ${i}`, 'again and again']).flat(),
        ],
        ['hset', 'r:g', 'f', 'x'.repeat(65), 'g', '12345', 'h', 'y'.repeat(20_000)],
        [
          'hset',
          'r:h',
          ...['long', 'y'.repeat(20_000)],
          ...Array.from({ length: 3000 }, (_, i) => [`${i}`, `${i * 100_003}`]).flat(),
        ],
      ];
      for (const [from, to] of [sides, [...sides].reverse()] as [RawClient, RawClient][]) {
        for (const args of values) {
          const key = args[1] as string;
          await from.call(args);
          const dumped = parseTree(await from.call(['dump', key])).text;
          expect(await to.call(['restore', key, '0', dumped, 'REPLACE'])).toBe('+OK\r\n');
          if (args[0] === 'set') {
            expect(await to.call(['get', key])).toBe(await from.call(['get', key]));
            continue;
          }
          const all = await Promise.all([to, from].map((side) => side.call(['hgetall', key])));
          const [restored, original] = key === 'r:h' ? all.map((reply) => sorted(reply, 2)) : all;
          expect(restored).toBe(original);
          expect(await to.call(['hlen', key])).toBe(`:${(args.length - 2) / 2}\r\n`);
        }
      }
      for (const client of sides) client.close();
    });

    it('puts every command and subcommand in the same ACL categories', async () => {
      const sides = [
        await RawClient.connect(singleNode.redis),
        await RawClient.connect(redis.port),
      ];
      const lists = (...tokens: string[]) =>
        Promise.all(
          sides.map(async (side) =>
            parseTree(await side.call(tokens)).items.map(({ text }) => text),
          ),
        );
      const [ourNames = [], theirNames = []] = await lists('command', 'list');
      const shared = ourNames.filter((name) => theirNames.includes(name));
      expect(shared.length).toBeGreaterThan(300);
      const [categories = [], theirCategories = []] = await lists('acl', 'cat');
      expect(categories).toEqual([...theirCategories, 'json', 'search']);
      for (const category of theirCategories) {
        const [ours, theirs] = (await lists('acl', 'cat', category)).map((names) =>
          shared.filter((name) => names.includes(name)),
        );
        expect.soft(ours, category).toEqual(theirs);
      }
      expect(theirNames.filter((name) => checkCommandRule(`-${name}`) !== null)).toEqual([]);
      for (const side of sides) side.close();
    });

    async function compareAclRules(protocol: 2 | 3): Promise<void> {
      const theirs = await RedisServer.start([]);
      onTestFinished(() => theirs.stop());
      const ports = [(await startSingleNode(sandbox)).redis, theirs.port];
      const connect = () => Promise.all(ports.map((port) => RawClient.connect(port, protocol)));
      const [admins, users] = [await connect(), await connect()];
      onTestFinished(() => [...admins, ...users].forEach((client) => void client.close()));
      for (const [isAdmin, tokens] of ACL_SCRIPT) {
        const replies = await Promise.all(
          (isAdmin ? admins : users).map((client) => client.call(tokens)),
        );
        const [ours, expected] = replies.map(comparableAclReply);
        expect.soft(ours, tokens.join(' ')).toBe(expected);
      }
    }

    it('applies ACL rules in the same way in RESP2', { tags: ['nightly'] }, () =>
      compareAclRules(2),
    );
    it('applies ACL rules in the same way in RESP3', () => compareAclRules(3));

    it('reports the same arity, flags, keys and categories', async () => {
      // ASKING, WAIT and WAITAOF follow later Redis versions, and subcommands often differ.
      // The flags of EVAL and FCALL decide how rkv routes them.
      const names = [...ALL_SPECS.keys()].filter(
        (name) => !/\||^(asking|wait|waitaof|eval.*|fcall.*)$/.test(name),
      );
      const [ours, theirs] = [
        await fetchCommandInfo(singleNode.redis, names),
        await fetchCommandInfo(redis.port, names),
      ];
      const shared = names.filter((name) => theirs.has(name));
      expect(shared.length).toBeGreaterThan(60);
      for (const name of shared)
        expect.soft([name, ours.get(name)]).toEqual([name, theirs.get(name)]);
    });
  },
);

describe('a single node', () => {
  it('matches the documented replies of newer Redis commands', async () => {
    const client = await RawClient.connect(singleNode.redis);
    for (const { tokens, reply } of NEWER) {
      const found = await client.call(tokens);
      const matches = typeof reply === 'string' ? found === reply : reply.test(found);
      expect(matches, `${tokens.join(' ')}: ${JSON.stringify(found)}`).toBe(true);
    }
    client.close();
  });

  it('MONITOR shows commands of other connections, arguments quoted', async () => {
    const monitor = await RawClient.connect(singleNode.redis);
    expect(await monitor.call(['MONITOR'])).toBe('+OK\r\n');
    const line = monitor.push();
    const client = await RawClient.connect(singleNode.redis);
    await client.call(['set', 'm\x00"', 'v']);
    expect(await line).toMatch(/^\+\d+\.\d{6} \[0 127\.0\.0\.1:\d+\] "set" "m\\x00\\"" "v"\r\n$/);
    monitor.close();
    client.close();
  });
});
