/** The in-memory state of one index under one storage prefix. */

import type { ByteKey } from '../../../common/bytes.js';
import { RkvError } from '../../../common/errors.js';
import { NameMap } from '../../../common/map-key.js';
import { BUCKETS } from '../../../shard/slot.js';
import {
  type OrderedStore,
  readFirstPage,
  type StoreRange,
  type StoreSnapshot,
} from '../../engine/ordered-store.js';
import { totalBytes } from '../encoding/records.js';
import type { KeyMeta } from '../types.js';
import { decodeDefinition } from './definition.js';
import { type DocumentKey, openRecord, SegmentKeys } from './encoding.js';
import { Locator } from './locator.js';
import { type Manifest, openManifest, type Progress } from './manifest.js';
import { type RunSource, type RunState, StoredRun, toEntry } from './stored-run.js';
import type { IndexDefinition } from './types.js';

/** The in-memory copy of a marker: the key has changed in the store since it was indexed. */
export interface Mark extends DocumentKey {
  /** The flush that wrote the marker last. 0 if the mark was loaded from the store. */
  readonly flushNumber: number;
  /** The key's metadata as of that flush. Null if it was deleted, and undefined if unknown. */
  readonly meta: KeyMeta | null | undefined;
  /** If true, no run has the key, which saves looking for it. */
  readonly isNew: boolean;
  /** See `Segment.weigh`. */
  readonly weight: number;
}

interface UnloadedMarks {
  /** The store key at which the current pass over the markers continues, or null at its start. */
  cursor: Uint8Array | null;
  /** Whether a flush has left out a mark that the pass may have passed already. */
  needsAnotherPass: boolean;
  /** Whether marks were left out for lack of memory, and not only because the node has restarted. */
  hasOverflowed: boolean;
}

/** A reader cannot go on, because the index is damaged or is being dropped. */
export const INDEX_CHANGED = new RkvError('NOT_READY', 'the index has changed during the query');

/** The heap that a mark and its metadata take. */
const MARK_BYTES = 350;
/** Analyzing any document costs about as much as analyzing this many bytes. */
const DOCUMENT_OVERHEAD_BYTES = 512;
/** The bounds of `Segment.largeWeight`. */
const MIN_LARGE_WEIGHT = 16 * 1024;
const MAX_LARGE_WEIGHT = 8 * 1024 * 1024;
/** Stands for the backlog while some markers are only on disk. */
const OVERFLOW_WEIGHT = 32 * 1024 * 1024;

export const markMemory = (key: ByteKey): number => MARK_BYTES + key.length;

/** How the segments of a node read their runs. */
export interface SegmentContext extends Pick<RunSource, 'read' | 'cache'> {
  /** Called when a segment has been found damaged. */
  readonly onDamage: () => void;
}

export class Segment {
  readonly keys: SegmentKeys;
  readonly definition: IndexDefinition;
  readonly source: RunSource;
  readonly locator = new Locator();
  /** As in `Manifest`. */
  progress: (Progress | null)[] = new Array(BUCKETS).fill(null);
  nextRunId = 1;
  /** Oldest first. Never modified in place, so a view can keep it. */
  runs: readonly RunState[] = [];
  /** The runs that have been replaced. Their blocks are deleted once they have no readers. */
  retired: readonly RunState[] = [];
  /** The runs that are being written by a merge, and those whose writing has been given up. */
  readonly unfinishedRuns = new Set<number>();
  readonly orphanedRuns = new Set<number>();
  /** Oldest first. */
  readonly marks = new NameMap<Mark>();
  /** The number of `marks` in each bucket. */
  readonly markCounts = new Uint32Array(BUCKETS);
  /** The `markMemory` of `marks`. */
  markBytes = 0;
  /** The weights of `marks`, and of the covered keys that await the next flush. */
  markWeight = 0;
  dirtyWeight = 0;
  /** Counts the marks that were indexed, and the steps of merges, for which marks may be waiting. */
  indexedKeys = 0;
  /** Set if the store may have markers that `marks` lacks. Queries wait until the indexer has loaded them. */
  unloaded: UnloadedMarks | null = null;
  /**
   * A Bloom filter of the keys that were indexed through a marker before the backfill reached them. It is
   * not stored, so it is null, for "any key", unless this process has started the segment.
   */
  indexedAhead: Uint8Array | null = null;
  /** By bucket: until when the indexer skips it because of damaged data, in monotonic time. */
  readonly setAsideUntil = new Map<number, number>();
  /** The indexer discards a damaged segment, and fills a new one. */
  state: 'live' | 'damaged' | 'discarded' = 'live';
  readonly #onDamage: () => void;
  #largeWeight = MAX_LARGE_WEIGHT;

  constructor(keys: SegmentKeys, definition: IndexDefinition, context: SegmentContext) {
    this.keys = keys;
    this.definition = definition;
    this.source = { keys, read: context.read, cache: context.cache, fail: () => this.fail() };
    this.#onDamage = context.onDamage;
  }

  get manifest(): Manifest {
    return {
      nextRunId: this.nextRunId,
      runs: this.runs.map(toEntry),
      garbage: [
        ...this.retired.map(({ stored }) => stored.id),
        ...this.unfinishedRuns,
        ...this.orphanedRuns,
      ],
      progress: this.progress,
    };
  }

  /** Makes the indexer fill the segment again. Queries wait meanwhile. */
  reportDamage(): void {
    if (this.state !== 'live') return;
    this.state = 'damaged';
    this.#onDamage();
  }

