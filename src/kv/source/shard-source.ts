/**
 * Runs one request against a shard. Reads go through the proposed batches (for writes only), the
 * applied overlay and the store. If a key or page is only on the disk, the run is discarded, and
 * repeated once that has been loaded in the thread pool.
 *
 * Handlers are synchronous and cannot wait. When one needs something that is not available, the
 * source records an `Interruption` and throws to unwind it. That is safe because its writes are
 * only buffered.
 */

import { PACKED_REPLY_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import { type ReplySink, replyError } from '../../api/reply.js';
import { assert, must } from '../../common/assert.js';
import { toRkvError } from '../../common/errors.js';
import type { RunCommand } from '../../common/steps.js';
import type { EpochMs, MonoMs } from '../../common/time.js';
import type { Trace } from '../../common/trace.js';
import { contains } from '../../shard/descriptor.js';
import type { Revision } from '../../shard/ids.js';
import { isReadFailure } from '../../storage/engine/read-errors.js';
import type { Cached, KeyRecord, KeyRef, ShardState, TreeRef } from '../../storage/store/types.js';
import {
  decodeTreeValue,
  type Page,
  type PageVersion,
  type TreeRoot,
} from '../../storage/tree/page.js';
import { visitNames, visitRange } from '../../storage/tree/read-ahead.js';
import type { Tree } from '../../storage/tree/tree.js';
import { type ChunkLock, type IntentWrite, toKeyId } from '../entry/intent.js';
import type { Mutation } from '../entry/mutation.js';
import type { KeyWrite } from '../entry/types.js';
import { type Execution, execute, failedExecution } from '../execution/execute.js';
import {
  type Budget,
  OVER_BUDGET,
  SHORT_BUDGET,
  SHORT_STEPS,
  shortBudget,
} from '../handler/budget.js';
import { RESTORING } from '../handler/errors.js';
import type { RangeReply } from '../handler/range-reply.js';
import { type Absence, firstExpiry, type TxnSource } from '../handler/source.js';
import { NONE } from '../handler/txn.js';
import { Loader, type PageWalk, type PendingEdits, walkEdits } from '../loading/loader.js';
import { RequestLoader } from '../loading/request-loader.js';
import { type Lock, type LockTable, onlyReads, readStagedWrites } from '../locks/lock-table.js';
import { isRequest, isTxnOperation, type RestoreRole, type ShardWork } from '../operation.js';
import { type CommandRequest, declaredKeys, type Request } from '../request.js';
import type { Completed, Replied, RouteResult } from '../routing.js';
import type { ProposedKey, ProposedState } from './proposed-state.js';
import { checkRestoreAccess, restoreRole } from './restore-access.js';

/** Why a run ended without a reply. */
export type Interruption =
  /** A key of the command belongs to another shard. */
  | { readonly kind: 'moved' }
  /** The handler opened an undeclared key of another shard or a key range, or counted subscribers. */
  | { readonly kind: 'needs-coordinator' }
  /** The request must run as a long command. */
  | { readonly kind: 'over-budget' }
  /** A cross-shard transaction has locked a key. */
  | { readonly kind: 'locked'; readonly locks: readonly [Lock]; readonly ref: KeyRef }
  /** A read met an expiry time that has passed on the clock, but not yet in log time. */
  | { readonly kind: 'needs-time' }
  /** Data is cold. Call `load` once, and try again when it has resolved. */
  | { readonly kind: 'loading'; load(): Promise<void> };

/** A read's reply that is to be copied in time slices. The handler has run up to that point. */
export interface LongRange {
  readonly tree: TreeRef;
  readonly root: TreeRoot;
  readonly range: RangeReply;
  readonly sliceSteps: number;
  /** Runs code that calls `range.write`. */
  resume<T>(copy: () => T): T | { readonly kind: 'needs-time' };
}

export type HandlerOutcome = Interruption | Execution;

/** The value is present if it came with the metadata. */
type KeyVersion = Omit<ProposedKey, 'value'> & { readonly value?: Uint8Array };

/** Unwinds the handler. */
const INTERRUPTED = new Error('the run was interrupted');

/** A request that reads more than this from the store runs again as a long command. */
const MAX_READ_BYTES = 16 * 1024 * 1024;
const UNLIMITED_STEPS = shortBudget(Infinity);
/** A range that needs more than this share of the budget is copied in slices of that size. */
const SLICE_SHARE = 1 / 8;
/** About a millisecond. */
const DRY_RUN_BUDGET = shortBudget(SHORT_STEPS / 16);

/** The clocks and settings of one run. */
export interface RunContext {
  /** Cluster time. For a write, the timestamp of the entry that will carry it. */
  readonly now: EpochMs;
  /** Wall-clock time minus cluster time. */
  readonly wallOffsetMs: number;
  /** The `notify-keyspace-events` mask. Default: none. */
  readonly keyspaceEvents?: number;
  /** Default: 0, which allows no new format. */
  readonly clusterVersion?: number;
  /** Default: `SHORT_BUDGET`. */
  readonly budget?: Budget | undefined;
  /** For a write: whether free disk space is below the reserve. */
  readonly isDiskLow?: boolean;
  /** For a write: the disk space that it may take, in bytes. Default: unlimited. */
  readonly spareDiskBytes?: number;
  /** For a read: log time has been advanced for it, and alone decides what has expired. */
  readonly logTimeSynced?: boolean;
}

export interface ReadTime extends RunContext {
  /** The locks that an earlier try of this read returned have been released. */
  readonly hasWaitedForLocks?: boolean;
  readonly deadline: MonoMs | undefined;
  /** Paces the runs that follow a load. By default they start at once. */
  readonly runCommand?: RunCommand;
  /** See `Routed.openSink`. */
  readonly openSink?: (() => ReplySink) | undefined;
  readonly trace?: Trace | undefined;
}

export type ReadResult =
  | Replied
  | Completed
  | Extract<RouteResult, { kind: 'refused' }>
  | Exclude<Interruption, { kind: 'locked' | 'loading' }>
  /** Transactions that may have committed hold these locks. Read again once they are released. */
  | { readonly kind: 'locked'; readonly locks: readonly Lock[] };

/**
 * The answer to work whose data the disk could not read. Clients do not see this code: it makes the
 * router of any release try again until the deadline, and take a read to another replica.
 */
export const UNREADABLE = { kind: 'refused', code: 'QUARANTINED' } as const;

export class ShardSource implements TxnSource {
  now = 0 as EpochMs;
  wallOffsetMs = 0;
  keyspaceEvents = 0;
  clusterVersion = 0;
  isDiskLow = false;
  spareDiskBytes = Infinity;
  revision = 0 as Revision;
  /** The keys to load for an operation if one of them is cold. A request declares its own. */
  keysToLoad: readonly KeyRef[] = [];
  /** Whether this run of a write has relied on an expiry that only its own entry would make permanent. */
  needsLogTime = false;

  /** Set for a read that can be continued in time slices. */
  allowsSlices = false;
  /** Set if a run has ended as `over-budget` only because its reply is a long range. */
  longRange: LongRange | null = null;

  readonly work: ShardWork;
  /** Log time when the run began. A sliced read must not see it advance. */
  #logTime = 0;
  #logTimeSynced = false;
  #budget = SHORT_BUDGET;
  #locks: LockTable | null = null;
  #restoreRole: RestoreRole | null = null;
  readonly #state: ShardState;
  readonly #proposed: ProposedState | null;
  readonly #seed: number;
  #interruption: Interruption | null = null;
  /** The run's first key, which most commands use repeatedly. */
  #firstRef: KeyRef | null = null;
  #firstVersion: KeyVersion | null = null;
  /** Null until a run has met cold data. It outlasts the run. */
  #loader: RequestLoader | null = null;
  /** Limited only while a handler runs. */
  #readBytesLeft = Infinity;
  /** See `blockOnReads`. */
  #mustBlock = false;
  /** If set, `#checkWrites` must verify that the run has not also written a locked key. */
  #hasReadLockedKey = false;

  /** @param proposed - Null for a read. */
  constructor(state: ShardState, proposed: ProposedState | null, work: ShardWork, seed: number) {
    this.#state = state;
    this.#proposed = proposed;
    this.work = work;
    this.#seed = seed;
  }

  get #isWrite(): boolean {
    return this.#proposed !== null;
  }

  get pageBytes(): number {
    return this.#state.pageBytes;
  }

  get packsReplies(): boolean {
    return !this.#isWrite && this.clusterVersion >= PACKED_REPLY_CLUSTER_VERSION;
  }

  /**
   * Starts a run on the latest state. Continue with `run` or `runOperation`.
   *
   * @param locks - The locks to respect, if any.
   * @param revision - For a write, the revision that its keys get.
   */
  begin(time: RunContext, locks: LockTable | null, revision = 0): void {
    this.#logTime = this.#state.descriptor.clusterTime;
    this.now = Math.max(time.now, this.#logTime) as EpochMs;
    this.wallOffsetMs = time.wallOffsetMs;
    this.keyspaceEvents = time.keyspaceEvents ?? 0;
    this.clusterVersion = time.clusterVersion ?? 0;
    this.isDiskLow = time.isDiskLow === true;
    this.spareDiskBytes = time.spareDiskBytes ?? Infinity;
    this.revision = revision as Revision;
    this.#logTimeSynced = time.logTimeSynced === true;
    this.#budget = time.budget ?? SHORT_BUDGET;
    this.#locks = locks;
    this.#firstRef = null;
    this.#mustBlock = false;
    this.#hasReadLockedKey = false;
    this.needsLogTime = false;
  }

  /** Prepares to turn mutations into the key writes of `revision`, which must not be interrupted. */
  beginWrites(revision: Revision): void {
    this.revision = revision;
    this.#locks = null;
    this.#firstRef = null;
    this.blockOnReads();
  }

  /** For the rest of the run, data is read synchronously, however long that takes. */
  blockOnReads(): void {
    this.#mustBlock = true;
  }

  /**
   * Runs the request.
   *
   * @throws {RkvError} `CORRUPT` if stored data fails verification.
   * @throws {StoreFailed} If the disk fails a read.
   */
  run(request: Request): HandlerOutcome {
    const isBounded = request.kind === 'command' && request.spec.isBounded;
    if (!isBounded) this.#readBytesLeft = MAX_READ_BYTES;
    try {
      const budget = isBounded ? UNLIMITED_STEPS : this.#budget;
      const execution = execute(this, request, this.#seed, budget);
      if (this.#hasReadLockedKey && this.#isWrite) this.#checkWrites(execution);
      return execution;
    } catch (thrown) {
      if (thrown === OVER_BUDGET) return { kind: 'over-budget' };
      if (thrown === INTERRUPTED) return must(this.#interruption, 'interruption');
      if (isReadFailure(thrown)) throw thrown;
      const error = toRkvError(thrown);
      if (error.code !== 'INTERNAL') throw error;
      // Nothing was changed. Crashing instead would let the retries take down every replica.
      return failedExecution(request, error);
    } finally {
      this.#readBytesLeft = Infinity;
    }
  }

  /** Like `run`, for an operation, which reads this source directly. */
  runOperation<T>(evaluate: () => T): T | Interruption {
    try {
      return evaluate();
    } catch (thrown) {
      if (thrown === INTERRUPTED) return must(this.#interruption, 'interruption');
      if (thrown === OVER_BUDGET) return { kind: 'over-budget' };
      if (thrown !== RESTORING) throw thrown;
      // An operation has no reply that could carry the error. Callers treat a failed load as a
      // refusal.
      return { kind: 'loading', load: () => Promise.reject(replyError(RESTORING.reply)) };
    }
  }

  isExpired(expiresAt: EpochMs): boolean {
    if (expiresAt > this.now) return false;
    if (expiresAt <= this.#logTime) return true;
    if (this.#isWrite) {
      // A write's own entry advances log time to `now`.
      this.needsLogTime = true;
      return true;
    }
    return this.#logTimeSynced ? false : this.#interrupt({ kind: 'needs-time' });
  }

  meta(ref: KeyRef): KeyVersion | null {
    if (ref === this.#firstRef) return this.#firstVersion;
    const version = this.#lookup(ref);
    if (version === null && isRequest(this.work)) this.#proposed?.timestamps.record(ref.key);
    if (this.#firstRef === null) {
      this.#firstRef = ref;
      this.#firstVersion = version;
    }
    return version;
  }

  /** See `KeyWrite.previous`. Reads nothing from the store. */
  appliedMeta(ref: KeyRef): KeyWrite['previous'] {
    const meta = this.#proposed?.key(ref) === undefined ? this.#state.cachedMeta(ref) : undefined;
    return meta?.tree ? undefined : meta;
  }

  value(ref: KeyRef): Uint8Array {
    const value = this.meta(ref)?.value ?? this.#state.cachedValue(ref);
    if (value !== undefined) return value;
    if (this.#readBytesLeft <= 0) throw OVER_BUDGET;
    const stored = this.#keyRecord(ref);
    this.#readBytesLeft -= stored?.value.length ?? 0;
    return must(stored, 'the value of an existing key').value;
  }

  absence(ref: KeyRef): Absence {
    const state = this.#state;
    return {
      since: Math.max(state.tombstoneRevision(ref), this.#proposed?.key(ref)?.changedAt ?? 0),
      asOf: this.#isWrite ? this.revision - 1 : state.descriptor.revision,
    };
  }

  page(tree: TreeRef, page: PageVersion, reader: Tree): Page {
    const found = this.#proposed?.pages.get(tree, page.id) ?? this.#appliedPage(tree, page, reader);
    assert(found.version === page.version, 'a proposed page must have the referenced version');
    return found;
  }

  deferIfLong(ref: KeyRef, range: RangeReply, steps: number): void {
    const sliceSteps = SLICE_SHARE * this.#budget.steps;
    if (!this.allowsSlices || steps <= sliceSteps) return;
    this.longRange = {
      tree: { bucket: ref.bucket, id: must(this.meta(ref)?.tree, 'the tree of a range').id },
      root: decodeTreeValue(this.value(ref)).root,
      range,
      sliceSteps,
      // Only `isExpired` can interrupt the copy.
      resume: <T>(copy: () => T) => this.runOperation(copy) as T | { kind: 'needs-time' },
    };
    throw OVER_BUDGET;
  }

  /** For a page that a coordinator may not need. See `ShardState.tryPage`. */
  tryPage(tree: TreeRef, page: PageVersion): Cached<Page> {
    return this.#proposedPage(tree, page) ?? this.#state.tryPage(tree, page);
  }

  /** Runs a walk. If it has asked for cold pages, interrupts the run to load them together. */
  requirePages(walk: PageWalk): void {
    const records = this.#loader?.records ?? new Loader(this.#state);
    const cold = records.findColdPages(this.#withProposedPages(walk));
    if (cold.length > 0) this.#onMiss((loader) => loader.records.loadPages(cold));
  }

  /** Interrupts the run if repeating the mutations' edits in this order would read cold data. */
  requireEditedPages(mutations: readonly Mutation[]): void {
    const pending: PendingEdits[] = [];
    for (const mutation of mutations)
      if (mutation.kind === 'tree' && mutation.base !== null && mutation.change === undefined)
        pending.push({ base: mutation.base, edits: mutation.edits });
    if (pending.length === 0) return;
    this.keysToLoad = pending.map(({ base }) => base);
    const walk = walkEdits(pending, (base) => {
      const stats = this.meta(base)?.tree;
      if (!stats?.hasPages) return null;
      return { tree: { bucket: base.bucket, id: stats.id }, value: this.value(base) };
    });
    this.requirePages(walk);
  }

  /** Loads what a request is likely to read, while it waits for another reason. Call `begin` first. */
  loadAhead(): Promise<void> {
    return this.#ensureLoader().loadAhead((command) => this.#dryRun(command));
  }

  stagedWrites(chunk: ChunkLock): readonly IntentWrite[] {
    return readStagedWrites(this.#state, chunk);
  }

  scanKeys(): never {
    return this.#interrupt({ kind: 'needs-coordinator' });
  }

  countReceivers(): never {
    return this.#interrupt({ kind: 'needs-coordinator' });
  }

  #lookup(ref: KeyRef): KeyVersion | null {
    const state = this.#state;
    if (!contains(state.descriptor.range, ref.bucket)) this.#onForeignKey();
    if (this.#locks?.restores.size) this.#checkRestoreAccess(this.#locks, ref);
    if (this.#locks === null || this.#locks.isEmpty) return this.#read(ref);
    const key = toKeyId(ref);
    const exclusive = this.#locks.findExclusive(key);
    const lock = exclusive ?? this.#locks.findShared(key);
    if (lock === undefined) return this.#read(ref);
    // Any request may read past a shared lock. Only a read may pass an exclusive one, and only if
    // the holder has prepared without writing this key.
    if (exclusive === undefined || (!this.#isWrite && onlyReads(lock, ref))) {
      this.#hasReadLockedKey = true;
      // An expired key is the exception: seeing the expiry orders this request after the holder,
      // whose writes in other shards may not be visible yet.
      const version = this.#read(ref);
      if (version === null || firstExpiry(version) > this.now) return version;
    }
    return this.#interrupt({ kind: 'locked', locks: [lock], ref });
  }

  /** A write request may read the keys that others share, but must wait if it has changed one. */
  #checkWrites({ writes }: Execution): void {
    for (const { ref } of writes.flat()) {
      const lock = this.#locks?.findBlocker(ref);
      if (lock !== undefined) this.#interrupt({ kind: 'locked', locks: [lock], ref });
    }
  }

  #checkRestoreAccess({ restores }: LockTable, ref: KeyRef): void {
    const marker = restores.get(ref.bucket);
    // The transaction may be a batch of the import. Its role was checked when it asked for its locks.
    if (marker?.importPhase && isTxnOperation(this.work)) return;
    this.#restoreRole ??= isRequest(this.work) ? restoreRole(this.work) : 'reader';
    const error = checkRestoreAccess(marker, this.#restoreRole, ref);
    if (error !== null) throw error;
  }

  #read(ref: KeyRef): KeyVersion | null {
    const state = this.#state;
    if (this.#proposed !== null) {
      const proposed = this.#proposed.key(ref);
      if (proposed !== undefined) return proposed.type === NONE ? null : proposed;
    } else if (this.#firstRef === null && returnsValue(this.work)) {
      // Reading the key with its value, and not caching it, is cheapest for a GET.
      return this.#keyRecord(ref);
    }
    const meta = this.#mayBlockOn(ref) ? state.meta(ref) : state.tryMeta(ref);
    return meta === undefined ? this.#onColdKey(ref, 'meta') : meta;
  }

  #onForeignKey(): never {
    const { range } = this.#state.descriptor;
    // The router only knows the declared keys, so a retry would come back to this shard.
    const isUndeclared = this.#declaredKeys().every(({ bucket }) => contains(range, bucket));
    return this.#interrupt({ kind: isUndeclared ? 'needs-coordinator' : 'moved' });
  }

  #declaredKeys(): readonly KeyRef[] {
    return isRequest(this.work) ? declaredKeys(this.work) : this.keysToLoad;
  }

  #keyRecord(ref: KeyRef): KeyRecord | null {
    const state = this.#state;
    const record = this.#mayBlockOn(ref) ? state.keyRecord(ref) : state.tryKeyRecord(ref);
    return record === undefined ? this.#onColdKey(ref, 'value') : record;
  }

  #mayBlockOn(ref: KeyRef): boolean {
    return this.#mustBlock || this.#loader?.records.hasLoadedKey(ref) === true;
  }

  #onColdKey(ref: KeyRef, need: 'meta' | 'value'): never {
    return this.#onMiss((loader) => loader.loadKey(ref, need, this.#declaredKeys()));
  }

  #appliedPage(tree: TreeRef, page: PageVersion, reader: Tree): Page {
    const mayBlock = this.#mustBlock || this.#loader?.records.hasLoadedPage(tree, page) === true;
    const found = mayBlock ? null : this.#state.tryPage(tree, page);
    if (found === undefined) return this.#onColdPage(tree, page, reader);
    // `readPage` also reports a page that is missing.
    return found ?? this.#state.readPage(tree, page);
  }

  #onColdPage(tree: TreeRef, { id }: PageVersion, reader: Tree): never {
    const range = reader.readAhead;
    // For a command without a bound, one such load could outlast the request's timeout.
    const isBounded = this.work.kind === 'command' && this.work.spec.isBounded;
    const lookups = isBounded ? reader.lookupsAhead : null;
    const readAhead = this.#withProposedPages((probe) => {
      if (lookups) visitNames(lookups.root, lookups.names, (ref) => probe(tree, ref));
      if (range) visitRange(range.root, range.start, range.end, (ref) => probe(tree, ref));
    });
    return this.#onMiss((loader) =>
      loader.loadPage({ tree, id }, readAhead, (command) => this.#dryRun(command)),
    );
  }

  #proposedPage(tree: TreeRef, { id, version }: PageVersion): Page | undefined {
    const page = this.#proposed?.pages.get(tree, id);
    return page?.version === version ? page : undefined;
  }

  #withProposedPages(walk: PageWalk): PageWalk {
    return (probe) => walk((tree, page) => this.#proposedPage(tree, page) ?? probe(tree, page));
  }

  /** See `DryRun`. It reads the applied state, since the proposed one is invalid after a step-down. */
  #dryRun(command: CommandRequest): Promise<void> | undefined {
    const { now, wallOffsetMs, clusterVersion } = this;
    const { records } = this.#ensureLoader();
    const source = new ShardSource(this.#state, null, command, this.#seed);
    source.#loader = new RequestLoader(this.#state, command, records);
    const time = { now, wallOffsetMs, clusterVersion, budget: DRY_RUN_BUDGET, logTimeSynced: true };
    source.begin(time, null);
    const outcome = source.run(command);
    return outcome.kind === 'loading' ? outcome.load() : undefined;
  }

  #ensureLoader(): RequestLoader {
    this.#loader ??= new RequestLoader(this.#state, this.work);
    return this.#loader;
  }

  #onMiss(load: (loader: RequestLoader) => Promise<void>): never {
    const loader = this.#ensureLoader();
    if (!loader.admitMiss()) throw OVER_BUDGET;
    return this.#interrupt({ kind: 'loading', load: () => load(loader) });
  }

  #interrupt(interruption: Interruption): never {
    this.#interruption = interruption;
    throw INTERRUPTED;
  }
}

const returnsValue = (work: ShardWork): boolean =>
  work.kind === 'command' && work.spec.keys?.flags.includes('ACCESS') === true;

/** Derives a request's random seed without a source of randomness, so that simulations repeat. */
export const requestSeed = (now: EpochMs, requestCount: number): number =>
  (Math.imul(requestCount, 0x85ebca6b) ^ now) & 0x3fff_ffff;
