/** Data directory identity, locking and validation. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fsp, {
  chmod,
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  rm,
  stat,
  writeFile,
} from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { SUPPORTED_VERSIONS } from '../../../src/api/cluster-versions.js';
import {
  type DataDirOptions,
  openDataDir,
  readIdentity,
  retryWithReserve,
  writeStartupReserve,
} from '../../../src/cluster/membership/data-dir.js';
import { silentLogger } from '../../../src/common/logging/logger.js';
import { identifyProcess } from '../../../src/common/platform.js';
import { defaultOptions, immutableOptions } from '../../../src/config/options.js';
import { nodeId } from '../../../src/shard/ids.js';
import { expectMode, needsUnix } from '../../support/platform.js';

let root: string;
let dir: string;
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'rkv-identity-'));
  dir = join(root, 'data');
});
afterEach(async () => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
  await rm(root, { recursive: true });
});

const request = (changes: Partial<DataDirOptions> = {}): DataDirOptions => ({
  dir,
  nodeId: nodeId(1),
  clusterId: 'c1',
  immutableOptions: immutableOptions(defaultOptions()),
  ...changes,
});

/** Creates a directory with an identity. */
async function initialize(changes: Partial<DataDirOptions> = {}): Promise<void> {
  await (await openDataDir(request(changes))).release();
}

const file = (name: string): string => join(dir, name);

/** Mocks the call to fail. Real permissions would have no effect if the tests run as root. */
function failSyscall(call: 'access' | 'chmod', code: string): void {
  vi.spyOn(fsp, call).mockRejectedValue(Object.assign(new Error(code), { code }));
  syncBuiltinESMExports();
}

describe('a data directory', () => {
  it('is initialized once, is private, and counts its boots', async () => {
    const first = await openDataDir(request());
    expect(first.fresh).toBe(true);
    expect(first.identity).toMatchObject({
      clusterId: 'c1',
      nodeId: 1,
      bootCount: 1,
      bootstrapped: false,
    });
    const names = ['LOCK', 'ballast.first', 'db', 'incoming', 'node.json', 'wal'];
    expect((await readdir(dir)).sort()).toEqual(names);
    await first.release();

    const second = await openDataDir(request({ clusterId: null }));
    expect(second.fresh).toBe(false);
    const boots = [second.bootId, first.bootId];
    expect(second.identity).toEqual({ ...first.identity, bootCount: 2, boots });
    expect(second.bootId).not.toBe(first.bootId);
    // A boot only counts after the store has been locked.
    expect(await readIdentity(dir)).toEqual(first.identity);
    await second.persistBoot();
    expect(await readIdentity(dir)).toEqual(second.identity);
    await second.release();
    for (const name of ['.', 'wal', 'db', 'incoming']) {
      expectMode(file(name), 0o700);
    }
    expectMode(file('node.json'), 0o600);
  });

  it('remembers its last boots', async () => {
    const ids: string[] = [];
    for (let boot = 1; boot <= 70; boot++) {
      const open = await openDataDir(request());
      await open.persistBoot();
      ids.unshift(open.bootId);
      await open.release();
    }
    expect(await readIdentity(dir)).toMatchObject({
      bootCount: 70,
      boots: ids.slice(0, 64),
    });
  });

  it('keeps the ends of earlier boots, and a fence', async () => {
    await initialize();
    const changes = { bootEnds: { a: 7 }, fenced: { reason: 'an old copy' } };
    const refused = await openDataDir(request());
    await refused.persistBoot({ bootEnds: changes.bootEnds });
    await refused.update({ fenced: changes.fenced });
    await refused.release();
    expect(await readIdentity(dir)).toMatchObject(changes);
  });

  it('is made private when it was not', async () => {
    await mkdir(dir, { mode: 0o755 });
    await initialize();
    expectMode(dir, 0o700);
  });

  it('may be a volume root, as may its subdirectories', async () => {
    for (const name of ['lost+found', 'wal/lost+found'])
      await mkdir(file(name), { recursive: true });
    await initialize();
    expect((await readIdentity(dir))?.clusterId).toBe('c1');
  });

  it('may hold placeholders, but no other hidden files', async () => {
    await mkdir(dir);
    for (const name of ['.gitkeep', '.DS_Store', '.bashrc']) await writeFile(file(name), '');
    await expect(initialize()).rejects.toThrow("it contains '.bashrc'");
    await rm(file('.bashrc'));
    await initialize();
    expect((await readIdentity(dir))?.clusterId).toBe('c1');
  });

  it('may belong to another user if it is writable, with a warning', async (context) => {
    needsUnix(context, 'file modes');
    await mkdir(dir);
    await chmod(dir, 0o775);
    failSyscall('chmod', 'EPERM');
    const warn = vi.fn();
    await initialize({ logger: { ...silentLogger, warn } });
    expect(warn.mock.calls).toEqual([[{ dir, mode: '775' }, expect.stringMatching(/not private/)]]);
  });

  it('uses the given ID for a new cluster, or else a random one', async () => {
    await initialize({ clusterId: null, freshClusterId: 'offered' });
    expect((await readIdentity(dir))?.clusterId).toBe('offered');
    await rm(dir, { recursive: true });
    await initialize({ clusterId: null });
    expect((await readIdentity(dir))?.clusterId).toMatch(/^[0-9a-f-]{36}$/);
  });

  it('remembers that it was bootstrapped, and the boots of its peers', async () => {
    const open = await openDataDir(request());
    await Promise.all([
      open.recordPeerBoot(nodeId(2), { count: 7, bootId: 'a', diskId: 'd' }, 9),
      open.update({ bootstrapped: true, clusterVersion: SUPPORTED_VERSIONS.min }),
      open.recordPeerBoot(nodeId(3), { count: 1, bootId: 'c', diskId: 'd', frame: 0 }),
      open.recordPeerBoot(nodeId(2), { count: 8, bootId: 'b', diskId: 'd', frame: 5 }),
    ]);
    await open.release();
    const again = await openDataDir(request());
    expect(again.identity).toMatchObject({ bootstrapped: true, bootCount: 2 });
    expect(again.peerBoot(nodeId(2))).toEqual({ count: 8, bootId: 'b', diskId: 'd', frame: 5 });
    expect(again.peerBoot(nodeId(3))).toEqual({ count: 1, bootId: 'c', diskId: 'd', frame: 0 });
    expect(again.peerBoot(nodeId(4))).toBeNull();
    expect(again.syncedFrame).toBe(9);
    await again.release();
  });
});

