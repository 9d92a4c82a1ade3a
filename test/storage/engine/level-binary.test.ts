/**
 * What the patch changes in LevelDB (docs/internals/storage.md#the-patched-leveldb). Where it can,
 * the stock binary is the control.
 */
import { existsSync, readFileSync } from 'node:fs';
import {
  cp,
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  rm,
  stat,
  symlink,
  writeFile,
} from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { familySync } from 'detect-libc';
import { execa } from 'execa';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { loadLevelBinary } from '../../../src/storage/engine/level-binary.js';
import { type LevelStoreOptions, openLevelStore } from '../../../src/storage/engine/level-store.js';
import {
  isStoreCorruption,
  type OrderedStore,
  readPages,
  type StoreSnapshot,
} from '../../../src/storage/engine/ordered-store.js';
import { openShard, put } from '../store/helpers.js';
import { HAS_PATCH, STOCK } from './binaries.js';

const THREAD_IO = '/proc/thread-self/io';
const IS_GLIBC = familySync() === 'glibc';
const ALL = { gte: Buffer.from('a'), lt: Buffer.from('z') };
const KEYS = Array.from({ length: 100 }, (_, i) => Buffer.from(`k${1000 + i}`));
const valueFor = (key: Uint8Array, version = 'new') => `${key} ${version} `.repeat(30);

let dir: string;
let store: OrderedStore;
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'rkv-level-binary-'));
  store = await openLevelStore(dir);
});
afterEach(async () => {
  await store.close();
  await rm(dir, { recursive: true });
});

async function reopen(options: Partial<LevelStoreOptions> = {}): Promise<void> {
  await store.close();
  store = await openLevelStore(dir, options);
}

const listTables = async () => (await readdir(dir)).filter((name) => name.endsWith('.ldb')).sort();

/** Returns the table's path. A null version deletes the keys. */
async function writeTable(version: string | null, keys = KEYS): Promise<string> {
  const batch = store.batch();
  for (const key of keys) {
    if (version === null) batch.del(key);
    else batch.put(key, Buffer.from(valueFor(key, version)));
  }
  await batch.write();
  await store.makeDurable();
  return join(dir, (await listTables()).at(-1)!);
}

/** Checks each page as it arrives, because a caller may never read to the end. */
async function expectScan(source: OrderedStore | StoreSnapshot, reverse = false): Promise<void> {
  const expected = KEYS.map((key) => `${key},${valueFor(key)}`);
  if (reverse) expected.reverse();
  for await (const page of readPages(source, { ...ALL, reverse }, 20))
    expect(page.map(String)).toEqual(expected.splice(0, page.length));
  expect(expected).toEqual([]);
}

const expectValues = (values: readonly unknown[]) =>
  expect(values.map(String)).toEqual(KEYS.map((key) => valueFor(key)));

it('reads unordered, repeated and missing keys from a view', async () => {
  await writeTable(
    'new',
    KEYS.filter((_, i) => i % 7 !== 1),
  );
  const keys = [...KEYS.filter((_, i) => i % 5 !== 1).reverse(), KEYS[2]!, ALL.gte, ALL.lt];
  const view = store.snapshot();
  expect(await view.getMany(keys)).toEqual(await store.getMany(keys));
  await view.close();
});

it('falls back to the stock binary if the patched one does not load', async () => {
  await writeFile(join(dir, 'index.node'), 'built for another system');
  expect(loadLevelBinary(dir)).toEqual({
    ...STOCK,
    loadError: expect.stringContaining('index.node'),
  });
});

