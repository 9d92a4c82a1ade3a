/**
 * Lists and counts a transaction's keys: those that its source has, corrected by those that it has
 * opened.
 *
 * @see docs/internals/transactions.md#listing-keys
 */

import { type NameRange, prefixRange } from '../../api/key-range.js';
import { MAX_KEY_BYTES } from '../../api/limits.js';
import { type ByteKey, EMPTY_BYTES, fromByteKey } from '../../common/bytes.js';
import { NameMap, NameSet } from '../../common/map-key.js';
import { keyBucket } from '../../shard/slot.js';
import { type FlushTarget, isFlushed } from '../entry/mutation.js';
import { EDIT_STEPS, KEY_STEPS, nameSteps } from './budget.js';
import type { BufferedKey, KeyOwner } from './buffered-key.js';
import { decodeCursor, encodeCursor, encodeCursorAt } from './scan-cursor.js';
import type { KeyQuery, KeyQueryResult, KeyWalk } from './source.js';
import { newTree } from './tree-write.js';
import type { KeyPage } from './txn.js';

/** A walk first fetches one page. If the transaction reads on, it fetches batches that grow. */
const MIN_BATCH_KEYS = 1024;
const MAX_BATCH_KEYS = 32 * 1024;
const BATCH_GROWTH = 4;
const INDEX_LEAF_BYTES = 512;

/** The database and the bucket as one character each, then the key. Sorts in the order of a walk. */
type Position = string;

const toPosition = (database: number, bucket: number, key: ByteKey): Position =>
  String.fromCharCode(database, bucket) + key;
const storedPosition = (database: number, key: ByteKey): Position =>
  toPosition(database, keyBucket(fromByteKey(key)), key);
const bucketAt = (position: Position): number => position.charCodeAt(1);
const keyAt = (position: Position): ByteKey => position.slice(2);

const isInRange = ({ from, to }: NameRange, key: ByteKey): boolean =>
  key >= from && (to === null || key < to);

/** Consecutive keys of the source. */
interface Batch {
  readonly query: KeyQuery & { readonly walk: KeyWalk };
  readonly result: KeyQueryResult;
  next?: Batch;
}

/** A point in a walk. `index` is that of the batch's first key at or after `position`. */
interface Place {
  readonly batch: Batch;
  readonly index: number;
  readonly position: Position;
}

export class KeyListing {
  readonly #txn: KeyOwner;
  readonly #opened: readonly BufferedKey[];
  readonly #flushes: readonly FlushTarget[];
  /** The first `#indexedKeys` opened keys, by position, and those positions in order. */
  readonly #byPosition = new NameMap<BufferedKey>();
  readonly #positions = newTree(INDEX_LEAF_BYTES);
  #indexedKeys = 0;
  /** Where the cursors that this transaction has returned continue. */
  readonly #places = new NameMap<Place>();

  /**
   * @param opened - The transaction's list of open keys, to which it keeps appending.
   * @param flushes - What the transaction has flushed. If that changes, it needs a new listing.
   */
  constructor(txn: KeyOwner, opened: readonly BufferedKey[], flushes: readonly FlushTarget[]) {
    this.#flushes = flushes;
    this.#txn = txn;
    this.#opened = opened;
  }

  /** See `Txn.scanKeys`. */
  scan(query: KeyQuery): readonly ByteKey[] {
    const { database, from, to } = query;
    if (to !== null && from >= to) return [];
    const stored = this.#query(query).keys;
    const opened = this.#opened;
    this.#txn.charge(KEY_STEPS * (1 + stored.length + opened.length));
    const inRange = opened.filter(
      ({ ref }) => ref.database === database && isInRange(query, ref.key),
    );
    if (inRange.length === 0) return stored;
    const keys = new NameSet(stored);
    for (const { ref, exists } of inRange) {
      if (exists) keys.add(ref.key);
      else keys.delete(ref.key);
    }
    // Keeps the source's order, in which it reads ahead when the keys are opened.
    return [...keys];
  }

  /** See `Txn.countKeys`. */
  count(database: number): number {
    let { count = 0 } = this.#query({ database, from: '', to: null, isCount: true });
    const opened = this.#opened;
    this.#txn.charge(KEY_STEPS + opened.length);
    for (const key of opened)
      if (key.ref.database === database) count += Number(key.exists) - Number(key.wasStored);
    return count;
  }

