/**
 * Verifies a replica's indexes against its keys. No digest covers them, because replicas index at
 * different speeds, and a lost record would be a silently wrong answer. The manifest's totals of each
 * bucket must match both sides:
 *
 * 1. The checksums of the covered keys, where a marked key counts as what the runs have for it. This
 *    finds a lost marker, and a missing, stale or duplicate document.
 * 2. The documents in the runs. That check reads every block, and so finds those that are damaged.
 *
 * A mismatch makes the node fill the segment again. It does not quarantine the replica, because a bug
 * in the indexer would then take away every replica at once. The sums cannot find a wrong analysis.
 */

import { asBuffer } from '../../../common/bytes.js';
import { digestPlus } from '../../../common/integers.js';
import { NameMap } from '../../../common/map-key.js';
import type { Slicer, Steps } from '../../../common/steps.js';
import { type BucketRange, contains } from '../../../shard/descriptor.js';
import type { GroupId } from '../../../shard/ids.js';
import { readPages, type StoreRange, type StoreSnapshot } from '../../engine/ordered-store.js';
import type { StoreContext } from '../context.js';
import { DATA_KEY_HEADER_BYTES } from '../encoding/keys.js';
import { decodeKeyMeta } from '../encoding/records.js';
import { readReplica } from '../node-records.js';
import { coveredRanges } from './definition.js';
import { type DocumentKey, decodeMarker, openRecord, type SegmentKeys } from './encoding.js';
import type { IndexStore } from './index-store.js';
import { countDocument, type Totals } from './manifest.js';
import { hasBit } from './run/bitmap.js';
import { INDEX_CHANGED, readSegment, type Segment } from './segment.js';
import { snapshotContext } from './snapshot-reader.js';

const PAGE_RECORDS = 1000;
const READ_AHEAD_BYTES = 256 * 1024;
/** Added to the size of each record for the rate limit. */
const RECORD_COST_BYTES = 128;
/** A bucket with more markers is left to the next scrub, since their names would have to be kept. */
const MAX_MARKERS = 10_000;

export interface IndexScrubOptions {
  /** The runs of a span are verified if this includes its first bucket, since that reads them all. */
  readonly buckets: BucketRange;
  readonly slicer: Slicer;
  /** Waits for the rate limit. */
  readonly throttle: (bytes: number) => Promise<void>;
  readonly stopped: () => boolean;
}

const STOPPED = new Error('the scrub has been stopped');

/** Starts a repair of each segment that it finds damaged. */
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
        const isCleared = (bucket: number) => counts.clearedUpTo(bucket, 0) >= 0;
        const scrub = new SegmentScrub(snapshot, options);
        if (!(await scrub.isIntact(live.keys, span.range, isCleared))) live.reportDamage();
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
  readonly #options: IndexScrubOptions;

  constructor(snapshot: StoreSnapshot, options: IndexScrubOptions) {
    this.#snapshot = snapshot;
    this.#options = options;
  }

  /** @param isCleared - Whether the bucket has keys that FLUSHDB has removed. A backfill skips those. */
  async isIntact(
    keys: SegmentKeys,
    range: BucketRange,
    isCleared: (bucket: number) => boolean,
  ): Promise<boolean> {
    const { buckets } = this.#options;
    const context = snapshotContext(this.#snapshot);
    const read = async (storeKey: Buffer): Promise<Uint8Array | undefined> => {
      const stored = await context.read(storeKey);
      await this.#pause(RECORD_COST_BYTES + (stored?.length ?? 0));
      return stored;
    };
    try {
      const segment = await readSegment(keys, { ...context, read });
      if (segment === null) return true;
      if (segment.state === 'damaged') return false;
      if (contains(buckets, range.first) && !(await runsMatchTotals(segment))) return false;
      for (const bucket of segment.bucketsIn('ready')) {
        if (!contains(range, bucket) || !contains(buckets, bucket) || isCleared(bucket)) continue;
        if (!(await this.#keysMatchTotals(segment, bucket))) return false;
      }
      return true;
    } catch (error) {
      if (error !== INDEX_CHANGED) throw error;
      return false;
    }
  }

  async #keysMatchTotals(segment: Segment, bucket: number): Promise<boolean> {
    const { keys, definition, progress, runs } = segment;
    const marked = new NameMap<DocumentKey>();
    await this.#forEach(keys.markers({ first: bucket, last: bucket }), (storeKey, stored) => {
      if (openRecord(storeKey, stored) === null) segment.fail();
      const marker = decodeMarker(storeKey);
      if (marked.size <= MAX_MARKERS) marked.set(marker.key, marker);
    });
    if (marked.size > MAX_MARKERS) return true;
    let digest = 0;
    for (const { crc } of await segment.locator.locate(runs, [...marked.values()], () => undefined))
      digest = digestPlus(digest, crc);
    for (const range of coveredRanges(definition, keys.storagePrefix, bucket)) {
      await this.#forEach(range, (storeKey, stored) => {
        const key = asBuffer(storeKey).toString('latin1', DATA_KEY_HEADER_BYTES);
        // The scrub of the data reports a damaged key.
        const meta = decodeKeyMeta(storeKey, stored);
        if (meta?.type === definition.keyType && !marked.has(key))
          digest = digestPlus(digest, meta.crc);
      });
    }
    return digest === progress[bucket]?.digest;
  }

  async #pause(bytes: number): Promise<void> {
    await this.#options.throttle(bytes);
    if (this.#options.stopped()) throw STOPPED;
  }

  async #forEach(
    range: StoreRange,
    visit: (storeKey: Uint8Array, stored: Uint8Array) => void,
  ): Promise<void> {
    const { slicer, stopped } = this.#options;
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
            visit(storeKey, stored);
            yield;
          }
        })(),
      );
      await this.#pause(bytes);
    }
    if (stopped()) throw STOPPED;
  }
}

async function runsMatchTotals({ runs, progress }: Segment): Promise<boolean> {
  const totals: Totals[] = progress.map(() => ({ documents: 0, failures: 0, digest: 0 }));
  for (const { stored, deleted } of runs) {
    let doc = 0;
    for await (const page of stored.run.documents())
      for (const ref of page)
        if (!hasBit(deleted, doc++)) countDocument(totals[ref.bucket]!, ref, 1);
    await stored.run.verify();
  }
  return totals.every(({ documents, failures, digest }, bucket) => {
    const expected = progress[bucket] ?? { documents: 0, failures: 0, digest: 0 };
    return (
      documents === expected.documents &&
      failures === expected.failures &&
      digest === expected.digest
    );
  });
}
