/**
 * Runs a request whose keys span shards: locks and reads the keys, runs the handler here, and then
 * prepares all shards in parallel, which commits it. The coordinator keeps no durable state, and
 * retries conflicts until the request's deadline. A request that exceeds its budget, here or in a
 * shard, commits in the same way, but runs in a worker.
 *
 * @see docs/internals/transactions.md and long-commands.md
 */

import { must } from '../../common/assert.js';
import { sleep, yieldToEventLoop } from '../../common/clock.js';
import { ERRORS, RkvError, toRkvError } from '../../common/errors.js';
import type { MonoMs, Revision } from '../../common/ids.js';
import { MAX_BATCH_BYTES, MAX_REPLY_BYTES } from '../../common/limits.js';
import { createPrng } from '../../common/prng.js';
import {
  type ErrorReply,
  errorReply,
  fromRecorded,
  isErrorReply,
  isGroupResult,
  type Result,
  replyBytes,
  type SingleResult,
  toRecorded,
} from '../../common/reply.js';
import { LINEARIZABLE, type RequestId } from '../../common/request.js';
import { forEachInSteps, runSliced, type Steps } from '../../common/steps.js';
import type { Refusal } from '../../kv/evaluation/participant.js';
import { requestSeed } from '../../kv/evaluation/shard-source.js';
import { type IntentReply, type IntentWrite, type KeyId, toKeyId } from '../../kv/locks/intent.js';
import type { PrepareItem } from '../../kv/operation.js';
import { type GroupMember, namedKeys, toKeyRef } from '../../kv/request.js';
import { BUSY_AFTER_MS } from '../../kv/routing.js';
import { OVER_BUDGET } from '../../kv/txn/budget.js';
import type { Execution } from '../../kv/txn/execute.js';
import { mutationBytes } from '../../kv/txn/source.js';
import { LONG_LEASE_MS, LongAttempt } from '../long/long-attempt.js';
import type { LongCommand, LongCommands } from '../long/long-commands.js';
import type { CommandWorker, Job } from '../long/protocol.js';
import { encodeRequestInSteps } from '../peers/forward-codec.js';
import { BYTES_PER_KEY } from '../router/operation-client.js';
import { BUSY, type Handover } from '../router/shard-request.js';
import type { Routed } from '../router/types.js';
import { isGroupable, type MemberId, OpenGroups } from './group-commit.js';
import { KeyQueue } from './key-queue.js';
import { CONFLICT, MAX_KEYS, ReadPhase, type ReadPhaseDeps } from './read-phase.js';
import { Footprint, type RemoteSource } from './remote-source.js';
import type { Resolver } from './resolver.js';

/** An attempt must prepare within its lease. A crashed coordinator blocks its keys for this long. */
const LEASE_MS = 2_000;
/** A larger request gets a long lease, as does one whose lease has run out. */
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

/** A long command's requests to a shard time out after one to two times this long. */
const LONG_STEP_MS = 4_000;
const MIN_BUSY_POLL_MS = 10;
/** Allows for staging, after the time limit of a long command. */
const STAGING_MS = 60_000;
/** A larger reply of a long command is stored only if a client may retry it. */
const MAX_STORED_REPLY_BYTES = 64 * 1024;

const GROUP_TOO_LONG = errorReply('TOO_LARGE', 'ERR the group has a long member');
const REPLY_NOT_STORABLE = errorReply(
  'REPLY_TOO_LARGE',
  `ERR the reply of a write that a client can retry is limited to ${MAX_REPLY_BYTES} bytes; nothing was written`,
);

/** The state of a request across its attempts. */
interface CoordinatedRequest extends Routed {
  deadline: MonoMs;
  readonly footprint: Footprint;
  readonly seed: number;
  /** Preparing later would probably end with an unknown outcome. */
  prepareBy: number;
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
  /** The results of its attempts that stored only a placeholder, by the placeholder's text. */
  unstored?: Map<string, Result>;
}

/** An attempt that holds all its locks, and whose handler has completed. */
interface Proposal {
  readonly id: string;
  readonly result: Result;
  /** What to store for retries, or null for a read. */
  readonly stored: Result | null;
  readonly hasWrites: boolean;
  /** One for each locked bucket. */
  items(replies: readonly IntentReply[]): PrepareItem[];
  /** Set for a long command, which replies only once its chunks have been applied. */
  readonly command?: LongCommand;
}

export class Coordinator {
  readonly #deps: ReadPhaseDeps;
  readonly #resolver: Resolver;
  readonly #long: LongCommands;
  readonly #queue = new KeyQueue();
  readonly #groups = new OpenGroups();
  #idPrefix: string | null = null;
  #sequence = 0;
  #running = 0;

  constructor(deps: ReadPhaseDeps, resolver: Resolver, long: LongCommands) {
    this.#long = long;
    this.#deps = deps;
    this.#resolver = resolver;
  }

