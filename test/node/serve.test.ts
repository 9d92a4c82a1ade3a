/** How `serve` resolves options from flags, file, environment and an existing data directory. */

import { mkdir, mkdtemp, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { resolve as absolute, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { openDataDir } from '../../src/cluster/membership/data-dir.js';
import { bootstrapClusterId } from '../../src/cluster/membership/initial-groups.js';
import { silentLogger } from '../../src/common/logging/logger.js';
import { defaultOptions, immutableOptions } from '../../src/config/options.js';
import {
  capConnectionsToFileLimit,
  resolveServe,
  type ServeRequest,
} from '../../src/node/serve.js';
import { nodeId } from '../../src/shard/ids.js';

let dir: string;
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'rkv-serve-'));
});
afterEach(() => rm(dir, { recursive: true }));

const resolve = async (changes: Partial<ServeRequest> = {}) =>
  resolveServe({
    file: undefined,
    flags: {},
    env: { RKV_DATA_DIR: join(dir, 'data') },
    bootstrap: undefined,
    join: undefined,
    labels: [],
    ...changes,
  });

async function initializeDataDir(
  id: number,
  shards: number,
  dataDir = join(dir, 'data'),
): Promise<void> {
  const opened = await openDataDir({
    dir: dataDir,
    nodeId: nodeId(id),
    clusterId: 'c',
    immutableOptions: immutableOptions(defaultOptions({ shards })),
  });
  await opened.release();
}

describe('serve', () => {
  it('defaults to a single-node cluster', async () => {
    const { nodeOptions } = await resolve();
    expect(nodeOptions).toEqual({
      options: defaultOptions({ dataDir: join(dir, 'data') }),
      origins: expect.objectContaining({ logLevel: 'default' }),
      bootstrap: null,
      join: null,
      labels: {},
    });
  });

  it('prefers flags over the file for bootstrap nodes and labels', async () => {
    const file = join(dir, 'server.yaml');
    await writeFile(file, 'labels: {zone: a, rack: r1}\nbootstrap:\n  1: a:7413\n  2: b:7413\n');
    const fromFile = (await resolve({ file, labels: ['zone=b'] })).nodeOptions;
    expect([...(fromFile.bootstrap ?? [])]).toEqual([
      [1, 'a:7413'],
      [2, 'b:7413'],
    ]);
    expect(fromFile.labels).toEqual({ zone: 'b', rack: 'r1' });
    const { nodeOptions } = await resolve({ file, bootstrap: '1=c:1' });
    expect([...(nodeOptions.bootstrap ?? [])]).toEqual([[1, 'c:1']]);
  });

  it('takes seeds from flag, environment or file, and a node ID only if explicit', async () => {
    const file = join(dir, 'server.yaml');
    await writeFile(file, 'join: [a:7413, b:7413]\n');
    const joined = async (changes: Partial<ServeRequest>) =>
      (await resolve(changes)).nodeOptions.join;
    expect(await joined({ file })).toEqual({
      addresses: ['a:7413', 'b:7413'],
      timeoutMs: 30_000,
      nodeId: null,
      immutableOptions: {},
    });
    const env = { RKV_DATA_DIR: join(dir, 'data'), RKV_JOIN: 'c:1, d:1' };
    expect(await joined({ file, env })).toMatchObject({ addresses: ['c:1', 'd:1'] });
    const flags = { nodeId: '4', shards: '16' };
    expect(await joined({ env, join: 'e:1', flags })).toMatchObject({
      addresses: ['e:1'],
      nodeId: 4,
      immutableOptions: { shards: 16 },
    });
    await initializeDataDir(3, 16);
    expect(await joined({ join: 'e:1' })).toMatchObject({ nodeId: 3 });
  });

  it("inherits the data directory's options unless they are overridden", async () => {
    await initializeDataDir(3, 16);
    const { options } = (await resolve()).nodeOptions;
    expect(options).toMatchObject({ nodeId: 3, shards: 16 });
    const explicit = (await resolve({ flags: { nodeId: '4', shards: '8' } })).nodeOptions;
    expect(explicit.options).toMatchObject({ nodeId: 4, shards: 8 });
  });

  it.each(['', "''", '[]', '{}', 'null'])('refuses %j as a list in the file', async (empty) => {
    const file = join(dir, 'server.yaml');
    for (const key of ['bootstrap', 'join']) {
      await writeFile(file, `${key}: ${empty}\n`);
      await expect(resolve({ file })).rejects.toMatchObject({ code: 'USAGE' });
    }
  });

  it('lets a joining node blank the bootstrap list', async () => {
    const { nodeOptions } = await resolve({ env: { RKV_BOOTSTRAP: '' }, join: 'a:1' });
    expect(nodeOptions).toMatchObject({ bootstrap: null, join: { addresses: ['a:1'] } });
  });

  it('keeps labels as typed', async () => {
    const file = join(dir, 'server.yaml');
    await writeFile(file, 'labels: {zone: 01, 007: 1.10}\n');
    expect((await resolve({ file })).nodeOptions.labels).toEqual({ zone: '01', '007': '1.10' });
  });

  it.each([
    ['shards: 1', 'data', 'etc/data'],
    ['dataDir: store', 'store', 'etc/store'],
    ['dataDir: 007', '7', 'etc/007'],
    ['dataDir: ~/store', '~/store', 'home/store'],
  ])('with %j, does not leave the store in %s behind', async (text, former, current) => {
    const start = process.cwd();
    process.chdir(dir);
    vi.stubEnv('HOME', absolute('home')).stubEnv('USERPROFILE', absolute('home'));
    try {
      for (const folder of ['etc', 'home']) await mkdir(folder);
      await writeFile('etc/server.yaml', text);
      await initializeDataDir(3, 1, absolute(former));
      const request = { file: 'etc/server.yaml', env: {} };
      await expect(resolve(request)).rejects.toThrow(
        `is ${absolute(current)}, but there is a store in ${absolute(former)}`,
      );
      await rename(former, current);
      const moved = { nodeId: 3, dataDir: absolute(current) };
      expect((await resolve(request)).nodeOptions.options).toMatchObject(moved);
      process.chdir('etc');
      const { nodeOptions } = await resolve({ ...request, file: 'server.yaml' });
      expect(nodeOptions.options).toMatchObject(moved);
    } finally {
      process.chdir(start);
      vi.unstubAllEnvs();
    }
  });

  it('warns about variables that a node does not read', async () => {
    const logged: string[] = [];
    const { warn } = await resolve({ env: { RKV_COLOR: 'x', RKV_PASSWORD: 'x', RKV_HOME: 'x' } });
    warn({ ...silentLogger, warn: (_: object, message: string) => void logged.push(message) });
    expect(logged).toEqual([
      'RKV_COLOR is not a setting of rkv, and has no effect',
      "RKV_PASSWORD is for clients; a node's password needs --admin-password-file",
    ]);
  });

  it('warns about settings that have no effect', async () => {
    await initializeDataDir(1, 4);
    const logged: string[] = [];
    const write = (_: object, message: string) => void logged.push(message);
    const { warn } = await resolve({ bootstrap: '1=a:1' });
    warn({ ...silentLogger, info: write, warn: write });
    expect(logged).toEqual([
      'the data directory is already initialized, so the bootstrap list does not create a new cluster',
    ]);
  });

  it.each<[Partial<ServeRequest>, string]>([
    [
      { join: 'a:1', bootstrap: '1=a:1' },
      'use --bootstrap to create a cluster or --join to join one',
    ],
    [{ join: 'a:1,b' }, "--join: invalid address 'b'"],
    [{ join: ',' }, '--join: at least one address is required'],
    [{ bootstrap: '' }, '--bootstrap: the bootstrap list is empty'],
    [{ bootstrap: ' , ' }, '--bootstrap: the bootstrap list is empty'],
    [{ env: { RKV_BOOTSTRAP: '' } }, 'RKV_BOOTSTRAP: the bootstrap list is empty'],
    [{ env: { RKV_JOIN: '' } }, 'RKV_JOIN: at least one address is required'],
    [{ bootstrap: '2=a:1,3=b:1' }, 'node 1 is not in the bootstrap list (2, 3)'],
    [{ bootstrap: '1=a:1,1=b:1' }, 'node 1 is listed twice'],
    [{ bootstrap: '1=a:1,2=a:1' }, 'a:1 is listed twice'],
    [{ bootstrap: '1=a' }, "invalid address 'a'"],
    [{ bootstrap: 'x=a:1' }, "invalid node ID 'x'"],
    [{ bootstrap: 'a:1' }, "expected name=value, got 'a:1'"],
    [{ labels: ['zone'] }, "expected name=value, got 'zone'"],
    [{ labels: ['zone=a b'] }, "invalid label 'a b'"],
    [{ labels: ['zone=a', 'zone=b'] }, "'zone' is listed twice"],
  ])('refuses %j', async (changes, message) => {
    const error = (await resolve(changes).catch((thrown: unknown) => thrown)) as Error;
    expect(error).toMatchObject({ code: 'USAGE', exitCode: 2 });
    expect(error.message).toContain(message);
  });
});

