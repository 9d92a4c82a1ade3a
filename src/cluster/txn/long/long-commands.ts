/**
 * The long commands of one node: which of them get a worker, how long they may run, and what
 * operators see of them.
 *
 * @see docs/internals/long-commands.md
 */

import { getHeapStatistics } from 'node:v8';
import { type ErrorReply, errorReply } from '../../../api/reply.js';
import { toByteKey } from '../../../common/bytes.js';
import type { Clock, Timer } from '../../../common/clock.js';
import { RkvError } from '../../../common/errors.js';
import type { MonoMs } from '../../../common/time.js';
import type { Options } from '../../../config/options.js';
import { isFunctionCall } from '../../../kv/commands/functions.js';
import { commandsOf, namedKeys, type Request } from '../../../kv/request.js';
import { sha1Hex } from '../../../kv/scripting/source.js';
import { arg } from '../../../kv/spec/args.js';
import type { MemoryBudget } from '../../../memory/budget.js';
import type { Authority } from '../../router/types.js';
import { MAX_TIME_LIMITS } from '../limits.js';
import type { LockCheck } from './lock-memory.js';
import { type CommandWorker, ITEM_HEAP_BYTES, MIN_WORKER_BYTES } from './protocol.js';
import { TimeLimit } from './time-limit.js';
import { WorkerPool } from './worker-pool.js';

/** `queued` holds no locks. From `committing` on, the command cannot be stopped. */
export const PHASES = ['queued', 'running', 'staging', 'committing'] as const;
export type Phase = (typeof PHASES)[number];

/** How a long command ended. `failed` means an unavailable shard or no free worker. */
export type Ending = 'completed' | 'canceled' | 'limit' | 'failed';

/** A request is encoded and copied when it is sent to the worker. */
const REQUEST_COPIES = 3;
/** Running out of memory alone, with this share of a worker's maximum available, is not retryable. */
const NO_RETRY_SHARE = 0.8;
const MAX_NAME_BYTES = 256;
const MIN_CHECKED_HEAP_BYTES = 4 * 1024 * 1024;
const MAX_QUEUED_PER_USER = 1024;
const MAX_QUEUED_BYTES_PER_USER = 256 * 1024 * 1024;

export const CANCELED = errorReply(
  'CANCELLED',
  'ERR the command was canceled by an operator; nothing was written',
);
/** Starts with Redis's text. */
export const KILLED = errorReply(
  'CANCELLED',
  'ERR Script killed by user with SCRIPT KILL; nothing was written',
);

const SHUTTING_DOWN = errorReply(
  'NOT_READY',
  'TRYAGAIN the node is shutting down; nothing was written',
);

const limitError = (limit: string, option: string): ErrorReply =>
  errorReply('TOO_LARGE', `ERR ${limit} (--${option}); nothing was written`);

export class LongCommand {
  /** Unique until the node restarts. */
  readonly id: number;
  /** A command's name, or `exec` for a batch. */
  readonly name: string;
  /** The first declared key. */
  readonly key: Uint8Array | null;
  /** Empty for the default user. */
  readonly user: string;
  readonly authority: Authority | undefined;
  /** Identifies its first script or function, if it has one. See `LongCommandStatus.script`. */
  readonly script: string | null;
  readonly requestBytes: number;
  readonly startedAt: MonoMs;
  /** The worker memory that the command waits for in the queue. */
  startBytes: number;
  worker: CommandWorker | null = null;
  phase: Phase = 'queued';
  lockedKeys = 0;
  /** The chunks that have been staged, and how many of those have been applied. */
  stagedChunks = 0;
  appliedChunks = 0;
  /** The reply of a command that has been stopped. */
  stoppedBy: ErrorReply | null = null;
  /** Interrupts whatever the command is waiting for. */
  onStop: ((reply: ErrorReply) => void) | null = null;
  /** Set at the time limit. An attempt that is already staging may finish, but none may follow. */
  overdueReply: ErrorReply | null = null;
  /** The monotonic time after which `renewTimeLimit` does nothing. Null until the command runs. */
  renewableUntil: number | null = null;

