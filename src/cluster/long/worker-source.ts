/**
 * What a handler reads in a worker. Keys, values and pages come from the main thread, in batches,
 * because a round trip can take as long as hundreds of reads.
 *
 * @see docs/internals/long-commands.md
 */
import { LRUCache } from 'lru-cache';
import { must } from '../../common/assert.js';
import { type ByteKey, fromByteKey } from '../../common/bytes.js';
import type { EpochMs, Revision } from '../../common/ids.js';
import { MAX_BATCH_BYTES } from '../../common/limits.js';
import { NameMap } from '../../common/map-key.js';
import { keyBucket } from '../../common/shard/slot.js';
import { type KeyId, toKeyId } from '../../kv/locks/intent.js';
import type { KeySnapshot, ReadItem } from '../../kv/operation.js';
import type { Budget } from '../../kv/txn/budget.js';
import { TxnAbortedError } from '../../kv/txn/errors.js';
import {
  type Absence,
  type ChannelId,
  type KeyQuery,
  type KeyQueryResult,
  type SourceKey,
  type TxnSource,
  UNKNOWN_ABSENCE,
} from '../../kv/txn/source.js';
import { NONE } from '../../kv/txn/txn.js';
import type { KeyRef, TreeRef } from '../../storage/store/types.js';
import {
  decodePage,
  decodeTreeValue,
  isValueRef,
  type Page,
  type PageRef,
  pageMemory,
  references,
} from '../../storage/tree/page.js';
import { queryId } from '../coordinator/key-query.js';
import type { Answer, Call, Job } from './protocol.js';

/** The thread that runs the jobs. */
export interface Host {
  /** Blocks until the call is answered. If absent, the run is repeated once it has been. */
  readonly callNow?: (call: Call) => Answer;
  exceedsMemory(limitBytes: number): boolean;
}

export type BucketKey = Pick<LockedKey, 'id' | 'bucket'>;

interface LockedKey {
  readonly id: KeyId;
  readonly bucket: number;
  /** Its position in the order of first use. */
  readonly index: number;
  /** Null until the lock is granted. */
  snapshot: KeySnapshot | null;
  value: Uint8Array | null;
  /** The last run that opened it. */
  run: number;
}

interface OpenTree {
  readonly key: LockedKey;
  /** Distinguishes its pages in the cache. */
  readonly prefix: string;
  /** By page ID, the references of its parent. Covers the inner pages read so far. */
  readonly siblings: Map<number, readonly PageRef[]>;
  /** Refers to the out-of-line values that are read next. */
  lastLeaf: Page;
  readAheadBytes: number;
}

/** Unwinds a run whose outcome does not count. */
const STOPPED = new TxnAbortedError('ERR the run was stopped', 'INTERNAL');

/** Bounds the main thread's work for one call. */
const MAX_CALL_KEYS = 1024;
const MAX_CALL_BYTES = 256 * 1024;
const MIN_READ_AHEAD_BYTES = 8 * 1024;
/** Values up to this size come with the lock. */
const INLINE_VALUE_BYTES = 1024;
const STEPS_PER_CHECK = 250_000;
/** The cost of a round trip. A run blocks on new keys until that has cost as much as repeating it. */
const CALL_STEPS = 20_000;
const MIN_BLOCKING_KEYS = 16;
/** A run that was misled by a missing key could otherwise go on forever, and lock any number of keys. */
const maxMissedKeys = (lockedKeys: number): number => 16_384 + 16 * lockedKeys;
const STEPS_PER_MISSED_KEY = 100_000;

export class WorkerSource implements TxnSource, Budget {
  now = 0 as EpochMs;
  readonly wallOffsetMs: number;
  readonly keyspaceEvents: number;
  readonly pageBytes: number;
  readonly steps = STEPS_PER_CHECK;
  readonly bytes: number;
  readonly #host: Host;
  readonly #keys = new NameMap<LockedKey>();
  readonly #ordered: LockedKey[] = [];
  /** By bucket and tree ID. */
  readonly #trees = new Map<string, OpenTree>();
  readonly #pages: LRUCache<string, Page>;
  /** By `queryId`. */
  readonly #queries = new NameMap<KeyQueryResult>();
  /** By `ChannelId`. */
  readonly #receivers = new NameMap<number>();
  /** The keys that queries have found, and the position of each in that list. */
  readonly #found: { readonly database: number; readonly key: ByteKey }[] = [];
  readonly #foundAt = new NameMap<number>();
  #readAheadKeys = 16;
  #revision = 0 as Revision;
  #hasEnded = false;
  #isOutOfMemory = false;
  /** Whether the last run was ended by the memory limit. */
  hasHitMemoryLimit = false;

