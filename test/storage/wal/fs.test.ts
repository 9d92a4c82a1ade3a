/**
 * An in-process test cannot see whether data reaches the disk, so these check that syncs are
 * requested and awaited.
 */
import fs from 'node:fs';
import fsp from 'node:fs/promises';
import os from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { nodeLogFs, writeAll } from '../../../src/storage/wal/fs.js';

let dir = '';

beforeEach(async () => {
  dir = await fsp.mkdtemp(path.join(os.tmpdir(), 'rkv-log-fs-'));
});

afterEach(async () => {
  vi.restoreAllMocks();
  await fsp.rm(dir, { recursive: true });
});

const written = (fd: number, bytes: Buffer, position: number): Promise<void> =>
  new Promise((resolve, reject) => {
    writeAll(nodeLogFs, fd, bytes, 0, bytes.length, position, (error) =>
      error ? reject(error) : resolve(),
    );
  });

/** Records each fsync when it completes. */
async function watchSyncs(): Promise<() => string[]> {
  const synced: string[] = [];
  const sample = await fsp.open(dir);
  await sample.close();
  const real = sample.sync;
  vi.spyOn(Object.getPrototypeOf(sample), 'sync').mockImplementation(async function (
    this: unknown,
  ) {
    const { fd } = this as fsp.FileHandle;
    const name = fs.readlinkSync(`/proc/self/fd/${fd}`);
    await real.call(this);
    synced.push(`${path.basename(name)} of ${fs.fstatSync(fd).size}`);
  });
  return () => synced;
}

const onLinux = test.runIf(process.platform === 'linux');

onLinux('durable files are opened with O_DSYNC', async () => {
  const file = path.join(dir, 'segment');
  await nodeLogFs.close(await nodeLogFs.open(file, 'fill'));
  const fd = await nodeLogFs.open(file, 'durable');
  await written(fd, Buffer.from('frame'), 3);
  const flags = /flags:\s*([0-7]+)/.exec(await fsp.readFile(`/proc/self/fdinfo/${fd}`, 'utf8'));
  expect(nodeLogFs.durableWrites).toBe(true);
  expect(Number.parseInt(flags?.[1] ?? '', 8) & fs.constants.O_DSYNC).toBe(fs.constants.O_DSYNC);
  await nodeLogFs.close(fd);
  expect(await fsp.readFile(file, 'latin1')).toBe('\0\0\0frame');
});

onLinux('dirsync waits for fsync of the directory', async () => {
  const syncs = await watchSyncs();
  await nodeLogFs.dirsync(dir);
  expect(syncs()).toEqual([expect.stringMatching(`^${path.basename(dir)} of `)]);
});

onLinux('truncate waits for fsync of the file', async () => {
  const file = path.join(dir, 'tail');
  await fsp.writeFile(file, 'good frames, torn tail');
  const syncs = await watchSyncs();
  await nodeLogFs.truncate(file, 11);
  expect(syncs()).toEqual(['tail of 11']);
  expect(await fsp.readFile(file, 'latin1')).toBe('good frames');
});
