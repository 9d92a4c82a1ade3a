/** Reads of uncached records. */
import { expect, it } from 'vitest';
import type { MonoMs } from '../../../src/common/time.js';
import { at, command, Driver, toWork } from '../driver.js';

const KEYS = Array.from({ length: 300 }, (_, i) => `k${i}`);

/** Disables caches and synchronous reads. */
async function coldShard(name: string, ...args: string[]): Promise<Driver> {
  const driver = await Driver.open({ node: { syncReadBudgetMs: 0, keyCacheBytes: 0 } });
  for (const key of KEYS) await driver.write(name, key, ...args);
  return driver.restart();
}

it.each([
  ['values', 'set', ['v'], 'get', 'v'],
  ['hashes', 'hset', ['f', 'v'], 'hgetall', '[f, v]'],
])('concurrent reads of %s succeed', async (_, write, args, read, reply) => {
  const driver = await coldShard(write, ...args);
  expect(await Promise.all(KEYS.map((key) => driver.read(read, key)))).toEqual(
    KEYS.map(() => reply),
  );
});

it('evicts what it read, and applies an entry whose prefetched keys were evicted', async () => {
  const driver = await coldShard('set', '1');
  const entry = driver.entry((await driver.propose(command('incr', 'k0'))).payload);
  await driver.machine.prefetch(entry);
  expect(await driver.read('exists', ...KEYS)).toBe(`${KEYS.length}`);
  await expect.poll(() => driver.node.stats().recordsInMemory).toBe(0);
  driver.machine.apply(entry);
  expect(await driver.read('get', 'k0')).toBe('2');
});

it('stops loading when the deadline has passed', async () => {
  const { machine } = await coldShard('hset', 'f', 'v');
  const time = { now: at(0), wallOffsetMs: 0, logTimeSynced: true, deadline: 0 as MonoMs };
  await expect(machine.read(toWork(command('exists', 'k0')), time)).rejects.toMatchObject({
    code: 'TIMEOUT',
  });
});
