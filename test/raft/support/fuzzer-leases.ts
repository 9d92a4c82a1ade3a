/**
 * The application's side of leader leases (docs/internals/raft.md#leader-leases), on a clock that
 * counts the fuzzer's steps.
 */
import type { Message, Raft, ReadState } from '../../../src/raft/types.js';
import type { ReplicaId, Term } from '../../../src/shard/ids.js';

export class Leases {
  now = 0;
  readonly #steps: number;
  /** Survives a crash, like the promise that a restarted node assumes. */
  readonly #promisedUntil = new Map<ReplicaId, number>();
  readonly #receivedRounds = new Set<string>();
  /** The lease that each read earns once it is confirmed, by its context. */
  readonly #requested = new Map<number, { term: Term; until: number }>();
  readonly #leasedUntil = new Map<Term, number>();

  /** @param steps - The duration of leases and promises. 0 disables both. */
  constructor(steps: number) {
    this.#steps = steps;
  }

  onMessage(message: Message): void {
    if (message.kind !== 'heartbeat' && message.kind !== 'append') return;
    const round = `${message.to}/${message.term}/${message.round}`;
    if (message.noPromise || message.round === 0 || this.#receivedRounds.has(round)) return;
    this.#receivedRounds.add(round);
    this.#promisedUntil.set(message.to, this.now + this.#steps);
  }

  isVoteWithheld(replica: ReplicaId): boolean {
    return this.now < (this.#promisedUntil.get(replica) ?? 0);
  }

  /** Returns whether the read is for a lease. A third are not, as if the setting kept changing. */
  onReadStarted(raft: Raft, context: number): boolean {
    const term = raft.leaseIndex()?.term;
    if (term === undefined || context % 3 === 0) return false;
    this.#requested.set(context, { term, until: this.now + this.#steps });
    return true;
  }

  onReadFinished({ context, outcome }: ReadState): void {
    const lease = this.#requested.get(context);
    if (lease !== undefined && outcome === 'ok') this.#leasedUntil.set(lease.term, lease.until);
  }

  isHeld(term: Term): boolean {
    return this.now < (this.#leasedUntil.get(term) ?? 0);
  }
}
