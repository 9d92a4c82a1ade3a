/**
 * The scrubber reads a replica's stored records at a limited rate and verifies their CRCs and the
 * bucket digests. Each step covers one large bucket or a few small ones under its own store snapshot, so
 * that a small replica needs few reads.
 */

import { type Clock, sleep, yieldToEventLoop } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { BucketRange, Descriptor, Span } from '../../shard/descriptor.js';
import type { GroupId } from '../../shard/ids.js';
import { BUCKETS } from '../../shard/slot.js';
import { reportCorruption, type StoreContext } from './context.js';
import { type BucketCounters, bucketOfCount } from './counters.js';
import { readReplica } from './node-records.js';
import { spanPages } from './spans.js';
import { RecordVerifier } from './verifier.js';

/** Approximate amount of data read under one store snapshot. */
const STEP_BYTES = 256 * 1024;
/** Added per record for the rate limit, because small records cost CPU time, not disk bandwidth. */
const RECORD_COST_BYTES = 1024;
/** How often a throttled scrub checks whether it should stop. */
const STOP_POLL_INTERVAL_MS = 100;

/** The bytes that records of this number and total size count toward the rate limit. */
export const scrubCost = (records: number, bytes: number): number =>
  bytes + records * RECORD_COST_BYTES;

export interface ScrubOptions {
  /** Restricts the scrub to those of the replica's buckets that are in this range. */
  readonly buckets?: BucketRange | undefined;
  /** Approximate read rate limit. */
  readonly bytesPerSecond: number;
  /** Verifies at least the checksums of a replica whose keys await GC after FLUSHDB. */
  readonly readsClearedKeys?: boolean;
  /** Polled after every page. Return true to end the scrub early. */
  readonly stopped?: () => boolean;
  /** Polled after every page. While it returns true, the rate limit does not apply. */
  readonly isUrgent?: () => boolean;
}

export interface ScrubResult {
  readonly group: GroupId;
  readonly buckets: number;
  readonly records: number;
  readonly bytes: number;
  /** Describes the corruption found, or null if there is none. */
  readonly problem: string | null;
}

/**
 * Scrubs a flushed replica. Corruption is reported through `onCorrupt` and in the result.
 *
 * @throws {RkvError} `NOT_FOUND` if the store has no such replica.
 */
export async function scrubReplica(
  context: StoreContext,
  group: GroupId,
  options: ScrubOptions,
): Promise<ScrubResult> {
  const throttle = createThrottle(context.clock, options);
  const result = { group, buckets: 0, records: 0, bytes: 0, problem: null as string | null };
  const { first, last } = options.buckets ?? { first: 0, last: BUCKETS - 1 };
  for (let next = first; next <= last && result.problem === null && !options.stopped?.();) {
    const snapshot = context.pacer.snapshot();
    const verifier = new RecordVerifier();
    let range: BucketRange = { first: next, last: next };
    const check = (problem: string | null): void => {
      if (problem !== null) throw reportCorruption(context, group, problem);
    };
    try {
      const { descriptor, counts } = await readReplica(context, snapshot, group);
      // The counters exclude keys awaiting GC after FLUSHDB, so leave this to the next scrub.
      if (counts.cleared.size === 0 || options.readsClearedKeys) {
        const span = nextSpan(descriptor, counts, next, last);
        if (span === null) return result;
        range = span.range;
        for await (const page of spanPages(snapshot, span)) {
          const before = verifier.bytes;
          for (const [key, value] of page) check(verifier.add(key, value));
          await throttle(scrubCost(page.length, verifier.bytes - before));
          if (options.stopped?.()) return result;
        }
        if (counts.cleared.size === 0) check(verifier.findMismatch(counts, range));
      }
    } catch (error) {
      if (!(error instanceof RkvError) || error.code !== 'CORRUPT') throw error;
      result.problem = error.message;
    } finally {
      await snapshot.close();
    }
    result.buckets += range.last - range.first + 1;
    result.records += verifier.records;
    result.bytes += verifier.bytes;
    next = range.last + 1;
  }
  return result;
}

/** Selects up to `STEP_BYTES` of consecutive buckets within one span, and at least one bucket. */
function nextSpan(
  descriptor: Descriptor,
  counts: BucketCounters,
  from: number,
  to: number,
): Span | null {
  const [span] = descriptor.spans
    .filter(({ range }) => range.last >= from && range.first <= to)
    .sort((a, b) => a.range.first - b.range.first);
  if (span === undefined) return null;
  const sizes = new Float64Array(BUCKETS);
  for (const [index, { bytes }] of counts.entries) {
    const bucket = bucketOfCount(index);
    sizes[bucket] = (sizes[bucket] as number) + bytes;
  }
  const first = Math.max(from, span.range.first);
  let last = first;
  let bytes = sizes[first] as number;
  while (last < Math.min(to, span.range.last)) {
    bytes += sizes[last + 1] as number;
    if (bytes > STEP_BYTES) break;
    last++;
  }
  return { storagePrefix: span.storagePrefix, range: { first, last } };
}

/** Waits as long as the bytes read so far should have taken, or until it is stopped. */
export function createThrottle(
  clock: Clock,
  { bytesPerSecond, stopped, isUrgent }: ScrubOptions,
): (bytes: number) => Promise<void> {
  const start = clock.monotonic();
  let read = 0;
  return async (bytes) => {
    if (isUrgent?.()) return yieldToEventLoop(clock);
    read += bytes;
    const until = start + (read / bytesPerSecond) * 1000;
    let remainingMs = until - clock.monotonic();
    if (remainingMs <= 1) return yieldToEventLoop(clock);
    while (remainingMs > 1 && !stopped?.() && !isUrgent?.()) {
      await sleep(clock, Math.min(remainingMs, STOP_POLL_INTERVAL_MS));
      remainingMs = until - clock.monotonic();
    }
  };
}
