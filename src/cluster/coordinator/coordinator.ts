/**
 * Runs a command whose keys span shards, using two-phase locking: lock and read the keys, run the
 * handler here, then commit all writes with one log entry in the primary bucket. The coordinator
 * keeps no durable state, and retries conflicts until the request's deadline.
 *
 * @see docs/internals/transactions.md
 */

import { sleep } from '../../common/clock.js';
import { ERRORS, RkvError, toRkvError } from '../../common/errors.js';
import type { EpochMs, MonoMs } from '../../common/ids.js';
import { MAX_BATCH_BYTES } from '../../common/limits.js';
import { type Result, replyBytes, toRecorded } from '../../common/reply.js';
import { LINEARIZABLE } from '../../common/request.js';
import { forEachInSteps, runSliced, type Steps } from '../../common/steps.js';
import { editBytes } from '../../kv/entry/write-batch.js';
import { requestSeed } from '../../kv/evaluation/shard-source.js';
import {
  type KeyId,
  type LockOwner,
  type ResolveItem,
  toKeyId,
} from '../../kv/locks/lock-table.js';
import { encodeMutations } from '../../kv/locks/mutation-codec.js';
import { namedKeys, toKeyRef } from '../../kv/request.js';
import { OVER_BUDGET } from '../../kv/txn/errors.js';
import type { Mutation } from '../../kv/txn/source.js';
import type { Handover } from '../router/shard-request.js';
import type { Routed } from '../router/types.js';
import { isGroupable, OpenGroups } from './group-commit.js';
import { KeyQueue } from './key-queue.js';
import { CONFLICT, MAX_KEYS, ReadPhase, type ReadPhaseDeps } from './read-phase.js';
import { Footprint, type HandlerResult } from './remote-source.js';
import type { Resolver } from './resolver.js';

/** An attempt must commit within its lease. A crashed coordinator blocks its keys for this long. */
const LEASE_MS = 2_000;
/** For large requests, and after a lease has run out. */
const LONG_LEASE_MS = 4_000;
const LARGE_REQUEST_BYTES = 128 * 1024;
/** From the third attempt on, the delay before a retry grows by this much each time. */
const BACKOFF_STEP_MS = 2;
/** Entering the key queue cannot be time-sliced. Locks alone order the keys beyond this many. */
const MAX_QUEUED_KEYS = 8192;

/** The state of a request across its attempts. */
interface CoordinatedRequest extends Routed {
  readonly isReadOnly: boolean;
  readonly footprint: Footprint;
  readonly seed: number;
  leaseMs: number;
  /** The next lease starts no earlier than this, in case the local clock is behind a shard's. */
  latestLogTime: number;
  isContended: boolean;
}

export class Coordinator {
  readonly #deps: ReadPhaseDeps;
  readonly #resolver: Resolver;
  readonly #queue = new KeyQueue();
  readonly #groups = new OpenGroups();
  #idPrefix: string | null = null;
  #sequence = 0;

  constructor(deps: ReadPhaseDeps, resolver: Resolver) {
    this.#deps = deps;
    this.#resolver = resolver;
  }