describe.skipIf(!HAS_PATCH)('the patched LevelDB', () => {
  it('compresses tables, which the stock binary can read', async () => {
    const compressed = await stat(await writeTable('new'));
    await reopen({ binary: STOCK });
    expect(store.tables).toMatchObject({ isPatched: false, isCompressed: true });
    await expectScan(store);
    expect((await stat(await writeTable('new'))).size).toBeGreaterThan(4 * compressed.size);
    await reopen();
    await expectScan(store);
  });

  it('measures the compression ratio of the shards', async () => {
    await reopen({ writeBufferBytes: 2 ** 20 });
    const { state, shard } = await openShard({ store });
    expect(state.compressionRatio).toBe(1);
    for (let i = 0; i < 20; i++) await put(shard, `k${i}`, Buffer.alloc(2 ** 20));
    await state.flush();
    await store.makeDurable();
    // One MiB of tables, and two memtables.
    expect(state.compressionRatio).toBeCloseTo(3 / 20);
    await state.close();
  });

  it.runIf(process.platform === 'linux')('does not map tables', async () => {
    const table = await writeTable('new');
    await expectScan(store);
    expect(await readFile('/proc/self/maps', 'utf8')).not.toContain(table);
    await reopen({ binary: STOCK });
    await expectScan(store);
    expect(await readFile('/proc/self/maps', 'utf8')).toContain(table);
  });

  it.runIf(existsSync(THREAD_IO))('seeks without reading on the event loop', async () => {
    await writeTable('new');
    const readCalls = () => Number(/syscr: (\d+)/.exec(readFileSync(THREAD_IO, 'utf8'))?.[1]);
    const iterator = store.iterate(ALL);
    const before = readCalls();
    for (let i = 0; i < 100; i++) iterator.seek(KEYS[i % 2 === 0 ? 0 : 99]!);
    // Reading the counter takes a few calls too.
    expect(readCalls() - before).toBeLessThan(10);
    expect((await iterator.next(5)).map(([key]) => key)).toEqual([KEYS[99]]);
    await iterator.close();
  });

  it('does not compact because of point reads', async () => {
    await writeTable('old');
    await writeTable('new', [KEYS[0]!, KEYS[99]!]);
    const tablesAfterReads = async () => {
      for (let i = 0; i < 1000; i++) store.getSync(KEYS[50]!);
      // A compaction of an empty range waits for the background thread.
      await store.compact({ gte: ALL.lt, lt: ALL.lt });
      return listTables();
    };
    for (let i = 0; i < 5; i++) expect(await tablesAfterReads()).toHaveLength(2);
    await reopen({ binary: STOCK });
    await expect.poll(tablesAfterReads).toHaveLength(1);
  });

  it('compacts the tombstones that scans keep crossing', async () => {
    await writeTable('old'.repeat(1000));
    await writeTable(null);
    const tablesAfterScan = async () => {
      for await (const page of readPages(store, ALL, 1)) expect.fail(`found ${page[0]?.[0]}`);
      // Tables that were replaced during the scan are deleted only by the next compaction request.
      await store.compact({ gte: ALL.lt, lt: ALL.lt });
      return listTables();
    };
    await expect.poll(tablesAfterScan, { interval: 1, timeout: 30_000 }).toEqual([]);
  });

  it('limits the memory of open tables', async () => {
    for (const key of KEYS) await writeTable('new', [key]);
    const tableIndexBytes = Math.floor(store.tables!.indexBytes() / 4);
    await reopen({ tableIndexBytes });
    expectValues(await store.getMany(KEYS));
    expect(store.tables!.indexBytes()).toBeGreaterThan(0);
    expect(store.tables!.indexBytes()).toBeLessThanOrEqual(tableIndexBytes);
  });

  // docs/guide/memory.md sizes memory by these figures.
  it.each([
    { valueBytes: 10_000, mibPerGib: 8 },
    { valueBytes: 1000, mibPerGib: 9 },
    { valueBytes: 100, mibPerGib: 19 },
  ])(
    'indexes a GiB of $valueBytes-byte values in up to about $mibPerGib MiB',
    async ({ valueBytes, mibPerGib }) => {
      const { state, shard } = await openShard({ store });
      const keyBytes = 20;
      const keys = Math.floor(2 ** 22 / (keyBytes + valueBytes));
      for (let i = 0; i < keys; i++)
        await put(shard, `${i}`.padStart(keyBytes, 'k'), Buffer.alloc(valueBytes));
      await state.flush();
      await store.makeDurable();
      const measured = (1024 * store.tables!.indexBytes()) / (keys * (keyBytes + valueBytes));
      await state.close();
      expect(measured).toBeGreaterThan(mibPerGib / 2);
      expect(measured).toBeLessThan(1.1 * mibPerGib);
    },
  );

  it('never returns missing or older data after a bit flip', async () => {
    await writeTable('old');
    const table = await writeTable('new');
    const intact = await readFile(table);
    const throughView = async (read: (view: StoreSnapshot) => Promise<void>) => {
      const view = store.snapshot();
      // From the next microtask, the view reads through its root iterator.
      await Promise.resolve(view).then(read).finally(view.close);
    };
    const reads = [
      async () => expectValues(KEYS.map(store.getSync)),
      async () => expectValues(await store.getMany(KEYS)),
      () => expectScan(store),
      () => expectScan(store, true),
      () => throughView(expectScan),
      () => throughView(async (view) => expectValues(await view.getMany(KEYS))),
    ];
    let detected = 0;
    // The filter, the index and the footer are at the end.
    for (let at = 0; at < intact.length; at += at < intact.length - 350 ? 151 : 5) {
      await writeFile(table, intact.with(at, intact[at]! ^ (1 << (at % 8))));
      await reopen();
      for (const read of reads) {
        await read().catch((error) => {
          if (!isStoreCorruption(error)) throw error;
        });
      }
      if (store.tables!.damage() !== null) detected++;
    }
    expect(detected).toBeGreaterThan(30);
  });

  it('keeps failing after an error, even if no block is readable', async () => {
    const table = await writeTable('new');
    const bytes = await readFile(table);
    // Makes the footer's handles claim terabytes.
    await writeFile(table, bytes.fill('ffffffffff7f', bytes.length - 48, bytes.length - 24, 'hex'));
    await reopen();
    const iterator = store.iterate(ALL);
    for (let i = 0; i < 2; i++) await expect(iterator.next(1)).rejects.toSatisfy(isStoreCorruption);
    iterator.seek(ALL.lt);
    await expect(iterator.next(1)).rejects.toSatisfy(isStoreCorruption);
    await iterator.close();
  });

  it('tells a cold record from a missing one, and never returns an older value for it', async () => {
    await writeTable('old');
    await writeTable('new', KEYS.slice(0, 50));
    await reopen();
    // This opens only the older table.
    await store.getMany([KEYS[50]!]);
    expect(store.getIfCached!(KEYS[49]!)).toBeUndefined();
    await store.getMany(KEYS);
    expect(String(store.getIfCached!(KEYS[49]!))).toBe(valueFor(KEYS[49]!));
    expect(store.getIfCached!(Buffer.from('k1049x'))).toBeNull();
    expect(store.tables?.damage()).toBeNull();
  });

  it('does not wait for a block that is missing from the page cache', async ({ skip }) => {
    skip(process.platform !== 'linux', 'RWF_NOWAIT is a Linux feature');
    const evict = join(dir, 'evict');
    await execa`cc -o ${evict} ${join(import.meta.dirname, 'evict.c')}`;
    await writeTable('old');
    const table = await writeTable('new');
    const { exitCode } = await execa(evict, [table], { reject: false });
    skip(exitCode === 2, 'the temporary directory does not support RWF_NOWAIT');
    const key = KEYS[99]!;
    const readLastBlockAfter = async (prepare: () => Promise<unknown>) => {
      // Empties LevelDB's own cache, and opens the table by reading its first block.
      await reopen();
      await store.getMany([KEYS[0]!]);
      await prepare();
      return store.getIfCached!(key);
    };
    expect(String(await readLastBlockAfter(() => readFile(table)))).toBe(valueFor(key));
    // The kernel may keep a busy page, or finish its read-ahead within the call.
    await expect.poll(() => readLastBlockAfter(() => execa(evict, [table]))).toBeUndefined();
    expectValues(await store.getMany(KEYS));
    expect(String(store.getIfCached!(key))).toBe(valueFor(key));
    expect(store.tables?.damage()).toBeNull();
  });

  it('stays writable and keeps reporting the damage if compactions are off', async () => {
    await writeTable('old');
    const table = await writeTable('new');
    await writeFile(table, (await readFile(table)).fill(0, 20, 30));
    await writeFile(join(dir, 'NO_COMPACTION'), '');
    await reopen();
    await store.compact(ALL);
    // LevelDB normally stops writes at 12 tables in level 0.
    for (let i = 0; i < 15; i++) await writeTable('newer', [KEYS[1]!]);
    expect(() => store.getSync(KEYS[0]!)).toThrow('block checksum mismatch');
    expect(String(store.getSync(KEYS[99]!))).toBe(valueFor(KEYS[99]!));
  });

  it('loads if the dependencies of classic-level are not hoisted', async () => {
    await cp('dist/classic-level', join(dir, 'patched'), { recursive: true });
    await mkdir(join(dir, 'node_modules'));
    for (const name of ['classic-level', 'detect-libc'])
      await symlink(resolve('node_modules', name), join(dir, 'node_modules', name));
    await execa({ cwd: dir, env: { NODE_PATH: '' } })`${process.execPath} patched`;
  });

  it.runIf(process.platform === 'linux')('loads only the binary for this system', async () => {
    const patched = join(dir, 'patched');
    await cp('dist/classic-level', patched, { recursive: true });
    await symlink(resolve('node_modules'), join(dir, 'node_modules'));
    const isMusl = (await readFile('/proc/self/maps', 'utf8')).includes('ld-musl');
    const own = `linux-${process.arch}-${isMusl ? 'musl' : 'glibc'}.node`;
    const binary = await readFile(join(patched, own));
    for (const system of ['x64-glibc', 'x64-musl', 'arm64-glibc', 'arm64-musl'])
      await writeFile(join(patched, `linux-${system}.node`), binary);
    await execa`${process.execPath} ${patched}`;
    await rm(join(patched, own));
    expect(loadLevelBinary(patched)).toEqual({ ...STOCK, loadError: expect.stringContaining(own) });
  });

  it.runIf(IS_GLIBC)('returns freed buffers between live ones to the system', async () => {
    const program = `
      const { trimHeap } = require('./dist/classic-level');
      const buffers = Array.from({ length: 4000 }, () => Buffer.allocUnsafeSlow(32768).fill(1));
      for (let i = 0; i < buffers.length; i++) if (i % 100 !== 99) buffers[i] = null;
      gc();
      gc();
      const before = process.memoryUsage.rss();
      trimHeap();
      console.log((before - process.memoryUsage.rss()) / 2 ** 20);`;
    const { stdout: freedMib } = await execa`${process.execPath} --expose-gc --eval ${program}`;
    expect(Number(freedMib)).toBeGreaterThan(100);
  });

  it('does not give a damaged block a new checksum in a compaction', async () => {
    await writeTable('old');
    const table = await writeTable('new');
    const bytes = await readFile(table);
    bytes.write('o', bytes.indexOf('new'));
    await writeFile(table, bytes);
    await reopen();
    await store.compact(ALL);
    expect(() => store.getSync(KEYS[0]!)).toThrow('block checksum mismatch');
    await expect(writeTable('newer')).rejects.toSatisfy(isStoreCorruption);
  });
});