  constructor(id: number, request: Request, user: string, now: MonoMs, authority?: Authority) {
    this.id = id;
    this.name = commandsOf(request).next().value?.name ?? '';
    if (request.kind === 'batch') this.name = 'exec';
    this.key = firstKey(request);
    this.user = user;
    this.authority = authority;
    this.script = firstScript(request);
    this.requestBytes = request.bytes + request.argumentCount * ITEM_HEAP_BYTES;
    this.startBytes = MIN_WORKER_BYTES + REQUEST_COPIES * this.requestBytes;
    this.startedAt = now;
  }

  /** Call after an attempt has been aborted. */
  restart(): void {
    this.phase = 'running';
    this.lockedKeys = 0;
    this.stagedChunks = 0;
    if (this.overdueReply !== null) this.stop(this.overdueReply);
  }

  /** Ends the command with this reply and without writes. Returns false if it is too late. */
  stop(reply: ErrorReply): boolean {
    if (this.phase === 'committing') return false;
    this.stoppedBy ??= reply;
    this.onStop?.(this.stoppedBy);
    return true;
  }
}

/** Skips idempotency keys and watched keys, which say little about the work. */
function firstKey(request: Request): Uint8Array | null {
  for (const command of commandsOf(request)) for (const { key } of namedKeys(command)) return key;
  return null;
}

/** The script cache has replaced the first use of each digest by its source. */
function firstScript(request: Request): string | null {
  for (const { name, args } of commandsOf(request)) {
    if (name === 'eval' || name === 'eval_ro') return sha1Hex(arg(args, 0));
    if (isFunctionCall(name)) return `${toByteKey(arg(args, 0).subarray(0, MAX_NAME_BYTES))}()`;
  }
  return null;
}

interface TimeLimits {
  /** Counts only execution. Null for a command without a script. */
  readonly script: TimeLimit | null;
  /** Also counts the waits for data, and so ends a script that reads cold keys forever. */
  readonly total: Timer;
}

export class LongCommands {
  readonly options: Options;
  readonly memory: MemoryBudget;
  readonly workers: WorkerPool;
  readonly checkLockMemory: LockCheck;
  /** By ID, oldest first. */
  readonly active = new Map<number, LongCommand>();
  /** How many long commands have ended since the node started. */
  readonly ended: Record<Ending, number> = { completed: 0, canceled: 0, limit: 0, failed: 0 };
  readonly #clock: Clock;
  /** In arrival order. The value admits the command, or rejects it with an error. */
  readonly #queued = new Map<LongCommand, (error?: unknown) => void>();
  /** The commands that have a worker, with their time limits. */
  readonly #admitted = new Map<LongCommand, TimeLimits>();
  #nextId = 1;
  #isClosed = false;

