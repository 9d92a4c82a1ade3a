import { MemoryLevel } from 'memory-level';
import { describe, expect, it } from 'vitest';
import {
  createReadSlots,
  type LevelDatabase,
  wrapLevelDatabase,
} from '../../../src/storage/engine/abstract-store.js';
import { StoreFailed } from '../../../src/storage/engine/ordered-store.js';

const noop = async (): Promise<void> => undefined;
const wrap = (database: LevelDatabase, onGarbage: (bytes: number) => void = noop) =>
  wrapLevelDatabase(database, createReadSlots(2), {
    makeDurable: noop,
    size: async () => 0,
    compact: noop,
    onGarbage,
  });

it('reports the native memory that batches and closed iterators leave behind', async () => {
  const database = new MemoryLevel({ keyEncoding: 'buffer', valueEncoding: 'buffer' });
  await database.open();
  let garbage = 0;
  const store = wrap(database as unknown as LevelDatabase, (bytes) => {
    garbage += bytes;
  });
  const batch = store.batch();
  for (const key of 'abc') batch.put(Buffer.from(key), Buffer.alloc(9999));
  await batch.write();
  expect(garbage).toBe(30_000);
  const iterator = store.iterate({ gte: Buffer.from('a'), lt: Buffer.from('z') });
  while ((await iterator.next(2)).length > 0);
  await iterator.close();
  // Only the last page, with one pair, is still allocated.
  expect(Math.floor(garbage / 10_000)).toBe(4);
  await store.close();
});

it('requests a sync for each batch and waits for it', async () => {
  const writeOptions: unknown[] = [];
  let completeWrite = (): void => undefined;
  const database = {
    batch: () => ({
      length: 1,
      put: () => undefined,
      del: () => undefined,
      write: (options: unknown) => {
        writeOptions.push(options);
        return new Promise<void>((resolve) => {
          completeWrite = resolve;
        });
      },
      close: async () => undefined,
    }),
  } as unknown as LevelDatabase;
  const store = wrap(database);
  const batch = store.batch();
  batch.put(Buffer.from('key'), Buffer.from('value'));
  let done = false;
  const writing = batch.write().then(() => {
    done = true;
  });
  await Promise.resolve();
  expect(writeOptions).toEqual([{ sync: true }]);
  expect(done).toBe(false);
  completeWrite();
  await writing;
});

describe('reads that wait for a slot', () => {
  /** Like the thread pool, answers in the next event-loop iteration. Records each read's length. */
  function openStore(valueFor: (key: Uint8Array) => Uint8Array | undefined) {
    const reads: number[] = [];
    const getMany = async (keys: readonly Uint8Array[]) => {
      reads.push(keys.length);
      await new Promise((resolve) => setImmediate(resolve));
      return keys.map(valueFor);
    };
    return { store: wrap({ getMany } as unknown as LevelDatabase), reads };
  }
  const keysOf = (count: number) => Array.from({ length: count }, (_, i) => Buffer.from(`${i}`));

  it('share round trips to the thread pool, and each gets its own values', async () => {
    const valueFor = (key: Uint8Array) => (Number(String(key)) % 5 === 0 ? undefined : key);
    const { store, reads } = openStore(valueFor);
    const requests = Array.from({ length: 3000 }, (_, i) =>
      keysOf(i % 3).map((key) => Buffer.from(`${key}${i}`)),
    );
    const found = await Promise.all(requests.map((keys) => store.getMany(keys)));
    expect(reads.length).toBeLessThan(30);
    expect(found).toEqual(requests.map((keys) => keys.map(valueFor)));
  });

  it('are merged less if the values are large', async () => {
    const large = Buffer.alloc(2 ** 20);
    const { store, reads } = openStore(() => large);
    await Promise.all(keysOf(200).map((key) => store.getMany([key])));
    expect(Math.max(...reads)).toBe(4);
  });

  it('fail only if one of their own keys is unreadable', async () => {
    const { store } = openStore((key) => {
      if (String(key) === '50') throw new Error('Corruption: bad block');
      return key;
    });
    const keys = keysOf(100);
    const found = await Promise.all(keys.map((key) => store.getMany([key]).catch((e) => e)));
    expect(found).toEqual(keys.map((key, i) => (i === 50 ? expect.any(StoreFailed) : [key])));
  });
});
