/** Long commands, with a budget and chunks so small that a few elements make one. */

import { serialize } from 'node:v8';
import { expect, it, vi } from 'vitest';
import { isErrorReply, unwrapReply } from '../../../src/api/reply.js';
import type { Command } from '../../../src/api/request.js';
import { LONG_TXN_LEASE_MS } from '../../../src/cluster/txn/limits.js';
import { RkvError } from '../../../src/common/errors.js';
import { MemoryKeyspace, plain } from '../../kv/support/memory-keyspace.js';
import { buildExec } from '../workload/operation.js';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const TINY = { shards: 4, balanceMs: 0, shortCommandSteps: 3000, pageBytes: 64 };

/** Leaves about 60 MiB to requests. */
const SMALL_MEMORY = { memory: 320 * 1024 ** 2 };
const OVER_LIMIT = '(--memory is 320 MiB); nothing was written';

const open = (chunkEdits: number, options = {}): Promise<Scenario> =>
  Scenario.open({ options: { ...TINY, chunkEdits, ...options } });

const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => String(i));
const parse = (line: string): Command => command(...(line.split(' ') as [string]));
const script = (source: string): Command => command('eval', source, '0');

const hasChunks = ({ cluster }: Scenario): boolean =>
  cluster.nodes.some(({ running }) =>
    [...(running?.raftStore?.replicas.values() ?? [])].some(
      ({ stateMachine }) => stateMachine?.locks.chunks.size,
    ),
  );

it.for([1, 16])(
  'gives the same replies as one run would, with %i edits per chunk',
  async (edits) => {
    const scenario = await open(edits);
    const model = new MemoryKeyspace();
    const commands = [
      command('zadd', '{a}x', ...numbers(200)),
      command('rpush', '{a}y', ...numbers(90), 'v'.repeat(3000)),
      command('sadd', '{a}z', ...numbers(70)),
      // The three trees move in a cycle, and two of them also change.
      buildExec(
        [
          'rename {a}x {a}tmp',
          'rename {a}y {a}x',
          'rename {a}z {a}y',
          'rename {a}tmp {a}z',
          'zremrangebyscore {a}z 20 90',
          'lrem {a}x 0 7',
          'sunionstore {a}tmp {a}y',
        ].map(parse),
      ),
      // A key gives its tree away and gets a new one.
      buildExec(['rename {a}tmp {a}old', 'copy {a}z {a}tmp', 'rename {a}x {b}x'].map(parse)),
      script("for i = 1, 150 do redis.call('set', 'k' .. i, i + 1) end"),
      script("local k = 1 for i = 1, 100 do k = redis.call('get', 'k' .. k) end return k"),
      script(
        "for _, key in ipairs(redis.call('keys', 'k1*')) do redis.call('append', key, 'x') end",
      ),
      script("redis.call('spop', '{a}old', 70) return redis.call('incr', '{a}z')"),
      command('mget', ...numbers(151).map((i) => `k${i}`)),
      ...[
        'zrange {a}z 0 -1 withscores',
        'zrange {a}tmp 0 -1 rev',
        'lrange {b}x 0 -1',
        'sort {a}y',
        'exists {a}x {a}old',
      ].map(parse),
    ];
    for (const [i, each] of commands.entries()) {
      const attempt = scenario.send(each, scenario.node(1 + (i % 3)));
      await scenario.until('the reply', () => attempt.reply !== undefined);
      expect(plain(attempt.reply as never), `command ${i}`).toEqual(plain(model.execute(each)));
    }
    await scenario.converge();
    expect(hasChunks(scenario)).toBe(false);
  },
);

