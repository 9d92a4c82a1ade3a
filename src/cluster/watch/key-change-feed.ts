/**
 * Tells a node the name of every key that changes in the cluster, or that it may have missed some.
 * A leader lists the keys that it applies, in memory, for as long as any node asks for them.
 *
 * @see docs/internals/messaging.md
 */
import { partitionPoint } from '../../common/binary-search.js';
import type { ByteKey } from '../../common/bytes.js';
import type { Timer } from '../../common/clock.js';
import type { GroupId } from '../../common/ids.js';
import { MAX_USER_DATABASE } from '../../common/limits.js';
import type { BucketRange } from '../../common/shard/descriptor.js';
import { BUCKETS } from '../../common/shard/slot.js';
import type { WriteBatch } from '../../kv/entry/types.js';
import type { StateMachine } from '../../kv/state-machine-types.js';
import { ChangeNotifier, type ChangeNotifierDeps, MAX_SILENCE_MS } from './change-notifier.js';

/** `revision` is the key's new revision, so the three values identify one write. */
export type KeyChange = readonly [key: ByteKey, database: number, revision: number];

export interface KeyChangeListener {
  /** The shard's next changes are fetched once the promise resolves. */
  onChanges(changes: readonly KeyChange[]): Promise<void>;
  /** Any key may have changed, because a database was cleared or changes were lost. */
  onAllChanged(reason: 'cleared' | 'lost'): void;
}

interface KeyChanges {
  /** Null if the list would be incomplete. */
  readonly keys: readonly KeyChange[] | null;
  readonly hasClear: boolean;
}

interface LoggedBatch extends KeyChanges {
  readonly keys: readonly KeyChange[];
  readonly revision: number;
  readonly bytes: number;
}

/** Per shard. Also bounds a response. */
const MAX_LOG_BYTES = 4 * 1024 * 1024;
const CHANGE_OVERHEAD_BYTES = 96;
/** A log keeps changes, and outlives its last reader, for one to two of these periods. */
const RETENTION_MS = 5000;
const SILENCE_CHECK_MS = 1000;
/** After a response of this size, a node waits briefly, so that a busy shard sends fewer. */
const BUSY_RESPONSE_KEYS = 32;

const isUserData = ({ database }: { database: number | null }): boolean =>
  (database ?? 0) <= MAX_USER_DATABASE;

/** The recent changes of one replica. */
class ChangeLog {
  readonly stateMachine: StateMachine;
  readonly listeners = new Set<() => void>();
  wasRead = true;
  readonly #batches: LoggedBatch[] = [];
  #bytes = 0;
  /** The log has every change above this revision. */
  #start: number;
  #revisionAtLastSweep = 0;

  constructor(stateMachine: StateMachine) {
    this.stateMachine = stateMachine;
    this.#start = stateMachine.state.descriptor.revision;
  }

  append({ revision, writes, clears, extra }: WriteBatch): void {
    const keyRevision = extra?.keyRevision ?? revision;
    const keys = writes
      .filter(isUserData)
      .map(({ key, database }): KeyChange => [key, database, keyRevision]);
    const hasClear = clears.some(isUserData);
    if (keys.length === 0 && !hasClear) return;
    let bytes = CHANGE_OVERHEAD_BYTES;
    for (const [key] of keys) bytes += CHANGE_OVERHEAD_BYTES + key.length;
    this.#batches.push({ revision, keys, hasClear, bytes });
    this.#bytes += bytes;
    if (this.#bytes > MAX_LOG_BYTES) this.#dropWhile(() => this.#bytes > 0.75 * MAX_LOG_BYTES);
    for (const listener of this.listeners) listener();
  }

  since(revision: number | null): KeyChanges {
    this.wasRead = true;
    if (revision === null || revision < this.#start) return { keys: null, hasClear: false };
    const all = this.#batches;
    const batches = all.slice(partitionPoint(all.length, (i) => all[i]!.revision <= revision));
    return {
      keys: batches.flatMap(({ keys }) => keys),
      hasClear: batches.some(({ hasClear }) => hasClear),
    };
  }

  sweep(): void {
    this.#dropWhile(({ revision }) => revision <= this.#revisionAtLastSweep);
    this.#revisionAtLastSweep = this.stateMachine.state.descriptor.revision;
    this.wasRead = false;
  }

  #dropWhile(shouldDrop: (batch: LoggedBatch) => boolean): void {
    let count = 0;
    for (const batch of this.#batches) {
      if (!shouldDrop(batch)) break;
      this.#bytes -= batch.bytes;
      this.#start = batch.revision;
      count++;
    }
    this.#batches.splice(0, count);
  }
}

export class KeyChangeFeed {
  readonly #deps: ChangeNotifierDeps;
  readonly #notifier: ChangeNotifier<KeyChanges>;
  readonly #logs = new Map<GroupId, ChangeLog>();
  #sweepTimer: Timer | null = null;
  #listener: KeyChangeListener | null = null;
  #silenceTimer: Timer | null = null;
  /** By bucket instead of shard, because this node's routing table may lack the child of a split. */
  readonly #respondedAt = new Float64Array(BUCKETS);
  #onStarted: (() => void) | null = null;

