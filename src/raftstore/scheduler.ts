/**
 * Processes all woken replicas together, once per event-loop iteration. Their messages are sent in
 * one envelope per peer and their records are written in one WAL frame.
 *
 * Also paces the execution of commands, wherever on the node they run. A command cannot be
 * interrupted, so slow ones would otherwise add up to an election timeout.
 */

import { SLICE_MS } from '../common/steps.js';
import type { GroupId } from '../shard/ids.js';
import type { LogRecord } from '../storage/wal/log.js';
import { RoundBatcher } from './round-batcher.js';
import type { Ticker } from './ticker.js';
import type { RaftStoreOptions } from './types.js';

/** After work that blocks the event loop this long, commands pause for all of `PAUSE_MS`. */
const STALL_MS = 100;
/** Long enough for a heartbeat round trip and a WAL sync, even on a busy machine. */
const PAUSE_MS = 100;
/** The tasks of `runCommand` take turns with the replicas, as if they were one more group. */
const TASKS = -1 as GroupId;

export class Scheduler {
  readonly readBatcher: RoundBatcher;
  readonly writeBatcher: RoundBatcher;
  readonly #options: Pick<RaftStoreOptions, 'clock' | 'wal' | 'transport'>;
  readonly #replicas: ReadonlyMap<GroupId, { process(): void }>;
  readonly #ticker: Ticker;
  readonly #onReplicaFatal: (group: GroupId, error: unknown) => void;
  /** What `write` has queued for the next WAL frame. */
  #writes: { readonly records: readonly LogRecord[]; readonly onDurable: () => void }[] = [];
  #mustSync = false;
  #hasWaitedForFrame = false;
  #woken = new Set<GroupId>();
  /** Initially true, which suppresses runs until `start`. */
  #scheduled = true;
  #running = false;
  /** The groups whose commands wait for the end of the pause. Null if there is no pause. */
  #postponed: Set<GroupId> | null = null;
  readonly #tasks: (() => void)[] = [];
  #busyMs = 0;
  /** While a group is being processed, the time up to which its work is counted in `#busyMs`. */
  #chargedUntil: number | null = null;
  #stopped = false;

