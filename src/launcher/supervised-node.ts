/**
 * The lifecycle state machine of one node process. Exits not caused by `kill` or `stop` are handled
 * by the restart policy.
 */

import type { Addresses } from '../api/status.js';
import { Backoff } from '../common/backoff.js';
import { RkvError, toRkvError } from '../common/errors.js';
import { HAS_POSIX_SIGNALS } from '../common/platform.js';
import { isDiskError } from '../common/volume.js';
import { type ErrorReport, fromErrorReport } from '../config/launcher-ipc.js';
import type { Child, ChildExit } from './child.js';

const BACKOFF = new Backoff(200, 10_000);
const MAX_FAILED_STARTS = 5;
/**
 * How long a restarting node waits for its ports. An outgoing connection that was assigned one of
 * them holds it for a minute after closing (TIME_WAIT).
 */
export const PORT_WAIT_MS = 120_000;
/** Usage errors, state conflicts and corruption, which a restart cannot fix. */
const FATAL_EXIT_CODES: readonly number[] = [2, 7, 8];
/** Timeouts, no leader or a full disk. These are retried indefinitely. */
const TRANSIENT_EXIT_CODE = 5;

export interface NodeExit {
  /** Null if the process was killed by a signal. */
  readonly code: number | null;
  readonly signal?: string | null;
  readonly wasReady: boolean;
  /** The disk of a node that was running fails I/O. This is retried indefinitely. */
  readonly awaitsDisk?: boolean;
  /** Consecutive earlier starts that exited before becoming ready. */
  readonly failedStarts: number;
}

export type RestartDecision =
  | { readonly kind: 'restart'; readonly delayMs: number; readonly failedStarts: number }
  | { readonly kind: 'failed'; readonly reason: string; readonly isDamaged?: true };

/** Restarts with exponential backoff, unless the exit is fatal or keeps recurring. */
export function onUnexpectedExit(exit: NodeExit): RestartDecision {
  if (!exit.awaitsDisk && exit.code !== null && FATAL_EXIT_CODES.includes(exit.code)) {
    return { kind: 'failed', reason: `exited with ${exit.code}` };
  }
  if (exit.wasReady) return { kind: 'restart', delayMs: BACKOFF.delayMs(0), failedStarts: 0 };
  const failedStarts = exit.failedStarts + 1;
  if (failedStarts >= MAX_FAILED_STARTS && exit.code !== TRANSIENT_EXIT_CODE && !exit.awaitsDisk) {
    // LevelDB memory-maps its tables, so a disk read error arrives as SIGBUS.
    if (exit.signal === 'SIGBUS') {
      const reason = 'part of its store cannot be read from disk (SIGBUS on every start)';
      return { kind: 'failed', reason, isDamaged: true };
    }
    return { kind: 'failed', reason: `did not become ready in ${failedStarts} starts` };
  }
  return { kind: 'restart', delayMs: BACKOFF.delayMs(exit.failedStarts), failedStarts };
}

export type NodeState =
  | { readonly kind: 'down' }
  | { readonly kind: 'starting'; readonly child: Child }
  | { readonly kind: 'up'; readonly child: Child; readonly addresses: Addresses }
  | { readonly kind: 'stopping'; readonly child: Child }
  | { readonly kind: 'restarting'; readonly timer: NodeJS.Timeout }
  | { readonly kind: 'failed'; readonly error: RkvError };

export interface LastExit {
  readonly code: number | null;
  readonly signal: string | null;
  readonly at: string;
}

export interface SupervisedNodeOptions {
  readonly id: number;
  readonly log: string;
  /** Spawns the process, which waits up to `portWaitMs` for busy ports. Throws during shutdown. */
  readonly spawn: (portWaitMs: number) => Child;
  /** Called before each start. Returns an error if the node must not start. */
  readonly checkCanStart: () => RkvError | null;
  /** Called after every state change. */
  readonly onChange: () => void;
  /** False for the memory engine, whose state does not survive a restart. */
  readonly restartable: boolean;
}

/** Time between SIGTERM and SIGKILL. */
export const STOP_GRACE_MS = 9000;
/** Signals that do not terminate Node.js. An exit that follows one of them is still unexpected. */
const NON_FATAL_SIGNALS: readonly NodeJS.Signals[] = [
  'SIGSTOP',
  'SIGTSTP',
  'SIGTTIN',
  'SIGTTOU',
  'SIGCONT',
  'SIGCHLD',
  'SIGPIPE',
  'SIGURG',
  'SIGUSR1',
  'SIGWINCH',
  'SIGXFSZ',
];

export class SupervisedNode {
  readonly id: number;
  state: NodeState = { kind: 'down' };
  restarts = 0;
  lastExit: LastExit | null = null;
  readonly #settings: SupervisedNodeOptions;
  #failedStarts = 0;
  /** Until then, `cluster up` is waiting, and must report a disk error instead of hanging. */
  #hasBeenUp = false;
  /** True if `kill` or `stop` requested the next exit. */
  #exitExpected = false;
  readonly #waiters: { resolve: () => void; reject: (error: RkvError) => void }[] = [];
  readonly #failureListeners = new Set<(error: RkvError) => void>();

  constructor(settings: SupervisedNodeOptions) {
    this.id = settings.id;
    this.#settings = settings;
  }

  get child(): Child | null {
    return 'child' in this.state ? this.state.child : null;
  }

  /** True if the node is up, starting, or scheduled to restart. */
  get isActive(): boolean {
    return ['starting', 'up', 'restarting'].includes(this.state.kind);
  }

