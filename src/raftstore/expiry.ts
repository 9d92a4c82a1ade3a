/**
 * Keys whose time is over, on the ticker: where a shard is led here, what is due is searched for
 * and proposed, a batch at a time.
 */

import { RkvError } from '../common/errors.js';
import type { GroupId } from '../common/ids.js';
import type { Host } from './host.js';
import type { Replica } from './replica/replica.js';

const EXPIRY_BATCH = 256;
/** Batches that may follow another at once, until the next tick: callers need time, too. */
const MORE_BATCHES = 2;

export class Expiry {
  readonly #host: Host;
  readonly #expiring = new Set<GroupId>();
  /** Groups with a full batch on its way: more will be due behind it. */
  readonly #behind = new Set<GroupId>();
  #moreBatches = 0;

  constructor(host: Host) {
    this.#host = host;
  }

  onTick(): void {
    this.#moreBatches = MORE_BATCHES;
    for (const replica of this.#host.replicas.values()) {
      // Until it is applied a search would find the same again; but it may have been lost.
      if (replica.leads && !this.#behind.delete(replica.group)) this.#expire(replica);
    }
  }

  /** With a backlog a batch a tick would be too slow. */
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
        // Too many read beside it, or a snapshot has replaced the rows: the next tick asks again.
        if (error instanceof RkvError && error.kind === 'refused') return;
        // Its rows are gone with it when it was removed meanwhile.
        if (!replica.stopped) this.#host.fencing.onReplicaFatal(group, error);
      },
    );
  }
}
