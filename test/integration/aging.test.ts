import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { LOG_INDEX_BYTES_PER_ENTRY } from '../../src/config/memory.js';
import { openLevelStore } from '../../src/storage/engine/level-store.js';
import { ageManifest } from '../storage/engine/aged-manifest.js';
import { HAS_PATCH } from '../storage/engine/binaries.js';

let dir = '';
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'rkv-aging-'));
});
afterEach(() => rm(dir, { recursive: true, force: true }));

/** At this small scale, compiled code and the slack of the caches add about as much again. */
const MAX_BYTES_PER_WRITE = 2 * LOG_INDEX_BYTES_PER_ENTRY;

for (const [name, tags] of Object.entries({
  'the WAL of one shard': [],
  'the WAL of 100 shards': ['nightly'],
  'the log of the memory engine': [],
  'the history of batches': [],
})) {
  it(`${name} keeps no object for each write`, { tags }, async () => {
    const { stdout } =
      await execa`${process.execPath} --expose-gc --import=tsx test/support/age-storage.ts ${name} ${dir}`;
    expect(Math.max(...JSON.parse(stdout))).toBeLessThan(MAX_BYTES_PER_WRITE);
  });
}

/** A table every six seconds. */
const TABLES_PER_YEAR = 5_000_000;

it.runIf(HAS_PATCH && process.platform === 'linux')(
  "a year's manifest opens in a third of 512 MiB, also after a full disk",
  { tags: ['nightly'] },
  async () => {
    const store = await openLevelStore(dir);
    const batch = store.batch();
    batch.put(Buffer.from('key'), Buffer.from('value'));
    await batch.write();
    await store.makeDurable();
    await store.close();
    expect(ageManifest(dir, TABLES_PER_YEAR)).toBeGreaterThan(450e6);
    await writeFile(join(dir, '000999.ldb'), 'half a table');

    const program = `
    import { readFileSync } from 'node:fs';
    import { openLevelStore } from './dist/src/storage/engine/level-store.js';
    import { deleteOrphanTables } from './dist/src/storage/engine/manifest.js';
    const orphans = deleteOrphanTables(process.argv[1]);
    const store = await openLevelStore(process.argv[1]);
    const value = String(store.getSync(Buffer.from('key')));
    await store.close();
    const peakKib = /VmHWM:\\s*(\\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))[1];
    console.log(JSON.stringify({ orphans, value, peakMib: peakKib / 1024 }));`;
    const { stdout } =
      await execa`${process.execPath} --max-semi-space-size=16 --input-type=module --eval ${program} ${dir}`;
    const { peakMib, ...found } = JSON.parse(stdout);
    expect(found).toEqual({ orphans: 1, value: 'value' });
    expect(peakMib).toBeLessThan(512 / 3);
  },
);