  /**
   * Starts the process unless it is already starting or up. The node fails if `checkCanStart`
   * returns an error, or if a port is still in use after `portWaitMs`.
   */
  start(portWaitMs = 0): void {
    const { kind } = this.state;
    if (kind === 'starting' || kind === 'up') return;
    if (this.state.kind === 'restarting') clearTimeout(this.state.timer);
    if (kind === 'failed') this.#failedStarts = 0;
    this.#exitExpected = false;
    const reason = this.#settings.checkCanStart();
    if (reason !== null) {
      this.#fail(reason);
      return;
    }
    const child = this.#settings.spawn(portWaitMs);
    this.#setState({ kind: 'starting', child });
    void child.ready.then(({ addresses }) => {
      if (this.state.kind !== 'starting' || this.state.child !== child) return;
      this.#failedStarts = 0;
      this.#hasBeenUp = true;
      this.#setState({ kind: 'up', child, addresses });
    });
    void child.exit.then((exit) => this.#onExit(child, exit));
  }

  /** Resolves when the node is up. Rejects if it fails or is stopped first. */
  whenUp(): Promise<void> {
    if (this.state.kind === 'up') return Promise.resolve();
    if (this.state.kind === 'failed') return Promise.reject(this.state.error);
    return new Promise((resolve, reject) => this.#waiters.push({ resolve, reject }));
  }

  /** Calls `listener` whenever the node fails. Returns a function that removes the listener. */
  onFailure(listener: (error: RkvError) => void): () => void {
    this.#failureListeners.add(listener);
    return () => this.#failureListeners.delete(listener);
  }

  /** Stops the process gracefully and waits for it to exit. */
  async stop(): Promise<void> {
    if (this.state.kind === 'restarting') {
      clearTimeout(this.state.timer);
      this.#setState({ kind: 'down' });
    }
    const { child } = this;
    if (child === null) return;
    this.#exitExpected = true;
    this.#setState({ kind: 'stopping', child });
    child.signal('SIGTERM');
    // A suspended process cannot handle SIGTERM until it is resumed.
    if (HAS_POSIX_SIGNALS) child.signal('SIGCONT');
    const timer = setTimeout(() => child.signal('SIGKILL'), STOP_GRACE_MS);
    await child.exit;
    clearTimeout(timer);
  }

  /**
   * Sends a signal and, if it is fatal, waits for the exit. The node then stays down, unless
   * `respawn` is set, which treats the exit as a crash.
   */
  async kill(signal: NodeJS.Signals, respawn: boolean): Promise<void> {
    const { child } = this;
    if (child === null) throw new RkvError('CONFLICT', `node ${this.id} is not running`);
    const isFatal = !NON_FATAL_SIGNALS.includes(signal);
    if (isFatal && !respawn) this.#exitExpected = true;
    child.signal(signal);
    if (isFatal) await child.exit;
  }

  #onExit(child: Child, exit: ChildExit): void {
    if (this.child !== child) return;
    const wasReady = this.state.kind === 'up';
    const { code, signal } = exit;
    this.lastExit = { code, signal, at: new Date().toISOString() };
    if (this.#exitExpected) {
      this.#setState({ kind: 'down' });
      return;
    }
    if (!this.#settings.restartable) {
      const reason = 'its state was in memory and is lost; use rkv node replace to rebuild it';
      this.#fail(new RkvError('CONFLICT', `node ${this.id} exited: ${reason}`));
      return;
    }
    const awaitsDisk = this.#hasBeenUp && (exit.failure?.isDiskError ?? signal === 'SIGBUS');
    const decision = onUnexpectedExit({
      code,
      signal,
      wasReady,
      awaitsDisk,
      failedStarts: this.#failedStarts,
    });
    if (decision.kind === 'failed') {
      if (decision.isDamaged) {
        const hint = `rkv node replace ${this.id}`;
        this.#fail(new RkvError('STORAGE_FAILED', `node ${this.id}: ${decision.reason}`, { hint }));
        return;
      }
      const failure: ErrorReport = exit.failure ?? {
        code: 'NOT_READY',
        message: decision.reason,
        hint: `see ${this.#settings.log}`,
      };
      this.#fail(fromErrorReport({ ...failure, message: `node ${this.id}: ${failure.message}` }));
      return;
    }
    this.#failedStarts = decision.failedStarts;
    this.restarts += 1;
    this.#scheduleRestart(decision.delayMs);
  }

  #scheduleRestart(delayMs: number): void {
    const timer = setTimeout(() => this.#restart(), delayMs);
    this.#setState({ kind: 'restarting', timer });
  }

  #restart(): void {
    try {
      this.start(PORT_WAIT_MS);
    } catch (error) {
      // The node's log file may be on the same disk as its data.
      if (isDiskError(error)) this.#scheduleRestart(BACKOFF.delayMs(this.#failedStarts++));
      else this.#fail(toRkvError(error));
    }
  }

  #fail(error: RkvError): void {
    this.#setState({ kind: 'failed', error });
    for (const listener of this.#failureListeners) listener(error);
  }

  #setState(state: NodeState): void {
    this.state = state;
    if (state.kind === 'up' || state.kind === 'failed' || state.kind === 'down') {
      for (const { resolve, reject } of this.#waiters.splice(0)) {
        if (state.kind === 'up') resolve();
        else if (state.kind === 'failed') reject(state.error);
        else reject(new RkvError('NOT_READY', `node ${this.id} was stopped`));
      }
    }
    this.#settings.onChange();
  }
}
