import { mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import {
  retryWithReserve,
  writeStartupReserve,
} from '../../../src/cluster/membership/startup-reserve.js';

let dir = '';
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'rkv-startup-reserve-'));
  await writeFile(join(dir, 'ballast'), 'x');
  await writeStartupReserve(dir);
});
afterEach(() => rm(dir, { recursive: true, force: true }));

const full = Object.assign(new Error('no space'), { code: 'ENOSPC' });
const unlocked = async () => true;

/** A start that fails with ENOSPC while there are more files than arguments. */
const startWith =
  (...remaining: string[]) =>
  async () => {
    const names = await readdir(dir);
    if (names.length > remaining.length) throw full;
    return names;
  };

it('deletes the reserve on a full disk, and the ballast only if that is not enough', async () => {
  expect(await retryWithReserve(dir, unlocked, startWith('1', '2'))).toEqual([
    'ballast',
    'ballast.first',
  ]);
  expect(await retryWithReserve(dir, unlocked, startWith('1'))).toEqual(['ballast']);
  await writeStartupReserve(dir);
  expect((await stat(join(dir, 'ballast.first'))).size).toBe(256 * 1024);
  expect(await retryWithReserve(dir, unlocked, startWith())).toEqual([]);
  await expect(retryWithReserve(dir, unlocked, () => Promise.reject(full))).rejects.toBe(full);
});

it('deletes nothing if the directory is locked or the error is unrelated', async () => {
  const locked = async () => false;
  await expect(retryWithReserve(dir, locked, startWith())).rejects.toBe(full);
  const other = new Error('other');
  await expect(retryWithReserve(dir, unlocked, () => Promise.reject(other))).rejects.toBe(other);
  expect(await readdir(dir)).toEqual(['ballast', 'ballast.first']);
});
