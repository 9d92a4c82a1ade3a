/**
 * The long commands of one node: which of them get a worker, how long they may run, and what
 * operators see of them.
 *
 * @see docs/internals/long-commands.md
 */
import { getHeapStatistics } from 'node:v8';
import { toByteKey } from '../../common/bytes.js';
import type { Clock, Timer } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/ids.js';
import { type ErrorReply, errorReply } from '../../common/reply.js';
import type { Options } from '../../config/options.js';
import { arg } from '../../kv/commands/args.js';
import { isFunctionCall } from '../../kv/commands/functions.js';
import { commandsOf, namedKeys, type Request } from '../../kv/request.js';
import { sha1Hex } from '../../kv/scripting/source.js';
import type { Authority } from '../router/types.js';
import type { CommandWorker } from './protocol.js';

export type LongCommandOptions = Pick<
  Options,
  | 'scriptTimeoutMs'
  | 'longCommandTimeoutMs'
  | 'longCommandMemoryBytes'
  | 'longCommandWorkers'
  | 'chunkEdits'
  | 'requestTimeoutMs'
>;

/** `queued` holds no locks. From `committing` on, the command cannot be stopped. */
export const PHASES = ['queued', 'running', 'staging', 'committing'] as const;
export type Phase = (typeof PHASES)[number];

/** How a long command ended. `failed` means an unavailable shard or no free worker. */
export type Ending = 'completed' | 'canceled' | 'limit' | 'failed';