  fail(): never {
    this.reportDamage();
    throw INDEX_CHANGED;
  }

  /** @param now - Monotonic time. */
  backlogBytes(now: number): number {
    let bytes = this.markWeight + this.dirtyWeight;
    for (const [bucket, until] of this.setAsideUntil)
      if (until <= now) this.setAsideUntil.delete(bucket);
    if (this.setAsideUntil.size > 0) {
      for (const { bucket, weight } of this.marks.values())
        if (this.setAsideUntil.has(bucket)) bytes -= weight;
    }
    return this.unloaded?.hasOverflowed ? Math.max(bytes, OVERFLOW_WEIGHT) : bytes;
  }

  /** Estimates the work of analyzing a key, in bytes of document. */
  weigh(meta: KeyMeta | null | undefined): number {
    if (meta?.type !== this.definition.keyType) return DOCUMENT_OVERHEAD_BYTES;
    const limit = isCollection(meta) ? this.#largeWeight : MAX_LARGE_WEIGHT;
    return DOCUMENT_OVERHEAD_BYTES + Math.min(totalBytes(meta), limit);
  }

  /**
   * Of a hash with a million fields, an index may need only two. If such a hash weighed its size, every
   * write to it would start a flush. So large hashes weigh as much as their recent analyses took.
   */
  onAnalyzed(meta: KeyMeta, analysisBytes: number): void {
    if (!isCollection(meta) || totalBytes(meta) <= MIN_LARGE_WEIGHT) return;
    const weight = Math.max(MIN_LARGE_WEIGHT, analysisBytes, this.#largeWeight >>> 1);
    this.#largeWeight = Math.min(weight, MAX_LARGE_WEIGHT);
  }

  /** Whether flushes must write markers for the bucket. */
  isMaintained(bucket: number): boolean {
    const progress = this.progress[bucket];
    return progress !== null && progress?.phase !== 'clearing';
  }

  isReady(bucket: number): boolean {
    return this.progress[bucket]?.phase === 'ready' && this.state === 'live';
  }

  /**
   * Whether the invariant proves that no run has a key. While its bucket is filling, the backfill may be
   * adding it at this moment.
   *
   * @param storedType - The key's type in the store, or null if it is not there.
   */
  isUnindexed({ bucket, key }: DocumentKey, storedType: number | null): boolean {
    if (storedType === this.definition.keyType) return false;
    return this.isReady(bucket) && this.unloaded === null && !this.marks.has(key);
  }

  bucketsIn(phase: Progress['phase']): number[] {
    const buckets: number[] = [];
    for (let bucket = 0; bucket < BUCKETS; bucket++)
      if (this.progress[bucket]?.phase === phase) buckets.push(bucket);
    return buckets;
  }

  /** Adds a mark, or replaces the key's earlier one. It goes last, so that hot keys cannot starve the others. */
  setMark(mark: Mark): void {
    const earlier = this.marks.get(mark.key);
    if (earlier !== undefined) this.deleteMark(earlier);
    this.markBytes += markMemory(mark.key);
    (this.markCounts[mark.bucket] as number)++;
    this.markWeight += mark.weight;
    this.marks.set(mark.key, mark);
  }

  /** Whether no flush has marked the key again since `mark`. */
  isLatest(mark: Mark): boolean {
    return this.marks.get(mark.key) === mark;
  }

  deleteMark(mark: Mark): void {
    if (!this.isLatest(mark)) return;
    this.marks.delete(mark.key);
    this.markBytes -= markMemory(mark.key);
    (this.markCounts[mark.bucket] as number)--;
    this.markWeight -= mark.weight;
  }
}

const isCollection = ({ tree }: KeyMeta): boolean => tree?.stringLength === null;

/** Yields each segment that has a record in the range. It costs one seek per segment. */
export async function* listSegments(
  source: OrderedStore | StoreSnapshot,
  { gte, lt }: StoreRange,
): AsyncGenerator<SegmentKeys> {
  for (let from = gte; Buffer.compare(from, lt) < 0;) {
    const [first] = await readFirstPage(source, { gte: from, lt }, 1);
    if (first === undefined) return;
    const keys = SegmentKeys.of(first[0]);
    yield keys;
    from = keys.all.lt;
  }
}

/**
 * Reads a segment's manifest, and the headers and deletions of its runs.
 *
 * @returns Null if there is no definition, which is the first record that a drop deletes. The segment
 *   is then garbage. If any other record is damaged, so is the result.
 */
export async function readSegment(
  keys: SegmentKeys,
  context: SegmentContext,
): Promise<Segment | null> {
  const storedDefinition = await context.read(keys.definition);
  const payload = storedDefinition && openRecord(keys.definition, storedDefinition);
  if (!payload) return null;
  const segment = new Segment(keys, decodeDefinition(payload), context);
  try {
    const storedManifest = await context.read(keys.manifest);
    const manifest = (storedManifest && openManifest(keys, storedManifest)) ?? segment.fail();
    for (const entry of manifest.runs)
      segment.runs = [...segment.runs, await StoredRun.read(segment.source, entry)];
    segment.nextRunId = manifest.nextRunId;
    segment.progress = [...manifest.progress];
    for (const id of manifest.garbage) segment.orphanedRuns.add(id);
  } catch (error) {
    if (error !== INDEX_CHANGED) throw error;
  }
  return segment;
}
