import { copyFile, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { openLevelStore } from '../../../src/storage/engine/level-store.js';
import { deleteOrphanTables, ManifestParser } from '../../../src/storage/engine/manifest.js';
import type { OrderedStore } from '../../../src/storage/engine/ordered-store.js';

let dir = '';
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'rkv-leftovers-'));
});
afterEach(() => rm(dir, { recursive: true, force: true }));

/** Parses the manifest as it grows by `step` bytes at a time. */
function liveTables(bytes: Buffer, step = bytes.length) {
  const parser = new ManifestParser();
  for (let end = step; end < bytes.length + step; end += step)
    parser.parse(bytes.subarray(parser.offset, end));
  return parser.liveTables;
}

const keyAt = (i: number) => Buffer.from(`key ${i}`);
const ALL = { gte: Buffer.from('a'), lt: Buffer.from('z') };

/** Writes each batch to its own SSTable. LevelDB then compacts some of them. */
async function fill(store: OrderedStore, tables: number): Promise<void> {
  for (let i = 0; i < tables; i++) {
    const batch = store.batch();
    batch.put(keyAt(i), Buffer.alloc(1000, i));
    batch.put(Buffer.from('in each'), Buffer.alloc(1000, i));
    await batch.write();
    await store.makeDurable();
  }
}

const tablesIn = async () => (await readdir(dir)).filter((name) => name.endsWith('.ldb')).sort();
const manifest = async () => {
  const name = (await readFile(join(dir, 'CURRENT'), 'latin1')).trim();
  return join(dir, name);
};

/** Creates a database whose manifest has records that span blocks. */
async function makeDatabase(): Promise<void> {
  const store = await openLevelStore(dir);
  const batch = store.batch();
  // The manifest stores each table's first and last key, so large keys make large records.
  for (const letter of ['b', 'y']) batch.put(Buffer.alloc(20_000, letter), Buffer.alloc(1));
  await batch.write();
  await store.compact(ALL);
  await fill(store, 12);
  await store.close();
}

it('finds the tables that LevelDB keeps when it opens', async () => {
  await makeDatabase();
  await (await openLevelStore(dir)).close();
  const live = liveTables(await readFile(await manifest()));
  expect([...(live ?? [])].map((n) => `${n}`.padStart(6, '0')).sort()).toEqual(
    (await tablesIn()).map((name) => name.slice(0, -4)),
  );
  expect(live?.size).toBeGreaterThan(0);
});

it('deletes only orphan tables', async () => {
  await makeDatabase();
  const tables = await tablesIn();
  await copyFile(join(dir, tables[0] as string), join(dir, '000998.ldb'));
  await writeFile(join(dir, '000999.ldb'), 'half a table');
  expect(deleteOrphanTables(dir)).toBeGreaterThanOrEqual(2);
  expect(deleteOrphanTables(dir)).toBe(0);
  const store = await openLevelStore(dir);
  for (let i = 0; i < 12; i++) expect(store.getSync(keyAt(i))?.[0]).toBe(i);
  await store.close();
});

it('ignores a truncated final manifest record', async () => {
  await makeDatabase();
  const bytes = await readFile(await manifest());
  const whole = liveTables(bytes);
  expect(liveTables(Buffer.concat([bytes, bytes.subarray(0, 5)]))).toEqual(whole);
  expect(liveTables(Buffer.concat([bytes, bytes.subarray(0, 20)]))).toEqual(whole);
});

it('deletes nothing if the manifest is unreliable', async () => {
  await makeDatabase();
  await writeFile(join(dir, '000999.ldb'), 'half a table');
  const path = await manifest();
  const good = await readFile(path);
  for (const at of [0, 6, 10, good.length >> 1]) {
    const bad = Buffer.from(good);
    bad[at] = (bad[at] ?? 0) ^ 1;
    expect(liveTables(bad), `byte ${at}`).toBeNull();
  }
  const [table] = [...(liveTables(good) ?? [])];
  await rm(join(dir, `${String(table).padStart(6, '0')}.ldb`));
  expect(deleteOrphanTables(dir)).toBe(0);
  await rm(join(dir, 'CURRENT'));
  expect(deleteOrphanTables(dir)).toBe(0);
});

it('finds the same tables in a manifest that is read while it grows', async () => {
  await makeDatabase();
  const bytes = await readFile(await manifest());
  expect(liveTables(bytes)?.size).toBeGreaterThan(0);
  for (const step of [1, 1000]) expect(liveTables(bytes, step)).toEqual(liveTables(bytes));
});
