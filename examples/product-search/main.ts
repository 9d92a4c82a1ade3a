/**
 * The product search of a small shop, with node-redis. It loads a catalog, indexes it, and runs the
 * queries of a storefront.
 *
 *     npx --no-install rkv cluster run -n 3 -- npx tsx examples/product-search/main.ts [WORDS]
 */
import { createClient } from 'redis';

const INDEX = 'products';
const PAGE_SIZE = 3;
const PRICE_STEP = 100;

const { REDIS_URL } = process.env;
if (!REDIS_URL) {
  console.error('Usage: rkv cluster run -n 3 -- npx tsx examples/product-search/main.ts [WORDS]');
  process.exit(2);
}

type Product = { name: string; description: string; tags: string[]; price: number; stock: number };

const CATALOG: [name: string, description: string, tags: string, price: number, stock: number][] = [
  ['Trail runner', 'A light shoe for running on rough ground', 'shoes outdoor', 120, 8],
  ['Road racer', 'A cushioned shoe for long runs', 'shoes', 150, 1],
  ['Hiking boot', 'A waterproof leather boot', 'shoes outdoor', 180, 5],
  ['Rain jacket', 'A waterproof shell that packs small', 'clothing outdoor', 140, 12],
  ['Running socks', 'Merino wool, two pairs', 'clothing', 18, 40],
  ['Wool sweater', 'Warm enough for winter hikes', 'clothing outdoor', 95, 0],
  ['Head torch', 'Lights the trail when you run at night', 'gear outdoor', 35, 20],
  ['Dry bag', 'A waterproof bag of 20 liters', 'gear outdoor', 25, 16],
];

const redis = await createClient({ url: REDIS_URL }).connect();

for (const [i, [name, description, tags, price, stock]] of CATALOG.entries()) {
  const product: Product = { name, description, tags: tags.split(' '), price, stock };
  await redis.json.set(`product:${i + 1}`, '$', product);
}

// The index also covers the keys that exist already. Queries wait until it has read them all.
if (!(await redis.ft._list()).includes(INDEX)) {
  await redis.ft.create(
    INDEX,
    {
      '$.name': { type: 'TEXT', AS: 'name', WEIGHT: 3 },
      '$.description': { type: 'TEXT', AS: 'description' },
      '$.tags[*]': { type: 'TAG', AS: 'tags' },
      '$.price': { type: 'NUMERIC', AS: 'price' },
      '$.stock': { type: 'NUMERIC', AS: 'stock' },
    },
    { ON: 'JSON', PREFIX: 'product:' },
  );
}

interface Filters {
  /** What the customer typed. */
  readonly words?: string;
  readonly tag?: string;
  readonly maxPrice?: number;
  readonly cheapestFirst?: boolean;
  /** Starts at 1. */
  readonly page?: number;
}

/** Selects products that are in stock. */
function toQuery({ words = '', tag, maxPrice }: Filters) {
  // The customer's input travels in parameters, where it cannot be taken for query syntax.
  const parameters: Record<string, string | number> = { maxPrice: maxPrice ?? '+inf' };
  const conditions = ['@stock:[1 +inf]', '@price:[0 $maxPrice]'];
  for (const [i, word] of (words.match(/[\p{L}\p{N}]+/gu) ?? []).entries()) {
    parameters[`word${i}`] = word;
    conditions.push(`$word${i}`);
  }
  if (tag !== undefined) {
    parameters.tag = tag;
    conditions.push('@tags:{$tag}');
  }
  return { query: conditions.join(' '), parameters };
}

/** The best matches come first, unless they are sorted by price. */
async function findProducts(filters: Filters) {
  const { cheapestFirst, page = 1 } = filters;
  const { query, parameters } = toQuery(filters);
  const { total, documents } = await redis.ft.search(INDEX, query, {
    PARAMS: parameters,
    LIMIT: { from: (page - 1) * PAGE_SIZE, size: PAGE_SIZE },
    ...(cheapestFirst && { SORTBY: 'price' }),
    DIALECT: 2,
  });
  return { total, products: documents.map(({ value }) => value as unknown as Product) };
}

/** Counts all matches by tag and by price range, for the links that narrow a search. */
async function findFacets(filters: Filters) {
  const { query, parameters } = toQuery(filters);
  const count = { type: 'COUNT', AS: 'count' } as const;
  const [tags, prices] = await Promise.all([
    redis.ft.aggregate(INDEX, query, {
      PARAMS: parameters,
      STEPS: [
        // A product counts once for each tag in its array.
        { type: 'GROUPBY', properties: '@tags', REDUCE: count },
        { type: 'SORTBY', BY: [{ BY: '@count', DIRECTION: 'DESC' }, '@tags'] },
      ],
    }),
    redis.ft.aggregate(INDEX, query, {
      PARAMS: parameters,
      STEPS: [
        { type: 'APPLY', expression: `floor(@price / ${PRICE_STEP}) * ${PRICE_STEP}`, AS: 'from' },
        { type: 'GROUPBY', properties: '@from', REDUCE: count },
        { type: 'SORTBY', BY: '@from' },
      ],
    }),
  ]);
  return {
    tags: tags.results.map((row) => `${row.tags} (${row.count})`),
    prices: prices.results.map(
      (row) => `$${row.from} to $${Number(row.from) + PRICE_STEP} (${row.count})`,
    ),
  };
}

async function show(title: string, filters: Filters): Promise<void> {
  const [{ total, products }, { tags, prices }] = await Promise.all([
    findProducts(filters),
    findFacets(filters),
  ]);
  console.log(`${title}: ${total} found`);
  for (const { name, price } of products) console.log(`  ${name}, $${price}`);
  if (total > 0) console.log(`  Tags: ${tags.join(', ')}\n  Prices: ${prices.join(', ')}`);
}

const words = process.argv.slice(2).join(' ');
if (words !== '') {
  await show(words, { words });
} else {
  // Words are stemmed, so this also finds "run" and "runs".
  await show('Running', { words: 'running' });
  await show('Waterproof, up to $150', { words: 'waterproof', maxPrice: 150, cheapestFirst: true });
  await show('Outdoor, page 2', { tag: 'outdoor', cheapestFirst: true, page: 2 });

  // A query sees every acknowledged write, so there is no need to wait for the index.
  await redis.json.numIncrBy('product:2', '$.stock', -1);
  await show('Shoes, after the last Road racer is sold', { tag: 'shoes', cheapestFirst: true });
}
await redis.close();
