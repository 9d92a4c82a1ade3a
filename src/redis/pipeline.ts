/**
 * Schedules one connection's pipelined commands and writes their replies in request order.
 *
 * Data commands wait in lanes (see lane.ts), which send them in groups. A barrier (a blocking,
 * keyspace-wide or multi-step local command) waits for all earlier commands and holds back later
 * ones. A command whose `Ordering` differs from that of the running commands waits in the same way,
 * and then joins its lane.
 *
 * If the cluster fails to run a command, the commands behind it are refused, since they would
 * otherwise take effect without it or before it. Commands that only change the connection's state,
 * such as SELECT, still run, so that the client and the server agree on that state.
 */

import { RkvError } from '../api/errors.js';
import { errorReply, isArrayReply, REPLY_LOST, type Reply } from '../api/reply.js';
import { LINEARIZABLE, type ReadMode } from '../api/request.js';
import { Waiter } from '../cluster/blocking/blocking-service.js';
import type { Routed, RoutedResponse } from '../cluster/router/types.js';
import type { Steps } from '../common/steps.js';
import type { MonoMs } from '../common/time.js';
import { planWait, type WaitPlan } from '../kv/commands/blocking.js';
import { acceptRepeatedChange } from '../kv/commands/scripting.js';
import type { Args } from '../kv/commands/spec.js';
import {
  type CommandRequest,
  commandRequest,
  type GroupMember,
  groupRequest,
  isPublishRequest,
  type Request,
} from '../kv/request.js';
import { SHED } from '../server/admission.js';
import { USER_CHANGED } from '../server/auth/caller.js';
import { parseRequest } from '../server/validator.js';
import { audit, authorize } from './authorize.js';
import { type Client, type ClientControl, RUNS_IN_MULTI, selectReadMode } from './client.js';
import { checkCrossDatabase, checkRedirect } from './cluster-rules.js';
import type { Command as Parsed } from './codec/command.js';
import { ReplyWriter } from './codec/reply-writer.js';
import { enqueue, flagTransactionError, takeSimpleTransaction } from './commands/transactions.js';
import { Lane, orderingOf, PendingCommand } from './lane.js';
import { feedMonitors } from './monitor.js';
import {
  type LocalSpec,
  type Ordering,
  type RegisteredCommand,
  type RespContext,
  resolveCommand,
  restrictToSubscriberMode,
} from './registry.js';
import {
  errorText,
  isLargeResult,
  reportHandlerError,
  resultBytes,
  runHandler,
  writeExecResult,
  writeExecResultInSteps,
  writeResult,
  writeResultInSteps,
} from './results.js';
import { Spool } from './spool.js';

/** Immediate replies (errors, QUEUED) are cheap, so they are timed in groups. */
const REPLIES_PER_CLOCK_CHECK = 64;

const SKIPPED = new RkvError(
  'NOT_READY',
  'not run, because another command of the pipeline failed',
);

/**
 * Whether a result leaves a gap in the connection's sequence of commands. A full disk does not: like
 * OOM in Redis, it rejects one command, and must let the deletes behind it run.
 */
const leavesGap = (result: RoutedResponse): result is RkvError =>
  result instanceof RkvError &&
  (result.retryable ? result.code !== 'FULL' : mayHaveApplied(result));

const mayHaveApplied = (result: RoutedResponse): boolean =>
  result instanceof RkvError && (result.kind === 'unknown' || result.kind === 'fatal');

const withKeyReports = (routed: Routed, commands: readonly PendingCommand[]): Routed => ({
  ...routed,
  onKeyReport(report, member) {
    const tracked = commands[member]?.tracked;
    if (tracked) tracked.report = report;
  },
});

/** Cancels a blocking command whose connection is closing. This reply is never sent. */
const ABANDONED = errorReply('INTERNAL', 'ERR the connection is closing');