  /** Takes over a request from its single-shard tries, which `parent` describes. Never rejects. */
  async execute(request: Routed, parent: Handover): Promise<Result | RkvError> {
    const isReadOnly = !request.work.isWrite;
    try {
      const begun = this.#begin(
        { ...request, requestId: isReadOnly ? null : parent.requestId },
        isReadOnly,
      );
      const txn = begun instanceof Promise ? await begun : begun;
      if (isReadOnly) return await this.#read(txn);
      const result = await this.#enqueue(txn);
      this.#deps.routing.metrics.commits.crossShard++;
      return result;
    } catch (thrown) {
      const error = toRkvError(thrown);
      if (isReadOnly) return error.kind === 'unknown' ? timedOut() : error;
      return parent.mayBeApplied
        ? new RkvError('OUTCOME_UNKNOWN', ERRORS.OUTCOME_UNKNOWN.help, { cause: error })
        : error;
    } finally {
      parent.end();
    }
  }

  #begin(request: Routed, isReadOnly: boolean): CoordinatedRequest | Promise<CoordinatedRequest> {
    const steps = this.#beginInSteps(request, isReadOnly);
    return runSliced(this.#deps.scheduler, request.work.argumentCount, steps);
  }

  *#beginInSteps(request: Routed, isReadOnly: boolean): Steps<CoordinatedRequest> {
    const footprint = new Footprint();
    yield* forEachInSteps(namedKeys(request.work), (key) => {
      const ref = toKeyRef(key);
      // The attempt rejects a larger footprint.
      return footprint.keys.set(toKeyId(ref), ref.bucket).size <= MAX_KEYS;
    });
    return {
      ...request,
      isReadOnly,
      footprint,
      seed: requestSeed(this.#deps.routing.clusterNow(), this.#sequence++),
      leaseMs: request.work.bytes < LARGE_REQUEST_BYTES ? LEASE_MS : LONG_LEASE_MS,
      latestLogTime: 0,
      isContended: false,
    };
  }

  /** Tries without locks first, which writes nothing to any log. */
  async #read(txn: CoordinatedRequest): Promise<Result> {
    const attempt = new ReadPhase(this.#deps, { ...txn, locking: null });
    try {
      const { result } = await attempt.run();
      // WATCH needs no snapshot, since EXEC checks each key. Stale replicas cannot provide one.
      const isWatch = txn.work.kind === 'command' && txn.work.name === 'rkv.revision';
      const needsSnapshot = !isWatch && txn.read.kind !== 'stale';
      if (needsSnapshot) await attempt.validate([...attempt.source.keys.values()]);
      return result;
    } catch (thrown) {
      if (thrown === OVER_BUDGET) return { reply: OVER_BUDGET.reply };
      if (thrown !== CONFLICT) throw thrown;
      this.#deps.routing.metrics.conflicts++;
      txn.isContended = true;
      // Readers share their locks, so queueing only pays off if it lets them join a group.
      return isGroupable(txn) ? this.#enqueue(txn) : this.#retryWithLocks(txn);
    }
  }

  async #enqueue(txn: CoordinatedRequest): Promise<Result> {
    const keys: KeyId[] = [];
    for (const id of txn.footprint.keys.keys()) if (keys.push(id) === MAX_QUEUED_KEYS) break;
    const joined = this.#groups.join(txn, keys);
    const groupResult = joined === null ? undefined : await joined;
    if (groupResult !== undefined) return groupResult;
    const { ready, leave } = this.#queue.enter(keys);
    try {
      const result = ready === null ? undefined : await this.#waitAndRunGroup(txn, keys, ready);
      return result ?? (await this.#retryWithLocks(txn));
    } finally {
      leave(txn.isContended);
    }
  }

  /** Other requests may join while this one waits. Returns undefined if it has yet to run. */
  async #waitAndRunGroup(
    txn: CoordinatedRequest,
    keys: readonly KeyId[],
    ready: Promise<boolean>,
  ): Promise<Result | undefined> {
    const { routing } = this.#deps;
    const group = this.#groups.open(txn, keys);
    txn.isContended = await new Promise<boolean>((resolve) => {
      const timer = routing.clock.after(txn.deadline - routing.clock.monotonic(), () =>
        resolve(true),
      );
      void ready.then(resolve).then(() => timer.cancel());
    });
    if (group === null) return undefined;
    this.#groups.close(group);
    return group.run(async (work) => {
      const combined = await this.#begin(
        { ...txn, work },
        !work.members.some((each) => each.isWrite),
      );
      combined.isContended = txn.isContended;
      const result = await this.#retryWithLocks(combined);
      txn.isContended = combined.isContended;
      return result;
    });
  }

  async #retryWithLocks(txn: CoordinatedRequest): Promise<Result> {
    const { routing } = this.#deps;
    let lastError: RkvError | null = null;
    for (let retries = 0; routing.clock.monotonic() < txn.deadline; retries++) {
      const leaseEnd = routing.clock.monotonic() + txn.leaseMs;
      try {
        return await this.#attemptWithLocks(txn, Math.min(leaseEnd, txn.deadline) as MonoMs);
      } catch (thrown) {
        const hasLeaseExpired = routing.clock.monotonic() >= leaseEnd;
        if (thrown === CONFLICT) routing.metrics.conflicts++;
        else if (hasLeaseExpired && thrown instanceof RkvError && thrown.retryable)
          lastError = thrown;
        else throw thrown;
        if (hasLeaseExpired) txn.leaseMs = LONG_LEASE_MS;
        txn.isContended = true;
      }
      if (retries > 0) await sleep(routing.clock, retries * BACKOFF_STEP_MS);
    }
    throw lastError ?? timedOut();
  }

  async #attemptWithLocks(txn: CoordinatedRequest, deadline: MonoMs): Promise<Result> {
    const { routing } = this.#deps;
    const { work, isReadOnly } = txn;
    this.#idPrefix ??= routing.newSession();
    const owner: LockOwner = {
      id: this.#idPrefix + (this.#sequence++).toString(36),
      primaryBucket: work.primaryBucket,
      expiresAt: (Math.max(routing.clusterNow(), txn.latestLogTime) + txn.leaseMs) as EpochMs,
    };
    const locking = { owner, isShared: isReadOnly, waitsForLocks: txn.isContended };
    const attempt = new ReadPhase(this.#deps, { ...txn, read: LINEARIZABLE, deadline, locking });
    const { source } = attempt;
    let ran: HandlerResult;
    try {
      ran = await attempt.run();
      // Shared locks do not stop other readers from seeing a key expire.
      if (isReadOnly)
        await attempt.validate(
          [...source.keys.values()].filter((key) =>
            key.mayExpireBetween(source.now, Number.MAX_SAFE_INTEGER),
          ),
        );
      else if (commitBytes(ran) > MAX_BATCH_BYTES) throw OVER_BUDGET;
    } catch (thrown) {
      if (thrown !== OVER_BUDGET) {
        void this.#resolver.release(owner, attempt.lockedBuckets);
        throw thrown;
      }
      // An error is committed too, because an earlier try of the request may have succeeded.
      ran = { result: { reply: OVER_BUDGET.reply }, mutations: [] };
    } finally {
      txn.latestLogTime = attempt.latestLogTime;
    }
    if (!isReadOnly) return this.#commit(txn, owner, attempt, ran);
    // Committing proves that no lock was released early.
    await this.#commit(txn, owner, attempt, { result: { reply: null }, mutations: [] });
    return ran.result;
  }

  /** If the primary's answer is lost, the locks stay until recovery learns the outcome. */
  async #commit(
    txn: CoordinatedRequest,
    owner: LockOwner,
    { source, lockedBuckets }: ReadPhase,
    { result, mutations }: HandlerResult,
  ): Promise<Result> {
    const { revision } = source;
    const items = resolveItems(lockedBuckets, mutations);
    const commit = { kind: 'commit', owner, revision, result, items } as const;
    const response = await this.#deps.operations.commit(commit, txn).catch((thrown) => {
      const { code, kind } = toRkvError(thrown);
      // No try was applied. Keeping the locks would add a lease-long stall to the overload.
      if (code === 'OVERLOADED') void this.#resolver.release(owner, lockedBuckets);
      // Without writes, it makes no difference whether the commit was applied.
      throw mutations.length === 0 && kind === 'unknown' ? timedOut() : thrown;
    });
    if (response.outcome === 'committed') {
      const unresolved = items.filter(({ bucket }) => response.unresolvedBuckets.includes(bucket));
      void this.#resolver.complete({ owner, revision, items: unresolved });
      return result;
    }
    void this.#resolver.release(owner, lockedBuckets);
    if (response.outcome === 'expired') throw CONFLICT;
    return response.result;
  }
}

