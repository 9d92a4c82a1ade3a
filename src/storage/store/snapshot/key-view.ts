/** Reads live keys and their elements from a point-in-time view of the store, for a backup. */
import { asBuffer } from '../../../common/bytes.js';
import type { GroupId, StoragePrefix } from '../../../shard/ids.js';
import type { StoreRange, StoreSnapshot } from '../../engine/ordered-store.js';
import { decodeTreeValue } from '../../tree/page.js';
import { reportCorruption, type StoreContext } from '../context.js';
import { BucketCounters } from '../counters.js';
import { DATA_KEY_HEADER_BYTES, TABLE_CODES, tableStart } from '../encoding/keys.js';
import { decodeKeyMeta, keyRecordValue, totalBytes } from '../encoding/records.js';
import { readReplica } from '../node-records.js';
import { readElements } from '../pages/page-store.js';
import { prefixesByBucket } from '../spans.js';
import type { StoredKey } from '../types.js';

const PAGE_SIZE = 1000;

/**
 * Yields the pages of a range that should have `expected` records. A snapshot's iterator reads as many
 * records as it is asked for, even beyond the range. So this asks for only one more than expected,
 * until that turns out to be too few, as it does while keys that FLUSHDB removed are still stored.
 */
async function* readCounted(snapshot: StoreSnapshot, range: StoreRange, expected: number) {
  const iterator = snapshot.iterate(range);
  try {
    for (let unread = expected; ;) {
      const page = await iterator.next(unread < 0 ? PAGE_SIZE : Math.min(unread + 1, PAGE_SIZE));
      if (page.length === 0) return;
      unread -= page.length;
      yield page;
    }
  } finally {
    await iterator.close();
  }
}

/**
 * The keys of a node's replicas at one moment, in pages and in order. An iteration throws `CORRUPT`
 * if a record is damaged or, at its end, if one was missing. Create it right after a flush: the
 * overlay is not included.
 */
export class KeyView {
  readonly #context: StoreContext;
  readonly #snapshot: StoreSnapshot;
  readonly #layouts = new Map<GroupId, { prefixes: Uint32Array; counts: BucketCounters }>();

  constructor(context: StoreContext) {
    this.#context = context;
    this.#snapshot = context.pacer.snapshot();
  }

  async *keys(group: GroupId, bucket: number): AsyncGenerator<StoredKey[]> {
    const { prefixes, counts } = await this.#layout(group);
    const prefix = prefixes[bucket] as StoragePrefix;
    const found = new BucketCounters();
    const range = {
      gte: tableStart(prefix, bucket, TABLE_CODES.keys),
      lt: tableStart(prefix, bucket, TABLE_CODES.keys + 1),
    };
    const buckets = { first: bucket, last: bucket };
    const expected = counts.total(undefined, buckets).keys;
    for await (const pairs of readCounted(this.#snapshot, range, expected)) {
      const page: StoredKey[] = [];
      for (const [storeKey, stored] of pairs) {
        const meta =
          decodeKeyMeta(storeKey, stored) ??
          this.#fail(group, `checksum mismatch in a key of bucket ${bucket}`);
        const database = storeKey[DATA_KEY_HEADER_BYTES - 1] as number;
        if (counts.isCleared(bucket, database, meta.revision)) continue;
        const key = asBuffer(storeKey).toString('latin1', DATA_KEY_HEADER_BYTES);
        const bytes = key.length + totalBytes(meta);
        found.add(bucket, database, bytes, meta.crc, meta.expiresAt);
        const value = keyRecordValue(asBuffer(stored));
        const { root = null, header = value } = meta.tree === null ? {} : decodeTreeValue(value);
        page.push({ bucket, database, key, meta, value: header, root });
      }
      yield page;
    }
    const mismatch = counts.findMismatch(found, buckets);
    if (mismatch !== null) this.#fail(group, mismatch);
  }

  async *elements(group: GroupId, { bucket, meta, root }: StoredKey) {
    if (meta.tree === null || root === null) return;
    const storagePrefix = (await this.#layout(group)).prefixes[bucket] as StoragePrefix;
    const view = { snapshot: this.#snapshot, fail: (reason: string) => this.#fail(group, reason) };
    yield* readElements(view, { storagePrefix, bucket, id: meta.tree.id }, root.page);
  }

  close(): Promise<void> {
    return this.#snapshot.close();
  }

  async #layout(group: GroupId) {
    let layout = this.#layouts.get(group);
    if (layout === undefined) {
      const { descriptor, counts } = await readReplica(this.#context, this.#snapshot, group);
      layout = { prefixes: prefixesByBucket(descriptor.spans), counts };
      this.#layouts.set(group, layout);
    }
    return layout;
  }

  #fail(group: GroupId, reason: string): never {
    throw reportCorruption(this.#context, group, reason);
  }
}
