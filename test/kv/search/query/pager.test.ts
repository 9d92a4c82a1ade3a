/** Compares deep pages with a sort of all documents, and counts what finding them costs. */

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { parseSearch } from '../../../../src/kv/search/language/search-args.js';
import { DEFAULT_BLOCK_LIMITS } from '../../../../src/storage/store/index/run/header.js';
import { hash, MemoryIndex, schemaFrom, searchShards } from '../memory-index.js';

const SCHEMA = schemaFrom('SCHEMA few NUMERIC many NUMERIC url TAG title TEXT');
const COUNT = 12_000;

/** The keys are not in the order of any field. Every seventh document has no `many` and no `title`. */
const DOCUMENTS = Array.from({ length: COUNT }, (_, i) => {
  const mixed = (i * 7919) % COUNT;
  const title = `${'same start '.repeat(i % 5)}${mixed % 900}`;
  const fields: Record<string, string | number> = {
    few: i % 3,
    url: `https://example.com/${mixed % 5000}`,
    ...(i % 7 !== 0 && { many: mixed >> 1, title }),
  };
  return { key: `k${100_000 + i}`, fields };
});
type Document = (typeof DOCUMENTS)[number];

function shardsOf(documents: readonly Document[], shardOf: (i: number) => number, count: number) {
  const asText = ({ fields }: Document) =>
    Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, String(value)]));
  return Array.from({ length: count }, (_, shard) => {
    const own = documents.filter((_, i) => shardOf(i) === shard);
    return new MemoryIndex(
      SCHEMA,
      own.map((document) => [document.key, hash(asText(document))]),
      5,
      DEFAULT_BLOCK_LIMITS,
    );
  });
}

const byHash = (i: number): number => Math.imul(i ^ (i >>> 3), 0x9e3779b1) >>> 30;
const ONE = shardsOf(DOCUMENTS, () => 0, 1);
const EVEN = shardsOf(DOCUMENTS, byHash, 4);
/** As with one hash tag for each tenant. */
const SKEWED = shardsOf(DOCUMENTS, (i) => Math.floor(i / 5000), 4);

const parse = (line: string) =>
  parseSearch(
    SCHEMA,
    line.split(' ').map((arg) => Buffer.from(arg)),
  );

function sortedKeys(documents: readonly Document[], field: string, direction: number): string[] {
  const compare = ({ fields: { [field]: a } }: Document, { fields: { [field]: b } }: Document) => {
    if (a === undefined || b === undefined)
      return Number(a === undefined) - Number(b === undefined);
    return direction * (Number(a > b) - Number(a < b));
  };
  return documents.toSorted(compare).map(({ key }) => key);
}

describe('a page', () => {
  it('has the documents that a sort of all has there', async () => {
    const options = fc.record({
      shards: fc.constantFrom(0, 1, 2),
      field: fc.constantFrom('', 'few', 'many', 'url', 'title'),
      direction: fc.constantFrom(1, -1),
      offset: fc.oneof(
        fc.nat(30),
        fc.nat(COUNT + 100),
        fc.integer({ min: COUNT - 20, max: COUNT }),
      ),
      limit: fc.constantFrom(1, 10, 700),
    });
    await fc.assert(
      fc.property(options, async ({ shards, field, direction, offset, limit }) => {
        const sortBy = field && ` SORTBY ${field} ${direction > 0 ? 'ASC' : 'DESC'}`;
        const search = parse(`* LIMIT ${offset} ${limit}${sortBy}`);
        const { total, hits } = await searchShards(search, () => [ONE, EVEN, SKEWED][shards]!);
        expect(total).toBe(COUNT);
        expect(hits.map(({ key }) => key)).toEqual(
          sortedKeys(DOCUMENTS, field, direction).slice(offset, offset + limit),
        );
        expect(hits.every(({ fields }) => fields.length > 0)).toBe(true);
      }),
      { numRuns: 40 },
    );
  });

  it.each([
    ['one shard', ONE, 1, 10],
    ['even shards', EVEN, 2, 2000],
    ['skewed shards', SKEWED, 4, 4000],
  ])('is found on %s without reading the documents before it', async (_, shards, rounds, hits) => {
    for (const { used } of shards) used.reads = 0;
    const page = await searchShards(parse('* LIMIT 11000 10'), () => shards);
    expect(page.hits[0]?.key).toBe('k111000');
    expect(page.rounds).toBeLessThanOrEqual(rounds);
    expect(page.shipped).toBeLessThanOrEqual(hits);
    expect(shards.reduce((sum, { used }) => sum + used.reads, 0)).toBeLessThanOrEqual(10 + 2 * 4);
  });

  it.each([1, 40, 2000])('is exact if %i earlier documents go between two rounds', async (gone) => {
    const after = shardsOf(DOCUMENTS, (i) => (i < gone ? -1 : byHash(i)), 4);
    const page = await searchShards(parse('* LIMIT 3000 5'), (round) =>
      round === 0 ? EVEN : after,
    );
    expect(page.total).toBe(COUNT - gone);
    expect(page.hits.map(({ key }) => key)).toEqual(
      DOCUMENTS.slice(3000 + gone, 3005 + gone).map(({ key }) => key),
    );
  });
});
