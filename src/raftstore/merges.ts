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
import type { GroupId, MonoMs } from '../common/ids.js';
import type { Descriptor, MergeState } from '../common/shard/descriptor.js';
import { createPrepareMergeRequest } from '../common/shard/merge.js';
import { isJoint } from '../common/shard/split.js';
import type { EntryPayload } from '../rpc/codec/entry/types.js';
import type { Host } from './host.js';
import type { Replica } from './replica/replica.js';
import type { HostParts } from './types.js';
import type { MergeWish } from './wishes.js';

/** Asks the metadata group to commit or abort a merge attempt. */
export type DecisionRequest =
  | { readonly kind: 'commit'; readonly attempt: number; readonly source: Descriptor }
  | { readonly kind: 'abort'; readonly attempt: number; readonly why: string };

/** Time allowed for replicating the freeze entry. The source is unavailable while frozen. */
const FROZEN_MS = 2_000;
const PATIENCE_MS = 5_000;
/** Time the target waits for the source to freeze. A source without a leader never does. */
const HELD_MS = 15_000;
/** Added to the delay before the hold for each aborted attempt. */
const PAUSE_MS = 1_000;
/** Maximum lag, in entries, at which a replica counts as caught up. */
const MAX_BEHIND = 1_000;
const ASK_AGAIN_MS = 300;

interface Stage {
  readonly name: string;
  readonly since: MonoMs;
}

export class Merges {
  readonly #host: Host;
  readonly #parts: HostParts;
  #decide: (request: DecisionRequest) => void = () => undefined;
  /** The current merge stage of each shard this node leads, and when it began. */
  readonly #stages = new Map<GroupId, Stage>();
  /** When to retry each group's outstanding proposal or decision request. */
  readonly #asked = new Map<GroupId, MonoMs>();
  /** Frozen shards whose freeze entry has not reached all replicas. Their clients are blocked. */
  readonly #awaited = new Set<GroupId>();
  readonly #listeners: ((shard: Descriptor) => void)[] = [];

  constructor(host: Host, parts: HostParts) {
    this.#host = host;
    this.#parts = parts;
  }

  /** Sets the function that submits decision requests to the metadata group. */
  setDecider(decide: (request: DecisionRequest) => void): void {
    this.#decide = decide;
  }

  onTick(): void {
    const now = this.#parts.clock.monotonic();
    for (const replica of this.#host.replicas.values()) {
      const leads = replica.leads && !replica.silent;
      const wish = leads ? this.#host.wishes.merge(replica.group) : null;
      if (wish !== null) this.#workOn(replica, wish, now);
      else this.#forget(replica);
    }
  }

  /** Subscribes to holds, freezes and releases of shards that this node leads. */
  onPact(listener: (shard: Descriptor) => void): void {
    this.#listeners.push(listener);
  }

