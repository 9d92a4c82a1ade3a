import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from '../../src/common/clock.js';
import { openLevelStore } from '../../src/storage/engine/level-store.js';
import { FileMonitor } from '../../src/storage/file-monitor.js';
import { nodeLogFs } from '../../src/storage/wal/fs.js';
import { ageManifest } from './engine/aged-manifest.js';

it('tells a lost table from an obsolete one in a store with a long manifest', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'rkv-file-monitor-'));
  onTestFinished(() => rm(dir, { recursive: true }));
  const db = join(dir, 'db');
  const store = await openLevelStore(db);
  const batch = store.batch();
  batch.put(Buffer.from('key'), Buffer.from('value'));
  await batch.write();
  await store.makeDurable();
  await store.close();
  expect(ageManifest(db, 30_000)).toBeGreaterThan(2e6);
  const live = join(db, (await readdir(db)).find((name) => name.endsWith('.ldb'))!);
  const obsolete = join(db, '000001.ldb');
  await writeFile(obsolete, '');
  await writeFile(join(dir, 'node.json'), '');
  await mkdir(join(dir, 'wal'));

  const onLost = vi.fn();
  const monitor = new FileMonitor({ dir, files: nodeLogFs, clock: systemClock, onLost });
  await monitor.start();
  onTestFinished(() => monitor.stop());
  await rm(obsolete);
  await rm(live);
  await expect.poll(() => onLost.mock.calls[0]?.[0].message).toContain(live);
});
