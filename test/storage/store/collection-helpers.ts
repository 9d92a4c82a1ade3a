/** Helpers for collections of a dummy type with an empty value. */
import { fromByteKey } from '../../../src/common/bytes.js';
import type { EpochMs, Revision } from '../../../src/common/ids.js';
import { logIndex, revision, term } from '../../../src/common/ids.js';
import type { OrderedStore } from '../../../src/storage/engine/ordered-store.js';
import { storagePrefixOf, tableOfKey } from '../../../src/storage/store/encoding/keys.js';
import type { ShardState } from '../../../src/storage/store/types.js';
import { refFor } from './helpers.js';

export const COLLECTION = 2;

/** Puts elements, or deletes those set to null. Deleting the last element deletes the key. */
export async function updateCollection(
  shard: ShardState,
  key: string,
  changes: Readonly<Record<string, string | null>>,
  nextElementExpiry?: number | null,
): Promise<void> {
  const ref = refFor(key);
  const names = Object.keys(changes);
  await shard.load([{ ...ref, need: 'meta', elements: names }]);
  const next = (shard.descriptor.revision + 1) as Revision;
  const old = shard.meta(ref) ?? null;
  const same = old !== null && old.generation !== 0;
  const generation = same ? old.generation : next;
  for (const name of names) {
    const value = changes[name] ?? null;
    if (value !== null) {
      shard.putElement(ref, generation, name, Buffer.from(value, 'latin1'));
    } else if (same) shard.deleteElement(ref, generation, name);
  }
  const meta = shard.putKey(ref, {
    type: COLLECTION,
    flags: 0,
    revision: next,
    created: same ? old.created : next,
    expiresAt: same ? old.expiresAt : null,
    generation,
    value: Buffer.alloc(0),
    ...(nextElementExpiry === undefined
      ? {}
      : { nextElementExpiry: nextElementExpiry as EpochMs | null }),
  });
  if (meta.stats?.records === 0) shard.deleteKey(ref, next);
  advanceApplied(shard, next);
}

export function advanceApplied(shard: ShardState, next: number): void {
  shard.update({
    revision: revision(next),
    applied: { index: logIndex(shard.descriptor.applied.index + 1), term: term(5) },
  });
}

/** Reads the named elements, or pages through all of them. Null if there is no such collection. */
export async function readCollection(
  shard: ShardState,
  key: string,
  names?: readonly string[],
): Promise<Record<string, string> | null> {
  const ref = refFor(key);
  await shard.load([{ ...ref, need: 'meta', elements: names ?? [] }]);
  const meta = shard.meta(ref) ?? null;
  if (meta === null || meta.generation === 0) return null;
  const found: Record<string, string> = Object.create(null);
  if (names !== undefined) {
    for (const name of names) {
      const value = shard.element(ref, meta.generation, name);
      if (value) found[name] = Buffer.from(value).toString('latin1');
    }
    return found;
  }
  let from = '';
  for (;;) {
    const range = { from, to: null, count: 3, bytes: 1 << 20 };
    const page = await shard.elements(ref, meta.generation, range);
    if (page === null) throw new Error('the collection was deleted during the read');
    for (const { name, value } of page.items) {
      if (name in found) throw new Error(`duplicate element ${name}`);
      found[name] = Buffer.from(value).toString('latin1');
    }
    if (page.done) return found;
    from = `${page.items.at(-1)?.name}\0`;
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

export const bytesOfText = (text: string): Buffer => fromByteKey(text);

export async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await condition())) await new Promise((resolve) => setImmediate(resolve));
}