export class Pipeline {
  readonly #context: RespContext;
  readonly #client: Client;
  readonly #out: ReplyWriter;
  readonly #connection: ClientControl;
  readonly #sequentialLane = new Lane(null);
  /** The cluster port's lanes that have commands. */
  readonly #bucketLanes = new Map<number, Lane>();
  /** The lanes that have commands but no request in flight. */
  #readyLanes: Lane[] = [];
  /** The reply queue: every command whose reply has not been written, in request order. */
  #head: PendingCommand | null = null;
  #tail: PendingCommand | null = null;
  /** Number of unfinished data commands, excluding the barrier. */
  #runningCount = 0;
  #barrier: PendingCommand | null = null;
  #barrierRunning = false;
  /** Whether the barrier is blocked by CLIENT PAUSE. */
  #paused = false;
  #closed = false;
  #mayBlock = true;
  #hasInputEnded = false;
  #isMuted = false;
  /** The ordering that all running commands have in common. */
  #ordering: Ordering = 'sequential';
  /** Until this `sequential` command completes, `by-bucket` commands join its lane. */
  #lastSequential: PendingCommand | null = null;
  /** Whether commands are refused after a failure. A failure in a bucket's lane affects only that lane. */
  #hasFailed = false;
  isMidPipeline = false;
  readonly isPatient = true;
  /** The first command's large reply is being encoded. No request is sent until its size is known. */
  #isEncoding = false;
  /** The open spools of this connection's replies, or null if there are none. */
  #spools: Set<Spool> | null = null;
  /** The number of commands whose replies have not been written. */
  inFlight = 0;
  inFlightBytes = 0;
  inFlightArguments = 0;
  /** Size of the results queued behind an unfinished command. */
  bufferedBytes = 0;
  /** Immediate replies since the last clock check. */
  #immediateReplies = 0;
  /** Whether the pipeline accepts no command until the scheduler's next time slice. */
  #yielding = false;

  constructor(context: RespContext, client: Client, out: ReplyWriter) {
    this.#context = context;
    this.#client = client;
    this.#out = out;
    this.#connection = client.control;
  }

