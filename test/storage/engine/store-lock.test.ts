import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { openLevelStore } from '../../../src/storage/engine/level-store.js';
import { lockStore } from '../../../src/storage/engine/store-lock.js';
import { holdStore } from '../../support/hold-store.js';

it('excludes other processes without modifying the store', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'rkv-store-'));
  const end = await holdStore(dir);
  const before = await readdir(dir);
  expect(await lockStore(dir)).toBe(null);
  await end();
  const lock = await lockStore(dir);
  expect(await readdir(dir)).toEqual(before);
  await expect(holdStore(dir)).rejects.toThrow('LEVEL_LOCKED');
  await lock?.release();
  await (await openLevelStore(dir)).close();
  await (await lockStore(join(dir, 'none')))?.release();
  await rm(dir, { recursive: true });
});
