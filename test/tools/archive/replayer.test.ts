import { expect, it, onTestFinished } from 'vitest';
import type { BackupManifest } from '../../../src/api/backup.js';
import { SEARCH_CLUSTER_VERSION, SUPPORTED_VERSIONS } from '../../../src/api/cluster-versions.js';
import { PROBE_DATABASE } from '../../../src/api/limits.js';
import type { UserRecord } from '../../../src/api/users.js';
import { epochMs } from '../../../src/common/time.js';
import type { DatabaseClear, KeyWrite } from '../../../src/kv/entry/types.js';
import { LIST, STRING } from '../../../src/kv/handler/txn.js';
import { CATALOG_KEY } from '../../../src/kv/search/catalog.js';
import { decodeChunk, encodeChunk } from '../../../src/rpc/codec/backup-chunk.js';
import { revision } from '../../../src/shard/ids.js';
import { keyBucket } from '../../../src/shard/slot.js';
import { openMemoryStore } from '../../../src/storage/engine/memory-store.js';
import type { OrderedStore } from '../../../src/storage/engine/ordered-store.js';
import { newTreeId } from '../../../src/storage/store/encoding/keys.js';
import type { ReplayItem } from '../../../src/tools/archive/point-changes.js';
import { Replayer } from '../../../src/tools/archive/replayer.js';

const MARK = {
  id: 'aa',
  clusterName: 'test',
  createdAt: 1000,
  wallOffsetMs: 0,
  revision: 7,
  keys: 0,
};
const FULL: BackupManifest = { ...MARK, users: [] };
const NO_TREE_STATS = { nextElementExpiry: null, stringLength: null };

async function open(wrap = (store: OrderedStore) => store): Promise<Replayer> {
  const store = await openMemoryStore();
  const replayer = await Replayer.open(wrap(store), FULL);
  onTestFinished(() => replayer.close().then(() => store.close()));
  return replayer;
}

const set = (key: string, value = ''): KeyWrite => ({
  bucket: keyBucket(Buffer.from(key)),
  database: 0,
  key,
  type: STRING,
  expiresAt: null,
  value: Buffer.from(value),
  patches: null,
  tree: null,
  treeMoved: false,
});

const batch = (revision: number, writes: KeyWrite[], clears: DatabaseClear[] = []): ReplayItem => ({
  kind: 'batch',
  batch: { writes, clears, endsAtPoint: true, flushId: null },
  revision,
});

const load = (
  replayer: Replayer,
  write: KeyWrite,
  elements: { name: string; value: Buffer }[] = [],
) =>
  replayer.load(
    encodeChunk({
      bucket: write.bucket,
      sequence: 0,
      keys: [{ ...write, ...NO_TREE_STATS, isContinuation: false, elements }],
    }),
  );

async function contents(replayer: Replayer): Promise<Record<string, string>> {
  const found: Record<string, string> = {};
  for await (const chunk of replayer.chunks())
    for (const { key, value, elements } of decodeChunk(chunk).keys)
      found[key] = Buffer.concat([value, ...elements.map(({ value }) => value)]).toString();
  return found;
}

it('patches a key of the full backup that expired long ago', async () => {
  const replayer = await open();
  const expired = { ...set('key', 'abc'), expiresAt: epochMs(1) };
  await load(replayer, expired);
  await replayer.apply([
    batch(8, [{ ...expired, patches: [{ offset: 1, bytes: Buffer.from('X') }] }]),
  ]);
  expect(await contents(replayer)).toEqual({ key: 'aXc' });
});

it('keeps a new tree apart from a loaded one with the same ID', async () => {
  const replayer = await open();
  const element = (letter: string) => ({ name: '', value: Buffer.alloc(9000, letter) });
  await load(replayer, { ...set('{t}old'), type: LIST }, [element('o')]);
  const tree = {
    ...NO_TREE_STATS,
    base: { kind: 'new', id: newTreeId(revision(1), 0), leafBytes: 64 },
    edits: [{ index: 0, deleteCount: 0, element: element('n') }],
  } as const;
  await replayer.apply([batch(1, [{ ...set('{t}new'), type: LIST, tree }])]);
  expect(await contents(replayer)).toEqual({
    '{t}old': 'o'.repeat(9000),
    '{t}new': 'n'.repeat(9000),
  });
});

