/**
 * The worker thread's side of a long command. A task is one attempt at the command, in three phases:
 *
 * 1. Run the handler. The worker has no store or network, so it asks the main thread
 *    (worker-runner.ts) to lock and read keys, and blocks until the answer arrives.
 * 2. Send the result to the main thread.
 * 3. Send the locks and writes as chunks (chunks.ts), which the main thread stages on the shards.
 *
 * Phase 1 can take several runs of the handler. A run is discarded and repeated in three cases:
 *
 * - It is speculative. A round trip can take as long as hundreds of reads, so a run that keeps
 *   opening new keys stops blocking on them. It treats them as absent ("missed"), and they are
 *   fetched in batches afterward. If they are all absent indeed, a write keeps the run's result.
 * - It is outdated: a lock that it got later has invalidated the time at which it ran. See "Time and
 *   expiry" in docs/internals/transactions.md.
 * - It has read the revision of its writes, and a later lock has raised that revision.
 *
 * In every phase, the task reserves memory in the node's budget as it grows. The main thread ends a
 * task by answering any call with null, after which the task makes no more calls.
 *
 * @see docs/internals/long-commands.md
 */

import { LRUCache } from 'lru-cache';
import { MAX_BATCH_BYTES } from '../../../api/limits.js';
import {
  errorReply,
  fromRecorded,
  ITEM_OVERHEAD_BYTES,
  isGroupResult,
  type ReplyPart,
  type Result,
  replyBytes,
  toRecorded,
} from '../../../api/reply.js';
import { assert, must } from '../../../common/assert.js';
import { ByteReader, ByteWriter } from '../../../common/byte-codec.js';
import { runToEnd } from '../../../common/steps.js';
import { chunkBytes, FULL_CHUNK_WEIGHT } from '../../../kv/entry/intent.js';
import type { Mutation } from '../../../kv/entry/mutation.js';
import { encodeReply, writeResult } from '../../../kv/entry/reply.js';
import type { Execution } from '../../../kv/execution/execute.js';
import { type Growth, measureGrowth } from '../../../kv/growth.js';
import { type Budget, OVER_BUDGET } from '../../../kv/handler/budget.js';
import { ReplyStream, STREAMED } from '../../../kv/handler/reply-stream.js';
import { declaredLocks } from '../../../kv/locks/declared-locks.js';
import type { NewChunk } from '../../../kv/operation.js';
import { isBlindWrite, type Request } from '../../../kv/request.js';
import { type Page, pageMemory } from '../../../storage/tree/page.js';
import { readWork } from '../../peers/forward-codec.js';
import { MAX_CHUNK_BYTES, MAX_RANGES } from '../limits.js';
import {
  type Fetch,
  type Fetched,
  isAbsent,
  MAX_READ_AHEAD_KEYS,
  RemoteSource,
} from '../remote-source.js';
import { toChunks } from './chunks.js';
import {
  type Answer,
  type Call,
  ITEM_HEAP_BYTES,
  MIN_WORKER_BYTES,
  type Output,
  type WorkerTask,
} from './protocol.js';

/** The thread that runs the tasks. */
export interface Thread {
  /** Blocks until the main thread has answered. */
  callBlocking(call: Call): Answer;
  /** Includes buffers, WebAssembly memory and garbage. */
  usedBytes(): number;
  collectGarbage(): void;
}

/** A value up to this size arrives with its key's lock. A larger one is fetched when it is read. */
const INLINE_VALUE_BYTES = 1024;
/** A memory check takes 2 µs. A handler allocates about a megabyte in this many steps. */
const STEPS_PER_MEMORY_CHECK = 50_000;
const BYTES_PER_MEMORY_CHECK = 1024 * 1024;
/** Reserved beyond the memory in use, so that slow growth does not cost a round trip per check. */
const HEADROOM_SHARE = 1 / 16;
/** A streamed reply visits each page once, so the cache only has to hold the read-ahead. */
const STREAMING_CACHE_BYTES = 4 * 1024 * 1024;
/** A part of a streamed reply is copied as it is encoded, passed between threads and converted. */
const PART_COPIES = 4;
/** Covers the tags and lengths that `replyBytes` does not count. */
const RESULT_FRAMING_BYTES = 64;
/** The cost of one blocking fetch, in the steps of the execution budget. */
const ROUND_TRIP_STEPS = 20_000;
/** How many keys even a short run may fetch one at a time before it becomes speculative. */
const MIN_BLOCKING_KEYS = 16;
/**
 * After the first run's `MIN_BLOCKING_KEYS`, a round trip that finds no key counts this many times,
 * because speculating would have been right.
 */