  constructor(
    options: Pick<RaftStoreOptions, 'clock' | 'wal' | 'transport'>,
    replicas: ReadonlyMap<GroupId, { process(): void }>,
    ticker: Ticker,
    onReplicaFatal: (group: GroupId, error: unknown) => void,
  ) {
    this.#options = options;
    this.#replicas = replicas;
    this.#ticker = ticker;
    this.#onReplicaFatal = onReplicaFatal;
    this.readBatcher = new RoundBatcher(options.clock, () => this.#scheduleRounds());
    this.writeBatcher = new RoundBatcher(options.clock, () => this.#scheduleRounds());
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
    this.#ticker.resumeFullRate();
    this.#schedule();
  }

  /** Like `wake`, but also moves a group that is already scheduled behind the others. */
  wakeLast(group: GroupId): void {
    this.#woken.delete(group);
    this.wake(group);
  }

  /** Call after each WAL frame. Lets the writes that queued up meanwhile be proposed. */
  onFrameWritten(): void {
    this.#hasWaitedForFrame = this.writeBatcher.isDue;
    this.#scheduleRounds();
  }

  /** Writes wait for one frame at most, since other groups' followers may keep the WAL busy. */
  get #mayPropose(): boolean {
    return this.writeBatcher.isDue && (this.#hasWaitedForFrame || !this.#options.wal.busy);
  }

  #scheduleRounds(): void {
    if (this.#running) return;
    if (!this.readBatcher.isDue && !this.#mayPropose) return;
    this.#ticker.resumeFullRate();
    this.#schedule();
  }

  /** Call when a node-wide blocker clears, such as a full overlay or an untrusted clock. */
  wakeAll(): void {
    for (const group of this.#replicas.keys()) this.wake(group);
  }

  /** Returns true if the group must not execute commands now, and wakes it later. */
  postponeCommands(group: GroupId): boolean {
    this.#chargeProcessing(group);
    this.#postponed?.add(group);
    return this.#postponed !== null;
  }

  /** Counts a command that ran outside `process` toward the time budget, which may start a pause. */
  chargeCommand(group: GroupId, elapsedMs: number): void {
    if (this.#running) return;
    this.#charge(group, elapsedMs);
    this.#schedule();
  }

  /** Runs a command from outside `process`, after the pause if there is one. */
  readonly runCommand = <T>(work: () => T): Promise<T> =>
    new Promise((resolve, reject) => {
      const task = (): void => {
        try {
          resolve(work());
        } catch (thrown) {
          reject(thrown);
        }
      };
      if (this.#tasks.length > 0 || this.#postponed !== null) {
        this.#tasks.push(task);
        this.wake(TASKS);
        return;
      }
      const startedAt = this.#options.clock.monotonic();
      task();
      this.chargeCommand(TASKS, this.#options.clock.monotonic() - startedAt);
    });

  /** Adds records to the WAL frame written at the end of the current or next run. */
  write(records: readonly LogRecord[], sync: boolean, onDurable: () => void): void {
    this.#writes.push({ records, onDurable });
    this.#mustSync ||= sync;
    if (!this.#running) this.#schedule();
  }

  #schedule(): void {
    if (this.#scheduled || this.#stopped) return;
    this.#scheduled = true;
    this.#options.clock.defer(() => this.#run());
  }

  #run(): void {
    this.#scheduled = false;
    if (this.#stopped) return;
    this.#running = true;
    const woken = this.#woken;
    this.#woken = new Set();
    for (const group of woken) this.#process(group);
    // Rounds start last, so that they include the requests that the completed ones have unblocked.
    this.readBatcher.startIfDue(this.#process);
    if (this.#mayPropose) this.writeBatcher.startIfDue(this.#process);
    this.#hasWaitedForFrame = false;
    this.#running = false;
    this.#busyMs = 0;
    this.#options.transport.flush();
    if (this.#writes.length > 0) this.#writeFrame();
    this.#scheduleRounds();
  }

  /** Group commit: writes all groups' records as one frame, with at most one sync. */
  #writeFrame(): void {
    const writes = this.#writes;
    const sync = this.#mustSync;
    this.#writes = [];
    this.#mustSync = false;
    const records: LogRecord[] = [];
    for (const write of writes) for (const record of write.records) records.push(record);
    this.#options.wal.write(records, sync, () => {
      for (const write of writes) write.onDurable();
    });
  }

  readonly #process = (group: GroupId): void => {
    this.#chargedUntil = this.#options.clock.monotonic();
    while (group === TASKS && this.#tasks.length > 0 && !this.postponeCommands(group))
      this.#tasks.shift()?.();
    try {
      this.#replicas.get(group)?.process();
    } catch (error) {
      this.#onReplicaFatal(group, error);
    }
    this.#chargeProcessing(group);
    this.#chargedUntil = null;
  };

  #chargeProcessing(group: GroupId): void {
    if (this.#chargedUntil === null) return;
    const now = this.#options.clock.monotonic();
    this.#charge(group, now - this.#chargedUntil);
    this.#chargedUntil = now;
  }

  #charge(group: GroupId, elapsedMs: number): void {
    this.#busyMs += elapsedMs;
    // Many fast commands only yield to the next iteration, which costs no throughput.
    if (this.#busyMs >= SLICE_MS.commands && this.#postponed === null)
      this.#pauseCommands(group, elapsedMs >= STALL_MS ? PAUSE_MS : elapsedMs / 4);
  }

  #pauseCommands(slowGroup: GroupId, pauseMs: number): void {
    const postponed = new Set<GroupId>();
    this.#postponed = postponed;
    this.#options.clock.after(pauseMs, () => {
      this.#postponed = null;
      // The slow group goes last, so that it cannot starve the others.
      for (const group of postponed) this.wake(group);
      this.wakeLast(slowGroup);
    });
  }
}