it("clears the stored keys of one shard, whatever the other shards' revisions are", async () => {
  const replayer = await open();
  await replayer.apply([batch(900, [set('other', '1')]), batch(8, [set('{t}old', '2')])]);
  expect(await contents(replayer)).toEqual({ other: '1', '{t}old': '2' });
  const { bucket } = set('{t}');
  const clear = { first: bucket, last: bucket, database: null };
  await replayer.apply([batch(9, [], [clear]), batch(10, [set('{t}new', '3')])]);
  expect(await contents(replayer)).toEqual({ other: '1', '{t}new': '3' });
  expect(replayer.manifest({ chain: 1, index: 4, time: 0 })).toMatchObject({
    keys: 2,
    revision: 900,
  });
});

it('describes a point by the last mark, and the last users that a mark had', async () => {
  const replayer = await open();
  const users = [{ name: 'alice' } as UserRecord];
  const latest = { wallOffsetMs: 5, clusterVersion: 13, revision: 20 };
  await replayer.apply([
    { kind: 'mark', mark: { ...MARK, users } },
    { kind: 'mark', mark: { ...MARK, ...latest } },
  ]);
  const manifest = replayer.manifest({ chain: 1, index: 2, time: 3000 });
  expect(manifest).toMatchObject({ ...latest, users, createdAt: 3000 });
  expect(replayer.manifest({ chain: 1, index: 3, time: 3000 }).id).not.toBe(manifest.id);
});

it('fails at a mark that counted other keys', async () => {
  const mark = { ...MARK, createdAt: 2000, keys: 2 };
  const applied = (await open()).apply([batch(8, [set('key')]), { kind: 'mark', mark }]);
  await expect(applied).rejects.toMatchObject({
    code: 'CORRUPT',
    details: { hint: expect.stringContaining('--at 1970-01-01T00:00:01.000Z') },
  });
});

it('refuses a chain from the point at which a later release may have added to it', async () => {
  const clusterVersion = SUPPORTED_VERSIONS.max + 1;
  const refusal = { code: 'CONFLICT', message: expect.stringContaining(`${clusterVersion}`) };
  const store = await openMemoryStore();
  onTestFinished(() => store.close());
  await expect(Replayer.open(store, { ...FULL, clusterVersion })).rejects.toMatchObject(refusal);
  const upgraded = (await open()).apply([{ kind: 'mark', mark: { ...MARK, clusterVersion } }]);
  await expect(upgraded).rejects.toMatchObject(refusal);
});

it('refuses an internal key of a later release, even before a mark shows the upgrade', async () => {
  const write = { ...set('new-kind-of-key'), database: PROBE_DATABASE };
  await expect((await open()).apply([batch(8, [write])])).rejects.toMatchObject({
    code: 'CONFLICT',
  });
});

it('gives a point with indexes their cluster version, even before a mark shows it', async () => {
  const replayer = await open();
  const version = () => replayer.manifest({ chain: 1, index: 1, time: 2000 }).clusterVersion;
  await replayer.apply([{ kind: 'mark', mark: { ...MARK, clusterVersion: 13 } }]);
  expect(version()).toBe(13);
  await replayer.apply([batch(8, [{ ...set('', 'definitions'), ...CATALOG_KEY }])]);
  expect(version()).toBe(SEARCH_CLUSTER_VERSION);
  expect(await contents(replayer)).toEqual({ [CATALOG_KEY.key]: 'definitions' });
});

it('stops reading while the store is stalled, and fails when the store does', async () => {
  const TOTAL = 6000;
  let taken = 0;
  function* items() {
    for (; taken < TOTAL; taken++) yield batch(taken, [set(`key:${taken}`, 'x'.repeat(8192))]);
  }
  // Lasts for more turns of the event loop than the whole replay needs.
  async function write(): Promise<void> {
    for (let turn = 0; turn < TOTAL; turn++) await new Promise(setImmediate);
    throw new Error('the disk failed');
  }
  const replayer = await open((store) => ({
    ...store,
    batch: () => Object.assign(store.batch(), { write }),
  }));
  await expect(replayer.apply(items())).rejects.toThrow('the disk failed');
  expect(taken).toBeLessThan(TOTAL / 2);
});
