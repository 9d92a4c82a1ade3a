/**
 * A shard's side of a cross-shard transaction. The leader evaluates each operation against its proposed
 * state. A lock on keys, and an abort that only revokes a grant, are answered at once. The other
 * operations, including a granted lock on a range, wait for their entry to be applied.
 *
 * An attempt sends `lock`, possibly `stage`, then `prepare`, `resolve` and `forget`. Recovery sends
 * `inquire`. Any of them can arrive twice or late. Each method returns `Effects`, which the
 * `Evaluator` turns into write batches.
 *
 * @see docs/internals/transactions.md
 */

import { CHUNK_DATA_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import { isGroupResult } from '../../api/reply.js';
import { must } from '../../common/assert.js';
import { NameMap } from '../../common/map-key.js';
import type { EpochMs } from '../../common/time.js';
import { toBucketRanges } from '../../shard/descriptor.js';
import type { Revision } from '../../shard/ids.js';
import {
  type ChunkId,
  type ChunkLock,
  FULL_CHUNK_WEIGHT,
  fromKeyId,
  type Intent,
  type IntentReply,
  type KeyId,
  type KeyIdRange,
  keyIdBucket,
  keyIdName,
  type LockScope,
  toKeyId,
  writesOf,
} from '../entry/intent.js';
import type { Mutation } from '../entry/mutation.js';
import type { DatabaseClear, LockChange } from '../entry/types.js';
import { firstExpiry } from '../handler/source.js';
import { NONE as MISSING } from '../handler/txn.js';
import {
  clearScopeBehind,
  conflictsWith,
  conflictsWithClear,
  isClearScope,
  NO_LOCKS,
} from '../locks/lock-scope.js';
import {
  type Grant,
  type Lock,
  type LockedItem,
  type LockedKeys,
  type LockTable,
  selectResolved,
  toMarker,
} from '../locks/lock-table.js';
import type { Waiter } from '../locks/reservations.js';
import type {
  LockItem,
  OperationKind,
  OperationOf,
  OperationResults,
  ReadItem,
} from '../operation.js';
import type { ShardSource } from '../source/shard-source.js';
import type { TimestampCache } from '../source/timestamp-cache.js';
import { assertMayPrepare, assertMayStage } from './invariants.js';
import { readItems } from './remote-reads.js';

/** A write that must wait. */
export interface Blocked {
  readonly kind: 'blocked';
  /** Null if it waits behind an earlier waiter, or for a pause to end. */
  readonly lock: Lock | null;
  /** Lock requests that conflict with this queue behind it. */
  readonly wants: Waiter['wants'];
}

/** A blocked write in the leader's queue. */
export interface QueuedWaiter extends Blocked, Waiter {}

/** The mutations of one request, which become one write batch. */
export interface RequestWrites {
  readonly revision: Revision;
  readonly mutations: readonly Mutation[];
  /** The chunk that has logged the mutations, if every replica can take them from there. */
  readonly chunk?: ChunkId | undefined;
}

/** A transaction's flush of one `FlushTarget` in some buckets, which becomes one write batch. */
export interface CommittedFlush {
  /** See `WriteBatch.flushId`. */
  readonly id: string;
  /** The keys up to this revision are flushed. */
  readonly watermark: Revision;
  readonly clears: readonly DatabaseClear[];
}

/** An operation's answer to the coordinator, and the changes to replicate before it is sent. */
export interface Effects<Kind extends OperationKind = OperationKind> {
  readonly kind: 'effects';
  readonly result: OperationResults[Kind];
  readonly changes: readonly LockChange[];
  /** Applied before `writes`. */
  readonly flushes?: readonly CommittedFlush[];
  /** In order of revision. */
  readonly writes?: readonly RequestWrites[];
  readonly replies?: readonly IntentReply[];
  readonly clears?: readonly DatabaseClear[];
  /** Raises the shard's revision without writing a key. */
  readonly minRevision?: Revision;
}

const NONE: readonly never[] = [];
const BUSY = { kind: 'busy' } as const;

export const effects = <const Value>(result: Value, changes: readonly LockChange[] = NONE) => ({
  kind: 'effects' as const,
  result,
  changes,
});

export type Refusal = Exclude<OperationResults['prepare'], { outcome: 'prepared' }>;

export const hasKey = (item: LockItem): item is ReadItem => 'key' in item;

/** Whether granting `scope` would prolong the wait of a waiter that has priority. */
function delaysAny<W extends Waiter>(
  scope: LockScope,
  waiters: readonly W[],
  hasPriority: (waiter: W) => boolean,
): boolean {
  if (waiters.length === 0) return false;
  const conflicts = conflictsWith(scope);
  const isDelayed = ({ wants }: W): boolean =>
    isClearScope(wants) ? conflictsWithClear(scope, wants) : conflicts(wants);
  return waiters.some((each) => isDelayed(each) && hasPriority(each));
}

function toScope(items: readonly LockedItem[], ranges: readonly KeyIdRange[]): LockScope {
  const keys: KeyId[] = [];
  const sharedKeys: KeyId[] = [];
  for (const { key, isShared } of items) if (key !== null) (isShared ? sharedKeys : keys).push(key);
  return { keys, sharedKeys, ranges };
}

/**
 * Once a group has committed, its members are duplicates too. A prepare reports only one refusal, and
 * only that for the group's own ID tells the coordinator that the whole group has committed.
 */
const groupReplyFirst = (replies: readonly IntentReply[]): IntentReply[] => [
  ...replies.filter(({ result }) => isGroupResult(result)),
  ...replies.filter(({ result }) => !isGroupResult(result)),
];

/**
 * Evaluates one operation. Grants are not replicated, so the methods change them directly. They do
 * so only after their last read of a key, which can throw to have the operation evaluated again.
 */
export class Participant {
  readonly #source: ShardSource;
  readonly #locks: LockTable;
  readonly #timestamps: TimestampCache;

  /** @param locks - The leader's table, with its grants and the proposed batches. */
  constructor(source: ShardSource, locks: LockTable, timestamps: TimestampCache) {
    this.#source = source;
    this.#locks = locks;
    this.#timestamps = timestamps;
  }

  /**
   * Locks and reads all of the keys, or none. If they are not available, the result is one of:
   *
   * - `blocked`: the operation waits in the leader's queue.
   * - `busy`: a long command is involved, and the coordinator polls.
   * - A null `grant`: the attempt has a conflict.
   *
   * @param newToken - Never returns a token twice, on any replica of any shard.
   */
  lock(
    operation: OperationOf<'lock'>,
    waiters: readonly QueuedWaiter[],
    newToken: () => string,
  ): Effects<'lock'> | Blocked | typeof BUSY {
    const { id, leaseMs, mode, waits, ranges, isLong, waitingSince, items } = operation;
    const source = this.#source;
    const locks = this.#locks;
    if (locks.recentlyResolved.has(id)) return effects({ logTime: source.now, grant: null });
    const held = locks.grants.get(id);
    const lockedItems = this.#withModes(operation, held);
    const { flushes } = operation;
    const wants = { ...toScope(lockedItems, ranges), flushes };
    const lock = locks.findConflict(id, wants) ?? null;
    const mustYield = lock === null && this.#mustYield(operation, wants, waiters);
    // `busy` makes an attempt release its other locks and poll. A short transaction would otherwise
    // hold them for a long time, and a long command could deadlock with the waiter that it yields to.
    const isBusy = isLong ? mustYield : lock !== null && locks.isLong(lock);
    // A short transaction that polls because of another shard keeps its place in this one too.
    if (isBusy || (!isLong && waitingSince !== undefined))
      locks.reservations.reserve({ wants, since: waitingSince ?? source.now }, source.now);
    if (isBusy) return BUSY;
    if (lock !== null || mustYield) {
      // Waiting for an intent cannot deadlock, because its attempt takes no more locks.
      if (waits || lock?.state === 'prepared')
        return {
          kind: 'blocked',
          lock,
          wants: lock && flushes ? clearScopeBehind(lock, flushes) : wants,
        };
      return effects({ logTime: source.now, grant: null });
    }
    const read = readItems(source, items.filter(hasKey)).values();
    const results = items.map((item) => (hasKey(item) ? (read.next().value ?? null) : null));
    const expiresAt = (source.now + leaseMs) as EpochMs;
    const grant: Grant = held ?? {
      id,
      state: 'granted',
      token: newToken(),
      isLong: isLong === true,
      expiresAt,
      isReadOnly: mode === 'shared',
      keys: [],
      sharedKeys: [],
      ranges: [],
      expiries: new NameMap(),
      unprepared: new Map(),
    };
    grant.expiresAt = expiresAt;
    if (isLong && mode === 'exclusive') this.#timestamps.keepDetail(expiresAt);
    if (isLong && waits && waitingSince !== undefined)
      locks.reservations.release(waitingSince, wants);
    locks.grant(grant, lockedItems, ranges);
    if (flushes !== undefined) locks.grantFlushes(grant, flushes);
    for (const [i, { key, isShared }] of lockedItems.entries()) {
      const expiry = isShared && results[i] ? firstExpiry(results[i].snapshot) : Infinity;
      if (key !== null && expiry !== Infinity) grant.expiries.set(key, expiry);
    }
    // `source.revision` is that of the next write.
    const revision = (source.revision - 1) as Revision;
    const areAllMissing = results.every((result) => result?.snapshot.type === MISSING);
    const unusedSince = areAllMissing ? this.#unusedSince(items.filter(hasKey)) : undefined;
    return effects({
      logTime: source.now,
      grant: { token: grant.token, revision, results, unusedSince },
    });
  }

  /** Logs the chunks that are not logged yet, and renews the grant. Answers null if that is lost. */
  stage({ id, leaseMs, items }: OperationOf<'stage'>): Effects<'stage'> {
    const { now } = this.#source;
    const grant = this.#heldGrant(id, items);
    // A chunk locks its keys exclusively, and locks are never upgraded.
    if (grant === undefined || grant.sharedKeys.length > 0) return this.#refuse(id, null);
    const expiresAt = (now + leaseMs) as EpochMs;
    grant.expiresAt = expiresAt;
    const common = { id, state: 'chunk', sharedKeys: NONE, ranges: NONE, expiresAt } as const;
    const changes = items
      .filter(({ sequence }) => this.#locks.findChunk(id, sequence) === undefined)
      .map(({ token: _, ...item }) => ({ kind: 'chunk', chunk: { ...common, ...item } }) as const);
    for (const { chunk } of changes) assertMayStage(this.#locks, grant, chunk.keys);
    return effects({ logTime: now }, changes);
  }

  /**
   * Replaces the grant with an intent, which is this shard's vote to commit. For a read, whose
   * `participants` are null, only confirms the grant.
   *
   * @param checkReply - Returns null if the request is not a duplicate, and its reply can be
   *   stored.
   */
  prepare(
    operation: OperationOf<'prepare'>,
    checkReply: (reply: IntentReply) => Refusal | null,
  ): Effects<'prepare'> | Blocked {
    const { id, leaseMs, participants, items } = operation;
    const { now } = this.#source;
    const buckets = items.map(({ bucket }) => bucket);
    if (this.#attemptState(id, buckets) !== 'missing') return effects({ outcome: 'prepared' });
    const grant = this.#heldGrant(id, items);
    if (grant === undefined) return this.#refuse(id, { outcome: 'conflict' });
    const keys: KeyId[] = [];
    const sharedKeys: KeyId[] = [];
    const writes = [];
    const replies: IntentReply[] = [];
    for (const item of items) {
      if (!grant.isLong) {
        const own = grant.unprepared.get(item.bucket) as LockedKeys;
        for (const key of own.keys) keys.push(key);
        for (const key of own.sharedKeys) sharedKeys.push(key);
      }
      for (const write of item.writes) writes.push(write);
      for (const reply of item.replies) replies.push(reply);
    }
    for (const reply of groupReplyFirst(replies)) {
      const refusal = checkReply(reply);
      if (refusal !== null) return this.#refuse(id, refusal);
    }
    if (items.some(({ validUntil }) => validUntil <= now))
      return this.#refuse(id, { outcome: 'key-expired' });
    const expiryConflict = this.#findExpiryConflict(grant);
    // Only a read can wait here. Two writes might each wait for the other's intent.
    if (participants === null) return expiryConflict ?? effects({ outcome: 'prepared' });
    const writesSharedKey = writes.some(({ mutation }) =>
      this.#locks.isSharing(grant, toKeyId(mutation.ref)),
    );
    if (writesSharedKey || expiryConflict !== null)
      return this.#refuse(id, { outcome: 'needs-exclusive' });
    assertMayPrepare(this.#locks, grant, { keys, sharedKeys }, operation);
    if (grant.isLong || grant.ranges.length > 0) this.#timestamps.recordAll();
    for (const id of [...keys, ...sharedKeys]) this.#timestamps.record(keyIdName(id));
    for (const bucket of buckets) grant.unprepared.delete(bucket);
    if (grant.unprepared.size === 0) this.#locks.revoke(id);
    const intent: Intent = {
      id,
      state: 'prepared',
      buckets,
      participants,
      expiresAt: (now + leaseMs) as EpochMs,
      keys,
      ranges: grant.ranges.length === 0 ? NONE : [...grant.ranges],
      writes,
      replies,
      sharedKeys,
      ...operation.databaseEffects,
    };
    return effects({ outcome: 'prepared' }, [{ kind: 'intent', intent }]);
  }

  /**
   * Commits or aborts the attempt in these buckets. While it has chunks, a call ends only some of
   * them, and the coordinator repeats the operation until the answer is null.
   */
  resolve({ id, isCommit, items }: OperationOf<'resolve'>): Effects<'resolve'> {
    this.#locks.revoke(id);
    this.#locks.recentlyResolved.set(id, true);
    const buckets = items.map(({ bucket }) => bucket);
    // A commit marker outranks an abort. After `rkv recover` has lost an intent, recovery can decide to
    // abort without hearing from this shard, which would leave a collection half written.
    if (!isCommit && this.#attemptState(id, buckets) === 'committed') return effects(null);
    const { resolved: intents } = selectResolved(this.#locks.intents.get(id) ?? NONE, buckets);
    const chunks = this.#nextChunks(id, buckets);
    if (!isCommit) {
      // The intents end with the first chunks, so that a later commit cannot apply only the rest.
      const changes: LockChange[] = intents.length > 0 ? [{ kind: 'abort', id, buckets }] : [];
      for (const { sequence } of chunks) changes.push({ kind: 'end-chunk', id, sequence });
      return effects(chunks.length > 0 ? { endedChunks: chunks.length } : null, changes);
    }
    const flushes = this.#pendingFlushes(id, intents);
    if (chunks.length > 0) return { ...this.#resolveChunks(chunks, intents), flushes };
    if (intents.length === 0) return effects(null);
    const byRevision = new Map<Revision, Mutation[]>();
    const replies: IntentReply[] = [];
    for (const intent of intents) {
      for (const { revision, mutation } of writesOf(intent))
        byRevision.get(revision)?.push(mutation) ?? byRevision.set(revision, [mutation]);
      replies.push(...intent.replies);
    }
    const writes = Array.from(byRevision, ([revision, mutations]) => ({ revision, mutations }));
    writes.sort((a, b) => a.revision - b.revision);
    const changes: LockChange[] = [{ kind: 'commit', id, buckets }];
    return { kind: 'effects', result: null, changes, flushes, writes, replies };
  }

  /** Tells recovery whether the attempt has prepared here. If it has not, it never will. */
  inquire({ id, items }: OperationOf<'inquire'>): Effects<'inquire'> {
    const buckets = items.map(({ bucket }) => bucket);
    const state = this.#attemptState(id, buckets);
    return state === 'missing' ? this.#refuse(id, state) : effects(state);
  }

  /** Deletes the commit markers of attempts that every participant has resolved. */
  forget({ items }: OperationOf<'forget'>): Effects<'forget'> {
    const known = items.filter(({ id }) => this.#locks.intents.has(id));
    const changes = known.map(({ id }): LockChange => ({ kind: 'forget', id }));
    return effects(null, changes);
  }

  /**
   * Looks for an expired key that the grant shares with another attempt's intent. An expiry acts like
   * a write that takes no lock, so sharing that key would allow this race:
   *
   * 1. Attempt A sees the key alive and prepares here. In another shard it still has only a grant.
   * 2. Attempt B sees the key expired, which orders it after A, and replies.
   * 3. B's client reads past A's grant in the other shard, and misses A's write.
   *
   * A check at B's lock would be too early, since B's time can still advance past the expiry.
   */
  #findExpiryConflict(grant: Grant): Blocked | null {
    const { now } = this.#source;
    const expired = this.#locks.sharedIntentKeys(grant.ranges).filter((key) => {
      const meta = this.#source.meta(fromKeyId(keyIdBucket(key), key));
      return meta !== null && firstExpiry(meta) <= now;
    });
    for (const [key, expiry] of grant.expiries) if (expiry <= now) expired.push(key);
    for (const key of expired) {
      const lock = this.#locks.findSharedIntent(key, grant.id);
      if (lock !== undefined) return { kind: 'blocked', lock, wants: { ...NO_LOCKS, keys: [key] } };
    }
    return null;
  }

  #unusedSince(items: readonly ReadItem[]): EpochMs {
    let since = 0;
    for (const { key } of items)
      since = Math.max(since, this.#timestamps.unusedSince(keyIdName(key)));
    return since as EpochMs;
  }

  /** Decides the mode of each key. Locking exclusively instead of in shared mode is always safe. */
  #withModes({ mode, items }: OperationOf<'lock'>, held: Grant | undefined): LockedItem[] {
    const isShared = (item: ReadItem): boolean => {
      if (mode === 'shared') return true;
      // A key keeps its mode. New keys are exclusive: holders skip the queue, so overlapping ones
      // could otherwise starve a writer.
      if (held !== undefined) return this.#locks.isSharing(held, item.key);
      // An exclusive request waits for a range lock. Expired keys in the range cannot be purged, so a
      // stream of shared intents on them would keep the range's holder from preparing.
      return item.isShared === true && this.#locks.findRange(item.key) === undefined;
    };
    return items.map((item) =>
      hasKey(item)
        ? { bucket: item.bucket, key: item.key, isShared: isShared(item) }
        : { bucket: item.bucket, key: null, isShared: false },
    );
  }

  /**
   * Whether a request for locks that are free must let an earlier waiter go first.
   *
   * @see docs/internals/transactions.md, "Fairness"
   */
  #mustYield(
    { id, isLong, waits, waitingSince = this.#source.now }: OperationOf<'lock'>,
    wants: LockScope,
    queued: readonly QueuedWaiter[],
  ): boolean {
    const locks = this.#locks;
    const held = locks.grants.get(id);
    if (!isLong) {
      // A holder skips the queue, because the waiters may be waiting for it. The waiters for long
      // commands are skipped too, so that a long command delays only its own keys.
      if (held !== undefined) return false;
      return delaysAny(wants, queued, ({ lock }) => lock === null || !locks.isLong(lock));
    }
    // Without `waits`, a long command only renews or reads what it holds.
    if (!waits) return false;
    const all = [...queued, ...locks.reservations.current(this.#source.now)];
    const older = all.filter(({ since }) => since < waitingSince);
    return delaysAny(wants, older, (each) => !held || !locks.isBlocking(held, each.wants));
  }

  /** Returns the grant if it is the one under which all the items were read, and none is prepared. */
  #heldGrant(id: string, items: readonly { bucket: number; token: string }[]): Grant | undefined {
    const grant = this.#locks.grants.get(id);
    const isHeld = items.every(
      ({ bucket, token }) => token === grant?.token && grant.unprepared.has(bucket),
    );
    return isHeld ? grant : undefined;
  }

  /** One operation's worth of an attempt's first chunks in these buckets. */
  #nextChunks(id: string, buckets: readonly number[]): ChunkLock[] {
    const next: ChunkLock[] = [];
    let weight = 0;
    for (const chunk of this.#locks.chunks.get(id) ?? NONE) {
      if (!buckets.includes(chunk.bucket)) continue;
      weight += chunk.weight;
      if (weight > FULL_CHUNK_WEIGHT && next.length > 0) break;
      next.push(chunk);
    }
    return next;
  }

  /**
   * Applies the chunks whose buckets have one of the intents, and drops the others. The first such
   * operation leaves commit markers, so that even `rkv recover` cannot abort a half-applied collection.
   */
  #resolveChunks(chunks: readonly ChunkLock[], intents: readonly Intent[]): Effects<'resolve'> {
    const { id } = chunks[0] as ChunkLock;
    const marked = this.#markedBuckets(id);
    const changes: LockChange[] = intents
      .filter(({ buckets }) => buckets.some((bucket) => !marked.has(bucket)))
      .map((intent) => ({ kind: 'intent', intent: toMarker(intent) }));
    const writes: RequestWrites[] = [];
    const logsDataOnce = this.#source.clusterVersion >= CHUNK_DATA_CLUSTER_VERSION;
    for (const chunk of chunks) {
      changes.push({ kind: 'end-chunk', id, sequence: chunk.sequence });
      const own = intents.some(({ buckets }) => buckets.includes(chunk.bucket))
        ? this.#source.stagedWrites(chunk)
        : NONE;
      if (own[0] === undefined) continue;
      writes.push({
        revision: own[0].revision,
        mutations: own.map(({ mutation }) => mutation),
        chunk: logsDataOnce ? chunk : undefined,
      });
    }
    return { kind: 'effects', result: { endedChunks: chunks.length }, changes, writes };
  }

  /** The buckets in which the attempt has a commit marker. */
  #markedBuckets(id: string): Set<number> {
    const intents = this.#locks.intents.get(id);
    return new Set(intents?.flatMap((each) => (each.state === 'committed' ? each.buckets : NONE)));
  }

  /**
   * Returns the flushes of the intents that a commit resolves. A bucket with a marker has had its flush,
   * in the first resolve of a long command. Repeating it would drop the chunks that were applied since.
   */
  #pendingFlushes(id: string, intents: readonly Intent[]): readonly CommittedFlush[] {
    const { flushes, watermark } = intents[0] ?? {};
    if (flushes === undefined) return NONE;
    const marked = this.#markedBuckets(id);
    const buckets = intents.flatMap((each) => each.buckets).filter((each) => !marked.has(each));
    if (buckets.length === 0) return NONE;
    const ranges = toBucketRanges(buckets);
    return flushes.map((database) => ({
      id: `${id} ${database}`,
      watermark: must(watermark, 'the watermark of a flush'),
      clears: ranges.map((range) => ({ ...range, database })),
    }));
  }

  /** Each bucket is judged separately, since a merge can unite prepared and unprepared ones. */
  #attemptState(id: string, buckets: readonly number[]): OperationResults['inquire'] {
    const intents = this.#locks.intents.get(id);
    if (intents === undefined) return 'missing';
    if (intents.some(({ state }) => state === 'committed')) return 'committed';
    const prepared = new Set(intents.flatMap((intent) => intent.buckets));
    return buckets.every((bucket) => prepared.has(bucket)) ? 'prepared' : 'missing';
  }

  /** Revoking the grant makes the answer final: no delayed prepare can succeed afterward. */
  #refuse<const Result>(id: string, result: Result) {
    this.#locks.revoke(id);
    return effects(result);
  }
}