const ABSENT_KEY_WEIGHT = 4;
/** The extra steps that a speculative run is allowed for each key that it misses. */
const STEPS_PER_MISSED_KEY = 100_000;
/** The total weight of the chunks in one `stage` call, unless a single chunk is heavier. */
const MAX_STAGE_WEIGHT = 2 * FULL_CHUNK_WEIGHT;

const TOO_MANY_RENAMES = errorReply(
  'TOO_LARGE',
  `ERR a chain of keys that are renamed to each other is limited to ${MAX_CHUNK_BYTES / 1024 ** 2} MiB of names; nothing was written`,
);

/** Holds for MSET, DEL and EXISTS. It is only a hint, since a value that is read after all is fetched then. */
function ignoresValues(request: Request): boolean {
  if (request.kind !== 'command' || request.keyIndexes.length < 2) return false;
  const { flags, otherKeyFlags } = request.spec.keys ?? {};
  if (otherKeyFlags !== undefined) return false;
  return isBlindWrite(request) || (!request.isWrite && flags?.includes('ACCESS') === false);
}

/** Returns a function that runs a task until it has completed, or the main thread has ended it. */
export function taskRunner(thread: Thread): (task: WorkerTask) => void {
  /** The last task's request, and the source that knows which keys it has opened. */
  let last: { readonly request: Request; readonly source: RemoteSource } | null = null;
  return (task) => {
    // A task without a request retries the last one, and starts by locking what that one has opened.
    const request = task.request
      ? (runToEnd(readWork(new ByteReader(task.request))) as Request)
      : must(last, 'the request to repeat').request;
    const { keys, queries } = task.request
      ? { keys: [...declaredLocks(request)], queries: [] }
      : must(last, 'the request to repeat').source.footprint();
    const running = new RunningTask(task, thread);
    last = { request, source: running.source };
    const footprint = { keys, queries: queries.slice(-MAX_RANGES) };
    // The first fetch locks the keys and the queries' ranges. The others would read the queries'
    // results, and are dropped because the handler may not repeat those queries.
    const valueBytes = ignoresValues(request) ? 0 : INLINE_VALUE_BYTES;
    const lockFetches = running.source.firstFetches(footprint, valueBytes).slice(0, 1);
    const execution = running.execute(request, lockFetches);
    if (execution !== null) running.sendOutput(execution);
  };
}

/**
 * One task's state. It is also the handler's `Budget`: the handler calls `extend` and `allocate` as it
 * works, and they abort the run by throwing `OVER_BUDGET`. The main thread enforces the time limit.
 */
class RunningTask implements Budget {
  readonly steps = STEPS_PER_MEMORY_CHECK;
  readonly bytes: number;
  readonly companionSteps: number;
  readonly source: RemoteSource;
  readonly replyStream: ReplyStream | undefined;
  readonly #task: WorkerTask;
  readonly #thread: Thread;
  readonly #pages: LRUCache<string, Page>;
  /** Whether the main thread has ended the task. Any `#call` can set this. */
  #hasEnded = false;
  #reservedBytes = MIN_WORKER_BYTES;
  /** The part of the reservation that is for the main thread's decoded copy of the reply. */
  #outputBytes = 0;
  /** What the handler has allocated since the last memory check. */
  #uncheckedBytes = 0;
  /** The current run's steps. Stops counting when the run becomes speculative. */
  #stepsBeforeMiss = 0;
  /** The value of `#stepsBeforeMiss` when the current run last waited for a lock. */
  #stepsAtLastLock = 0;
  /** How many keys the current run has asked for one at a time. See `ABSENT_KEY_WEIGHT`. */
  #singleKeyFetches = 0;
  /** After a run that missed many keys, the next one probably will too, and blocks on only a few. */
  #expectsManyKeys = false;
  #isFirstRun = true;