  /** Takes over a request from its single-shard tries, which `parent` describes. Never rejects. */
  async execute(request: Routed, parent: Handover): Promise<Result | RkvError> {
    const isReadOnly = !request.work.isWrite;
    const isLong = parent.reason === 'over-budget';
    try {
      const routed = {
        ...request,
        deadline: parent.deadline,
        requestId: isReadOnly ? null : parent.requestId,
      };
      const begun = this.#begin(routed, null, isLong);
      const txn = begun instanceof Promise ? await begun : begun;
      const runLong = () => this.#runLong(txn, request.requestId !== null);
      const run = isLong ? runLong() : this.#runShort(txn);
      const result = await finish(txn, run, runLong);
      if (!isReadOnly) this.#deps.routing.metrics.commits.crossShard++;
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
    memberIds: readonly MemberId[] | null,
    isLong = false,
  ): CoordinatedRequest | Promise<CoordinatedRequest> {
    const steps = this.#beginInSteps(request, memberIds, isLong);
    return runSliced(this.#deps.scheduler, request.work.argumentCount, steps);
  }

  *#beginInSteps(
    request: Routed,
    memberIds: readonly MemberId[] | null,
    isLong: boolean,
  ): Steps<CoordinatedRequest> {
    const { work, requestId, read, deadline, user, onLong } = request;
    const now = this.#deps.routing.clock.monotonic();
    const footprint = new Footprint();
    yield* forEachInSteps(isLong ? [] : namedKeys(work), (key) => {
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
      onLong,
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

  /** While a long command holds one of its keys, the request polls without locks, and its timeout starts over. */
  async #runShort(txn: CoordinatedRequest): Promise<Result> {
    const { clock, maxBusyMs } = this.#deps.routing;
    const startedAt = clock.monotonic();
    const timeoutMs = txn.deadline - startedAt;
    for (let isFirst = true; ; isFirst = false) {
      try {
        return await (txn.work.isWrite ? this.#enqueue(txn) : this.#read(txn));
      } catch (thrown) {
        if (thrown !== BUSY || clock.monotonic() - startedAt >= maxBusyMs) throw thrown;
      }
      if (isFirst) txn.onLong?.();
      await sleep(
        clock,
        Math.min(BUSY_AFTER_MS, MIN_BUSY_POLL_MS + (clock.monotonic() - startedAt) / 4),
      );
      txn.deadline = (clock.monotonic() + timeoutMs) as MonoMs;
      txn.prepareBy = clock.monotonic() + timeoutMs * MAX_TIME_BEFORE_PREPARE;
    }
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
        if (thrown !== CONFLICT) throw thrown;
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
      const own = { ...combined, prepareBy: txn.prepareBy };
      // The members then run singly.
      return finish(own, this.#retryWithLocks(own), () => this.#fail(own, GROUP_TOO_LONG));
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
          else if (
            hasLeaseExpired &&
            thrown !== BUSY &&
            thrown instanceof RkvError &&
            thrown.retryable
          )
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
    } finally {
      this.#running--;
    }
  }

  async #attemptWithLocks(txn: CoordinatedRequest, deadline: MonoMs): Promise<Result> {
    const { work, seed, footprint, leaseMs, isContended } = txn;
    const id = this.#newAttemptId();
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
      throw thrown;
    }
    return this.#prepare(txn, toProposal(txn, id, attempt.source, execution));
  }

  #newAttemptId(): string {
    this.#idPrefix ??= this.#deps.routing.newSession();
    return this.#idPrefix + (this.#sequence++).toString(36);
  }

  /** Gives a long command time for its next step. The random part breaks deadlocks between two. */
  #stepTimeoutMs(seed: number): number {
    const stepMs = Math.max(LONG_STEP_MS, this.#long.options.requestTimeoutMs);
    return stepMs + createPrng(seed + this.#sequence).below(stepMs);
  }

  #extendDeadline(txn: CoordinatedRequest): void {
    txn.deadline = (this.#deps.routing.clock.monotonic() + this.#stepTimeoutMs(txn.seed)) as MonoMs;
  }

  /**
   * Runs the request in a worker, or only the first member if it is a group.
   *
   * @param hasClientId - Whether a retry can come from outside this coordinator.
   */
  async #runLong(txn: CoordinatedRequest, hasClientId: boolean): Promise<Result> {
    const { routing, scheduler } = this.#deps;
    const { work } = txn;
    const member = work.kind === 'group' ? (work.members[0] as GroupMember) : work;
    const command = this.#long.create(member, txn.user);
    txn.onLong?.();
    txn.leaseMs = LONG_LEASE_MS;
    const result = await this.#long.admit(command, async (worker) => {
      const [limitMs, timeLimit] = this.#long.timeLimit(command);
      const limitAt = routing.clock.monotonic() + limitMs;
      let request: Uint8Array | null = await scheduler.runSteps(encodeRequestInSteps(member));
      for (let retries = 1; command.stoppedBy === null; retries++) {
        const job = this.#toJob(txn, request, member.isWrite || mayHaveOtherTries(txn));
        try {
          return await this.#attemptInWorker(txn, command, worker, job, hasClientId);
        } catch (thrown) {
          // A lock request times out while another long command holds the key.
          if (thrown !== CONFLICT && toRkvError(thrown).code !== 'TIMEOUT') throw thrown;
        }
        routing.metrics.conflicts++;
        request = null;
        command.restart();
        await sleep(routing.clock, Math.min(retries, 50) * BACKOFF_STEP_MS);
        if (routing.clock.monotonic() >= limitAt) command.stop(timeLimit);
      }
      return null;
    });
    if (result !== null) return result;
    this.#extendDeadline(txn);
    return this.#fail(txn, must(command.stoppedBy, 'the reason'), work.kind === 'group');
  }

  #toJob({ seed }: CoordinatedRequest, request: Uint8Array | null, isWrite: boolean): Job {
    const { routing } = this.#deps;
    const { options, memoryLimit } = this.#long;
    return {
      request,
      isWrite,
      seed,
      wallOffsetMs: routing.wallOffsetMs(),
      keyspaceEvents: routing.keyspaceEvents(),
      pageBytes: routing.pageBytes,
      chunkEdits: options.chunkEdits,
      memoryBytes: options.longCommandMemoryBytes,
      memoryLimit,
    };
  }

  async #attemptInWorker(
    txn: CoordinatedRequest,
    command: LongCommand,
    worker: CommandWorker,
    job: Job,
    hasClientId: boolean,
  ): Promise<Result> {
    const { work } = txn;
    const id = this.#newAttemptId();
    const attempt = new LongAttempt(this.#deps, {
      id,
      work,
      command,
      isExclusive: job.isWrite || txn.stagesLocks,
      horizonMs: this.#long.timeLimit(command)[0] + STAGING_MS,
      timeoutMs: this.#stepTimeoutMs(txn.seed),
      checkHeap: (bytes) => this.#long.checkHeap(bytes),
    });
    let own: SingleResult;
    try {
      command.onStop = () => worker.terminate();
      const hasCompleted = await worker.run(job, attempt.serve);
      // A worker that was not stopped has run out of memory.
      if (!hasCompleted && command.stoppedBy === null) command.stop(job.memoryLimit);
      // The caller finds the reason in `stoppedBy`, and does not retry.
      if (command.stoppedBy !== null) throw CONFLICT;
      const decoding = attempt.output && attempt.decodeResult();
      own = (await decoding) ?? { reply: null };
      await attempt.settle();
      if (hasClientId && job.isWrite && (attempt.output?.bytes ?? 0) > MAX_REPLY_BYTES)
        command.stop(REPLY_NOT_STORABLE);
      if (command.stoppedBy !== null) throw CONFLICT;
      if (!job.isWrite && attempt.hasOutlivedKey) {
        txn.stagesLocks = true;
        throw CONFLICT;
      }
    } catch (thrown) {
      await attempt.abort(this.#resolver);
      throw thrown;
    } finally {
      command.onStop = null;
    }
    command.phase = 'committing';
    const { bytes, hasWrites } = must(attempt.output, 'the output of the handler');
    const result = work.kind === 'group' ? { memberResults: [toRecorded(own)] } : own;
    let stored = result;
    if (job.isWrite && !hasClientId && bytes > MAX_STORED_REPLY_BYTES) {
      const placeholder = errorReply(
        'REPLY_TOO_LARGE',
        `ERR the reply of attempt ${id} was not stored`,
      );
      txn.unstored = (txn.unstored ?? new Map()).set(placeholder.text, result);
      stored = { reply: placeholder };
    }
    const validUntil = job.isWrite ? attempt.validUntil : Infinity;
    const items = (replies: readonly IntentReply[]): PrepareItem[] =>
      Array.from(attempt.tokens, ([bucket, token]) => ({
        bucket,
        token,
        validUntil,
        writes: [],
        replies: replies.filter((reply) => reply.bucket === bucket),
      }));
    this.#extendDeadline(txn);
    return this.#prepare(txn, {
      id,
      result,
      stored: job.isWrite ? stored : null,
      hasWrites,
      items,
      command,
    });
  }

  /**
   * Ends a request with an error. That is committed too if another try of the request may succeed,
   * or already has.
   *
   * @param isFirstMember - Whether it is the reply of a group's first member.
   */
  async #fail(txn: CoordinatedRequest, reply: ErrorReply, isFirstMember = false): Promise<Result> {
    const { clock } = this.#deps.routing;
    const { work, seed, leaseMs, deadline } = txn;
    const result = isFirstMember ? { memberResults: [reply] } : { reply };
    if (!mayHaveOtherTries(txn)) return result;
    while (clock.monotonic() < deadline) {
      const id = this.#newAttemptId();
      const locking = { id, leaseMs, mode: 'exclusive', waits: true } as const;
      const footprint = new Footprint();
      const options = { work, seed, footprint, read: LINEARIZABLE, deadline, locking };
      const attempt = new ReadPhase(this.#deps, options);
      try {
        await attempt.acquire(footprint).catch((thrown) => {
          void this.#resolver.abort(id, attempt.lockedBuckets);
          throw thrown;
        });
        const execution = { kind: 'ran', result, writes: [] } as const;
        return await this.#prepare(txn, toProposal(txn, id, attempt.source, execution));
      } catch (thrown) {
        if (thrown !== CONFLICT) throw thrown;
      }
      await sleep(clock, 10 * BACKOFF_STEP_MS);
    }
    throw timedOut();
  }

  /** Commits a write. For a read, checks that the locks were held and that what it saw has committed. */
  async #prepare(txn: CoordinatedRequest, proposal: Proposal): Promise<Result> {
    const { id, result, stored, hasWrites, command } = proposal;
    const { leaseMs, deadline } = txn;
    const replies = stored === null ? [] : this.#replies(txn, stored);
    const items = proposal.items(replies);
    const buckets = items.map(({ bucket }) => bucket);
    const participants = stored === null ? null : Uint8Array.from(buckets);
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
          onResult: (answer) => {
            if (answer.outcome !== 'prepared') refusals.push(answer);
          },
        },
      );
    } catch (thrown) {
      error = thrown;
    }
    const isPrepared = error === null && refusals.length === 0;
    let resolved: Promise<unknown>;
    if (participants === null || refusals.length > 0) resolved = this.#resolver.abort(id, buckets);
    else if (isPrepared) resolved = this.#resolver.commit(id, items, command?.onChunksApplied);
    else resolved = this.#resolver.recover(id, participants);
    if (command !== undefined) {
      // An open ID would keep the shard from dropping this node's later deduplication records.
      if (isPrepared) endNodeId(txn);
      // The client's next command would otherwise time out waiting for these keys.
      await resolved;
    }
    if (isPrepared) return result;
    // Without writes, it makes no difference whether the attempt has committed.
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
      endNodeId(txn);
      txn.nodeId = this.#deps.operations.beginRequest(bucket, user);
    }
    const requestId = txn.requestId ?? (txn.nodeId?.requestId as RequestId);
    const replies = [{ requestId, bucket, result }];
    if (!memberIds?.length || !isGroupResult(result)) return replies;
    for (const { index, requestId, bucket } of memberIds) {
      const own = result.memberResults[index];
      if (own !== undefined) replies.push({ requestId, bucket, result: fromRecorded(own) });
    }
    return replies;
  }
}

