/** Helpers for collections of a dummy type. Their leaves are tiny, so a few elements need pages. */

import { expect } from 'vitest';
import { must } from '../../../src/common/assert.js';
import { fromByteKey, toByteKey } from '../../../src/common/bytes.js';
import type { EpochMs } from '../../../src/common/time.js';
import type { TreeWrite } from '../../../src/kv/entry/types.js';
import type { TreeSource } from '../../../src/kv/handler/source.js';
import { newTree, openTree, toTreeResult } from '../../../src/kv/handler/tree-write.js';
import type { Revision } from '../../../src/shard/ids.js';
import { logIndex, replicaId, revision, term } from '../../../src/shard/ids.js';
import type { OrderedStore } from '../../../src/storage/engine/ordered-store.js';
import { encodeDescriptor } from '../../../src/storage/store/encoding/descriptor.js';
import {
  newTreeId,
  storagePrefixOf,
  TABLE_CODES,
  tableOfKey,
} from '../../../src/storage/store/encoding/keys.js';
import type { NodeState } from '../../../src/storage/store/node-state.js';
import type { KeyView } from '../../../src/storage/store/snapshot/key-view.js';
import type { OutgoingSnapshot } from '../../../src/storage/store/snapshot/transfer.js';
import type { ShardState } from '../../../src/storage/store/types.js';
import { decodeTreeValue, type Page, references } from '../../../src/storage/tree/page.js';
import type { Tree } from '../../../src/storage/tree/tree.js';
import { GROUP, refFor } from './helpers.js';

const COLLECTION = 2;
const LEAF_BYTES = 32;

/** A value of this length has a page of its own. */
export const OUT_OF_LINE_BYTES = 4 * LEAF_BYTES;

interface TreeOptions {
  readonly leafBytes?: number;
  readonly header?: string;
  readonly nextElementExpiry?: number | null;
  readonly stringLength?: number;
}

/** Every tenth value is stored out of line. */
export const fields = (count: number, value = 'v'): Record<string, string> =>
  Object.fromEntries(
    Array.from({ length: count }, (_, i) => [
      `f${i}`,
      `${value}${i}`.padEnd(i % 10 === 9 ? OUT_OF_LINE_BYTES : 0),
    ]),
  );

const treeSource = (shard: ShardState): TreeSource => ({
  meta: (ref) => shard.meta(ref),
  value: (ref) => must(shard.keyRecord(ref), 'the root of a tree').value,
  page: (tree, ref) => shard.readPage(tree, ref),
});

/** Opens the tree of a loaded key. */
export const readTree = (shard: ShardState, key: string) =>
  openTree(treeSource(shard), refFor(key));

/** An edit that puts elements, and deletes those set to null. */
export const setElements =
  (changes: Readonly<Record<string, string | null>>) =>
  (tree: Tree): void => {
    for (const [name, text] of Object.entries(changes))
      tree.set(name, text === null ? null : fromByteKey(text));
  };

/** Edits the tree of a loaded key, or gives it a new one. Returns the number of elements. */
export function writeTree(
  shard: ShardState,
  key: string,
  next: Revision,
  edit: (tree: Tree) => void,
  options: TreeOptions = {},
): number {
  const { leafBytes = LEAF_BYTES, header = '', stringLength = null } = options;
  const ref = refFor(key);
  const meta = shard.meta(ref);
  const old = meta?.tree ? meta : null;
  const tree = old ? readTree(shard, key).tree : newTree(leafBytes);
  edit(tree);
  const write: TreeWrite = {
    base: old ? { kind: 'key', ref } : { kind: 'new', id: newTreeId(next, 0), leafBytes },
    nextElementExpiry: (options.nextElementExpiry ?? null) as EpochMs | null,
    stringLength,
    edits: tree.edits,
  };
  const { stats, value, change } = toTreeResult(
    treeSource(shard),
    write,
    fromByteKey(header),
    tree.finish(),
  );
  shard.writePages({ bucket: ref.bucket, id: stats.id }, change);
  shard.putKey(ref, {
    type: COLLECTION,
    flags: 0,
    revision: next,
    created: old?.created ?? next,
    expiresAt: old?.expiresAt ?? null,
    value,
    tree: stats,
  });
  return tree.count;
}

/** Applies an edit as one log entry. Deleting the last element deletes the key. */
export async function updateTree(
  shard: ShardState,
  key: string,
  edit: (tree: Tree) => void,
  options?: TreeOptions,
): Promise<void> {
  await shard.load([refFor(key)]);
  const next = revision(shard.descriptor.revision + 1);
  if (writeTree(shard, key, next, edit, options) === 0) shard.deleteKey(refFor(key), next);
  advanceApplied(shard, next);
}

