/**
 * Tells a node what has changed in each shard. It keeps one long poll open at each shard's leader,
 * however many clients are interested, and the leader responds as soon as it records a change.
 */
import type { Clock } from '../../common/clock.js';
import type { StateMachine } from '../../kv/state-machine.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import type { BucketRange } from '../../shard/descriptor.js';
import type { GroupId, NodeId } from '../../shard/ids.js';
import { BUCKETS } from '../../shard/slot.js';
import type { Messenger, RemoteCall } from '../peers/messenger.js';
import type { Routing } from '../router/routing-table.js';

/** A leader responds after this long without events. Below the messenger's timeout. */
const MAX_WAIT_MS = 2000;
/** A healthy leader never takes this long to respond. */
const MAX_SILENCE_MS = 2 * MAX_WAIT_MS;
const RETRY_MS = 100;
/** Delay between polls of a busy shard, so that each response carries more changes. */
const PAUSE_MS = 10;

/** The state of a shard up to which changes have been reported. */
interface ShardVersion {
  readonly group: GroupId;
  readonly rangeEpoch: number;
  readonly revision: number;
}

/** The revision up to which the changes of some buckets have been reported, or -1. */
export type BucketProgress = BucketRange & { readonly revision: number };

type Request = ShardVersion & { readonly progress: readonly BucketProgress[] };
export type Response<Changes> = ShardVersion & { readonly range: BucketRange } & Changes;

/** One kind of changes: how a leader finds them, and what a node does with them. */
interface ChangeKind<Changes> {
  /** The name of the peer method. */
  readonly method: string;
  /** @param revision - Null if the requester is new, or the shard has split or merged since. */
  since(
    stateMachine: StateMachine,
    revision: number | null,
    progress: readonly BucketProgress[],
  ): Changes;
  /** Passed to the leader's `since`, so that it can continue across a split or merge. */
  progress?(): readonly BucketProgress[];
  isEmpty(changes: Changes): boolean;
  /** The functions to call on the next change. */
  listeners(stateMachine: StateMachine): Set<() => void>;
  /** Returns whether to pause before the next request. */
  onChanges(changes: Response<Changes>): boolean | Promise<boolean>;
}

interface Subscription {
  version: ShardVersion;
  leader: NodeId | null;
  /** Ends the current wait for a response or a retry. */
  interrupt: () => void;
}

export interface ChangeNotifierDeps {
  readonly clock: Clock;
  readonly messenger: Messenger;
  readonly raftStore: RaftStore;
  readonly routing: Routing;
}

export class ChangeNotifier<Changes> {
  readonly #deps: ChangeNotifierDeps;
  readonly #kind: ChangeKind<Changes>;
  readonly #subscriptions = new Map<GroupId, Subscription>();
  readonly #awaitChanges: RemoteCall<Request, Response<Changes> | null>;
  /** Ends each request that is waiting at this node. */
  readonly #waiting = new Set<() => void>();
  /** By bucket instead of shard, because this node's routing table may lack the child of a split. */
  readonly #respondedAt = new Float64Array(BUCKETS);
  #isActive = false;
  #isClosed = false;

  constructor(deps: ChangeNotifierDeps, kind: ChangeKind<Changes>) {
    this.#deps = deps;
    this.#kind = kind;
    this.#awaitChanges = deps.messenger.define(kind.method, 'binary', (known: Request) =>
      this.#serve(known),
    );
    deps.routing.onChange(() => this.#followRouting());
  }

