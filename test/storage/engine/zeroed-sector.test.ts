/**
 * What each binary does with 4 KiB of zeros in a table that was never compressed. These tests keep
 * the table in docs/guide/install.md true, including its warnings about the stock binary.
 */
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { describe, expect, it, onTestFinished } from 'vitest';
import { openLevelStore } from '../../../src/storage/engine/level-store.js';
import { HAS_PATCH, STOCK } from './binaries.js';

const SECTOR_BYTES = 4096;
/** Enough keys for a Bloom filter of three sectors. */
const KEYS = 10_000;

/** Prints the distinct results of point reads and of a scan. It has its own process, which may abort. */
const READER = `
  const [binary, dir] = process.argv.slice(1);
  const db = new (require(binary).ClassicLevel)(dir, { verifyChecksums: true });
  db.open().then(async () => {
    const [get, scan] = [new Set(), new Set()];
    try { for await (const value of db.values()) scan.add(value); } catch { scan.add('error'); }
    try { for (let i = 0; i < ${KEYS}; i++) get.add(db.getSync('k' + i)); } catch { get.add('error'); }
    console.log(JSON.stringify({ get: [...get].sort(), scan: [...scan].sort() }));
    await db.close();
  });`;

/** @param offset - Where the zeros start in the newer table. If negative, it counts from the end. */
async function readAfterDamage(binary: string, offset: number) {
  const dir = await mkdtemp(join(tmpdir(), 'rkv-zeroed-'));
  onTestFinished(() => rm(dir, { recursive: true }));
  const store = await openLevelStore(dir, { binary: STOCK });
  for (const value of ['old', 'new']) {
    const batch = store.batch();
    for (let i = 0; i < KEYS; i++) batch.put(Buffer.from(`k${i}`), Buffer.from(value));
    await batch.write();
    await store.makeDurable();
  }
  await store.close();
  const tables = (await readdir(dir)).filter((name) => name.endsWith('.ldb')).sort();
  const path = join(dir, tables.at(-1)!);
  const bytes = await readFile(path);
  bytes.subarray(offset).fill(0, 0, SECTOR_BYTES);
  await writeFile(path, bytes);
  const args = ['--eval', READER, join(import.meta.dirname, '../../..', binary), dir];
  const { signal, stdout } = await execa(process.execPath, args, { cwd: dir, reject: false });
  return signal ?? JSON.parse(stdout);
}

describe.each([
  { part: 'records', offset: SECTOR_BYTES, stock: 'SIGABRT' },
  { part: 'filter', offset: -2 * SECTOR_BYTES, stock: { get: ['new', 'old'], scan: ['new'] } },
  { part: 'index', offset: -SECTOR_BYTES, stock: { get: ['error'], scan: ['error', 'old'] } },
])('zeros in the $part', ({ offset, stock }) => {
  it('have the documented effect on the stock binary', async () => {
    expect(await readAfterDamage('node_modules/classic-level', offset)).toEqual(stock);
  });

  it.skipIf(!HAS_PATCH)('never make the patched binary return a wrong value', async () => {
    const { get, scan } = await readAfterDamage('dist/classic-level', offset);
    for (const result of [...get, ...scan]) expect(result).toMatch(/^(new|error)$/);
  });
});
