/**
 * Merges where they are led (DESIGN section 7, "Merge"). The catalogue names an attempt and says
 * what it has come to; the leaders of both shards work towards that, each in its own log:
 *
 * 1. The target is held, then the source is frozen, while all of their replicas keep up.
 * 2. When every replica of the source holds the freeze, its leader asks the meta group to commit;
 *    either leader asks it to abort when something takes too long. Whoever comes first decides.
 * 3. Committed: the target takes the source over. Aborted: both are released.
 *
 * Nothing is remembered but for since when: who leads next goes on from what the logs say.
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

/** What a leader asks the meta group to decide. */
export type DecisionRequest =
  | { readonly kind: 'commit'; readonly attempt: number; readonly source: Descriptor }
  | { readonly kind: 'abort'; readonly attempt: number; readonly why: string };

/** The source answers nobody between its freeze and the takeover: no longer than this. */
const FROZEN_MS = 2_000;
/** Replicas that do not keep up may get over it. */
const PATIENCE_MS = 5_000;
/** A source that nobody leads does not freeze. */
const HELD_MS = 15_000;
/** After each attempt that was given up. */
const PAUSE_MS = 1_000;
/** A replica that is further behind has more to do than a moment's work. */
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
  /** Since when a shard led here stands where it does. */
  readonly #stages = new Map<GroupId, Stage>();
  /** Proposals and requests of which nothing is known yet, until when that is believed. */
  readonly #asked = new Map<GroupId, MonoMs>();
  /** Frozen, and some of their replicas do not hold the freeze yet: callers wait for these. */
  readonly #awaited = new Set<GroupId>();
  readonly #listeners: ((shard: Descriptor) => void)[] = [];

  constructor(host: Host, parts: HostParts) {
    this.#host = host;
    this.#parts = parts;
  }

  /** Where attempts are decided. */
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

  /** Called where a shard is led that was bound or let go: others wait to hear of it. */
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

  /** What they waited for may have happened: they look at once, not at the next tick. */
  onNews(): void {
    this.#parts.clock.defer(() => this.onTick());
  }

  /** A replica of a group that is led here has told what it holds. */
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
        if (pact.kind === 'held') this.#overdue(group, wish, waited > HELD_MS, 'it never froze');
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

  /** Holds or freezes a shard whose replicas all keep up: one that does not would hold up all. */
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
    // Another shard may soon answer for these keys: no lease may outlive that.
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
      const why = `node ${node} did not follow shard ${group} in time`;
      this.#ask(group, { kind: 'abort', attempt, why });
    }
  }

  /** Why the shard had better not be bound now; null: all its replicas keep up. */
  #obstacle(replica: Replica): string | null {
    const { group, descriptor } = replica;
    if (isJoint(descriptor)) return `the members of shard ${group} change`;
    const { progress, lastIndex } = replica.view();
    for (const { replica: self, node } of descriptor.members) {
      if (!this.#host.beats.alive(node)) return `node ${node} does not answer`;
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

/** Nothing of this attempt can bind the shard any more. */
export const isPast = (pact: MergeState, attempt: number): boolean =>
  pact.attempt > attempt || (pact.kind === 'none' && pact.attempt === attempt);
