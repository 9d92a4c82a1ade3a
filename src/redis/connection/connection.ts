/**
 * One Redis client's socket. Feeds the parser and the pipeline, and flushes replies once per
 * event-loop iteration.
 *
 * Commands stop running while too many are in flight or the client is not reading replies. Many
 * clients send a whole pipeline before they read, so in the second case the socket is still read
 * and the requests are buffered, which is usually far cheaper than buffering their replies.
 *
 * A connection outlives its socket until the commands that the client sent before closing have run. The write
 * fence keeps them ahead of later writes, from the moment that the disconnect is noticed.
 */

import type { Reply } from '../../api/reply.js';
import { asBuffer } from '../../common/bytes.js';
import type { Timer } from '../../common/clock.js';
import type { RkvError } from '../../common/errors.js';
import type { Steps } from '../../common/steps.js';
import type { Request } from '../../kv/request.js';
import type { Credentials } from '../../server/auth/access-control.js';
import type { Caller } from '../../server/auth/caller.js';
import { ClientSlot } from '../../server/client-pool.js';
import { prepareInSteps } from '../../server/validator.js';
import { mayKeepListening } from '../authorize.js';
import type { Command } from '../codec/command.js';
import { type Protocol, ReplyWriter } from '../codec/reply-writer.js';
import { RequestParser } from '../codec/request-parser.js';
import { Pipeline } from '../pipeline/pipeline.js';
import { type RespContext, resolveCommand } from '../registry.js';
import { errorText, writeReply } from '../results.js';
import type { RespLimits } from '../types.js';
import { ConnectionBacklog } from './backlog.js';
import { Client, type ClientControl, type ClientSocket, type Mode } from './client.js';
import { WORK_PER_TASK } from './input-quota.js';
import { MemoryGate } from './memory-gate.js';
import { MIN_SHARED_BYTES } from './subscriber.js';

/** While commands wait for the cluster, the socket is paused once this much input is buffered. */
const MAX_UNREAD_BYTES = 64 * 1024;

/**
 * A paused socket does not report a disconnect. So a connection that has been stuck for this long reads
 * ahead, by about as much as a client can leave behind in the kernel's buffers.
 */
const READ_AHEAD = { afterMs: 100, bytes: 4 * 1024 * 1024 };
/** Event-loop iterations until a FIN is reported: the current one, one for the data, and one for the FIN. */
const ITERATIONS_TO_NOTICE_DISCONNECT = 3;
/** Each AUTH in a backlog has its keys listed again for the new user, which can take milliseconds. */
const MAX_BACKLOG_LISTINGS = 3;

/** The most that Node.js reads from a socket at once. */
const SOCKET_READ_BYTES = 64 * 1024;

/** Larger output is written in time slices, because TLS encrypts and copies a write in one go. */
const MAX_DIRECT_WRITE_BYTES = 64 * 1024;
const BYTES_PER_WRITE_STEP = 512 * 1024;

/** Approximate heap size of an unpacked argument, and of a pending command without arguments. */
const ARGUMENT_OVERHEAD_BYTES = 112;
const COMMAND_OVERHEAD_BYTES = 512;
/** Approximate heap size of a reference to shared output, and of the chunk before it. */
const SHARED_OVERHEAD_BYTES = 128;
/** Under memory pressure, a connection that holds more than this starts no further command. */
const LOW_MEMORY_WINDOW_BYTES = 64 * 1024;
/** Memory is charged to the pool in multiples of this, so that most requests need no update. */
const CHARGE_UNIT_BYTES = 4096;

const unpackedBytes = ({ bytes, argc }: Command): number =>
  bytes.length + argc * ARGUMENT_OVERHEAD_BYTES;

/** A request with fewer arguments takes at most about 20 ms to start, and needs no time slicing. */
const LARGE_REQUEST_ARGUMENTS = 16 * 1024;
export const LARGE_REQUEST_LIMITS = { permits: 4, maxWaiters: Number.POSITIVE_INFINITY };

/**
 * Whether unpacking and checking a request must be time-sliced. Such a request runs alone on its
 * connection. Unpacked arguments take many times their size on the wire, so it also needs one of the
 * node's few permits, which it keeps even if the client disconnects.
 */
