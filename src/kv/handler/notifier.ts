/**
 * Turns one transaction's keyspace events into pub/sub messages, and adds the implied `new` and `del`
 * events. The implied events follow from the reported events instead of the writes, because a handler
 * may delete and rebuild a key that the client sees as merely changed.
 */
import { eventFlag } from '../../api/keyspace-events.js';
import { MAX_USER_DATABASE } from '../../api/limits.js';
import { bulk } from '../../api/reply.js';
import type { KeyRef } from '../../storage/store/types.js';
import { EVENT_FLAGS, type KeyspaceEvent } from './events.js';
import type { Txn } from './txn.js';
import type { UndoLog } from './undo-log.js';

const KEYSPACE_CHANNEL = eventFlag('K');
const KEYEVENT_CHANNEL = eventFlag('E');
/** The classes of the types whose key disappears with its last element. */
const COLLECTION_CLASSES = eventFlag('l') | eventFlag('s') | eventFlag('h') | eventFlag('z');
const REMOVALS: readonly KeyspaceEvent[] = ['del', 'expired', 'rename_from', 'move_from'];

interface ChangedKey {
  readonly ref: KeyRef;
  readonly exists: boolean;
  /** Whether the key was stored before the transaction, even if it had expired. */
  readonly wasStored: boolean;
}

type Publisher = Pick<Txn, 'publish'> & { readonly undoLog: UndoLog | null };

export class Notifier {
  readonly #txn: Publisher;
  readonly #flags: number;
  /** Whether each key exists according to its events so far. */
  readonly #reportedExists = new Map<ChangedKey, boolean>();

  constructor(txn: Publisher, flags: number) {
    this.#txn = txn;
    this.#flags = flags;
  }

  isEnabled(event: KeyspaceEvent): boolean {
    return (this.#flags & EVENT_FLAGS[event]) !== 0;
  }

  notify(key: ChangedKey, event: KeyspaceEvent): void {
    if (event !== 'keymiss') {
      const existed = this.#reportedExists.get(key) ?? key.wasStored;
      const isRemoval = REMOVALS.includes(event);
      if (!existed && isRemoval) return;
      if (!existed && event !== 'new') this.#publish(key.ref, 'new');
      this.#reportedExists.set(key, !isRemoval);
      this.#txn.undoLog?.push(() => this.#reportedExists.set(key, existed));
    }
    this.#publish(key.ref, event);
    if (!key.exists && EVENT_FLAGS[event] & COLLECTION_CLASSES) this.notify(key, 'del');
  }

  #publish({ database, key }: KeyRef, event: KeyspaceEvent): void {
    if (!this.isEnabled(event) || database > MAX_USER_DATABASE) return;
    if (this.#flags & KEYSPACE_CHANNEL)
      this.#txn.publish(['channel', bulk(`__keyspace@${database}__:${key}`), bulk(event)]);
    if (this.#flags & KEYEVENT_CHANNEL)
      this.#txn.publish(['channel', bulk(`__keyevent@${database}__:${event}`), bulk(key)]);
  }
}
