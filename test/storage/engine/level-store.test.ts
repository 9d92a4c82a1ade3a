import { randomBytes } from 'node:crypto';
import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { createReadSlots } from '../../../src/storage/engine/abstract-store.js';
import { openLevelStore } from '../../../src/storage/engine/level-store.js';
import {
  type OrderedStore,
  type StoreBatch,
  StoreFailed,
  StoreOpenFailed,
  storeErrorCode,
} from '../../../src/storage/engine/ordered-store.js';

describe('LevelDB store', () => {
  let dir = '';
  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'rkv-level-'));
  });
  afterEach(() => rm(dir, { recursive: true, force: true }));

  it('keeps what was written over a restart', async () => {
    const first = await openLevelStore(join(dir, 'db'));
    const batch = first.batch();
    batch.put(Buffer.from('k'), Buffer.from('v'));
    await batch.write();
    await first.close();
    const second = await openLevelStore(join(dir, 'db'));
    expect(second.getSync(Buffer.from('k'))).toEqual(Buffer.from('v'));
    await second.getMany([Buffer.from('k')]);
    expect(second.tables?.reads.latency).toMatchObject({ sync: { count: 1 }, pool: { count: 1 } });
    expect(second.tables?.level0Count()).toBe(1);
    await second.close();
  });

  it('includes deleted records in size until they are compacted', async () => {
    const store = await openLevelStore(dir);
    const all = { gte: Buffer.from('a'), lt: Buffer.from('z') };
    const write = async (change: (batch: StoreBatch) => void) => {
      const batch = store.batch();
      change(batch);
      await batch.write();
      await store.makeDurable();
    };
    await write((batch) => batch.put(Buffer.from('k'), randomBytes(1_000_000)));
    await write((batch) => batch.del(Buffer.from('k')));
    expect(await store.size(all)).toBeGreaterThan(1_000_000);
    expect(await store.size({ ...all, lt: Buffer.from('b') })).toBe(0);
    await store.compact(all);
    expect(await store.size(all)).toBe(0);
    await store.close();
  });

  it('fills a memtable that is larger than a table', async () => {
    const store = await openLevelStore(dir, {
      writeBufferBytes: 16 * 1024 * 1024,
      freeBytes: async () => Infinity,
    });
    const files = await readdir(dir);
    for (const size of [9 * 1024 * 1024, 1]) {
      const batch = store.batch();
      batch.put(Buffer.from('k'), Buffer.alloc(size));
      await batch.write();
    }
    // The write after a full memtable starts a new log.
    expect(await readdir(dir)).toEqual(files);
    await store.close();
  });

  async function writeTable(store: OrderedStore, records: Record<string, Buffer | null>) {
    const batch = store.batch();
    for (const [key, value] of Object.entries(records)) {
      if (value === null) batch.del(Buffer.from(key));
      else batch.put(Buffer.from(key), value);
    }
    await batch.write();
    await store.makeDurable();
  }

  it('counts the bytes written to tables', async () => {
    const store = await openLevelStore(dir);
    await writeTable(store, { y: randomBytes(3 * 2 ** 20) });
    expect(store.tableBytesWritten!()).toBe(3 * 2 ** 20);
    await store.close();
  });

  it('fails with LEVEL_LOCKED if the directory is in use', async () => {
    const holder = await openLevelStore(dir);
    const error = await openLevelStore(dir).catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(StoreOpenFailed);
    expect((error as StoreOpenFailed).code).toBe('LEVEL_LOCKED');
    await holder.close();
  });

  it('fails on a corrupt CURRENT file and names the directory', async () => {
    await (await openLevelStore(dir)).close();
    expect(await readdir(dir)).toContain('CURRENT');
    await writeFile(join(dir, 'CURRENT'), 'rubbish');
    const error = await openLevelStore(dir).catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(StoreOpenFailed);
    expect((error as StoreOpenFailed).code).toBe('LEVEL_CORRUPTION');
    expect((error as StoreOpenFailed).message).toContain(dir);
  });

  it.each(['ldb', 'log'])(
    'rejects makeDurable if a new .%s file cannot be created',
    async (kind) => {
      const store = await openLevelStore(dir);
      const batch = store.batch();
      batch.put(Buffer.from('k'), Buffer.from('v'));
      await batch.write({ sync: false });
      const log = (await readdir(dir)).find((name) => name.endsWith('.log')) as string;
      // Block the file names that LevelDB will use next.
      for (let i = 1; i < 9; i++) {
        const number = Number.parseInt(log, 10) + i;
        await mkdir(join(dir, `${String(number).padStart(6, '0')}.${kind}`));
      }
      await expect(store.makeDurable()).rejects.toThrow(
        kind === 'ldb' ? /failed to flush.*\.ldb/ : 'LevelDB did not flush',
      );
      expect(await readdir(dir)).toContain(log);
      await store.close();
    },
  );

  it('completes makeDurable under concurrent writes', async () => {
    const store = await openLevelStore(dir);
    let stopped = false;
    const write = async (writer: number): Promise<void> => {
      for (let i = 0; !stopped; i++) {
        const batch = store.batch();
        batch.put(Buffer.from(`${writer}:${i % 100}`), Buffer.alloc(20_000, i));
        await batch.write({ sync: i % 2 === 0 });
      }
    };
    const writers = Promise.all([1, 2, 3].map(write));
    for (let i = 0; i < 40; i++) await store.makeDurable();
    stopped = true;
    await writers;
    await store.close();
  });

  it('reports ENOSPC for a full disk', () => {
    const full = Object.assign(new Error('IO error: /x/1.log: No space left on device'), {
      code: 'LEVEL_IO_ERROR',
    });
    expect(new StoreFailed('write', full).code).toBe('ENOSPC');
    const wrapped = Object.assign(new Error('not open', { cause: full }), {
      code: 'LEVEL_DATABASE_NOT_OPEN',
    });
    expect(storeErrorCode(wrapped)).toBe('ENOSPC');
    expect(storeErrorCode(new Error('odd'))).toBe('UNKNOWN');
  });
});

describe('read slots', () => {
  it('limits concurrency in FIFO order and releases a slot on failure', async () => {
    const slots = createReadSlots(2);
    let running = 0;
    let peak = 0;
    const order: number[] = [];
    const gates: (() => void)[] = [];
    const read = (n: number) =>
      slots.run(async () => {
        peak = Math.max(peak, ++running);
        await new Promise<void>((resolve) => gates.push(resolve));
        running--;
        order.push(n);
        if (n === 1) throw new Error('broken');
      });
    const all = Promise.allSettled([0, 1, 2, 3].map(read));
    while (order.length < 4) {
      gates.shift()?.();
      await Promise.resolve();
    }
    expect((await all).map((result) => result.status)).toEqual([
      'fulfilled',
      'rejected',
      'fulfilled',
      'fulfilled',
    ]);
    expect(peak).toBe(2);
    expect(order).toEqual([0, 1, 2, 3]);
  });
});
