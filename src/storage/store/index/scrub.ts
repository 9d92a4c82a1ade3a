/**
 * Verifies a replica's indexes against its keys. No digest covers them, because replicas index at
 * different speeds, and a lost record would be a silently wrong answer. Three sums must match in each
 * bucket:
 *
 * 1. The checksums of the covered keys, and those that the rows have recorded. Marked keys are left out
 *    of both. This finds a lost marker, and a missing or stale row.
 * 2. The postings that the rows list, and the sum in the progress record.
 * 3. The stored postings, and that same sum. This finds a missing or leaked posting.
 *
 * A mismatch rebuilds the bucket's part of the index. It does not quarantine the replica, because a bug
 * in the indexer would then take away every replica at once. The sums cannot find a wrong analysis.
 */

import { asBuffer } from '../../../common/bytes.js';
import { digestPlus } from '../../../common/integers.js';
import { NameSet } from '../../../common/map-key.js';
import type { Slicer, Steps } from '../../../common/steps.js';
import { type BucketRange, contains, type Span } from '../../../shard/descriptor.js';
import type { GroupId } from '../../../shard/ids.js';
import { BUCKETS } from '../../../shard/slot.js';
import { readPages, type StoreRange, type StoreSnapshot } from '../../engine/ordered-store.js';
import type { StoreContext } from '../context.js';
import { DATA_KEY_HEADER_BYTES } from '../encoding/keys.js';
import { crcOfStored, decodeKeyMeta } from '../encoding/records.js';
import { readReplica } from '../node-records.js';
import { coveredRanges } from './definition.js';
import {
  decodeDocumentKey,
  decodeRow,
  hasReached,
  isExpiring,
  openRecord,
  Posting,
  type Progress,
  sealRecord,
} from './encoding.js';
import type { IndexStore } from './index-store.js';
import { readSegment, type Segment } from './segment.js';

const PAGE_RECORDS = 1000;
const READ_AHEAD_BYTES = 256 * 1024;
/** Added to the size of each record for the rate limit. */
const RECORD_COST_BYTES = 128;
/** A bucket with more markers is left to the next scrub, since their names would have to be kept. */
const MAX_MARKERS = 10_000;

export interface IndexScrubOptions {
  /** The postings of a span are verified if this includes its first bucket, since that reads them all. */
  readonly buckets: BucketRange;
  readonly slicer: Slicer;
  /** Waits for the rate limit. */
  readonly throttle: (bytes: number) => Promise<void>;
  readonly stopped: () => boolean;
}

const STOPPED = new Error('the scrub has been stopped');

/** Starts a repair of each bucket that it finds damaged. */
export async function scrubIndexes(
  context: StoreContext,
  indexes: IndexStore,
  group: GroupId,
  options: IndexScrubOptions,
): Promise<void> {
  for (const id of [...indexes.definitions.keys()]) {
    const snapshot = context.pacer.snapshot();
    try {
      const { descriptor, counts } = await readReplica(context, snapshot, group);
      for (const span of descriptor.spans) {
        const live = indexes.segment(span.storagePrefix, id);
        if (live === undefined) continue;
        const stored = await readSegment(snapshot, live.keys);
        const scrub = stored && new SegmentScrub(snapshot, stored, options);
        const isCleared = (bucket: number) => counts.clearedUpTo(bucket, 0) >= 0;
        for (const bucket of (await scrub?.findDamage(span, isCleared)) ?? []) {
          indexes.repair(live, bucket);
        }
      }
    } catch (error) {
      if (error !== STOPPED) throw error;
      break;
    } finally {
      await snapshot.close();
    }
  }
}

class SegmentScrub {
  readonly #snapshot: StoreSnapshot;
  /** As the snapshot has it. */
  readonly #segment: Segment;
  readonly #options: IndexScrubOptions;

  constructor(snapshot: StoreSnapshot, segment: Segment, options: IndexScrubOptions) {
    this.#snapshot = snapshot;
    this.#segment = segment;
    this.#options = options;
  }