  /** An inactive node sends no requests, but still serves those of others. */
  setActive(isActive: boolean): void {
    if (!this.#isActive) this.#respondedAt.fill(-Infinity);
    this.#isActive = isActive;
    this.#followRouting();
  }

  /** Whether a bucket's leader has not responded yet, or for longer than a healthy one can take. */
  isSilent(bucket: number): boolean {
    return this.#deps.clock.monotonic() - this.#respondedAt[bucket]! > MAX_SILENCE_MS;
  }

  get haveAllResponded(): boolean {
    return !this.#respondedAt.includes(-Infinity);
  }

  close(): void {
    this.#isClosed = true;
    this.setActive(false);
    for (const finish of this.#waiting) finish();
  }

  #followRouting(): void {
    const { routing, clock } = this.#deps;
    const buckets = this.#isActive ? routing.firstBuckets() : [];
    const groups = new Set(buckets.flatMap((bucket) => routing.route(bucket)?.group ?? []));
    for (const [group, subscription] of this.#subscriptions) {
      if (!groups.has(group)) this.#subscriptions.delete(group);
      if (!groups.has(group) || routing.leader(group) !== subscription.leader)
        subscription.interrupt();
    }
    for (const group of groups) {
      if (this.#subscriptions.has(group)) continue;
      const version = { group, rangeEpoch: -1, revision: 0 };
      const subscription = { version, leader: null, interrupt: () => undefined };
      this.#subscriptions.set(group, subscription);
      // The routing also changes in the middle of applying an entry.
      clock.defer(() => void this.#follow(group, subscription));
    }
  }

  async #follow(group: GroupId, subscription: Subscription): Promise<void> {
    const { clock, routing } = this.#deps;
    const isCurrent = (): boolean => this.#subscriptions.get(group) === subscription;
    while (isCurrent()) {
      const changes = await this.#request(subscription);
      if (!isCurrent()) return;
      if (!changes) {
        if (routing.leader(group) === subscription.leader)
          await this.#pause(subscription, RETRY_MS);
        continue;
      }
      const { range, rangeEpoch, revision } = changes;
      subscription.version = { group, rangeEpoch, revision };
      this.#respondedAt.fill(clock.monotonic(), range.first, range.last + 1);
      if (await this.#kind.onChanges(changes)) await this.#pause(subscription, PAUSE_MS);
    }
  }

  async #request(subscription: Subscription): Promise<Response<Changes> | null | undefined> {
    const leader = this.#deps.routing.leader(subscription.version.group);
    subscription.leader = leader;
    if (leader === null) return null;
    return new Promise((resolve, reject) => {
      subscription.interrupt = () => resolve(null);
      const progress = this.#kind.progress?.() ?? [];
      this.#awaitChanges(leader, { ...subscription.version, progress }).then(resolve, reject);
    });
  }

  #pause(subscription: Subscription, ms: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#deps.clock.after(ms, resolve);
      subscription.interrupt = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  async #serve(known: Request): Promise<Response<Changes> | null> {
    const changes = this.#changesSince(known);
    const stateMachine = this.#deps.raftStore.replicas.get(known.group)?.stateMachine;
    if (!stateMachine || changes?.rangeEpoch !== known.rangeEpoch || !this.#kind.isEmpty(changes))
      return changes;
    const listeners = this.#kind.listeners(stateMachine);
    await new Promise<void>((resolve) => {
      const finish = (): void => {
        timer.cancel();
        listeners.delete(finish);
        this.#waiting.delete(finish);
        resolve();
      };
      const timer = this.#deps.clock.after(MAX_WAIT_MS, finish);
      listeners.add(finish);
      this.#waiting.add(finish);
    });
    return this.#changesSince(known);
  }

  /** Returns null unless this node leads the shard and has caught up with the requester. */
  #changesSince(known: Request): Response<Changes> | null {
    const { raftStore, routing } = this.#deps;
    const { group } = known;
    const replica = raftStore.replicas.get(group);
    if (!replica?.isLeader || replica.unavailable || replica.stateMachine === null) return null;
    const { range, rangeEpoch, revision, mergeState } = replica.descriptor;
    if (this.#isClosed || routing.isIsolated() || mergeState.kind === 'frozen') return null;
    if (rangeEpoch < known.rangeEpoch || revision < known.revision) return null;
    const from = rangeEpoch === known.rangeEpoch ? known.revision : null;
    const changes = this.#kind.since(replica.stateMachine, from, known.progress);
    return { group, rangeEpoch, revision, range, ...changes };
  }
}
