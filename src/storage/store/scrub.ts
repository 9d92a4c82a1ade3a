/**
 * The scrub: reads a replica's stored rows at a bounded rate and compares them with their CRCs and
 * with the digests that apply has kept. A few buckets at a time, each run under a store snapshot of
 * its own, so that no old state is held back for long and a small replica costs a few reads.
 */
import { type Clock, sleep, yieldToEventLoop } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { GroupId } from '../../common/ids.js';
import type { BucketRange, Descriptor, Span } from '../../common/shard/descriptor.js';
import { BUCKETS } from '../../common/shard/slot.js';
import { RecordVerifier } from './auditor.js';
import { reportCorruption, type StoreContext } from './context.js';
import { type BucketCounters, bucketOfCount } from './counts.js';
import { readReplica, spanPages } from './outgoing-snapshot.js';

/** Rows under one store snapshot, about. */
const STEP_BYTES = 256 * 1024;
/** So often somebody who waits for his turn to read asks whether he shall end. */
const STOP_POLL_INTERVAL_MS = 100;

export interface ScrubOptions {
  /** About how many bytes of rows are read in a second. */
  readonly bytesPerSecond: number;
  /** Asked for every page of rows; true ends the scrub early. */
  readonly stopped?: () => boolean;
}

export interface ScrubResult {
  readonly group: GroupId;
  readonly buckets: number;
  readonly records: number;
  readonly bytes: number;
  /** What was found wrong; null when every row is what was written. */
  readonly problem: string | null;
}

/** Call after a flush. Reports through `onCorrupt` and in its result; throws only NOT_FOUND. */
export async function scrubReplica(
  context: StoreContext,
  group: GroupId,
  options: ScrubOptions,
): Promise<ScrubResult> {
  const throttle = createThrottle(context.clock, options);
  let buckets = 0;
  let records = 0;
  let bytes = 0;
  for (let next = 0; next < BUCKETS && !options.stopped?.(); ) {
    const found = await scrubStep(context, group, next, { throttle, stopped: options.stopped });
    if (found === null) break;
    const { verifier, range, problem } = found;
    buckets += range.last - range.first + 1;
    records += verifier.records;
    bytes += verifier.bytes;
    if (problem !== null) return { group, buckets, records, bytes, problem };
    next = range.last + 1;
  }
  return { group, buckets, records, bytes, problem: null };
}

interface ScrubStep {
  readonly range: BucketRange;
  readonly verifier: RecordVerifier;
  readonly problem: string | null;
}

interface ScrubControl {
  readonly throttle: (bytes: number) => Promise<void>;
  readonly stopped: ScrubOptions['stopped'];
}

/** The replica's next buckets from `from` on; null: it has none there, or the scrub has ended. */
async function scrubStep(
  context: StoreContext,
  group: GroupId,
  from: number,
  { throttle, stopped }: ScrubControl,
): Promise<ScrubStep | null> {
  const snapshot = context.store.snapshot();
  const verifier = new RecordVerifier();
  let range: BucketRange = { first: from, last: from };
  const finish = (problem: string | null): ScrubStep => {
    if (problem !== null) reportCorruption(context, group, problem);
    return { range, verifier, problem };
  };
  try {
    const { descriptor, counts } = await readReplica(context, snapshot, group);
    // Rows that are wiped and not cleaned up yet are in no count; the next scrub has its turn.
    if (counts.cleared.size > 0) return finish(null);
    const span = nextSpan(descriptor, counts, from);
    if (span === null) return null;
    range = span.range;
    for await (const page of spanPages(snapshot, span)) {
      const before = verifier.bytes;
      for (const [key, value] of page) {
        context.keyFilter.add(key);
        const problem = verifier.add(key, value);
        if (problem !== null) return finish(problem);
      }
      await throttle(verifier.bytes - before);
      if (stopped?.()) return null;
    }
    context.keyFilter.markScanned(span);
    return finish(verifier.findMismatch(counts, range));
  } catch (error) {
    if (!(error instanceof RkvError) || error.code !== 'CORRUPT') throw error;
    return { range, verifier, problem: error.message };
  } finally {
    await snapshot.close();
  }
}

/** As many buckets of one piece as come to RUN_BYTES; a larger one alone. */
function nextSpan(descriptor: Descriptor, counts: BucketCounters, from: number): Span | null {
  const ahead = descriptor.pieces
    .filter(({ range }) => range.last >= from)
    .sort((a, b) => a.range.first - b.range.first);
  const [span] = ahead;
  if (span === undefined) return null;
  const sizes = new Float64Array(BUCKETS);
  for (const [index, { bytes }] of counts.entries) {
    const bucket = bucketOfCount(index);
    sizes[bucket] = (sizes[bucket] as number) + bytes;
  }
  const first = Math.max(from, span.range.first);
  let last = first;
  let bytes = sizes[first] as number;
  while (last < span.range.last) {
    bytes += sizes[last + 1] as number;
    if (bytes > STEP_BYTES) break;
    last++;
  }
  return { space: span.space, range: { first, last } };
}

/** Waits as long as the bytes read so far should have taken, or until it is stopped. */
function createThrottle(
  clock: Clock,
  { bytesPerSecond, stopped }: ScrubOptions,
): (bytes: number) => Promise<void> {
  const start = clock.monotonic();
  let read = 0;
  return async (bytes) => {
    read += bytes;
    const until = start + (read / bytesPerSecond) * 1000;
    let remainingMs = until - clock.monotonic();
    if (remainingMs <= 1) return yieldToEventLoop(clock);
    while (remainingMs > 1 && !stopped?.()) {
      await sleep(clock, Math.min(remainingMs, STOP_POLL_INTERVAL_MS));
      remainingMs = until - clock.monotonic();
    }
  };
}
