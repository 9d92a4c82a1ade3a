/**
 * A snapshot that was received whole, from the core's consent to a machine that stands on it: the
 * log's record is the commit point, then the store switches, then the replica goes on (DESIGN
 * section 6, "Snapshots").
 */
import { assert, must } from '../../common/assert.js';
import type { GroupId, LogIndex, ReplicaId } from '../../common/ids.js';
import type { StateMachine } from '../../kv/types.js';
import type { LogRecord } from '../../storage/wal/log.js';
import type { ReplicaHost } from './types.js';

export interface Received {
  readonly record: Extract<LogRecord, { readonly kind: 'snapshot' }>;
  /** Switches the store to it and opens the machine on it. */
  install(): Promise<StateMachine>;
  /** One of these is called, once. Refused: nothing of it is durable, it may be deleted. */
  refused(reason: string): void;
  installed(): void;
  /** Its record is durable, so it must stay: the next start finishes it. */
  failed(error: Error): void;
}

export interface InstallationParts {
  readonly group: GroupId;
  readonly self: ReplicaId;
  readonly host: ReplicaHost;
  /** Its record is on its way: what is applied from here on might reach beyond it. */
  readonly taken: () => void;
  /** Nothing is read from here on. */
  readonly begin: () => void;
  /** The machine stands at `index`. */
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

  /** False: another one is under way. */
  offer(received: Received): boolean {
    if (this.#received !== null) return false;
    this.#received = received;
    this.#taken = false;
    return true;
  }

  /** The core takes it: the record that makes it so. */
  take(keepsAbove: boolean): LogRecord {
    this.#taken = true;
    this.#parts.taken();
    return { ...must(this.#received, 'received snapshot').record, keepsAbove };
  }

  /** The core had its chance: what it did not take is of no use. `late`: of a term that is over. */
  dropUntaken(late: boolean): void {
    const received = this.#received;
    if (received === null || this.#taken) return;
    this.#received = null;
    received.refused(
      late ? 'leadership has moved since it was begun' : 'the snapshot is older than what is here',
    );
  }

  /** A fenced replica takes the state of what its log already holds: the log stays as it is. */
  rebuild(done: () => void, fail: (error: unknown) => void): void {
    this.#parts.host.write([this.take(true)], true, () => {
      if (!this.#ended) this.complete().then(done).catch(fail);
    });
  }

  /**
   * The replica is no more, and its tombstone is durable: what was not begun is given back, what is
   * under way is waited for.
   */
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

  /** The record is durable: the snapshot is this replica's state now, whatever happens. */
  complete(): Promise<void> {
    this.#running = this.#install().finally(() => {
      this.#running = null;
    });
    return this.#running;
  }

  async #install(): Promise<void> {
    const { group, self, host, begin, done } = this.#parts;
    const received = must(this.#received, 'received snapshot');
    assert(this.#taken, 'only what the core took is installed');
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
