/** The documents and queries of the search benchmarks. */
import assert from 'node:assert/strict';
import { createPrng } from '../../../src/common/prng.js';
import { waitFor } from '../../lib/process.js';
import { type CommandArgs, isError, type RespClient } from '../resp-client.js';

const STATUSES = ['open', 'paid', 'shipped', 'closed'];
/** Each customer has this many orders, and each region a hundred times as many. */
const ORDERS_PER_CUSTOMER = 10;
const ORDERS_PER_REGION = 1000;
const NOTE_WORDS = 120;
const VOCABULARY = 20_000;
const PIPELINE = 100;

const FIVE_FIELDS = [
  ...['$.status AS status TAG', '$.customer AS customer TAG', '$.region AS region TAG'],
  ...['$.total AS total NUMERIC', '$.created AS created NUMERIC'],
];

export const createIndex = (name: string, prefix: string, ...extraFields: string[]): CommandArgs =>
  `FT.CREATE ${name} ON JSON PREFIX 1 ${prefix} SCHEMA ${[...FIVE_FIELDS, ...extraFields].join(' ')}`.split(
    ' ',
  );

/** A JSON document of about 1 KB, whose note has words of very different frequencies. */
export function order(id: number, count: number): string {
  const random = createPrng(id);
  const word = () => `w${Math.floor(VOCABULARY ** (random.below(1e6) / 1e6)).toString(36)}ord`;
  return JSON.stringify({
    status: STATUSES[random.below(STATUSES.length)],
    customer: `c${id % (count / ORDERS_PER_CUSTOMER)}`,
    region: `r${id % (count / ORDERS_PER_REGION)}`,
    total: random.below(100_000) / 100,
    created: 1_700_000_000 + id,
    note: Array.from({ length: NOTE_WORDS }, word).join(' '),
  });
}

export const setOrder =
  (prefix: string, count: number) =>
  (id: number): CommandArgs => ['JSON.SET', `${prefix}${id}`, '$', order(id, count)];

/** Ten matches, sorted. */
export const customerQuery = (i: number, count: number): CommandArgs =>
  `FT.SEARCH orders @customer:{c${(i * 7919) % (count / ORDERS_PER_CUSTOMER)}} SORTBY total DESC`.split(
    ' ',
  );

/** A thousand matches, of which the ten largest are returned. */
export const regionQuery = (i: number, count: number): CommandArgs =>
  `FT.SEARCH orders @region:{r${i % (count / ORDERS_PER_REGION)}} SORTBY total DESC`.split(' ');

/** Queries that match a large share of all orders, by the name of their workload. */
export const BROAD_QUERIES: Readonly<Record<string, CommandArgs>> = {
  'all documents': ['FT.SEARCH', 'orders', '*'],
  'all documents, sorted': 'FT.SEARCH orders * SORTBY total DESC'.split(' '),
  'a quarter by one tag, sorted': 'FT.SEARCH orders @status:{open} SORTBY total DESC'.split(' '),
  'a quarter by a tag and a range, sorted': [
    ...['FT.SEARCH', 'orders', '@status:{open} @total:[100 +inf]'],
    ...'SORTBY total DESC TIMEOUT 60000'.split(' '),
  ],
};

/** Sends `count` commands in pipelines, over all connections at once. */
export async function sendAll(
  pool: readonly RespClient[],
  count: number,
  command: (i: number) => CommandArgs,
  pipeline = PIPELINE,
): Promise<void> {
  let next = 0;
  const send = async (connection: RespClient): Promise<void> => {
    while (next < count) {
      const commands = Array.from({ length: Math.min(pipeline, count - next) }, () =>
        command(next++),
      );
      assert.equal((await connection.pipeline(commands)).find(isError), undefined);
    }
  };
  await Promise.all(pool.map(send));
}

/** Waits until the index answers queries. */
export async function waitForIndex(connection: RespClient, name: string): Promise<void> {
  const isReady = async () => !isError(await connection.call('FT.SEARCH', name, '@total:[-1 -1]'));
  await waitFor(`index ${name}`, isReady, { timeoutMs: 3_600_000 });
}
