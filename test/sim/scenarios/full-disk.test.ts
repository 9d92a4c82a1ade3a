/** Which writes a cluster accepts while disks are below the reserve. */

import { describe, expect, it, vi } from 'vitest';
import { isErrorReply } from '../../../src/api/reply.js';
import type { Command } from '../../../src/api/request.js';
import { RkvError } from '../../../src/common/errors.js';
import { sha1Hex } from '../../../src/kv/scripting/source.js';
import { groupId } from '../../../src/shard/ids.js';
import { buildExec } from '../workload/operation.js';
import { command } from './client.js';
import { call } from './redis-client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const RESERVE_BYTES = 64 * 1024 * 1024;
/** Above the working space of a small store (16 MiB), but with nothing to spare. */
const NO_SPARE_BYTES = 19 * 1024 * 1024;
const options = { balanceMs: 0, diskReserveBytes: RESERVE_BYTES };
const UNLOCK = "if redis.call('get', 'a') == 'token' then redis.call('del', 'a') end";
const LONG_LOOP = 'for i = 1, 3e6 do end';

/** Translates `del a, set b 1` to Lua. With four shards, the keys `a` to `d` are in different ones. */
const calls = (lines: string): string =>
  lines
    .split(', ')
    .map((line) => `redis.pcall('${line.replaceAll(' ', "', '")}')`)
    .join(' ');

async function fillDisks(
  scenario: Scenario,
  nodes = scenario.cluster.nodes,
  freeBytes = RESERVE_BYTES / 2,
): Promise<void> {
  for (const { disk } of nodes) disk.faults.freeBytes = freeBytes;
  await scenario.until('the disks are low', () =>
    nodes.every(({ running }) => running?.raftStore?.health.diskSpaceLow),
  );
}

/** Sends the request once. Returns the code of its error, or `ran`. */
async function outcome(scenario: Scenario, request: Command, node = 1): Promise<string> {
  const attempt = scenario.send(request, scenario.node(node));
  await scenario.until('the reply arrives', () => attempt.reply !== undefined);
  const { reply = null } = attempt;
  return reply instanceof RkvError || isErrorReply(reply) ? reply.code : 'ran';
}

const STEPS = [
  [calls('llen b, get a'), 'ran'],
  [calls('pexpire a 600000, pexpire d 600000'), 'ran'],
  [calls('set a token px 600000'), 'ran'],
  [calls('set new '), 'FULL'],
  [calls('append a x'), 'FULL'],
  [calls('rpush b '), 'FULL'],
  [calls(`del a, set new ${'x'.repeat(100)}`), 'FULL'],
  [calls(`set d ${'y'.repeat(5001)}`), 'FULL'],
  [calls(`set d ${'y'.repeat(5000)}`), 'ran'],
  [calls('set new 1, del new'), 'ran'],
  [calls('lpop b'), 'ran'],
  [calls('del d, xadd c * event removed'), 'ran'],
  [UNLOCK, 'ran'],
] as const;

const LIBRARY = `#!lua name=steps\n${STEPS.map(
  ([code], i) => `redis.register_function('step${i}', function() ${code} end)`,
).join('\n')}`;
const script = (code: string): Command => command('eval', code, '1', 'a');

describe.each([1, 4])('with %i shards', (shards) => {
  it.each<[string, (code: string, step: number) => Command]>([
    ['a script', script],
    ['a function', (_, step) => command('fcall', `step${step}`, '1', 'a')],
    ['a script in MULTI', (code) => buildExec([command('llen', 'b'), script(code)])],
    ['a long script', (code) => script(`${code} ${LONG_LOOP}`)],
  ])('judges %s by its writes', async (_, toRequest) => {
    const scenario = await Scenario.open({ options: { ...options, shards } });
    await scenario.execute(command('function|load', LIBRARY));
    await scenario.execute(command('mset', 'a', 'token', 'd', 'x'.repeat(5000)));
    await scenario.execute(command('rpush', 'b', '1', '2', '3'));
    await fillDisks(scenario);
    for (const [i, [code, expected]] of STEPS.entries()) {
      expect(await scenario.get('a')).toBe('token');
      expect(await outcome(scenario, toRequest(code, i), 1 + (i % 3)), `step ${i}`).toBe(expected);
    }
    expect(await scenario.execute(command('exists', 'a', 'd', 'new'))).toBe('0');
    expect(await scenario.execute(command('lrange', 'b', '0', '-1'))).toBe('2,3');
  });
});