  /** @param isCleared - Whether the bucket has keys that FLUSHDB has removed. A backfill skips those. */
  async findDamage({ range }: Span, isCleared: (bucket: number) => boolean): Promise<Set<number>> {
    const { buckets } = this.#options;
    const damaged = new Set<number>();
    const sums = contains(buckets, range.first) ? await this.#sumPostings() : null;
    for (let bucket = range.first; bucket <= range.last; bucket++) {
      const progress = this.#segment.progress[bucket];
      if (progress === undefined || progress.phase === 'clearing') continue;
      if (sums !== null && sums[bucket] !== progress.postingSum) damaged.add(bucket);
      else if (
        contains(buckets, bucket) &&
        !isCleared(bucket) &&
        !(await this.#isIntact(bucket, progress))
      )
        damaged.add(bucket);
    }
    return damaged;
  }

  async #sumPostings(): Promise<Float64Array> {
    const sums = new Float64Array(BUCKETS);
    await this.#forEach(this.#segment.keys.tables('postings'), (storeKey) => {
      const { bucket } = new Posting(storeKey);
      // Computed from the key, which is all that a query reads.
      sums[bucket] = digestPlus(sums[bucket] as number, crcOfStored(sealRecord(storeKey)));
    });
    return sums;
  }

  async #isIntact(bucket: number, progress: Progress): Promise<boolean> {
    const { keys, definition } = this.#segment;
    const only = { first: bucket, last: bucket };
    const marked = new NameSet();
    let hasBadRecord = false;
    await this.#forEach(keys.buckets('markers', only), (storeKey, stored) => {
      hasBadRecord ||= openRecord(storeKey, stored) === null;
      if (marked.size <= MAX_MARKERS) marked.add(decodeDocumentKey(storeKey).key);
    });
    if (marked.size > MAX_MARKERS) return !hasBadRecord;

    let rowCount = 0;
    let expiring = 0;
    let rowSum = 0;
    let postingSum = 0;
    await this.#forEach(keys.buckets('rows', only), function* (storeKey, stored) {
      const row = decodeRow(storeKey, stored);
      rowCount++;
      if (row !== null && isExpiring(row)) expiring++;
      if (row === null) hasBadRecord = true;
      else if (hasReached(progress, row.key) && !marked.has(row.key))
        rowSum = digestPlus(rowSum, row.crc);
      for (const term of row?.terms ?? []) {
        const posting = keys.posting(term, bucket, row?.key ?? '');
        postingSum = digestPlus(postingSum, crcOfStored(sealRecord(posting)));
        yield;
      }
    });

    let keySum = 0;
    for (const range of coveredRanges(definition, keys.storagePrefix, bucket)) {
      await this.#forEach(range, (storeKey, stored) => {
        const key = asBuffer(storeKey).toString('latin1', DATA_KEY_HEADER_BYTES);
        // The scrub of the data reports a damaged key.
        const meta = decodeKeyMeta(storeKey, stored);
        if (meta?.type === definition.keyType && hasReached(progress, key) && !marked.has(key))
          keySum = digestPlus(keySum, meta.crc);
      });
    }
    const hasAllRows =
      rowCount === progress.documents + progress.failures && expiring === progress.expiring;
    return !hasBadRecord && hasAllRows && keySum === rowSum && postingSum === progress.postingSum;
  }

  async #forEach(
    range: StoreRange,
    visit: (storeKey: Uint8Array, stored: Uint8Array) => Steps | undefined,
  ): Promise<void> {
    const { slicer, throttle, stopped } = this.#options;
    const pages = readPages(
      this.#snapshot,
      { ...range, readAheadBytes: READ_AHEAD_BYTES },
      PAGE_RECORDS,
    );
    for await (const page of pages) {
      let bytes = 0;
      await slicer.run(
        (function* (): Steps {
          for (const [storeKey, stored] of page) {
            bytes += RECORD_COST_BYTES + storeKey.length + stored.length;
            yield* visit(storeKey, stored) ?? [];
            yield;
          }
        })(),
      );
      await throttle(bytes);
      if (stopped()) throw STOPPED;
    }
    if (stopped()) throw STOPPED;
  }
}
