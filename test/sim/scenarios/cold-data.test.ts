/** Data that no replica has in memory. A very slow disk stands in for a large data set. */

import { describe, expect, it, vi } from 'vitest';
import type { Command } from '../../../src/api/request.js';
import { toByteKey } from '../../../src/common/bytes.js';
import { MAX_ABANDONED_LOADS } from '../../../src/kv/loading/loader.js';
import { groupId } from '../../../src/shard/ids.js';
import { keyBucket } from '../../../src/shard/slot.js';
import { createSplitRequest } from '../../../src/shard/split.js';
import { MemoryKeyspace, plain } from '../../kv/support/memory-keyspace.js';
import { requestMerge } from '../jobs.js';
import { openRedisPort } from '../node/redis-port.js';
import { buildExec } from '../workload/operation.js';
import { type Attempt, command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const READ_MS = 50;

const parse = (line: string): Command => command(...(line.split(' ') as [string]));
const times = (count: number, word: (i: number) => string): string =>
  Array.from({ length: count }, (_, i) => word(i)).join(' ');
const script = (source: string, keys = '0'): Command => command('eval', source, ...keys.split(' '));
const caches = ({ cluster }: Scenario) => cluster.nodes.map(({ store }) => store.osCache!);
const terms = ({ cluster }: Scenario) =>
  cluster.nodes.map(({ running }) =>
    [...running!.raftStore!.replicas.values()].map(({ raft }) => raft.status().term),
  );

const keys = (count: number): string => times(count, (i) => `k${i}`);
const strings = (count: number): string => `mset ${times(count, (i) => `k${i} ${i + 1}`)}`;
const hash = (key: string): string => `hset ${key} ${times(600, (i) => `f${i} ${i}`)}`;
const ZSET = `zadd z ${times(600, (i) => `${i} f${i}`)}`;
const LIST = `rpush l ${times(150, (i) => `${i}`.padEnd(600, 'v'))}`;
const scattered = (word: (i: number) => string): string => times(150, (i) => word((i * 211) % 600));

/** Writes the data, and restarts every node with empty caches. */
async function openCold(shards: number, data: readonly string[], options = {}) {
  const scenario = await Scenario.open({
    osCache: { records: 100_000, readMs: 0, queueDepth: 16 },
    options: { shards, balanceMs: 0, pageBytes: 128, flushAgeMs: 50, ...options },
  });
  const model = new MemoryKeyspace();
  for (const line of data) {
    model.execute(parse(line));
    await scenario.execute(parse(line));
  }
  await scenario.advance(1500);
  for (const id of [1, 2, 3]) scenario.kill(id);
  await scenario.start(1, 2, 3);
  await scenario.converge();
  for (const node of scenario.cluster.nodes) await scenario.set('warm', '0', [], node);
  for (const cache of caches(scenario)) {
    cache.clear();
    cache.readMs = READ_MS;
  }
  const expectReply = async (attempt: Attempt, request: Command): Promise<void> => {
    await scenario.until('the reply', () => attempt.reply !== undefined, 60_000);
    if (attempt.reply instanceof Error) throw attempt.reply;
    expect(plain(attempt.reply as never)).toEqual(plain(model.execute(request)));
  };
  return { scenario, expectReply };
}

/** Reads and writes a cached key in less time than one disk read takes. */
async function expectFastBystander(scenario: Scenario, turn: number): Promise<void> {
  const { timeline } = scenario.cluster;
  const startedAt = timeline.now;
  for (const line of ['incr warm', 'get warm'])
    await scenario.awaitReply(scenario.send(parse(line), scenario.node(1 + (turn % 3))));
  expect(timeline.now - startedAt, 'the latency of a bystander').toBeLessThan(READ_MS);
}

const CHASE = "local k = 0 for i = 1, 150 do k = redis.call('get', 'k' .. k) end";
const INCREMENT = "for _, k in ipairs(KEYS) do redis.call('incr', k) end";

const CASES: [name: string, data: string[], request: Command][] = [
  ['GET', [strings(1)], parse('get k0')],
  ['MGET', [strings(1200)], parse(`mget ${keys(1200)}`)],
  ['MSET', [strings(1200)], parse(strings(1200))],
  ['DEL', [strings(1200)], parse(`del ${keys(1200)}`)],
  ['a script with declared keys', [strings(200)], script(INCREMENT, `200 ${keys(200)}`)],
  [
    'a script with undeclared keys',
    [strings(150)],
    script(`${CHASE} return redis.call('incrby', 'k0', k)`),
  ],
  ['HGETALL', [hash('h')], parse('hgetall h')],
  ['LRANGE of out-of-line values', [LIST], parse('lrange l 0 -1')],
  ['ZRANGE', [ZSET], parse('zrange z 0 -1')],
  ['HMGET', [hash('h')], parse(`hmget h ${scattered((i) => `f${i}`)}`)],
  ['HSET', [hash('h')], parse(`hset h ${scattered((i) => `f${i} new`)}`)],
  ['ZADD', [ZSET], parse(`zadd z ${scattered((i) => `${600 - i} f${i}`)}`)],
  ['ZREM', [ZSET], parse(`zrem z ${scattered((i) => `f${i}`)}`)],
  [
    'MULTI',
    [hash('a'), hash('b'), ZSET],
    buildExec(['hincrby a f7 1', 'hdel b f300', 'zincrby z 99 f5'].map(parse)),
  ],
  [
    'a MULTI with many lookups',
    [hash('a'), ZSET],
    buildExec(
      [`hset a ${scattered((i) => `f${i} new`)}`, `zrem z ${scattered((i) => `f${i}`)}`].map(parse),
    ),
  ],
];

describe.for([1, 4])('on %i shards', (shards) => {
  it('loads for the commands of a pipeline concurrently', async () => {
    const { scenario } = await openCold(shards, [strings(100)]);
    const lines = Array.from({ length: 100 }, (_, i) => `incrby k${i} ${100 - i}\r\n`);
    const { process, resp } = scenario.node(2).running!;
    const replies: unknown[] = [];
    const connection = openRedisPort(resp!)(
      (reply) => replies.push(reply),
      (written) => process.defer(written),
    );
    process.receive('request', () => connection.onData(Buffer.from(lines.join(''))));
    await scenario.until('the replies', () => replies.length === 100, 30 * READ_MS);
    expect(await scenario.execute(parse(`mget ${keys(100)}`))).toBe(Array(100).fill(101).join());
  });

  for (const [i, [name, data, request]] of CASES.entries()) {
    // A command on one key takes the same path on any number of shards.
    if (/^[hlz]/.test(request.name) && (i % 2 === 0) !== (shards === 1)) continue;
    it(`runs ${name} without blocking or delaying others`, async () => {
      const { scenario, expectReply } = await openCold(shards, data);
      const termsBefore = terms(scenario);
      const attempt = scenario.send(request, scenario.node(1 + (i % 3)));
      for (let turn = 0; turn < 100 && attempt.reply === undefined; turn++) {
        await expectFastBystander(scenario, turn);
        await scenario.advance(400);
      }
      await expectReply(attempt, request);
      await scenario.converge();
      expect(terms(scenario)).toEqual(termsBefore);
      expect(caches(scenario).some(({ misses }) => misses.background > 0)).toBe(true);
      for (const { misses } of caches(scenario)) expect(misses.blocking).toBeLessThanOrEqual(2);
    });
  }
});

it.for(['eval', 'eval_ro'])('finishes an %s whose fetches are short, but add up', async (name) => {
  const link = (i: number): string => `hset k${i} ${times(100, (j) => `f${j} ${i + 2}`)}`;
  const data = Array.from({ length: 18 }, (_, i) => link(i));
  const { scenario, expectReply } = await openCold(4, data);
  for (const cache of caches(scenario)) cache.readMs = 250;
  const source = "local k = 1 for i = 1, 18 do k = redis.call('hvals', KEYS[k + 0])[1] end";
  const request = command(name, `${source} return k`, '18', ...keys(18).split(' '));
  await expectReply(scenario.send(request), request);
});

it.for<[string, number, Command]>([
  ['KEYS in a script', 4, script("return redis.call('incrby', 'k0', #redis.call('keys', 'k*'))")],
  [
    'SCAN in a script',
    1,
    command('eval_ro', "return #redis.call('scan', 0, 'count', 999)[2]", '0'),
  ],
  ['KEYS in MULTI', 1, buildExec(['keys *k77', 'incr k0'].map(parse))],
])('finishes %s, although it outlasts the lease', async ([, shards, request]) => {
  const { scenario, expectReply } = await openCold(shards, [strings(300), 'set warm 0']);
  await expectReply(scenario.send(request), request);
});

describe.for([1, 4])('the time limits of a script on %i shards', (shards) => {
  const LIMITS = { scriptTimeoutMs: 1000, longCommandTimeoutMs: 12_000, shortCommandSteps: 50_000 };

  /** Runs a loop at 0.5 s per key. `count` is the reply to a write that has waited for the script. */
  async function run(loop: string) {
    const source = `for i = 1, 60000 do end redis.call('incr', KEYS[1]) local k = 0
      ${loop} do k = redis.call('get', 'k' .. k) end return k`;
    const { scenario } = await openCold(shards, [strings(100), 'set count 0'], LIMITS);
    for (const cache of caches(scenario)) cache.readMs = 500;
    const attempt = scenario.send(script(source, '1 count'), scenario.node(2));
    await scenario.advance(3000);
    const waiter = scenario.send(parse('incr count'), scenario.node(3));
    for (let turn = 0; turn < 12 && attempt.reply === undefined; turn++) {
      await expectFastBystander(scenario, turn);
      await scenario.advance(1000);
    }
    expect(attempt.reply).toBeDefined();
    return { count: await scenario.awaitReply(waiter), reply: scenario.awaitReply(attempt) };
  }

  it('do not count waits for the disk as execution', async () => {
    const { reply, count } = await run('for i = 1, 18');
    expect([await reply, count]).toEqual(['18', '2']);
  });

  it('stop a script that keeps reading cold keys', async () => {
    const { reply, count } = await run('while k');
    await expect(reply).rejects.toThrow('12 s (--long-command-timeout-ms); nothing was written');
    expect(count).toBe('1');
  });
});

it("finishes a script of dependent MGETs, whose cost varies with Lua's garbage", async () => {
  const { scenario } = await openCold(4, [strings(120)], { shortCommandSteps: 50_000 });
  const request = script(`local k = 0
    for i = 1, 20 do
      local garbage = {} for j = 1, 60 do garbage[j] = {i .. ':' .. j} end
      k = redis.call('mget', 'k' .. k, 'k' .. k + 1, 'k' .. k + 2)[3]
    end return k`);
  expect(await scenario.execute(request)).toBe('60');
});

it('purges the expired fields of a cold hash without blocking', async () => {
  const expire = `hpexpire h 8000 fields 150 ${scattered((i) => `f${i}`)}`;
  const { scenario } = await openCold(1, [hash('h'), expire]);
  const ref = {
    bucket: keyBucket(Buffer.from('h')),
    database: 0,
    key: toByteKey(Buffer.from('h')),
  };
  const { state } = scenario.leader()!.running!.raftStore!.replicas.get(groupId(1))!.stateMachine!;
  const { revision } = state.meta(ref)!;
  const { misses } = scenario.leader()!.store.osCache!;
  const before = misses.background;
  await scenario.until('the first loads', () => misses.background > before + 5, 30_000);
  // One page at a time would take 180 reads.
  await scenario.until('the purge', () => state.meta(ref)!.revision > revision, 90 * READ_MS);
  expect(await scenario.execute(parse('hlen h'))).toBe('450');
  await expectFastBystander(scenario, 0);
  expect(scenario.leader()!.store.osCache!.misses.blocking).toBeLessThanOrEqual(1);
});

it('keeps the order of writes to a key, although only the first needs the disk', async () => {
  const { scenario, expectReply } = await openCold(1, [strings(1)]);
  const requests = ['mset k0 a new a', 'append new b', 'append new c', 'getdel new'].map(parse);
  const attempts: Attempt[] = [];
  for (const request of requests) {
    attempts.push(scenario.send(request, scenario.leader()!));
    await scenario.advance(5);
  }
  for (const [i, request] of requests.entries()) await expectReply(attempts[i]!, request);
});

it('lets followers keep up with writes to cold collections', async () => {
  const names = keys(40).split(' ');
  const { scenario } = await openCold(
    1,
    names.map((key) => `hset ${key} ${times(40, (i) => `f${i} 0`)}`),
  );
  const attempts: Attempt[] = [];
  for (const [i, key] of names.entries()) {
    attempts.push(scenario.send(parse(`hincrby ${key} f9 1`), scenario.node(1 + (i % 3))));
    await scenario.advance(READ_MS / 2);
  }
  for (const attempt of attempts) expect(await scenario.awaitReply(attempt)).toBe('1');
  const repliedAt = scenario.cluster.timeline.now;
  await scenario.converge();
  // One entry at a time would take 80 reads.
  expect(scenario.cluster.timeline.now - repliedAt).toBeLessThan(20 * READ_MS);
});

describe('while requests load', () => {
  /** A key that a split or a merge moves to another shard. */
  const key = keys(20)
    .split(' ')
    .find((name) => keyBucket(Buffer.from(name)) >= 128)!;
  const hasShards = (scenario: Scenario, count: number) => () =>
    scenario.cluster.nodes.every(({ running }) => running!.raftStore!.replicas.size === count + 1);
  const events: [string, number, (scenario: Scenario) => Promise<unknown>][] = [
    ['a step-down', 1, (scenario) => scenario.makeLeader((scenario.leader()!.id % 3) + 1)],
    [
      'the return of requests that a change of users causes',
      1,
      (scenario) => {
        scenario
          .leader()!
          .running!.raftStore!.replicas.get(groupId(1))!
          .requests.writes!.returnRequests();
        return scenario.advance(READ_MS);
      },
    ],
    [
      'a split',
      1,
      (scenario) => {
        const { process, raftStore } = scenario.leader()!.running!;
        const replica = raftStore!.replicas.get(groupId(1))!;
        const request = createSplitRequest(replica.descriptor, 128, groupId(2))!;
        const timestamp = replica.stateMachine!.clusterTime;
        process.schedule(0, 'split', () =>
          replica.proposeInternal({ kind: 'split', timestamp, request }),
        );
        return scenario.until('the split', hasShards(scenario, 2));
      },
    ],
    [
      'a merge',
      2,
      (scenario) => {
        requestMerge(scenario.cluster, groupId(1), groupId(2));
        return scenario.until('the merge', hasShards(scenario, 1));
      },
    ],
  ];

  it.for(events)('survives %s', async ([, shards, cause]) => {
    const [a, b, c] = [1, 2, 3].map((i) => `{${key}}${i}`) as [string, string, string];
    const { scenario, expectReply } = await openCold(shards, [
      ...[a, b, c].map(hash),
      strings(300),
    ]);
    const requests = [
      ...[`hgetall ${a}`, `hincrby ${b} f9 1`, `mget ${keys(300)}`].map(parse),
      buildExec([`hincrby ${c} f9 1`, `hincrby ${c} f500 1`].map(parse)),
    ];
    const attempts = requests.map((request, i) =>
      scenario.send(request, scenario.node(1 + (i % 3))),
    );
    await scenario.advance(READ_MS / 2);
    for (const cache of caches(scenario)) cache.hang();
    await scenario.advance(2 * READ_MS);
    await cause(scenario);
    for (const cache of caches(scenario)) {
      cache.readMs = 1;
      cache.resume();
    }
    for (const [i, request] of requests.entries()) await expectReply(attempts[i]!, request);
    await scenario.converge();
  });

  it('does not bring back what FLUSHDB has removed', async () => {
    const { scenario } = await openCold(1, [hash('h')]);
    const write = scenario.send(parse('hincrby h f9 1'));
    const read = scenario.send(parse('hvals h'));
    await scenario.advance(1.5 * READ_MS);
    await scenario.execute(parse('flushdb'));
    expect(await scenario.awaitReply(write)).toBe('1');
    expect(['', '1']).toContain(await scenario.awaitReply(read));
    await scenario.converge();
  });

  it.for(['get k0', 'incr k0'])('times out %s if reads hang, and never runs it', async (line) => {
    const { scenario } = await openCold(1, [strings(1)]);
    for (const cache of caches(scenario)) cache.hang();
    const attempts = scenario.cluster.nodes.map((node) => scenario.send(parse(line), node));
    await scenario.advance(1000);
    await expectFastBystander(scenario, 0);
    await scenario.until('the replies', () => attempts.every(({ reply }) => reply), 6000);
    expect(attempts[scenario.leader()!.id - 1]!.reply).toMatchObject({ code: 'TIMEOUT' });
    for (const cache of caches(scenario)) cache.resume();
    await scenario.advance(500);
    expect(await scenario.get('k0')).toBe('1');
  });

  it.for(['get', 'incr'])('does not pile up the loads of each %s that times out', async (name) => {
    const { scenario } = await openCold(1, [strings(MAX_ABANDONED_LOADS)]);
    const leader = scenario.leader()!;
    const cache = leader.store.osCache!;
    cache.hang();
    const countNewLoads = async (): Promise<number> => {
      const before = cache.misses.background;
      for (const key of keys(MAX_ABANDONED_LOADS / 2).split(' '))
        scenario.send(command(name, key), leader);
      await scenario.advance(6000);
      return cache.misses.background - before;
    };
    expect(await countNewLoads()).toBeGreaterThan(0);
    await countNewLoads();
    expect(await countNewLoads()).toBe(0);
    await expectFastBystander(scenario, 0);
    cache.resume();
    await scenario.advance(1000);
    expect(await scenario.execute(command(name, 'k998'))).toBe(name === 'get' ? '999' : '1000');
  });
});
