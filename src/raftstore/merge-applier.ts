/**
 * Applies commit-merge entries on every node that hosts both shards.
 *
 * 1. The target blocks before the entry until the local source replica has applied its freeze,
 *   which is known to be committed.
 * 2. In one synchronous step, the target absorbs the source's data and the source replica stops.
 * 3. The source's tombstone is written after the merge is flushed. A crash before that restores
 *   both replicas, and the target replays the merge.
 *
 * The target waits indefinitely and never quarantines itself: after a power failure, every node may
 * first have to recreate the source by replaying the split that created it. The only shortcut is a
 * snapshot from a target replica that has already applied the merge.
 */

import type { MonoMs } from '../common/time.js';
import { decodeEntry } from '../kv/entry/codec.js';
import type { CommittedEntry } from '../kv/state-machine.js';
import type { Descriptor } from '../shard/descriptor.js';
import type { GroupId, LogIndex, ReplicaId } from '../shard/ids.js';
import {
  type AppliedMerge,
  type CommitMergeRequest,
  canCommitMerge,
  isAttemptFinished,
} from '../shard/merge.js';
import type { RaftStoreContext } from './context.js';
import type { CompletedMerge } from './desired-state.js';
import type { Replica } from './replica/replica.js';
import type { ReplicaLifecycle } from './replica-lifecycle.js';

export interface MergeEvent {
  readonly target: Descriptor;
  readonly source: GroupId;
  readonly sourceRange: Descriptor['range'];
  readonly sourceStateMachine: Replica['stateMachine'];
  /** Both shards as they were before the merge. */
  readonly sides: readonly Descriptor[];
  /** Whether this node leads the target. */
  readonly isLeader: boolean;
}

/** After this long, a blocked target gives up leadership and requests a snapshot. */
const SOURCE_CATCH_UP_TIMEOUT_MS = 2_000;
const CHECK_INTERVAL_MS = 1_000;

interface BlockedMerge {
  readonly request: CommitMergeRequest;
  readonly since: MonoMs;
}

interface PendingTombstone {
  readonly group: GroupId;
  readonly replica: ReplicaId;
  /** The tombstone may be written once this group is flushed up to `index`. */
  readonly mergedInto: GroupId;
  readonly index: LogIndex;
}

export class MergeApplier {
  readonly #context: RaftStoreContext;
  readonly #lifecycle: ReplicaLifecycle;
  readonly #blocked = new Map<GroupId, BlockedMerge>();
  #pendingTombstones: readonly PendingTombstone[] = [];
  readonly #listeners: ((merge: MergeEvent) => void)[] = [];
  #nextCheckAt = 0;

  constructor(context: RaftStoreContext, lifecycle: ReplicaLifecycle) {
    this.#context = context;
    this.#lifecycle = lifecycle;
  }

  onMerge(listener: (merge: MergeEvent) => void): void {
    this.#listeners.push(listener);
  }

  /**
   * Whether the entry must wait for the local source to freeze. If so, the target is woken later.
   */
  mustWait(target: Descriptor, entry: CommittedEntry): boolean {
    const { shard: group } = target;
    const payload = entry.payload ?? decodeEntry(entry.bytes);
    const request =
      payload.kind === 'commitMerge' && canCommitMerge(target, payload.request)
        ? payload.request
        : null;
    if (request === null || this.#isSourceFrozen(request)) {
      this.#unblock(group);
      return false;
    }
    if (!this.#blocked.has(group)) {
      this.#blocked.set(group, { request, since: this.#context.clock.monotonic() });
      this.#context.replicas.get(request.source)?.learnCommit(request.frozenAt);
    }
    return true;
  }

  #unblock(group: GroupId): void {
    if (!this.#blocked.delete(group)) return;
    this.#context.replicas.get(group)?.raft.setMayLead(this.#context.health.mayLead);
  }

