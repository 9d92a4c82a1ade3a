/** MEMORY USAGE must be the size of a string's records, and close to that of a collection's. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { storedBytes, totalBytes } from '../../../../src/storage/store/encoding/records.js';
import type { KeyMeta } from '../../../../src/storage/store/types.js';
import { DEFAULT_PAGE_BYTES } from '../../../../src/storage/tree/page.js';
import { fields, setElements, updateTree } from '../collection-helpers.js';
import { openShard, put, refFor } from '../helpers.js';

const text = fc.string({ unit: 'binary-ascii', maxLength: 20 });
const deadline = fc.option(fc.nat({ max: 2 ** 40 }), { nil: undefined });

async function measure(make: (shard: Shard) => Promise<void>, key: string) {
  const { state, shard, store } = await openShard();
  await make(shard);
  await state.flush();
  let bytes = 0;
  const records = store.iterate({ gte: Buffer.of(0, 0, 0, 1), lt: Buffer.of(0xff) });
  for (const [name, value] of await records.next(1000)) bytes += name.length + value.length;
  await records.close();
  const ref = refFor(key);
  await shard.load([{ ...ref, need: 'meta' }]);
  const meta = shard.meta(ref) as KeyMeta;
  const reported = storedBytes(Buffer.from(key), {
    dataBytes: totalBytes(meta),
    expiresAt: meta.expiresAt,
    nextElementExpiry: meta.tree?.nextElementExpiry ?? null,
  });
  await state.close();
  return { reported, bytes };
}

type Shard = Awaited<ReturnType<typeof openShard>>['shard'];

it('counts a string and its expiry record', async () => {
  await fc.assert(
    fc.property(text, text, deadline, async (key, value, at) => {
      const { reported, bytes } = await measure((shard) => put(shard, key, value, at), key);
      expect(reported).toBe(bytes);
    }),
    { numRuns: 50 },
  );
});

it.each([1, 30, 3000])('estimates a collection of %i elements', async (count) => {
  const options = { leafBytes: DEFAULT_PAGE_BYTES, nextElementExpiry: 44 };
  const { reported, bytes } = await measure(
    (shard) => updateTree(shard, 'h', setElements(fields(count)), options),
    'h',
  );
  expect(reported).toBeLessThanOrEqual(bytes);
  expect(reported).toBeGreaterThan(0.85 * bytes);
});
