import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import type { AdminClient } from '../../../src/client/admin.js';
import { RkvError } from '../../../src/common/errors.js';
import { decodeChunkHeader, encodeChunk } from '../../../src/rpc/codec/backup-chunk.js';
import { IMPLICIT_USER } from '../../../src/server/auth/user-service.js';
import { createBackup, restoreBackup, verifyBackup } from '../../../src/tools/backup/backup.js';
import { expectMode } from '../../support/platform.js';

const OPTIONS = { timeoutMs: 10_000, bumpRevision: 0, clusterVersion: 10 };
const manifest = {
  id: 'ab',
  clusterName: 'c',
  createdAt: 0,
  wallOffsetMs: 0,
  revision: 7,
  keys: 0,
  users: [],
};

let dir: string;
let path: string;
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'rkv-backup-'));
  path = join(dir, 'file');
  return () => rm(dir, { recursive: true });
});

const fakeCluster = (chunks = 2) => ({
  open: async () => ({ manifest, nodes: [1], pausedMs: 0, position: [] }),
  read: vi.fn<AdminClient['backup']['read']>(async ({ index }) =>
    index < chunks ? encodeChunk({ bucket: 0, sequence: index, keys: [] }) : null,
  ),
  release: vi.fn(async () => undefined),
  startRestore: vi.fn<AdminClient['backup']['startRestore']>(async () => ({
    id: 1,
    isLoaded: false,
  })),
  restoreChunk: vi.fn<AdminClient['backup']['restoreChunk']>(),
  finishRestore: vi.fn(),
  abortRestore: vi.fn(),
  record: vi.fn(),
  getRestore: vi.fn(),
});

it('detects every truncation, every changed byte and an appended one', async () => {
  await createBackup(fakeCluster(), path, OPTIONS);
  const good = await readFile(path);
  expect(await verifyBackup(path)).toEqual({ path, manifest, bytes: good.length });
  const damaged = [...good].flatMap((byte, i) => [good.subarray(0, i), good.with(i, byte ^ 1)]);
  const versionAt = good.indexOf('\n') + 1;
  for (const contents of [...damaged, Buffer.from([...good, 0])]) {
    await writeFile(path, contents);
    // A changed version byte looks like a backup of another release.
    const isOtherVersion = contents.length > versionAt && contents[versionAt] !== good[versionAt];
    const code = isOtherVersion ? 'CONFLICT' : 'CORRUPT';
    await expect(verifyBackup(path)).rejects.toMatchObject({ code });
  }
});

it('replaces a file only on request, with a complete and private one', async () => {
  const cluster = fakeCluster();
  const force = { ...OPTIONS, overwrite: true };
  await writeFile(path, 'old');
  await expect(createBackup(cluster, path, OPTIONS)).rejects.toMatchObject({ exitCode: 7 });
  cluster.read.mockRejectedValueOnce(new RkvError('EXPIRED', 'restarted'));
  await expect(createBackup(cluster, path, force)).rejects.toThrow('restarted');
  expect(cluster.release).toHaveBeenCalledOnce();
  expect(await readdir(dir)).toEqual(['file']);
  expect(await readFile(path, 'utf8')).toBe('old');
  await createBackup(cluster, path, force);
  expectMode(path, 0o600);
});

it('reports unusable paths as usage errors', async () => {
  for (const bad of [dir, join(dir, 'missing', 'file')]) {
    await expect(createBackup(fakeCluster(), bad, OPTIONS)).rejects.toMatchObject({ exitCode: 2 });
    await expect(verifyBackup(bad)).rejects.toMatchObject({ exitCode: 2 });
  }
});

it('retries a chunk before loading the next, and reads only a little ahead', async () => {
  const cluster = fakeCluster(100);
  const backup = await createBackup(cluster, path, OPTIONS);
  const onProgress = vi.fn();
  let loaded = 0;
  cluster.restoreChunk
    .mockImplementation(async (_id, chunk) => {
      expect(decodeChunkHeader(chunk).sequence).toBe(loaded++);
      expect(onProgress.mock.calls.length - loaded).toBeLessThan(16);
    })
    .mockRejectedValueOnce(new RkvError('NO_LEADER', 'failover'));
  await restoreBackup(cluster, backup, { ...OPTIONS, onProgress });
  expect(loaded).toBe(100);
});

