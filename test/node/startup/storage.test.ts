/** The store's lock protects the WAL from a second process. */
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { crc32 } from '../../../src/common/checksum.js';
import { defaultOptions } from '../../../src/config/options.js';
import { startNode } from '../../../src/node/node.js';
import { openLevelStore } from '../../../src/storage/engine/level-store.js';

let dir: string;
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'rkv-storage-'));
});
afterEach(() => rm(dir, { recursive: true }));

const start = () =>
  startNode({
    options: defaultOptions({
      dataDir: dir,
      listenGrpc: '127.0.0.1:0',
      listenPeer: '127.0.0.1:0',
      listenRedis: 'off',
      listenRedisCluster: 'off',
      listenSentinel: 'off',
      listenHttp: 'off',
      diskReserveBytes: 4 * 1024 * 1024,
    }),
    bootstrap: null,
    join: null,
    labels: {},
  });

/** Names and checksums of the WAL files and node.json. */
async function fileChecksums(): Promise<readonly string[]> {
  const names = (await readdir(join(dir, 'wal'))).sort().map((name) => join('wal', name));
  const sums = [...names, 'node.json'].map(async (name) => {
    return `${name} ${crc32(await readFile(join(dir, name)))}`;
  });
  return Promise.all(sums);
}

describe('a data directory whose LOCK file shows no holder', () => {
  it('is left untouched while another process has the store open', async () => {
    await (await start()).stop();
    const before = await fileChecksums();
    // Simulates a process in another container, which only the kernel lock reveals.
    const holder = await openLevelStore(join(dir, 'db'));
    const refused = start();
    await expect(refused).rejects.toMatchObject({ code: 'IN_USE', exitCode: 7 });
    await expect(refused).rejects.toThrow(`${dir} is in use by another process`);
    expect(await fileChecksums()).toEqual(before);
    await holder.close();
    await (await start()).stop();
  });
});