  bound(group: GroupId): void {
    const replica = this.#host.replicas.get(group);
    if (replica?.leads === true) {
      for (const listener of this.#listeners) listener(replica.descriptor);
    }
    this.onNews();
  }

  /** Re-evaluates all merges without waiting for the next tick. */
  onNews(): void {
    this.#parts.clock.defer(() => this.onTick());
  }

  /** Called when a follower replies to an append. */
  onProgress(group: GroupId): void {
    if (this.#awaited.size > 0 && this.#awaited.has(group)) this.onNews();
  }

  #forget({ group, core }: Replica): void {
    this.#awaited.delete(group);
    if (!this.#stages.delete(group)) return;
    this.#asked.delete(group);
    core.setLeaseAllowed(true);
  }

  #workOn(replica: Replica, wish: MergeWish, now: MonoMs): void {
    const { group, descriptor } = replica;
    const { pact } = descriptor;
    const name = `${wish.attempt} ${wish.phase} ${pact.kind}`;
    const known = this.#stages.get(group);
    const stage = known?.name === name ? known : { name, since: now };
    if (stage !== known) {
      this.#stages.set(group, stage);
      this.#asked.delete(group);
    }
    if (now < (this.#asked.get(group) ?? 0)) return;
    const waited = now - stage.since;
    switch (wish.phase) {
      case 'hold':
        if (pact.kind === 'held')
          this.#overdue(group, wish, waited > HELD_MS, 'the source shard did not freeze in time');
        else if (waited >= wish.tries * PAUSE_MS) this.#bind(replica, wish, 'hold', waited);
        break;
      case 'freeze':
        if (pact.kind === 'frozen') this.#maybeCommit(replica, wish, waited);
        else this.#bind(replica, wish, 'freeze', waited);
        break;
      case 'release':
        if (!isPast(pact, wish.attempt)) {
          const request = { step: 'release', attempt: wish.attempt } as const;
          this.#propose(replica, {
            kind: 'pact',
            timestamp: this.#host.clusterClock.now(),
            request,
          });
        }
        break;
      case 'take-over':
        if (pact.kind === 'held' && pact.attempt === wish.attempt) {
          const { order: request } = wish;
          this.#propose(replica, {
            kind: 'takeover',
            timestamp: this.#host.clusterClock.now(),
            request,
          });
        }
        break;
      case 'wait':
        break;
    }
  }

  /**
   * Proposes the hold or freeze if all replicas are caught up. A lagging one would stall the merge.
   */
  #bind(replica: Replica, wish: MergeWish, step: 'hold' | 'freeze', waited: number): void {
    const { group, descriptor, core } = replica;
    const why = this.#obstacle(replica);
    if (why !== null) {
      this.#overdue(group, wish, waited > PATIENCE_MS, why);
      return;
    }
    const { attempt, partner } = wish;
    const request = createPrepareMergeRequest(descriptor, { step, attempt, partner });
    if (request === null) return;
    // The target may soon own these keys, so the source must stop serving lease reads.
    if (step === 'freeze') core.setLeaseAllowed(false);
    this.#propose(replica, { kind: 'pact', timestamp: this.#host.clusterClock.now(), request });
  }

  #maybeCommit(replica: Replica, { attempt }: MergeWish, waited: number): void {
    const { group, descriptor } = replica;
    const { pact } = descriptor;
    if (pact.kind !== 'frozen' || pact.attempt !== attempt) return;
    const without = replica.view().progress.find(({ match }) => match < pact.at.index);
    this.#awaited.delete(group);
    if (without === undefined) {
      this.#ask(group, { kind: 'commit', attempt, source: descriptor });
      return;
    }
    this.#awaited.add(group);
    if (waited > FROZEN_MS) {
      const node = replica.where.nodeOf(without.replica);
      const why = `node ${node} did not replicate the freeze of shard ${group} in time`;
      this.#ask(group, { kind: 'abort', attempt, why });
    }
  }

  /** Returns the reason why the shard cannot be held or frozen now, or null. */
  #obstacle(replica: Replica): string | null {
    const { group, descriptor } = replica;
    if (isJoint(descriptor)) return `shard ${group} has a membership change in progress`;
    const { progress, lastIndex } = replica.view();
    for (const { replica: self, node } of descriptor.members) {
      if (!this.#host.beats.alive(node)) return `node ${node} is unreachable`;
      const member = progress.find((one) => one.replica === self);
      const follows = member?.state === 'replicate' && lastIndex - member.match <= MAX_BEHIND;
      if (!follows) return `the replica of shard ${group} on node ${node} is behind`;
    }
    return null;
  }

  #overdue(group: GroupId, { attempt }: MergeWish, isLate: boolean, why: string): void {
    if (isLate) this.#ask(group, { kind: 'abort', attempt, why });
  }

  #ask(group: GroupId, request: DecisionRequest): void {
    this.#asked.set(group, (this.#parts.clock.monotonic() + ASK_AGAIN_MS) as MonoMs);
    this.#decide(request);
  }

  #propose(replica: Replica, payload: EntryPayload): void {
    const { electionMs } = this.#parts.limits;
    this.#asked.set(replica.group, (this.#parts.clock.monotonic() + electionMs) as MonoMs);
    this.#parts.say('merging', { group: replica.group, step: payload });
    replica.queue(payload);
  }
}

/** Whether the shard has finished this merge attempt or seen a later one. */
export const isPast = (pact: MergeState, attempt: number): boolean =>
  pact.attempt > attempt || (pact.kind === 'none' && pact.attempt === attempt);