  constructor(task: WorkerTask, thread: Thread) {
    this.#task = task;
    this.#thread = thread;
    this.bytes = task.memoryBytes;
    this.companionSteps = task.companionSteps;
    const send = (part: ReplyPart, isFirst: boolean): void => {
      this.#sendPart(part, isFirst);
      if (this.#hasEnded) throw OVER_BUDGET;
    };
    this.replyStream = task.streams ? new ReplyStream(send) : undefined;
    const maxSize = Math.max(Math.floor(task.memoryBytes / 4), 2 * MAX_BATCH_BYTES);
    this.#pages = new LRUCache<string, Page>({ maxSize, sizeCalculation: pageMemory });
    this.source = new RemoteSource(task, {
      pages: this.#pages,
      inlineValueBytes: INLINE_VALUE_BYTES,
      firstReadAheadBytes: 8 * 1024,
      baseMissedKeyLimit: 16 * 1024,
      fetchBlocking: (fetch) => this.#fetchDuringRun(fetch),
    });
  }

  /** Runs the handler until it has all its data. Returns null if the task has ended. */
  execute(request: Request, firstFetches: Fetch[]): Execution | null {
    const { source } = this;
    for (let fetches = firstFetches; !this.#hasEnded; fetches = source.nextFetches()) {
      for (const fetch of fetches.flatMap(toBatches)) {
        const fetched = this.#fetch(fetch);
        if (fetched === null) return null;
        source.add(fetch, fetched);
      }
      const execution = this.#runOnce(request);
      if (execution !== null && !this.#hasEnded) return execution;
    }
    return null;
  }

  /** Returns null if the run must be repeated. */
  #runOnce(request: Request): Execution | null {
    const { source } = this;
    this.#stepsBeforeMiss = 0;
    this.#stepsAtLastLock = 0;
    this.#singleKeyFetches = 0;
    this.#expectsManyKeys = source.missedKeyCount >= MAX_READ_AHEAD_KEYS;
    const run = source.run(request, this.#task.seed, this);
    this.#isFirstRun = false;
    if (run.kind === 'ran') return run;
    if (run.kind === 'over-budget' || !run.tentative || !this.#task.logsIntent) return null;
    return source.confirmRun((fetch) => this.#fetchWhileMemoryLasts(fetch)) ? run.tentative : null;
  }

  /** A lack of memory does not end the task here, since dropping the tentative outcome may be enough. */
  *#fetchWhileMemoryLasts(fetch: Fetch): Generator<Fetched> {
    for (const batch of toBatches(fetch)) {
      if (!this.#tryReserve(BYTES_PER_MEMORY_CHECK)) return;
      const fetched = this.#call(batch) as Fetched | null;
      if (fetched === null) return;
      this.source.add(batch, fetched);
      yield fetched;
    }
  }

  sendOutput({ result, writes, flushes, keySetChanges }: Execution): void {
    assert(writes.length <= 1, 'a long command and its companions must share one revision');
    const mutations = writes[0] ?? [];
    this.#sendResult(result, measureGrowth(this.source, mutations), { flushes, keySetChanges });
    if (this.#task.logsIntent && !this.#hasEnded) this.#sendChunks(mutations);
  }

  #sendResult(original: Result, growth: Growth, effects: Output['effects']): void {
    let result = original;
    // `divide` sends a large reply in parts, and returns `STREAMED` in its place.
    if (this.#task.streams && !isGroupResult(result))
      result = { ...result, reply: new ReplyStream(this.#sendPart).divide(result.reply) };
    const isStreamed = !isGroupResult(result) && result.reply === STREAMED;
    const bytes = replyBytes(toRecorded(result));
    // Measured with one more byte of overhead per item, the size grows by the number of items.
    const itemCount = replyBytes(toRecorded(result), ITEM_OVERHEAD_BYTES + 1) - bytes;
    this.#outputBytes = bytes + itemCount * ITEM_HEAP_BYTES;
    this.#reserveOrEnd(0);
    if (this.#hasEnded) return;
    const results = isGroupResult(result) ? result.memberResults.map(fromRecorded) : [result];
    const out = new ByteWriter(
      Buffer.allocUnsafeSlow(bytes + results.length * RESULT_FRAMING_BYTES),
    );
    for (const own of results) writeResult(out, own);
    const encoded = out.finish();
    const companionCount = isGroupResult(result) ? results.length - 1 : null;
    this.#call({
      kind: 'output',
      encoded,
      companionCount,
      bytes,
      itemCount,
      isStreamed,
      growth,
      effects,
    });
  }

  #sendChunks(mutations: readonly Mutation[]): void {
    const { chunkEdits } = this.#task;
    let chunks: NewChunk[] = [];
    let weight = 0;
    const keys = this.source.openedKeys();
    for (const chunk of toChunks(keys, mutations, this.source.revision, chunkEdits)) {
      // Only a chain of renames can be this large, because it cannot be divided. `stop` ends the task.
      if (chunkBytes({ ...chunk, id: '' }) > MAX_CHUNK_BYTES)
        this.#call({ kind: 'stop', error: TOO_MANY_RENAMES });
      if (weight + chunk.weight > MAX_STAGE_WEIGHT && chunks.length > 0) {
        this.#call({ kind: 'stage', chunks });
        [chunks, weight] = [[], 0];
      }
      this.#reserveOrEnd(2 * chunk.writes.length);
      if (this.#hasEnded) return;
      chunks.push(chunk);
      weight += chunk.weight;
    }
    if (chunks.length > 0) this.#call({ kind: 'stage', chunks });
  }

  /** Checks the step limit and the memory, every `STEPS_PER_MEMORY_CHECK` steps. */
  extend(usedSteps: number): number {
    if (this.source.missedKeyCount === 0) this.#stepsBeforeMiss = usedSteps;
    if (usedSteps > this.#stepLimit()) throw OVER_BUDGET;
    this.allocate(BYTES_PER_MEMORY_CHECK);
    return usedSteps + STEPS_PER_MEMORY_CHECK;
  }

  allocate(bytes: number): void {
    this.#uncheckedBytes += bytes;
    if (this.#uncheckedBytes < BYTES_PER_MEMORY_CHECK) return;
    this.#uncheckedBytes = 0;
    if (!this.#tryReserve(bytes)) this.onTooManyBytes(this.#wantedBytes(bytes));
  }

  onTooManyBytes(bytes = this.bytes): never {
    // A speculative or outdated run is repeated instead, since it may need less with the real data.
    const { missedKeyCount, isOutdated } = this.source;
    if (missedKeyCount === 0 && !isOutdated) this.#call({ kind: 'out-of-memory', bytes });
    throw OVER_BUDGET;
  }

  /**
   * A speculative or outdated run will be discarded, and continues only to find more keys. It ends once
   * that search has cost about as much as repeating the run would. Without a limit, a script that is
   * misled by a missed key could loop forever.
   */
  #stepLimit(): number {
    const { missedKeyCount, isOutdated } = this.source;
    const searchSteps = (MIN_BLOCKING_KEYS + missedKeyCount) * STEPS_PER_MISSED_KEY;
    if (missedKeyCount > 0) return 2 * this.#stepsBeforeMiss + searchSteps;
    return isOutdated ? 2 * this.#stepsAtLastLock + searchSteps : Infinity;
  }

  readonly #sendPart = (part: ReplyPart, isFirst: boolean): void => {
    while (this.#pages.calculatedSize > STREAMING_CACHE_BYTES) this.#pages.pop();
    this.#reserveOrEnd(PART_COPIES * replyBytes(part));
    if (!this.#hasEnded) this.#call({ kind: 'part', encoded: encodeReply(part), isFirst });
  };

  /** Ends the task unless it can allocate this many more bytes. */
  #reserveOrEnd(newBytes: number): void {
    if (!this.#tryReserve(newBytes))
      this.#call({ kind: 'out-of-memory', bytes: this.#wantedBytes(newBytes) });
  }

  /**
   * Makes the reservation cover `newBytes` more than the thread uses now. That use includes garbage
   * and cached pages, so after a refusal the task frees both and asks once more.
   */
  #tryReserve(newBytes: number): boolean {
    if (this.#wantedBytes(newBytes, 0) <= this.#reservedBytes || this.#requestReservation(newBytes))
      return true;
    this.#pages.clear();
    this.#thread.collectGarbage();
    return this.#requestReservation(newBytes);
  }

  #requestReservation(newBytes: number): boolean {
    const bytes = this.#wantedBytes(newBytes);
    if (!this.#call({ kind: 'reserve', bytes })) return false;
    this.#reservedBytes = Math.max(this.#reservedBytes, bytes);
    return true;
  }

  /** The total reservation that the task needs in order to allocate `newBytes`. */
  #wantedBytes(newBytes: number, headroom = HEADROOM_SHARE): number {
    return Math.ceil((1 + headroom) * this.#thread.usedBytes()) + this.#outputBytes + newBytes;
  }

  /**
   * Blocks for data that the handler needs, or returns null to make the run speculative. Speculation
   * means repeating the run, so it starts once the round trips for single keys have cost as much as
   * the run's own work so far.
   */
  #fetchDuringRun(fetch: Fetch): Fetched | null {
    if (fetch.kind === 'acquire' || fetch.kind === 'query')
      this.#stepsAtLastLock = this.#stepsBeforeMiss;
    const isSingleKey = fetch.kind === 'acquire' && fetch.items.length === 1;
    const maxBlockingKeys =
      MIN_BLOCKING_KEYS + (this.#expectsManyKeys ? 0 : this.#stepsBeforeMiss / ROUND_TRIP_STEPS);
    if (isSingleKey && this.#singleKeyFetches++ >= maxBlockingKeys) return null;
    const fetched = this.#fetch(fetch);
    if (fetched === null) throw new Error('the task has ended');
    const isWeighted =
      isSingleKey && this.#isFirstRun && this.#singleKeyFetches > MIN_BLOCKING_KEYS;
    if (isWeighted && fetched.results?.every(isAbsent))
      this.#singleKeyFetches += ABSENT_KEY_WEIGHT - 1;
    return fetched;
  }

  #fetch(fetch: Fetch): Fetched | null {
    this.#reserveOrEnd(BYTES_PER_MEMORY_CHECK);
    return this.#call(fetch) as Fetched | null;
  }

  #call(call: Call): Answer {
    const answer = this.#hasEnded ? null : this.#thread.callBlocking(call);
    this.#hasEnded = answer === null;
    return answer;
  }
}

/** Divides a fetch of many new keys. They are locked in bucket order, which avoids deadlocks. */
function toBatches(fetch: Fetch): Fetch[] {
  if (fetch.kind !== 'start' && fetch.kind !== 'acquire') return [fetch];
  const items = fetch.items.toSorted((a, b) => a.bucket - b.bucket);
  const batches: Fetch[] = [];
  // Every batch can advance the attempt's time, so each says how far that may go.
  const { stableUntil = Infinity } = fetch;
  let start = 0;
  for (; start + MAX_READ_AHEAD_KEYS < items.length; start += MAX_READ_AHEAD_KEYS)
    batches.push({
      kind: 'acquire',
      items: items.slice(start, start + MAX_READ_AHEAD_KEYS),
      stableUntil,
    });
  return [...batches, { ...fetch, items: items.slice(start) }];
}
