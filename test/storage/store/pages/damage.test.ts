/** Every reader of pages must notice one that is damaged, missing or stale. */
import { describe, expect, it } from 'vitest';
import type { OrderedStore } from '../../../../src/storage/engine/ordered-store.js';
import {
  storagePrefixOf,
  TABLE_CODES,
  tableOfKey,
} from '../../../../src/storage/store/encoding/keys.js';
import { decodeStoredPage } from '../../../../src/storage/store/pages/page-store.js';
import type { Page } from '../../../../src/storage/tree/page.js';
import {
  countRecords,
  expectCollected,
  fields,
  installSnapshot,
  readCollection,
  readFromView,
  scrubProblem,
  until,
  updateCollection,
  updateTree,
} from '../collection-helpers.js';
import { crashAfter, damage, del, GROUP, openShard, openState, scanAll } from '../helpers.js';

const CORRUPT = { code: 'CORRUPT' };

type Pair = readonly [key: Buffer, value: Buffer];

async function storedRecords(
  store: OrderedStore,
  table: number = TABLE_CODES.pages,
): Promise<Pair[]> {
  const records: Pair[] = [];
  const iterator = store.iterate({ gte: Buffer.of(0, 0, 0, 1), lt: Buffer.of(0xff) });
  for (const [key, value] of await iterator.next(1000))
    if (storagePrefixOf(key) > 0 && tableOfKey(key) === table)
      records.push([Buffer.from(key), Buffer.from(value)]);
  await iterator.close();
  return records;
}

const flipBit = (value: Buffer): Buffer =>
  Buffer.from(value.map((byte, i) => (i === 3 ? byte ^ 4 : byte)));

const replace = (store: OrderedStore, key: Buffer, change: (value: Buffer) => Buffer | null) =>
  damage(store, (other) => other.equals(key), change);

/** A closed store whose pages have all been written twice, with the same contents the second time. */
async function populated() {
  const { state, shard, store } = await openShard();
  await updateCollection(shard, 'h', fields(60));
  await state.flush();
  const earlier = await storedRecords(store);
  const inline = Object.entries(fields(60)).filter(([, value]) => value.length < 9);
  await updateCollection(shard, 'h', Object.fromEntries(inline));
  await updateCollection(shard, 'other', fields(2));
  await state.close();
  return { store, earlier };
}

async function expectRejectedByScrubAndSnapshot(store: OrderedStore, problem: RegExp) {
  const [{ state }, to] = [await openState({ store }), await openState()];
  expect(await scrubProblem(state)).toMatch(problem);
  await expect(installSnapshot(await state.snapshot(GROUP), to.state)).rejects.toMatchObject(
    CORRUPT,
  );
  await to.state.close();
  await state.close();
}

const CASES: { kind: Page['kind']; fault: 'damaged' | 'missing' | 'stale' }[] = [
  ...(['inner', 'leaf', 'value'] as const).flatMap((kind) =>
    (['damaged', 'missing'] as const).map((fault) => ({ kind, fault })),
  ),
  { kind: 'inner', fault: 'stale' },
  { kind: 'leaf', fault: 'stale' },
];

describe.each(CASES)('a $fault $kind page', ({ kind, fault }) => {
  async function faultyStore(): Promise<OrderedStore> {
    const { store, earlier } = await populated();
    const [key, old] = earlier.find(([key, value]) => decodeStoredPage(key, value)?.kind === kind)!;
    const changes = { damaged: flipBit, missing: () => null, stale: () => old };
    expect(await replace(store, key, changes[fault])).toBe(1);
    return store;
  }

  it('fails reads, backups, scrubs and snapshots', async () => {
    const store = await faultyStore();
    const { state, hooks } = await openState({ store });
    await expect(readCollection(state.shard(GROUP), 'h')).rejects.toMatchObject(CORRUPT);
    expect(hooks.corrupt.map(({ group }) => group)).toEqual([GROUP]);
    expect(await readCollection(state.shard(GROUP), 'other')).toEqual(fields(2));
    const view = await state.openKeyView();
    await expect(readFromView(view, 'h')).rejects.toMatchObject(CORRUPT);
    expect(hooks.corrupt).toHaveLength(2);
    await view.close();
    await state.close();
    await expectRejectedByScrubAndSnapshot(
      store,
      fault === 'damaged' ? /checksum mismatch/ : /pages do not match/,
    );
  });

  // GC does not read values.
  it(kind === 'value' ? 'is collected' : 'is reported by GC, which stops', async () => {
    const { state, store, hooks } = await openState({ store: await faultyStore() });
    await del(state.shard(GROUP), 'h');
    await state.flush();
    await until(() => state.stats().pendingGcMarkers === 0);
    if (kind === 'value') await expectCollected({ state, store }, []);
    expect(hooks.corrupt).toHaveLength(kind === 'value' ? 0 : 1);
    expect(hooks.fatal).toEqual([]);
    await state.close();
  });
});

it('a page without a reference fails scrubs and snapshots', async () => {
  const { store, earlier } = await populated();
  const node = await openState({ store });
  await del(node.state.shard(GROUP), 'h');
  await expectCollected(node, []);
  await node.state.close();
  const batch = store.batch();
  batch.put(...earlier.find(([key, value]) => decodeStoredPage(key, value)?.kind === 'value')!);
  await batch.write();
  await expectRejectedByScrubAndSnapshot(store, /pages do not match .* differs by 1\)/);
});

it.each([
  { fault: 'damaged', change: flipBit, problem: /checksum mismatch/ },
  { fault: 'missing', change: () => null, problem: /pages do not match/ },
])('a $fault GC marker fails scrubs and snapshots', async ({ change, problem }) => {
  const { store } = await populated();
  const { state } = await openState({ store: crashAfter(store, 1).store });
  await del(state.shard(GROUP), 'h');
  await state.flush();
  const pages = await countRecords(store, TABLE_CODES.pages);
  const [marker] = await storedRecords(store, TABLE_CODES.gcMarkers);
  await replace(store, marker![0], change);
  await expectRejectedByScrubAndSnapshot(store, problem);
  expect(await countRecords(store, TABLE_CODES.pages)).toBe(pages);
});

it('a missing chunk fails a key scan instead of reading as zeros', async () => {
  const { state, shard, store, hooks } = await openShard();
  const chunk = Buffer.alloc(1000, 1);
  await updateTree(shard, 's', (tree) => tree.set('\0\0\0', chunk), { stringLength: 1000 });
  await state.flush();
  const [page] = await storedRecords(store);
  await replace(store, page![0], () => null);
  await expect(scanAll(shard)).rejects.toMatchObject(CORRUPT);
  expect(hooks.corrupt).toHaveLength(1);
  await state.close();
});
