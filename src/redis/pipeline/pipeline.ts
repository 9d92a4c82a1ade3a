/**
 * Schedules one connection's pipelined commands.
 *
 * `onCommand` resolves and authorizes a command, which then takes one of three paths:
 *
 * 1. A data command joins a lane (lane.ts). `dispatch` routes the commands of each lane in groups, and
 *    `#onLaneResponse` completes them.
 * 2. A local command, such as PING or SELECT, has its handler in this server, and usually runs at once.
 * 3. Any command that cannot start yet, or must run alone, becomes the barrier. The connection then
 *    accepts no more commands, and `#maybeRunBarrier` continues when all earlier ones have replied.
 *
 * Blocking, keyspace-wide and asynchronous local commands remain the barrier until they complete. A data
 * command that only had to wait, for CLIENT PAUSE or for other lanes (lane-table.ts), goes on to path 1.
 *
 * reply-queue.ts writes the replies in request order, and gaps.ts decides what may run after a failure.
 */

import { errorReply, isArrayReply, REPLY_LOST } from '../../api/reply.js';
import { LINEARIZABLE, type ReadMode } from '../../api/request.js';
import { Waiter } from '../../cluster/blocking/waiter.js';
import type { LocalShard } from '../../cluster/router/routing-table.js';
import type { Requester, Routed, RoutedResponse } from '../../cluster/router/types.js';
import type { WrittenBuckets } from '../../cluster/router/written-buckets.js';
import { RkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/time.js';
import { Phase, Trace } from '../../common/trace.js';
import { planWait, type WaitPlan } from '../../kv/commands/blocking.js';
import { acceptRepeatedChange } from '../../kv/commands/functions.js';
import {
  type CommandRequest,
  commandRequest,
  groupRequest,
  isPublishRequest,
  type Request,
  type SingleRequest,
} from '../../kv/request.js';
import type { Args } from '../../kv/spec/spec.js';
import { SHED } from '../../server/admission.js';
import { USER_CHANGED } from '../../server/auth/caller.js';
import { parseRequest } from '../../server/validator.js';
import { feedMonitors } from '../admin/monitor.js';
import { audit, authorize } from '../authorize.js';
import type { Command as Parsed } from '../codec/command.js';
import { ReplyWriter } from '../codec/reply-writer.js';
import {
  enqueue,
  flagTransactionError,
  takeSimpleTransaction,
  UNTIL_PIPELINE_END,
} from '../commands/transactions.js';
import {
  type BlockedCommand,
  type Client,
  type ClientControl,
  RUNS_IN_MULTI,
  selectReadMode,
} from '../connection/client.js';
import { ReplyQueue } from '../connection/reply-queue.js';
import { checkCrossDatabase, checkRedirect } from '../discovery/cluster-rules.js';
import {
  type LocalSpec,
  type RegisteredCommand,
  type RespContext,
  resolveCommand,
  restrictToSubscriberMode,
} from '../registry.js';
import {
  errorText,
  isLargeResult,
  reportHandlerError,
  resultBytes,
  runHandler,
} from '../results.js';
import { Gaps, mayHaveApplied, SKIPPED } from './gaps.js';
import { type Lane, PendingCommand } from './lane.js';
import { LaneTable } from './lane-table.js';
import { orderingOf } from './ordering.js';

/** Immediate replies (errors, QUEUED) are cheap, so they are timed in groups. */
const REPLIES_PER_CLOCK_CHECK = 64;

/** For CLIENT TRACKING: tells each command which keys it has used. */
const withKeyReports = (routed: Routed, commands: readonly PendingCommand[]): Routed => ({
  ...routed,
  onKeyReport(report, member) {
    const tracked = commands[member]?.tracked;
    if (tracked) tracked.report = report;
  },
});

/** Cancels a blocking command whose connection is closing. This reply is never sent. */
const ABANDONED = errorReply('INTERNAL', 'ERR the connection is closing');

export class Pipeline implements Requester {
  readonly replies: ReplyQueue;
  /** The Redis protocol has no deadlines. See `Requester` for this field and the next. */
  readonly isPatient = true;
  isMidPipeline = false;
  readonly #context: RespContext;
  readonly #client: Client;
  readonly #out: ReplyWriter;
  readonly #connection: ClientControl;
  readonly #lanes = new LaneTable();
  /** The lanes that have commands but no request in flight. */
  #readyLanes: Lane[] = [];
  readonly #gaps = new Gaps();
  /** The last command, while it must wait for the earlier ones or runs alone. No other is accepted. */
  #barrier: PendingCommand | null = null;
  #isBarrierRunning = false;
  /** Whether the barrier is blocked by CLIENT PAUSE. */
  #isPaused = false;
  #closed = false;
  /** Whether a blocking command, such as BLPOP, may wait for data. See `stopBlocking`. */
  #mayBlock = true;
  /** Whether the client has finished sending. Its remaining commands still run. */
  #hasInputEnded = false;
  /** Whether replies are discarded. See `mute`. */
  #isMuted = false;
  /** Immediate replies since the last clock check. */
  #immediateReplies = 0;
  /** Whether the pipeline accepts no command until the scheduler's next time slice. */
  #isYielding = false;

  constructor(context: RespContext, client: Client, out: ReplyWriter) {
    this.#context = context;
    this.#client = client;
    this.#out = out;
    this.#connection = client.control;
    this.replies = new ReplyQueue(context, client, out, () => this.#onProgress());
  }

  /** Back-pressure: whether the connection may call `onCommand` now. */
  get canAccept(): boolean {
    if (this.#isYielding) return false;
    if (this.replies.inFlight === 0) return true;
    const { inFlight, inFlightBytes } = this.#context.limits;
    return (
      this.#barrier === null &&
      this.replies.inFlight < inFlight &&
      this.replies.inFlightBytes < inFlightBytes
    );
  }

  get idle(): boolean {
    return this.replies.head === null;
  }

  get written(): WrittenBuckets {
    return this.#client.written;
  }

  get hasLeft(): boolean {
    return this.#hasInputEnded || this.#closed;
  }

  /** Call when all input has been passed to `onCommand`, and all written replies have been sent. */
  onInputDrained(): void {
    if (this.idle) this.isMidPipeline = false;
    const client = this.#client;
    // A barrier or an open MULTI block belongs to the failed pipeline, and has yet to be refused.
    if (this.#barrier !== null || client.transaction !== null) return;
    this.#gaps.closeReported();
    if (client.failedWatch === UNTIL_PIPELINE_END) client.failedWatch = null;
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
      if (this.#maySend(lane)) this.#sendNextGroup(lane);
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
    if (!this.#isPaused || (this.#barrier && pause.blocks(this.#barrier.entry, true))) return;
    pause.removeClient(this.#client);
    this.#isPaused = false;
    this.#maybeRunBarrier();
  }

  /** Discards pending commands and any later results. */
  close(): void {
    for (const pending of this.replies.unfinished())
      if (pending.request !== null && !pending.isRouted)
        this.#context.stats.onDropped(pending.entry);
    this.stopBlocking();
    this.#closed = true;
    this.replies.close();
  }

  /**
   * Starts, queues or rejects the connection's next command.
   *
   * @param arrivedAt - In monotonic milliseconds.
   * @param prepared - The request of a large data command, which the connection has parsed in
   *   advance.
   */
  onCommand(parsed: Parsed, arrivedAt: number, prepared?: Request | RkvError): void {
    const client = this.#client;
    const { stats, registry } = this.#context;
    stats.commands++;

    client.lastActiveAt = arrivedAt;
    const areRepliesOff = client.reply === 'off';
    let silent = areRepliesOff || this.#isMuted;
    if (client.reply === 'skip') {
      client.reply = 'on';
      silent = true;
    }
    const resolved = resolveCommand(registry, parsed);
    const entry = client.isInSubscriberMode ? restrictToSubscriberMode(resolved) : resolved;
    const isErrorText = typeof entry === 'string';
    client.tracker?.onCommand(isErrorText ? '' : entry.fullName, !!client.transaction);
    if (isErrorText) {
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
    const joinsMulti = client.transaction !== null && !RUNS_IN_MULTI.has(name);
    // A read whose reply is discarded has no effect, but a read-only script may publish.
    if (
      this.#isMuted &&
      !joinsMulti &&
      spec.flags.includes('readonly') &&
      spec.group !== 'scripting'
    )
      return;
    const args = joinsMulti ? parsed.retainedArgs(nameTokens) : parsed.args(nameTokens);
    const { transaction } = client;
    // A SELECT inside MULTI applies to the commands that are queued after it.
    const { database } = transaction ?? client;
    let request: Request | RkvError | null = null;
    const isData = spec.kind === 'data' || (joinsMulti && spec.kind === 'local' && spec.dataSpec);
    if (isData) request = prepared ?? parseRequest({ name, database, args });
    else if (name === 'exec') request = takeSimpleTransaction(client);
    if (!this.#authorize(entry, args, request, silent)) return;
    if (this.#context.monitors.size > 0) feedMonitors(this.#context, client, entry, parsed);
    if (joinsMulti) {
      const errorMessage = enqueue(this.#context, client, entry, args, request);
      if (errorMessage === null) this.#replyImmediately((out) => out.simple('QUEUED'), silent);
      else this.replyError(flagTransactionError(client, errorMessage), silent);
      return;
    }
    const size = parsed.end(parsed.argc - 1) - parsed.start(0);
    // An EXEC that runs as a data command also holds the commands of its MULTI block.
    const multiBytes = request === null ? 0 : (transaction?.bytes ?? 0);
    const pending = new PendingCommand(entry, args, size + multiBytes, arrivedAt);
    if (name === 'exec') pending.queued = transaction?.queued ?? null;
    // These commands can turn replies back on, in which case they reply themselves.
    const reenablesReplies =
      entry.fullName === 'client|reply' || (areRepliesOff && entry.fullName === 'reset');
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
    const client = this.#client;
    if (!auth.isEnabled) {
      if (request !== null && !(request instanceof RkvError) && client.transaction === null)
        auth.auditRequest(client.caller, client.address, request, null);
      return true;
    }
    const denial = authorize(client.caller, entry, args, request);
    // EXEC audits the commands that were queued.
    if (denial !== null || client.transaction === null)
      audit(this.#context, client, entry, args, request, denial);
    if (denial === null) return true;
    entry.stats.rejected++;
    this.replyError(flagTransactionError(client, errorText(denial)), silent);
    return false;
  }

  /** Fails a command whose permission was revoked while it was queued. */
  #rejectIfRevoked(pending: PendingCommand): boolean {
    const denial = this.#recheckAccess(pending);
    if (denial !== null) this.#completeAndContinue(pending, denial);
    return denial !== null;
  }

  #recheckAccess(pending: PendingCommand, request = pending.request): RkvError | null {
    const { entry, args } = pending;
    const denial = authorize(this.#client.caller, entry, args, request);
    if (denial !== null) audit(this.#context, this.#client, entry, args, request, denial);
    return denial;
  }

  /**
   * Call when the client's permissions change. Queued commands will be checked again, and a blocking
   * command that is no longer allowed ends with an error.
   */
  reauthorize(): void {
    for (const pending of this.replies.unfinished()) pending.needsAuthorization = true;
    const { waiter, caller } = this.#client;
    const request = waiter && this.#barrier?.request;
    const denial = request && caller.checkRequest(request);
    if (denial) waiter?.cancel(errorReply(denial.code, errorText(denial)));
  }

  #waitForUnpause(): void {
    this.#isPaused = true;
    this.#context.pause.onResume(this.#client, () => {
      this.#isPaused = false;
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
    this.replies.pushReply(write);
    this.#connection.onProgress();
  }

  /** Stops accepting commands if the time slice is spent, so that other connections get to run. */
  #maybeYield(): void {
    const { scheduler, clock } = this.#context;
    this.#immediateReplies = 0;
    scheduler.charge(clock.monotonic());
    if (!scheduler.mustWait) return;
    this.#isYielding = true;
    scheduler.run(() => {
      this.#isYielding = false;
      if (!this.#closed) this.#connection.onProgress();
    });
  }

  #startData(pending: PendingCommand, request: Request | RkvError): void {
    if (request instanceof RkvError) {
      this.#reject(pending, errorText(request));
      return;
    }
    const client = this.#client;
    const { entry, args } = pending;
    pending.request = request;
    pending.followsWatch = client.watched !== null;
    if (client.pinnedReplica !== null && !isPlainRead(pending)) client.pinnedReplica = null;
    pending.ordering = orderingOf(request, client.mode, this.#context.limits.order);
    // A gap takes precedence over a redirect, which would make the client run the command on
    // another node, ahead of the one that failed.
    if (this.#gaps.refusesNew(pending)) {
      this.replies.push(pending);
      this.#completeAndContinue(pending, SKIPPED);
      return;
    }
    const errorMessage =
      checkRedirect(this.#context, client, entry, args) ?? checkCrossDatabase(request, client.mode);
    if (errorMessage !== null) {
      this.#reject(pending, errorMessage);
      return;
    }
    this.#beginTracking(pending, request);
    this.replies.push(pending);
    if (!this.#isPaused && this.#joinLane(pending)) return;
    this.#barrier = pending;
    this.#maybeRunBarrier();
  }

  #reject({ entry, silent }: PendingCommand, errorMessage: string): void {
    entry.stats.rejected++;
    this.replyError(errorMessage, silent);
  }

  /** Returns false if the command is a barrier, or cannot overlap the running commands. */
  #joinLane(pending: PendingCommand): boolean {
    const lane = this.#lanes.add(pending);
    if (lane?.head === pending) this.#readyLanes.push(lane);
    return lane !== null;
  }

  #completeFirst(lane: Lane, result: RoutedResponse): void {
    this.#complete(this.#lanes.shift(lane), result);
  }

  #beginTracking(pending: PendingCommand, request: Request): void {
    const { tracker } = this.#client;
    if (tracker !== null) pending.tracked = this.#context.tracking.begin(tracker, request);
  }

  /**
   * Whether the lane's first command is free to run, and the connection has room for more replies.
   */
  #maySend(lane: Lane): boolean {
    if (this.replies.isEncoding || this.#connection.awaitsMemory) return false;
    if (this.#lanes.isBlocked(lane.head as PendingCommand)) return false;
    const room = this.#context.limits.unsentBytes - this.#connection.unsentBytes;
    // Buffered replies cannot be sent until the first command completes, so they must not delay it.
    if (lane.head === this.replies.head) return room + this.replies.bufferedBytes > 0;
    return room > 0 && !lane.isThrottled && !this.replies.hasSpools;
  }

  #sendNextGroup(lane: Lane): void {
    const group = lane.nextGroup(this.#lanes.isBlocked);
    const first = group[0] as PendingCommand;
    if (first.followsGap) {
      this.#onLaneResponse(lane, group, SKIPPED);
      return;
    }
    const work =
      group.length === 1
        ? (first.request as Request)
        : groupRequest(group.map(({ request }) => request as SingleRequest));
    // A WATCH waits for all earlier commands, so it never falls between two members of a group. If any
    // member arrived while keys were watched, the first one did too.
    const read = first.followsWatch
      ? LINEARIZABLE
      : selectReadMode(this.#client, this.#context.limits);
    this.#route(work, read, group, (response) => this.#onLaneResponse(lane, group, response));
  }

  /**
   * Completes the commands that the response settles. The others stay in the lane to be sent again,
   * unless a failure has left a gap before them.
   */
  #onLaneResponse(lane: Lane, group: readonly PendingCommand[], response: RoutedResponse): void {
    if (this.#closed) return;
    if (this.#shouldReread(lane, group, response)) lane.isThrottled = true;
    else if (group.length === 1 || response === SHED || mayHaveApplied(response)) {
      // The response is final for every command: resending could repeat a write or add to an overload.
      lane.onResponse(group.length, group.length);
      this.#gaps.onResult(group[0] as PendingCommand, response);
      for (const { request } of group) {
        // A read has no outcome to be unsure about, but the writes behind it may have run.
        const isRead = !request?.isWrite && !isPublishRequest(request as Request);
        const isLost = isRead && group.length > 1 && response !== SHED;
        this.#completeFirst(lane, isLost ? REPLY_LOST : response);
      }
    } else if (response instanceof RkvError || !isArrayReply(response)) {
      // The group was refused as a whole. Resend its commands singly, so that only those at fault
      // fail. On a full disk, only the commands that add data can be at fault.
      const isFull = response instanceof RkvError && response.code === 'FULL';
      const growing = isFull ? group.filter(({ request }) => request?.growsData) : [];
      for (const pending of growing.length > 0 ? growing : group) pending.wasGroupRefused = true;
    } else {
      // There is a reply for each command that ran, which may be only a prefix of the group.
      lane.onResponse(group.length, response.length);
      for (const reply of response) this.#completeFirst(lane, reply);
    }
    if (this.#gaps.refusesQueued(lane)) {
      this.#lanes.markDependents(lane, group);
      while (lane.head !== null) this.#completeFirst(lane, SKIPPED);
    }
    if (lane.head !== null) this.#readyLanes.push(lane);
    this.#onProgress();
  }

  /**
   * Whether to discard the replies of reads that do not fit in memory, and run the reads again later.
   * That avoids an eviction, and is safe because the commands behind them in the lane keep waiting.
   */
  #shouldReread(lane: Lane, group: readonly PendingCommand[], response: RoutedResponse): boolean {
    const mayWait = this.#context.pool.memory.isLow && group.every(isPlainRead);
    if (mayWait && !this.#connection.admitReply(resultBytes(response))) return true;
    // The remaining checks limit the replies that would be buffered behind those of another lane.
    if (lane.head === this.replies.head || lane === this.#lanes.sequentialLane) return false;
    if (group.some(({ request }) => request?.isWrite)) return false;
    if (isLargeResult(response)) return true;
    const bytes = this.#connection.unsentBytes + resultBytes(response);
    return bytes > this.#context.limits.outputBytes / 2;
  }

  /** Routes a data command that runs alone, such as FLUSHDB. */
  #routeBarrier(pending: PendingCommand): void {
    const read = selectReadMode(this.#client, this.#context.limits);
    const isCluster = this.#client.mode !== 'standalone';
    const { entry, request } = pending;
    this.#route(request as Request, read, [pending], (result) =>
      this.#completeAndContinue(
        pending,
        isCluster ? acceptRepeatedChange(entry.fullName, result) : result,
      ),
    );
  }

  /** Routes a request of a local command. */
  async #routeLocal(pending: PendingCommand, request: Request): Promise<RoutedResponse> {
    if (request.kind === 'batch') this.#beginTracking(pending, request);
    // This request may be a write or that of a WATCH, and must not rely on a lease.
    this.#client.pinnedReplica = null;
    const result = this.#gaps.refusesNew(pending)
      ? SKIPPED
      : await new Promise<RoutedResponse>((done) =>
          this.#route(request, LINEARIZABLE, [pending], done),
        );
    this.#gaps.onResult(pending, result);
    if (request.isWrite) this.#countIfDropped(pending, result);
    return result;
  }

  /**
   * Passes a request to the router, as the client's current user.
   *
   * @param commands - The commands that `work` stands for. Only the first can need to be authorized
   *   again, because such a command joins no group.
   */
  #route(
    work: Request,
    read: ReadMode,
    commands: readonly PendingCommand[],
    done: (result: RoutedResponse) => void,
  ): void {
    const first = commands[0] as PendingCommand;
    // A local command is checked by its own name and arguments, except for the batch of an EXEC.
    const requestToCheck = work.kind === 'batch' ? work : first.request;
    const denial = first.needsAuthorization ? this.#recheckAccess(first, requestToCheck) : null;
    if (denial !== null) {
      done(denial);
      return;
    }
    const { router, clock, limits, auth } = this.#context;
    const now = clock.monotonic();
    // A local command can send several requests. A data command that is resent has waited for others.
    const trace = (first.request === null && first.trace) || new Trace(clock, Phase.admission, now);
    trace.enter(Phase.admission, now);
    for (const command of commands) {
      command.isRouted = true;
      command.trace = trace;
    }
    // The timeout starts now, so waiting for earlier commands does not count against it.
    const deadline = (now + limits.timeoutMs) as MonoMs;
    const { caller, address } = this.#client;
    const onAudit = auth.scriptAuditor(caller, address);
    // A local command's handler reads the replies of its requests, so they cannot be spooled.
    const openSink = first.request === null ? undefined : this.replies.openSpool;
    const routed = caller.scope({
      work,
      requestId: null,
      read,
      pinnedReplica: this.#client.tracker === null ? this.#client.pinnedReplica : null,
      onLocalRead: first.entry.fullName === 'watch' ? this.#pinReplica : undefined,
      deadline,
      onAudit,
      requester: this,
      openSink,
      trace,
    });
    router.execute(
      this.#client.tracker === null ? routed : withKeyReports(routed, commands),
      (result) => {
        for (const command of commands) command.isRouted = false;
        if (result !== SHED) this.isMidPipeline = true;
        // Resends under the user's new permissions. Not for a group, which `#onLaneResponse` splits, or
        // for a local command inside an EXEC, which the permission check above would not cover.
        const shouldResend =
          result === USER_CHANGED &&
          !this.#closed &&
          this.#client.caller !== caller &&
          commands.length === 1 &&
          (requestToCheck !== null || first.entry.fullName !== 'exec');
        if (shouldResend) this.#route(work, read, commands, done);
        else done(result);
      },
    );
  }

  readonly #pinReplica = (replica: LocalShard): void => {
    this.#client.pinnedReplica = replica;
  };

  /**
   * Counts a command as dropped if the cluster did not run it, and its client has left and cannot
   * retry.
   */
  #countIfDropped({ entry }: PendingCommand, result: RoutedResponse): void {
    if (!this.#hasInputEnded || !(result instanceof RkvError)) return;
    if (result.retryable && !mayHaveApplied(result)) this.#context.stats.onDropped(entry);
  }

  #completeAndContinue(pending: PendingCommand, result: RoutedResponse): void {
    if (this.#closed) return;
    this.#complete(pending, result);
    this.#onProgress();
  }

  #complete(pending: PendingCommand, result: RoutedResponse): void {
    this.#gaps.onResult(pending, result);
    this.#countIfDropped(pending, result);
    pending.result = result;
    this.#finish(pending);
  }

  #startLocal(pending: PendingCommand, spec: LocalSpec): void {
    // WATCH must be redirected to the node that will run EXEC.
    const moved = checkRedirect(this.#context, this.#client, pending.entry, pending.args);
    if (moved !== null) {
      if (pending.entry.fullName === 'watch') this.#client.failedWatch ??= UNTIL_PIPELINE_END;
      this.#reject(pending, moved);
      return;
    }
    // Running MULTI is cheaper than queueing it, and its transaction should reach admission control at once.
    const mustWait = this.#context.scheduler.mustWait && pending.entry.fullName !== 'multi';
    const isBarrier = spec.isBarrier === true || spec.mayBlock?.(pending.args, this.#context);
    if (this.#isPaused || mustWait || (isBarrier && !this.idle)) {
      this.replies.push(pending);
      this.#barrier = pending;
      this.#isBarrierRunning = false;
      this.#maybeRunBarrier();
      return;
    }
    this.#runLocal(pending, spec, false);
  }

  /**
   * Runs a local command's handler. If that is asynchronous, the command is the barrier until it
   * ends.
   *
   * @param isInReplyQueue - Whether the command has waited as the barrier, and so heads the queue.
   */
  #runLocal(pending: PendingCommand, spec: LocalSpec, isInReplyQueue: boolean): void {
    if (isInReplyQueue) pending.trace = new Trace(this.#context.clock, Phase.execution);
    // A reply that is due next goes straight to the connection. Any other is buffered or discarded.
    const writesDirectly = (isInReplyQueue || this.idle) && !pending.silent;
    const out = writesDirectly ? this.#out : new ReplyWriter(this.#out.protocol);
    const done = (): void => {
      if (this.#closed) return;
      pending.setEncodedReply(writesDirectly || pending.silent ? [] : out.take());
      this.#finish(pending);
      this.#onProgress();
    };
    const failed = (thrown: unknown): void => {
      if (thrown instanceof RkvError) this.#gaps.onResult(pending, thrown);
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
        block: (waiter) => this.#blockLocal(pending, waiter),
        execute: (command) => this.#routeLocal(pending, commandRequest(command)),
      });
    } catch (thrown) {
      out.error(reportHandlerError(this.#context, pending.entry, thrown));
      completion = undefined;
    }
    if (!(completion instanceof Promise)) {
      const { scheduler, slowlog, clock } = this.#context;
      // With no reply ahead of it, the command is done without ever entering the reply queue.
      if (!isInReplyQueue && this.idle) {
        scheduler.charge(slowlog.onCompleted(this.#client, pending));
        this.#connection.onProgress();
        return;
      }
      scheduler.charge(clock.monotonic());
      if (!isInReplyQueue) this.replies.push(pending);
      done();
      return;
    }
    if (!isInReplyQueue) this.replies.push(pending);
    this.#barrier = pending;
    this.#isBarrierRunning = true;
    completion.then(done, failed);
  }

  /** Starts the barrier, or moves it to its lane, once every earlier reply has been written. */
  #maybeRunBarrier(): void {
    const barrier = this.#barrier;
    if (
      barrier === null ||
      this.#isBarrierRunning ||
      this.#isPaused ||
      this.replies.head !== barrier
    )
      return;
    if (barrier.request !== null && this.#gaps.refusesNew(barrier)) {
      this.#completeAndContinue(barrier, SKIPPED);
      return;
    }
    if (barrier.request !== null && this.#joinLane(barrier)) {
      this.#barrier = null;
      this.#connection.onProgress();
      return;
    }
    this.#isBarrierRunning = true;
    const { spec } = barrier.entry;
    if (spec.kind === 'local' && barrier.request === null) {
      this.#context.scheduler.run(() => {
        if (!this.#closed && !this.#rejectIfRevoked(barrier)) this.#runLocal(barrier, spec, true);
      });
      return;
    }
    if (this.#rejectIfRevoked(barrier)) return;
    const plan = spec.flags.includes('blocking') && planWait(barrier.request as CommandRequest);
    if (!plan) this.#routeBarrier(barrier);
    else if (this.#mayBlock) void this.#runBlocking(barrier, plan);
    else this.#abandonBlocking(barrier);
  }

  async #runBlocking(pending: PendingCommand, plan: WaitPlan): Promise<void> {
    const client = this.#client;
    pending.trace = new Trace(this.#context.clock, Phase.admission);
    const waiter = this.#context.blocking.start(
      pending.request as CommandRequest,
      plan,
      client.caller.user,
      () => client.caller,
      this,
      pending.trace,
    );
    if (!(waiter instanceof Waiter)) return this.#completeAndContinue(pending, waiter);
    const result = await this.#block(pending, waiter);
    if (result === ABANDONED) this.#abandonBlocking(pending);
    else this.#completeAndContinue(pending, result);
  }

  async #blockLocal(pending: PendingCommand, waiter: BlockedCommand): Promise<RoutedResponse> {
    if (!this.#mayBlock) waiter.cancel(ABANDONED);
    const result = await this.#block(pending, waiter);
    return result === ABANDONED ? null : result;
  }

  async #block(pending: PendingCommand, waiter: BlockedCommand): Promise<RoutedResponse> {
    const client = this.#client;
    client.waiter = waiter;
    const result = await waiter.result;
    client.waiter = null;
    // Time spent blocked counts as neither idle time nor latency.
    client.lastActiveAt = this.#context.clock.monotonic();
    if (waiter.isBlocked) {
      pending.arrivedAt = client.lastActiveAt;
      pending.trace = null;
    }
    return result;
  }

  /** Ends a blocking command that may no longer wait, without a reply. See `stopBlocking`. */
  #abandonBlocking(pending: PendingCommand): void {
    if (this.#hasInputEnded) {
      // Later writes still run, but silently: their replies would be mistaken for this command's.
      this.mute();
      pending.silent = true;
      this.#completeAndContinue(pending, null);
      return;
    }
    this.close();
    this.#connection.endWhenSent();
  }

  /**
   * The last step of both data and local commands, once `pending` holds its result or encoded
   * reply.
   */
  #finish(pending: PendingCommand): void {
    if (pending === this.#barrier) {
      this.#barrier = null;
      this.#isBarrierRunning = false;
    }
    this.#client.lastActiveAt = this.#context.slowlog.onCompleted(this.#client, pending);
    this.#context.scheduler.startTiming(this.#client.lastActiveAt);
    this.replies.complete(pending);
  }

  #onProgress(): void {
    this.#maybeRunBarrier();
    this.#connection.onProgress();
  }
}

/**
 * A web page can make a browser POST commands to this port (cross-protocol scripting). Like Redis's
 * processCommand, close any connection that looks like HTTP.
 */
export const HTTP_TOKENS: ReadonlySet<string> = new Set(['post', 'host:']);
const HTTP_REFUSED =
  'closed a Redis connection that sent HTTP: possible cross-protocol scripting attack';

/** Whether a command is safe to run twice. Even a read-only script or transaction may publish. */
const isPlainRead = ({ request }: PendingCommand): boolean =>
  request?.kind === 'command' &&
  request.spec.group !== 'scripting' &&
  !request.isWrite &&
  !isPublishRequest(request);