const isLargeRequest = (parsed: Command, { transaction }: Client): boolean =>
  parsed.argc > LARGE_REQUEST_ARGUMENTS ||
  (transaction !== null &&
    transaction.argumentCount > LARGE_REQUEST_ARGUMENTS &&
    parsed.name(0) === 'exec');

/** Bounds the parsing that only serves to count dropped writes, to a few thousand commands. */
const MAX_COUNTING_WORK = 64 * WORK_PER_TASK;

/** The time in which a client must read one part of a streamed reply. */
const MAX_STREAM_STALL_MS = 60_000;
const LINGER_MS = 2000;
const LOGIN_TIMEOUT_MS = 10_000;
/** The request limits are those of Redis. The output limit prevents CVE-2025-21605. */
const LIMITS_BEFORE_LOGIN = {
  maxArguments: 10,
  sizeOption: undefined,
  maxBulkBytes: 16 * 1024,
  maxInlineBytes: 16 * 1024,
  inputBytes: MAX_UNREAD_BYTES,
  unsentBytes: 64 * 1024,
};

export class Connection implements ClientControl {
  readonly client: Client;
  readonly slot: ClientSlot;
  readonly #context: RespContext;
  readonly #socket: ClientSocket;
  readonly #parser: RequestParser;
  readonly #out = new ReplyWriter(2);
  readonly #pipeline: Pipeline;
  #limits: RespLimits;
  #loginTimer: Timer | null = null;
  #passwordCheck: Promise<Caller> | null = null;
  #unwatchCaller: (() => void) | null = null;
  /** The phase of the large request in progress. No later request is parsed until it completes. */
  #largeRequest: 'waiting' | 'preparing' | 'started' | null = null;
  /** Set while a started large request holds its permit. */
  #releasePermit: (() => void) | null = null;
  /** Created for the first request that is larger than `MAX_UNREAD_BYTES`. */
  #inputGate: MemoryGate | null = null;
  /** Created for the first large reply that arrives while memory is short. */
  #replyGate: MemoryGate | null = null;
  /** Flushed output that the socket has not been given yet. */
  #output: Buffer[] = [];
  #outputBytes = 0;
  /** The unsent part of large replies. It does not count toward the output limits. */
  #exemptBytes = 0;
  #isWritingInSteps = false;
  /** While a reply is streamed, and during `holdOutput`, new output stays in `#out`. */
  #holdsOutput = false;
  /** Set while a streamed reply waits for the client to read. */
  #onOutputSent: (() => void) | null = null;
  /** Whether parsing is put off, because it has used up its quota or the connection is new. */
  #isParsingDeferred = false;
  #arrivedAt = 0;
  /** Whether the last socket read filled its buffer, which suggests that more input follows. */
  #wasReadFull = false;
  #pumping = false;
  #flushScheduled = false;
  #paused = false;
  #readAheadTimer: Timer | null = null;
  #readsAhead = false;
  /** Set from the end of the input until the writes that it lists have finished. */
  #backlog: ConnectionBacklog | null = null;
  #backlogListings = 0;
  /** The client must read its replies, because the input buffer or the output limit is exceeded. */
  #mustRead = false;
  /** No more commands are accepted; the connection closes after the pending replies. */
  #draining = false;
  /** The client has finished sending, but still receives its replies. */
  #halfClosed = false;
  #isSocketClosed = false;
  /** The server has ended the connection, so its queued commands do not outlive the socket. */
  #isDestroyed = false;
  /** No more input is run and no output is flushed: the connection is released or being evicted. */
  #isStopped = false;
  /** Set while commands wait for the node to learn whether there are users. Cancels that wait. */
  #cancelUsersWait: (() => void) | null = null;
  /** Null once the connection has been released. */
  #onReleased: (() => void) | null;

