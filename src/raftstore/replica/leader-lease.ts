/**
 * The leader's side of leases. For a short time after the start of a ReadIndex round that a quorum has
 * confirmed, the voters' promises (see `VotePromises`) rule out another leader. The commit index is then
 * a valid read index without a further round.
 *
 * @see Raft dissertation, section 6.4.1
 * @see docs/internals/raft.md#leader-leases
 */

import type { EpochMs, MonoMs } from '../../common/time.js';
import type { Raft } from '../../raft/types.js';
import type { LogIndex, Term } from '../../shard/ids.js';
import { PROMISE_MS } from '../vote-promises.js';
import type { ReplicaContext } from './types.js';

/** A voter's clock may run this many times as fast as the leader's. */
const MAX_CLOCK_RATE_RATIO = 1.25;
const LEADER_LEASE_MS = PROMISE_MS / MAX_CLOCK_RATE_RATIO;
/** Leaves the other half of the lease for the renewal's round trip. */
const RENEW_AFTER_MS = LEADER_LEASE_MS / 2;

/** When a leader began a ReadIndex round. */
export interface LeaseStart {
  readonly term: Term;
  readonly monotonic: MonoMs;
  readonly wall: EpochMs;
}

type Deps = Pick<ReplicaContext, 'clock' | 'usesLeases'>;

export class LeaderLease {
  readonly #deps: Deps;
  readonly #raft: Pick<Raft, 'leaseIndex'>;
  #start: LeaseStart | null = null;

  constructor(deps: Deps, raft: Pick<Raft, 'leaseIndex'>) {
    this.#deps = deps;
    this.#raft = raft;
  }

  /** Whether the cluster's settings let leaders rely on leases. */
  get isEnabled(): boolean {
    return this.#deps.usesLeases();
  }

  /** Call before requesting a round. Returns null if the round cannot yield a lease. */
  beginRound(): LeaseStart | null {
    const commit = this.isEnabled ? this.#raft.leaseIndex() : null;
    const { clock } = this.#deps;
    return commit && { term: commit.term, monotonic: clock.monotonic(), wall: clock.wall() };
  }

  /** A quorum has confirmed the round for which `beginRound` returned `start`. */
  onConfirmed(start: LeaseStart): void {
    this.#start = start;
  }

  /**
   * Returns the read index for all reads that arrived before this call, and whether it is time for a
   * round that renews the lease. Returns null without a valid lease.
   */
  readIndex(): { readonly index: LogIndex; readonly shouldRenew: boolean } | null {
    const start = this.#start;
    const commit = this.#raft.leaseIndex();
    if (start === null || commit === null || commit.term !== start.term) return null;
    // The clocks are read after the index, so the lease held when the index was taken.
    const ageMs = this.#ageMs(start);
    if (ageMs >= LEADER_LEASE_MS) return null;
    return { index: commit.index, shouldRenew: ageMs >= RENEW_AFTER_MS };
  }

  /** The monotonic clock stops during system sleep, and the wall clock can be set back. */
  #ageMs(start: LeaseStart): number {
    const { clock } = this.#deps;
    return Math.max(clock.monotonic() - start.monotonic, Math.abs(clock.wall() - start.wall));
  }
}
