/**
 * The voters' side of leader leases. A replica that receives a new ReadIndex round promises neither to
 * vote nor to campaign for `PROMISE_MS`. Once a quorum has acknowledged the round, the leader therefore
 * knows that no other leader can be elected for that long after it began the round. A leader that will
 * build no lease on the reply marks its message with `noPromise`.
 *
 * The node keeps the promises, because a split can replace a replica that has made one.
 *
 * @see Raft dissertation, section 6.4.1
 * @see docs/internals/raft.md#leader-leases
 */

import type { Message } from '../raft/types.js';
import type { GroupId, Term } from '../shard/ids.js';
import type { RaftStoreOptions } from './types.js';

/** Part of the peer protocol: leaders of other releases rely on it, so it must never be lowered. */
export const PROMISE_MS = 250;

interface VotePromise {
  /** The latest round that the group's replica has received, and its term. */
  readonly term: Term;
  readonly round: number;
  /** On the monotonic clock. */
  readonly until: number;
}

type Deps = Pick<RaftStoreOptions, 'clock'>;

export class VotePromises {
  readonly #deps: Deps;
  readonly #promises = new Map<GroupId, VotePromise>();
  /** When the promises of the node's previous process end at the latest. */
  #inheritedUntil: number;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#inheritedUntil = deps.clock.monotonic() + PROMISE_MS;
  }

  /** The groups were created during this start, so no previous process has made a promise in them. */
  onBootstrap(): void {
    this.#inheritedUntil = -Infinity;
  }

  /** Must see every message before the group's replica can acknowledge it. */
  onMessage(group: GroupId, message: Message): void {
    if (message.kind !== 'heartbeat' && message.kind !== 'append') return;
    const { term, round } = message;
    // The round is not recorded either, because a later message of the same round may need the promise.
    if (message.noPromise) return;
    // Round 0 means that the leader has begun none in its term.
    if (round === 0) return;
    // A lease counts from the start of its round, so a round that arrives again needs no new promise.
    const last = this.#promises.get(group);
    if (last && (term < last.term || (term === last.term && round <= last.round))) return;
    const until = this.#deps.clock.monotonic() + PROMISE_MS;
    this.#promises.set(group, { term, round, until });
  }

  /** Whether this node must neither vote nor campaign in the group now. */
  holds(group: GroupId): boolean {
    const now = this.#deps.clock.monotonic();
    return now < this.#inheritedUntil || now < (this.#promises.get(group)?.until ?? -Infinity);
  }

  /** Forgets the expired promises of groups that have left the node. */
  prune(replicas: ReadonlyMap<GroupId, unknown>): void {
    for (const group of this.#promises.keys())
      if (!replicas.has(group) && !this.holds(group)) this.#promises.delete(group);
  }
}
