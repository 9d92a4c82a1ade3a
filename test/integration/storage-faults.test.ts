/**
 * A node with corrupt files either refuses to start or rebuilds from its peers. It never returns a
 * wrong value, and the cluster stays available.
 */
import { randomBytes } from 'node:crypto';
import { statSync } from 'node:fs';
import { cp, mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Client } from '../../src/client/client.js';
import { HAS_PATCH } from '../storage/engine/binaries.js';
import {
  convertLogToTable,
  corruptFile,
  damagePage,
  flipBit,
  frameEnd,
  innerFrame,
  lastFrame,
  replaceDirectory,
  storeFilesWith,
  tamperWithRecord,
  Victim,
} from './corruption.js';
import { type LocalCluster, useSandbox, waitFor } from './support.js';
import { connectToCluster, findLostWrites, isCaughtUp } from './writers.js';

/** Small enough that the WAL is compacted during a test. */
const OPTIONS = `options:
  segmentBytes: 1MiB
  logBytesPerGroup: 1MiB
  flushBytes: 256KiB
`;

const sandbox = useSandbox('all');
let cluster: LocalCluster;
let client: Client;
/** Every write that was acknowledged, with its value. */
const acknowledged = new Map<string, string>();

async function write(count: number, bytes = 100): Promise<void> {
  const from = acknowledged.size;
  const one = async (i: number): Promise<void> => {
    const value = randomBytes(bytes).toString('base64url');
    await client.set(`k:${i}`, value, { timeoutMs: 15_000 });
    acknowledged.set(`k:${i}`, value);
  };
  for (let i = from; i < from + count; i += 8) {
    await Promise.all(Array.from({ length: 8 }, (_, j) => one(i + j)));
  }
}

const waitUntilCaughtUp = () =>
  waitFor(
    'all replicas to be healthy',
    async () => isCaughtUp(await client.admin.status()),
    60_000,
  );

/** Reads from the node's local replica. */
async function localRead(node: number, key: string): Promise<string | null> {
  const bytes = await client.admin.localRead(0, Buffer.from(key), { node });
  return bytes === null ? null : Buffer.from(bytes).toString();
}

const victim = (id: number) => new Victim(sandbox, cluster, id);

/** Starts a node whose store is damaged, and checks that it is set aside and rebuilt. */
async function expectRebuild(node: Victim): Promise<void> {
  const setAside = async () =>
    (await readdir(join(node.dir, 'db'))).filter((name) => name.startsWith('damaged-')).length;
  const before = await setAside();
  await node.start();
  await waitFor('the store to be set aside', async () => (await setAside()) > before);
  await waitUntilCaughtUp();
  for (const [key, value] of [...acknowledged].slice(0, 50)) {
    expect(await localRead(node.id, key)).toBe(value);
  }
  expect(await findLostWrites(client, acknowledged)).toEqual([]);
}

beforeAll(async () => {
  await mkdir(sandbox.path('empty'));
  const file = sandbox.path('cluster.yaml');
  await writeFile(file, OPTIONS);
  // Many tests wait for a flush.
  sandbox.env.RKV_FLUSH_AGE_MS = '200';
  cluster = await sandbox.up(['-f', file]);
  client = await connectToCluster(cluster);
  await write(240);
});
afterAll(() => client?.close());

