/**
 * Tells a node the name of every key that changes in the cluster, or that it may have missed some.
 * Every replica lists the keys that it applies, in memory, for as long as any node asks for them, so
 * that a new leader can continue where the old one stopped.
 *
 * @see docs/internals/connections.md#client-side-caching
 */

import { MAX_USER_DATABASE } from '../../api/limits.js';
import { partitionPoint } from '../../common/binary-search.js';
import { type ByteKey, fromByteKey } from '../../common/bytes.js';
import type { Timer } from '../../common/clock.js';
import type { WriteBatch } from '../../kv/entry/types.js';
import type { StateMachine } from '../../kv/state-machine.js';
import { overlaps } from '../../kv/watch/selector.js';
import {
  type BucketRange,
  contains,
  limitShare,
  toRevisionRanges,
} from '../../shard/descriptor.js';
import { type GroupId, META_GROUP } from '../../shard/ids.js';
import { BUCKETS, keyBucket } from '../../shard/slot.js';
import type { RemoteCall } from '../peers/messenger.js';
import {
  type BucketProgress,
  ChangeNotifier,
  type ChangeNotifierDeps,
  type Response,
} from './change-notifier.js';

/** `revision` is the key's new revision, so the three values identify one write. */
export type KeyChange = readonly [key: ByteKey, database: number, revision: number];

export interface KeyChangeListener {
  /** The shard's next changes are fetched once the promise resolves. */
  onChanges(changes: readonly KeyChange[]): Promise<void>;
  /** Any key may have changed, because a database was cleared or changes were lost. */
  onAllChanged(reason: 'cleared' | 'lost'): void;
  /** Changes were lost in these buckets, but not in the others. */
  onBucketsLost(buckets: ReadonlySet<number>): void;
}

interface KeyChanges {
  /** Null if the list would be incomplete. */
  readonly keys: readonly KeyChange[] | null;
  readonly hasClear: boolean;
}

interface LoggedBatch extends KeyChanges {
  readonly keys: readonly KeyChange[];
  readonly revision: number;
  /** The buckets of the shard that applied it. */
  readonly range: BucketRange;
  readonly bytes: number;
}