function endNodeId(txn: CoordinatedRequest): void {
  txn.nodeId?.end();
  txn.nodeId = null;
}

const mayHaveOtherTries = ({ work, requestId, mayBeApplied }: CoordinatedRequest): boolean =>
  work.isWrite && (requestId !== null || mayBeApplied);

/** Awaits the attempts of a request, and says in any error whether one may have committed. */
async function finish(
  txn: CoordinatedRequest,
  run: Promise<Result>,
  onOverBudget: () => Promise<Result>,
): Promise<Result> {
  try {
    try {
      return await run;
    } catch (thrown) {
      if (thrown !== OVER_BUDGET) throw thrown;
    }
    return await onOverBudget();
  } catch (thrown) {
    throw txn.mayBeApplied ? outcomeUnknown(toRkvError(thrown)) : thrown;
  } finally {
    endNodeId(txn);
  }
}

const toProposal = (
  { work, stagesLocks }: CoordinatedRequest,
  id: string,
  source: RemoteSource,
  execution: Execution,
): Proposal => ({
  id,
  result: execution.result,
  stored: work.isWrite ? execution.result : null,
  hasWrites: execution.writes.length > 0,
  items: (replies) => prepareItems(source, execution, replies, stagesLocks),
});

/** Returns the result of an earlier try if one has committed, and otherwise throws. */
function onRefused(
  txn: CoordinatedRequest,
  refusals: readonly Refusal[],
  ownId?: RequestId,
): Result {
  for (const refusal of refusals) {
    if (refusal.outcome !== 'duplicate') continue;
    const { session, sequence } = refusal.requestId;
    if (session === ownId?.session && sequence === ownId.sequence) {
      if (isGroupResult(refusal.result)) return refusal.result;
      const { reply } = refusal.result;
      return (isErrorReply(reply) && txn.unstored?.get(reply.text)) || refusal.result;
    }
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
