/**
 * Installs a fully received snapshot once Raft accepts it. The WAL's snapshot record is the commit
 * point. After it is durable, the store switches to the new data and the replica resumes.
 */

import { assert, must } from '../../common/assert.js';
import type { GroupId, LogIndex, ReplicaId } from '../../common/ids.js';
import type { StateMachine } from '../../kv/state-machine-types.js';
import type { LogRecord } from '../../storage/wal/log.js';
import type { ReplicaServices } from './types.js';

export interface ReceivedSnapshot {
  readonly record: Extract<LogRecord, { readonly kind: 'snapshot' }>;
  /** Switches the store to the snapshot and opens a state machine on it. */
  install(): Promise<StateMachine>;
  /**
   * No WAL record needs the data, so it may be deleted. Exactly one of the three callbacks is
   * called.
   */
  onRejected(reason: string): void;
  onInstalled(): void;
  /** The WAL record is durable, so the data must stay. The next start completes the install. */
  onFailed(error: Error): void;
}

export interface SnapshotInstallerDeps extends Pick<ReplicaServices, 'scheduler'> {
  readonly group: GroupId;
  readonly self: ReplicaId;
  /**
   * The WAL record is about to be written. Apply must pause, or it could pass the snapshot index.
   */
  readonly onAccepted: () => void;
  /** The old state machine must no longer be read. */
  readonly onInstallStart: () => void;
  /** The new state machine is open at applied index `index`. */
  readonly onInstalled: (stateMachine: StateMachine, index: LogIndex) => void;
}

export class SnapshotInstaller {
  readonly #deps: SnapshotInstallerDeps;
  #received: ReceivedSnapshot | null = null;
  #accepted = false;
  #running: Promise<void> | null = null;
  #closed = false;

  constructor(deps: SnapshotInstallerDeps) {
    this.#deps = deps;
  }

  /** Returns false if another snapshot is pending. */
  offer(received: ReceivedSnapshot): boolean {
    if (this.#received !== null) return false;
    this.#received = received;
    this.#accepted = false;
    return true;
  }

  /** Marks the snapshot as accepted and returns the WAL record that commits it. */
  accept(keepsAbove: boolean): LogRecord {
    this.#accepted = true;
    this.#deps.onAccepted();
    return { ...must(this.#received, 'received snapshot').record, keepsAbove };
  }

  /** Discards the offered snapshot if Raft ignored it. */
  rejectIfNotAccepted(isStaleTerm: boolean): void {
    const received = this.#received;
    if (received === null || this.#accepted) return;
    this.#received = null;
    received.onRejected(
      isStaleTerm
        ? 'the leader changed during the snapshot transfer'
        : "the snapshot is older than the replica's state",
    );
  }

  /** Replaces the state machine with a snapshot that the log already covers, keeping the log. */
  rebuild(done: () => void, fail: (error: unknown) => void): void {
    this.#deps.scheduler.write([this.accept(true)], true, () => {
      if (!this.#closed) this.complete().then(done).catch(fail);
    });
  }

  /** Called when the replica is destroyed. Waits for a running install or rejects a pending one. */
  async close(): Promise<void> {
    this.#closed = true;
    if (this.#running !== null) {
      await this.#running.catch(() => undefined);
      return;
    }
    const received = this.#received;
    this.#received = null;
    received?.onRejected('the replica was removed');
  }

  /** Installs the snapshot after its WAL record is durable. It can no longer be rolled back. */
  complete(): Promise<void> {
    this.#running = this.#install().finally(() => {
      this.#running = null;
    });
    return this.#running;
  }

  async #install(): Promise<void> {
    const { group, self, scheduler, onInstallStart, onInstalled } = this.#deps;
    const received = must(this.#received, 'received snapshot');
    assert(this.#accepted, 'a snapshot must be accepted before it is installed');
    onInstallStart();
    try {
      const stateMachine = await received.install();
      const { index } = received.record;
      scheduler.write([{ kind: 'installed', group, replica: self, index }], false, () => undefined);
      this.#received = null;
      onInstalled(stateMachine, index);
      received.onInstalled();
    } catch (error) {
      this.#received = null;
      received.onFailed(error as Error);
      throw error;
    }
  }
}
