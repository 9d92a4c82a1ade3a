/**
 * The leader's side of a merge. The cluster metadata holds the current attempt and its phase, and
 * each shard's leader proposes the matching entries to its own log:
 *
 * 1. The target is held, then the source is frozen. Each step requires all replicas to be caught
 *   up.
 * 2. Once every source replica has the freeze entry, its leader asks the metadata group to commit.
 *   Either leader asks to abort on a timeout. The first request wins.
 * 3. On commit, the target absorbs the source. On abort, both shards are released.
 *
 * Only timers are kept in memory, so a new leader resumes from the replicated state.
 */

import type { MonoMs } from '../common/time.js';
import type { EntryPayload } from '../kv/entry/types.js';
import type { Descriptor } from '../shard/descriptor.js';
import type { GroupId } from '../shard/ids.js';
import { createPrepareMergeRequest, isAttemptFinished } from '../shard/merge.js';
import { isJoint } from '../shard/split.js';
import type { RaftStoreContext } from './context.js';
import type { DesiredMerge } from './desired-state.js';
import type { Replica } from './replica/replica.js';

/** Asks the metadata group to commit or abort a merge attempt. */
export type DecisionRequest =
  | { readonly kind: 'commit'; readonly attempt: number; readonly source: Descriptor }
  | { readonly kind: 'abort'; readonly attempt: number; readonly reason: string };

/** Time allowed for replicating the freeze entry. The source is unavailable while frozen. */
const MAX_FROZEN_MS = 2_000;
const CATCH_UP_TIMEOUT_MS = 5_000;
/** Time the target waits for the source to freeze. A source without a leader never does. */
const MAX_HELD_MS = 15_000;
/** Added to the delay before the hold for each aborted attempt. */
const RETRY_BACKOFF_MS = 1_000;
/** Maximum lag, in entries, at which a replica counts as caught up. */
const MAX_LAG = 1_000;
const DECISION_RETRY_MS = 300;

interface Stage {
  readonly name: string;
  readonly since: MonoMs;
}

export class MergeProposer {
  readonly #context: RaftStoreContext;
  #decide: (request: DecisionRequest) => void = () => undefined;
  /** The current merge stage of each shard this node leads, and when it began. */
  readonly #stages = new Map<GroupId, Stage>();
  /** When to retry each group's outstanding proposal or decision request. */
  readonly #retryAt = new Map<GroupId, MonoMs>();
  /** Frozen shards whose freeze entry has not reached all replicas. Their clients are blocked. */
  readonly #replicatingFreeze = new Set<GroupId>();
  readonly #listeners: ((shard: Descriptor) => void)[] = [];

  constructor(context: RaftStoreContext) {
    this.#context = context;
  }

  /** Sets the function that submits decision requests to the metadata group. */
  setDecider(decide: (request: DecisionRequest) => void): void {
    this.#decide = decide;
  }

  onTick(): void {
    const now = this.#context.clock.monotonic();
    for (const replica of this.#context.replicas.values()) {
      const isLeader = replica.isLeader && !replica.unavailable;
      const desired = isLeader ? this.#context.desired.merge(replica.group) : null;
      if (desired !== null) this.#advance(replica, desired, now);
      else this.#forget(replica);
    }
  }

  /** Subscribes to holds, freezes and releases of shards that this node leads. */
  onMergeStateChange(listener: (shard: Descriptor) => void): void {
    this.#listeners.push(listener);
  }