describe('the bootstrap cluster ID', () => {
  const list = (...pairs: [number, string][]) => new Map(pairs.map(([id, at]) => [nodeId(id), at]));

  it('does not depend on the order of the list', () => {
    const id = bootstrapClusterId('x', list([1, 'a:1'], [2, 'b:1']));
    expect(bootstrapClusterId('x', list([2, 'b:1'], [1, 'a:1']))).toBe(id);
    expect(id).toMatch(/^[0-9a-f]{8}-[0-9a-f]{4}-8[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/);
  });

  it('differs for another list or name', () => {
    const id = bootstrapClusterId('x', list([1, 'a:1']));
    expect(bootstrapClusterId('x', list([1, 'a:2']))).not.toBe(id);
    expect(bootstrapClusterId('y', list([1, 'a:1']))).not.toBe(id);
  });
});

/** The connection limit leaves enough file descriptors for the WAL and the store. */
describe('the open file limit', () => {
  it.each([
    [null, 10_000],
    [1_048_576, 10_000],
    [1024, 201],
    [100, 1],
  ])('a file limit of %s allows %s connections per server', (limit, connections) => {
    const lines: string[] = [];
    const logger = { ...silentLogger, warn: (_: object, line: string) => void lines.push(line) };
    const { options } = capConnectionsToFileLimit(defaultOptions(), logger, limit);
    expect(options.maxConnections).toBe(connections);
    expect(lines).toHaveLength(connections === 10_000 ? 0 : 1);
  });
});
