/**
 * Runs a request's attempts in a worker. This is the main thread's side: it passes the worker's calls to
 * the attempt, and renews the grants meanwhile. The worker's side is `task-runner.ts`.
 *
 * @see docs/internals/long-commands.md
 */

import { MAX_REPLY_BYTES } from '../../../api/limits.js';
import {
  errorReply,
  isErrorReply,
  isGroupResult,
  type ReplyPart,
  type ReplySink,
  type Result,
  type SingleResult,
  toRecorded,
} from '../../../api/reply.js';
import { must } from '../../../common/assert.js';
import { ByteReader } from '../../../common/byte-codec.js';
import { RkvError, toRkvError } from '../../../common/errors.js';
import { createPrng, type Prng } from '../../../common/prng.js';
import type { MonoMs } from '../../../common/time.js';
import { Phase } from '../../../common/trace.js';
import { companionsIn } from '../../../kv/companions.js';
import type { KeyId } from '../../../kv/entry/intent.js';
import { decodeReply, readResultInSteps } from '../../../kv/entry/reply.js';
import { lockMemory } from '../../../kv/locks/lock-table.js';
import { groupRequest, type Request, type SingleRequest } from '../../../kv/request.js';
import { encodeRequestInSteps } from '../../peers/forward-codec.js';
import type { AttemptDeps } from '../attempt.js';
import {
  LONG_OPERATION_TIMEOUT_MS,
  MAX_STORED_REPLY_BYTES,
  RENEWAL_MS,
  STAGING_MS,
} from '../limits.js';
import { LockingAttempt } from '../locking-attempt.js';
import type { Outcome, Transaction } from '../transaction.js';
import { LOCK_BYTES_PER_CHECK } from './lock-memory.js';
import type { LongCommand } from './long-commands.js';
import {
  type Answer,
  type Call,
  ITEM_HEAP_BYTES,
  MIN_WORKER_BYTES,
  type Output,
  type WorkerTask,
} from './protocol.js';

/** Listed keys are collected, encoded, copied and decoded. */
const LISTING_COPIES = 3;
const REPLY_NOT_STORABLE = errorReply(
  'REPLY_TOO_LARGE',
  `ERR the reply of a write that a client can retry is limited to ${MAX_REPLY_BYTES} bytes; nothing was written`,
);

/** @param refusal - From `MemoryBudget.refusal`, or null to make another attempt. */
function toOutcome(refusal: RkvError | null): Outcome {
  if (refusal === null) return { kind: 'conflict' };
  if (refusal.retryable) return { kind: 'failed', error: refusal };
  const reply = errorReply('TOO_LARGE', `ERR ${refusal.message}; nothing was written`);
  return { kind: 'stopped', reply };
}

export class WorkerRunner {
  readonly #deps: AttemptDeps;
  readonly #txn: Transaction;
  readonly #hasClientId: boolean;
  /** The long command. Of a group, that is the first member. */
  readonly #member: SingleRequest;
  /** What the worker runs: `#member`, or a group of it and its companions. */
  readonly #work: Request;
  readonly #command: LongCommand;
  readonly #random: Prng;
  /** The results for which only a placeholder was logged, by the placeholder's text. */
  readonly #unstored = new Map<string, Result>();
  /** What the worker has last reserved for itself. */
  #workerBytes = MIN_WORKER_BYTES;
  /** The `lockMemory` of the keys that the current attempt has acquired, and of those that it has staged. */
  #lockBytes = { acquired: 0, staged: 0 };
  /** The heap that the keys of the current query take up. */
  #listedBytes = 0;
  /** Receives the parts of the current attempt's reply. */
  #sink: ReplySink | undefined;

