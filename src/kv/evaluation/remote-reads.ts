/** Reads keys and elements on behalf of a transaction's coordinator. */
import type { Revision } from '../../common/ids.js';
import { ITEM_OVERHEAD_BYTES } from '../../common/reply.js';
import type { KeyRef } from '../../storage/store/types.js';
import {
  type ElementPage,
  type ElementQuery,
  type KeySnapshot,
  type ReadItem,
  type ReadItemResult,
  toKeyRef,
} from '../locks/messages.js';
import { NONE } from '../txn/txn.js';
import type { ShardSource } from './shard-source.js';

/** Values up to this size accompany a key's metadata, which usually saves a round trip. */
export const INLINE_VALUE_BYTES = 16 * 1024;
/** Nothing more is added to a reply of this size. */
const FULL_REPLY_BYTES = 2 * 1024 * 1024;

/** Builds one reply of bounded size. */
export class RemoteReads {
  readonly #source: ShardSource;
  #freeBytes = FULL_REPLY_BYTES;

  constructor(source: ShardSource) {
    this.#source = source;
  }

  snapshot(ref: KeyRef, maxValueBytes: number): KeySnapshot {
    const source = this.#source;
    const meta = source.meta(ref);
    if (meta === null)
      return [NONE, source.lastDeletionRevision(ref) as Revision, null, 0, null, null];
    const { type, revision, expiresAt, size, stats } = meta;
    const value = size <= maxValueBytes && this.#freeBytes > 0 ? source.value(ref) : null;
    this.#freeBytes -= value?.length ?? 0;
    if (stats === null) return [type, revision, expiresAt, size, null, value];
    const { records, bytes, nextElementExpiry, origin } = stats;
    return [
      type,
      revision,
      expiresAt,
      origin?.key.length ?? 0,
      [records, bytes, nextElementExpiry],
      value,
    ];
  }

  read([bucket, key, maxValueBytes, names, queries]: ReadItem): ReadItemResult {
    const ref = toKeyRef(bucket, key);
    const snapshot = this.snapshot(ref, maxValueBytes);
    const [, , , , stats] = snapshot;
    if (stats === null) return [snapshot, [], []];
    const values: (Uint8Array | null)[] = [];
    for (const name of names) {
      if (this.#freeBytes <= 0) break;
      const value = this.#source.element(ref, name);
      this.#freeBytes -= ITEM_OVERHEAD_BYTES + (value?.length ?? 0);
      values.push(value);
    }
    const pages: ElementPage[] = [];
    for (const query of queries)
      if (this.#freeBytes > 0) pages.push(this.#page(ref, query, stats[0]));
    return [snapshot, values, pages];
  }

  #page(ref: KeyRef, [from, to, reverse, limit]: ElementQuery, elementCount: number): ElementPage {
    const elements: [string, Uint8Array][] = [];
    for (const { name, value } of this.#source.elements(ref, { from, to, reverse, limit })) {
      if (value === null) continue;
      elements.push([name, value]);
      this.#freeBytes -= 3 * ITEM_OVERHEAD_BYTES + name.length + value.length;
      if (elements.length === elementCount) break;
      if (elements.length >= limit || this.#freeBytes <= 0) return [elements, false];
    }
    return [elements, true];
  }
}
