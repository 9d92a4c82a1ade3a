/** A cluster whose patched LevelDB stops loading, as after a move to another system. */
import { readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { HAS_PATCH } from '../storage/engine/binaries.js';
import { useSandbox } from './support.js';

const sandbox = useSandbox('each');

const BREAK_PATCHED_BINARY = `
  const { dlopen } = process;
  process.dlopen = (module, path) => {
    if (path.includes('dist/classic-level')) throw new Error('wrong ELF class');
    return dlopen(module, path);
  };`;

it.skipIf(!HAS_PATCH)('refuses compressed stores untouched, until told otherwise', async () => {
  const { name, dir, rkv } = await sandbox.up(['-n', '2', '--shards', '1']);
  await rkv('set', 'k', 'v');
  await sandbox.rkv(['cluster', 'down', '--name', name]);
  const dataDir = join(dir, 'node-1');
  const db = join(dataDir, 'db');
  const listFiles = () => readdirSync(db).map((file) => [file, statSync(join(db, file)).mtimeMs]);
  const before = listFiles();
  writeFileSync(sandbox.path('break.cjs'), BREAK_PATCHED_BINARY);
  sandbox.env.NODE_OPTIONS = `--require ${sandbox.path('break.cjs')}`;

  const recover = ['recover', 'plan', dataDir];
  for (const args of [['cluster', 'up', '-d', '--name', name], recover]) {
    expect(await sandbox.rkv(args)).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(/wrong ELF class.*RKV_ALLOW_STOCK_LEVELDB=true/),
    });
  }
  expect(listFiles()).toEqual(before);

  sandbox.env.RKV_ALLOW_STOCK_LEVELDB = 'true';
  expect(await sandbox.rkv(recover)).toMatchObject({ code: 0 });
  await sandbox.up([], name);
  expect((await rkv('get', 'k')).stdout.trim()).toBe('v');
});