it('counts only the writes to shards that are low on space', async () => {
  const scenario = await Scenario.open({ replicas: 1, options: { ...options, shards: 4 } });
  const value = 'x'.repeat(500);
  await scenario.set('c', value);
  expect(scenario.leader(1)).not.toBe(scenario.leader(2));
  await fillDisks(scenario, [scenario.leader(1)!]);
  expect(await outcome(scenario, script(calls('del c, set b 1')))).toBe('FULL');
  expect(await outcome(scenario, script(calls(`get b, append c ${value}`)))).toBe('ran');
});

it('runs allow-oom scripts and retries, but no plain write beside a script', async () => {
  const scenario = await Scenario.open({ options });
  const node = scenario.node(1);
  const push = script("return redis.call('rpush', 'a', 'x')");
  const requestId = scenario.nextRequestId();
  await scenario.execute(push, node, requestId);
  await fillDisks(scenario);
  expect(await scenario.awaitReply(scenario.send(push, node, requestId))).toBe('1');
  for (const [request, expected] of [
    [script(`#!lua flags=allow-oom\n${calls('set b 1')}`), 'ran'],
    [buildExec([script(calls('del a')), command('set', 'b', '2')]), 'FULL'],
  ] as const)
    expect(await outcome(scenario, request)).toBe(expected);
});

it('loads new scripts while the script store is small', async () => {
  const scenario = await Scenario.open({ options });
  await scenario.set('a', 'token');
  await fillDisks(scenario);
  const load = (source: string) => outcome(scenario, command('script|load', source));
  // Like redis-py's `Lock.release()`, which never sends EVAL.
  const unlock = command('evalsha', sha1Hex(Buffer.from(UNLOCK)), '1', 'a');
  expect(await outcome(scenario, unlock)).toBe('NO_SCRIPT');
  expect(await load(UNLOCK)).toBe('ran');
  expect(await outcome(scenario, unlock, 2)).toBe('ran');
  expect(await scenario.execute(command('exists', 'a'))).toBe('0');

  const loadAndAdd = buildExec([command('script|load', 'return 1'), script(calls('set a 1'))]);
  expect(await outcome(scenario, loadAndAdd)).toBe('FULL');
  for (const [i, expected] of ['ran', 'ran', 'ran', 'ran', 'FULL'].entries())
    expect(await load(`return ${i} --${'x'.repeat(900_000)}`)).toBe(expected);
});

it.each([1, 4])('judges concurrent scripts separately, with %i shards', async (shards) => {
  const scenario = await Scenario.open({ options: { ...options, shards } });
  await scenario.execute(command('rpush', 'b', ...'123456'));
  await fillDisks(scenario);
  const attempts = Array.from({ length: 12 }, (_, i) => {
    const code = calls(i % 2 === 0 ? 'get a, lpop b' : 'set a 1, llen b');
    return scenario.send(command('eval', code, '2', 'a', 'b'), scenario.node(2));
  });
  await scenario.until('all reply', () => attempts.every(({ reply }) => reply !== undefined));
  expect(attempts.map(({ reply }) => (reply instanceof RkvError ? reply.code : 'ran'))).toEqual(
    attempts.map((_, i) => (i % 2 === 0 ? 'ran' : 'FULL')),
  );
  expect(await scenario.execute(command('exists', 'a', 'b'))).toBe('0');
});

