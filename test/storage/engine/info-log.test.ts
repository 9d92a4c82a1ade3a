import { mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { MAX_INFO_LOG_BYTES } from '../../../src/storage/engine/info-log.js';
import { openLevelStore } from '../../../src/storage/engine/level-store.js';
import { needsLinux } from '../../support/platform.js';
import { BINARIES } from './binaries.js';

let dir = '';
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'rkv-info-log-'));
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
});
afterEach(async () => {
  vi.useRealTimers();
  await rm(dir, { recursive: true, force: true });
});

const text = (name: string) => readFile(join(dir, name), 'latin1');

it.for(BINARIES)(
  'bounds the LOG of an open store (patched: $isPatched)',
  async (binary, context) => {
    if (!binary.isPatched) needsLinux(context, 'file systems that reliably keep small holes');
    const store = await openLevelStore(dir, { binary });
    const statLog = () => stat(join(dir, 'LOG'));
    // LevelDB logs the range of a manual compaction.
    const compact = (letter: string) =>
      store.compact({ gte: Buffer.alloc(28_000, letter), lt: Buffer.from('z') });
    while ((await statLog()).size <= MAX_INFO_LOG_BYTES) await compact('a');
    vi.advanceTimersToNextTimer();
    await expect.poll(async () => (await statLog()).size).toBe(0);
    await compact('b');
    vi.advanceTimersToNextTimer();
    await store.close();

    const { size, blocks } = await statLog();
    expect(binary.isPatched ? size : 512 * blocks).toBeLessThan(MAX_INFO_LOG_BYTES / 4);
    expect((await text('LOG')).includes('bbbb')).toBe(true);
    expect((await text('LOG.old')).includes('aaaa')).toBe(true);
    expect(vi.getTimerCount()).toBe(0);
  },
);

it('keeps only the end of a large LOG from an earlier run', async () => {
  await writeFile(join(dir, 'LOG'), 'end'.padStart(2 * MAX_INFO_LOG_BYTES));
  await (await openLevelStore(dir)).close();
  const kept = await text('LOG.old');
  expect(kept.length).toBeLessThanOrEqual(MAX_INFO_LOG_BYTES);
  expect(kept.trim()).toBe('end');
});
