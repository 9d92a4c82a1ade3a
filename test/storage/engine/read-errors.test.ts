import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { it, onTestFinished } from 'vitest';
import { canInjectIoErrors, createIoErrors } from '../../support/io-errors.js';

const CHILD = join(import.meta.dirname, 'read-errors-child.ts');

it.skipIf(!canInjectIoErrors).each([
  ['does not mistake a bad sector inside a block for corruption', 'sector'],
  ['stays writable while compactions cannot read, and resumes them', 'compaction'],
  ['treats a lack of file descriptors as a failed read', 'descriptors'],
  ['treats it so on the stock binary too', 'stock descriptors'],
  ['keeps a log that it cannot read', 'log'],
  ['keeps a log that the stock binary cannot read', 'stock log'],
  ['opens once the manifest is readable', 'manifest'],
])('%s', async (_title, name) => {
  const dir = await mkdtemp(join(tmpdir(), 'rkv-read-errors-'));
  onTestFinished(() => rm(dir, { recursive: true }));
  const { env } = await createIoErrors(dir);
  await execa({ env, timeout: 60_000 })`${process.execPath} --import tsx ${CHILD} ${dir} ${name}`;
});
