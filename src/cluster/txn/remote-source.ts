/**
 * The data that one attempt has fetched, against which its handler runs.
 *
 * A read of anything else is a miss. A worker usually blocks until the data has arrived. Otherwise the
 * data appears empty and the run is speculative: its result is discarded, but letting it continue
 * collects many misses for one round trip. A worker keeps the result if the run has missed only keys,
 * and they really are absent (`confirmRun`).
 *
 * The source sends nothing itself. Its caller passes each `Fetch` to the `Attempt` and the answer
 * to `add`: first those of `firstFetches`, and then those of `nextFetches` after each `run` that
 * was incomplete. To save round trips, a miss also reads ahead: the neighbors of a listed key, the
 * values of the following keys, or the siblings of a page.
 */

import { MAX_BATCH_BYTES } from '../../api/limits.js';
import { isGroupResult } from '../../api/reply.js';
import { must } from '../../common/assert.js';
import { EMPTY_BYTES } from '../../common/bytes.js';
import { toRkvError } from '../../common/errors.js';
import { NameMap } from '../../common/map-key.js';
import type { EpochMs } from '../../common/time.js';
import { type KeyId, keyIdBucket, LOCK_OVERHEAD_BYTES, toKeyId } from '../../kv/entry/intent.js';
import { type Execution, execute, failedExecution } from '../../kv/execution/execute.js';
import { type Budget, OVER_BUDGET } from '../../kv/handler/budget.js';
import {
  type Absence,
  type ChannelId,
  type KeyQuery,
  type KeyQueryResult,
  type SourceKey,
  type TxnSource,
  UNKNOWN_ABSENCE,
} from '../../kv/handler/source.js';
import { NONE } from '../../kv/handler/txn.js';
import type { KeyLock } from '../../kv/locks/declared-locks.js';
import type { KeySnapshot, ReadItem, ReadItemResult } from '../../kv/operation.js';
import { fitsReadAhead } from '../../kv/participant/remote-reads.js';
import type { Request } from '../../kv/request.js';
import type { Revision } from '../../shard/ids.js';
import type { KeyRef, TreeRef } from '../../storage/store/types.js';
import {
  DEFAULT_PAGE_BYTES,
  decodePage,
  decodeTreeValue,
  EMPTY_LEAF,
  emptyRoot,
  encodeTreeValue,
  isValueRef,
  type Page,
  type PageRef,
  references,
} from '../../storage/tree/page.js';
import type { Tree } from '../../storage/tree/tree.js';
import type { RerunReason } from './attempt-clock.js';
import { queryId } from './key-query.js';

/** The keys and key queries that a request is known to need. A key may be listed twice. */
export interface Footprint {
  readonly keys: readonly KeyLock[];
  readonly queries: readonly KeyQuery[];
  /** Whether the last attempt has added keys, which the request had not declared. */
  readonly hasGrown?: boolean;
}

/** `acquire` locks and reads new keys. `reread` gets values or pages of acquired ones. */
export type Access = 'acquire' | 'reread';

/** What a source asks of its attempt. It is plain data, so that a worker can send it. */
export type Fetch = FetchTarget & {
  /** What the handler has seen so far holds only before this cluster time. Default: forever. */
  readonly stableUntil?: number;
};

type FetchTarget =
  | { readonly kind: 'acquire'; readonly items: readonly ReadItem[] }
  | { readonly kind: 'reread'; readonly items: readonly ReadItem[] }
  /** The last `acquire` before the first run. Also locks the queries' ranges. */
  | { readonly kind: 'start'; readonly items: readonly ReadItem[]; readonly queries: KeyQuery[] }
  | { readonly kind: 'query'; readonly query: KeyQuery }
  /** The first fetch between two runs. Gets the time of the next one. */
  | { readonly kind: 'rerun'; readonly reason: RerunReason }
  | { readonly kind: 'count-receivers'; readonly channels: readonly ChannelId[] };

interface Listing extends KeyQueryResult {
  /** When the first of the keys expires, or Infinity. */
  readonly expiresAt: number;
}