  constructor(
    clock: Clock,
    options: Options,
    startWorker: (memoryBytes: number) => CommandWorker,
    memory: MemoryBudget,
    checkLockMemory: LockCheck,
  ) {
    this.#clock = clock;
    this.options = options;
    this.memory = memory;
    this.checkLockMemory = checkLockMemory;
    this.workers = new WorkerPool(clock, memory, startWorker, () => this.#admitNext());
  }

  get workerCount(): number {
    return this.workers.reserved.size;
  }

  /**
   * Decides what becomes of a command whose worker could not reserve `bytes`. Waiting for them while it
   * holds memory and locks could deadlock, so its attempt ends in any case.
   *
   * @returns `LIMIT` or `OVERLOADED`, or null if it should queue again, for twice as much.
   */
  onOutOfMemory(command: LongCommand, bytes: number): RkvError | null {
    const { maxBytes, freeBytes, reserved } = this.workers;
    const mostBytes = Math.max(bytes, command.startBytes);
    const ownBytes = reserved.get(command.worker as CommandWorker) ?? 0;
    const availableBytes = ownBytes + Math.max(0, freeBytes);
    if (mostBytes >= maxBytes || (reserved.size === 1 && bytes > availableBytes)) {
      const isFinal = bytes >= maxBytes || availableBytes >= NO_RETRY_SHARE * maxBytes;
      return this.memory.refusal('the command', isFinal ? Infinity : bytes);
    }
    command.startBytes = 2 * mostBytes;
    return null;
  }

  /** Stops a command that needs this much of the main thread's heap, if that is too much. */
  checkHeap(command: LongCommand, bytes: number): void {
    if (bytes < MIN_CHECKED_HEAP_BYTES) return;
    // Running out of heap would end the process. The other workers may need as much at the same time.
    const heap = getHeapStatistics();
    const share = (heap.heap_size_limit - heap.used_heap_size) / this.options.longCommandWorkers;
    const limit = `the reply needs more than the ${Math.floor(share / 1024 ** 2)} MiB of heap that Node.js has for it`;
    if (bytes > share) command.stop(limitError(limit, 'max-old-space-size'));
  }

  /** Stops the queued and running commands of users whose permissions have changed. */
  stopRevoked(): void {
    for (const command of this.active.values()) {
      const error = command.authority?.recheck();
      if (error) command.stop(errorReply(error.code, error.message));
    }
  }

  /** Stops the commands that are not committing, and all later ones. */
  close(): void {
    this.#isClosed = true;
    for (const command of this.active.values()) command.stop(SHUTTING_DOWN);
    void this.workers.endIdle();
  }

  /**
   * Gives up any worker that the command has, waits for another, and starts the command's time limit.
   * Call `release` whatever the result.
   *
   * @returns Null if the command was stopped while it was queued.
   * @throws {RkvError} `OVERLOADED` if the user's queue is full, or it gets no worker or memory.
   */
  async acquire(command: LongCommand): Promise<CommandWorker | null> {
    this.active.set(command.id, command);
    void this.#releaseWorker(command);
    command.phase = 'queued';
    if (this.#isClosed) command.stop(SHUTTING_DOWN);
    if (command.stoppedBy === null) await this.#waitForWorker(command);
    return command.stoppedBy === null ? command.worker : null;
  }

  /** Ends a command, and gives its worker to the next one. Resolves like `WorkerPool.putIdle`. */
  release(command: LongCommand, hasFailed: boolean): Promise<void> | null {
    const code = command.stoppedBy?.code;
    if (code === undefined) this.ended[hasFailed ? 'failed' : 'completed']++;
    else this.ended[code.endsWith('TOO_LARGE') ? 'limit' : 'canceled']++;
    this.active.delete(command.id);
    const freed = this.#releaseWorker(command);
    this.#admitNext();
    return freed;
  }

  create(request: Request, user = '', authority?: Authority): LongCommand {
    return new LongCommand(this.#nextId++, request, user, this.#clock.monotonic(), authority);
  }

  /** How long the command may run, including its waits for data, in milliseconds. */
  totalLimitMs({ script }: LongCommand): number {
    const { scriptTimeoutMs, longCommandTimeoutMs } = this.options;
    return Math.max(longCommandTimeoutMs, script === null ? 0 : scriptTimeoutMs);
  }

  /** Returns the result of a fetch, whose duration does not count as a script's execution time. */
  awaitFetch<T>(command: LongCommand, fetch: Promise<T>): Promise<T> {
    return this.#admitted.get(command)?.script?.pauseDuring(fetch) ?? fetch;
  }

  /**
   * Restarts the time limit of a command that must run again only because time has passed. A script that
   * needs over half of its limit could otherwise never finish.
   */
  renewTimeLimit(command: LongCommand): void {
    if (!this.#admitted.has(command)) return;
    if (this.#clock.monotonic() > (command.renewableUntil ?? 0)) return;
    this.#cancelTimeLimit(command);
    command.overdueReply = null;
    this.#startTimeLimit(command);
  }

  #releaseWorker(command: LongCommand): Promise<void> | null {
    const freed = command.worker && this.workers.putIdle(command.worker);
    if (this.#isClosed) void this.workers.endIdle();
    command.worker = null;
    this.#cancelTimeLimit(command);
    this.#admitted.delete(command);
    return freed;
  }

  #waitForWorker(command: LongCommand): Promise<void> {
    const own = [...this.#queued.keys()].filter(({ user }) => user === command.user);
    const ownBytes = own.reduce((sum, { requestBytes }) => sum + requestBytes, 0);
    const maxBytes = this.memory.scaled(MAX_QUEUED_BYTES_PER_USER);
    if (own.length >= MAX_QUEUED_PER_USER || ownBytes >= maxBytes) throw this.#overloaded();
    if (!this.memory.tryReserve('longCommands', command.requestBytes))
      throw this.memory.refusal('the command', command.requestBytes);
    return new Promise((resolve, reject) => {
      const leave = (error?: unknown): void => {
        timer.cancel();
        this.#queued.delete(command);
        this.memory.charge('longCommands', -command.requestBytes);
        command.onStop = null;
        if (error === undefined) resolve();
        else reject(error);
      };
      const timer = this.#clock.after(this.options.longCommandTimeoutMs, () =>
        leave(this.#overloaded()),
      );
      command.onStop = () => leave();
      this.#queued.set(command, leave);
      this.#admitNext();
    });
  }

  #overloaded(): RkvError {
    const limit = `${this.options.longCommandWorkers} workers (--long-command-workers)`;
    return new RkvError(
      'OVERLOADED',
      `too many long commands are waiting for the ${limit} or for memory (--memory)`,
    );
  }

  /** Worker quotas keep runaway scripts from delaying other users, and other work of the same user. */
  #admitNext(): void {
    const workers = this.options.longCommandWorkers;
    // A user's small commands must not starve a large one that is ahead of them.
    const waitingUsers = new Set<string>();
    for (const [command, leave] of this.#queued) {
      if (waitingUsers.has(command.user)) continue;
      const admitted = [...this.#admitted.keys()];
      if (admitted.length >= workers) return;
      const own = admitted.filter(({ user }) => user === command.user);
      const same = own.filter(({ script }) => script !== null && script === command.script);
      if (own.length >= workers - 1 || same.length >= Math.floor(workers / 2)) continue;
      try {
        if (this.#tryAdmit(command)) leave();
        else waitingUsers.add(command.user);
      } catch (error) {
        leave(error);
      }
    }
    if (waitingUsers.size > 0) void this.workers.endIdle();
  }

  /** Returns false if the command must wait for the memory of other workers. Throws if none can start. */
  #tryAdmit(command: LongCommand): boolean {
    const { workers } = this;
    const availableBytes = this.workerCount === 0 ? workers.freeBytes : Infinity;
    const bytes = Math.min(command.startBytes, availableBytes);
    if (bytes < MIN_WORKER_BYTES) throw this.memory.refusal('the command', MIN_WORKER_BYTES);
    command.worker = workers.take(bytes);
    if (command.worker === null) return false;
    this.#startTimeLimit(command);
    command.phase = 'running';
    return true;
  }

  #startTimeLimit(command: LongCommand): void {
    const clock = this.#clock;
    const { scriptTimeoutMs, longCommandTimeoutMs } = this.options;
    const expire = (subject: string, ms: number, option: string): void => {
      const limit = `the ${subject} exceeded its time limit of ${ms / 1000} s`;
      command.overdueReply = limitError(limit, option);
      if (command.phase === 'running') command.stop(command.overdueReply);
    };
    const expireScript = () => expire('script', scriptTimeoutMs, 'script-timeout-ms');
    const expireCommand = () => expire('command', longCommandTimeoutMs, 'long-command-timeout-ms');
    const hasScript = command.script !== null;
    const totalMs = this.totalLimitMs(command);
    const limitMs = hasScript ? scriptTimeoutMs : totalMs;
    command.renewableUntil ??= clock.monotonic() + (MAX_TIME_LIMITS - 1) * limitMs;
    this.#admitted.set(command, {
      script: hasScript ? new TimeLimit(clock, scriptTimeoutMs, expireScript) : null,
      total: clock.after(totalMs, hasScript && totalMs === limitMs ? expireScript : expireCommand),
    });
  }

  #cancelTimeLimit(command: LongCommand): void {
    const limits = this.#admitted.get(command);
    limits?.script?.cancel();
    limits?.total.cancel();
  }
}
