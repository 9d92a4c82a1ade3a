/** Helpers for collections of a dummy type with an empty value. */

import { fromByteKey } from '../../../src/common/bytes.js';
import type { EpochMs, Revision } from '../../../src/common/ids.js';
import { logIndex, revision, term } from '../../../src/common/ids.js';
import { digestMinus, digestPlus } from '../../../src/common/integers.js';
import type { NameRange } from '../../../src/common/sorted-map.js';
import type { OrderedStore } from '../../../src/storage/engine/ordered-store.js';
import { collectionRef, elementChecksummer } from '../../../src/storage/store/encoding/elements.js';
import { storagePrefixOf, tableOfKey } from '../../../src/storage/store/encoding/keys.js';
import type {
  CollectionRef,
  CollectionStats,
  ShardState,
} from '../../../src/storage/store/types.js';
import { refFor } from './helpers.js';

export const COLLECTION = 2;

export function readElement(
  { elements }: ShardState,
  collection: CollectionRef,
  name: string,
): Uint8Array | null {
  const cached = elements.peek(collection, name);
  return cached === undefined ? elements.read(collection, name) : cached;
}

/** Writes elements of a loaded key and returns its new stats, computed as a leader does. */
export function writeElements(
  shard: ShardState,
  key: string,
  generation: number,
  changes: Readonly<Record<string, string | null>>,
): CollectionStats {
  const old = shard.meta(refFor(key))?.stats ?? null;
  const collection = collectionRef(refFor(key), { generation, stats: old });
  const checksum = elementChecksummer(collection);
  const stats = { records: 0, bytes: 0, digest: 0, nextElementExpiry: null, ...old };
  const count = (sign: 1 | -1, name: string, value: Uint8Array | null): void => {
    if (value === null) return;
    stats.records += sign;
    stats.bytes += sign * (name.length + value.length);
    stats.digest = (sign === 1 ? digestPlus : digestMinus)(stats.digest, checksum(name, value));
  };
  const writes = Object.entries(changes).map(([name, text]) => {
    const previous = old && readElement(shard, collection, name);
    const value = text === null ? null : fromByteKey(text);
    count(-1, name, previous);
    count(1, name, value);
    return { name, value, isNew: previous === null };
  });
  shard.elements.write(collection, writes, old === null);
  return stats;
}

/** Reads a range, loading three elements at a time. */
export async function readRange(
  { elements }: ShardState,
  collection: CollectionRef,
  range: NameRange,
): Promise<[string, string][]> {
  const unpin = elements.pin(collection);
  for (;;) {
    let loading: Promise<number> | undefined;
    try {
      const found = [
        ...elements.range(collection, range, (rest) => {
          loading = elements.load(collection, rest, 3, null);
          throw new Error('not cached');
        }),
      ];
      unpin();
      return found.map(({ name, value }) => [name, Buffer.from(value).toString('latin1')]);
    } catch (error) {
      if (loading === undefined) throw error;
      await loading;
    }
  }
}

/** Puts elements, or deletes those set to null. Deleting the last element deletes the key. */
export async function updateCollection(
  shard: ShardState,
  key: string,
  changes: Readonly<Record<string, string | null>>,
  nextElementExpiry?: number | null,
): Promise<void> {
  const ref = refFor(key);
  await shard.load([ref]);
  const next = (shard.descriptor.revision + 1) as Revision;
  const old = shard.meta(ref) ?? null;
  const same = old !== null && old.generation !== 0;
  const generation = same ? old.generation : next;
  const stats = writeElements(shard, key, generation, changes);
  const meta = shard.putKey(ref, {
    type: COLLECTION,
    flags: 0,
    revision: next,
    created: same ? old.created : next,
    expiresAt: same ? old.expiresAt : null,
    generation,
    value: Buffer.alloc(0),
    stats:
      nextElementExpiry === undefined
        ? stats
        : { ...stats, nextElementExpiry: nextElementExpiry as EpochMs | null },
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
  await shard.load([ref]);
  const meta = shard.meta(ref) ?? null;
  if (meta === null || meta.generation === 0) return null;
  const found: Record<string, string> = Object.create(null);
  if (names !== undefined) {
    for (const name of names) {
      const value = readElement(shard, collectionRef(ref, meta), name);
      if (value) found[name] = Buffer.from(value).toString('latin1');
    }
    return found;
  }
  for (const [name, value] of await readRange(shard, collectionRef(ref, meta), {
    from: '',
    to: null,
  })) {
    if (name in found) throw new Error(`duplicate element ${name}`);
    found[name] = value;
  }
  return found;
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