  /** See `Txn.walkKeys`. */
  walk(database: number, prefix: ByteKey, cursor: number, count: number): KeyPage {
    this.#txn.charge(KEY_STEPS + nameSteps(prefix));
    const placeId = (each: number): string => `${database}:${each}:${prefix}`;
    // One key more than the page shows whether the walk has ended, and names the next cursor.
    const start =
      this.#places.get(placeId(cursor)) ?? this.#seek(database, prefix, cursor, count + 1);
    const keys: ByteKey[] = [];
    let lastBucket = 0;
    for (const place of start === null ? [] : this.#existingKeys(start)) {
      const bucket = bucketAt(place.position);
      const key = keyAt(place.position);
      if (keys.length === count) {
        const next =
          bucket === lastBucket
            ? encodeCursorAt(bucket, fromByteKey(key))
            : encodeCursor({ bucket, after: null });
        this.#places.set(placeId(next), place);
        return { cursor: next, keys };
      }
      keys.push(key);
      lastBucket = bucket;
    }
    return { cursor: 0, keys };
  }

  /** Resolves a cursor from outside the transaction. Returns null at the end of the walk. */
  #seek(database: number, prefix: ByteKey, cursor: number, limit: number): Place | null {
    const decoded = decodeCursor(cursor);
    if (decoded === null) return null;
    const walk = { ...decoded, after: null, limit: Math.min(limit, MAX_BATCH_KEYS) };
    const batch = this.#fetch({ database, ...prefixRange(prefix), walk });
    if (decoded.hash === 0)
      return { batch, index: 0, position: toPosition(database, decoded.bucket, '') };
    // Only the source knows where the hash points. New keys before its first one may be skipped,
    // since they did not exist when the walk began.
    const [first] = batch.result.keys;
    return first === undefined
      ? null
      : { batch, index: 0, position: storedPosition(database, first) };
  }

  #fetch(query: Batch['query']): Batch {
    return { query, result: this.#query(query) };
  }

  #query(query: KeyQuery): KeyQueryResult {
    return isFlushed(this.#flushes, query.database)
      ? { keys: [] }
      : this.#txn.source.scanKeys(query);
  }

  #fetchNext({ query, result }: Batch): Batch {
    const after = result.keys.at(-1) as ByteKey;
    const grown = Math.max(MIN_BATCH_KEYS, BATCH_GROWTH * query.walk.limit);
    const limit = Math.min(grown, MAX_BATCH_KEYS);
    const walk = { bucket: keyBucket(fromByteKey(after)), after, hash: 0, limit };
    return this.#fetch({ ...query, walk });
  }

  /** Merges the source's keys with the opened ones. No key may be opened while this is in use. */
  *#existingKeys({ batch, index, position }: Place): Generator<Place, void> {
    const { query } = batch;
    const { database } = query;
    this.#indexOpenedKeys();
    const end = this.#positions.rank(String.fromCharCode(database + 1));
    const positions = this.#positions.select(this.#positions.rank(position), end);
    const nextOpened = (): Position | undefined => positions.next().value?.name;
    const exists = (at: Position) =>
      isInRange(query, keyAt(at)) && this.#byPosition.get(at)?.exists;
    let opened = nextOpened();
    for (;;) {
      if (index === batch.result.keys.length && batch.result.hasMore) {
        batch.next ??= this.#fetchNext(batch);
        batch = batch.next;
        index = 0;
      }
      const key = batch.result.keys[index];
      const stored = key === undefined ? undefined : storedPosition(database, key);
      const next =
        stored === undefined || (opened !== undefined && opened < stored) ? opened : stored;
      if (next === undefined) return;
      this.#txn.charge(KEY_STEPS + nameSteps(next));
      if (next !== opened || exists(next)) yield { batch, index, position: next };
      if (next === opened) opened = nextOpened();
      if (next === stored) index++;
    }
  }

  #indexOpenedKeys(): void {
    for (const key of this.#opened.slice(this.#indexedKeys)) {
      const { ref } = key;
      this.#txn.charge(EDIT_STEPS + nameSteps(ref.key));
      this.#indexedKeys++;
      if (ref.key.length > MAX_KEY_BYTES) continue;
      const position = toPosition(ref.database, ref.bucket, ref.key);
      this.#byPosition.set(position, key);
      this.#positions.set(position, EMPTY_BYTES);
    }
  }
}
