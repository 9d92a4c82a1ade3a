/**
 * Active expiry: on each tick, every leader scans for expired keys and proposes deleting a batch.
 */

import { RkvError } from '../common/errors.js';
import type { GroupId } from '../common/ids.js';
import type { ClusterClock } from './cluster-clock.js';
import type { Quarantine } from './quarantine.js';
import type { Replica } from './replica/replica.js';

const EXPIRY_BATCH = 256;
/** Limits catch-up work so that client requests are not starved. */
const MAX_EXTRA_BATCHES_PER_TICK = 2;

export interface ExpirySchedulerDeps {
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly clusterClock: Pick<ClusterClock, 'now'>;
  readonly quarantine: Pick<Quarantine, 'onReplicaFatal'>;
}

export class ExpiryScheduler {
  readonly #deps: ExpirySchedulerDeps;
  readonly #scanning = new Set<GroupId>();
  /** Groups with a full batch in flight, which probably have more expired keys. */
  readonly #backlogged = new Set<GroupId>();
  #extraBatchesLeft = 0;

  constructor(deps: ExpirySchedulerDeps) {
    this.#deps = deps;
  }

  onTick(): void {
    this.#extraBatchesLeft = MAX_EXTRA_BATCHES_PER_TICK;
    for (const replica of this.#deps.replicas.values()) {
      // Skip a backlogged group, since a scan would find the same keys until its batch is applied.
      // Skip it only once, in case the proposal was lost.
      if (replica.isLeader && !this.#backlogged.delete(replica.group)) this.#expire(replica);
    }
  }

  /** Starts the next batch immediately if there is a backlog. One per tick would be too slow. */
  onExpired(group: GroupId): void {
    const replica = this.#deps.replicas.get(group);
    if (!this.#backlogged.delete(group) || !replica?.isLeader || this.#extraBatchesLeft === 0)
      return;
    this.#extraBatchesLeft--;
    this.#expire(replica);
  }

  #expire(replica: Replica): void {
    const { machine, group } = replica;
    if (machine === null || this.#scanning.has(group)) return;
    const now = this.#deps.clusterClock.now();
    const next = machine.state.nextExpiry();
    if (next === null || next > now) return;
    this.#scanning.add(group);
    machine.nextExpiryEntry(now, EXPIRY_BATCH).then(
      (payload) => {
        this.#scanning.delete(group);
        if (payload === null) return;
        if (payload.kind === 'expire' && payload.expired.length === EXPIRY_BATCH) {
          this.#backlogged.add(group);
        }
        replica.proposeInternal(payload);
      },
      (error: unknown) => {
        this.#scanning.delete(group);
        // Too many concurrent scans, or a snapshot replaced the data. The next tick retries.
        if (error instanceof RkvError && error.kind === 'refused') return;
        // Errors are expected if the replica was removed during the scan.
        if (!replica.stopped) this.#deps.quarantine.onReplicaFatal(group, error);
      },
    );
  }
}
