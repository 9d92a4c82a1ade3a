/** The comparison of document counts, with scripted replies to FT.INFO on both sides. */
import { expect, it, vi } from 'vitest';
import type { Client } from '../../../src/client/client.js';
import { compareCounts } from '../../../src/tools/migrate/index-counts.js';
import type { RedisMaster } from '../../../src/tools/migrate/redis-source.js';

type Reply = () => unknown[];

vi.mock('node:timers/promises', () => ({ setTimeout: async () => undefined }));
vi.mock('../../../src/tools/migrate/redis-source.js', async (original) => ({
  ...(await original<object>()),
  withRedis: (reply: Reply, use: (connection: object) => unknown) =>
    use({ call: async () => reply() }),
}));

/** Repeats the last count. */
const counts =
  (...values: number[]): Reply =>
  () => ['num_docs', Buffer.from(`${values.length > 1 ? values.shift() : values[0]}`)];
const growing = counts(...Array.from({ length: 99 }, (_, i) => 10 + i));

it.each([
  ['masters that count their own documents', [counts(2), counts(3)], counts(5), 'equal'],
  ['a coordinator that counts them all', [counts(5), counts(5)], counts(5), 'equal'],
  ['a mismatch that passes', [counts(5)], counts(4, 4, 5), 'equal'],
  ['an index that keeps changing', [growing], counts(5), 'unverified'],
  [
    'an index that is being filled',
    [counts(5)],
    () => ['num_docs', 1, 'indexing', 1],
    'unverified',
  ],
  ["valkey-search's backfill", [() => ['backfill_in_progress', '1']], counts(5), 'unverified'],
  [
    'a document that rkv could not index',
    [counts(5)],
    () => ['num_docs', 4, 'hash_indexing_failures', 1],
    { index: 'orders', expected: [5], actual: 4, failures: 1 },
  ],
])('judges %s', async (_, masters, ours, outcome) => {
  const client = { call: async () => ours() } as unknown as Client;
  const options = { waitTimeoutMs: 0, catchUp: async () => undefined };
  expect(
    await compareCounts(client, masters as unknown as RedisMaster[], { name: 'orders' }, options),
  ).toEqual(outcome);
});
