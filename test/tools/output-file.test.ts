import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createOutputFile } from '../../src/tools/output-file.js';

it('keeps a file that another run with the same process ID completed meanwhile', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'rkv-output-'));
  onTestFinished(() => rm(dir, { recursive: true }));
  const path = join(dir, 'file');
  const otherRun = () => createOutputFile(path, false, (file) => file.appendFile('other'));
  await expect(createOutputFile(path, false, otherRun)).rejects.toMatchObject({ code: 'CONFLICT' });
  expect(await readdir(dir)).toEqual(['file']);
  expect(await readFile(path, 'utf8')).toBe('other');
});
