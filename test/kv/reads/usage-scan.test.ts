import { expect, it } from 'vitest';
import { usageCall } from '../../../src/api/kv-calls.js';
import { replyOf } from '../../../src/api/reply.js';
import { collectUsage } from '../../../src/api/usage.js';
import { usageTables } from '../../../src/cli/usage-view.js';
import { command, Driver } from '../driver.js';

const measure = (driver, prefix, limit = 10) =>
  collectUsage(
    { databases: [0], prefix, limit },
    async (_database, cursor) => {
      const { args, decode } = usageCall(cursor, prefix, ':/');
      return decode(replyOf(await driver.readRaw(command('rkv.usage', ...args))));
    },
    () => undefined,
  );

it('adds up what MEMORY USAGE reports, by prefix and type', async () => {
  const driver = await Driver.open();
  const fields = Array.from({ length: 400 }, (_, i) => [`f${i}`, 'v'.repeat(50)]).flat();
  await driver.write('hset', 'user:1:profile', ...fields);
  await driver.write('sadd', 'user:1:tags', 'a', 'b');
  await driver.write('set', 'user:2', 'x', 'EX', 100);
  await driver.write('set', 'img/\xff', 'x'.repeat(3000));
  await driver.write('json.set', 'plain', '$', '{"a":1}');
  const size = async (key) => replyOf(await driver.readRaw(command('memory|usage', key)));
  const keys = ['user:1:profile', 'user:1:tags', 'user:2', 'img/\xff', 'plain'];
  const [profile, tags, two, image, plain] = await Promise.all(keys.map(size));

  const usage = await measure(driver, '', 2);
  expect(usage).toMatchObject({
    keys: 5,
    bytes: profile + tags + two + image + plain,
    prefixes: [
      { prefix: 'user:', keys: 3, bytes: profile + tags + two },
      { prefix: 'img/', keys: 1, bytes: image },
    ],
    rest: { keys: 1, bytes: plain },
    largest: [
      { key: 'user:1:profile', type: 'hash', bytes: profile },
      { key: 'img/\xff', type: 'string', bytes: image },
    ],
    isExact: true,
  });
  expect(usage.types).toContainEqual({ type: 'string', keys: 2, bytes: two + image });
  expect(usageTables(usage, 'escaped')).toMatch(/\nuser: +3 .* \d\d% █+.*\nimg\/\\xff +string/s);
  expect(await measure(driver, 'user:')).toMatchObject({
    prefixes: [{ prefix: 'user:1:', keys: 2 }],
    rest: { keys: 1, bytes: two },
  });
});

it('counts each key once over several pages, also within one bucket', async () => {
  const driver = await Driver.open();
  for (let batch = 0; batch < 10; batch++)
    await driver.write(
      'mset',
      ...Array.from({ length: 450 }, (_, i) => [`${batch}-${i}:{tag}`, '']).flat(),
    );
  expect(await measure(driver, '')).toMatchObject({ keys: 4500, rest: { keys: 4490 } });
});

it('counts each key once if a read covers small buckets and ends within a large one', async () => {
  const driver = await Driver.open();
  const pairs = (count, name) => Array.from({ length: count }, (_, i) => [name(i), '']).flat();
  await driver.write('mset', ...pairs(600, (i) => `spread:${i}`));
  await driver.write('mset', ...pairs(1200, (i) => `tagged:{tag}${i}`));
  await driver.node.flush();
  expect((await measure(driver, '')).prefixes).toMatchObject([
    { prefix: 'tagged:', keys: 1200 },
    { prefix: 'spread:', keys: 600 },
  ]);
  expect(await measure(driver, 'spread:')).toMatchObject({ keys: 600 });
});

it('keeps a large prefix among too many to count, and says that it is not exact', async () => {
  let pages = 0;
  const readPage = async () => ({
    cursor: ++pages < 60 ? '\0\0' : null,
    types: [['string', 2001, 3000]],
    prefixes: [
      ['big:', 1, 1000],
      ...Array.from({ length: 2000 }, (_, i) => [`${pages}-${i}:`, 1, 1]),
    ],
    largest: [],
  });
  expect(
    await collectUsage({ databases: [3], prefix: '', limit: 1 }, readPage, () => undefined),
  ).toMatchObject({
    prefixes: [{ database: 3, prefix: 'big:', keys: 60, bytes: 60_000 }],
    rest: { keys: 120_000 },
    isExact: false,
  });
});
