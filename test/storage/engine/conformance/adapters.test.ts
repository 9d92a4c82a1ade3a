import { cp, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll } from 'vitest';
import { openLevelStore } from '../../../../src/storage/engine/level-store.js';
import { openMemoryStore } from '../../../../src/storage/engine/memory-store.js';
import { BINARIES } from '../binaries.js';
import { orderedStoreConformance } from './ordered-store.js';

let dir = '';
let opened = 0;
beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'rkv-store-'));
});
afterAll(() => rm(dir, { recursive: true, force: true }));

orderedStoreConformance('memory', openMemoryStore);
for (const binary of BINARIES)
  orderedStoreConformance(
    `${binary.isPatched ? 'patched' : 'stock'} LevelDB`,
    () => openLevelStore(join(dir, String(++opened)), { binary }),
    async (store) => {
      // In the worst case, a power failure loses all of LevelDB's log files.
      const after = join(dir, `${opened} after`);
      const filter = (path: string): boolean => !path.endsWith('.log');
      await cp(join(dir, String(opened)), after, { recursive: true, filter });
      await store.close();
      return openLevelStore(after, { binary });
    },
  );
