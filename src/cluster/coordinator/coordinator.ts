/**
 * Runs a request whose keys span shards: locks and reads the keys, runs the handler here, and then
 * prepares all shards in parallel, which commits it. The coordinator keeps no durable state, and
 * retries conflicts until the request's deadline.
 *
 * @see docs/internals/transactions.md
 */

import { must } from '../../common/assert.js';
import { sleep, yieldToEventLoop } from '../../common/clock.js';
import { ERRORS, RkvError, toRkvError } from '../../common/errors.js';
import type { MonoMs, Revision } from '../../common/ids.js';
import { MAX_BATCH_BYTES } from '../../common/limits.js';
import { isArrayReply, type Result, replyBytes, toRecorded } from '../../common/reply.js';
import { LINEARIZABLE, type RequestId } from '../../common/request.js';
import { forEachInSteps, runSliced, type Steps } from '../../common/steps.js';
import type { Refusal } from '../../kv/evaluation/participant.js';
import { requestSeed } from '../../kv/evaluation/shard-source.js';
import { type IntentReply, type IntentWrite, type KeyId, toKeyId } from '../../kv/locks/intent.js';
import type { PrepareItem } from '../../kv/operation.js';
import { namedKeys, toKeyRef } from '../../kv/request.js';
import { OVER_BUDGET } from '../../kv/txn/budget.js';
import { REPLY_TOO_LARGE } from '../../kv/txn/errors.js';
import { type Execution, splitResults } from '../../kv/txn/execute.js';
import { mutationBytes } from '../../kv/txn/source.js';
import { BYTES_PER_KEY } from '../router/operation-client.js';
import type { Handover } from '../router/shard-request.js';
import type { Routed } from '../router/types.js';
import { isGroupable, type MemberId, OpenGroups } from './group-commit.js';
import { KeyQueue } from './key-queue.js';
import { CONFLICT, MAX_KEYS, ReadPhase, type ReadPhaseDeps } from './read-phase.js';
import { Footprint, type RemoteSource } from './remote-source.js';
import type { Resolver } from './resolver.js';

/** An attempt must prepare within its lease. A crashed coordinator blocks its keys for this long. */
const LEASE_MS = 2_000;
/** For large requests, and after a lease has run out. */
const LONG_LEASE_MS = 4_000;
const LARGE_REQUEST_BYTES = 128 * 1024;
/** From the third attempt on, the delay before a retry grows by this much each time. */
const BACKOFF_STEP_MS = 2;
/** Entering the key queue cannot be time-sliced. Locks alone order the keys beyond this many. */
const MAX_QUEUED_KEYS = 8192;

/** With fewer transactions in flight, a request that need not wait starts at once. */
const MIN_RUNNING_TO_COMBINE = 2;
/** A request that has used more of its time than this does not prepare, and times out unapplied. */
const MAX_TIME_BEFORE_PREPARE = 0.85;
/** Covers the lists of buckets in an intent. */
const INTENT_OVERHEAD_BYTES = 4 * 1024;

/** The state of a request across its attempts. */
interface CoordinatedRequest extends Routed {
  readonly footprint: Footprint;
  readonly seed: number;
  /** Preparing later would probably end with an unknown outcome. */
  readonly prepareBy: number;
  /** Null unless it combines queued requests. Lists those that have IDs of their own. */
  readonly memberIds: readonly MemberId[] | null;
  /** Set if the request came without an ID. */
  nodeId: { readonly requestId: RequestId; end(): void } | null;
  leaseMs: number;
  isContended: boolean;
  /** Set once a key has expired under a grant. */
  stagesLocks: boolean;
  /** Whether an earlier attempt may have committed. */
  mayBeApplied: boolean;
}

export class Coordinator {
  readonly #deps: ReadPhaseDeps;
  readonly #resolver: Resolver;
  readonly #queue = new KeyQueue();
  readonly #groups = new OpenGroups();
  #idPrefix: string | null = null;
  #sequence = 0;
  #running = 0;

  constructor(deps: ReadPhaseDeps, resolver: Resolver) {
    this.#deps = deps;
    this.#resolver = resolver;
  }

  /** Takes over a request from its single-shard tries, which `parent` describes. Never rejects. */
  async execute(request: Routed, parent: Handover): Promise<Result | RkvError> {
    const isReadOnly = !request.work.isWrite;
    try {
      const begun = this.#begin({ ...request, requestId: isReadOnly ? null : parent.requestId });
      const txn = begun instanceof Promise ? await begun : begun;
      if (isReadOnly) return await this.#read(txn);
      const result = await this.#enqueue(txn);
      this.#deps.routing.metrics.commits.crossShard++;
      return result;
    } catch (thrown) {
      const error = toRkvError(thrown);
      if (isReadOnly) return error.kind === 'unknown' ? timedOut() : error;
      return parent.mayBeApplied ? outcomeUnknown(error) : error;
    } finally {
      parent.end();
    }
  }