describe.each([1, 4])('without spare space, with %i shards', (shards) => {
  it('accepts only the writes that need none', async () => {
    const scenario = await Scenario.open({ options: { ...options, shards } });
    const large = 'x'.repeat(5000);
    await scenario.execute(command('mset', 'a', large, 'b', 'small', 'd', large));
    await scenario.set('lock', 'token', ['PX', '600000']);
    await scenario.execute(command('sadd', 'c', '1', '2', '3'));
    await fillDisks(scenario, undefined, NO_SPARE_BYTES);
    const steps = [
      [command('expire', 'a', '600'), 'FULL'],
      // The expiry index would grow.
      [command('expire', 'b', '600'), 'FULL'],
      [script(calls('expire b 600')), 'FULL'],
      [script(`#!lua flags=allow-oom\n${calls('set new 1')}`), 'FULL'],
      [command('getex', 'a', 'ex', '600'), 'FULL'],
      [command('rename', 'a', 'e'), 'FULL'],
      [command('move', 'a', '1'), 'FULL'],
      [buildExec([command('del', 'b'), command('expire', 'd', '600')]), 'FULL'],
      [command('expire', 'lock', '900'), 'ran'],
      [command('srem', 'c', '1'), 'ran'],
      [command('del', 'b', 'd'), 'ran'],
    ] as const;
    for (const [i, [request, expected]] of steps.entries())
      expect(await outcome(scenario, request, 1 + (i % 3)), `step ${i}`).toBe(expected);
    await fillDisks(scenario);
    await scenario.advance(1000);
    for (const [request] of steps.slice(4, 6)) expect(await outcome(scenario, request)).toBe('ran');
  });
});

describe('a long command above the reserve', () => {
  const small = { balanceMs: 0, diskReserveBytes: 256 * 1024 };
  const write = (bytes: number) =>
    script(`redis.call('set', 'a', string.rep('x', ${bytes})) ${LONG_LOOP}`);

  it.each(['leader', 'followers'])('is refused if it does not fit on the %s', async (where) => {
    const scenario = await Scenario.open({ options: small });
    await scenario.advance(3000);
    for (const node of scenario.cluster.nodes)
      if ((node === scenario.leader(1)) === (where === 'leader'))
        node.disk.faults.freeBytes = 512 * 1024;
    await scenario.advance(3000);
    expect(await outcome(scenario, write(300_000))).toBe('FULL');
    expect(await outcome(scenario, write(100_000))).toBe('ran');
  });

  it('is refused, and releases its keys, if the space is gone when it stages', async () => {
    const scenario = await Scenario.open({ nodes: 1, options: small });
    const node = scenario.node(1);
    node.workerDelayMs = () => 1500;
    const attempt = scenario.send(write(100_000));
    // By now the command has its lock, and has been told that there is space.
    await scenario.advance(500);
    node.disk.faults.freeBytes = 110 * 1024;
    await expect(scenario.awaitReply(attempt)).rejects.toThrow('below the reserve');
    expect(await scenario.execute(command('del', 'a'))).toBe('0');
  });
});

