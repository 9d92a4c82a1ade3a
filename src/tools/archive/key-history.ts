/**
 * Finds the most recent changes to some keys, and the point before each. It reads only segments, from
 * the newest backward, and replays nothing.
 *
 * @see docs/internals/archive.md#the-history-of-a-key
 */

import { MAX_USER_DATABASE } from '../../api/limits.js';
import { decodeBatches } from '../../cluster/backup/change-record.js';
import { Position } from '../../cluster/backup/position.js';
import { type ByteKey, fromByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import type { KeyWrite } from '../../kv/entry/types.js';
import { type BucketRange, contains } from '../../shard/descriptor.js';
import { BUCKETS, keyBucket } from '../../shard/slot.js';
import { type Archive, type ChainFiles, missingFull, toDamage } from './archive.js';
import { ChainCursor } from './chain-cursor.js';
import { type ChainOutline, isPresent, readOutlines } from './chain-outline.js';
import { describeFork, findForks } from './forks.js';
import { areSiblings } from './listing.js';
import {
  type ChainState,
  type FlushPart,
  type Point,
  readItems,
  type Segment,
  type SegmentHeader,
} from './segment.js';

export interface HistoryQuery {
  /** A key, or a prefix of keys. */
  readonly name: ByteKey;
  readonly isPrefix: boolean;
  /** Null for all databases. */
  readonly database: number | null;
  /** The highest number of changes to return. At least 1. */
  readonly limit: number;
  /** The highest number of segments to search. At least 1. */
  readonly maxSegments: number;
}

/** Times are in Unix milliseconds. */
export type KeyChange = {
  time: number;
  /** The last point before the change. Null if damage keeps it from being restored. */
  before: Point | null;
} & (
  | ({ readonly kind: 'write'; readonly expiresAt: number | null } & Pick<
      KeyWrite,
      'database' | 'key' | 'type'
    >)
  /** Also the deletion of the keys of an aborted restore. `database` is null for FLUSHALL. */
  | { readonly kind: 'flush'; readonly database: number | null }
);

/** In Unix milliseconds. */
interface TimeRange {
  readonly from: number;
  readonly to: number;
}

/** From the end of one chain to the start of the next. */
export interface Gap extends TimeRange {
  /** The next chain has another feed, so it may lack changes that precede the gap. */
  readonly isNewFeed: boolean;
}

export interface KeyHistory {
  /** Newest first. */
  readonly changes: readonly KeyChange[];
  /** The stretch of the archive that was read, or null if nothing could be. */
  readonly searched: TimeRange | null;
  /** The bound that ended the search, so that there may be earlier changes. Null if it read everything. */
  readonly stoppedBy: 'limit' | 'max-segments' | null;
  /** The stretches within `searched` that no chain covers. */
  readonly gaps: readonly Gap[];
  /** Chains that were skipped, because their full backup is still being written or has failed. */
  readonly unfinishedChains: readonly number[];
  /** Describes each damaged or missing file that the search came across. */
  readonly damage: readonly string[];
  /** Describes each fork. The changes may then be those of either copy of the cluster. */
  readonly forks: readonly string[];
}

/** Receives the Unix time in milliseconds that the search has gone back to. */
type OnProgress = (time: number, changesFound: number) => void;

type Part = Omit<FlushPart, 'before'>;

/** A matching write, or one shard's part of a flush. */
interface Match {
  /** Equal in all chains that have this change. */
  readonly id: string;
  readonly change: KeyChange;
  readonly part?: Part;
}

/** A flush, and those of its parts that have been found. */
interface FoundFlush {
  readonly change: KeyChange;
  readonly parts: Part[];
  /** The `Match.id` of the earliest part. */
  firstId: string;
}

/** Hides the latency of object storage. */
const READ_AHEAD_SEGMENTS = 8;
/** How far beyond the limit the search looks for the first part of a flush. */
const MAX_FLUSH_DURATION_MS = 60_000;

const endTime = ({ state }: SegmentHeader): number => state.clusterTime + state.wallOffsetMs;
const countBuckets = (ranges: readonly BucketRange[]): number =>
  ranges.reduce((sum, { first, last }) => sum + last - first + 1, 0);

/** Yields each segment of a chain, or what is wrong with it, from the last to the first. */
async function* segmentsBackward(archive: Archive, { chain, segments }: ChainFiles) {
  const reads: Promise<Segment | RkvError>[] = [];
  for (let sequence = segments - 1; sequence >= 0; sequence--) {
    while (reads.length < Math.min(READ_AHEAD_SEGMENTS, sequence + 1)) {
      const read = archive.readSegment(chain, sequence - reads.length).catch(toDamage);
      // A failure of the destination is thrown when the segment's turn comes.
      read.catch(() => undefined);
      reads.push(read);
    }
    yield await (reads.shift() as (typeof reads)[number]);
  }
}

/**
 * Returns the chains, starting with the one that has the newest change. That is usually the one with
 * the highest number. But if the archiver takes the full backup of chain 4 for failed, it abandons that
 * chain and continues chain 3, which then ends later.
 */
function chainsByEnd(outlines: readonly ChainOutline[]): ChainFiles[] {
  const chains: { files: ChainFiles; end: SegmentHeader | null }[] = [];
  for (const { files, tail, endDamage } of outlines.filter(isPresent)) {
    const end = tail === null || endDamage !== null ? null : tail.header;
    const abandoned = chains.findIndex(
      (newer) => end && newer.end && continuesPast(end, newer.end),
    );
    chains.splice(abandoned < 0 ? chains.length : abandoned, 0, { files, end });
  }
  return chains.map(({ files }) => files);
}

/** Whether the end of segment `a` has every change up to the end of `b`. Feeds cannot be compared. */
const hasReached = (a: SegmentHeader, b: SegmentHeader): boolean =>
  a.version.feed === b.version.feed &&
  new Position(a.state.position).hasReached(new Position(b.state.position));

/** After a rollback of the disks, the older chain has the higher position, but not the later time. */
const continuesPast = (a: SegmentHeader, b: SegmentHeader): boolean =>
  hasReached(a, b) && a.state.clusterTime > b.state.clusterTime;

/**
 * Returns the changes of a segment that the query selects, oldest first.
 *
 * @param start - The state before the segment. If it is unknown, so are the points.
 * @throws {RkvError} `CORRUPT`.
 */
async function findMatches(
  { name, isPrefix, database: wanted }: HistoryQuery,
  segment: Segment,
  start: ChainState | null,
): Promise<Match[]> {
  const bucket = isPrefix ? null : keyBucket(fromByteKey(name));
  const inBuckets = (range: BucketRange): boolean => bucket === null || contains(range, bucket);
  const inDatabase = (database: number): boolean =>
    wanted === null ? database <= MAX_USER_DATABASE : database === wanted;
  const { wallOffsetMs } = start ?? segment.header.state;
  /** For each batch of the current record. */
  const pointsBefore: Point[] = [];
  const cursor = start && new ChainCursor(start, { onBatch: (point) => pointsBefore.push(point) });
  const matches: Match[] = [];
  for (const item of await readItems(segment)) {
    pointsBefore.length = 0;
    cursor?.advance(item);
    if (item.kind === 'mark' || !inBuckets(item.record)) continue;
    const { record } = item;
    const time = record.time + wallOffsetMs;
    for (const [i, { writes, clears, flushId }] of decodeBatches(record).entries()) {
      const before = pointsBefore[i] ?? null;
      // A rollback of the disks can reuse a revision within a feed, but not together with its time.
      const batchId = () => `${record.first} ${record.to} ${record.time} ${i}`;
      for (const { database, key, type, expiresAt: expiry, tree } of writes) {
        const isSelected = inDatabase(database) && (isPrefix ? key.startsWith(name) : key === name);
        // A long command writes a key in several chunks, of which only the last counts.
        if (!isSelected || tree?.isPartial) continue;
        const expiresAt = expiry === null ? null : expiry + wallOffsetMs;
        const change = { kind: 'write', time, before, database, key, type, expiresAt } as const;
        matches.push({ id: `${batchId()} ${database} ${key}`, change });
      }
      const clear = clears.find(
        (each) => inBuckets(each) && (each.database === null || inDatabase(each.database)),
      );
      if (clear === undefined) continue;
      // An aborted restore has no flush ID, and clears each database separately.
      const database = flushId === null ? wanted : clear.database;
      const part = { id: flushId ?? batchId(), time, database, buckets: clears };
      matches.push({ id: batchId(), change: { kind: 'flush', time, before, database }, part });
    }
  }
  return matches;
}

/** Collects up to a limit of matches, newest first. Counts each change once, and each flush once. */
class ChangeList {
  readonly changes: KeyChange[] = [];
  /** Whether a change was left out for lack of room. */
  hasOverflowed = false;
  readonly #query: HistoryQuery;
  /** By `Match.id`. Null for the later parts of a flush, which do not decide its point. */
  readonly #byId = new Map<string, KeyChange | null>();
  readonly #flushes: FoundFlush[] = [];

  constructor(query: HistoryQuery) {
    this.#query = query;
  }

  add({ id, change, part }: Match): void {
    const copy = this.#byId.get(id);
    if (copy !== undefined) {
      // The chain in which it was found first may be damaged.
      if (copy !== null) copy.before ??= change.before;
      return;
    }
    const flush = part && this.#flushes.findLast((each) => belongsTo(part, each));
    if (part && flush) {
      // A mark can fall between the parts, so only the point before the first part has all keys.
      flush.parts.push(part);
      flush.change.before = change.before;
      flush.change.time = Math.min(flush.change.time, change.time);
      this.#byId.set(flush.firstId, null).set(id, flush.change);
      flush.firstId = id;
    } else if (this.changes.length < this.#query.limit) {
      this.changes.push(change);
      this.#byId.set(id, change);
      if (part && this.#query.isPrefix) this.#flushes.push({ change, parts: [part], firstId: id });
    } else this.hasOverflowed = true;
  }

  /** Whether nothing before this Unix time in milliseconds could alter the list. */
  isFinalAt(time: number): boolean {
    const mayBeginEarlier = ({ change, parts }: FoundFlush): boolean =>
      countBuckets(parts.flatMap(({ buckets }) => buckets)) < BUCKETS &&
      change.time - time < MAX_FLUSH_DURATION_MS;
    return this.changes.length >= this.#query.limit && !this.#flushes.some(mayBeginEarlier);
  }
}

const belongsTo = (part: Part, { parts }: FoundFlush): boolean =>
  parts.some(({ id }) => id === part.id) || parts.every((other) => areSiblings(part, other));

class HistorySearch {
  readonly #archive: Archive;
  readonly #query: HistoryQuery;
  readonly #onProgress: OnProgress | undefined;
  readonly #list: ChangeList;
  readonly #gaps: Gap[] = [];
  readonly #damage = new Set<string>();
  #searched: TimeRange | null = null;
  #segmentsRead = 0;
  #stoppedBy: KeyHistory['stoppedBy'] = null;
  /** The oldest header that has been read of the oldest chain so far. */
  #oldest: SegmentHeader | null = null;

  constructor(archive: Archive, query: HistoryQuery, onProgress: OnProgress | undefined) {
    this.#archive = archive;
    this.#query = query;
    this.#onProgress = onProgress;
    this.#list = new ChangeList(query);
  }

  async run(): Promise<KeyHistory> {
    const unfinishedChains: number[] = [];
    const outlines = await readOutlines(this.#archive);
    for (const files of chainsByEnd(outlines)) {
      if (this.#stoppedBy !== null) break;
      if (files.fullBytes === null && !files.hadFull) unfinishedChains.push(files.chain);
      else await this.#searchChain(files);
    }
    return {
      changes: this.#list.changes,
      searched: this.#searched,
      stoppedBy: this.#list.hasOverflowed ? 'limit' : this.#stoppedBy,
      gaps: this.#gaps,
      unfinishedChains,
      damage: [...this.#damage],
      forks: findForks(outlines).map(describeFork),
    };
  }

  async #searchChain(files: ChainFiles): Promise<void> {
    const { chain } = files;
    const firstLost = await this.#findKnownDamage(files);
    // A segment's points follow from the header of the one before it, so it waits here for that.
    let later: Segment | null = null;
    for await (const read of segmentsBackward(this.#archive, files)) {
      const segment = read instanceof RkvError ? null : read;
      if (later !== null) await this.#searchSegment(later, segment, firstLost);
      if (read instanceof RkvError) this.#onDamage(chain, read);
      else this.#passHeader(read.header);
      later = segment;
      if (this.#list.isFinalAt(this.#searched?.from ?? Infinity)) this.#stoppedBy = 'limit';
      else if (this.#segmentsRead >= this.#query.maxSegments) this.#stoppedBy = 'max-segments';
      if (this.#stoppedBy !== null) return;
    }
  }

  /** Returns the first segment whose points are known to be lost, or Infinity. */
  async #findKnownDamage(files: ChainFiles): Promise<number> {
    const { chain, fullBytes, firstMissing, isMarkedDamaged } = files;
    if (fullBytes === null) {
      this.#onDamage(chain, missingFull(chain));
      return 0;
    }
    const marked = isMarkedDamaged ? await this.#archive.readDamage(chain) : null;
    const suspects = [marked?.goodSegments, firstMissing].flatMap((sequence) => sequence ?? []);
    // A file may have been put back since it was marked, so each is read again.
    for (const sequence of suspects.sort((a, b) => a - b)) {
      const read = await this.#archive.readSegment(chain, sequence).catch(toDamage);
      if (!(read instanceof RkvError)) continue;
      this.#onDamage(chain, read);
      return sequence;
    }
    return Infinity;
  }

  /** @param previous - The segment before it, or null if that is damaged. */
  async #searchSegment(segment: Segment, previous: Segment | null, firstLost: number) {
    const { chain, sequence } = segment.header;
    const isLinked = segment.header.previous === previous?.checksum;
    const start = isLinked && sequence < firstLost ? previous.header.state : null;
    this.#segmentsRead++;
    try {
      const matches = await findMatches(this.#query, segment, start);
      for (const match of matches.reverse()) this.#list.add(match);
    } catch (error) {
      this.#onDamage(chain, error);
    }
    if (previous === null || isLinked) return;
    const message = `segment ${sequence} of chain ${chain} does not continue the segment before it`;
    this.#onDamage(chain, new RkvError('CORRUPT', message));
  }

  /** Extends the searched stretch back to the end of a segment, and notices gaps between chains. */
  #passHeader(header: SegmentHeader): void {
    const oldest = this.#oldest ?? header;
    // An abandoned chain lies within the one that has been searched already.
    if (header.chain > oldest.chain) return;
    if (header.chain < oldest.chain && !hasReached(header, oldest))
      this.#gaps.push({
        from: endTime(header),
        to: endTime(oldest),
        isNewFeed: header.version.feed !== oldest.version.feed,
      });
    this.#oldest = header;
    this.#searched = { from: endTime(header), to: this.#searched?.to ?? endTime(header) };
    this.#onProgress?.(this.#searched.from, this.#list.changes.length);
  }

  /** All of the chain's points that have been found so far follow the damage, so they are lost. */
  #onDamage(chain: number, error: unknown): void {
    this.#damage.add(toDamage(error).message);
    for (const change of this.#list.changes)
      if (change.before?.chain === chain) change.before = null;
  }
}

/**
 * Returns the most recent changes that the query selects. It does not read what lies before them, so
 * a point can still turn out to be damaged when it is restored.
 *
 * @throws {RkvError} Only if the destination fails, or has an unknown format. Damage is in the result.
 */
export const findKeyHistory = (
  archive: Archive,
  query: HistoryQuery,
  onProgress?: OnProgress,
): Promise<KeyHistory> => new HistorySearch(archive, query, onProgress).run();