export interface Fetched extends Pick<TxnSource, 'now' | 'revision'> {
  /** See `AttemptClock.isOutdated`. */
  readonly isOutdated: boolean;
  /** One for each item of the fetch. */
  readonly results?: readonly ReadItemResult[];
  readonly listed?: Listing;
  /** The number of subscribers for each channel of the fetch. */
  readonly receivers?: readonly number[];
}

export type SourceSettings = Pick<
  TxnSource,
  'wallOffsetMs' | 'keyspaceEvents' | 'clusterVersion' | 'pageBytes'
>;

/** What differs between the event loop and a worker. The methods may throw to end the run. */
export interface SourceHost {
  /** Holds the fetched pages, and may evict them. */
  readonly pages: { get(id: string): Page | undefined; set(id: string, page: Page): unknown };
  /** Values up to this size are fetched together with their keys. */
  readonly inlineValueBytes: number;
  /** The read-ahead of a large tree's first miss. It doubles with each round trip. */
  readonly firstReadAheadBytes: number;
  /** A speculative run ends after missing this many keys, plus some for each acquired key. */
  readonly baseMissedKeyLimit: number;
  /** See `Attempt.fetchLocally` and `Attempt.findLocalPage`. */
  fetchLocally?(item: ReadItem, access: Access, stableUntil: number): Fetched | null;
  findLocalPage?(tree: TreeRef, ref: PageRef): Page | null;
  /** Blocks until the data has arrived. Returns null to continue speculatively instead. */
  fetchBlocking?(fetch: Fetch): Fetched | null;
}

interface RemoteKey extends KeyLock {
  isShared: boolean;
  /** The key's position in the order of first use. */
  readonly index: number;
  /** Null until the key has been acquired. */
  snapshot: KeySnapshot | null;
  value: Uint8Array | null;
  /** The `#runCount` of the last run that opened the key. */
  openedInRun: number;
}

interface RemoteTree {
  readonly key: RemoteKey;
  /** The inner pages that have been read since the last miss, and are not in `siblings` yet. */
  readonly newParents: Set<Page>;
  /** By page ID, all children of that page's parent. Null until the first miss. */
  siblings: Map<number, readonly PageRef[]> | null;
  /** Refers to the out-of-line values that are read next. */
  lastLeaf: Page | null;
  readAheadBytes: number;
}

/** These bound the main thread's work for one round trip. */
export const MAX_READ_AHEAD_KEYS = 1024;
const MAX_READ_AHEAD_BYTES = 256 * 1024;
const MAX_MISSED_PAGES = 2048;
/** A tree up to this size is fetched whole. */
const SMALL_TREE_BYTES = 32 * 1024;
/** Misled by its misses, a speculative run could otherwise lock any number of useless keys. */
const MISSED_KEYS_PER_ACQUIRED_KEY = 16;

/** Unwinds a speculative run that should not continue. */
const INTERRUPTED = new Error('the run was interrupted');
/** Stands in for the root of a collection that has not been fetched. */
const MISSED_TREE = encodeTreeValue(emptyRoot(DEFAULT_PAGE_BYTES));
/** Stands in for an unfetched value page. Its zeros parse as an element of any data type. */
const MISSED_VALUE: Page = { kind: 'value', version: 0, value: Buffer.alloc(16) };

const toItem = ({ bucket, id }: KeyLock, maxValueBytes: number): ReadItem => ({
  bucket,
  key: id,
  maxValueBytes,
});

/** Whether a key has been acquired, and is not stored. */
export const isAbsent = ({ snapshot }: Pick<RemoteKey, 'snapshot'>): boolean =>
  snapshot?.type === NONE;

function pagesItem(
  key: RemoteKey,
  refs: Iterable<PageRef>,
  readAhead?: { subtreeBytes: number; isLookup?: true },
): ReadItem {
  const { revision } = key.snapshot as KeySnapshot;
  const wanted = Array.from(refs, ({ id, version }) => ({ id, version }));
  return { ...toItem(key, 0), pages: { revision, wanted, ...readAhead } };
}

