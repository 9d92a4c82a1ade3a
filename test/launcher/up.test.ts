/** The state directory, ready file and env file of `cluster up`. */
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
import { needsUnix } from '../support/platform.js';
import { FAKE_SERVE, misbehave } from './support.js';

let dir: string;
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'rkv-up-'));
  await writeFile(join(dir, 'file'), '');
});
afterEach(async () => {
  misbehave({});
  await rm(dir, { recursive: true });
});

async function start(changes: { home?: string; readyFile?: string; envFile?: string }) {
  const spec = await loadClusterSpec({ env: {}, flags: { name: 't', nodes: 1, ports: 'auto' } });
  const home = join(dir, 'home');
  const common = { spec, home, program: FAKE_SERVE, waitMs: 1000, onProgress: () => undefined };
  return up({ ...common, detach: false, ...changes });
}

it('an unusable state directory exits with 7 and suggests RKV_HOME', async () => {
  const home = join(dir, 'file', 'below');
  await expect(start({ home })).rejects.toMatchObject({
    exitCode: 7,
    message: `cannot store local clusters in ${home}: ENOTDIR`,
    details: { hint: expect.stringContaining('RKV_HOME') },
  });
});

it.each([
  ['readyFile', '--ready-file'],
  ['envFile', '--write-env'],
])('%s that cannot be written: exit 7, and no cluster', async (option, flag) => {
  for (const path of [join(dir, 'file', 'below'), dir]) {
    await expect(start({ [option]: path })).rejects.toMatchObject({
      exitCode: 7,
      message: expect.stringContaining(`cannot write ${flag} ${path}: `),
    });
  }
  expect(existsSync(join(dir, 'home'))).toBe(false);
});

it('an env file with unrelated content is left unchanged, with exit code 7', async () => {
  const envFile = join(dir, '.env');
  const text = 'RKV_CLUSTER=t\nPASSWORD=secret\n';
  await writeFile(envFile, text);
  await expect(start({ envFile })).rejects.toMatchObject({
    exitCode: 7,
    message: `cannot write --write-env ${envFile}: it contains lines that rkv did not write`,
  });
  expect(await readFile(envFile, 'utf8')).toBe(text);
  expect(existsSync(join(dir, 'home'))).toBe(false);
});

it('a failed start removes the env file only if rkv wrote it', async () => {
  const [old, empty] = [join(dir, 'old'), join(dir, 'file')];
  await writeFile(
    old,
    'RKV_CLUSTER=t\nRKV_ENDPOINTS=127.0.0.1:1\nREDIS_CLUSTER_NODES=127.0.0.1:2\n',
  );
  misbehave({ 1: { exit: 8 } });
  for (const envFile of [old, empty]) {
    await expect(start({ envFile })).rejects.toMatchObject({ code: 'NOT_READY' });
  }
  expect(await readdir(dir)).toEqual(['file', 'home']);
});

it('the files are replaced atomically', async () => {
  const [envFile, readyFile] = [join(dir, 'env'), join(dir, 'ready')];
  await writeFile(envFile, 'RKV_CLUSTER=old\n');
  // A hard link to the old file would reveal an in-place write.
  await link(envFile, join(dir, 'held'));
  const view = { name: 't', dir, state: 'running', supervisor: null, nodes: [] } as const;
  await writeReadyFiles({ envFile, readyFile }, view);
  expect(await readFile(envFile, 'utf8')).toBe('RKV_CLUSTER=t\nRKV_ENDPOINTS=\n');
  expect(await readFile(join(dir, 'held'), 'utf8')).toBe('RKV_CLUSTER=old\n');
  expect(await readdir(dir)).toEqual(['env', 'file', 'held', 'ready']);
});

it('the writability check leaves no files behind', async (context) => {
  needsUnix(context, '/dev/null');
  await mkdir(join(dir, 'own'));
  await checkReadyFilesWritable({ readyFile: join(dir, 'own', 'r'), envFile: '/dev/null' });
  expect(await readdir(join(dir, 'own'))).toEqual([]);
});

it('a named pipe is not removed', async (context) => {
  needsUnix(context, 'FIFOs');
  const [pipe, file] = [join(dir, 'pipe'), join(dir, 'file')];
  execFileSync('mkfifo', [pipe]);
  await removeFiles([pipe, file, join(dir, 'none'), null]);
  expect(await readdir(dir)).toEqual(['pipe']);
});