  onMergeStepApplied(group: GroupId): void {
    const replica = this.#context.replicas.get(group);
    if (replica?.isLeader === true) {
      for (const listener of this.#listeners) listener(replica.descriptor);
    }
    this.scheduleCheck();
  }

  /** Re-evaluates all merges without waiting for the next tick. */
  scheduleCheck(): void {
    this.#context.clock.defer(() => this.onTick());
  }

  /** Called when a follower replies to an append. */
  onProgress(group: GroupId): void {
    if (this.#replicatingFreeze.has(group)) this.scheduleCheck();
  }

  #forget({ group, raft }: Replica): void {
    this.#replicatingFreeze.delete(group);
    if (!this.#stages.delete(group)) return;
    this.#retryAt.delete(group);
    raft.setLeaseAllowed(true);
  }

  #advance(replica: Replica, desired: DesiredMerge, now: MonoMs): void {
    const { group, descriptor } = replica;
    const { clusterClock } = this.#context;
    const { mergeState } = descriptor;
    const name = `${desired.attempt} ${desired.phase} ${mergeState.kind}`;
    const known = this.#stages.get(group);
    const stage = known?.name === name ? known : { name, since: now };
    if (stage !== known) {
      this.#stages.set(group, stage);
      this.#retryAt.delete(group);
    }
    if (now < (this.#retryAt.get(group) ?? 0)) return;
    const waitedMs = now - stage.since;
    switch (desired.phase) {
      case 'hold':
        if (mergeState.kind !== 'held') {
          if (waitedMs >= desired.abortedAttempts * RETRY_BACKOFF_MS)
            this.#prepare(replica, desired, 'hold', waitedMs);
        } else if (waitedMs > MAX_HELD_MS)
          this.#abort(group, desired.attempt, 'the source shard did not freeze in time');
        break;
      case 'freeze':
        if (mergeState.kind === 'frozen') this.#maybeCommit(replica, desired, waitedMs);
        else this.#prepare(replica, desired, 'freeze', waitedMs);
        break;
      case 'release':
        if (!isAttemptFinished(mergeState, desired.attempt)) {
          const request = { step: 'release', attempt: desired.attempt } as const;
          this.#propose(replica, { kind: 'mergeStep', timestamp: clusterClock.now(), request });
        }
        break;
      case 'commit':
        if (mergeState.kind === 'held' && mergeState.attempt === desired.attempt) {
          const { request } = desired;
          this.#propose(replica, { kind: 'commitMerge', timestamp: clusterClock.now(), request });
        }
        break;
      case 'wait':
        break;
    }
  }

  /**
   * Proposes the hold or freeze if all replicas are caught up. A lagging one would stall the merge.
   */
  #prepare(
    replica: Replica,
    desired: DesiredMerge,
    step: 'hold' | 'freeze',
    waitedMs: number,
  ): void {
    const { group, descriptor, raft } = replica;
    const { clusterClock } = this.#context;
    const reason = this.#findBlocker(replica);
    if (reason !== null) {
      if (waitedMs > CATCH_UP_TIMEOUT_MS) this.#abort(group, desired.attempt, reason);
      return;
    }
    const { attempt, partner } = desired;
    const request = createPrepareMergeRequest(descriptor, { step, attempt, partner });
    if (request === null) return;
    // The target may soon own these keys, so the source must stop serving lease reads.
    if (step === 'freeze') raft.setLeaseAllowed(false);
    this.#propose(replica, { kind: 'mergeStep', timestamp: clusterClock.now(), request });
  }

  #maybeCommit(replica: Replica, { attempt }: DesiredMerge, waitedMs: number): void {
    const { group, descriptor } = replica;
    const { mergeState } = descriptor;
    if (mergeState.kind !== 'frozen' || mergeState.attempt !== attempt) return;
    const lagging = replica.view().progress.find(({ match }) => match < mergeState.at.index);
    this.#replicatingFreeze.delete(group);
    if (lagging === undefined) {
      this.#requestDecision(group, { kind: 'commit', attempt, source: descriptor });
      return;
    }
    this.#replicatingFreeze.add(group);
    if (waitedMs > MAX_FROZEN_MS) {
      const node = replica.nodeForReplica(lagging.replica);
      const reason = `node ${node} did not replicate the freeze of shard ${group} in time`;
      this.#abort(group, attempt, reason);
    }
  }

  /** Returns the reason why the shard cannot be held or frozen now, or null. */
  #findBlocker(replica: Replica): string | null {
    const { group, descriptor } = replica;
    if (isJoint(descriptor)) return `shard ${group} has a membership change in progress`;
    const { progress, lastIndex } = replica.view();
    for (const { replica: self, node } of descriptor.members) {
      if (!this.#context.heartbeats.isAlive(node)) return `node ${node} is unreachable`;
      const member = progress.find((peer) => peer.replica === self);
      const isCaughtUp = member?.state === 'replicate' && lastIndex - member.match <= MAX_LAG;
      if (!isCaughtUp) return `the replica of shard ${group} on node ${node} is behind`;
    }
    return null;
  }

  #abort(group: GroupId, attempt: number, reason: string): void {
    this.#requestDecision(group, { kind: 'abort', attempt, reason });
  }

  #requestDecision(group: GroupId, request: DecisionRequest): void {
    this.#retryAt.set(group, (this.#context.clock.monotonic() + DECISION_RETRY_MS) as MonoMs);
    this.#decide(request);
  }

  #propose(replica: Replica, payload: EntryPayload): void {
    const { electionMs } = this.#context.limits;
    this.#retryAt.set(replica.group, (this.#context.clock.monotonic() + electionMs) as MonoMs);
    this.#context.logEvent('merging', { group: replica.group, step: payload });
    replica.proposeInternal(payload);
  }
}