/** What a speculative run has missed. */
class Misses {
  readonly keys = new Set<RemoteKey>();
  readonly values = new Set<RemoteKey>();
  /** The read-ahead from a tree's first miss, and its other missed pages by ID. */
  readonly trees = new Map<RemoteTree, { first: ReadItem; others: Map<number, PageRef> }>();
  pageCount = 0;
  readonly channels = new NameMap<ChannelId>();
  query: KeyQuery | null = null;
  /** Whether the run was interrupted, or has asked since when a missed key is absent. */
  needsRerun = false;

  /** Whether the run's only guess is that `keys` are absent. */
  get areOnlyKeys(): boolean {
    const otherCount = this.values.size + this.trees.size + this.channels.size;
    return otherCount === 0 && this.query === null && !this.needsRerun;
  }
}

interface IncompleteRun {
  readonly kind: 'incomplete';
  /** The run's outcome, if it may still turn out to be right. See `RemoteSource.confirmRun`. */
  readonly tentative?: Execution;
}

export class RemoteSource implements TxnSource {
  readonly wallOffsetMs: number;
  readonly keyspaceEvents: number;
  readonly clusterVersion: number;
  readonly pageBytes: number;
  /** The key queries that the attempt has sent. */
  readonly queries: KeyQuery[] = [];
  /** The size of the footprint's keys in an intent. */
  lockedBytes = 0;
  /** Whether any run has read `now`. */
  hasReadTime = false;
  readonly #host: SourceHost;
  readonly #keys = new NameMap<RemoteKey>();
  /** In order of first use. */
  readonly #keyList: RemoteKey[] = [];
  #initialKeyCount = 0;
  #acquiredCount = 0;
  /** By bucket and tree ID. */
  readonly #trees = new Map<string, RemoteTree>();
  /** By `queryId`. */
  readonly #listings = new NameMap<Listing>();
  /** The keys that queries have returned, and the position of each in that list. */
  readonly #listedKeys: KeyId[] = [];
  readonly #listedKeyIndexes = new NameMap<number>();
  /** By `ChannelId`. */
  readonly #receivers = new NameMap<number>();
  #now = 0 as EpochMs;
  /** See `Fetch.stableUntil`. Covers the current or last run. */
  #stableUntil = Infinity;
  #isOutdated = false;
  #revision = 0 as Revision;
  #runCount = 0;
  /** The revision that the current run has seen first. Acquiring a key can raise it afterward. */
  #usedRevision: Revision | null = null;
  /** Null until the current run's first miss, from which on it is speculative. */
  #misses: Misses | null = null;

  constructor(settings: SourceSettings, host: SourceHost) {
    this.wallOffsetMs = settings.wallOffsetMs;
    this.keyspaceEvents = settings.keyspaceEvents;
    this.clusterVersion = settings.clusterVersion;
    this.pageBytes = settings.pageBytes;
    this.#host = host;
  }

  /** A run that reads the time would behave differently a millisecond later, so this is recorded. */
  get now(): EpochMs {
    this.hasReadTime = true;
    this.#limitStableUntil(this.#now + 1);
    return this.#now;
  }

  /** Whether the current run will be discarded, because it has got a lock after its time. */
  get isOutdated(): boolean {
    return this.#isOutdated;
  }

  /** Records the use, because the run must be repeated if a later lock raises the revision. */
  get revision(): Revision {
    this.#usedRevision ??= this.#revision;
    return this.#revision;
  }

  /** How many keys the current or last run has taken to be absent without acquiring them. */
  get missedKeyCount(): number {
    return this.#misses?.keys.size ?? 0;
  }

  get keyCount(): number {
    return this.#keyList.length;
  }