  get canAccept(): boolean {
    if (this.#yielding) return false;
    if (this.inFlight === 0) return true;
    const { inFlight, inFlightBytes } = this.#context.limits;
    return this.#barrier === null && this.inFlight < inFlight && this.inFlightBytes < inFlightBytes;
  }

  get idle(): boolean {
    return this.#head === null;
  }

  get hasLeft(): boolean {
    return this.#hasInputEnded || this.#closed;
  }

  /** Call once all that the client has sent is answered. After a failure, commands then run again. */
  onPipelineEnd(): void {
    this.isMidPipeline = false;
    this.#hasFailed = false;
  }

  /**
   * Sends the next request of each idle lane, unless too many replies are unsent. Call after passing
   * all available input to `onCommand`, so that commands that arrive together share a group.
   */
  dispatch(): void {
    const lanes = this.#readyLanes;
    if (lanes.length === 0) return;
    this.#readyLanes = [];
    for (const lane of lanes) {
      if (this.#closed) return;
      if (this.#maySend(lane)) this.#send(lane);
      else this.#readyLanes.push(lane);
    }
  }

  /** From now on, a blocking command closes the connection, unless it has already taken data. */
  stopBlocking(): void {
    this.#mayBlock = false;
    this.#client.waiter?.cancel(ABANDONED);
  }

  /** A client that has finished sending may have exited, so a blocking pop could lose an element. */
  onInputEnd(): void {
    this.#hasInputEnded = true;
    this.stopBlocking();
  }

  /** Discards further replies. Reads are then skipped, and no longer wait for CLIENT PAUSE. */
  mute(): void {
    this.#isMuted = true;
    this.onInputEnd();
    const { pause } = this.#context;
    if (!this.#paused || (this.#barrier && pause.blocks(this.#barrier.entry, true))) return;
    pause.removeClient(this.#client);
    this.#paused = false;
    this.#maybeRunBarrier();
  }

  /** Discards pending commands and any later results. */
  close(): void {
    for (let pending = this.#head; pending !== null; pending = pending.next)
      if (pending.request !== null && !pending.wasRouted && !pending.completed)
        this.#context.stats.onDropped(pending.entry);
    this.stopBlocking();
    this.#closed = true;
    this.#closeSpools();
    this.#head = null;
    this.#tail = null;
  }

  /** @param prepared - What a large data command has already been parsed into. */
  onCommand(parsed: Parsed, arrivedAt: number, prepared?: Request | RkvError): void {
    const client = this.#client;
    const { stats, registry } = this.#context;
    stats.commands++;

    client.lastActiveAt = arrivedAt;
    const off = client.reply === 'off';
    let silent = off || this.#isMuted;
    if (client.reply === 'skip') {
      client.reply = 'on';
      silent = true;
    }
    const resolved = resolveCommand(registry, parsed);
    const entry = client.isInSubscriberMode ? restrictToSubscriberMode(resolved) : resolved;
    client.tracker?.onCommand(
      typeof entry === 'string' ? '' : entry.fullName,
      !!client.transaction,
    );
    if (typeof entry === 'string') {
      if (HTTP_TOKENS.has(parsed.name(0))) {
        client.control.warn(HTTP_REFUSED);
        client.control.destroy();
        return;
      }
      this.replyError(flagTransactionError(client, entry), silent);
      return;
    }
    client.lastCommand = entry.fullName;
    const { spec, fullName: name, nameTokens } = entry;
    const isQueued = client.transaction !== null && !RUNS_IN_MULTI.has(name);
    if (this.#isMuted && !isQueued && spec.flags.includes('readonly') && spec.group !== 'scripting')
      return;
    const args = isQueued ? parsed.retainedArgs(nameTokens) : parsed.args(nameTokens);
    const { transaction } = client;
    const { database } = transaction ?? client;
    let request: Request | RkvError | null = null;
    const isData = spec.kind === 'data' || (isQueued && spec.kind === 'local' && spec.dataSpec);
    if (isData) request = prepared ?? parseRequest({ name, database, args });
    else if (name === 'exec') request = takeSimpleTransaction(client);
    if (!this.#authorize(entry, args, request, silent)) return;
    if (this.#context.monitors.size > 0) feedMonitors(this.#context, client, entry, parsed);
    if (isQueued) {
      const errorMessage = enqueue(this.#context, client, entry, args, request);
      if (errorMessage === null) this.#replyImmediately((out) => out.simple('QUEUED'), silent);
      else this.replyError(flagTransactionError(client, errorMessage), silent);
      return;
    }
    const size = parsed.end(parsed.argc - 1) - parsed.start(0);
    const block = request === null ? null : transaction;
    const pending = new PendingCommand(entry, args, size + (block?.bytes ?? 0), arrivedAt);
    pending.queued = block?.queued ?? null;
    // These commands can turn replies back on, in which case they reply themselves.
    const reenablesReplies =
      entry.fullName === 'client|reply' || (off && entry.fullName === 'reset');
    pending.silent = this.#isMuted || (silent && !reenablesReplies);
    if (this.#context.pause.blocks(entry, this.#isMuted)) this.#waitForUnpause();
    if (request !== null) this.#startData(pending, request);
    else if (spec.kind === 'local') this.#startLocal(pending, spec);
  }

  /** Replies with an error and returns false unless the client may run the command. */
  #authorize(
    entry: RegisteredCommand,
    args: Args,
    request: Request | RkvError | null,
    silent: boolean,
  ): boolean {
    const { auth } = this.#context;
    if (!auth.isEnabled) return true;
    const client = this.#client;
    const denial = authorize(client.caller, entry, args, request);
    // EXEC audits the commands that were queued.
    if (denial !== null || client.transaction === null)
      audit(this.#context, client, entry, request, denial);
    if (denial === null) return true;
    entry.stats.rejected++;
    this.replyError(flagTransactionError(client, errorText(denial)), silent);
    return false;
  }

  /** Fails a command whose permission was revoked while it was queued. */
  #rejectIfRevoked(pending: PendingCommand): boolean {
    const denial = this.#recheckAccess(pending);
    if (denial !== null) this.#onResult(pending, denial);
    return denial !== null;
  }

  #recheckAccess(pending: PendingCommand, request = pending.request): RkvError | null {
    const { entry, args } = pending;
    const denial = authorize(this.#client.caller, entry, args, request);
    if (denial !== null) audit(this.#context, this.#client, entry, request, denial);
    return denial;
  }

  /**
   * Call when the client's permissions change. Queued commands will be checked again, and a blocking
   * command that is no longer allowed ends with an error.
   */
  reauthorize(): void {
    for (let pending = this.#head; pending !== null; pending = pending.next)
      pending.runsAlone = true;
    const { waiter, caller } = this.#client;
    const request = waiter && this.#barrier?.request;
    const denial = request && caller.checkRequest(request);
    if (denial) waiter?.cancel(errorReply(denial.code, errorText(denial)));
  }

  #waitForUnpause(): void {
    this.#paused = true;
    this.#context.pause.onResume(this.#client, () => {
      this.#paused = false;
      this.#maybeRunBarrier();
    });
  }

  /** Queues an error reply in request order. */
  replyError(text: string, silent = false): void {
    this.#context.stats.onRejected(text);
    this.#replyImmediately((out) => out.error(text), silent);
  }

  #replyImmediately(write: (out: ReplyWriter) => void, silent: boolean): void {
    if (++this.#immediateReplies >= REPLIES_PER_CLOCK_CHECK) this.#maybeYield();
    if (silent) return;
    if (this.#head === null) write(this.#out);
    else {
      const writer = new ReplyWriter(this.#out.protocol);
      write(writer);
      const pending = PendingCommand.fromEncodedReply(writer.take());
      this.bufferedBytes += pending.resultBytes;
      this.#append(pending);
    }
    this.#connection.onProgress();
  }

  #maybeYield(): void {
    const { scheduler, clock } = this.#context;
    this.#immediateReplies = 0;
    scheduler.charge(clock.monotonic());
    if (!scheduler.mustWait) return;
    this.#yielding = true;
    scheduler.run(() => {
      this.#yielding = false;
      if (!this.#closed) this.#connection.onProgress();
    });
  }

  #append(pending: PendingCommand): void {
    if (this.#tail === null) this.#head = pending;
    else this.#tail.next = pending;
    this.#tail = pending;
    this.inFlight++;
    this.inFlightBytes += pending.size;
    this.inFlightArguments += pending.argumentCount;
  }

  #startData(pending: PendingCommand, request: Request | RkvError): void {
    const { entry } = pending;
    const errorMessage = this.#findRejection(pending, request);
    if (errorMessage !== null) {
      if (this.#hasFailed) this.#countIfDropped(pending, SKIPPED);
      entry.stats.rejected++;
      this.replyError(errorMessage, pending.silent);
      return;
    }
    pending.request = request as Request;
    this.#track(pending, pending.request);
    this.#append(pending);
    if (!this.#paused && this.#joinLane(pending)) return;
    this.#barrier = pending;
    this.#maybeRunBarrier();
  }

  /** Returns false if the command is a barrier, or cannot overlap the running commands. */
  #joinLane(pending: PendingCommand): boolean {
    const request = pending.request as Request;
    const own = orderingOf(this.#client.mode, pending.entry, request);
    if (own === 'barrier') return false;
    // Otherwise, alternating between the two orderings would cost a round trip per command.
    const ordering = this.#lastSequential === null ? own : 'sequential';
    if (this.#runningCount > 0 && ordering !== this.#ordering) return false;
    if (own === 'sequential') this.#lastSequential = pending;
    this.#ordering = ordering;
    this.#runningCount++;
    const lane =
      ordering === 'sequential' ? this.#sequentialLane : this.#laneOf(request.primaryBucket);
    if (lane.head === null) this.#readyLanes.push(lane);
    lane.push(pending);
    return true;
  }

  #track(pending: PendingCommand, request: Request): void {
    const { tracker } = this.#client;
    if (tracker !== null) pending.tracked = this.#context.tracking.begin(tracker, request);
  }

  #findRejection({ args, entry }: PendingCommand, request: Request | RkvError): string | null {
    if (request instanceof RkvError) return errorText(request);
    if (this.#hasFailed) return errorText(SKIPPED);
    const moved = checkRedirect(this.#context, this.#client, entry, args);
    return moved ?? checkCrossDatabase(request, this.#client.mode);
  }

  #laneOf(bucket: number): Lane {
    let lane = this.#bucketLanes.get(bucket);
    if (lane === undefined) {
      lane = new Lane(bucket);
      this.#bucketLanes.set(bucket, lane);
    }
    return lane;
  }

  #maySend(lane: Lane): boolean {
    if (this.#isEncoding || this.#connection.awaitsMemory) return false;
    const room = this.#context.limits.unsentBytes - this.#connection.unsentBytes;
    // Buffered replies cannot be sent until the first command completes, so they must not delay it.
    if (lane.head === this.#head) return room + this.bufferedBytes > 0;
    return room > 0 && !lane.isThrottled && !this.#spools?.size;
  }

  #send(lane: Lane): void {
    const group = lane.nextGroup();
    const first = group[0] as PendingCommand;
    const work =
      group.length === 1
        ? (first.request as Request)
        : groupRequest(group.map(({ request }) => request as GroupMember));
    const read = selectReadMode(this.#client, this.#context.limits);
    this.#route(work, read, group, (response) => this.#onResponse(lane, group, response));
  }

  #onResponse(lane: Lane, group: readonly PendingCommand[], response: RoutedResponse): void {
    if (this.#closed) return;
    if (this.#shouldReread(lane, group, response)) lane.isThrottled = true;
    else if (group.length === 1 || response === SHED || mayHaveApplied(response)) {
      lane.onResponse(group.length, group.length);
      if (leavesGap(response) && lane === this.#sequentialLane) this.#hasFailed = true;
      for (const { request } of group) {
        // A read has no outcome to be unsure about, but the writes behind it may have run.
        const isRead = !request?.isWrite && !isPublishRequest(request as Request);
        const isLost = isRead && group.length > 1 && response !== SHED;
        this.#complete(lane.shift(), isLost ? REPLY_LOST : response);
      }
      if (leavesGap(response)) while (lane.head !== null) this.#complete(lane.shift(), SKIPPED);
    } else if (response instanceof RkvError || !isArrayReply(response)) {
      // The group was refused as a whole. Resend its commands singly, so that only those at fault fail.
      const isFull = response instanceof RkvError && response.code === 'FULL';
      const growing = isFull ? group.filter(({ request }) => request?.growsData) : [];
      for (const pending of growing.length > 0 ? growing : group) pending.runsAlone = true;
    } else {
      lane.onResponse(group.length, response.length);
      for (const reply of response) this.#complete(lane.shift(), reply);
    }
    if (lane.head !== null) this.#readyLanes.push(lane);
    else if (lane.bucket !== null) this.#bucketLanes.delete(lane.bucket);
    this.#onProgress();
  }

  /**
   * Whether to discard the replies of reads that do not fit in memory, and run the reads again later.
   * That avoids an eviction, and is safe because the commands behind them in the lane keep waiting.
   */
  #shouldReread(lane: Lane, group: readonly PendingCommand[], response: RoutedResponse): boolean {
    const mayWait = this.#context.pool.memory.isLow && group.every(isPlainRead);
    if (mayWait && !this.#connection.admitReply(resultBytes(response))) return true;
    if (lane.head === this.#head || lane.bucket === null) return false;
    if (group.some(({ request }) => request?.isWrite)) return false;
    if (isLargeResult(response)) return true;
    const bytes = this.#connection.unsentBytes + resultBytes(response);
    return bytes > this.#context.limits.outputBytes / 2;
  }

  /** Runs a command that is in no lane. */
  #execute(pending: PendingCommand): void {
    const read = selectReadMode(this.#client, this.#context.limits);
    const isCluster = this.#client.mode !== 'standalone';
    const { entry, request } = pending;
    this.#route(request as Request, read, [pending], (result) =>
      this.#onResult(pending, isCluster ? acceptRepeatedChange(entry.fullName, result) : result),
    );
  }

  /** Routes a request of a local command. */
  async #routeLocal(pending: PendingCommand, request: Request): Promise<RoutedResponse> {
    if (request.kind === 'batch') this.#track(pending, request);
    const result = await new Promise<RoutedResponse>((done) =>
      this.#route(request, LINEARIZABLE, [pending], done),
    );
    this.#failOnGap(result);
    if (request.isWrite) this.#countIfDropped(pending, result);
    return result;
  }

  #route(
    work: Request,
    read: ReadMode,
    commands: readonly PendingCommand[],
    done: (result: RoutedResponse) => void,
  ): void {
    const first = commands[0] as PendingCommand;
    // A local command is checked by its own name and arguments, except for the batch of an EXEC.
    const checked = work.kind === 'batch' ? work : first.request;
    const denial = first.runsAlone ? this.#recheckAccess(first, checked) : null;
    if (denial !== null || this.#hasFailed) {
      done(denial ?? SKIPPED);
      return;
    }
    for (const command of commands) command.wasRouted = true;
    const { router, clock, limits, auth } = this.#context;
    // The timeout starts now, so waiting for earlier commands does not count against it.
    const deadline = (clock.monotonic() + limits.timeoutMs) as MonoMs;
    const { caller, address } = this.#client;
    const onAudit = auth.scriptAuditor(caller, address);
    // A local command's handler reads the replies of its requests, so they cannot be spooled.
    const openSink = first.request === null ? undefined : this.#openSpool;
    const routed = caller.scope({
      work,
      requestId: null,
      read,
      deadline,
      onAudit,
      requester: this,
      openSink,
    });
    router.execute(
      this.#client.tracker === null ? routed : withKeyReports(routed, commands),
      (result) => {
        if (result !== SHED) this.isMidPipeline = true;
        // Resends under the user's new permissions. Not for a group, which `#onResponse` splits, or
        // for a local command inside an EXEC, which the permission check above would not cover.
        const shouldResend =
          result === USER_CHANGED &&
          !this.#closed &&
          this.#client.caller !== caller &&
          commands.length === 1 &&
          (checked !== null || first.entry.fullName !== 'exec');
        if (shouldResend) this.#route(work, read, commands, done);
        else done(result);
      },
    );
  }

  /** A client that has left cannot retry a command that the cluster did not run. */
  #countIfDropped({ entry }: PendingCommand, result: RoutedResponse): void {
    if (!this.#hasInputEnded || !(result instanceof RkvError)) return;
    if (result.retryable && !mayHaveApplied(result)) this.#context.stats.onDropped(entry);
  }

  #failOnGap(result: RoutedResponse): void {
    if (leavesGap(result) && this.#client.mode === 'standalone') this.#hasFailed = true;
  }

  #onResult(pending: PendingCommand, result: RoutedResponse): void {
    if (this.#closed) return;
    this.#complete(pending, result);
    this.#onProgress();
  }

  #complete(pending: PendingCommand, result: RoutedResponse): void {
    this.#failOnGap(result);
    this.#countIfDropped(pending, result);
    pending.result = result;
    // A reply that is written at once is never buffered.
    if (pending !== this.#head) pending.resultBytes = resultBytes(result);
    if (pending !== this.#barrier) this.#runningCount--;
    if (pending === this.#lastSequential) this.#lastSequential = null;
    this.#finish(pending);
  }

  #startLocal(pending: PendingCommand, spec: LocalSpec): void {
    // WATCH must be redirected to the node that will run EXEC.
    const moved = checkRedirect(this.#context, this.#client, pending.entry, pending.args);
    if (moved !== null) {
      pending.entry.stats.rejected++;
      this.replyError(moved, pending.silent);
      return;
    }
    // Running MULTI is cheaper than queueing it, and its transaction should reach admission control at once.
    const mustWait = this.#context.scheduler.mustWait && pending.entry.fullName !== 'multi';
    if (this.#paused || mustWait || (spec.isBarrier === true && this.#head !== null)) {
      this.#append(pending);
      this.#barrier = pending;
      this.#barrierRunning = false;
      this.#maybeRunBarrier();
      return;
    }
    this.#runLocal(pending, spec, false);
  }

  /** @param queued - Whether the command is already at the head of the reply queue. */
  #runLocal(pending: PendingCommand, spec: LocalSpec, queued: boolean): void {
    const direct = (queued || this.#head === null) && !pending.silent;
    const out = direct ? this.#out : new ReplyWriter(this.#out.protocol);
    const done = (): void => {
      if (this.#closed) return;
      pending.setEncodedReply(direct || pending.silent ? [] : out.take());
      this.#finish(pending);
      this.#onProgress();
    };
    const failed = (thrown: unknown): void => {
      out.error(reportHandlerError(this.#context, pending.entry, thrown));
      done();
    };
    let completion: void | Promise<void>;
    try {
      completion = runHandler(spec, {
        args: pending.args,
        client: this.#client,
        context: this.#context,
        out,
        pushOut: pending.silent ? this.#out : null,
        route: (request) => this.#routeLocal(pending, request),
        execute: (command) => this.#routeLocal(pending, commandRequest(command)),
      });
    } catch (thrown) {
      out.error(reportHandlerError(this.#context, pending.entry, thrown));
      completion = undefined;
    }
    if (!(completion instanceof Promise)) {
      const { scheduler, slowlog, clock } = this.#context;
      if (!queued && this.#head === null) {
        scheduler.charge(slowlog.onCompleted(this.#client, pending));
        this.#connection.onProgress();
        return;
      }
      scheduler.charge(clock.monotonic());
      if (!queued) this.#append(pending);
      done();
      return;
    }
    if (!queued) this.#append(pending);
    this.#barrier = pending;
    this.#barrierRunning = true;
    completion.then(done, failed);
  }

  #maybeRunBarrier(): void {
    const barrier = this.#barrier;
    if (barrier === null || this.#barrierRunning || this.#paused || this.#head !== barrier) return;
    if (barrier.request !== null && this.#joinLane(barrier)) {
      this.#barrier = null;
      this.#connection.onProgress();
      return;
    }
    this.#barrierRunning = true;
    const { spec } = barrier.entry;
    if (spec.kind === 'local' && barrier.request === null) {
      this.#context.scheduler.run(() => {
        if (!this.#closed && !this.#rejectIfRevoked(barrier)) this.#runLocal(barrier, spec, true);
      });
      return;
    }
    if (this.#rejectIfRevoked(barrier)) return;
    const plan = spec.flags.includes('blocking') && planWait(barrier.request as CommandRequest);
    if (!plan || this.#hasFailed) this.#execute(barrier);
    else if (this.#mayBlock) void this.#wait(barrier, plan);
    else this.#abandon(barrier);
  }

  async #wait(pending: PendingCommand, plan: WaitPlan): Promise<void> {
    const client = this.#client;
    const waiter = this.#context.blocking.start(
      pending.request as CommandRequest,
      plan,
      client.caller.user,
      () => client.caller,
    );
    if (!(waiter instanceof Waiter)) return this.#onResult(pending, waiter);
    client.waiter = waiter;
    const result = await waiter.result;
    client.waiter = null;
    // Time spent blocked counts as neither idle time nor latency.
    client.lastActiveAt = this.#context.clock.monotonic();
    if (waiter.isBlocked) pending.arrivedAt = client.lastActiveAt;
    if (result === ABANDONED) this.#abandon(pending);
    else this.#onResult(pending, result);
  }

  #abandon(pending: PendingCommand): void {
    if (this.#hasInputEnded) {
      // Later writes still run, but silently: their replies would be mistaken for this command's.
      this.mute();
      pending.silent = true;
      this.#onResult(pending, null);
      return;
    }
    this.close();
    this.#connection.endWhenSent();
  }

  #finish(pending: PendingCommand): void {
    pending.completed = true;
    if (pending === this.#barrier) {
      this.#barrier = null;
      this.#barrierRunning = false;
    }
    this.#client.lastActiveAt = this.#context.slowlog.onCompleted(this.#client, pending);
    this.#context.scheduler.startTiming(this.#client.lastActiveAt);
    if (pending === this.#head) this.#writeReplies();
    else this.bufferedBytes += pending.resultBytes;
  }

  #onProgress(): void {
    this.#maybeRunBarrier();
    this.#connection.onProgress();
  }

  /** Writes replies in order, up to the first unfinished command or large reply. */
  #writeReplies(): void {
    const first = this.#head;
    let head = first;
    while (head?.completed) {
      // The first result was never buffered: it is written as soon as it arrives.
      if (head !== first) this.bufferedBytes -= head.resultBytes;
      if (head.result instanceof Spool) {
        void this.#writeSpool(head, head.result);
        return;
      }
      if (head.result !== undefined && !head.silent && isLargeResult(head.result)) {
        void this.#writeLargeReply(head, head.result);
        return;
      }
      this.inFlight--;
      this.inFlightBytes -= head.size;
      this.inFlightArguments -= head.argumentCount;
      const { next } = head;
      this.#write(head);
      if (head.tracked !== null) this.#context.tracking.onReplied(head.tracked);
      this.#head = next;
      head = next;
    }
    if (head !== null) return;
    this.#tail = null;
    this.#closeSpools();
  }

  readonly #openSpool = (): Spool => {
    const { pool, spoolSpace } = this.#context;
    const spool = new Spool(pool.memory.budget, spoolSpace, this.#out.protocol);
    this.#spools = (this.#spools ?? new Set<Spool>()).add(spool);
    if (this.#closed) this.#closeSpools();
    return spool;
  };

  #closeSpools(): void {
    if (this.#spools !== null) for (const spool of this.#spools) spool.close();
    this.#spools = null;
  }

  async #writeSpool(pending: PendingCommand, spool: Spool): Promise<void> {
    this.#isEncoding = true;
    pending.result = undefined;
    await (pending.silent || this.#connection.stream(spool.read()));
    spool.close();
    this.#spools?.delete(spool);
    if (this.#closed) return;
    this.#isEncoding = false;
    this.#writeReplies();
    this.#onProgress();
  }

  /** Uses a separate writer, because messages may be pushed to the client in the meantime. */
  async #writeLargeReply(pending: PendingCommand, reply: Reply): Promise<void> {
    const context = this.#context;
    const { entry, queued } = pending;
    const out = new ReplyWriter(this.#out.protocol);
    const steps: Steps =
      queued !== null && isArrayReply(reply)
        ? writeExecResultInSteps(context, queued, reply, out)
        : writeResultInSteps(context, entry, reply, out);
    this.#isEncoding = true;
    pending.result = undefined;
    try {
      while (await context.scheduler.runTimed(() => !this.#closed && !steps.next().done));
    } catch (thrown) {
      reportHandlerError(context, entry, thrown);
      this.#connection.destroy();
      return;
    }
    if (this.#closed) return;
    this.#isEncoding = false;
    this.#connection.exemptFromOutputLimit(out.pendingBytes);
    this.#out.append(out);
    this.#writeReplies();
    this.#onProgress();
  }

  #write(pending: PendingCommand): void {
    const { result, bytes, silent, entry, queued } = pending;
    if (bytes !== null) {
      for (const chunk of bytes) this.#out.raw(chunk);
      return;
    }
    if (result === undefined) return;
    const out = silent ? null : this.#out;
    if (queued === null || !Array.isArray(result)) writeResult(this.#context, entry, result, out);
    else writeExecResult(this.#context, queued, result as Reply[], out);
  }
}

/**
 * A web page can make a browser POST commands to this port (cross-protocol scripting). Like Redis's
 * processCommand, close any connection that looks like HTTP.
 */
const HTTP_TOKENS: ReadonlySet<string> = new Set(['post', 'host:']);
const HTTP_REFUSED =
  'closed a Redis connection that sent HTTP: possible cross-protocol scripting attack';

/** Scripts and transactions may publish, and so must not be repeated. */
const isPlainRead = ({ request }: PendingCommand): boolean =>
  request?.kind === 'command' &&
  request.spec.group !== 'scripting' &&
  !request.isWrite &&
  !isPublishRequest(request);