  /** @param hasClientId - Whether a retry can come from outside this node, and needs the reply. */
  constructor(deps: AttemptDeps, txn: Transaction, hasClientId: boolean) {
    const { work, user, authority } = txn.request;
    this.#deps = deps;
    this.#txn = txn;
    this.#hasClientId = hasClientId;
    this.#member = work.kind === 'group' ? (work.members[0] as SingleRequest) : work;
    const companions = companionsIn(work);
    this.#work = companions.length > 0 ? groupRequest([this.#member, ...companions]) : this.#member;
    this.#command = deps.longCommands.create(this.#member, user, authority);
    txn.request.onLongCommand?.(this.#command);
    this.#random = createPrng(txn.seed);
  }

  /**
   * Makes one attempt. The first waits for a worker, which the request keeps until `finish`, or
   * until it runs short of memory.
   *
   * @throws {RkvError} `OVERLOADED` if it gets no worker.
   */
  async attempt(id: string): Promise<Outcome> {
    const { routing, scheduler, longCommands } = this.#deps;
    const command = this.#command;
    let request: Uint8Array | null = null;
    if (!command.worker?.isUsable) {
      this.#workerBytes = MIN_WORKER_BYTES;
      this.#txn.request.trace?.enter(Phase.workerWait);
      const worker = await longCommands.acquire(command);
      this.#txn.waitingSince ??= routing.clusterNow();
      if (worker) request = await scheduler.runSteps(encodeRequestInSteps(this.#work));
    }
    if (command.stoppedBy !== null) return { kind: 'stopped', reply: command.stoppedBy };
    this.#txn.request.trace?.enter(Phase.execution);
    const outcome = await this.#run(id, request);
    if (outcome.kind === 'key-expired') longCommands.renewTimeLimit(command);
    if (outcome.kind !== 'committed') {
      this.#sink?.close();
      command.restart();
    }
    if (outcome.kind === 'stopped') command.stop(outcome.reply);
    // A lock request times out behind another long command.
    const hasTimedOut = outcome.kind === 'failed' && outcome.error.code === 'TIMEOUT';
    return hasTimedOut ? { kind: 'conflict' } : outcome;
  }

  /** Releases the worker. Returns the response, or the result for which it is a placeholder. */
  async finish(response: Result | RkvError): Promise<Result | RkvError> {
    // The worker's reservation covers the reply. Charging the connection for it too could evict the client.
    await this.#deps.longCommands.release(this.#command, response instanceof RkvError);
    if (response instanceof RkvError || isGroupResult(response)) return response;
    return (isErrorReply(response.reply) && this.#unstored.get(response.reply.text)) || response;
  }

  async #run(id: string, request: WorkerTask['request']): Promise<Outcome> {
    const { clock } = this.#deps.routing;
    const { longCommands } = this.#deps;
    const command = this.#command;
    const worker = must(command.worker, 'a worker');
    const { requestTimeoutMs, chunkEdits } = longCommands.options;
    const { workers } = longCommands;
    this.#lockBytes = { acquired: 0, staged: 0 };
    const logsIntent = this.#member.isWrite || this.#txn.mayHaveOtherTries;
    const minTimeoutMs = Math.max(LONG_OPERATION_TIMEOUT_MS, requestTimeoutMs);
    // The random part keeps two deadlocked commands from both timing out.
    const timeoutMs = minTimeoutMs + this.#random.below(minTimeoutMs);
    const deadline = () => (clock.monotonic() + timeoutMs) as MonoMs;
    const attempt = new LockingAttempt(this.#deps, this.#txn, {
      id,
      logsIntent,
      stagingHorizonMs: longCommands.totalLimitMs(command) + STAGING_MS,
      progress: command,
      deadline,
      onListed: (keys) => {
        for (const { length } of keys) this.#listedBytes += ITEM_HEAP_BYTES + length;
        const bytes = this.#workerBytes + LISTING_COPIES * this.#listedBytes;
        if (workers.tryReserve(worker, bytes)) longCommands.checkHeap(command, this.#listedBytes);
        else this.#onOutOfMemory(attempt, bytes);
      },
    });
    const { seed } = this.#txn;
    const memoryBytes = workers.maxBytes;
    // A logged reply may be needed again by a retry.
    const streams =
      !logsIntent && this.#member.kind === 'command' && this.#txn.request.openSink !== undefined;
    const { settings } = attempt;
    const limits = { chunkEdits, memoryBytes, companionSteps: this.#deps.routing.budget.steps };
    const task = { ...settings, ...limits, request, logsIntent, streams, seed };
    command.onStop = (reply) => {
      attempt.fail({ kind: 'stopped', reply });
      void worker.terminate();
    };

    const inFlight: Partial<Record<'fetch' | 'stage' | 'renew', Promise<unknown>>> = {};
    let output: Output | undefined;
    const serve = async (call: Call): Promise<Answer> => {
      if (call.kind === 'reserve') {
        if (!workers.tryReserve(worker, call.bytes)) await workers.endIdle();
        if (!workers.tryReserve(worker, call.bytes)) return false;
        this.#workerBytes = call.bytes;
      } else if (call.kind === 'stop') command.stop(call.error);
      else if (call.kind === 'out-of-memory') this.#onOutOfMemory(attempt, call.bytes);
      else if (call.kind === 'output') output = this.#onOutput(attempt, call, task);
      else if (call.kind === 'part') await this.#writePart(attempt, call);
      else if (call.kind === 'stage') {
        // The worker encodes the next chunks while these are logged.
        await inFlight.stage;
        const keys = call.chunks.flatMap((chunk) => chunk.keys);
        await this.#chargeLocks(attempt, 'staged', keys);
        inFlight.stage = attempt.stage(call.chunks);
      } else {
        this.#listedBytes = 0;
        if (call.kind === 'rerun' && call.reason === 'outdated')
          longCommands.renewTimeLimit(command);
        if (call.kind === 'acquire' || call.kind === 'start') {
          const keys = call.items.map(({ key }) => key);
          await this.#chargeLocks(attempt, 'acquired', keys);
        }
        inFlight.fetch = longCommands.awaitFetch(command, attempt.fetch(call));
        return inFlight.fetch as Promise<Answer>;
      }
      return attempt.failure === null || null;
    };
    const renew = (): void => {
      timer = clock.after(RENEWAL_MS, renew);
      inFlight.renew ??= attempt.renew().then(() => delete inFlight.renew);
    };
    let timer = clock.after(RENEWAL_MS, renew);

    let result: Result | undefined;
    try {
      // A worker that ends without having been stopped has run out of memory.
      if (!(await worker.run(task, serve))) this.#onOutOfMemory(attempt, this.#workerBytes);
      if (attempt.failure === null) {
        result = await this.#resultToStore(id, must(output, "the handler's output"), task);
        await inFlight.stage;
        await attempt.awaitLogTimes();
      }
    } catch (thrown) {
      attempt.fail({ kind: 'failed', error: toRkvError(thrown) });
    }
    timer.cancel();
    if (attempt.failure === null) await inFlight.renew;
    command.onStop = null;
    if (attempt.failure !== null) {
      await attempt.abort();
      // A lock request that was still waiting may have been granted after the first abort.
      void Promise.all(Object.values(inFlight)).then(() => attempt.abort());
      return attempt.failure;
    }
    command.phase = 'committing';
    const { growth, effects } = output as Output;
    const execution = { result: result as Result, writes: [], ...effects };
    return attempt.prepare(execution, growth.length > 0, deadline());
  }

  /** Ends the attempt of a command that cannot get this many bytes, and frees its memory. */
  #onOutOfMemory(attempt: LockingAttempt, bytes: number): void {
    if (attempt.failure === null)
      attempt.fail(toOutcome(this.#deps.longCommands.onOutOfMemory(this.#command, bytes)));
    void this.#command.worker?.terminate();
  }

  /** Ends the attempt if a node has no room for the locks. */
  async #chargeLocks(
    attempt: LockingAttempt,
    kind: 'acquired' | 'staged',
    keys: KeyId[],
  ): Promise<void> {
    const bytes = keys.reduce((sum, key) => sum + lockMemory(key), 0);
    this.#lockBytes[kind] += bytes;
    const hasPassedCheckpoint = this.#lockBytes[kind] % LOCK_BYTES_PER_CHECK < bytes;
    if (!hasPassedCheckpoint) return;
    const error = await this.#deps.longCommands.checkLockMemory(this.#lockBytes[kind]);
    if (error) attempt.fail(toOutcome(error));
  }

  async #writePart(
    attempt: LockingAttempt,
    { encoded, isFirst }: Call & { kind: 'part' },
  ): Promise<void> {
    if (attempt.failure !== null) return;
    if (isFirst) {
      this.#sink?.close();
      this.#sink = this.#txn.request.openSink?.();
    }
    const sink = must(this.#sink, 'a sink');
    try {
      await this.#deps.scheduler.runTimed(() => sink.write(decodeReply(encoded) as ReplyPart));
    } catch (thrown) {
      attempt.fail(toOutcome(toRkvError(thrown)));
    }
  }

  #onOutput(attempt: LockingAttempt, output: Output, { logsIntent }: WorkerTask): Output {
    attempt.checkGrowth(() => output.growth);
    this.#deps.longCommands.checkHeap(this.#command, output.itemCount * ITEM_HEAP_BYTES);
    if (logsIntent && this.#hasClientId && output.bytes > MAX_REPLY_BYTES)
      this.#command.stop(REPLY_NOT_STORABLE);
    this.#command.phase = 'staging';
    return output;
  }

  async #decodeResult({ encoded, companionCount, isStreamed }: Output): Promise<Result> {
    const reader = new ByteReader(encoded);
    const readNext = () => this.#deps.scheduler.runSteps(readResultInSteps(reader));
    const decoded = await readNext();
    const first = isStreamed ? { ...decoded, reply: must(this.#sink, 'a sink') } : decoded;
    // If a handler has a bug, the worker returns one error and cannot say whose it is. A single result
    // for a group tells the sender to run the members one by one.
    const hasFailedAsWhole = this.#work.kind === 'group' && companionCount === null;
    if (this.#txn.request.work.kind !== 'group' || hasFailedAsWhole) return first;
    const results: SingleResult[] = [first];
    while (results.length <= (companionCount ?? 0)) results.push(await readNext());
    return { memberResults: results.map(toRecorded) };
  }

  /** Only this node can need the reply to a request without a client's ID, so a large one stays here. */
  async #resultToStore(id: string, output: Output, { logsIntent }: WorkerTask): Promise<Result> {
    const result = await this.#decodeResult(output);
    if (!logsIntent || this.#hasClientId || output.bytes <= MAX_STORED_REPLY_BYTES) return result;
    const reply = errorReply('REPLY_TOO_LARGE', `ERR the reply of attempt ${id} was not stored`);
    this.#unstored.set(reply.text, result);
    return { reply };
  }
}