describe("a stopped node's log", () => {
  it('exits 8 with the file and offset for corruption before valid frames', async () => {
    const node = victim(2);
    await node.kill();
    const { path, frame } = await innerFrame(node.dir);
    const undo = await corruptFile(path, flipBit(frameEnd(frame) - 1));
    const output = await node.expectStartupFailure(8);
    expect(output).toContain(`${path} at byte ${frame.offset}`);
    await write(8);
    expect(await findLostWrites(client, acknowledged)).toEqual([]);

    const verify = await sandbox.rkv(['wal', 'verify', node.dir]);
    expect([verify.code, verify.stdout]).toEqual([8, '']);
    expect(verify.stderr).toContain(`${path} at byte ${frame.offset}`);
    const dump = await sandbox.rkv(['wal', 'dump', node.dir]);
    expect(dump.code).toBe(8);
    await undo();
    expect((await sandbox.rkv(['wal', 'verify', node.dir])).code).toBe(0);
    await node.start();
    await waitUntilCaughtUp();
  });

  it('truncates and reports a torn tail without losing acknowledged writes', async () => {
    const [cut, garbled] = [victim(3), victim(1)];
    await cut.kill();
    const end = await lastFrame(cut.dir);
    // Only an unsynced frame can be torn, so this appends a partial one. Peers may know that the
    // last frame on disk was synced, and would rightly fence a node that has lost it.
    await corruptFile(end.file.path, (bytes) => {
      const { offset, payload } = end.frame;
      bytes.copy(bytes, frameEnd(end.frame), offset, frameEnd(end.frame) - (payload.length >> 1));
      return bytes;
    });
    await cut.start();
    await waitUntilCaughtUp();
    await garbled.kill();
    const tail = await lastFrame(garbled.dir);
    await corruptFile(tail.file.path, (bytes) => {
      randomBytes(300).copy(bytes, frameEnd(tail.frame));
      return bytes;
    });
    await garbled.start();
    await waitUntilCaughtUp();
    const { nodes } = await client.admin.status();
    expect(nodes.find(({ id }) => id === 3)?.tornTail?.offset).toBe(frameEnd(end.frame));
    expect(nodes.find(({ id }) => id === 1)?.tornTail?.offset).toBe(frameEnd(tail.frame));
    const shown = await sandbox.rkv(['status', '--cluster', cluster.name, '-o', 'table']);
    expect(shown.stdout).toContain('torn');
    expect(await findLostWrites(client, acknowledged)).toEqual([]);
    expect(await localRead(1, 'k:7')).toBe(acknowledged.get('k:7'));
  });
});

// Each test undoes its damage, so the node stays down between them.
describe('a node that refuses to start', () => {
  let node: Victim;
  /** A copy of the node's directory from before its last start and its last writes. */
  let old: string;

  beforeAll(async () => {
    node = victim(3);
    old = sandbox.path('old-copy');
    await node.kill();
    await cp(node.dir, old, { recursive: true });
    await node.start();
    await write(40);
    await waitUntilCaughtUp();
    await waitFor('the flush', async () => {
      const values = [...acknowledged.values()].slice(-8);
      const found = values.map((value) => storeFilesWith(node.dir, Buffer.from(value)));
      return (await Promise.all(found)).flat().length > 0;
    });
    await node.kill();
  });

  // No refusal may leave anything behind that keeps the intact directory from rejoining.
  afterAll(async () => {
    await node.start();
    await waitUntilCaughtUp();
  });

  it('does not rebuild its store when the WAL has lost acknowledged entries too', async () => {
    const undoWal = await replaceDirectory(join(node.dir, 'wal'), join(old, 'wal'));
    const undoStore = await replaceDirectory(join(node.dir, 'db'), sandbox.path('empty'));
    expect(await node.expectStartupFailure(8)).toContain('lost acknowledged entries');
    await undoWal();
    await undoStore();
  });

  it('exits 8 when its store is ahead of the WAL', async () => {
    const undo = await replaceDirectory(join(node.dir, 'wal'), join(old, 'wal'));
    expect(await node.expectStartupFailure(8)).toContain('the log has lost synced data');
    await undo();
  });

  it('exits 8 if node.json is damaged or missing', async () => {
    const file = join(node.dir, 'node.json');
    const undo = await corruptFile(file, (bytes) => bytes.subarray(0, bytes.length / 2));
    expect(await node.expectStartupFailure(8)).toContain(file);
    await undo();
    await rename(file, `${file}.aside`);
    expect(await node.expectStartupFailure(8)).toContain('has lost node.json');
    await rename(`${file}.aside`, file);
  });

  it('exits 7 on the previous format, and leaves the directory untouched', async () => {
    const undo = await corruptFile(join(node.dir, 'node.json'), (bytes) => {
      const { crc: _, ...current } = JSON.parse(bytes.toString());
      const fields = { ...current, format: 5, clusterVersion: 5 };
      return Buffer.from(JSON.stringify({ ...fields, crc: crc32(JSON.stringify(fields)) }));
    });
    const checksums = async () => {
      const entries = await readdir(node.dir, { recursive: true, withFileTypes: true });
      const paths = entries
        .filter((entry) => entry.isFile())
        .map(({ parentPath, name }) => join(parentPath, name));
      return Promise.all(paths.sort().map(async (path) => [path, crc32(await readFile(path))]));
    };
    const before = await checksums();
    const output = await node.expectStartupFailure(7);
    const refusal = 'has data format 5, but this rkv only reads format 10';
    expect(output).toContain(refusal);
    for (const command of ['verify', 'dump']) {
      const { code, stderr } = await sandbox.rkv(['wal', command, node.dir]);
      expect([code, stderr]).toEqual([7, expect.stringContaining(refusal)]);
    }
    expect(await checksums()).toEqual(before);
    await undo();
  });

  it('exits 7 on an old copy of its directory', async () => {
    const undo = await replaceDirectory(node.dir, old);
    expect(await node.expectStartupFailure(7)).toMatch(/old copy|old-boot/);
    expect(await findLostWrites(client, acknowledged)).toEqual([]);
    await undo();
  });
});

