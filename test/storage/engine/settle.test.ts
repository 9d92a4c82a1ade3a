import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { createMemtableFlusher } from '../../../src/storage/engine/memtable-flush.js';

let dir = '';
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'rkv-settle-'));
  await writeFile(join(dir, '000007.log'), '');
});
afterEach(() => rm(dir, { recursive: true, force: true }));

const complain = async (): Promise<void> => undefined;

it('does not wait for the compaction that LevelDB is busy with', async () => {
  let end = (): void => undefined;
  let asked = 0;
  const settle = createMemtableFlusher({
    dir,
    checkWritable: complain,
    async compactEmptyRange() {
      asked++;
      // As LevelDB does it: the new one is there before the old one goes.
      await writeFile(join(dir, '000009.log'), '');
      await rm(join(dir, '000007.log'), { force: true });
      await new Promise<void>((resolve) => {
        end = resolve;
      });
    },
  });
  await settle();
  // The next one takes no second thread.
  const next = settle();
  await new Promise((resolve) => setImmediate(resolve));
  expect(asked).toBe(1);
  end();
  await expect.poll(() => asked).toBe(2);
  await rm(join(dir, '000009.log'));
  await next;
  end();
});

it('says so when a log has stayed', async () => {
  const settle = createMemtableFlusher({
    dir,
    checkWritable: complain,
    compactEmptyRange: async () => undefined,
  });
  await expect(settle()).rejects.toThrow('000007.log was not written into a table');
});
