/** Directories, and what needs no server. test/integration/archive-s3.test.ts has the rest. */
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { isArchiveLocation, openDestination } from '../../../src/tools/archive/open-destination.js';
import { expectMode } from '../../support/platform.js';
import { DATA, describeDestination } from './destination-conformance.js';

let dir: string;
const root = () => join(dir, 'new/archive');
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'rkv-destination-'));
});
afterEach(() => rm(dir, { recursive: true }));

describeDestination(root);

it('creates nothing to read, and only private files to write', async () => {
  const destination = await openDestination(root());
  await Promise.all([
    destination.read('a/1'),
    destination.list('a'),
    destination.listDirectories(),
  ]);
  expect(await readdir(dir)).toEqual([]);
  await destination.create('a/1', DATA);
  await destination.create('a/1', DATA);
  await destination.replace('a/2', DATA);
  await destination.upload('a/3', (write) => write(DATA));
  const names = (await readdir(dir, { recursive: true })).sort();
  expect(names).toHaveLength(6);
  for (const [i, name] of names.entries()) expectMode(join(dir, name), i < 3 ? 0o700 : 0o600);
});

it('does not recreate a directory that has vanished', async () => {
  const destination = await openDestination(root());
  await destination.create('a/1', DATA);
  await rm(root(), { recursive: true });
  await expect(destination.create('a/2', DATA)).rejects.toThrow(`cannot write ${root()}`);
});

it('tells archives from files', async () => {
  const file = join(dir, 'file');
  await writeFile(file, '');
  const results = await Promise.all([dir, 's3://b', file, root(), '-'].map(isArchiveLocation));
  expect(results).toEqual([true, true, false, false, false]);
  await expect(openDestination(file)).rejects.toMatchObject({ code: 'USAGE' });
});

it.each([
  ['', {}],
  ['gs://bucket/a', {}],
  ['s3:/bucket/a', {}],
  ['s3://', {}],
  ['s3://key:secret@bucket', {}],
  ['s3://bucket/a/../b', {}],
  ['s3://bucket/a?region=b', {}],
  ['s3://bucket', { sse: 'AES256', sseKmsKeyId: 'key' }],
  ['directory', { sse: 'AES256' }],
] as const)('rejects %j with %j', async (location, options) => {
  await expect(openDestination(location, options)).rejects.toMatchObject({
    code: 'USAGE',
    message: expect.not.stringContaining('secret'),
  });
});
