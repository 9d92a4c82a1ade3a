/** Redis's keyspace events: their names and classes, and the messages that report them. */
import { eventFlag } from '../../api/keyspace-events.js';
import { MAX_USER_DATABASE } from '../../api/limits.js';
import { bulk, type ChannelMessage } from '../../api/reply.js';
import type { KeyRef } from '../../storage/store/types.js';
import type { UndoLog } from './undo-log.js';

// biome-ignore format: one class per row.
const EVENTS_BY_CLASS = {
  g: ['del', 'expire', 'persist', 'restore', 'copy_to', 'rename_from', 'rename_to', 'move_from', 'move_to'],
  $: ['set', 'setrange', 'append', 'incrby', 'incrbyfloat', 'setbit', 'pfadd'],
  l: ['lpush', 'rpush', 'lpop', 'rpop', 'linsert', 'lset', 'lrem', 'ltrim', 'sortstore'],
  s: ['sadd', 'srem', 'spop', 'sinterstore', 'sunionstore', 'sdiffstore'],
  h: ['hset', 'hdel', 'hincrby', 'hincrbyfloat', 'hexpire', 'hpersist', 'hexpired'],
  z: ['zadd', 'zincr', 'zrem', 'zpopmin', 'zpopmax', 'zremrangebyscore', 'zremrangebylex',
    'zremrangebyrank', 'zrangestore', 'zinterstore', 'zunionstore', 'zdiffstore',
    'georadiusstore', 'geosearchstore'],
  t: ['xadd', 'xtrim', 'xdel', 'xsetid', 'xgroup-create', 'xgroup-setid', 'xgroup-destroy',
    'xgroup-createconsumer', 'xgroup-delconsumer'],
  d: ['json.set', 'json.mset', 'json.merge', 'json.del', 'json.clear', 'json.toggle',
    'json.numincrby', 'json.nummultby', 'json.numpowby', 'json.strappend', 'json.arrappend',
    'json.arrinsert', 'json.arrpop', 'json.arrtrim'],
  x: ['expired'],
  n: ['new'],
  m: ['keymiss'],
} as const;

export type KeyspaceEvent = (typeof EVENTS_BY_CLASS)[keyof typeof EVENTS_BY_CLASS][number];

/** The bit of `notify-keyspace-events` that enables each event. */
const EVENT_FLAGS = Object.fromEntries(
  Object.entries(EVENTS_BY_CLASS).flatMap(([letter, events]) =>
    events.map((event) => [event, eventFlag(letter)]),
  ),
) as Readonly<Record<KeyspaceEvent, number>>;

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

type Publisher = { publish(message: ChannelMessage): void; readonly undoLog: UndoLog | null };

/**
 * Turns one transaction's keyspace events into pub/sub messages, and adds the implied `new` and `del`
 * events. The implied events follow from the reported events instead of the writes, because a handler
 * may delete and rebuild a key that the client sees as merely changed.
 */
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
      const isRemoval = REMOVALS.includes(event) || (event === 'json.del' && !key.exists);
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