export const updateCollection = (
  shard: ShardState,
  key: string,
  changes: Readonly<Record<string, string | null>>,
  nextElementExpiry: number | null = null,
): Promise<void> => updateTree(shard, key, setElements(changes), { nextElementExpiry });

/** Moves a key's tree to another key of the same bucket. */
export async function rename(shard: ShardState, from: string, to: string): Promise<void> {
  await shard.load([refFor(from), refFor(to)]);
  const next = revision(shard.descriptor.revision + 1);
  const record = must(shard.keyRecord(refFor(from)), 'the key to rename');
  shard.deleteKey(refFor(from), next, true);
  shard.putKey(refFor(to), { ...record, revision: next });
  advanceApplied(shard, next);
}

export function advanceApplied(shard: ShardState, next: number): void {
  shard.update({
    revision: revision(next),
    applied: { index: logIndex(shard.descriptor.applied.index + 1), term: term(5) },
  });
}

/** Reads all elements. Null if there is no such collection. */
export async function readCollection(
  shard: ShardState,
  key: string,
): Promise<Record<string, string> | null> {
  await shard.load([refFor(key)]);
  if (!shard.meta(refFor(key))?.tree) return null;
  const elements = readTree(shard, key).tree.select(0, Infinity);
  return Object.fromEntries(Array.from(elements, ({ name, value }) => [name, toByteKey(value)]));
}

/** Counts the pages that a key's root leads to. */
export async function countPages(shard: ShardState, key: string): Promise<number> {
  const ref = refFor(key);
  await shard.load([ref]);
  const record = shard.keyRecord(ref);
  if (!record?.tree) return 0;
  const tree = { bucket: ref.bucket, id: record.tree.id };
  const below = (page: Page): number =>
    references(page).reduce((sum, child) => sum + 1 + below(shard.readPage(tree, child)), 0);
  return below(decodeTreeValue(record.value).root.page);
}

export const scrubProblem = async (state: NodeState, group = GROUP): Promise<string | null> =>
  (await state.scrub(group, { bytesPerSecond: 1e9 })).problem;

/** Waits for GC, and expects the store to be intact and to hold only the pages of these keys. */
export async function expectCollected(
  { state, store }: { state: NodeState; store: OrderedStore },
  keys: readonly string[],
): Promise<void> {
  await state.flush();
  await until(async () => (await countRecords(store, TABLE_CODES.gcMarkers)) === 0);
  let pages = 0;
  for (const [group, { range }] of state.descriptors) {
    expect(await scrubProblem(state, group)).toBeNull();
    for (const key of keys) {
      const { bucket } = refFor(key);
      if (range.first <= bucket && bucket <= range.last)
        pages += await countPages(state.shard(group), key);
    }
  }
  expect(await countRecords(store, TABLE_CODES.pages)).toBe(pages);
}

/** Transfers a snapshot to a node, installs it there, and closes it. */
export async function installSnapshot(
  snapshot: OutgoingSnapshot,
  to: NodeState,
): Promise<ShardState> {
  const incoming = to.receive(GROUP, replicaId(9), encodeDescriptor(snapshot.descriptor));
  try {
    for await (const chunk of snapshot.chunks) await incoming.chunk(Buffer.from(chunk));
    return await to.install(GROUP, await incoming.finish(snapshot.summary()));
  } finally {
    await snapshot.close();
  }
}

/** Counts the stored records of a table. */
export async function countRecords(store: OrderedStore, table: number): Promise<number> {
  const iterator = store.iterate({ gte: Buffer.from([0, 0, 0, 1]), lt: Buffer.alloc(8, 0xff) });
  let records = 0;
  for (;;) {
    const pairs = await iterator.next(1000);
    if (pairs.length === 0) break;
    for (const [key] of pairs) if (storagePrefixOf(key) > 0 && tableOfKey(key) === table) records++;
  }
  await iterator.close();
  return records;
}

export async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await condition())) await new Promise((resolve) => setImmediate(resolve));
}

/** Reads a key as a backup does. Null if the view has no such key. */
export async function readFromView(view: KeyView, key: string) {
  for await (const page of view.keys(GROUP, refFor(key).bucket)) {
    const stored = page.find((other) => other.key === key);
    if (stored === undefined) continue;
    const elements: [string, string][] = [];
    for await (const part of view.elements(GROUP, stored))
      for (const { name, value } of part) elements.push([name, toByteKey(value)]);
    return { value: toByteKey(stored.value), elements };
  }
  return null;
}