/** An idle worker ends after this long, which frees its memory. */
const IDLE_MS = 10_000;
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
  phase: Phase = 'queued';
  lockedKeys = 0;
  /** The chunks that have been staged, and how many of those have been applied. */
  stagedChunks = 0;
  appliedChunks = 0;
  /** The reply of a command that has been stopped. */
  stoppedBy: ErrorReply | null = null;
  /** Interrupts whatever the command is waiting for. */
  onStop: ((reply: ErrorReply) => void) | null = null;
  /** Set once its time is up. An attempt that is already staging may finish, but none may follow. */
  overdueReply: ErrorReply | null = null;

  constructor(id: number, request: Request, user: string, now: MonoMs, authority?: Authority) {
    this.id = id;
    this.name = commandsOf(request).next().value?.name ?? '';
    if (request.kind === 'batch') this.name = 'exec';
    this.key = firstKey(request);
    this.user = user;
    this.authority = authority;
    this.script = firstScript(request);
    this.requestBytes = request.bytes;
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

export class LongCommands {
  readonly options: LongCommandOptions;
  /** By ID, oldest first. */
  readonly active = new Map<number, LongCommand>();
  /** How many have ended since the node started. */
  readonly ended: Record<Ending, number> = { completed: 0, canceled: 0, limit: 0, failed: 0 };
  readonly #clock: Clock;
  /** In arrival order. The value admits the command. */
  readonly #queued = new Map<LongCommand, () => void>();
  /** The commands that have a worker, with the timers for their time limits. */
  readonly #admitted = new Map<LongCommand, Timer>();
  /** Most recently used last. */
  readonly #idle = new Map<CommandWorker, Timer>();
  readonly #startWorker: (memoryBytes: number) => CommandWorker;
  #nextId = 1;
  #isClosed = false;

  constructor(
    clock: Clock,
    options: LongCommandOptions,
    startWorker: (memoryBytes: number) => CommandWorker,
  ) {
    this.#clock = clock;
    this.options = options;
    this.#startWorker = startWorker;
  }

  /** Busy and idle. */
  get workerCount(): number {
    return this.#admitted.size + this.#idle.size;
  }

  /** The reply of a command that needs too much memory. */
  get memoryLimitError(): ErrorReply {
    const mib = Math.round(this.options.longCommandMemoryBytes / 1024 ** 2);
    return limitError(
      `the command exceeded its memory limit of ${mib} MiB`,
      'long-command-memory-bytes',
    );
  }

  /** Returns the error for a command that needs this much of the main thread's heap, if that is too much. */
  checkHeap(bytes: number): ErrorReply | null {
    const { longCommandMemoryBytes, longCommandWorkers } = this.options;
    if (bytes > longCommandMemoryBytes) return this.memoryLimitError;
    if (bytes < MIN_CHECKED_HEAP_BYTES) return null;
    // Running out of heap would end the process. The other workers may need as much at the same time.
    const heap = getHeapStatistics();
    const share = (heap.heap_size_limit - heap.used_heap_size) / longCommandWorkers;
    const limit = `the reply needs more than the ${Math.floor(share / 1024 ** 2)} MiB of heap that Node.js has for it`;
    return bytes > share ? limitError(limit, 'max-old-space-size') : null;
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
    for (const worker of this.#idle.keys()) this.#endIdle(worker).terminate();
  }

  /**
   * Waits for a worker, and starts the command's time limit. Call `release` whatever the result.
   *
   * @returns Null if the command was stopped while it was queued.
   * @throws {RkvError} `OVERLOADED` if the user's queue is full, or no worker became free in time.
   */
  async acquire(command: LongCommand): Promise<CommandWorker | null> {
    this.active.set(command.id, command);
    if (this.#isClosed) command.stop(SHUTTING_DOWN);
    else await this.#waitForWorker(command);
    return command.stoppedBy === null ? this.#takeWorker() : null;
  }

  /** Ends a command, and gives its worker to the next one. */
  release(command: LongCommand, worker: CommandWorker | null, hasFailed: boolean): void {
    const code = command.stoppedBy?.code;
    if (code === undefined) this.ended[hasFailed ? 'failed' : 'completed']++;
    else this.ended[code.endsWith('TOO_LARGE') ? 'limit' : 'canceled']++;
    if (worker !== null) this.#putIdle(worker);
    this.active.delete(command.id);
    this.#admitted.get(command)?.cancel();
    this.#admitted.delete(command);
    this.#admitNext();
  }

  create(request: Request, user = '', authority?: Authority): LongCommand {
    return new LongCommand(this.#nextId++, request, user, this.#clock.monotonic(), authority);
  }

  /** How long the command may run, in milliseconds, and its reply if it takes longer. */
  timeLimit({ script }: LongCommand): readonly [ms: number, reply: ErrorReply] {
    const { scriptTimeoutMs, longCommandTimeoutMs } = this.options;
    const [ms, subject, option] =
      script === null
        ? [longCommandTimeoutMs, 'command', 'long-command-timeout-ms']
        : [scriptTimeoutMs, 'script', 'script-timeout-ms'];
    return [ms, limitError(`the ${subject} exceeded its time limit of ${ms / 1000} s`, option)];
  }

  #takeWorker(): CommandWorker {
    for (const worker of [...this.#idle.keys()].reverse())
      if (this.#endIdle(worker).isUsable) return worker;
    return this.#startWorker(this.options.longCommandMemoryBytes);
  }

  #putIdle(worker: CommandWorker): void {
    if (this.#isClosed || !worker.isUsable) worker.terminate();
    else
      this.#idle.set(
        worker,
        this.#clock.after(IDLE_MS, () => this.#endIdle(worker).terminate()),
      );
  }

  #endIdle(worker: CommandWorker): CommandWorker {
    this.#idle.get(worker)?.cancel();
    this.#idle.delete(worker);
    return worker;
  }

  #waitForWorker(command: LongCommand): Promise<void> {
    const own = [...this.#queued.keys()].filter(({ user }) => user === command.user);
    const ownBytes = own.reduce((sum, { requestBytes }) => sum + requestBytes, 0);
    if (own.length >= MAX_QUEUED_PER_USER || ownBytes >= MAX_QUEUED_BYTES_PER_USER)
      throw this.#overloaded();
    return new Promise((resolve, reject) => {
      const leave = (then: () => void) => (): void => {
        timer.cancel();
        this.#queued.delete(command);
        command.onStop = null;
        then();
      };
      const timer = this.#clock.after(
        this.options.longCommandTimeoutMs,
        leave(() => reject(this.#overloaded())),
      );
      command.onStop = leave(resolve);
      this.#queued.set(command, leave(resolve));
      this.#admitNext();
    });
  }

  #overloaded(): RkvError {
    const limit = `${this.options.longCommandWorkers} workers (--long-command-workers)`;
    return new RkvError('OVERLOADED', `too many long commands are waiting for the ${limit}`);
  }

  /** Worker quotas keep runaway scripts from delaying other users, and other work of the same user. */
  #admitNext(): void {
    const workers = this.options.longCommandWorkers;
    for (const [command, admit] of this.#queued) {
      const admitted = [...this.#admitted.keys()];
      if (admitted.length >= workers) return;
      const own = admitted.filter(({ user }) => user === command.user);
      const same = own.filter(({ script }) => script !== null && script === command.script);
      if (own.length >= workers - 1 || same.length >= Math.floor(workers / 2)) continue;
      const [limitMs, reply] = this.timeLimit(command);
      const timer = this.#clock.after(limitMs, () => {
        command.overdueReply = reply;
        if (command.phase === 'running') command.stop(reply);
      });
      this.#admitted.set(command, timer);
      command.phase = 'running';
      admit();
    }
  }
}