it('lets requests wait for its keys beyond their timeout', async () => {
  const scenario = await open(1);
  for (const { id } of scenario.cluster.nodes) scenario.slowDisk(id);
  const startedAt = scenario.cluster.timeline.now;
  const long = scenario.send(
    command('rpush', '{a}list', ...numbers(400).map((i) => i.padEnd(200))),
  );
  await scenario.until('a chunk is staged', () => hasChunks(scenario));
  const waiters = scenario.cluster.nodes.flatMap((node) =>
    [
      command('llen', '{a}list'),
      command('lset', '{a}list', '299', 'last'),
      command('exists', '{a}list', 'b'),
      ...numbers(10).map(() => buildExec(['lindex {a}list 0', 'incr b'].map(parse))),
    ].map((each) => scenario.send(each, node)),
  );
  await scenario.advance(2000);
  const other = scenario.send(command('set', '{a}other', '1'));
  await scenario.awaitReply(other);
  expect(long.reply).toBeUndefined();
  await scenario.until('all have replies', () => waiters.every(({ reply }) => reply), 120_000);
  expect(scenario.cluster.timeline.now - startedAt).toBeGreaterThan(10_000);
  expect(waiters.filter(({ reply }) => reply instanceof RkvError || isErrorReply(reply))).toEqual(
    [],
  );
  expect(waiters[0]?.reply).toBe(400);
  expect(await scenario.get('b')).toBe('30');
});

it.for([1, 2, 3])(
  'frees a key after one lease, although the dead coordinator also had a command waiting (seed %i)',
  async (seed) => {
    const scenario = await Scenario.open({ seed, options: { ...TINY, chunkEdits: 1 } });
    await scenario.makeLeader(1);
    for (const { id } of scenario.cluster.nodes) scenario.slowDisk(id);
    const push = command('rpush', 'list', ...numbers(300).map((i) => i.padEnd(200)));
    scenario.send(push, scenario.node(2));
    scenario.send(push, scenario.node(2));
    await scenario.until('a chunk is staged', () => hasChunks(scenario));
    scenario.kill(2);
    const write = scenario.send(command('rpush', 'list', 'x'), scenario.node(1));
    await scenario.until(
      'the key is free',
      () => write.reply !== undefined,
      1.5 * LONG_TXN_LEASE_MS,
    );
    expect(write.reply).toBe(1);
  },
);

it('keeps the order of long commands that must send their lock requests again', async () => {
  const scenario = await open(1);
  for (const { id } of scenario.cluster.nodes) scenario.slowDisk(id);
  const push = command('rpush', 'list', ...numbers(150).map((i) => i.padEnd(200)));
  const pushes = [scenario.send(push, scenario.node(1))];
  for (const id of [2, 3]) {
    await scenario.advance(300);
    pushes.push(scenario.send(push, scenario.node(id)));
  }
  await scenario.advance(LONG_TXN_LEASE_MS);
  expect(pushes[0]?.reply).toBeUndefined();
  await scenario.until('all have replies', () => pushes.every(({ reply }) => reply), 120_000);
  expect(pushes.map(({ reply }) => reply)).toEqual([150, 300, 450]);
});

it('completes although its keys expire while it runs', async () => {
  const scenario = await open(16);
  await scenario.execute(
    script("for i = 1, 300 do redis.call('set', 'k' .. i, i + 1, 'px', 200 + 5 * i) end"),
  );
  const rescue = script(`local saved = 0
    for i = 1, 300 do saved = saved + redis.call('persist', 'k' .. i) end
    return saved`);
  const saved = await scenario.execute(rescue);
  await scenario.advance(5000);
  expect(Number(saved)).toBeGreaterThan(0);
  expect(await scenario.execute(command('exists', ...numbers(301).map((i) => `k${i}`)))).toBe(
    saved,
  );
});

it('returns the same large reply to a retry', async () => {
  const scenario = await open(64);
  await scenario.execute(command('rpush', 'list', ...numbers(200).map((i) => i.padEnd(1000))));
  const requestId = scenario.nextRequestId();
  const replies = [];
  for (const node of scenario.cluster.nodes) {
    const attempt = scenario.send(command('lpop', 'list', '100'), node, requestId);
    await scenario.awaitReply(attempt);
    replies.push(plain(unwrapReply(attempt.reply as never)));
  }
  expect(replies).toEqual(Array(3).fill(numbers(100).map((i) => i.padEnd(1000))));
  expect(await scenario.execute(command('llen', 'list'))).toBe('100');
});