it('fences a data directory restored from a snapshot of the running node', async () => {
  const node = victim(3);
  await node.snapshot(sandbox.path('snapshot'));
  await write(64);
  await waitUntilCaughtUp();
  await node.kill();
  const undo = await replaceDirectory(node.dir, sandbox.path('snapshot'));
  expect(await node.expectStartupFailure(7)).toMatch(/a later state.*rkv node replace 3/);
  const again = await node.expectStartupFailure(7);
  expect(again).toContain('rkv node replace 3');
  expect(again).not.toContain('is up');
  await undo();
  await node.start();
  await waitUntilCaughtUp();
});

describe("a stopped node's store", () => {
  it('never serves a corrupt value, and repairs it from the peers', async () => {
    const node = victim(2);
    await waitUntilCaughtUp();
    // A clean shutdown flushes every applied write to the store.
    await node.kill('SIGTERM');
    await convertLogToTable(node.dir);
    const key = 'k:11';
    const value = acknowledged.get(key) ?? expect.fail();
    const files = await storeFilesWith(node.dir, Buffer.from(value));
    expect(files.length).toBeGreaterThan(0);
    for (const { path, at } of files) await corruptFile(path, flipBit(at + 10));
    await node.start();
    const replies = new Set<string | null>();
    await waitFor('the replica to be healthy again', async () => {
      const reply = await localRead(2, key);
      replies.add(reply);
      // A bad block checksum rebuilds the whole store, and a bad record checksum only the replica.
      if (HAS_PATCH && !(await node.logs()).includes('set the damaged store aside')) return false;
      return reply === value && isCaughtUp(await client.admin.status());
    });
    expect([...replies]).toEqual([value]);
    expect((await client.get(key))?.value.toString()).toBe(value);
    expect(await node.logs()).toMatch(/quarantined|checksum mismatch/);
    expect(await node.logs()).toContain(`uses the ${HAS_PATCH ? 'patched' : 'stock'} LevelDB`);
  });

  it('detects a modified record with a valid checksum, and rebuilds the replica', async () => {
    const node = victim(2);
    const key = 'k:17';
    const value = acknowledged.get(key) ?? expect.fail();
    await waitFor('the flush', async () => {
      return (await storeFilesWith(node.dir, Buffer.from(value))).length > 0;
    });
    await node.kill();
    await tamperWithRecord(node.dir, key, Buffer.from(value));
    const before = (await node.logs()).length;
    await node.start();
    await waitFor(
      'the alarm',
      async () => (await node.logs()).slice(before).includes('replica quarantined'),
      60_000,
    );
    await waitFor('the replica to be healthy again', async () => {
      return (await localRead(2, key)) === value && isCaughtUp(await client.admin.status());
    });
    expect(await findLostWrites(client, acknowledged)).toEqual([]);
  });

  for (const damage of ['corrupt', 'forged', 'missing'] as const) {
    const tags = damage === 'corrupt' ? [] : ['nightly'];
    it(`detects a ${damage} page, and rebuilds the replica`, { tags }, async () => {
      const node = victim(2);
      const key = `list:${damage}`;
      const elements = Array.from({ length: 500 }, () => randomBytes(30).toString('hex'));
      const target = elements[250]!;
      await client.call('RPUSH', [key, ...elements]);
      await waitFor('the flush', async () => {
        const found = elements.slice(-8).map((text) => storeFilesWith(node.dir, Buffer.from(text)));
        return (await Promise.all(found)).flat().length > 0;
      });
      await node.kill();
      await damagePage(node.dir, target, damage);
      // The follower needs the damaged page to apply this write.
      elements[251] = 'changed';
      await client.call('LSET', [key, 251, 'changed']);
      const before = (await node.logs()).length;
      await node.start();
      await waitFor('the alarm', async () =>
        (await node.logs()).slice(before).includes('replica quarantined'),
      );
      await waitUntilCaughtUp();
      await client.admin.transferLeader(client.shardOf(key)!, node.id);
      expect(String(await client.call('LRANGE', [key, 0, -1]))).toBe(String(elements));
    });
  }

  it('is rebuilt when LevelDB drops a corrupt log record', async () => {
    const node = victim(2);
    // A value can straddle two log blocks, but at least one of eight will not.
    const inLog = () =>
      waitFor('the flush', async () => {
        for (const value of [...acknowledged.values()].slice(-8)) {
          const files = await storeFilesWith(node.dir, Buffer.from(value));
          const found = files.find(({ path }) => path.endsWith('.log'));
          if (found !== undefined) return found;
        }
        return undefined;
      });
    await write(8);
    const early = await inLog();
    // Write several batches past the block that LevelDB will drop. A single batch would start in
    // that block and be lost with it, leaving no gap to detect.
    for (let batch = 0; batch < 4; batch++) {
      await write(60, 400);
      expect((await inLog()).path).toBe(early.path);
    }
    await node.kill();
    await corruptFile(early.path, flipBit(early.at + 3));
    await expectRebuild(node);
  });

  it('is rebuilt when its tables are damaged', async () => {
    const node = victim(3);
    const db = join(node.dir, 'db');
    await node.kill();
    await convertLogToTable(node.dir);
    for (const name of (await readdir(db)).filter((file) => file.endsWith('.ldb'))) {
      await corruptFile(join(db, name), (bytes) => bytes.fill(0xff, 0, 64));
    }
    await expectRebuild(node);
  });

  it.each(['CURRENT', 'MANIFEST', ''])('is rebuilt when db/%s* is missing', async (prefix) => {
    const node = victim(3);
    const db = join(node.dir, 'db');
    await node.kill();
    // Without a table, LevelDB would recover everything from its log.
    await convertLogToTable(node.dir);
    for (const name of await readdir(db)) {
      if (name.startsWith(prefix)) await rm(join(db, name), { recursive: true });
    }
    await expectRebuild(node);
  });

  // Last, because its 12 MB of values would slow down every later rebuild.
  it('is rebuilt from peers when it is older than the compacted WAL', {
    tags: ['nightly'],
  }, async () => {
    const node = victim(2);
    const old = sandbox.path('old-db');
    await node.kill();
    await cp(join(node.dir, 'db'), old, { recursive: true });
    await node.start();
    const rounds = 12;
    for (let i = 0; i < rounds; i++) await write(64, 12_000);
    await waitUntilCaughtUp();
    await node.kill();
    await replaceDirectory(join(node.dir, 'db'), old);
    await node.start();
    await waitUntilCaughtUp();
    expect(await node.logs()).toContain('snapshot installed');
    for (const [key, value] of [...acknowledged].slice(-20)) {
      expect(await localRead(2, key)).toBe(value);
    }
    expect(await findLostWrites(client, acknowledged)).toEqual([]);
  });
});

it('keeps the data directory accessible only to its owner', async () => {
  for (const { id } of cluster.nodes) {
    const { dir } = victim(id);
    const names = await readdir(dir, { recursive: true });
    for (const name of ['', ...names]) {
      // A compaction may have deleted the file since the listing.
      const stats = statSync(join(dir, name), { throwIfNoEntry: false });
      if (stats !== undefined) expect(stats.mode & 0o077, name).toBe(0);
    }
  }
});

it('verifies and dumps the WAL after a clean shutdown', async () => {
  await client.close();
  await sandbox.rkv(['cluster', 'down', '--name', cluster.name]);
  for (const { id } of cluster.nodes) {
    const { dir } = victim(id);
    const verify = await sandbox.rkv(['wal', 'verify', dir]);
    expect([verify.code, verify.stderr]).toEqual([0, '']);
  }
  const dump = await sandbox.rkv(['wal', 'dump', victim(1).dir]);
  expect(dump.code).toBe(0);
  const kinds = new Set(dump.stdout.split('\n').map((line) => line.split(' ')[2]));
  for (const kind of ['append', 'hard-state', 'seal']) expect(kinds).toContain(kind);
});