/** Each shard gets its `limitShare`, which also bounds a response. */
const MAX_LOG_BYTES = 16 * 1024 * 1024;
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
  /** In revision order. */
  #batches: LoggedBatch[] = [];
  #bytes = 0;
  /** By bucket. The log has every change above this revision. */
  readonly #starts = new Float64Array(BUCKETS);
  #revisionAtLastSweep = 0;

  constructor(stateMachine: StateMachine) {
    this.stateMachine = stateMachine;
    this.#starts.fill(stateMachine.state.descriptor.revision);
  }

  /** Takes over buckets in a split or merge, with their changes if the previous owner has a log. */
  inherit(range: BucketRange, from: ChangeLog | undefined): void {
    const { first, last } = range;
    this.#starts.fill(this.stateMachine.state.descriptor.revision, first, last + 1);
    if (from === undefined) return;
    this.#starts.set(from.#starts.subarray(first, last + 1), first);
    const batches = new Set([...this.#batches, ...from.#batches]);
    this.#batches = [...batches].sort((a, b) => a.revision - b.revision);
    this.#bytes = this.#batches.reduce((sum, { bytes }) => sum + bytes, 0);
    this.#trim();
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
    const { range } = this.stateMachine.state.descriptor;
    this.#batches.push({ revision, range, keys, hasClear, bytes });
    this.#bytes += bytes;
    this.#trim();
    for (const listener of this.listeners) listener();
  }

  /** A bucket's revisions keep rising through splits and merges, so `progress` holds in any shard. */
  since(progress: readonly BucketProgress[]): KeyChanges {
    const { range, revision: current } = this.stateMachine.state.descriptor;
    const all = this.#batches;
    let keys: KeyChange[] = [];
    let hasClear = false;
    for (const { revision, ...known } of progress) {
      const part = {
        first: Math.max(known.first, range.first),
        last: Math.min(known.last, range.last),
      };
      if (part.first > part.last || revision >= current) continue;
      if (this.#starts.subarray(part.first, part.last + 1).some((start) => start > revision))
        return { keys: null, hasClear: false };
      const batches = all.slice(partitionPoint(all.length, (i) => all[i]!.revision <= revision));
      const isInPart = ([key]: KeyChange) => contains(part, keyBucket(fromByteKey(key)));
      keys = keys.concat(
        batches.flatMap((batch) =>
          contains(part, batch.range.first) && contains(part, batch.range.last)
            ? batch.keys
            : batch.keys.filter(isInPart),
        ),
      );
      hasClear ||= batches.some((batch) => batch.hasClear && overlaps(batch.range, part));
    }
    return { keys, hasClear };
  }

  sweep(): void {
    this.#dropWhile(({ revision }) => revision <= this.#revisionAtLastSweep);
    this.#revisionAtLastSweep = this.stateMachine.state.descriptor.revision;
    this.wasRead = false;
  }

  #trim(): void {
    const maxBytes = limitShare(MAX_LOG_BYTES, this.stateMachine.state.descriptor.range);
    if (this.#bytes > maxBytes) this.#dropWhile(() => this.#bytes > 0.75 * maxBytes);
  }

  #dropWhile(shouldDrop: (batch: LoggedBatch) => boolean): void {
    let count = 0;
    for (const batch of this.#batches) {
      if (!shouldDrop(batch)) break;
      this.#bytes -= batch.bytes;
      count++;
    }
    const dropped = new Map(this.#batches.splice(0, count).map((it) => [it.range, it.revision]));
    for (const [{ first, last }, revision] of dropped)
      for (let i = first; i <= last; i++) this.#starts[i] = Math.max(this.#starts[i]!, revision);
  }
}

export class KeyChangeFeed {
  readonly #deps: ChangeNotifierDeps;
  readonly #notifier: ChangeNotifier<KeyChanges>;
  readonly #logs = new Map<GroupId, ChangeLog>();
  readonly #keepLogs: RemoteCall<null, null>;
  #sweepTimer: Timer | null = null;
  #listener: KeyChangeListener | null = null;
  #silenceTimer: Timer | null = null;
  /** By bucket. See `BucketProgress`. */
  readonly #revisions = new Float64Array(BUCKETS);
  #onStarted: (() => void) | null = null;

  constructor(deps: ChangeNotifierDeps) {
    this.#deps = deps;
    this.#notifier = new ChangeNotifier<KeyChanges>(deps, {
      method: 'awaitKeyChanges',
      since: (stateMachine, _, progress) => this.#logOf(stateMachine).since(progress),
      progress: () => toRevisionRanges(this.#revisions),
      listeners: (stateMachine) => this.#logOf(stateMachine).listeners,
      isEmpty: ({ keys, hasClear }) => keys?.length === 0 && !hasClear,
      onChanges: (changes) => this.#onChanges(changes),
    });
    const { replicas, splits, mergeApplier } = deps.raftStore;
    this.#keepLogs = deps.messenger.define('keepKeyChanges', 'binary', () => {
      for (const { group, stateMachine } of replicas.values())
        if (group !== META_GROUP && stateMachine !== null) this.#logOf(stateMachine);
      return null;
    });
    splits.onSplit(({ parent, child }) => {
      const log = this.#existingLog(replicas.get(parent.shard)?.stateMachine);
      const stateMachine = replicas.get(child.shard)?.stateMachine;
      // A child that came from a snapshot may be past the split.
      if (log && stateMachine?.state.descriptor.revision === parent.revision)
        this.#logOf(stateMachine).inherit(child.range, log);
    });
    mergeApplier.onMerge(({ target, sourceRange, sourceStateMachine }) => {
      const log = this.#logs.get(target.shard);
      log?.inherit(sourceRange, this.#existingLog(sourceStateMachine));
      // The waiting requests now also cover the source's buckets.
      for (const listener of log?.listeners ?? []) listener();
    });
  }

  /**
   * Starts reporting changes to the only listener. A shard's first response counts as a loss.
   *
   * @returns Resolves once every shard has responded, or after a second.
   */
  follow(listener: KeyChangeListener): Promise<void> {
    this.#listener = listener;
    this.#revisions.fill(-1);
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
    const voters = routing.firstBuckets().flatMap((bucket) => routing.route(bucket)?.nodes ?? []);
    for (const node of new Set(voters)) void this.#keepLogs(node, null);
    this.#silenceTimer = clock.after(SILENCE_CHECK_MS, () => {
      const isIsolated = routing.isIsolated();
      this.#keepFollowing();
      this.#reportLoss((bucket) => isIsolated || this.#notifier.isSilent(bucket));
      this.#finishStart();
    });
  }

  #reportLoss(isLost: (bucket: number) => boolean): void {
    const buckets = new Set([...this.#revisions.keys()].filter(isLost));
    if (buckets.size === BUCKETS) this.#listener?.onAllChanged('lost');
    else if (buckets.size > 0) this.#listener?.onBucketsLost(buckets);
  }

  #finishStart(): void {
    this.#onStarted?.();
    this.#onStarted = null;
  }

  async #onChanges({ range, revision, keys, hasClear }: Response<KeyChanges>): Promise<boolean> {
    for (let i = range.first; i <= range.last; i++)
      this.#revisions[i] = Math.max(this.#revisions[i]!, revision);
    if (hasClear) this.#listener?.onAllChanged('cleared');
    else if (keys === null) this.#reportLoss((bucket) => contains(range, bucket));
    if (this.#onStarted !== null && this.#notifier.haveAllResponded) this.#finishStart();
    if (keys?.length) await this.#listener?.onChanges(keys);
    return (keys?.length ?? 0) >= BUSY_RESPONSE_KEYS;
  }

  /** A snapshot replaces the state machine, and changes keys without applying their writes. */
  #existingLog(stateMachine: StateMachine | null | undefined): ChangeLog | undefined {
    const log = stateMachine ? this.#logs.get(stateMachine.state.descriptor.shard) : undefined;
    return log?.stateMachine === stateMachine ? log : undefined;
  }

  #logOf(stateMachine: StateMachine): ChangeLog {
    const log = this.#existingLog(stateMachine) ?? new ChangeLog(stateMachine);
    log.wasRead = true;
    this.#logs.set(stateMachine.state.descriptor.shard, log);
    this.#scheduleSweep();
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
