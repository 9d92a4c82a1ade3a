import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { SegmentSpool } from '../../../src/tools/archive/spool.js';

it('keeps the order within its limit, frees space as it drains, and shows no file', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'rkv-spool-'));
  const spool = new SegmentSpool<number>(directory, 3200);
  onTestFinished(() => spool.close().then(() => rm(directory, { recursive: true })));
  let pushed = 0;
  for (let label = 0; label < 100; label++) {
    while (await spool.push(pushed, Buffer.alloc(100, pushed))) pushed++;
    expect(spool.length).toBeOneOf([31, 32, 33]);
    expect(await spool.peek()).toEqual({ label, bytes: Buffer.alloc(100, label) });
    await spool.shift();
  }
  expect(await readdir(directory)).toEqual([]);
});

it('needs no disk while nothing waits', async () => {
  const spool = new SegmentSpool<null>(join(tmpdir(), 'rkv-no-such-directory'), 10);
  expect(await spool.push(null, Buffer.alloc(100))).toBe(true);
  await expect(spool.push(null, Buffer.alloc(1))).rejects.toThrow('cannot write the spool');
  expect(spool.length).toBe(1);
});
