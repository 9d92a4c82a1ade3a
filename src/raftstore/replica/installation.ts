/**
 * Installs a fully received snapshot once Raft accepts it. The WAL's snapshot record is the commit
 * point. After it is durable, the store switches to the new data and the replica resumes.
 */
import { assert, must } from '../../common/assert.js';
import type { GroupId, LogIndex, ReplicaId } from '../../common/ids.js';
import type { StateMachine } from '../../kv/types.js';
import type { LogRecord } from '../../storage/wal/log.js';
import type { ReplicaHost } from './types.js';

export interface Received {
  readonly record: Extract<LogRecord, { readonly kind: 'snapshot' }>;
  /** Switches the store to the snapshot and opens a state machine on it. */
  install(): Promise<StateMachine>;
  /**
   * No WAL record needs the data, so it may be deleted. Exactly one of the three callbacks is
   * called.
   */
  refused(reason: string): void;
  installed(): void;
  /** The WAL record is durable, so the data must stay. The next start completes the install. */
  failed(error: Error): void;
}

export interface InstallationParts {
  readonly group: GroupId;
  readonly self: ReplicaId;
  readonly host: ReplicaHost;
  /**
   * The WAL record is about to be written. Apply must pause, or it could pass the snapshot index.
   */
  readonly taken: () => void;
  /** The old state machine must no longer be read. */
  readonly begin: () => void;
  /** The new state machine is open at applied index `index`. */
  readonly done: (machine: StateMachine, index: LogIndex) => void;
}

export class Installation {
  readonly #parts: InstallationParts;
  #received: Received | null = null;
  #taken = false;
  #running: Promise<void> | null = null;
  #ended = false;

  constructor(parts: InstallationParts) {
    this.#parts = parts;
  }

  /** Returns false if another snapshot is pending. */
  offer(received: Received): boolean {
    if (this.#received !== null) return false;
    this.#received = received;
    this.#taken = false;
    return true;
  }

  /** Marks the snapshot as accepted and returns the WAL record that commits it. */
  take(keepsAbove: boolean): LogRecord {
    this.#taken = true;
    this.#parts.taken();
    return { ...must(this.#received, 'received snapshot').record, keepsAbove };
  }

  /** Discards the offered snapshot if Raft ignored it. */
  dropUntaken(late: boolean): void {
    const received = this.#received;
    if (received === null || this.#taken) return;
    this.#received = null;
    received.refused(
      late
        ? 'the leader changed during the snapshot transfer'
        : "the snapshot is older than the replica's state",
    );
  }

  /** Replaces the state machine with a snapshot that the log already covers, keeping the log. */
  rebuild(done: () => void, fail: (error: unknown) => void): void {
    this.#parts.host.write([this.take(true)], true, () => {
      if (!this.#ended) this.complete().then(done).catch(fail);
    });
  }

  /** Called when the replica is destroyed. Waits for a running install or rejects a pending one. */
  async end(): Promise<void> {
    this.#ended = true;
    if (this.#running !== null) {
      await this.#running.catch(() => undefined);
      return;
    }
    const received = this.#received;
    this.#received = null;
    received?.refused('the replica was removed');
  }

  /** Installs the snapshot after its WAL record is durable. It can no longer be rolled back. */
  complete(): Promise<void> {
    this.#running = this.#install().finally(() => {
      this.#running = null;
    });
    return this.#running;
  }

  async #install(): Promise<void> {
    const { group, self, host, begin, done } = this.#parts;
    const received = must(this.#received, 'received snapshot');
    assert(this.#taken, 'a snapshot must be accepted before it is installed');
    begin();
    try {
      const machine = await received.install();
      const { index } = received.record;
      host.write([{ kind: 'installed', group, replica: self, index }], false, () => undefined);
      this.#received = null;
      done(machine, index);
      received.installed();
    } catch (error) {
      this.#received = null;
      received.failed(error as Error);
      throw error;
    }
  }
}
