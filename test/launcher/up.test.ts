/** Where `up` writes: what it cannot use is told before anything runs. */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { link, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import {
  checkReadyFilesWritable,
  removeFiles,
  writeReadyFiles,
} from '../../src/launcher/ready-files.js';
import { loadClusterSpec } from '../../src/launcher/spec.js';
import { up } from '../../src/launcher/up.js';
import { FAKE, misbehave } from './support.js';

let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'rkv-up-'));
  await writeFile(join(folder, 'file'), '');
});
afterEach(async () => {
  misbehave({});
  await rm(folder, { recursive: true });
});

async function start(changes: { home?: string; readyFile?: string; envFile?: string }) {
  const spec = await loadClusterSpec({ env: {}, flags: { name: 't', nodes: 1, ports: 'auto' } });
  const home = join(folder, 'home');
  const common = { spec, home, program: FAKE, waitMs: 1000, onProgress: () => undefined };
  return up({ ...common, detach: false, ...changes });
}

it('a state folder that cannot be: exit 7 names it, and what to set', async () => {
  const home = join(folder, 'file', 'below');
  await expect(start({ home })).rejects.toMatchObject({
    exitCode: 7,
    message: `cannot keep local clusters in ${home}: ENOTDIR`,
    details: { hint: expect.stringContaining('RKV_HOME') },
  });
});

it.each([
  ['readyFile', '--ready-file'],
  ['envFile', '--env-file'],
])('%s that cannot be written: exit 7, and no cluster', async (option, flag) => {
  for (const path of [join(folder, 'file', 'below'), folder]) {
    await expect(start({ [option]: path })).rejects.toMatchObject({
      exitCode: 7,
      message: expect.stringContaining(`cannot write ${flag} ${path}: `),
    });
  }
  expect(existsSync(join(folder, 'home'))).toBe(false);
});

it('an env file with lines of somebody else: exit 7, and it stays as it is', async () => {
  const envFile = join(folder, '.env');
  const text = 'RKV_CLUSTER=t\nPASSWORD=secret\n';
  await writeFile(envFile, text);
  await expect(start({ envFile })).rejects.toMatchObject({
    exitCode: 7,
    message: `cannot write --env-file ${envFile}: it has lines that are not of rkv`,
  });
  expect(await readFile(envFile, 'utf8')).toBe(text);
  expect(existsSync(join(folder, 'home'))).toBe(false);
});

it('a start that fails takes the env file of an earlier run with it, and no other', async () => {
  const [old, empty] = [join(folder, 'old'), join(folder, 'file')];
  await writeFile(old, 'RKV_CLUSTER=t\nRKV_ENDPOINTS=127.0.0.1:1\n');
  misbehave({ 1: { exit: 8 } });
  for (const envFile of [old, empty]) {
    await expect(start({ envFile })).rejects.toMatchObject({ code: 'NOT_READY' });
  }
  expect(await readdir(folder)).toEqual(['file', 'home']);
});

it('the files are there whole or not at all', async () => {
  const [envFile, readyFile] = [join(folder, 'env'), join(folder, 'ready')];
  await writeFile(envFile, 'RKV_CLUSTER=old\n');
  // Who holds the old one keeps it: nothing is written over it.
  await link(envFile, join(folder, 'held'));
  const view = { name: 't', dir: folder, state: 'running', supervisor: null, nodes: [] } as const;
  await writeReadyFiles({ envFile, readyFile }, view);
  expect(await readFile(envFile, 'utf8')).toBe('RKV_CLUSTER=t\nRKV_ENDPOINTS=\n');
  expect(await readFile(join(folder, 'held'), 'utf8')).toBe('RKV_CLUSTER=old\n');
  expect(await readdir(folder)).toEqual(['env', 'file', 'held', 'ready']);
});

it('trying a file out leaves nothing that looks like the word itself', async () => {
  await mkdir(join(folder, 'own'));
  await checkReadyFilesWritable({ readyFile: join(folder, 'own', 'r'), envFile: '/dev/null' });
  expect(await readdir(join(folder, 'own'))).toEqual([]);
});

it('a pipe that somebody reads stays where it is', async () => {
  const [pipe, file] = [join(folder, 'pipe'), join(folder, 'file')];
  execFileSync('mkfifo', [pipe]);
  await removeFiles([pipe, file, join(folder, 'none'), null]);
  expect(await readdir(folder)).toEqual(['pipe']);
});
