/** Summarizes the sizes of one shard's keys from their metadata, a page at a time, in bucket order. */
import TinyQueue from 'tinyqueue';
import { bulk, type Reply } from '../../api/reply.js';
import { MAX_USAGE_ROWS, Tally } from '../../api/usage.js';
import { asBuffer } from '../../common/bytes.js';
import { TimeSlice } from '../../common/steps.js';
import { BUCKETS } from '../../shard/slot.js';
import { storedBytes, TREE_STATS_BYTES } from '../../storage/store/encoding/records.js';
import type { KeyMeta, ScanPage, ShardState } from '../../storage/store/types.js';
import { parseUsage } from '../commands/usage.js';
import { encodePosition } from '../handler/scan-cursor.js';
import { TYPE_NAMES } from '../handler/txn.js';
import type { ReadResult } from '../source/shard-source.js';
import type { Args } from '../spec/spec.js';
import { chooseBuckets, owns, positionAfter, readPage } from './bucket-scan.js';
import { MOVED, SCAN_LIMITS, type ScanTime } from './scan.js';

/** These bound the reply. A page consists of several reads, and other requests run between them. */
const MAX_PAGE_PREFIXES = 2000;
const MAX_PART_BYTES = 256;
const MAX_PAGE_MS = 200;

const sizeOf = (key: Uint8Array, { size, tree, expiresAt }: KeyMeta): number =>
  storedBytes(key, {
    dataBytes: tree === null ? size : tree.bytes - TREE_STATS_BYTES,
    expiresAt,
    nextElementExpiry: tree?.nextElementExpiry ?? null,
  });

/** Returns the part of the key from `start` up to and including the first separator, or ''. */
function nextPart(key: Uint8Array, start: number, isSeparator: Uint8Array): string {
  const end = Math.min(key.length, start + MAX_PART_BYTES);
  for (let at = start; at < end; at++)
    if (isSeparator[key[at]!]) return asBuffer(key).toString('latin1', start, at + 1);
  return '';
}

/** Replies with the fields of a `UsagePage`. Expired keys count until they are purged, since they take space. */
export async function scanUsage(
  state: ShardState,
  database: number,
  args: Args,
  time: ScanTime,
): Promise<ReadResult> {
  const { position, prefix, separators } = parseUsage(args);
  if (!owns(state, position.bucket)) return MOVED;
  const isSeparator = new Uint8Array(256);
  for (const byte of separators) isSeparator[byte] = 1;
  const [types, prefixes] = [new Tally(), new Tally()];
  const largest = new TinyQueue<[key: Uint8Array, type: string, bytes: number]>(
    [],
    (a, b) => a[2] - b[2],
  );
  const slice = new TimeSlice(state.clock, MAX_PAGE_MS);
  let cursor = position;
  do {
    const { maxKeys } = SCAN_LIMITS;
    // The rest of a bucket is read alone, because `after` does not apply to the next ones.
    const wantedKeys = cursor.after === null ? maxKeys / 2 : 0;
    const { last, keyCount } = chooseBuckets(
      state,
      database,
      cursor.bucket,
      wantedKeys,
      time.filter.asOf,
    );
    const page: ScanPage =
      keyCount === 0
        ? { items: [], done: true }
        : await readPage(state, database, cursor, maxKeys, time, prefix, { last, needsMeta: true });
    for (const { key, meta } of page.items) {
      const [type, bytes] = [TYPE_NAMES[meta.type]!, sizeOf(key, meta)];
      types.add(type, 1, bytes);
      prefixes.add(nextPart(key, prefix.length, isSeparator), 1, bytes);
      if (largest.length < MAX_USAGE_ROWS || bytes > largest.peek()![2])
        largest.push([key, type, bytes]);
      if (largest.length > MAX_USAGE_ROWS) largest.pop();
    }
    cursor = page.done ? { bucket: last + 1, after: null } : positionAfter(page);
  } while (owns(state, cursor.bucket) && prefixes.size < MAX_PAGE_PREFIXES && !slice.isSpent);
  const reply: Reply = [
    cursor.bucket < BUCKETS ? encodePosition(cursor) : null,
    types.rows(),
    prefixes.rows().map(([part, keys, bytes]) => [bulk(part), keys, bytes]),
    largest.data,
  ];
  return { kind: 'reply', reply };
}
