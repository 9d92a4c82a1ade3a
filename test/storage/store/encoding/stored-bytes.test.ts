/** MEMORY USAGE must equal the actual size of a key's records. */
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { storedBytes } from '../../../../src/storage/store/encoding/stored-bytes.js';
import type { KeyMeta } from '../../../../src/storage/store/types.js';
import { updateCollection } from '../collection-helpers.js';
import { openShard, put, refFor } from '../helpers.js';

const text = fc.string({ unit: 'binary-ascii', maxLength: 20 });
const deadline = fc.option(fc.nat({ max: 2 ** 40 }), { nil: undefined });

async function check(make: (shard: Shard) => Promise<void>, key: string): Promise<void> {
  const { state, shard, store } = await openShard();
  await make(shard);
  await state.flush();
  let bytes = 0;
  const records = store.iterate({ gte: Buffer.of(0, 0, 0, 1), lt: Buffer.of(0xff) });
  for (const [name, value] of await records.next(1000)) bytes += name.length + value.length;
  await records.close();
  const ref = refFor(key);
  await shard.load([{ ...ref, need: 'meta' }]);
  const { size, expiresAt, stats } = shard.meta(ref) as KeyMeta;
  const sizes = {
    size,
    expiresAt,
    elementCount: stats?.records ?? 0,
    elementBytes: stats?.bytes ?? 0,
    nextElementExpiry: stats?.nextElementExpiry ?? null,
  };
  expect(storedBytes(Buffer.from(key), sizes)).toBe(bytes);
  await state.close();
}

type Shard = Awaited<ReturnType<typeof openShard>>['shard'];

it('counts a string and its expiry record', async () => {
  await fc.assert(
    fc.asyncProperty(text, text, deadline, (key, value, at) =>
      check((shard) => put(shard, key, value, at), key),
    ),
    { numRuns: 50 },
  );
});

it('counts a collection with all elements', async () => {
  const elements = fc.dictionary(text, text, { minKeys: 1, maxKeys: 8, noNullPrototype: true });
  await fc.assert(
    fc.asyncProperty(text, elements, deadline, (key, changes, nextElementExpiry) =>
      check((shard) => updateCollection(shard, key, changes, nextElementExpiry ?? null), key),
    ),
    { numRuns: 50 },
  );
});