  #isSourceFrozen({ source, attempt }: CommitMergeRequest): boolean {
    const replica = this.#context.replicas.get(source);
    if (replica === undefined || replica.unavailable) return false;
    const { mergeState } = replica.descriptor;
    return mergeState.kind === 'frozen' && mergeState.attempt === attempt;
  }

  /** Wakes any target that is waiting for `group` to freeze. */
  onMergeStepApplied(group: GroupId): void {
    for (const [target, { request }] of this.#blocked) {
      if (request.source === group) this.#context.scheduler.wake(target);
    }
  }

  /** Step 2. Runs synchronously after the entry is applied. */
  afterApply(target: Replica, { request, source, targetBefore }: AppliedMerge): void {
    const { source: group } = request;
    const { replicas } = this.#context;
    const { group: mergedInto, descriptor, isLeader } = target;
    this.#context.logEvent('shards merged', { group: mergedInto, source: group });
    const replica = replicas.get(group);
    const sourceStateMachine = replica?.stateMachine ?? null;
    replicas.delete(group);
    replica?.stop();
    replica?.close().catch((error: unknown) => this.#context.onFatal(error));
    this.#lifecycle.markMerged({ group, replica: source.replica });
    const { index } = descriptor.applied;
    // Tombstones that were waiting for the source to flush now wait for the target.
    const inherited = this.#pendingTombstones.map((tombstone) =>
      tombstone.mergedInto === group ? { ...tombstone, mergedInto, index } : tombstone,
    );
    this.#pendingTombstones = [...inherited, { group, replica: source.replica, mergedInto, index }];
    const event = {
      target: { ...descriptor },
      source: group,
      sourceRange: request.range,
      sourceStateMachine,
      sides: [targetBefore, source],
      isLeader,
    };
    for (const listener of this.#listeners) listener(event);
  }

  /** Step 3. Tombstones the sources whose logs are no longer needed for replay. */
  onFlushed(groups: readonly { readonly group: GroupId; readonly index: LogIndex }[]): void {
    const isSafe = ({ mergedInto, index }: PendingTombstone): boolean =>
      groups.some((flushed) => flushed.group === mergedInto && flushed.index >= index);
    const safe = this.#pendingTombstones.filter(isSafe);
    if (safe.length === 0) return;
    this.#pendingTombstones = this.#pendingTombstones.filter((tombstone) => !isSafe(tombstone));
    const records = safe.map(({ group, replica }) => {
      return { kind: 'tombstone', group, replica } as const;
    });
    this.#context.scheduler.write(records, true, () => undefined);
  }

  onTick(): void {
    const now = this.#context.clock.monotonic();
    if (now < this.#nextCheckAt) return;
    this.#nextCheckAt = now + CHECK_INTERVAL_MS;
    for (const [group, blocked] of this.#blocked) this.#retryBlocked(group, blocked, now);
    for (const { group, self } of [...this.#context.replicas.values()]) {
      const merged = this.#context.desired.merged(group);
      if (merged === null) continue;
      // A replica that was removed before the merge, and missed its removal, can go immediately.
      if (merged.replicas.includes(self) && !this.#isSourceObsolete(merged)) continue;
      this.#lifecycle.remove(group, self, `shard ${group} was merged into shard ${merged.into}`);
    }
  }

  #retryBlocked(group: GroupId, { request, since }: BlockedMerge, now: MonoMs): void {
    const target = this.#context.replicas.get(group);
    if (target === undefined || target.unavailable) {
      this.#blocked.delete(group);
      return;
    }
    // A snapshot moved the target past the merge, and no later entry has triggered `mustWait`.
    if (!canCommitMerge(target.descriptor, request)) {
      this.#unblock(group);
      return;
    }
    this.#context.scheduler.wake(group);
    this.#context.replicas.get(request.source)?.learnCommit(request.frozenAt);
    if (now - since < SOURCE_CATCH_UP_TIMEOUT_MS) return;
    // Let a node with an up-to-date source replica lead instead.
    target.raft.setMayLead(false);
    const leader = this.#context.leaders.get(group);
    const isMergedElsewhere = this.#context.desired.merged(request.source) !== null;
    if (!isMergedElsewhere || leader === null || leader === this.#context.node) return;
    this.#context.peers.requestSnapshot(leader, { group, replica: target.self });
  }

  /**
   * A node that was down during a merge is left with an orphaned source replica. The local target
   * may need it until the target passes the merge through a snapshot or is removed from this node.
   */
  #isSourceObsolete({ into, attempt }: CompletedMerge): boolean {
    const target = this.#context.replicas.get(into);
    if (target === undefined) return this.#lifecycle.hasTombstone(into);
    // A halted target returns to its stored state, which may be from before the merge.
    if (target.applyFailure) return false;
    return target.stateMachine !== null && isAttemptFinished(target.descriptor.mergeState, attempt);
  }
}
