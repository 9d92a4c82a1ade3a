/** Reads keys and pages on behalf of a transaction's coordinator. */

import { ITEM_OVERHEAD_BYTES } from '../../api/reply.js';
import type { Revision } from '../../shard/ids.js';
import type { KeyRef } from '../../storage/store/types.js';
import {
  encodePage,
  isValueRef,
  type PageRef,
  type PageVersion,
  references,
} from '../../storage/tree/page.js';
import { fromKeyId } from '../entry/intent.js';
import { NONE } from '../handler/txn.js';
import type { PageProbe } from '../loading/loader.js';
import type { KeySnapshot, ReadItem, ReadItemResult } from '../operation.js';
import type { ShardSource } from '../source/shard-source.js';

/** Values up to this size accompany a key's metadata, which usually saves a round trip. */
export const INLINE_VALUE_BYTES = 16 * 1024;
/** Nothing more is added to a reply of this size. */
const FULL_REPLY_BYTES = 2 * 1024 * 1024;

const NO_PAGES: PageProbe = () => null;

/** One literal, since spreading a constant takes about as long as looking up the key. */
const missingKey = (absence: KeySnapshot['absence']): KeySnapshot => ({
  type: NONE,
  revision: 0 as Revision,
  expiresAt: null,
  size: 0,
  tree: null,
  value: null,
  absence,
});

/** Keeps the read of a small element from fetching a large neighbor. */
export const fitsReadAhead = (ref: PageRef, readAheadBytes: number): boolean =>
  !isValueRef(ref) || ref.bytes <= readAheadBytes;

/** Reads the items of one operation. Interrupts the source's run if data must be loaded first. */
export function readItems(source: ShardSource, items: readonly ReadItem[]): ReadItemResult[] {
  const refs = items.map(({ bucket, key }) => fromKeyId(bucket, key));
  source.keysToLoad = refs;
  const reads = new RemoteReads(source);
  if (items.every(({ pages }) => pages === undefined))
    return items.map((item, i) => reads.read(refs[i] as KeyRef, item, NO_PAGES));
  let results: ReadItemResult[] = [];
  source.requirePages((probe) => {
    results = items.map((item, i) => reads.read(refs[i] as KeyRef, item, probe));
  });
  return results;
}

/** Builds one reply of bounded size. */
class RemoteReads {
  readonly #source: ShardSource;
  #freeBytes = FULL_REPLY_BYTES;

  constructor(source: ShardSource) {
    this.#source = source;
  }

  snapshot(ref: KeyRef, maxValueBytes: number): KeySnapshot {
    const source = this.#source;
    const meta = source.meta(ref);
    if (meta === null) return missingKey(source.absence(ref));
    const { type, revision, expiresAt, size, tree } = meta;
    const value = size <= maxValueBytes && this.#freeBytes > 0 ? source.value(ref) : null;
    this.#freeBytes -= value?.length ?? 0;
    const absence = expiresAt === null ? null : source.absence(ref);
    return { type, revision, expiresAt, size, tree, value, absence };
  }

  read(
    ref: KeyRef,
    { bucket, maxValueBytes, pages: request }: ReadItem,
    probe: PageProbe,
  ): ReadItemResult {
    const source = this.#source;
    const snapshot = this.snapshot(ref, maxValueBytes);
    const pages: ReadItemResult['pages'][number][] = [];
    if (snapshot.tree === null || request?.revision !== snapshot.revision)
      return { snapshot, pages };
    const { wanted, subtreeBytes, isLookup } = request;
    const tree = { bucket, id: snapshot.tree.id };
    const stack: (PageVersion | PageRef)[] = wanted.toReversed();
    const minFreeBytes = Math.max(0, this.#freeBytes - (subtreeBytes ?? Infinity));
    for (let next = stack.pop(); next && this.#freeBytes > minFreeBytes; next = stack.pop()) {
      // Reading ahead for a lookup is worth a little CPU, but not a disk read.
      const page = isLookup && next !== wanted[0] ? source.tryPage(tree, next) : probe(tree, next);
      if (page === undefined) break;
      // The page is cold, or another node has sent a wrong reference, which must not quarantine this
      // replica. Its size is counted, so that no more is loaded than the reply can hold.
      if (page === null) {
        this.#freeBytes -= 'bytes' in next ? next.bytes : source.pageBytes;
        continue;
      }
      if (subtreeBytes !== undefined)
        stack.push(
          ...references(page)
            .filter((child) => fitsReadAhead(child, subtreeBytes))
            .reverse(),
        );
      const encoded = encodePage(page);
      this.#freeBytes -= ITEM_OVERHEAD_BYTES + encoded.length;
      pages.push({ id: next.id, encoded });
    }
    return { snapshot, pages };
  }
}
