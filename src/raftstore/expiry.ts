/**
 * Active expiry: on each tick, every leader scans for expired keys and proposes deleting a batch.
 */

import { RkvError } from '../common/errors.js';
import type { GroupId } from '../common/ids.js';
import type { Host } from './host.js';
import type { Replica } from './replica/replica.js';

const EXPIRY_BATCH = 256;
/** Limits catch-up work so that client requests are not starved. */
const MORE_BATCHES = 2;

export class Expiry {
  readonly #host: Host;
  readonly #expiring = new Set<GroupId>();
  /** Groups with a full batch in flight, which probably have more expired keys. */
  readonly #behind = new Set<GroupId>();
  #moreBatches = 0;

  constructor(host: Host) {
    this.#host = host;
  }

  onTick(): void {
    this.#moreBatches = MORE_BATCHES;
    for (const replica of this.#host.replicas.values()) {
      // Skip a backlogged group, since a scan would find the same keys until its batch is applied.
      // Skip it only once, in case the proposal was lost.
      if (replica.leads && !this.#behind.delete(replica.group)) this.#expire(replica);
    }
  }

  /** Starts the next batch immediately if there is a backlog. One per tick would be too slow. */
  onExpired(group: GroupId): void {
    const replica = this.#host.replicas.get(group);
    if (!this.#behind.delete(group) || !replica?.leads || this.#moreBatches === 0) return;
    this.#moreBatches--;
    this.#expire(replica);
  }

  #expire(replica: Replica): void {
    const { machine, group } = replica;
    if (machine === null || this.#expiring.has(group)) return;
    const now = this.#host.clusterClock.now();
    const next = machine.state.nextExpiry();
    if (next === null || next > now) return;
    this.#expiring.add(group);
    machine.nextExpiryEntry(now, EXPIRY_BATCH).then(
      (payload) => {
        this.#expiring.delete(group);
        if (payload === null) return;
        if (payload.kind === 'expire' && payload.expired.length === EXPIRY_BATCH) {
          this.#behind.add(group);
        }
        replica.queue(payload);
      },
      (error: unknown) => {
        this.#expiring.delete(group);
        // Too many concurrent scans, or a snapshot replaced the data. The next tick retries.
        if (error instanceof RkvError && error.kind === 'refused') return;
        // Errors are expected if the replica was removed during the scan.
        if (!replica.stopped) this.#host.fencing.onReplicaFatal(group, error);
      },
    );
  }
}