describe('openDataDir rejects', () => {
  it('a directory in use, naming the process', async () => {
    const open = await openDataDir(request());
    await expect(openDataDir(request())).rejects.toMatchObject({
      code: 'IN_USE',
      exitCode: 7,
      message: `the data directory ${dir} is in use by process ${process.pid}`,
    });
    await open.release();
  });

  it.each<[string, Partial<DataDirOptions>, string]>([
    ['another cluster', { clusterId: 'c2' }, 'cluster c1, not to c2'],
    ['another node', { nodeId: nodeId(2) }, 'node 1, not to node 2'],
    [
      'a different immutable option',
      { immutableOptions: immutableOptions(defaultOptions({ shards: 8 })) },
      'a cluster created with shards auto, not 8',
    ],
  ])('%s, leaving lock and boot count alone', async (_, changes, message) => {
    await initialize();
    const before = await readFile(file('node.json'), 'utf8');
    const error = openDataDir(request(changes));
    await expect(error).rejects.toMatchObject({ code: 'WRONG_IDENTITY', exitCode: 7 });
    await expect(error).rejects.toThrow(message);
    expect(await readFile(file('node.json'), 'utf8')).toBe(before);
    await initialize();
  });

  it('data of an unsupported cluster version', async () => {
    const open = await openDataDir(request());
    expect(open.identity.clusterVersion).toBe(13);
    await open.update({ clusterVersion: SUPPORTED_VERSIONS.max });
    await open.release();
    await initialize();
    expect((await readIdentity(dir))?.clusterVersion).toBe(SUPPORTED_VERSIONS.max);
    const newer = await openDataDir(request());
    await newer.update({ clusterVersion: SUPPORTED_VERSIONS.max + 1 });
    await newer.release();
    const error = openDataDir(request());
    await expect(error).rejects.toMatchObject({ code: 'WRONG_IDENTITY', exitCode: 7 });
    await expect(error).rejects.toThrow(
      `cluster at version ${SUPPORTED_VERSIONS.max + 1}, but this rkv supports versions up to ${SUPPORTED_VERSIONS.max}`,
    );
  });

  it.each([
    [{ format: 1 }, 'has data format 1', 'older rkv'],
    [{ format: 8 }, 'has data format 8, but this rkv only reads format 10', 'older rkv'],
    [{ format: 10, clusterVersion: 12, bootstrapped: true }, 'versions from 13', 'older rkv'],
    [{ format: 10, clusterVersion: 9, bootstrapped: false }, 'at version 9', 'older rkv'],
  ])('an older directory (%j) and leaves it untouched', async (fields, message, hint) => {
    const text = JSON.stringify({ ...fields, crc: crc32(Buffer.from(JSON.stringify(fields))) });
    await mkdir(dir, { mode: 0o755 });
    await writeFile(file('node.json'), text);
    const { mode, mtimeMs } = await stat(dir);
    await expect(openDataDir(request())).rejects.toMatchObject({
      code: 'WRONG_IDENTITY',
      message: expect.stringContaining(message),
      details: { hint: expect.stringContaining(hint) },
    });
    expect(await stat(dir)).toMatchObject({ mode, mtimeMs });
    expect(await readdir(dir)).toEqual(['node.json']);
    expect(await readFile(file('node.json'), 'utf8')).toBe(text);
  });

  it('every flipped bit of node.json', async () => {
    await initialize();
    const good = await readFile(file('node.json'));
    for (let at = 0; at < good.length; at += 1) {
      const bad = Buffer.from(good);
      bad[at] = (bad[at] ?? 0) ^ (1 << (at % 8));
      await writeFile(file('node.json'), bad);
      const identity = await readIdentity(dir).catch((error: { code?: string }) => error.code);
      // Whitespace between fields is not covered by the checksum.
      if (identity !== 'CORRUPT') expect(/\s/.test(String.fromCharCode(good[at] ?? 0))).toBe(true);
    }
  });

  it('data without node.json', async () => {
    await initialize();
    await writeFile(file('wal/0001'), 'x');
    await writeFile(file('ballast'), 'x');
    await rm(file('node.json'));
    await expect(openDataDir(request())).rejects.toMatchObject({ code: 'CORRUPT', exitCode: 8 });
  });

  it('an unrelated directory or a file', async () => {
    await mkdir(dir);
    await chmod(dir, 0o1777);
    await writeFile(file('thesis.txt'), 'x');
    await expect(openDataDir(request())).rejects.toMatchObject({ code: 'CONFLICT', exitCode: 7 });
    expect(await readdir(dir)).toEqual(['thesis.txt']);
    expectMode(dir, 0o1777);
    await expect(openDataDir(request({ dir: file('thesis.txt') }))).rejects.toMatchObject({
      code: 'CONFLICT',
    });
  });

  it.for(['EPERM', 'EROFS'])(
    'a directory that is not private and cannot be used (%s)',
    async (code, context) => {
      needsUnix(context, 'file modes');
      await mkdir(dir);
      await chmod(dir, 0o775);
      failSyscall('chmod', code);
      failSyscall('access', 'EACCES');
      await expect(openDataDir(request())).rejects.toMatchObject({
        code: code === 'EROFS' ? 'STORAGE_FAILED' : 'CONFLICT',
        message: `cannot use ${dir} as data directory: ${code}`,
      });
      expect(await readdir(dir)).toEqual([]);
    },
  );
});