  #begin(
    request: Routed,
    memberIds: readonly MemberId[] | null = null,
  ): CoordinatedRequest | Promise<CoordinatedRequest> {
    const steps = this.#beginInSteps(request, memberIds);
    return runSliced(this.#deps.scheduler, request.work.argumentCount, steps);
  }

  *#beginInSteps(
    request: Routed,
    memberIds: readonly MemberId[] | null,
  ): Steps<CoordinatedRequest> {
    const { work, requestId, read, deadline, user } = request;
    const now = this.#deps.routing.clock.monotonic();
    const footprint = new Footprint();
    yield* forEachInSteps(namedKeys(work), (key) => {
      const ref = toKeyRef(key);
      // The attempt rejects a larger footprint.
      return footprint.keys.set(toKeyId(ref), ref.bucket).size <= MAX_KEYS;
    });
    return {
      work,
      requestId,
      read,
      deadline,
      user,
      footprint,
      seed: requestSeed(this.#deps.routing.clusterNow(), this.#sequence++),
      prepareBy: now + (deadline - now) * MAX_TIME_BEFORE_PREPARE,
      memberIds,
      nodeId: null,
      leaseMs: work.bytes < LARGE_REQUEST_BYTES || memberIds !== null ? LEASE_MS : LONG_LEASE_MS,
      isContended: false,
      stagesLocks: false,
      mayBeApplied: false,
    };
  }

  /** Tries without locks first, which writes nothing to any log. */
  async #read(txn: CoordinatedRequest): Promise<Result> {
    const { work, seed, footprint, read, deadline } = txn;
    // WATCH needs no snapshot, since EXEC checks each key. Stale replicas cannot provide one.
    const isWatch = work.kind === 'command' && work.name === 'rkv.revision';
    const needsSnapshot = !isWatch && read.kind !== 'stale';
    for (const readsLocally of needsSnapshot ? [true, false] : [false]) {
      const options = { work, seed, footprint, read, deadline, locking: null, readsLocally };
      const attempt = new ReadPhase(this.#deps, options);
      try {
        const { result } = await attempt.run();
        if (needsSnapshot) await attempt.validate([...attempt.source.keys.values()]);
        return result;
      } catch (thrown) {
        if (thrown === OVER_BUDGET && !readsLocally) return { reply: REPLY_TOO_LARGE.reply };
        if (thrown !== CONFLICT && thrown !== OVER_BUDGET) throw thrown;
      }
      if (footprint.queries.size > 0) break;
    }
    this.#deps.routing.metrics.conflicts++;
    txn.isContended = true;
    // Readers share their locks, so queueing only pays off if it lets them join a group.
    return isGroupable(txn) ? this.#enqueue(txn) : this.#retryWithLocks(txn);
  }

  async #enqueue(txn: CoordinatedRequest): Promise<Result> {
    const keys: KeyId[] = [];
    for (const id of txn.footprint.keys.keys()) if (keys.push(id) === MAX_QUEUED_KEYS) break;
    // Under load, requests for the same shards also share a commit. None then depends on more shards.
    const isBusy = this.#running >= MIN_RUNNING_TO_COMBINE;
    const groupKeys = isBusy ? [...keys, this.#shardsKey(txn)] : keys;
    for (let joined = this.#groups.join(txn, groupKeys); joined !== null; ) {
      const outcome = await joined;
      if (typeof outcome === 'object') return outcome;
      joined = outcome === 'not-reached' ? this.#groups.join(txn, groupKeys) : null;
    }
    const { ready, leave } = this.#queue.enter(keys);
    try {
      let result: Result | undefined;
      if (ready !== null) result = await this.#waitAndRunGroup(txn, keys, ready);
      else if (isBusy)
        result = await this.#waitAndRunGroup(
          txn,
          groupKeys,
          yieldToEventLoop(this.#deps.routing.clock),
        );
      return result ?? (await this.#retryWithLocks(txn));
    } finally {
      leave();
    }
  }

  /** Names the set of shards that a request declares. No `KeyId` starts with this character. */
  #shardsKey({ footprint }: CoordinatedRequest): string {
    const shards = new Set<number>();
    for (const bucket of footprint.keys.values())
      shards.add(this.#deps.routing.route(bucket)?.group ?? 0);
    return `\u0100${[...shards].sort().join()}`;
  }

  /** Other requests may join while this one waits. Returns undefined if it has yet to run. */
  async #waitAndRunGroup(
    txn: CoordinatedRequest,
    keys: readonly KeyId[],
    ready: Promise<unknown>,
  ): Promise<Result | undefined> {
    const { routing } = this.#deps;
    const group = this.#groups.open(txn, keys);
    await new Promise<unknown>((resolve) => {
      const timer = routing.clock.after(txn.deadline - routing.clock.monotonic(), () => resolve(0));
      void ready.then(resolve).then(() => timer.cancel());
    });
    if (group === null) return undefined;
    this.#groups.close(group);
    const outcome = await group.run(async (work, memberIds) => {
      const combined = await this.#begin({ ...txn, work, requestId: null }, memberIds);
      return this.#retryWithLocks({ ...combined, prepareBy: txn.prepareBy });
    });
    return typeof outcome === 'object' ? outcome : undefined;
  }

  async #retryWithLocks(txn: CoordinatedRequest): Promise<Result> {
    const { routing } = this.#deps;
    let lastError: RkvError | null = null;
    this.#running++;
    try {
      for (let retries = 0; routing.clock.monotonic() < txn.prepareBy; retries++) {
        const leaseEnd = routing.clock.monotonic() + txn.leaseMs;
        try {
          return await this.#attemptWithLocks(txn, Math.min(leaseEnd, txn.prepareBy) as MonoMs);
        } catch (thrown) {
          const hasLeaseExpired = routing.clock.monotonic() >= leaseEnd;
          if (thrown === CONFLICT) routing.metrics.conflicts++;
          else if (hasLeaseExpired && thrown instanceof RkvError && thrown.retryable)
            lastError = thrown;
          else throw thrown;
          // One member may be waiting for an abandoned intent. The others can succeed without it.
          if (hasLeaseExpired && txn.memberIds !== null && !txn.mayBeApplied) break;
          if (hasLeaseExpired) txn.leaseMs = LONG_LEASE_MS;
          txn.isContended = true;
        }
        if (retries > 0) await sleep(routing.clock, retries * BACKOFF_STEP_MS);
      }
      throw lastError ?? timedOut();
    } catch (thrown) {
      throw txn.mayBeApplied ? outcomeUnknown(toRkvError(thrown)) : thrown;
    } finally {
      this.#running--;
      txn.nodeId?.end();
    }
  }

  async #attemptWithLocks(txn: CoordinatedRequest, deadline: MonoMs): Promise<Result> {
    const { work, seed, footprint, leaseMs, isContended } = txn;
    this.#idPrefix ??= this.#deps.routing.newSession();
    const id = this.#idPrefix + (this.#sequence++).toString(36);
    const plainMode = work.isWrite ? 'exclusive' : 'shared';
    const mode = txn.stagesLocks ? 'staged' : plainMode;
    const locking = { id, leaseMs, mode, waits: isContended } as const;
    const options = { work, seed, footprint, read: LINEARIZABLE, deadline, locking };
    const attempt = new ReadPhase(this.#deps, options);
    let execution: Execution;
    try {
      execution = await attempt.run();
      if (work.isWrite && attempt.lockedBytes + outputBytes(txn, execution) > MAX_BATCH_BYTES)
        throw OVER_BUDGET;
    } catch (thrown) {
      void this.#resolver.abort(id, attempt.lockedBuckets);
      if (thrown !== OVER_BUDGET) throw thrown;
      return this.#commitError(txn, deadline);
    }
    return this.#prepare(txn, id, attempt.source, execution);
  }

  /** An error is committed too, because another try of the request may succeed, or already has. */
  async #commitError(txn: CoordinatedRequest, deadline: MonoMs): Promise<Result> {
    const result = { reply: REPLY_TOO_LARGE.reply };
    if (!txn.work.isWrite) return result;
    const id = `${this.#idPrefix}${(this.#sequence++).toString(36)}`;
    const { work, seed, leaseMs } = txn;
    const locking = { id, leaseMs, mode: 'exclusive', waits: true } as const;
    const footprint = new Footprint();
    const options = { work, seed, footprint, read: LINEARIZABLE, deadline, locking };
    const attempt = new ReadPhase(this.#deps, options);
    await attempt.acquire(footprint).catch((thrown) => {
      void this.#resolver.abort(id, attempt.lockedBuckets);
      throw thrown;
    });
    return this.#prepare(txn, id, attempt.source, { kind: 'ran', result, writes: [] });
  }

  /** Commits a write. For a read, checks that the locks were held and that what it saw has committed. */
  async #prepare(
    txn: CoordinatedRequest,
    id: string,
    source: RemoteSource,
    execution: Execution,
  ): Promise<Result> {
    const { work, leaseMs, deadline } = txn;
    const replies = work.isWrite ? this.#replies(txn, execution.result) : [];
    const items = prepareItems(source, execution, replies, txn.stagesLocks);
    const participants = work.isWrite ? Uint8Array.from(source.tokens.keys()) : null;
    const refusals: Refusal[] = [];
    let hasLostResponse = false;
    let error: unknown = null;
    try {
      await this.#deps.operations.send(
        { kind: 'prepare', id, leaseMs, participants, items },
        {
          deadline,
          onLostResponse: () => {
            hasLostResponse = true;
          },
          onResult: (result) => {
            if (result.outcome !== 'prepared') refusals.push(result);
          },
        },
      );
    } catch (thrown) {
      error = thrown;
    }
    const isPrepared = error === null && refusals.length === 0;
    if (participants === null || refusals.length > 0)
      void this.#resolver.abort(id, source.tokens.keys());
    else if (isPrepared) void this.#resolver.commit(id, items);
    else void this.#resolver.recover(id, participants);
    if (isPrepared) return execution.result;
    // Without writes, it makes no difference whether the attempt has committed.
    const hasWrites = execution.writes.length > 0;
    // Even after a refusal: recovery may have finished the attempt before the step was sent again.
    txn.mayBeApplied ||= hasLostResponse && hasWrites;
    if (refusals.length === 0)
      throw !hasWrites && toRkvError(error).kind === 'unknown' ? timedOut() : error;
    return onRefused(txn, refusals, replies[0]?.requestId);
  }

  /** The first is the request's own. */
  #replies(txn: CoordinatedRequest, result: Result): IntentReply[] {
    const { work, user, memberIds } = txn;
    const bucket = work.primaryBucket;
    if (txn.requestId === null && !txn.mayBeApplied) {
      // A new ID is not at risk of being evicted from the deduplication table.
      txn.nodeId?.end();
      txn.nodeId = this.#deps.operations.beginRequest(bucket, user);
    }
    const requestId = txn.requestId ?? (txn.nodeId?.requestId as RequestId);
    const replies = [{ requestId, bucket, result }];
    if (!memberIds?.length || !isArrayReply(result.reply)) return replies;
    const results = splitResults(result);
    for (const { index, requestId, bucket } of memberIds) {
      const own = results[index];
      if (own !== undefined) replies.push({ requestId, bucket, result: own });
    }
    return replies;
  }
}