it('announces the users of a backup before loading anything', async () => {
  const cluster = fakeCluster();
  const opened = { ...(await cluster.open()), manifest: { ...manifest, users: [IMPLICIT_USER] } };
  const backup = await createBackup({ ...cluster, open: async () => opened }, path, OPTIONS);
  cluster.startRestore.mockRejectedValue(new RkvError('CONFLICT', 'no peer secret'));
  await expect(restoreBackup(cluster, backup, OPTIONS)).rejects.toThrow('no peer secret');
  expect(cluster.startRestore.mock.lastCall![0].hasUsers).toBe(true);
  expect(cluster.restoreChunk).not.toHaveBeenCalled();
});

describe('the revision after a restore', () => {
  const NOW = Date.UTC(2030, 0);

  async function restore(
    revision: number,
    nowMs: number,
    bumpRevision = 0,
    clusterTime = nowMs,
  ): Promise<number> {
    const cluster = fakeCluster();
    const opened = { ...(await cluster.open()), manifest: { ...manifest, revision } };
    await rm(path, { force: true });
    const backup = await createBackup({ ...cluster, open: async () => opened }, path, OPTIONS);
    const clock = vi.spyOn(Date, 'now').mockReturnValue(nowMs);
    await restoreBackup(cluster, backup, { ...OPTIONS, bumpRevision, clusterTime }).finally(() =>
      clock.mockRestore(),
    );
    return cluster.startRestore.mock.lastCall![0].revision;
  }

  it('exceeds those of all earlier clusters, whichever backup is restored', async () => {
    const backups = [50, 60];
    let issued = 1000;
    // Also an older file, the same file twice, and backups of restored clusters.
    for (const [second, choice] of [1, 0, 0, 2, 0, 5, 3].entries()) {
      const start = await restore(backups[choice]!, NOW + 1000 * second);
      expect(start).toBeGreaterThan(issued);
      backups.push(start + 10);
      issued = start + 999_999;
    }
  });

  it("follows the later of the cluster's clock and this machine's", async () => {
    expect(await restore(50, NOW - 86_400_000, 0, NOW)).toBe(1000 * NOW);
    expect(await restore(50, NOW, 0, NOW - 86_400_000)).toBe(1000 * NOW);
  });

  it('leaves a gap after a backup that is ahead of the clock', async () => {
    const ahead = await restore(7, NOW, 5e9);
    expect(ahead).toBe((await restore(7, NOW)) + 5e9);
    expect(await restore(ahead, NOW)).toBe(ahead + 1e12);
  });
});

it('does not finish if the file is damaged after it was verified', async () => {
  const cluster = fakeCluster();
  const backup = await createBackup(cluster, path, OPTIONS);
  await writeFile(path, (await readFile(path)).subarray(0, -1));
  await expect(restoreBackup(cluster, backup, OPTIONS)).rejects.toThrow('unfinished');
  expect(cluster.finishRestore).not.toHaveBeenCalled();
});

it('verifies a stream even if an earlier run has loaded every chunk', async () => {
  const cluster = fakeCluster();
  cluster.startRestore.mockResolvedValue({ id: 1, isLoaded: true });
  await createBackup(cluster, path, OPTIONS);
  await writeFile(path, (await readFile(path)).subarray(0, -1));
  await expect(restoreBackup(cluster, { path }, OPTIONS)).rejects.toThrow('truncated');
  expect(cluster.restoreChunk).not.toHaveBeenCalled();
  expect(cluster.finishRestore).not.toHaveBeenCalled();
});

it('reads only a little ahead of a stalled consumer, and renews the view for 30 minutes', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const cluster = fakeCluster(100);
  await new Promise((stalled) => void createBackup(cluster, () => new Promise(stalled), OPTIONS));
  for (let minute = 0; minute < 32; minute++) {
    cluster.read.mockClear();
    await vi.advanceTimersByTimeAsync(60_000);
    const indexes = new Set(cluster.read.mock.calls.map(([{ index }]) => index));
    expect([...indexes]).toEqual(minute < 30 ? [1] : []);
  }
});
