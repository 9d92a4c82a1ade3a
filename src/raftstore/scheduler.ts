/**
 * Processes all woken replicas together, once per event-loop iteration. Their messages are sent in
 * one envelope per peer and their records are written in one WAL frame.
 */

import type { Clock } from '../common/clock.js';
import type { GroupId } from '../common/ids.js';
import type { Transport } from '../rpc/transport/transport.js';
import type { Log, LogRecord } from '../storage/wal/log.js';
import type { ReadIndexBatcher } from './read-index-batcher.js';
import type { Ticker } from './ticker.js';
import { WalBatcher } from './wal-batcher.js';

export interface SchedulerDeps {
  readonly clock: Clock;
  readonly wal: Log;
  readonly transport: Pick<Transport, 'flush'>;
  readonly replicas: ReadonlyMap<GroupId, { process(): void }>;
  readonly ticker: Pick<Ticker, 'resumeFullRate'>;
  readonly readBatcher: Pick<ReadIndexBatcher, 'beginIteration'>;
  readonly onReplicaFatal: (group: GroupId, error: unknown) => void;
}

/** A replica that blocks the event loop for this long, as a runaway script does, causes a pause. */
const STALL_MS = 100;
/** Long enough for a heartbeat round trip and a WAL sync, even on a busy machine. */
const PAUSE_MS = 100;

export class Scheduler {
  readonly #deps: SchedulerDeps;
  readonly #walBatcher: WalBatcher;
  #woken = new Set<GroupId>();
  /** Initially true, which suppresses runs until `start`. */
  #scheduled = true;
  #running = false;
  /** The groups whose commands wait for the end of the pause. Null if there is no pause. */
  #postponed: Set<GroupId> | null = null;
  #stopped = false;

  constructor(deps: SchedulerDeps) {
    this.#deps = deps;
    this.#walBatcher = new WalBatcher(deps.wal);
  }

  /** Call once all replicas are open. Applying a split earlier could create its child twice. */
  start(): void {
    this.#scheduled = false;
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Schedules the group's replica for the next run. */
  wake(group: GroupId): void {
    this.#woken.add(group);
    this.#deps.ticker.resumeFullRate();
    this.#schedule();
  }

  /** Call when a node-wide blocker clears, such as a full overlay or an untrusted clock. */
  wakeAll(): void {
    for (const group of this.#deps.replicas.keys()) this.wake(group);
  }

  /**
   * Returns true if the group must not execute commands now, and wakes it later. Without this pause,
   * slow commands on several shards would add up to an election timeout.
   */
  postponeCommands(group: GroupId): boolean {
    this.#postponed?.add(group);
    return this.#postponed !== null;
  }

  /** Adds records to the WAL frame written at the end of the current or next run. */
  write(records: readonly LogRecord[], sync: boolean, onDurable: () => void): void {
    this.#walBatcher.add(records, sync, onDurable);
    if (!this.#running) this.#schedule();
  }

  #schedule(): void {
    if (this.#scheduled || this.#stopped) return;
    this.#scheduled = true;
    this.#deps.clock.defer(() => this.#run());
  }

  #run(): void {
    this.#scheduled = false;
    if (this.#stopped) return;
    this.#running = true;
    this.#deps.readBatcher.beginIteration();
    const woken = this.#woken;
    this.#woken = new Set();
    for (const group of woken) this.#process(group);
    this.#running = false;
    this.#deps.transport.flush();
    this.#walBatcher.flush();
  }

  #process(group: GroupId): void {
    const startedAt = this.#deps.clock.monotonic();
    try {
      this.#deps.replicas.get(group)?.process();
    } catch (error) {
      this.#deps.onReplicaFatal(group, error);
    }
    if (this.#deps.clock.monotonic() - startedAt >= STALL_MS) this.#pauseCommands(group);
  }

  #pauseCommands(slowGroup: GroupId): void {
    if (this.#postponed !== null) return;
    const postponed = new Set<GroupId>();
    this.#postponed = postponed;
    this.#deps.clock.after(PAUSE_MS, () => {
      this.#postponed = null;
      // The slow group goes last, so that it cannot starve the others.
      postponed.delete(slowGroup);
      this.#woken.delete(slowGroup);
      for (const group of [...postponed, slowGroup]) this.wake(group);
    });
  }
}