describe('the memory engine', () => {
  it('gets a new disk ID on each start and writes nothing', async () => {
    const first = await openDataDir(request({ ephemeral: true }));
    await first.update({ bootstrapped: true, clusterVersion: SUPPORTED_VERSIONS.min });
    await first.recordPeerBoot(nodeId(2), { count: 1, bootId: 'a', diskId: 'd' });
    expect(await readdir(dir)).toEqual(['LOCK']);
    await first.release();
    const second = await openDataDir(request({ ephemeral: true }));
    expect(second.fresh).toBe(true);
    expect(second.identity.diskId).not.toBe(first.identity.diskId);
    await second.release();
  });

  it('rejects a directory with LevelDB data', async () => {
    await initialize();
    await expect(openDataDir(request({ ephemeral: true }))).rejects.toMatchObject({
      code: 'WRONG_IDENTITY',
    });
  });
});

describe('crashes', () => {
  it('opens again after its process was killed', async () => {
    await initialize();
    const child = spawn(process.execPath, ['-e', 'setInterval(() => {}, 1000)']);
    await once(child, 'spawn');
    await writeFile(file('LOCK'), JSON.stringify(identifyProcess(child.pid as number)));
    await expect(openDataDir(request())).rejects.toThrow(`in use by process ${child.pid}`);
    child.kill('SIGKILL');
    await once(child, 'exit');
    await initialize();
  });

  it.each([
    ['before the first folder', async () => {}],
    ['between the folders', () => mkdir(file('wal'))],
    ['before node.json was renamed', () => writeFile(file('node.json.tmp'), '{"format"')],
    ['while taking the lock', () => writeFile(file('LOCK.host.1.0'), '{}')],
  ])('during the first start, %s', async (_, prepare) => {
    await mkdir(dir);
    await prepare();
    const open = await openDataDir(request());
    expect(open.fresh).toBe(true);
    await open.release();
  });

  it('during a later start, before node.json was renamed', async () => {
    await initialize();
    await writeFile(file('node.json.tmp'), '{"format"');
    const open = await openDataDir(request());
    expect(open.identity.bootCount).toBe(2);
    await open.release();
  });
});