  constructor(
    context: RespContext,
    socket: ClientSocket,
    mode: Mode,
    onReleased = (): void => undefined,
  ) {
    this.#onReleased = onReleased;
    this.#context = context;
    this.#socket = socket;
    this.#parser = new RequestParser(context.limits);
    const { clients, clock } = context;
    this.client = new Client(clients.takeId(), mode, socket, this, clock.monotonic());
    this.#pipeline = new Pipeline(context, this.client, this.#out);
    this.#limits = context.limits;
    this.slot = new ClientSlot(context.pool, this.client.address, (reason) => this.#evict(reason));
    this.setCaller(context.auth.anonymous());
    if (context.auth.isUndecided)
      this.#cancelUsersWait = context.auth.whenDecided(() => this.#endUsersWait());
  }

  /** If the node still cannot tell, the client gets the reason and must reconnect. */
  #endUsersWait(): void {
    const { auth } = this.#context;
    const caller = auth.anonymous();
    const refusal = auth.isUndecided ? caller.check([]) : null;
    this.#cancelUsersWait = null;
    if (refusal === null) this.setCaller(caller);
    else {
      this.endWhenSent();
      this.#pipeline.replyError(errorText(refusal));
    }
    this.#pump();
  }

  get unreadBytes(): number {
    return this.#parser.unreadBytes;
  }

  get unsentBytes(): number {
    return this.#flushedBytes + this.#out.pendingBytes + this.#pipeline.replies.bufferedBytes;
  }

  get spooledBytes(): number {
    const { memory, disk } = this.#context.spools.usageOf(this.slot);
    return memory + disk;
  }

  get awaitsMemory(): boolean {
    return this.#replyGate?.isWaiting === true;
  }