/** Returns the result of an earlier try if one has committed, and otherwise throws. */
function onRefused(
  txn: CoordinatedRequest,
  refusals: readonly Refusal[],
  ownId?: RequestId,
): Result {
  for (const refusal of refusals) {
    if (refusal.outcome !== 'duplicate') continue;
    const { session, sequence } = refusal.requestId;
    if (session === ownId?.session && sequence === ownId.sequence) return refusal.result;
  }
  for (const refusal of refusals) {
    if (refusal.outcome === 'key-expired') txn.stagesLocks = true;
    else if (refusal.outcome === 'refused') throw new RkvError(refusal.code, refusal.message);
    else if (refusal.outcome === 'duplicate')
      throw new RkvError('ALREADY_COMPLETED', 'a member of the group has already been applied');
  }
  throw CONFLICT;
}

const outcomeUnknown = (cause: RkvError): RkvError =>
  cause.code === 'OUTCOME_UNKNOWN'
    ? cause
    : new RkvError('OUTCOME_UNKNOWN', ERRORS.OUTCOME_UNKNOWN.help, { cause });

const timedOut = (): RkvError =>
  new RkvError('TIMEOUT', 'the transaction did not finish before its deadline');

function prepareItems(
  source: RemoteSource,
  { writes }: Execution,
  replies: readonly IntentReply[],
  areLocksStaged: boolean,
): PrepareItem[] {
  const items = new Map(
    Array.from(source.tokens, ([bucket, token]) => [
      bucket,
      {
        bucket,
        token,
        weight: 0,
        validUntil: Infinity,
        writes: [] as IntentWrite[],
        replies: [] as IntentReply[],
      },
    ]),
  );
  const itemOf = (bucket: number) => must(items.get(bucket), 'a locked bucket');
  for (const key of source.keys.values()) {
    const item = itemOf(key.bucket);
    item.weight++;
    if (!areLocksStaged) item.validUntil = Math.min(item.validUntil, key.validUntil(source.now));
  }
  for (const [i, mutations] of writes.entries()) {
    const revision = (source.revision + i) as Revision;
    for (const mutation of mutations) {
      const item = itemOf(mutation.ref.bucket);
      item.weight += Math.floor(mutationBytes(mutation) / BYTES_PER_KEY);
      item.writes.push({ revision, mutation });
    }
  }
  for (const reply of replies) itemOf(reply.bucket).replies.push(reply);
  return [...items.values()];
}

/** Bounds the log entries of the prepare, without its locks, and of the resolve. */
function outputBytes({ memberIds }: CoordinatedRequest, { result, writes }: Execution): number {
  // A member with its own ID stores its reply a second time.
  const copies = memberIds?.length ? 2 : 1;
  let bytes = INTENT_OVERHEAD_BYTES + copies * replyBytes(toRecorded(result));
  for (const mutations of writes)
    for (const mutation of mutations) bytes += mutationBytes(mutation);
  return bytes;
}
