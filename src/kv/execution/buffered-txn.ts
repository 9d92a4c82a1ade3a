/** Runs commands against a `TxnSource` and collects their writes as mutations. */

import { ATOMIC_FLUSH_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import { type NameRange, prefixRange } from '../../api/key-range.js';
import { MAX_REPLY_BYTES, USER_DATABASES } from '../../api/limits.js';
import { joinPacked, withShape } from '../../api/packed-reply.js';
import {
  bulk,
  type ChannelMessage,
  ITEM_OVERHEAD_BYTES,
  type KeyReport,
  logMessage,
  NULL_ARRAY,
  type PackedReply,
  type Reply,
  replyBytes,
  type ScriptLogLevel,
  type SingleResult,
  toRecorded,
} from '../../api/reply.js';
import type { Command } from '../../api/request.js';
import { type ByteKey, fromByteKey, toByteKey } from '../../common/bytes.js';
import { needsClusterVersion } from '../../common/errors.js';
import { NameMap, NameSet } from '../../common/map-key.js';
import { createPrng, type Prng } from '../../common/prng.js';
import type { EpochMs } from '../../common/time.js';
import { keyBucket } from '../../shard/slot.js';
import { runImport } from '../commands/import.js';
import { findSpec } from '../commands/table.js';
import { ATOMIC, runAtomic, runOnce } from '../commands/transaction.js';
import { type FlushTarget, isFlushed, type Mutation } from '../entry/mutation.js';
import {
  ARGUMENT_STEPS,
  type Budget,
  FAILURE_STEPS,
  KEY_STEPS,
  nameSteps,
  SHORT_BUDGET,
} from '../handler/budget.js';
import { BufferedKey, type KeyOwner } from '../handler/buffered-key.js';
import { mapToReplies } from '../handler/bulk.js';
import { CommandError, REPLY_TOO_LARGE, TxnAbortedError, wrongArity } from '../handler/errors.js';
import { Notifier } from '../handler/events.js';
import { KeyListing } from '../handler/key-listing.js';
import {
  collectParts,
  estimateSteps,
  type RangeReply,
  rangeParts,
  unpackParts,
} from '../handler/range-reply.js';
import type { ReplyStream } from '../handler/reply-stream.js';
import type { TxnSource } from '../handler/source.js';
import type {
  Audience,
  FunctionLibrary,
  Key,
  KeyPage,
  ScriptIdentity,
  Txn,
} from '../handler/txn.js';
import { UndoLog } from '../handler/undo-log.js';
import { databasesWithSeveral } from '../key-set.js';
import type { BatchMember, BatchRequest, CommandRequest, SingleRequest } from '../request.js';
import { type Args, type CommandSpec, fitsArity, isWrite, keyIndexes } from '../spec/spec.js';

const NO_MUTATIONS: readonly Mutation[] = [];
const NO_DATABASES: readonly never[] = [];
/** The memory of an open key, apart from its name and value. */
const OPEN_KEY_BYTES = 256;

/** Excludes introspection, internal reads, and scripts, whose nested commands report their own. */
const reportsMisses = ({ name, group, flags }: CommandSpec): boolean =>
  group === 'rkv'
    ? name === 'rkv.get' || name === 'rkv.mget'
    : flags.includes('readonly') && group !== 'scripting' && !/^(object|memory)\|/.test(name);

/** A report travels with the reply, and into the log with the request's deduplication record. */
const MAX_REPORT_BYTES = 1024 * 1024;

/** Collects the keys that a request turns out to use, for a client with a cache (CLIENT TRACKING). */
class KeyReporter {
  readonly #reads = new NameSet();
  #bytes = 0;

  onRead(name: Uint8Array): void {
    const key = toByteKey(name);
    if (!this.#reads.has(key) && this.#fits(key, 1)) this.#reads.add(key);
  }

  /**
   * Returns null if there is nothing to report.
   *
   * @param hasFlushed - A flush names no keys, so the client must then drop its whole cache.
   */
  finish(mutations: readonly Mutation[], source: TxnSource, hasFlushed: boolean): KeyReport | null {
    if (this.#bytes === 0 && mutations.length === 0 && !hasFlushed) return null;
    const isIncomplete = hasFlushed || this.#bytes > MAX_REPORT_BYTES;
    const reads = isIncomplete ? null : Array.from(this.#reads, bulk);
    const writes = mutations
      .filter(({ ref }) => this.#fits(ref.key, 3))
      .map(({ ref }) => [bulk(ref.key), ref.database] as const);
    return { scriptReads: reads, writes, revision: writes.length === 0 ? 0 : source.revision };
  }

  #fits(key: string, items: number): boolean {
    this.#bytes += key.length + items * ITEM_OVERHEAD_BYTES;
    return this.#bytes <= MAX_REPORT_BYTES;
  }
}

/**
 * Unwinds a companion that must run after the long command has committed. It differs from
 * `OVER_BUDGET`, with which a worker ends the whole run.
 */
const COMPANION_LEFT_OUT = new Error('a command cannot run together with the long command');

/** The outcome of `BufferedTxn.runWithCompanions`. */
export type CompanionRun =
  /** A result for the long command, and one for each companion unless the long command has failed. */
  | { readonly kind: 'ran'; readonly results: readonly SingleResult[] }
  /** The transaction must be discarded. Only the first `fittingCount` companions can run with it. */
  | { readonly kind: 'left-out'; readonly fittingCount: number };

/** A flush that a transaction has run. */
interface Flush {
  readonly target: FlushTarget;
  /** Restores the keys that were first opened after it, if it is rolled back. */
  readonly undoLaterKeys: (() => void)[];
}

/** One attempt at a request. */
export class BufferedTxn implements Txn, KeyOwner {
  readonly source: TxnSource;
  readonly notifier: Notifier | null;
  database = 0;
  scriptIdentity: ScriptIdentity | undefined;
  scripts: Map<string, Uint8Array> | null = null;
  library: FunctionLibrary | null | undefined;
  undoLog: UndoLog | null = null;
  /** Execution budget used so far. */
  steps = 0;
  /** The writes of a successful `run`. */
  mutations = NO_MUTATIONS;
  /** What a successful `run` has flushed. That takes effect before `mutations`. */
  flushes: readonly FlushTarget[] = NO_DATABASES;
  /** Whether `call` has run a write command, even one that failed or changed nothing. */
  hasCalledWrite = false;
  readonly #seed: number;
  readonly #budget: Budget;
  #maxSteps: number;
  /** The value of `steps` beyond which the running companion is too long. Infinity while none runs. */
  #companionStepLimit = Infinity;
  #random: Prng | null = null;
  #retainedBytes = 0;
  #messages: ChannelMessage[] | null = null;
  /** In the order in which they were opened. */
  readonly #keys: BufferedKey[] = [];
  /** By database and name. Omits the first key, so that most commands need no map. */
  readonly #keysByName: (NameMap<BufferedKey> | undefined)[] = [];
  /** Oldest first. Omits a flush of databases that an earlier one covers. */
  #flushes: readonly Flush[] = NO_DATABASES;
  #listing: KeyListing | null = null;
  #reporter: KeyReporter | null = null;
  /** In an import batch, only the Redis server that is being followed decides what has expired. */
  #ignoresExpiry = false;

  /** @param seed - Must be the same for every attempt, so that a rerun reads what was loaded. */
  constructor(source: TxnSource, seed: number, budget = SHORT_BUDGET) {
    this.source = source;
    this.#budget = budget;
    this.#maxSteps = budget.steps;
    this.notifier = source.keyspaceEvents === 0 ? null : new Notifier(this, source.keyspaceEvents);
    this.#seed = seed;
  }

  get now(): EpochMs {
    // A transaction's time is that of its start. If a ZINTERSTORE takes two seconds, a companion that
    // sets a TTL of one second would leave a key that has expired before the client gets its replies.
    if (this.#companionStepLimit !== Infinity) throw COMPANION_LEFT_OUT;
    return this.source.now;
  }

  get wallOffsetMs(): number {
    return this.source.wallOffsetMs;
  }

  get replyStream(): ReplyStream | undefined {
    return this.undoLog === null ? this.#budget.replyStream : undefined;
  }

  /** Whether any key that the request has opened exists. */
  get hasExistingKey(): boolean {
    return this.#keys.some((key) => key.exists);
  }

  /** The databases in which a successful `run` has created or deleted several keys. */
  get keySetChanges(): readonly number[] {
    if (this.mutations.length < 2) return NO_DATABASES;
    const changed = this.#keys.filter((key) => key.isCreatedOrDeleted);
    return databasesWithSeveral(changed.map(({ ref }) => ref));
  }

  get random(): Prng {
    this.#random ??= createPrng(this.#seed);
    return this.#random;
  }

  /**
   * Runs the request and sets `mutations`. Call once.
   *
   * @returns A result whose reply is an error if the command failed or exceeded a limit.
   * @throws Whatever the source throws, and `OVER_BUDGET`.
   */
  run(request: SingleRequest): SingleResult {
    this.scriptIdentity = request.scriptIdentity;
    if (request.reportsKeys) this.#reporter = new KeyReporter();
    try {
      const result = this.#runRequest(request);
      this.#collectMutations();
      const written = request.isWrite ? this.mutations : [];
      const report = this.#reporter?.finish(written, this.source, this.flushes.length > 0);
      return report ? { ...result, keyReport: report } : result;
    } catch (error) {
      if (error instanceof CommandError || error instanceof TxnAbortedError)
        return { reply: error.reply };
      throw error;
    }
  }

  /**
   * Like `run`, for a long command and its companions. Each has its own result, but they share one list
   * of `mutations`, which has only the net change to each key.
   *
   * @param steps - Together, the companions may take this many steps more than the long command has.
   *   They can thus read all that it has computed, but hold its locks only about twice as long.
   */
  runWithCompanions(
    first: SingleRequest,
    companions: readonly CommandRequest[],
    steps: number,
  ): CompanionRun {
    const results: SingleResult[] = [];
    try {
      results.push(this.#runRequest(first));
      this.#companionStepLimit = 2 * this.steps + steps;
      this.#maxSteps = Math.min(this.#maxSteps, this.#companionStepLimit);
      let bytes = 0;
      for (const companion of companions) {
        const result = this.#takeResult(this.#withSavepoint(() => this.#runMember(companion)));
        bytes += replyBytes(toRecorded(result));
        // The replies of a group are never streamed.
        if (bytes > MAX_REPLY_BYTES) throw COMPANION_LEFT_OUT;
        results.push(result);
      }
      this.#companionStepLimit = Infinity;
      this.#collectMutations();
      return { kind: 'ran', results };
    } catch (error) {
      // The savepoint cannot undo such a companion, which may have stopped in the middle of a tree edit.
      if (error === COMPANION_LEFT_OUT)
        return { kind: 'left-out', fittingCount: results.length - 1 };
      // A companion's own error ends at its savepoint, so this is the long command's. Nothing is written.
      if (error instanceof CommandError) return { kind: 'ran', results: [{ reply: error.reply }] };
      throw error;
    }
  }

  #runRequest(request: SingleRequest): SingleResult {
    const reply = request.kind === 'batch' ? this.#runBatch(request) : this.#runMember(request);
    const result = this.#takeResult(reply);
    const bytes = replyBytes(toRecorded(result));
    if (bytes === Infinity) throw REPLY_TOO_LARGE;
    this.checkSize(bytes);
    return result;
  }

  /** Combines a reply with the messages that were published since the last result. */
  #takeResult(reply: Reply): SingleResult {
    const messages = this.#messages?.length ? this.#messages : undefined;
    this.#messages = null;
    return { reply, messages };
  }

  #collectMutations(): void {
    this.mutations = this.#keys.map((key) => key.mutation()).filter((each) => each !== null);
    if (this.#flushes.length === 0) return;
    const targets = this.#flushTargets;
    this.flushes = targets.includes(null) ? [null] : targets;
  }

  #runBatch({ watched, members, importHeader }: BatchRequest): Reply {
    this.#ignoresExpiry = importHeader !== null;
    for (const { key, database, revision } of watched) {
      if (this.key(key, database).hasChangedSince(revision)) return NULL_ARRAY;
    }
    if (importHeader !== null)
      return runImport(this, importHeader, members, (member) => this.#runMember(member));
    if (members[0]?.kind === 'command' && members[0].name === ATOMIC)
      return runAtomic(this, members, (member) => this.#runMember(member));
    return mapToReplies(this, members, (member) =>
      this.#withSavepoint(() => this.#runMember(member)),
    );
  }

  #runMember(request: BatchMember): Reply {
    if (request.kind === 'once') return runOnce(this, request.idempotencyKey, request.command);
    this.library = request.library;
    return this.#runHandler(request.spec, request);
  }

  replyWithRange(key: Key, range: RangeReply): Reply {
    if (this.replyStream === undefined) {
      const steps = estimateSteps(range, key);
      if (this.#mayPackReply && range.orderBy === undefined)
        this.source.deferIfLong?.((key as BufferedKey).ref, range, steps);
      this.expect(steps);
    }
    return this.replyWithParts(rangeParts(this, key, range));
  }

  replyWithParts(lazyParts: Iterable<PackedReply>): Reply {
    if (this.replyStream !== undefined) return this.replyStream.parts(lazyParts);
    const parts = collectParts(this, lazyParts);
    if (this.#mayPackReply) return joinPacked(parts);
    return withShape((parts[0] as PackedReply).shape, unpackParts(this, parts));
  }

  /** The reply of a nested command, which has an undo log, is read by the handler that has called it. */
  get #mayPackReply(): boolean {
    return this.source.packsReplies === true && this.undoLog === null;
  }

  call(command: Command): Reply {
    return this.#withSavepoint(() => {
      const { name, args } = command;
      const spec = findSpec(name);
      if (spec === undefined)
        throw new CommandError(`ERR unknown command '${name}'`, 'UNKNOWN_COMMAND');
      if (!fitsArity(spec, args)) throw wrongArity(name);
      if (isWrite(spec)) this.hasCalledWrite = true;
      if (this.#reporter !== null && spec.flags.includes('readonly'))
        for (const i of keyIndexes(spec, args)) this.#reporter.onRead(args[i] as Uint8Array);
      return this.#runHandler(spec, command);
    });
  }

  /** If `run` throws a `CommandError`, rolls back its writes and returns the error. */
  #withSavepoint(run: () => Reply): Reply {
    const { database, undoLog: outerLog } = this;
    const undoLog = new UndoLog();
    this.undoLog = undoLog;
    try {
      const reply = run();
      if (outerLog !== null) undoLog.mergeInto(outerLog);
      return reply;
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      this.charge(FAILURE_STEPS);
      undoLog.rollBack();
      return error.reply;
    } finally {
      this.database = database;
      this.undoLog = outerLog;
    }
  }

  key(name: Uint8Array, database = this.database): Key {
    this.charge(KEY_STEPS + nameSteps(name));
    const key = toByteKey(name);
    const first = this.#keys[0];
    if (first?.ref.key === key && first.ref.database === database) return first;
    const known = this.#keysByName[database]?.get(key);
    if (known !== undefined) return known;
    const opened = new BufferedKey(this, { bucket: keyBucket(name), database, key });
    if (first !== undefined) {
      this.retain(OPEN_KEY_BYTES + name.length);
      this.#keysByName[database] ??= new NameMap();
      this.#keysByName[database].set(key, opened);
    }
    this.#keys.push(opened);
    if (this.#flushes.length > 0) this.#findFlush(database)?.undoLaterKeys.push(opened.onFlushed());
    return opened;
  }

  flush(target: FlushTarget): void {
    if (this.source.clusterVersion < ATOMIC_FLUSH_CLUSTER_VERSION) {
      for (const key of this.#openStoredKeys(target)) key.delete();
      return;
    }
    const flush = target === null ? 'all' : 'database';
    const locked = this.source.scanKeys({ database: target ?? 0, from: '', to: null, flush });
    if (locked.needsKeyLocks) this.#openStoredKeys(target);
    this.charge(KEY_STEPS * (1 + this.#keys.length));
    for (const key of this.#keys) {
      const wasFlushed = this.#findFlush(key.ref.database) !== undefined;
      if (!isFlushed([target], key.ref.database)) key.copyIfMovedFrom(target);
      else {
        const undo = key.onFlushed();
        // A repeated flush finds no stored key. Its undo is then like that of a write, and only the first is kept.
        this.undoLog?.push(undo, wasFlushed ? key : undo);
      }
    }
    const earlier = this.#flushes;
    if (earlier.some((each) => each.target === null || each.target === target)) return;
    const added: Flush = { target, undoLaterKeys: [] };
    this.#setFlushes([...earlier, added]);
    this.undoLog?.push(() => {
      for (const undo of added.undoLaterKeys) undo();
      this.#setFlushes(earlier);
    });
  }

  /** Includes expired keys, since DBSIZE counts them. */
  #openStoredKeys(target: FlushTarget): Key[] {
    return (target === null ? USER_DATABASES : [target]).flatMap((database) =>
      this.scanKeys(prefixRange(''), database, true).map((key) =>
        this.key(fromByteKey(key), database),
      ),
    );
  }

  #findFlush(database: number): Flush | undefined {
    return this.#flushes.find(({ target }) => isFlushed([target], database));
  }

  get #flushTargets(): FlushTarget[] {
    return this.#flushes.map(({ target }) => target);
  }

  #setFlushes(flushes: readonly Flush[]): void {
    this.#flushes = flushes;
    this.#listing = null;
  }

  publish(message: ChannelMessage): void {
    this.retain(replyBytes(message));
    this.#messages ??= [];
    this.#messages.push(message);
    this.undoLog?.push(() => this.#messages?.pop());
  }

  log(level: ScriptLogLevel, text: string): void {
    this.publish(logMessage(level, text));
  }

  countReceivers(audience: Audience, channel: Uint8Array): number {
    // The source remembers each count.
    this.retain(replyBytes([channel]));
    return this.source.countReceivers(`${audience}:${toByteKey(channel)}`);
  }

  scanKeys({ from, to }: NameRange, database = this.database, includesExpired = false) {
    return this.#keyListing().scan({ database, from, to, includesExpired });
  }

  walkKeys(prefix: ByteKey, cursor: number, count: number): KeyPage {
    return this.#keyListing().walk(this.database, prefix, cursor, count);
  }

  countKeys(): number {
    return this.#keyListing().count(this.database);
  }

  #keyListing(): KeyListing {
    this.#listing ??= new KeyListing(this, this.#keys, this.#flushTargets);
    return this.#listing;
  }

  isExpired(expiresAt: EpochMs | null): boolean {
    return expiresAt !== null && !this.#ignoresExpiry && this.source.isExpired(expiresAt);
  }

  charge(steps: number): void {
    this.steps += Math.ceil(steps);
    if (this.steps > this.#maxSteps) this.#extendBudget();
  }

  expect(steps: number): void {
    if (this.#budget.isFixed && this.steps + steps > this.#maxSteps) this.charge(steps);
  }

  #extendBudget(): void {
    if (this.steps > this.#companionStepLimit) throw COMPANION_LEFT_OUT;
    this.#maxSteps = Math.min(this.#budget.extend(this.steps), this.#companionStepLimit);
  }

  checkSize(bytes: number, newBytes?: number): void {
    if (bytes > this.#budget.bytes) this.#budget.onTooManyBytes();
    if (newBytes !== undefined) this.#budget.allocate?.(newBytes);
  }

  requireClusterVersion(version: number, feature: string): void {
    const current = this.source.clusterVersion;
    if (current < version)
      throw new CommandError(`ERR ${needsClusterVersion(feature, version, current)}`, 'CONFLICT');
  }

  retain(bytes: number): void {
    this.#retainedBytes += bytes;
    this.checkSize(this.#retainedBytes);
  }

  #runHandler(spec: CommandSpec, { name, database, args }: Command): Reply {
    if (spec.handler === undefined)
      throw new CommandError(`ERR '${name}' is not allowed in a transaction`, 'NOT_ALLOWED');
    this.database = database;
    this.charge(args.length * ARGUMENT_STEPS);
    const reply = spec.handler(this, args);
    if (this.notifier?.isEnabled('keymiss') && reportsMisses(spec)) this.#notifyMisses(spec, args);
    return reply;
  }

  #notifyMisses(spec: CommandSpec, args: Args): void {
    for (const index of keyIndexes(spec, args)) {
      const key = this.key(args[index] as Uint8Array);
      if (!key.exists) key.notify('keymiss');
    }
  }
}
