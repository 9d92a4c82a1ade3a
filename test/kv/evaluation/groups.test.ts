/** Groups of requests in one shard. */

import * as fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import type { Command } from '../../../src/api/request.js';
import type { MonoMs } from '../../../src/common/time.js';
import { encodeExec } from '../../../src/kv/commands/transaction.js';
import { decodeEntry, encodeEntry } from '../../../src/kv/entry/codec.js';
import { groupRequest, toRequest } from '../../../src/kv/request.js';
import { openMemoryStore } from '../../../src/storage/engine/memory-store.js';
import { testClock } from '../../storage/store/helpers.js';
import { KEYS, readCommand, writeCommand } from '../arbitraries.js';
import { command, Driver } from '../driver.js';

const group = (...commands: Command[]) => groupRequest(commands.map(toRequest));

it('gives the same replies, revisions and stored data as separate requests', async () => {
  const revisions = fc.constantFrom(...KEYS).map((key) => command('rkv.get', key));
  const member = fc.oneof({ arbitrary: writeCommand, weight: 4 }, readCommand, revisions);
  const groups = fc.array(fc.tuple(writeCommand, fc.array(member, { maxLength: 12 })), {
    minLength: 1,
    maxLength: 4,
  });
  await fc.assert(
    fc.property(groups, async (all) => {
      const drivers = await Promise.all([Driver.open(), Driver.open(), Driver.open()]);
      const [leader, follower, model] = drivers;
      for (const [first, others] of all) {
        const expected: string[] = [];
        for (const each of [first, ...others])
          expected.push((await model.send(group(each))).slice(1, -1));
        const { reply, payload, commit } = await leader.propose(group(first, ...others));
        expect(reply).toBe(`[${expected.join(', ')}]`);
        await Promise.all([commit(), follower.apply(payload)]);
      }
      for (const { state } of [leader, follower]) expect(state.digest()).toBe(model.state.digest());
      for (const { node } of drivers) await node.close();
    }),
    { numRuns: 40 },
  );
}, 120_000);

it('commits a prefix if it grows too large, and repeats that reply for a retry', async () => {
  const driver = await Driver.open();
  await driver.write('set', 'large', 'x'.repeat(600_000));
  const copy = (to: string) => command('copy', 'large', to);
  const request = group(command('incr', 'n'), copy('a'), copy('b'), command('incr', 'n'));
  const requestId = driver.nextRequestId();
  for (const _ of ['first try', 'retry'])
    expect(await driver.send(request, requestId)).toBe('[1, 1]');
  expect([await driver.read('exists', 'a', 'b'), await driver.read('get', 'n')]).toEqual([
    '1',
    '1',
  ]);
});

it('ends before a member that exceeds its budget', async () => {
  const driver = await Driver.open();
  const runaway = command('eval', 'redis.call("incr", "n") while true do end', 0);
  const reply = await driver.send(group(command('incr', 'n'), runaway));
  expect(reply).toBe('[1]');
  expect(await driver.send(group(runaway, command('incr', 'n')))).toBe('over-budget');
  expect(await driver.read('get', 'n')).toBe('1');
});

it('ends once it has read many large values, however small the replies are', async () => {
  const before = await Driver.open();
  const keys = ['a', 'b', 'c'];
  for (const key of keys) await before.write('set', key, Buffer.alloc(8 << 20, key));
  const driver = await before.restart();
  const reads = group(...keys.map((key) => command('getrange', key, 0, 0)));
  expect(await driver.send(reads)).toBe('[a, b]');
});

it('aborts a member that watches a key which an earlier member has created and deleted', async () => {
  const driver = await Driver.open();
  const revision = Number((await driver.read('rkv.revision', 'k')).slice(1, -1));
  const watched = [{ database: 0, key: Buffer.from('k'), revision }];
  const exec = encodeExec({ watched, commands: [command('incr', 'n')] }, 0);
  await driver.send(group(exec, command('set', 'k', 1), command('del', 'k'), exec));
  expect(await driver.read('get', 'n')).toBe('1');
});

it('does not try a script again for a while once it has exceeded its budget twice in a row', async () => {
  const driver = await Driver.open();
  const spin = (count: number) =>
    driver.write('eval', 'for i = 1, ARGV[1] do end return 1', 0, count);
  const outcomes = [
    await spin(1e9),
    await spin(1),
    await spin(1e9),
    await spin(1e9),
    await spin(1),
  ];
  expect(outcomes.join()).toBe('over-budget,1,over-budget,over-budget,over-budget');
  driver.time += 2000;
  expect(await spin(1)).toBe('1');
});

it('logs an entry that can be decoded if a reply is nested as deeply as possible', async () => {
  const driver = await Driver.open();
  const cyclic = command('eval', 'local t = {} t[1] = t return t', '1', 'k');
  const request = group(cyclic, command('eval', 'return 1', '1', 'k'));
  const { reply, payload } = await driver.propose(request);
  expect(reply).toMatch(/reached lua stack limit.*, 1\]/);
  expect(() => decodeEntry(encodeEntry(payload))).not.toThrow();
});

it.each([
  { member: 'a command', readMs: 0, loads: 0 },
  { member: 'a command', readMs: 5, loads: 1 },
  { member: 'a script', readMs: 0, loads: 0 },
  { member: 'a script', readMs: 5, loads: 1 },
])('reruns $member $loads times if a read takes $readMs ms', async ({ member, readMs, loads }) => {
  const store = await openMemoryStore();
  const reads = vi.spyOn(store, 'getSync');
  const clock = { ...testClock(), monotonic: () => (readMs * reads.mock.calls.length) as MonoMs };
  const driver = await Driver.open({ store, node: { clock, syncReadBudgetMs: 50 } });
  const keys = Array.from({ length: 40 }, (_, i) => `key${i}`);
  await driver.write('mset', ...keys.flatMap((key) => [key, 1]));
  const increments = keys.map((key) =>
    member === 'a script'
      ? command('eval', "return redis.call('incr', KEYS[1])", 1, key)
      : command('incr', key),
  );
  expect(await (await driver.restart()).propose(group(...increments))).toMatchObject({
    reply: `[${keys.map(() => 2).join(', ')}]`,
    loads,
  });
});