describe('a leader with a larger disk than its followers', () => {
  async function open() {
    const scenario = await Scenario.open({ options });
    await scenario.set('a', 'x'.repeat(5000));
    const followers = scenario.cluster.nodes.filter((node) => node !== scenario.leader(1));
    return { scenario, followers };
  }

  it('is not held back by one of them', async () => {
    const { scenario, followers } = await open();
    await fillDisks(scenario, followers.slice(1), NO_SPARE_BYTES);
    await scenario.advance(1000);
    expect(await outcome(scenario, command('set', 'b', '1'))).toBe('ran');
  });

  it('does not fill one of them while the other is down', async () => {
    const { scenario, followers } = await open();
    const { id } = scenario.leader(1)!;
    await fillDisks(scenario, followers.slice(1), NO_SPARE_BYTES);
    followers[0]!.kill('the test stops it', false);
    await scenario.advance(3000);
    expect(await outcome(scenario, command('set', 'b', '1'), id)).toBe('FULL');
    expect(await outcome(scenario, command('del', 'a'), id)).toBe('ran');
  });

  it('does not fill a majority, so that deletes can still commit', async () => {
    const { scenario, followers } = await open();
    await fillDisks(scenario, followers, NO_SPARE_BYTES);
    await scenario.advance(1000);
    await expect(scenario.awaitReply(scenario.send(command('set', 'b', '1')))).rejects.toThrow(
      'too few replicas of shard 1 are up and have enough free disk space',
    );
    expect(await outcome(scenario, command('expire', 'a', '600'))).toBe('FULL');
    expect(await outcome(scenario, command('del', 'a'))).toBe('ran');
    for (const { disk } of followers) disk.faults.freeBytes = null;
    await scenario.set('b', '1');
  });
});

it('keeps the log for a follower that restarts, since it has no room for a snapshot', async () => {
  const scenario = await Scenario.open({ options: { ...options, maxInflightBytes: 32 * 1024 } });
  await scenario.set('{k}0', 'x'.repeat(4000));
  // The leader retains no more log for a silent follower than twice the shard's data.
  await scenario.set('other', 'x'.repeat(100_000));
  await fillDisks(scenario);
  await scenario.advance(1000);
  const leader = scenario.leader(1)!;
  const follower = scenario.cluster.nodes.find((node) => node !== leader)!;
  const log = (node: typeof leader) => node.running!.raftStore!.replicas.get(groupId(1))!.view();
  const { lastIndex } = log(follower);
  follower.kill('the test restarts it', false);
  let renames = 0;
  const rename = () => command('rename', `{k}${renames}`, `{k}${renames + 1}`);
  while (renames < 100 && (await outcome(scenario, rename(), leader.id)) === 'ran') {
    renames++;
    await scenario.advance(100);
  }
  expect(renames).toBeLessThan(20);
  expect(await outcome(scenario, command('del', 'missing'), leader.id)).toBe('ran');
  await scenario.advance(3000);
  expect(log(leader).lastCompacted.index).toBeLessThanOrEqual(lastIndex);
  follower.start();
  await scenario.execute(rename(), leader);
});

it.each([
  ['with spare space', RESERVE_BYTES / 2, 'ran'],
  ['without spare space', NO_SPARE_BYTES, 'FULL'],
])('treats the TTL of a field like that of a key, %s', async (_, freeBytes, expected) => {
  const scenario = await Scenario.open({ options });
  await scenario.execute(command('hset', 'hash', 'field', 'x'.repeat(5000)));
  await fillDisks(scenario, undefined, freeBytes);
  const request = command('hexpire', 'hash', '600', 'fields', '1', 'field');
  expect(await outcome(scenario, request)).toBe(expected);
});

it('refuses a new index, but still answers queries and drops indexes', async () => {
  const scenario = await Scenario.open({ options: { ...options, shards: 2 } });
  const create = (name: string) => command('ft.create', name, 'SCHEMA', 'status', 'TAG');
  const count = () => call(scenario, 1, ['FT.SEARCH old @status:{open} LIMIT 0 0']);
  for (const key of ['a', 'b', 'c']) await scenario.execute(command('hset', key, 'status', 'open'));
  await scenario.execute(create('old'));
  expect(await count()).toEqual([[3]]);
  await fillDisks(scenario);
  expect(await outcome(scenario, create('new'))).toBe('FULL');
  await scenario.execute(command('del', 'a'));
  expect(await count()).toEqual([[2]]);
  expect(await outcome(scenario, command('ft.dropindex', 'old', 'DD'))).toBe('ran');
  expect(await scenario.execute(command('exists', 'b', 'c'))).toBe('0');
});
