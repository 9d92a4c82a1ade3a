import { execFileSync } from 'node:child_process';
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createOutputFile } from '../../src/tools/output-file.js';
import { needsUnix } from '../support/platform.js';

it('keeps a file that another run with the same process ID completed meanwhile', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'rkv-output-'));
  onTestFinished(() => rm(dir, { recursive: true }));
  const path = join(dir, 'file');
  const otherRun = () => createOutputFile(path, false, (file) => file.appendFile('other'));
  await expect(createOutputFile(path, false, otherRun)).rejects.toMatchObject({ code: 'CONFLICT' });
  expect(await readdir(dir)).toEqual(['file']);
  expect(await readFile(path, 'utf8')).toBe('other');
});

it('refuses a FIFO at once, and says how to write to a pipe', async (context) => {
  needsUnix(context, 'FIFOs');
  const dir = await mkdtemp(join(tmpdir(), 'rkv-output-'));
  onTestFinished(() => rm(dir, { recursive: true }));
  const path = join(dir, 'fifo');
  execFileSync('mkfifo', [path]);
  await expect(createOutputFile(path, true, async () => undefined)).rejects.toMatchObject({
    message: expect.stringContaining('is a pipe'),
    details: { hint: expect.stringContaining('pass - and redirect') },
  });
});
