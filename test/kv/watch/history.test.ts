/** What one user's watches can take from those of the others. */
import { expect, it } from 'vitest';
import {
  MAX_NESTED_WATCH_PREFIXES,
  MAX_WATCH_SELECTORS,
  MAX_WATCH_VALUE_BYTES,
} from '../../../src/api/watch.js';
import { MAX_VISITED_EVENTS, readHistory } from '../../../src/kv/reads/watch.js';
import { endOfRevision, type Position } from '../../../src/kv/watch/position.js';
import { Driver } from '../driver.js';

const TTL_MS = 60_000;

async function register(driver: Driver, user: string | null, ...selectors: string[]) {
  const { range: buckets } = driver.state.descriptor;
  const result = await driver.send({
    kind: 'watch-register',
    selectors,
    ttlMs: TTL_MS,
    user,
    buckets,
  });
  return result !== 'OVERLOADED';
}

function read({ machine, state }: Driver, selector: string, position: Position) {
  const { range, revision } = state.descriptor;
  const request = { selector, position, scanFrom: null, maxBytes: 1 << 20 };
  return readHistory(machine.watches, request, range, revision);
}

it("limits a user's selectors across a restart, until they expire", async () => {
  // The shard of the tag `b` has a quarter of the limit, and one user gets half of that.
  let driver = await Driver.open({ descriptor: { range: { first: 0, last: 63 } } });
  const keys = Array.from({ length: MAX_WATCH_SELECTORS / 8 }, (_, i) => `\0k{b}${i}`);
  expect(await register(driver, 'eve', ...keys)).toBe(true);
  driver = await driver.restart();
  expect(await register(driver, 'eve', '\0k{b}new')).toBe(false);
  expect(await register(driver, null, '\0k{b}new')).toBe(false);
  expect(await register(driver, 'eve', '\0k{b}1')).toBe(true);
  expect(await register(driver, 'ann', '\0k{b}other')).toBe(true);
  driver.time += 2 * TTL_MS;
  for (const value of [1, 2]) await driver.write('set', 'b', value);
  expect(await register(driver, 'eve', '\0k{b}new')).toBe(true);
});

it("limits a user's nested prefixes in any order", async () => {
  const driver = await Driver.open();
  for (let length = MAX_NESTED_WATCH_PREFIXES; length > 0; length--)
    expect(await register(driver, 'eve', `\0p${'a'.repeat(2 * length)}`)).toBe(true);
  for (const prefix of ['', 'aaa', 'a'.repeat(1000)])
    expect(await register(driver, 'eve', `\0p${prefix}`)).toBe(false);
  expect(await register(driver, 'eve', '\0paab')).toBe(true);
  expect(await register(driver, 'ann', '\0p')).toBe(true);
});

it.each([false, true])(
  "keeps a user's events while another floods (restart: %s)",
  async (restart) => {
    const history = { watchHistoryBytes: 10_000, watchRetentionMs: TTL_MS };
    let driver = await Driver.open({ machine: { history } });
    await register(driver, 'eve', '\0pann', '\0peve');
    await register(driver, 'ann', '\0pann');
    const start = endOfRevision(driver.state.descriptor.revision);
    await driver.write('set', 'ann', 'v');
    if (restart) driver = await driver.restart();
    for (let i = 0; i < 30; i++) await driver.write('set', 'eve', 'v'.repeat(10_000));
    expect(read(driver, '\0peve', start)).toBeNull();
    expect(read(driver, '\0pann', start)?.events).toMatchObject([{ key: 'ann' }]);
  },
);

it("keeps a burst within the node's memory", async () => {
  const history = { watchHistoryBytes: 1 << 20, watchRetentionMs: TTL_MS, maxBurstBytes: 50_000 };
  const driver = await Driver.open({ machine: { history } });
  await register(driver, 'ann', '\0pann');
  for (let i = 0; i < 30; i++) await driver.write('set', 'ann', 'v'.repeat(10_000));
  expect(driver.machine.watches.bytes).toBeLessThan(61_000);
});

it('skips a bounded number of unrelated events in one read', async () => {
  const driver = await Driver.open();
  await register(driver, 'ann', '\0pbusy', '\0pquiet');
  const start = endOfRevision(driver.state.descriptor.revision);
  const pairs = Array.from({ length: MAX_VISITED_EVENTS + 1 }, (_, i) => [`busy{a}${i}`, 'v']);
  for (let i = 0; i < pairs.length; i += 2000)
    await driver.write('mset', ...pairs.slice(i, i + 2000).flat());
  await driver.write('set', 'quiet', 'v');
  const first = read(driver, '\0pquiet', start)!;
  expect(first).toMatchObject({ events: [], hasMore: true });
  const second = read(driver, '\0pquiet', first.position);
  expect(second).toMatchObject({ events: [{ key: 'quiet' }], hasMore: false });
});

it('reports the whole value of a chunked string, unless it is too large', async () => {
  const driver = await Driver.open();
  await register(driver, 'ann', '\0pk');
  const start = endOfRevision(driver.state.descriptor.revision);
  await driver.write('setrange', 'k', 20_000, 'end');
  await driver.write('setrange', 'k', 0, 'start');
  await driver.write('setrange', 'k', MAX_WATCH_VALUE_BYTES, 'x');
  expect(read(driver, '\0pk', start)?.events.map(({ value }) => value)).toEqual([
    `${''.padEnd(20_000, '\0')}end`,
    `${'start'.padEnd(20_000, '\0')}end`,
    null,
  ]);
});
