/** The documents and queries of the search benchmarks. The same ID and version always give the same document. */
import assert from 'node:assert/strict';
import { createPrng, type Prng } from '../../../src/common/prng.js';
import { timeMs, waitFor } from '../../lib/process.js';
import { median } from '../compare.js';
import { type CommandArgs, isError, type RespClient } from '../resp-client.js';
import type { Sample } from '../scenario.js';

const KINDS = 4;
const BRANDS = 100;
const PRODUCTS_PER_MODEL = 10;
const MAX_PRICE = 100_000;
const TEXT_WORDS = 20;
const VOCABULARY = 20_000;
const PIPELINE = 100;

export const SCHEMA = 'SCHEMA kind TAG brand TAG model TAG price NUMERIC SORTABLE text TEXT';

export const createIndex = (name: string, prefix: string): CommandArgs =>
  `FT.CREATE ${name} ON HASH PREFIX 1 ${prefix} ${SCHEMA}`.split(' ');

/** The frequency of a word is inversely proportional to its number, as in Zipf's law. */
export const randomWords = (random: Prng, length: number): string[] =>
  Array.from({ length }, () => `w${Math.floor(VOCABULARY ** (random.below(1e6) / 1e6))}`);

function product(id: number, count: number, version = 0) {
  const random = createPrng(id + version * count);
  return {
    kind: `k${random.below(KINDS)}`,
    brand: `b${random.below(BRANDS)}`,
    model: `m${(id + version) % (count / PRODUCTS_PER_MODEL)}`,
    price: random.below(MAX_PRICE),
    words: randomWords(random, TEXT_WORDS),
  };
}

type Product = ReturnType<typeof product>;

export const keyOf = (id: number): string => `product:${id}`;

/** Names and values, as for HSET. */
export function fieldsOf(id: number, count: number, version = 0): string[] {
  const { words, ...fields } = product(id, count, version);
  return Object.entries({ ...fields, text: words.join(' ') }).flatMap((pair) => pair.map(String));
}

export const setProduct = (id: number, count: number, version = 0): CommandArgs => [
  'HSET',
  keyOf(id),
  ...fieldsOf(id, count, version),
];

interface Query {
  readonly command: CommandArgs;
  /** What a document adds to the total. */
  readonly weigh: (product: Product) => number;
  readonly totalOf: (reply: unknown[]) => unknown;
}

const search = (query: string, options: string[], matches: (each: Product) => boolean): Query => ({
  command: ['FT.SEARCH', 'products', query, ...options],
  weigh: (each) => Number(matches(each)),
  totalOf: ([total]) => total,
});

const BY_PRICE = ['SORTBY', 'price', 'DESC'];

/** Each search returns ten documents and the exact total. The shares are those of all documents. */
export const QUERIES = {
  'a tag and a range (22%)': search(
    '@kind:{k0} @price:[12000 +inf]',
    BY_PRICE,
    ({ kind, price }) => kind === 'k0' && price >= 12_000,
  ),
  'a negated tag (75%)': search('-@kind:{k0}', BY_PRICE, ({ kind }) => kind !== 'k0'),
  'one common word (44%)': search('w3', [], ({ words }) => words.includes('w3')),
  'two common words (16%)': search(
    'w3 w4',
    [],
    ({ words }) => words.includes('w3') && words.includes('w4'),
  ),
  'a prefix (4.8%)': search('w123*', [], ({ words }) => words.some((w) => w.startsWith('w123'))),
  'a sum per tag (25%)': {
    command: [
      ...['FT.AGGREGATE', 'products', '@kind:{k0}'],
      ...'LOAD 1 @brand GROUPBY 1 @brand REDUCE SUM 1 @price AS sum'.split(' '),
    ],
    weigh: ({ kind, price }) => (kind === 'k0' ? price : 0),
    totalOf: ([, ...rows]) => (rows as string[][]).reduce((sum, row) => sum + Number(row[3]), 0),
  },
  'a tag (1%)': search('@brand:{b7}', BY_PRICE, ({ brand }) => brand === 'b7'),
  'a tag (ten matches)': search('@model:{m7}', BY_PRICE, ({ model }) => model === 'm7'),
} satisfies Record<string, Query>;

const totalsByCount = new Map<number, Map<Query, number>>();

/** The total by a full scan. */
function expectedTotal(query: Query, count: number): number {
  let totals = totalsByCount.get(count);
  if (totals === undefined) {
    totals = new Map(Object.values(QUERIES).map((each) => [each, 0]));
    totalsByCount.set(count, totals);
    for (let id = 0; id < count; id++) {
      const document = product(id, count);
      for (const [each, total] of totals) totals.set(each, total + each.weigh(document));
    }
  }
  return totals.get(query)!;
}

/** Repeats a command for `durationMs` as a warm-up, and as long again. Returns the median and the first time. */
export async function timeCommand(
  connection: RespClient,
  command: CommandArgs,
  durationMs: number,
  check: (reply: unknown[]) => void,
) {
  const repeat = async (): Promise<number[]> => {
    const times: number[] = [];
    for (const end = performance.now() + durationMs; times.length < 3 || performance.now() < end;) {
      let reply: unknown;
      times.push(await timeMs(async () => (reply = await connection.callWithArgs(command))));
      assert(Array.isArray(reply), `${command.slice(0, 3).join(' ')}: ${reply}`);
      check(reply);
    }
    return times;
  };
  const [firstMs] = await repeat();
  return { ms: median(await repeat()), 'first ms': firstMs! };
}

/**
 * Times each query whose workload `cases` selects, with one client that waits for each reply.
 *
 * @param tolerance - The share by which a total may differ from that of a full scan.
 */
export async function* timeQueries(
  connection: RespClient,
  { count, cases, durationMs }: { count: number; cases: RegExp; durationMs: number },
  phase: string,
  tolerance = 0,
): AsyncGenerator<Sample> {
  for (const [name, query] of Object.entries<Query>(QUERIES)) {
    const workload = `${phase}: ${name}`;
    if (!cases.test(workload)) continue;
    const total = expectedTotal(query, count);
    const check = (reply: unknown[]): void => {
      const found = Number(query.totalOf(reply));
      assert(Math.abs(found - total) <= tolerance * total, `${workload}: ${found}, not ${total}`);
    };
    yield { workload, metrics: await timeCommand(connection, query.command, durationMs, check) };
  }
}

/** Repeats all queries, until V8 has compiled their paths. That takes thousands of them. */
export async function warmUp(connection: RespClient, durationMs: number): Promise<void> {
  for (const end = performance.now() + durationMs; performance.now() < end;)
    for (const { command } of Object.values(QUERIES)) await connection.callWithArgs(command);
}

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
  const isReady = async () => !isError(await connection.call('FT.SEARCH', name, '@model:{none}'));
  await waitFor(`index ${name}`, isReady, { timeoutMs: 3_600_000 });
}

/** The size of the index of products as FT.INFO gives it, relative to that of their keys, names and values. */
export async function relativeIndexSize(connection: RespClient, count: number): Promise<number> {
  const info = (await connection.call('FT.INFO', 'products')) as unknown[];
  let [indexBytes, dataBytes] = [0, 0];
  for (let i = 0; i < info.length; i += 2)
    if (/^(?!total).*_mb$/.test(String(info[i]).replace('+', '')))
      indexBytes += Number(info[i + 1]) * 2 ** 20;
  const samples = 1000;
  for (let id = 0; id < count; id += count / samples)
    dataBytes += ((keyOf(id) + fieldsOf(id, count).join('')).length * count) / samples;
  return indexBytes / dataBytes;
}