  /** Everything that the attempt has asked for. It does not keep the fetched data alive. */
  footprint(): Footprint {
    const keys = this.#keyList.map(({ id, bucket, isShared }) => ({ id, bucket, isShared }));
    return { keys, queries: this.queries, hasGrown: keys.length > this.#initialKeyCount };
  }

  /**
   * Returns what to fetch before the first run.
   *
   * @param sharesLocks - Whether to ask for shared locks on the keys whose every use is shared.
   */
  firstFetches({ keys, queries }: Footprint, maxValueBytes: number, sharesLocks = false): Fetch[] {
    for (const { id, bucket, isShared } of keys) {
      const key = this.#getOrAddKey(id, bucket, isShared);
      // One exclusive use makes the key exclusive.
      key.isShared &&= isShared;
    }
    this.#initialKeyCount = this.keyCount;
    this.queries.push(...queries);
    const items = this.#keyList.map(
      ({ id, bucket, isShared }): ReadItem => ({
        bucket,
        key: id,
        maxValueBytes,
        isShared: (sharesLocks && isShared) || undefined,
      }),
    );
    const start: Fetch = { kind: 'start', items, queries: [...queries] };
    return [start, ...queries.map((query): Fetch => ({ kind: 'query', query }))];
  }

  /** Returns what to fetch before the next run. */
  nextFetches(): Fetch[] {
    const reason = this.#isOutdated && this.#misses === null ? 'outdated' : 'incomplete';
    const fetches: Fetch[] = [{ kind: 'rerun', reason, stableUntil: this.#stableUntil }];
    if (this.#misses === null) return fetches;
    const { keys, values, trees, channels, query } = this.#misses;
    if (channels.size > 0)
      fetches.push({ kind: 'count-receivers', channels: [...channels.values()] });
    const items = Array.from(values, (key) => toItem(key, MAX_BATCH_BYTES));
    for (const [{ key }, { first, others }] of trees) {
      items.push(first);
      if (others.size > 0) items.push(pagesItem(key, others.values()));
    }
    // The missed values and pages may show that the new keys and the query are not needed.
    if (items.length > 0) return [...fetches, { kind: 'reread', items }];
    const newKeys = [...keys].filter(({ snapshot }) => snapshot === null);
    if (newKeys.length > 0) fetches.push(this.#acquireFetch(newKeys));
    if (query !== null) {
      this.#recordQuery(query);
      fetches.push({ kind: 'query', query });
    }
    return fetches;
  }

  /** Stores an answer. Returns false if a key has changed, which can only happen without locks. */
  add(fetch: Fetch, fetched: Fetched): boolean {
    const { results = [], listed, receivers } = fetched;
    this.#now = fetched.now;
    this.#isOutdated = fetched.isOutdated;
    this.#revision = fetched.revision;
    if (fetch.kind === 'rerun') return true;
    if (fetch.kind === 'count-receivers') {
      for (const [i, id] of fetch.channels.entries()) this.#receivers.set(id, receivers?.[i] ?? 0);
    } else if (fetch.kind === 'query') {
      this.#listings.set(queryId(fetch.query), must(listed, 'the result of a query'));
      for (const key of listed?.keys ?? []) {
        const id = toKeyId({ database: fetch.query.database, key });
        this.#listedKeyIndexes.set(id, this.#listedKeys.push(id) - 1);
      }
    } else
      return fetch.items.every((item, i) => this.#addResult(item, results[i] as ReadItemResult));
    return true;
  }

  /**
   * Runs the handler. After `incomplete`, get `nextFetches` and run it again.
   *
   * @param acceptsPrefix - Ends a group before its first member with a miss.
   */
  run(
    request: Request,
    seed: number,
    budget: Budget,
    acceptsPrefix = false,
  ): Execution | IncompleteRun | { readonly kind: 'over-budget' } {
    this.#runCount++;
    this.#misses = null;
    this.#usedRevision = null;
    this.#stableUntil = Infinity;
    const hasMissed = (): boolean => this.#misses !== null;
    let execution: Execution;
    try {
      execution = execute(this, request, seed, budget, acceptsPrefix ? hasMissed : undefined);
    } catch (thrown) {
      if (thrown === OVER_BUDGET) return { kind: 'over-budget' };
      execution = failedExecution(request, toRkvError(thrown));
    }
    const { result } = execution;
    const hasPrefix = acceptsPrefix && isGroupResult(result) && result.memberResults.length > 0;
    // The misses belong to the member after the prefix.
    if (hasPrefix) this.#misses = null;
    if (!this.#isRunCurrent()) return { kind: 'incomplete' };
    if (!hasMissed()) return execution;
    return {
      kind: 'incomplete',
      ...(this.#ensureMisses().areOnlyKeys && { tentative: execution }),
    };
  }

  /**
   * Acquires the keys that a run with a `tentative` outcome has missed, until one proves it wrong.
   *
   * @param fetchInBatches - Passes the answer for each batch to `add`, and yields it. May end early.
   * @returns Whether the outcome stands. If not, continue with `nextFetches`.
   */
  confirmRun(fetchInBatches: (fetch: Fetch) => Iterable<Fetched>): boolean {
    const keys = [...must(this.#misses, 'a speculative run').keys];
    const fetch = { ...this.#acquireFetch(keys), stableUntil: this.#stableUntil };
    for (const { results = [] } of fetchInBatches(fetch))
      if (!this.#isRunCurrent() || !results.every(isAbsent)) return false;
    return keys.every(isAbsent);
  }

  /** The acquired keys that the last run has read or written. */
  openedKeys(): readonly KeyLock[] {
    return this.#keyList.filter((key) => key.snapshot && key.openedInRun === this.#runCount);
  }

  /** Whether a later read of an acquired key shows that it has not been written in between. */
  isUnchanged(id: KeyId, { type, revision, absence }: KeySnapshot): boolean {
    const known = must(this.#keys.get(id)?.snapshot, 'an acquired key');
    if (known.type !== NONE) return revision === known.revision;
    // A key that is absent both times may still have been created and deleted in between.
    return type === NONE && absence !== null && absence.since <= (known.absence?.asOf ?? 0);
  }

  isExpired(expiresAt: EpochMs): boolean {
    if (expiresAt <= this.#now) return true;
    this.#limitStableUntil(expiresAt);
    return false;
  }

  meta(ref: KeyRef): SourceKey | null {
    const key = this.#getOrAddKey(toKeyId(ref), ref.bucket);
    key.openedInRun = this.#runCount;
    if (key.snapshot === null && !this.#misses?.keys.has(key)) this.#acquire(key);
    return key.snapshot?.type === NONE ? null : key.snapshot;
  }

  value(ref: KeyRef): Uint8Array {
    const key = this.#getOrAddKey(toKeyId(ref), ref.bucket);
    if (key.value === null) this.#fetchLocally(toItem(key, MAX_BATCH_BYTES), 'reread');
    if (key.value !== null) return key.value;
    const keys = this.#misses?.values.size ? [key] : this.#withFollowingValues(key);
    const items = keys.map((each) => toItem(each, MAX_BATCH_BYTES));
    if (this.#fetchBlocking({ kind: 'reread', items }))
      return must<Uint8Array>(key.value, 'a value');
    for (const each of keys) this.#ensureMisses().values.add(each);
    return key.snapshot?.tree ? MISSED_TREE : EMPTY_BYTES;
  }

  forgetValue(ref: KeyRef): void {
    const key = this.#getOrAddKey(toKeyId(ref), ref.bucket);
    key.value = key.snapshot?.value ?? null;
  }

  absence(ref: KeyRef): Absence {
    const snapshot = this.#keys.get(toKeyId(ref))?.snapshot;
    if (!snapshot && this.#misses) this.#misses.needsRerun = true;
    return snapshot?.absence ?? UNKNOWN_ABSENCE;
  }

  page(treeRef: TreeRef, ref: PageRef, reader: Tree): Page {
    const tree = must(this.#trees.get(`${treeRef.bucket}:${treeRef.id}`), 'an opened tree');
    const page =
      this.#fetchedPage(tree, ref) ??
      this.#host.findLocalPage?.(treeRef, ref) ??
      this.#fetchPage(tree, ref, reader.readAhead !== null);
    if (page.kind === 'inner') tree.newParents.add(page);
    else if (page.kind === 'leaf') tree.lastLeaf = page;
    return page;
  }

  scanKeys(query: KeyQuery): KeyQueryResult {
    const id = queryId(query);
    const isCurrent = this.#now < (this.#listings.get(id)?.expiresAt ?? 0);
    if (!isCurrent && (this.#misses || !this.#fetchBlocking({ kind: 'query', query }))) {
      this.#ensureMisses().query = query;
      throw INTERRUPTED;
    }
    const listing = this.#listings.get(id) as Listing;
    this.#limitStableUntil(listing.expiresAt);
    return listing;
  }

  countReceivers(channel: ChannelId): number {
    const fetch: Fetch = { kind: 'count-receivers', channels: [channel] };
    if (!this.#receivers.has(channel) && !this.#fetchBlocking(fetch))
      this.#ensureMisses().channels.set(channel, channel);
    return this.#receivers.get(channel) ?? 0;
  }

  /** Whether the time and the revision that the last run has seen hold for all locks so far. */
  #isRunCurrent(): boolean {
    return !this.#isOutdated && (this.#usedRevision ?? this.#revision) === this.#revision;
  }

  /** Notes that the run would have seen something else from this time on. */
  #limitStableUntil(time: number): void {
    if (time < this.#stableUntil) this.#stableUntil = time;
  }

  /** A query that is repeated because one of its keys has expired counts only once. */
  #recordQuery(query: KeyQuery): void {
    if (!this.#listings.has(queryId(query))) this.queries.push(query);
  }

  /** @param isShared - Applies only if the key is new. */
  #getOrAddKey(id: KeyId, bucket: number, isShared = false): RemoteKey {
    let key = this.#keys.get(id);
    if (key === undefined) {
      key = {
        id,
        bucket,
        isShared,
        index: this.#keys.size,
        snapshot: null,
        value: null,
        openedInRun: 0,
      };
      this.#keys.set(id, key);
      this.#keyList.push(key);
      this.lockedBytes += LOCK_OVERHEAD_BYTES + id.length;
    }
    return key;
  }

  #addResult({ key: id, bucket }: ReadItem, { snapshot, pages }: ReadItemResult): boolean {
    const key = this.#getOrAddKey(id, bucket);
    if (key.snapshot === null) {
      key.snapshot = snapshot;
      this.#acquiredCount++;
      if (snapshot.tree !== null) {
        const isSmall = snapshot.tree.bytes <= SMALL_TREE_BYTES;
        this.#trees.set(`${bucket}:${snapshot.tree.id}`, {
          key,
          newParents: new Set(),
          siblings: null,
          lastLeaf: null,
          readAheadBytes: isSmall ? MAX_READ_AHEAD_BYTES : this.#host.firstReadAheadBytes,
        });
      }
    } else if (!this.isUnchanged(id, snapshot)) return false;
    key.value ??= snapshot.value;
    for (const page of pages)
      this.#host.pages.set(`${key.index}:${page.id}`, decodePage(page.encoded));
    return true;
  }

  /** Returns where to record a miss. Calling it makes the run speculative. */
  #ensureMisses(): Misses {
    this.#misses ??= new Misses();
    return this.#misses;
  }

  #fetchLocally(item: ReadItem, access: Access): boolean {
    const fetched = this.#host.fetchLocally?.(item, access, this.#stableUntil);
    // `add` stores the results of both kinds of access alike.
    return fetched ? this.add({ kind: 'reread', items: [item] }, fetched) : false;
  }

  #fetchBlocking(fetch: Fetch): boolean {
    if (this.#host.fetchBlocking && fetch.kind === 'query') this.#recordQuery(fetch.query);
    const fetched = this.#host.fetchBlocking?.({ ...fetch, stableUntil: this.#stableUntil });
    return fetched ? this.add(fetch, fetched) : false;
  }

  #acquireFetch(keys: readonly RemoteKey[]): Fetch {
    return { kind: 'acquire', items: keys.map((key) => toItem(key, this.#host.inlineValueBytes)) };
  }

  #acquire(key: RemoteKey): void {
    // A speculative run may be opening keys that it does not need, so it locks none.
    const isSpeculative = this.#misses !== null;
    if (!isSpeculative && this.#fetchLocally(toItem(key, 0), 'acquire')) return;
    const keys = this.#withListedNeighbors(key);
    if (!isSpeculative && this.#fetchBlocking(this.#acquireFetch(keys))) return;
    const missed = this.#ensureMisses().keys;
    for (const each of keys) missed.add(each);
    if (
      missed.size >=
      this.#host.baseMissedKeyLimit + MISSED_KEYS_PER_ACQUIRED_KEY * this.#acquiredCount
    ) {
      this.#ensureMisses().needsRerun = true;
      throw INTERRUPTED;
    }
  }

  /** A script that opens one key of a query's result usually goes on to the others. */
  #withListedNeighbors(key: RemoteKey): RemoteKey[] {
    const position = this.#listedKeyIndexes.get(key.id);
    if (position === undefined) return [key];
    // The window grows with the keys acquired so far, and is aligned to suit either direction.
    const count = Math.min(64 + 4 * this.#acquiredCount, MAX_READ_AHEAD_KEYS);
    const start = position - (position % count);
    return this.#listedKeys
      .slice(start, start + count)
      .map((id) => this.#getOrAddKey(id, keyIdBucket(id)))
      .filter(({ snapshot }) => snapshot === null);
  }

  /** Values are usually read in the order in which their keys were named. */
  #withFollowingValues(key: RemoteKey): RemoteKey[] {
    const keys = [key];
    let bytes = 0;
    for (const next of this.#keyList.slice(key.index + 1, key.index + MAX_READ_AHEAD_KEYS)) {
      if (next.value !== null || !next.snapshot?.size) continue;
      bytes += next.snapshot.size;
      if (bytes > MAX_READ_AHEAD_BYTES) break;
      keys.push(next);
    }
    return keys;
  }

  #fetchedPage({ key, siblings }: RemoteTree, { id }: PageRef): Page | undefined {
    // Before a tree's first miss, none of its pages has been fetched.
    return siblings === null ? undefined : this.#host.pages.get(`${key.index}:${id}`);
  }

  /** Returns the page, or an empty stand-in if the run continues speculatively. */
  #fetchPage(tree: RemoteTree, ref: PageRef, isScan: boolean): Page {
    const missed = this.#misses?.trees.get(tree);
    if (missed === undefined) {
      const first = this.#pageWithSiblings(tree, ref, isScan);
      if (this.#fetchBlocking({ kind: 'reread', items: [first] }))
        return must(this.#fetchedPage(tree, ref), 'a requested page');
      this.#ensureMisses().trees.set(tree, { first, others: new Map() });
    } else missed.others.set(ref.id, ref);
    if (++this.#ensureMisses().pageCount > MAX_MISSED_PAGES) throw INTERRUPTED;
    return isValueRef(ref) ? MISSED_VALUE : EMPTY_LEAF;
  }

  /** Asks for a page, then its siblings from nearest to farthest, each with its descendants. */
  #pageWithSiblings(tree: RemoteTree, ref: PageRef, isScan: boolean): ReadItem {
    if (tree.siblings === null) {
      tree.siblings = new Map();
      tree.newParents.add(decodeTreeValue(must(tree.key.value, 'a root')).root.page);
    }
    for (const parent of tree.newParents) {
      const children = references(parent);
      for (const { id } of children) tree.siblings.set(id, children);
    }
    tree.newParents.clear();
    const refs = tree.siblings.get(ref.id) ?? references(tree.lastLeaf ?? EMPTY_LEAF);
    const at = refs.findIndex(({ id }) => id === ref.id);
    const siblings = at < 0 ? [] : [...refs.slice(at + 1), ...refs.slice(0, at).reverse()];
    // Moving on from a sibling leaf suggests a scan, and not a lookup.
    const growth = siblings.some((each) => this.#fetchedPage(tree, each) === tree.lastLeaf) ? 8 : 1;
    const readAheadBytes = Math.min(growth * tree.readAheadBytes, MAX_READ_AHEAD_BYTES);
    tree.readAheadBytes = 2 * readAheadBytes;
    const ahead = siblings.filter(
      (each) => fitsReadAhead(each, readAheadBytes) && !this.#fetchedPage(tree, each),
    );
    const isLookup = !isScan && growth === 1;
    return pagesItem(tree.key, [ref, ...ahead], {
      subtreeBytes: readAheadBytes,
      ...(isLookup && { isLookup }),
    });
  }
}
