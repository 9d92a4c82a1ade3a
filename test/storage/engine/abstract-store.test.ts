import { MemoryLevel } from 'memory-level';
import { expect, it } from 'vitest';
import {
  createReadSlots,
  type LevelDatabase,
  wrapLevelDatabase,
} from '../../../src/storage/engine/abstract-store.js';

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

it('lets neither iterators nor point reads wait for a backlog of the other', async () => {
  const started: string[] = [];
  const running: (() => void)[] = [];
  const read = (kind: string) => () => {
    started.push(kind);
    return new Promise((resolve) => running.push(() => resolve([])));
  };
  const database = { getMany: read('point'), iterator: () => ({ nextv: read('range') }) };
  const store = wrap(database as unknown as LevelDatabase);
  for (let i = 0; i < 2; i++) void store.iterate({ gte: Buffer.of(0), lt: Buffer.of(1) }).next(1);
  for (let i = 0; i < 4; i++) void store.getMany([]);
  while (running.length > 0) {
    running.shift()?.();
    await new Promise(setImmediate);
  }
  expect(started).toEqual(['range', 'point', 'point', 'range', 'point', 'point']);
});
