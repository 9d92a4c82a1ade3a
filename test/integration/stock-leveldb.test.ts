/** Nodes whose patched LevelDB does not load, as without a compiler or after a move to another system. */
import { existsSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, it } from 'vitest';
import { requirePatchedLevelDb } from '../../src/storage/engine/level-binary.js';
import { HAS_PATCH, STOCK } from '../storage/engine/binaries.js';
import { useSandbox } from './support.js';

const sandbox = useSandbox('each');

const BREAK_PATCHED_BINARY = `
  const { dlopen } = process;
  process.dlopen = (module, path) => {
    if (path.includes('dist/classic-level')) throw new Error('wrong ELF class');
    return dlopen(module, path);
  };`;

it.skipIf(!HAS_PATCH)(
  'refuses compressed stores untouched, until told otherwise',
  { tags: ['nightly'] },
  async () => {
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
  },
);

it('refuses the stock LevelDB for a new store, except in a local cluster', async () => {
  writeFileSync(sandbox.path('break.cjs'), BREAK_PATCHED_BINARY);
  sandbox.env.NODE_OPTIONS = `--require ${sandbox.path('break.cjs')}`;
  sandbox.env.RKV_ALLOW_STOCK_LEVELDB = 'false';
  const dataDir = sandbox.path('data');
  const refusal = expect.stringMatching(/patched LevelDB did not load.*allowStockLeveldb/);
  const served = await sandbox.rkv(['serve', '--data-dir', dataDir]);
  expect(served).toMatchObject({ code: 2, stderr: refusal });
  const program = `import('rkv').then((rkv) => rkv.startNode(${JSON.stringify({ options: { dataDir } })}))`;
  const embedded = await execa(process.execPath, ['-e', program], {
    env: sandbox.env,
    reject: false,
  });
  expect(embedded.stderr).toEqual(refusal);
  expect(existsSync(dataDir)).toBe(false);

  const { rkv } = await sandbox.up(['-n', '1', '--shards', '1']);
  expect((await rkv('status')).stdout).toContain('Node 1 uses the stock LevelDB');
});

it.each([
  ['linux', 'the released package'],
  ['darwin', 'with a C++ compiler'],
  ['win32', 'There is none for this platform'],
] as const)('says how to get the patched LevelDB on %s', (platform, advice) => {
  const check = (engine: 'level' | 'memory') => () =>
    requirePatchedLevelDb({ engine, allowStockLeveldb: false }, () => STOCK, platform);
  expect(check('level')).toThrow(advice);
  expect(check('memory')).not.toThrow();
});