  get #flushedBytes(): number {
    return this.#isSocketClosed ? 0 : this.#socket.writableLength + this.#outputBytes;
  }

  get idle(): boolean {
    const isBusy = !this.#pipeline.idle || this.#largeRequest !== null || this.#isParsingDeferred;
    return this.#isStopped || (!isBusy && this.#out.pendingBytes === 0);
  }

  get isPreparingRequest(): boolean {
    return this.#largeRequest === 'waiting' || this.#largeRequest === 'preparing';
  }

  /** Holds back a new connection's commands until the end of its client's previous connection is noticed. */
  awaitEarlierDisconnects(iterations = ITERATIONS_TO_NOTICE_DISCONNECT): void {
    this.#isParsingDeferred = iterations > 0;
    if (iterations === 0) this.resume();
    else this.#context.atIterationEnd(() => this.awaitEarlierDisconnects(iterations - 1));
  }

  stopWaitingForReader(): void {
    if (this.#flushedBytes === 0) return;
    this.warn('closed redis connection: its writes hold up others, and it is not reading replies');
    this.#socket.destroy();
  }

  setProtocol(protocol: Protocol): void {
    this.#out.protocol = protocol;
    this.client.protocol = protocol;
  }

  checkPassword(credentials: Credentials): Promise<Caller> {
    this.#passwordCheck = this.#context.auth.login(
      credentials,
      this.client.address,
      this.#pipeline,
    );
    return this.#passwordCheck.finally(() => {
      this.#passwordCheck = null;
    });
  }

  /** A login that is waiting for its turn may finish, and its reply gets time to be sent. */
  #onLoginTimeout(): void {
    if (this.#passwordCheck === null) return void this.destroy();
    void this.#passwordCheck.then(() => {
      if (this.#isStopped || this.#loginTimer === null) return;
      this.#loginTimer = this.#context.clock.after(LINGER_MS, () => this.destroy());
    });
  }

  setCaller(next: Caller): void {
    if (this.#isStopped) return;
    const { auth, clock, limits, monitors, tracking } = this.#context;
    const { client } = this;
    const caller = auth.renew(next);
    client.caller = caller;
    this.#unwatchCaller?.();
    this.#unwatchCaller = caller.onRevoked(() => {
      this.setCaller(caller);
      if (client.tracker !== null && caller.recheck() !== null) tracking.reset(client.tracker);
      if (!client.caller.isAuthenticated) this.endWhenSent();
    });
    if (caller.isAuthenticated) {
      this.#loginTimer?.cancel();
      this.#loginTimer = null;
    } else this.#loginTimer ??= clock.after(LOGIN_TIMEOUT_MS, () => this.#onLoginTimeout());
    this.#limits = caller.isAuthenticated ? limits : { ...limits, ...LIMITS_BEFORE_LOGIN };
    this.#parser.limits = this.#limits;
    if (caller.user !== this.slot.user) this.#closeGates();
    // Fails at the connection limit. The client then stays in its host's account, and can use AUTH.
    this.slot.setUser(caller.isAuthenticated ? caller.user : null);
    this.#pipeline.reauthorize();
    this.#reportBacklog();
    if (mayKeepListening(client)) return;
    monitors.delete(client);
    this.endWhenSent();
  }

  exemptFromOutputLimit(bytes: number): void {
    this.#exemptBytes += bytes;
  }

  async stream(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    this.#holdsOutput = true;
    const out = new ReplyWriter();
    for (const earlier of this.#out.take()) out.reference(earlier);
    try {
      for await (const chunk of chunks) {
        if (this.#isStopped || this.#isSocketClosed) break;
        out.reference(asBuffer(chunk));
        if (out.pendingBytes < BYTES_PER_WRITE_STEP) continue;
        // Not the socket's timeout, which the client could reset by sending.
        const timer = this.#context.clock.after(MAX_STREAM_STALL_MS, () => this.#closeSlowClient());
        await new Promise<void>((resolve) => {
          this.#onOutputSent = resolve;
          this.#send(out);
          // Lets a client that sends its whole pipeline first go on sending.
          this.#scheduleFlush();
        });
        timer.cancel();
        this.#onOutputSent = null;
      }
      this.#send(out);
    } catch (thrown) {
      if (!this.#isStopped) this.#evict(`cannot read its reply from disk: ${thrown}`);
    }
    this.#holdsOutput = false;
    this.#scheduleFlush();
  }

  async holdOutput(until: Promise<void>): Promise<void> {
    this.#send(this.#out);
    this.#holdsOutput = true;
    await until;
    this.#holdsOutput = false;
    this.#scheduleFlush();
  }

  sendMonitorLine(line: Buffer): void {
    if (!this.#isStopped) this.#finishPush(line);
  }

  sendPush(items: readonly Reply[], shared?: Buffer): void {
    if (this.#isStopped || this.#draining) return;
    this.#out.push(items.length + (shared === undefined ? 0 : 1));
    for (const item of items) writeReply(item, this.#out);
    this.#finishPush(shared);
  }

  #finishPush(shared: Buffer | undefined): void {
    if (shared !== undefined && shared.length < MIN_SHARED_BYTES) this.#out.raw(shared);
    else if (shared !== undefined) {
      this.#out.reference(shared);
      this.slot.share(shared);
    }
    const { outputBytes, subscriberOutputBytes } = this.#context.limits;
    this.#enforceOutputLimit(Math.min(outputBytes, subscriberOutputBytes));
    this.#scheduleFlush();
  }

  onData(chunk: Buffer): void {
    if (this.#isStopped || this.#draining) return;
    this.#context.stats.inputBytes += chunk.length;
    this.#arrivedAt = this.#context.clock.monotonic();
    this.#context.scheduler.startTiming(this.#arrivedAt);
    this.#wasReadFull = chunk.length >= SOCKET_READ_BYTES;
    this.slot.countInput(chunk.length, this.#parser.incompleteBytes);
    this.#parser.push(chunk);
    this.#pump();
  }

  onEnd(): void {
    this.#pipeline.onInputEnd();
    if (!this.#halfClosed && !this.#isStopped) {
      this.#backlog = new ConnectionBacklog(
        this.#context,
        this,
        this.#parser,
        this.#pipeline.replies,
      );
      this.#reportBacklog();
    }
    this.#halfClosed = true;
    this.#pump();
  }

  #reportBacklog(): void {
    if (this.#backlog !== null && this.#backlogListings++ < MAX_BACKLOG_LISTINGS)
      this.#context.router.abandon?.(this.#pipeline, this.#backlog);
  }

  #endBacklog(): void {
    this.#backlog = null;
    this.#context.router.abandon?.(this.#pipeline);
  }

  onWriteError(): void {
    this.#pipeline.mute();
  }

  onTimeout(): void {
    if (this.#socket.writableLength === 0) return;
    if (this.unsentBytes > this.#limits.outputBytes) {
      this.#closeSlowClient();
      return;
    }
    this.warn(
      'closed redis connection: the pipeline exceeds the input buffer and the client is not reading replies',
      { unread: this.unreadBytes, unsent: this.unsentBytes },
    );
    this.destroy();
  }

  /** @param unread - Input that has not been passed to `onData`. */
  onClose(unread: readonly Buffer[] = []): void {
    this.#isSocketClosed = true;
    this.#output = [];
    this.#outputBytes = 0;
    this.#onOutputSent?.();
    for (const chunk of unread) this.#parser.push(chunk);
    if (this.#isDestroyed || (this.idle && (this.#draining || !this.#parser.hasInput))) {
      this.#release();
      return;
    }
    this.#pipeline.mute();
    this.#scheduleFlush();
    this.onEnd();
  }

  #countDroppedInput(): void {
    const { registry, stats } = this.#context;
    const parser = this.#parser;
    parser.work = 0;
    while (parser.next(MAX_COUNTING_WORK)) {
      const entry = resolveCommand(registry, parser.command);
      if (typeof entry !== 'string') stats.onDropped(entry);
    }
  }

  #release(): void {
    if (this.#onReleased === null) return;
    this.#onReleased();
    this.#onReleased = null;
    this.#isStopped = true;
    if (this.client.caller.isAuthenticated) this.#countDroppedInput();
    this.slot.release();
    this.#closeGates();
    this.#parser.close();
    this.#loginTimer?.cancel();
    this.#cancelUsersWait?.();
    this.#unwatchCaller?.();
    this.#stopReadingAhead();
    this.#pipeline.close();
    this.#endBacklog();
    const { client } = this;
    const { clients, monitors, tracking, pause } = this.#context;
    clients.remove(client);
    monitors.delete(client);
    tracking.disable(client);
    client.subscriber?.close();
    pause.removeClient(client);
  }

  endWhenSent(): void {
    this.#pipeline.stopBlocking();
    this.#draining = true;
    this.#scheduleFlush();
  }

  destroy(): void {
    // Do not run commands that are already buffered.
    this.#draining = true;
    this.#pipeline.stopBlocking();
    this.#isDestroyed = true;
    if (this.#isSocketClosed) this.#context.atIterationEnd(() => this.#release());
    else this.#socket.destroy();
  }

  warn(message: string, fields?: object): void {
    const { address } = this.client;
    this.#context.clientLog.warn(address, { client: address, ...fields }, message);
  }

  #evict(reason: string, fields?: object): void {
    this.#isStopped = true;
    this.warn(`closed redis connection: ${reason}`, fields);
    this.destroy();
  }

  #chargeMemory(): void {
    const { transaction, watchedBytes } = this.client;
    const { inFlight, inFlightBytes, inFlightArguments } = this.#pipeline.replies;
    const parser = this.#parser;
    const { slot, unsentBytes } = this;
    slot.unshare(unsentBytes);
    if (unsentBytes === this.#pipeline.replies.bufferedBytes) this.#replyGate?.onIdle();
    const bytes =
      Math.max(parser.unreadBytes, parser.allocatedBytes) +
      (this.isPreparingRequest ? unpackedBytes(parser.command) : 0) +
      inFlightBytes +
      inFlight * COMMAND_OVERHEAD_BYTES +
      (inFlightArguments + (transaction?.argumentCount ?? 0)) * ARGUMENT_OVERHEAD_BYTES +
      (transaction?.bytes ?? 0) +
      watchedBytes +
      Math.max(0, unsentBytes - slot.sharedBytes) +
      slot.sharedCount * SHARED_OVERHEAD_BYTES;
    // Spools charge the slot themselves, to the byte.
    const spooled = this.#context.spools.usageOf(slot).memory;
    const change = bytes - (bytes % CHARGE_UNIT_BYTES) + spooled - slot.bytes;
    if (change !== 0) slot.charge(change);
  }

  onProgress(): void {
    this.#enforceOutputLimit(this.#context.limits.outputBytes);
    this.#scheduleFlush();
    if (!this.#pumping) this.#pump();
  }

  /**
   * Starts buffered commands until the input runs out or a limit is reached.
   *
   * @param isScheduledTask - Whether the scheduler is calling. Otherwise the input quota applies.
   */
  #pump(isScheduledTask = false): void {
    if (this.#pumping || this.#isStopped) return;
    const { inputQuota } = this.#context;
    const parser = this.#parser;
    this.#pumping = true;
    if (this.#largeRequest !== null) this.#advanceLargeRequest();
    parser.work = 0;
    let more = true;
    while (more && this.#mayStartCommand) {
      more = parser.next(isScheduledTask ? WORK_PER_TASK : inputQuota.remaining);
      if (!more) break;
      this.#inputGate?.onBuffered();
      if (this.#readAheadTimer !== null) this.#stopReadingAhead();
      if (isLargeRequest(parser.command, this.client)) {
        this.#largeRequest = 'waiting';
        this.#advanceLargeRequest();
      } else this.#pipeline.onCommand(parser.command, this.#arrivedAt);
    }
    this.#pipeline.dispatch();
    if (!isScheduledTask) inputQuota.spend(parser.work);
    if (!more && parser.hasInput) {
      more = true;
      this.#deferParsing();
    }
    this.#pumping = false;
    if (this.#backlog?.isFinished) this.#endBacklog();
    if (this.#isInputDrained) this.#pipeline.onInputDrained();
    const { error } = this.#parser;
    if (error !== null && !more && !this.#draining) {
      this.warn('closing redis connection after a protocol error', { error });
      this.endWhenSent();
      this.#pipeline.replyError(`ERR ${error}`);
    }
    if (this.#halfClosed && !more && this.#pipeline.idle && !this.#draining) this.endWhenSent();
    this.#applyBackPressure(more && !this.#draining);
    this.#chargeMemory();
  }

  /** Whether all input is parsed, all output is flushed, and the client seems to be sending no more. */
  get #isInputDrained(): boolean {
    const unreadBytes = this.unreadBytes + this.#socket.readableLength;
    const isBusy = this.#largeRequest !== null || this.#out.pendingBytes > 0;
    return !isBusy && unreadBytes === 0 && !this.#wasReadFull;
  }

  get #mayStartCommand(): boolean {
    if (this.#cancelUsersWait !== null) return false;
    if (this.#draining || this.#isParsingDeferred || this.#largeRequest !== null) return false;
    const { inFlight, inFlightBytes } = this.#pipeline.replies;
    const { unsentBytes } = this;
    if (!this.#pipeline.canAccept || unsentBytes >= this.#limits.unsentBytes) return false;
    const heldBytes = unsentBytes + inFlightBytes + inFlight * COMMAND_OVERHEAD_BYTES;
    return heldBytes <= LOW_MEMORY_WINDOW_BYTES || !this.#context.pool.memory.isLow;
  }

  #deferParsing(): void {
    const { scheduler, clock } = this.#context;
    this.#isParsingDeferred = true;
    scheduler.enqueue(() => {
      this.#isParsingDeferred = false;
      this.#pump(true);
      scheduler.charge(clock.monotonic());
    });
  }

  /** A large request waits for the earlier commands, and has completed once the pipeline is idle again. */
  #advanceLargeRequest(): void {
    if (!this.#pipeline.idle) return;
    if (this.#largeRequest === 'started') {
      this.#releasePermit?.();
      this.#largeRequest = null;
    } else if (this.#largeRequest === 'waiting') {
      this.#largeRequest = 'preparing';
      const { largeRequests } = this.#context;
      const onAcquired = (): void => void this.#runLargeRequest();
      largeRequests.acquire({ deadline: null, onAcquired, onRejected: () => undefined });
    }
  }

  async #runLargeRequest(): Promise<void> {
    const { client } = this;
    const { scheduler, largeRequests, registry, clock, limits, logger } = this.#context;
    const parsed = this.#parser.command;
    const isCanceled = (): boolean => this.#isStopped || this.#draining;
    let request: Request | RkvError | undefined;
    let isStarted = false;
    function* prepare(): Steps {
      const entry = resolveCommand(registry, parsed);
      if (typeof entry === 'string') return;
      const args = yield* parsed.unpack(entry.nameTokens);
      if (entry.spec.kind !== 'data') return;
      const { database } = client.transaction ?? client;
      request = yield* prepareInSteps(client.caller, { name: entry.fullName, database, args });
    }
    try {
      // A step that ran at once would reenter `#pump`.
      await scheduler.nextSlice();
      const steps = prepare();
      while (await scheduler.runTimed(() => !isCanceled() && !steps.next().done));
      await scheduler.runTimed(() => {
        if (isCanceled()) return;
        // Frees the permit of a request that outlasts the timeout: it is blocked, or has lost its connection.
        const timer = clock.after(limits.timeoutMs, () => this.#releasePermit?.());
        this.#releasePermit = () => {
          this.#releasePermit = null;
          timer.cancel();
          largeRequests.release();
        };
        isStarted = true;
        this.#largeRequest = 'started';
        // As in `#pump`, a command that completes at once must not advance the parser under itself.
        this.#pumping = true;
        this.#pipeline.onCommand(parsed, this.#arrivedAt, request);
        this.#pumping = false;
        this.#pump();
      });
    } catch (thrown) {
      logger.error({ client: client.address, error: String(thrown) }, 'redis command failed');
      this.destroy();
    }
    if (!isStarted) largeRequests.release();
  }

  #applyBackPressure(hasBacklog: boolean): void {
    const { inputBytes, outputBytes, stallTimeoutMs } = this.#limits;
    // A paused socket would not report the disconnect of a blocked client.
    const isWaiting = this.client.waiter !== null;
    if (isWaiting && this.unreadBytes >= inputBytes) this.#pipeline.stopBlocking();
    const waitsForClient = this.#flushedBytes > 0;
    const blocked =
      hasBacklog &&
      this.unreadBytes >= (waitsForClient || isWaiting ? inputBytes : MAX_UNREAD_BYTES);
    const mustRead = waitsForClient && (blocked || this.unsentBytes > outputBytes);
    if (mustRead !== this.#mustRead) {
      this.#mustRead = mustRead;
      // Unlike a plain timer, the socket's timeout sees partial writes, so it spares slow readers.
      this.#socket.setTimeout(mustRead ? stallTimeoutMs : 0);
    }
    const mustPause = (this.#mustWaitForMemory() || blocked) && !this.#tryReadAhead();
    if (mustPause !== this.#paused) {
      this.#paused = mustPause;
      if (mustPause) this.#socket.pause();
      else this.#socket.resume();
    }
  }

  /** Call instead of pausing the socket. Returns false if it must be paused for now. */
  #tryReadAhead(): boolean {
    const { clock, pool } = this.#context;
    this.#readAheadTimer ??= clock.after(READ_AHEAD.afterMs, () => {
      this.#readsAhead = true;
      this.resume();
    });
    const maxBytes = Math.min(READ_AHEAD.bytes, this.#limits.inputBytes);
    return this.#readsAhead && this.unreadBytes < maxBytes && pool.memory.isPlentiful;
  }

  #stopReadingAhead(): void {
    this.#readAheadTimer?.cancel();
    this.#readAheadTimer = null;
    this.#readsAhead = false;
  }

  #closeGates(): void {
    this.#inputGate?.close();
    this.#replyGate?.close();
    this.#inputGate = this.#replyGate = null;
  }

  admitReply(bytes: number): boolean {
    const { user } = this.slot;
    if (bytes <= LOW_MEMORY_WINDOW_BYTES || user === null) return true;
    this.#replyGate ??= new MemoryGate(this.#context, `replies:${user}`, () =>
      this.#scheduleFlush(),
    );
    return this.#replyGate.admit(bytes);
  }

  #mustWaitForMemory(): boolean {
    if (this.#pipeline.idle) this.#inputGate?.onIdle();
    const { incompleteBytes } = this.#parser;
    const { user } = this.slot;
    if (incompleteBytes <= MAX_UNREAD_BYTES || user === null) return false;
    this.#inputGate ??= new MemoryGate(this.#context, user, () => this.#scheduleFlush());
    return !this.#inputGate.admit(incompleteBytes);
  }

  #scheduleFlush(): void {
    if (this.#flushScheduled || this.#isStopped) return;
    this.#flushScheduled = true;
    this.#context.atIterationEnd(this.#flush);
  }

  readonly #flush = (): void => {
    this.#flushScheduled = false;
    if (this.#isStopped) return;
    if (!this.#holdsOutput) this.#send(this.#out);
    if (!this.#draining || !this.#pipeline.idle || this.#outputBytes > 0) this.resume();
    else if (this.#isSocketClosed) this.#release();
    else if (this.#parser.error !== null && this.client.caller.isAuthenticated) this.#linger();
    // Close both directions, or a client that never disconnects would keep its connection slot.
    else this.#socket.destroySoon();
  };

  /** Discards the rest of a refused request. Unread input would cause a reset, which loses the error. */
  #linger(): void {
    if (this.#socket.writableEnded) return;
    const timer = this.#context.clock.after(LINGER_MS, () => this.#socket.destroySoon());
    this.#socket.once('close', () => timer.cancel());
    this.#socket.end().resume();
  }

  /** Runs the buffered commands that waited for the client to read. */
  resume(): void {
    if (this.unreadBytes > 0) this.#context.scheduler.startTiming(this.#context.clock.monotonic());
    this.#pump();
  }

  #send(out: ReplyWriter): void {
    const bytes = out.pendingBytes;
    if (bytes === 0) return;
    const chunks = out.take();
    if (this.#isSocketClosed) return;
    this.#context.stats.outputBytes += bytes;
    if (bytes > LOW_MEMORY_WINDOW_BYTES) this.#replyGate?.onBuffered();
    if (!this.#isWritingInSteps && this.#socket.writableLength + bytes <= MAX_DIRECT_WRITE_BYTES) {
      this.#write(chunks);
      return;
    }
    for (const chunk of chunks) this.#output.push(chunk);
    this.#outputBytes += bytes;
    if (!this.#isWritingInSteps) this.#writeStep();
  }

  /** Writes the next part of `#output`, and continues once the kernel has accepted it. */
  #writeStep(): void {
    this.#isWritingInSteps = this.#outputBytes > 0;
    if (!this.#isWritingInSteps) return void this.#onOutputSent?.();
    void this.#context.scheduler.runTimed(() => {
      if (!this.#socket.writable) return;
      let count = 0;
      let bytes = 0;
      while (count < this.#output.length && bytes < BYTES_PER_WRITE_STEP)
        bytes += this.#output[count++]!.length;
      const chunks = this.#output.splice(0, count);
      const excess = Math.max(0, bytes - BYTES_PER_WRITE_STEP);
      if (excess > 0) {
        const last = chunks.pop()!;
        chunks.push(last.subarray(0, -excess));
        this.#output.unshift(last.subarray(-excess));
      }
      this.#outputBytes -= bytes - excess;
      this.#exemptBytes = Math.max(0, this.#exemptBytes - (bytes - excess));
      this.client.lastActiveAt = this.#context.clock.monotonic();
      this.#write(chunks, () => {
        this.#writeStep();
        this.#scheduleFlush();
      });
    });
  }

  #write(chunks: Buffer[], onWritten?: () => void): void {
    const socket = this.#socket;
    const last = chunks.pop()!;
    if (chunks.length === 0) socket.write(last, onWritten);
    else {
      socket.cork();
      for (const chunk of chunks) socket.write(chunk);
      socket.write(last, onWritten);
      socket.uncork();
    }
    if (this.#flushedBytes === 0 && !this.#holdsOutput) this.#out.rewind();
  }

  #enforceOutputLimit(limitBytes: number): void {
    // An exempt reply may have been suppressed, or have bypassed `#writeStep`, which counts it down.
    this.#exemptBytes = Math.min(this.#exemptBytes, this.unsentBytes);
    if (this.unsentBytes - this.#exemptBytes > limitBytes) this.#closeSlowClient();
  }

  #closeSlowClient(): void {
    if (this.#isStopped) return;
    this.#context.stats.outputLimitDisconnects++;
    this.#context.pool.memory.evictions++;
    this.#evict('output buffer limit exceeded', { unsent: this.unsentBytes });
  }
}