  constructor(deps: ChangeNotifierDeps) {
    this.#deps = deps;
    this.#notifier = new ChangeNotifier<KeyChanges>(deps, {
      method: 'awaitKeyChanges',
      since: (stateMachine, revision) => this.#logOf(stateMachine).since(revision),
      listeners: (stateMachine) => this.#logOf(stateMachine).listeners,
      isEmpty: ({ keys, hasClear }) => keys?.length === 0 && !hasClear,
      onChanges: (range, changes) => this.#onChanges(range, changes),
    });
  }

  /**
   * Starts reporting changes to the only listener. A shard's first response counts as a loss.
   *
   * @returns Resolves once every shard has responded, or after a second.
   */
  follow(listener: KeyChangeListener): Promise<void> {
    this.#listener = listener;
    this.#respondedAt.fill(-Infinity);
    this.#keepFollowing();
    return new Promise((resolve) => {
      this.#onStarted = resolve;
    });
  }

  unfollow(): void {
    this.#listener = null;
    this.#silenceTimer?.cancel();
    this.#notifier.setActive(false);
    this.#finishStart();
  }

  /** Call for the writes that any local replica applies. */
  onApplied(group: GroupId, batches: readonly WriteBatch[]): void {
    const log = this.#logs.get(group);
    if (log !== undefined) for (const batch of batches) log.append(batch);
  }

  async close(): Promise<void> {
    this.unfollow();
    this.#notifier.close();
    this.#sweepTimer?.cancel();
  }

  /** Reads may still reach a shard that sends no changes, so its silence is reported repeatedly. */
  #keepFollowing(): void {
    const { clock, routing } = this.#deps;
    this.#notifier.setActive(true);
    this.#silenceTimer = clock.after(SILENCE_CHECK_MS, () => {
      const silenceMs = clock.monotonic() - Math.min(...this.#respondedAt);
      this.#keepFollowing();
      if (silenceMs > MAX_SILENCE_MS || routing.isIsolated()) this.#listener?.onAllChanged('lost');
      this.#finishStart();
    });
  }

  #finishStart(): void {
    this.#onStarted?.();
    this.#onStarted = null;
  }

  async #onChanges({ first, last }: BucketRange, { keys, hasClear }: KeyChanges): Promise<boolean> {
    this.#respondedAt.fill(this.#deps.clock.monotonic(), first, last + 1);
    if (keys === null || hasClear) this.#listener?.onAllChanged(hasClear ? 'cleared' : 'lost');
    if (this.#onStarted !== null && !this.#respondedAt.includes(-Infinity)) this.#finishStart();
    if (keys?.length) await this.#listener?.onChanges(keys);
    return (keys?.length ?? 0) >= BUSY_RESPONSE_KEYS;
  }

  #logOf(stateMachine: StateMachine): ChangeLog {
    const { shard: group } = stateMachine.state.descriptor;
    let log = this.#logs.get(group);
    // A snapshot replaces the state machine, and changes keys without applying their writes.
    if (log?.stateMachine !== stateMachine) {
      log = new ChangeLog(stateMachine);
      this.#logs.set(group, log);
      this.#scheduleSweep();
    }
    return log;
  }

  #scheduleSweep(): void {
    this.#sweepTimer ??= this.#deps.clock.after(RETENTION_MS, () => {
      this.#sweepTimer = null;
      for (const [group, log] of this.#logs) {
        if (log.wasRead) log.sweep();
        else this.#logs.delete(group);
      }
      if (this.#logs.size > 0) this.#scheduleSweep();
    });
  }
}
