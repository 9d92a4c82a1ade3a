import { randomBytes } from 'node:crypto';
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { openLevelStore } from '../../../src/storage/engine/level-store.js';

const MIB = 1024 * 1024;

let dir = '';
afterEach(() => rm(dir, { recursive: true, force: true }));

it.each([
  ['small SSTables when disk space is short', 60 * MIB, 4],
  ['SSTables for a compaction that fits in the reserve of a small disk', 1000 * MIB, 2],
  ['large SSTables when disk space is plentiful', 20_000 * MIB, 1],
])('makes %s', async (_, free, tables) => {
  dir = await mkdtemp(join(tmpdir(), 'rkv-table-size-'));
  const store = await openLevelStore(dir, { freeBytes: async () => free });
  for (let round = 0; round < 2; round++) {
    const batch = store.batch();
    for (let i = 0; i < 50; i++) batch.put(Buffer.from(`k${i}`), randomBytes(100_000));
    await batch.write();
    await store.makeDurable();
    await store.compact({ gte: Buffer.from('k'), lt: Buffer.from('l') });
  }
  const names = (await readdir(dir)).filter((name) => name.endsWith('.ldb'));
  if (tables === 1) expect(names.length).toBe(1);
  else expect(names.length).toBeGreaterThanOrEqual(tables);
  await store.close();
});
