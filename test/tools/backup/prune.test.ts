import { mkdtemp, readdir, rm, stat, symlink, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import type { AdminClient } from '../../../src/client/admin.js';
import type { ByteKey } from '../../../src/common/bytes.js';
import { encodeChunk } from '../../../src/rpc/codec/backup-chunk.js';
import { keyBucket } from '../../../src/shard/slot.js';
import { createBackup } from '../../../src/tools/backup/backup.js';
import { applyPrune, planPrune } from '../../../src/tools/backup/prune.js';
import { needsUnix } from '../../support/platform.js';

const NOW = 8;
let dir: string;
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'rkv-prune-'));
  return () => rm(dir, { recursive: true });
});

/** Writes a backup that is named after its time. */
async function backUp(createdAt: number, keys: number, uid: string | null = 'c'): Promise<string> {
  const id = String(createdAt);
  const manifest = {
    id,
    clusterName: 'default',
    clusterUid: uid ?? undefined,
    createdAt,
    wallOffsetMs: 0,
    revision: 1,
    keys,
    users: [],
  };
  const chunk = encodeChunk({
    bucket: keyBucket(Buffer.from('tag')),
    sequence: 0,
    keys: Array.from({ length: keys }, (_, i) => ({
      database: 0,
      key: `{tag}${100 + i}` as ByteKey,
      type: 0,
      expiresAt: null,
      nextElementExpiry: null,
      stringLength: null,
      value: Buffer.from('v'),
      isContinuation: false,
      elements: [],
    })),
  });
  const cluster: Partial<AdminClient['backup']> = {
    open: async () => ({ manifest, nodes: [1], pausedMs: 0, position: [] }),
    read: async ({ index }) => (index === 0 ? chunk : null),
    release: async () => undefined,
  };
  return (
    await createBackup(cluster as AdminClient['backup'], join(dir, id), { timeoutMs: 60_000 })
  ).path;
}

/** Returns the names that remain. */
async function prune(keep: number): Promise<string> {
  const files = (await readdir(dir)).sort().map((name) => join(dir, name));
  await applyPrune(await planPrune(files, keep, NOW));
  return (await readdir(dir)).sort().join(' ');
}

it.each([
  ['steady data', [10, 11, 9, 10], '2 3'],
  ['no data', [0, 0, 0, 0], '2 3'],
  ['a total loss', [10, 10, 0, 0, 0, 0], '1 4 5'],
  ['new writes after a loss', [10, 10, 1, 2, 3, 4], '1 4 5'],
  ['two losses', [10, 4, 4, 0, 0, 0], '0 2 4 5'],
  ['a restore after a loss', [10, 0, 0, 0, 10], '3 4'],
])('rotates the backups of %s', async (_, keyCounts, remaining) => {
  for (const [time, keys] of keyCounts.entries()) {
    await backUp(time, keys);
    await prune(2);
  }
  expect(await prune(2)).toBe(remaining);
});

it('takes no damaged, foreign or future backup for a replacement', async () => {
  await backUp(0, 5);
  await backUp(1, 5);
  const truncated = await backUp(2, 5);
  await truncate(truncated, (await stat(truncated)).size - 1);
  await writeFile(join(dir, '3'), '');
  await backUp(4, 5, 'other');
  await backUp(NOW + 1, 5);
  expect(await prune(1)).toBe('1 2 3 4 9');
});

it('rotates the backups of two clusters of the same name separately', async () => {
  for (const [time, uid] of ['a', 'a', 'b', 'b', 'b'].entries()) await backUp(time, 5, uid);
  expect(await prune(1)).toBe('1 4');
});

it('never deletes a backup of an unknown cluster, or in favor of one', async () => {
  for (const [time, uid] of [null, null, 'a', null].entries()) await backUp(time, 5, uid);
  expect(await prune(1)).toBe('0 1 2 3');
});

it('does not delete a backup in favor of a link to it', async (context) => {
  needsUnix(context, 'unprivileged symbolic links');
  await symlink(await backUp(1, 5), join(dir, '0'));
  expect(await prune(1)).toBe('0 1');
});
