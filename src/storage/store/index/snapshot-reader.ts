/** Reads segments through a view of the store, for a Raft snapshot or a scrub. */

import { LRUCache } from 'lru-cache';
import { toByteKey } from '../../../common/bytes.js';
import { readFirstPage, type StorePage, type StoreSnapshot } from '../../engine/ordered-store.js';
import { BLOCK_NUMBER_BYTES, INDEX_TABLES, tableOf } from './encoding.js';
import type { SegmentContext } from './segment.js';

const READ_AHEAD_RECORDS = 256;
const READ_AHEAD_BYTES = 256 * 1024;
/** A pass over a run reads no more streams by turns: terms, postings and positions. */
const STREAMS_AT_ONCE = 3;

/**
 * Reads ahead in each stream of blocks. On a busy node every read takes an event-loop iteration, and a
 * million documents have tens of thousands of blocks.
 */
export function snapshotContext(snapshot: StoreSnapshot): SegmentContext {
  const pages = new LRUCache<string, StorePage>({ max: STREAMS_AT_ONCE });
  const read = async (storeKey: Buffer): Promise<Uint8Array | undefined> => {
    if (tableOf(storeKey) !== INDEX_TABLES.runs) return (await snapshot.getMany([storeKey]))[0];
    const stream = storeKey.subarray(0, -BLOCK_NUMBER_BYTES);
    const findIn = (page: StorePage = []) => page.find(([key]) => storeKey.equals(key))?.[1];
    const known = findIn(pages.get(toByteKey(stream)));
    if (known !== undefined) return known;
    const lt = Buffer.concat([stream, Buffer.alloc(BLOCK_NUMBER_BYTES, 0xff)]);
    const range = { gte: storeKey, lt, readAheadBytes: READ_AHEAD_BYTES };
    const page = await readFirstPage(snapshot, range, READ_AHEAD_RECORDS);
    pages.set(toByteKey(stream), page);
    return findIn(page);
  };
  return { read, cache: null, onDamage: () => undefined };
}