it('refuses a chain of renames that would not fit in a log entry, and keeps serving', async () => {
  const scenario = await open(4096, { shortCommandSteps: 100_000 });
  const key = (i: number): string => `{a}${'x'.repeat(30_000)}${i}`;
  const descending = Array.from({ length: 150 }, (_, i) => 150 - i);
  await scenario.execute(buildExec(descending.map((i) => command('rpush', key(i), `${i}`))));
  const shift = buildExec(descending.map((i) => command('rename', key(i), key(i + 1))));
  await expect(scenario.execute(shift)).rejects.toThrow('limited to 12 MiB of names');
  expect(await scenario.execute(command('lpop', key(1)))).toBe('1');
});

it('counts the objects of a reply against the memory limit', async () => {
  const scenario = await open(4096, SMALL_MEMORY);
  await scenario.execute(command('sadd', 'set', 'a'));
  await expect(scenario.execute(command('srandmember', 'set', '-600000'))).rejects.toThrow(
    OVER_LIMIT,
  );
});

it('runs commands in turn that only fit alone, and applies each once', async () => {
  const scenario = await open(4096, { memory: 360 * 1024 ** 2 });
  const keys = ['a', 'b', 'c'];
  for (const key of keys) await scenario.execute(command('setrange', key, '60000000', 'x'));
  const attempts = keys.map((key) =>
    scenario.send(buildExec([`incr n${key}`, `set ${key} v ifeq other`].map(parse))),
  );
  for (const attempt of attempts) await scenario.awaitReply(attempt);
  for (const key of keys) expect(await scenario.get(`n${key}`)).toBe('1');
});

it('refuses a command whose locks do not fit a smaller replica', async () => {
  const scenario = await Scenario.open({
    options: { shortCommandSteps: 3000 },
    before: (created) => {
      const { deps } = created.node(3);
      Object.assign(deps, { options: { ...deps.options, ...SMALL_MEMORY } });
    },
  });
  const fill = script(
    "local p = ('x'):rep(30000) for i = 1, 600 do redis.call('set', i .. p, 1) end",
  );
  await expect(scenario.execute(fill)).rejects.toThrow(/on node 3, .*--memory is 320 MiB/);
  expect(await scenario.execute(command('dbsize'))).toBe('0');
});

it('keeps the writes of staged chunks out of the lock tables', async () => {
  const scenario = await open(16);
  const values = numbers(100).map((i) => i.padEnd(10_000));
  const attempt = scenario.send(command('rpush', 'list', ...values));
  const chunks = () =>
    [...scenario.node(2).running!.raftStore!.replicas.values()].flatMap(({ stateMachine }) =>
      [...(stateMachine?.locks.chunks.values() ?? [])].flat(),
    );
  await scenario.until('half is staged', () => chunks().length >= 50);
  expect(serialize(chunks()).length).toBeLessThan(20_000);
  expect(await scenario.awaitReply(attempt)).toBe('100');
  expect(await scenario.execute(command('lindex', 'list', '7'))).toBe(values[7]);
});

it('lists the keys of many long prefixes', async () => {
  const scenario = await open(4096, { shortCommandSteps: 2 ** 21 });
  const list = script(`local p, found = string.rep('x', 300), 0
    redis.call('set', p .. 7, 1)
    for i = 1, 40 do found = found + #redis.call('keys', i .. '*') + #redis.call('keys', p .. i .. '*') end
    return found`);
  await scenario.execute(command('mset', '40', '1', `${'x'.repeat(300)}9`, '1'));
  // `40` matches `4*` and `40*`.
  expect(await scenario.execute(list)).toBe('4');
});