describe('a directory that joins', () => {
  const former = [[2, 7]] as const;
  const admitted = {
    clusterVersion: SUPPORTED_VERSIONS.max,
    clusterId: 'c9',
    nodeId: nodeId(4),
    immutableOptions: {},
    seeds: ['a:1'],
    former,
  };

  it('keeps its disk ID across a crash and stores the assigned identity', async () => {
    const disks: string[] = [];
    const admit = async (disk: string) => {
      disks.push(disk);
      if (disks.length === 1) throw new Error('died here');
      return admitted;
    };
    await expect(openDataDir(request({ join: admit }))).rejects.toThrow('died here');
    expect(await readIdentity(dir)).toBeNull();
    const open = await openDataDir(request({ join: admit }));
    expect(disks[1]).toBe(disks[0]);
    expect(open.identity).toMatchObject({ ...admitted, diskId: disks[0], bootstrapped: true });
    await open.release();
    expect(await readIdentity(dir)).toEqual(open.identity);
    expect(await readdir(dir)).not.toContain('joining.json');
  });

  it('never opens again when its cluster has removed it', async () => {
    const open = await openDataDir(request());
    await open.update({ removed: true });
    await open.release();
    const error = openDataDir(request());
    await expect(error).rejects.toMatchObject({ code: 'WRONG_IDENTITY', exitCode: 7 });
    await expect(error).rejects.toThrow('removed from its cluster');
  });
});

describe('the startup reserve', () => {
  let dir = '';
  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'rkv-startup-reserve-'));
    await writeFile(join(dir, 'ballast'), 'x');
    await writeStartupReserve(dir);
  });
  afterEach(() => rm(dir, { recursive: true, force: true }));

  const full = Object.assign(new Error('no space'), { code: 'ENOSPC' });
  const unlocked = async () => true;

  /** A start that fails with ENOSPC while there are more files than arguments. */
  const startWith =
    (...remaining: string[]) =>
    async () => {
      const names = await readdir(dir);
      if (names.length > remaining.length) throw full;
      return names;
    };

  it('deletes the reserve on a full disk, and the ballast only if that is not enough', async () => {
    expect(await retryWithReserve(dir, unlocked, startWith('1', '2'))).toEqual([
      'ballast',
      'ballast.first',
    ]);
    expect(await retryWithReserve(dir, unlocked, startWith('1'))).toEqual(['ballast']);
    await writeStartupReserve(dir);
    expect((await stat(join(dir, 'ballast.first'))).size).toBe(256 * 1024);
    expect(await retryWithReserve(dir, unlocked, startWith())).toEqual([]);
    await expect(retryWithReserve(dir, unlocked, () => Promise.reject(full))).rejects.toBe(full);
  });

  it('deletes nothing if the directory is locked or the error is unrelated', async () => {
    const locked = async () => false;
    await expect(retryWithReserve(dir, locked, startWith())).rejects.toBe(full);
    const other = new Error('other');
    await expect(retryWithReserve(dir, unlocked, () => Promise.reject(other))).rejects.toBe(other);
    expect(await readdir(dir)).toEqual(['ballast', 'ballast.first']);
  });
});