  // The state of the current run.
  #run = 0;
  #usedSteps = 0;
  #blockingKeys = 0;
  /** The keys that it has taken to be missing without locking them. */
  #missed: LockedKey[] = [];
  #stepsAtFirstMiss = 0;
  /** The call that it could not block on. */
  #pending: Call | null = null;
  /** The revision that it has seen. */
  #usedRevision: Revision | null = null;

  constructor(job: Job, host: Host) {
    this.wallOffsetMs = job.wallOffsetMs;
    this.keyspaceEvents = job.keyspaceEvents;
    this.pageBytes = job.pageBytes;
    this.bytes = job.memoryBytes;
    this.#host = host;
    const maxSize = Math.max(Math.floor(job.memoryBytes / 4), 2 * MAX_BATCH_BYTES);
    this.#pages = new LRUCache({ maxSize, sizeCalculation: pageMemory });
  }

  get revision(): Revision {
    this.#usedRevision ??= this.#revision;
    return this.#revision;
  }

  /** Whether the last run saw only real data, and its outcome stands. */
  get isRunValid(): boolean {
    const isComplete = this.#missed.length === 0 && this.#pending === null && !this.#hasEnded;
    return isComplete && (this.#usedRevision ?? this.#revision) === this.#revision;
  }

  /** Every key that the attempt has asked for. The next one can lock them in order. */
  get footprint(): readonly BucketKey[] {
    return this.#ordered;
  }

  /** Locks the keys that are known in advance. Returns false if the job has ended. */
  *start(keys: Iterable<BucketKey>): Generator<Call, boolean, Answer> {
    for (const { id, bucket } of keys) if (!this.#keys.has(id)) this.#addKey(id, bucket);
    yield* this.#lockAll(this.#ordered);
    if (!this.#hasEnded) yield* this.#call({ kind: 'start' });
    return !this.#hasEnded;
  }

  /** Fetches what the last run missed. Returns false if the job has ended. */
  *beginRun(): Generator<Call, boolean, Answer> {
    if (this.#pending !== null) yield* this.#call(this.#pending);
    yield* this.#lockAll(this.#missed);
    this.#run++;
    this.hasHitMemoryLimit = false;
    this.#usedSteps = 0;
    // After a run that found many keys at once, the next one probably will too, and does not block.
    if (this.#pending === null)
      this.#blockingKeys = this.#missed.length >= MAX_CALL_KEYS ? Infinity : 0;
    this.#missed = [];
    this.#pending = null;
    this.#usedRevision = null;
    return !this.#hasEnded;
  }

  /** The keys that the last run has read or written. */
  openedKeys(): readonly BucketKey[] {
    return this.#ordered.filter(({ run }) => run === this.#run);
  }

  extend(usedSteps: number): number {
    this.#usedSteps = usedSteps;
    const missed = this.#missed.length;
    const maxSteps =
      2 * this.#stepsAtFirstMiss + (MIN_BLOCKING_KEYS + missed) * STEPS_PER_MISSED_KEY;
    if (missed > 0 && usedSteps > maxSteps) throw STOPPED;
    if (this.#isOutOfMemory || this.#host.exceedsMemory(this.bytes)) this.onTooManyBytes();
    return usedSteps + STEPS_PER_CHECK;
  }

  onTooManyBytes(): never {
    this.hasHitMemoryLimit = true;
    throw STOPPED;
  }

  isExpired(expiresAt: EpochMs): boolean {
    return expiresAt <= this.now;
  }

  meta(ref: KeyRef): SourceKey | null {
    const id = toKeyId(ref);
    const key = this.#keys.get(id) ?? this.#addKey(id, ref.bucket);
    if (key.snapshot === null && key.run !== this.#run) this.#lockOrMiss(key);
    key.run = this.#run;
    return key.snapshot?.type === NONE ? null : key.snapshot;
  }

  value(ref: KeyRef): Uint8Array {
    const key = must(this.#keys.get(toKeyId(ref)), 'an opened key');
    if (key.value !== null) return key.value;
    const items = [toItem(key, MAX_BATCH_BYTES)];
    let bytes = 0;
    for (const next of this.#ordered.slice(key.index + 1, key.index + MAX_CALL_KEYS)) {
      if (next.value !== null || !next.snapshot?.size) continue;
      bytes += next.snapshot.size;
      if (bytes > MAX_CALL_BYTES) break;
      items.push(toItem(next, MAX_BATCH_BYTES));
    }
    this.#callNow({ kind: 'read', items });
    return must<Uint8Array>(key.value, 'a requested value');
  }

  absence(ref: KeyRef): Absence {
    return this.#keys.get(toKeyId(ref))?.snapshot?.absence ?? UNKNOWN_ABSENCE;
  }

  page({ bucket, id }: TreeRef, ref: PageRef): Page {
    const tree = must(this.#trees.get(`${bucket}:${id}`), 'an opened tree');
    const page = this.#pages.get(tree.prefix + ref.id) ?? this.#fetchPage(tree, ref);
    if (page.kind !== 'value') onPageRead(tree, page);
    return page;
  }

  scanKeys(query: KeyQuery): KeyQueryResult {
    const id = queryId(query);
    if (!this.#queries.has(id)) {
      if (this.#missed.length > 0) throw STOPPED;
      this.#callNow({ kind: 'query', query });
    }
    return must(this.#queries.get(id), 'the result of a query');
  }

  countReceivers(channel: ChannelId): number {
    if (!this.#receivers.has(channel)) this.#callNow({ kind: 'count-receivers', channel });
    return must(this.#receivers.get(channel), 'the number of receivers');
  }

  #addKey(id: KeyId, bucket: number): LockedKey {
    const key = { id, bucket, index: this.#ordered.length, snapshot: null, value: null, run: 0 };
    this.#keys.set(id, key);
    this.#ordered.push(key);
    return key;
  }

  #lockOrMiss(key: LockedKey): void {
    if (this.#isOutOfMemory) this.onTooManyBytes();
    const foundAt = this.#foundAt.get(key.id);
    const maxBlockingKeys = MIN_BLOCKING_KEYS + this.#usedSteps / CALL_STEPS;
    if (foundAt !== undefined) this.#lockFound(foundAt);
    else if (this.#missed.length === 0 && this.#blockingKeys++ < maxBlockingKeys)
      this.#callNow(this.#lockCall([key]));
    else {
      if (this.#missed.push(key) === 1) this.#stepsAtFirstMiss = this.#usedSteps;
      const lockedKeys = this.#ordered.length - this.#missed.length;
      if (this.#missed.length >= maxMissedKeys(lockedKeys)) throw STOPPED;
    }
  }

  /** Locks a key that a query has found, and more of the following ones each time. */
  #lockFound(index: number): void {
    const keys = this.#found.slice(index, index + this.#readAheadKeys).map((name) => {
      const id = toKeyId(name);
      return this.#keys.get(id) ?? this.#addKey(id, keyBucket(fromByteKey(name.key)));
    });
    this.#readAheadKeys = Math.min(2 * this.#readAheadKeys, MAX_CALL_KEYS);
    this.#callNow(this.#lockCall(keys.filter(({ snapshot }) => snapshot === null)));
  }

  #fetchPage(tree: OpenTree, ref: PageRef): Page {
    const refs = isValueRef(ref) ? references(tree.lastLeaf) : (tree.siblings.get(ref.id) ?? []);
    const at = refs.findIndex(({ id }) => id === ref.id);
    const wanted = [ref, ...refs.slice(at + 1), ...refs.slice(0, Math.max(at, 0)).reverse()]
      .filter(({ id }) => !this.#pages.has(tree.prefix + id))
      .map(({ id, version }) => ({ id, version }));
    const { revision } = tree.key.snapshot as KeySnapshot;
    const pages = { revision, wanted, subtreeBytes: tree.readAheadBytes };
    tree.readAheadBytes = Math.min(2 * tree.readAheadBytes, MAX_CALL_BYTES);
    this.#callNow({ kind: 'read', items: [{ ...toItem(tree.key, 0), pages }] });
    return must(this.#pages.get(tree.prefix + ref.id), 'a requested page');
  }

  /** In bucket order, like any transaction that waits for its locks. */
  *#lockAll(missed: readonly LockedKey[]): Generator<Call, void, Answer> {
    const keys = missed.filter(({ snapshot }) => snapshot === null);
    keys.sort((a, b) => a.bucket - b.bucket);
    for (let i = 0; i < keys.length && !this.#hasEnded && !this.#isOutOfMemory; i += MAX_CALL_KEYS)
      yield* this.#call(this.#lockCall(keys.slice(i, i + MAX_CALL_KEYS)));
  }

  #lockCall(keys: readonly LockedKey[]): Call {
    return { kind: 'lock', items: keys.map((key) => toItem(key, INLINE_VALUE_BYTES)) };
  }

  *#call(call: Call): Generator<Call, void, Answer> {
    this.#onAnswer(call, yield call);
  }

  #callNow(call: Call): void {
    if (this.#isOutOfMemory) this.onTooManyBytes();
    const { callNow } = this.#host;
    if (callNow === undefined) this.#pending ??= call;
    else if (!this.#hasEnded) this.#onAnswer(call, callNow(call));
    if (this.#hasEnded || this.#pending !== null) throw STOPPED;
  }

  #onAnswer(call: Call, answer: Answer): void {
    if (answer === null) {
      this.#hasEnded = true;
      return;
    }
    this.now = answer.now;
    this.#revision = answer.revision;
    if (call.kind === 'query') this.#onFound(call.query, answer.found as KeyQueryResult);
    if (call.kind === 'count-receivers') this.#receivers.set(call.channel, answer.receivers ?? 0);
    for (const [i, { snapshot, pages }] of answer.results?.entries() ?? []) {
      const { key: id } = (call as Extract<Call, { items: unknown }>).items[i] as ReadItem;
      const key = this.#keys.get(id) as LockedKey;
      key.snapshot ??= snapshot;
      key.value ??= snapshot.value;
      if (snapshot.tree === null || key.value === null) continue;
      const { prefix } = this.#openTree(key, snapshot.tree.id, key.value);
      for (const page of pages) this.#pages.set(prefix + page.id, decodePage(page.encoded));
    }
    this.#isOutOfMemory ||= this.#host.exceedsMemory(this.bytes);
  }

  #onFound(query: KeyQuery, result: KeyQueryResult): void {
    this.#queries.set(queryId(query), result);
    for (const key of result.keys) {
      const name = { database: query.database, key };
      this.#foundAt.set(toKeyId(name), this.#found.push(name) - 1);
    }
  }

  #openTree(key: LockedKey, treeId: ByteKey, value: Uint8Array): OpenTree {
    const name = `${key.bucket}:${treeId}`;
    let tree = this.#trees.get(name);
    if (tree === undefined) {
      const { page } = decodeTreeValue(value).root;
      const prefix = `${key.index}:`;
      tree = {
        key,
        prefix,
        siblings: new Map(),
        lastLeaf: page,
        readAheadBytes: MIN_READ_AHEAD_BYTES,
      };
      onPageRead(tree, page);
      this.#trees.set(name, tree);
    }
    return tree;
  }
}

const toItem = ({ bucket, id }: LockedKey, maxValueBytes: number): ReadItem => ({
  bucket,
  key: id,
  maxValueBytes,
});

function onPageRead(tree: OpenTree, page: Page): void {
  if (page.kind !== 'inner') tree.lastLeaf = page;
  else {
    const refs = references(page);
    for (const { id } of refs) tree.siblings.set(id, refs);
  }
}