const timedOut = (): RkvError =>
  new RkvError('TIMEOUT', 'the transaction did not finish before its deadline');

function resolveItems(buckets: ReadonlySet<number>, mutations: readonly Mutation[]): ResolveItem[] {
  const byBucket = new Map(Array.from(buckets, (bucket) => [bucket, [] as Mutation[]]));
  for (const mutation of mutations)
    (byBucket.get(mutation.ref.bucket) as Mutation[]).push(mutation);
  return Array.from(byBucket, ([bucket, own]) => ({
    bucket,
    mutations: own.length === 0 ? null : encodeMutations(own),
  }));
}

/** Covers the release of a lock in every bucket. */
const COMMIT_OVERHEAD_BYTES = 16 * 1024;
const KEY_OVERHEAD_BYTES = 24;
const TREE_OVERHEAD_BYTES = 64;
/** A commit record encodes an edit less compactly than a write batch does. */
const EDIT_OVERHEAD_BYTES = 12;

/** Bounds the commit's log entry and those that follow it, which no shard may reject. */
function commitBytes({ result, mutations }: HandlerResult): number {
  let bytes = COMMIT_OVERHEAD_BYTES + replyBytes(toRecorded(result));
  for (const mutation of mutations) {
    bytes += KEY_OVERHEAD_BYTES + mutation.ref.key.length;
    if (mutation.kind === 'string') bytes += mutation.value.length;
    if (mutation.kind !== 'tree') continue;
    const { header, base, edits } = mutation;
    bytes += TREE_OVERHEAD_BYTES + header.length + (base?.key.length ?? 0);
    bytes += editBytes(edits) + EDIT_OVERHEAD_BYTES * edits.length;
  }
  return bytes;
}
