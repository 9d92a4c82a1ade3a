/**
 * Finds out which replicas in a corrupt store are still intact, by reading them in full.
 *
 * A node may discard its store only if another node has a good copy of each of its groups. Usually that
 * copy is on a node without damage, and nothing has to be verified. But suppose that nodes 1, 2 and 3
 * hold shard 5, and that each of them has found a corrupt table:
 *
 * 1. The error names a file, and does not say which replicas are affected. Node 1 may have the only
 *    intact copy of shard 5, so it must not discard its store. The same goes for nodes 2 and 3.
 * 2. Each node sees that no undamaged peer has shard 5, and reads its own replica.
 * 3. Node 2 finds no error, and lists shard 5 among the `verifiedGroups` in its status report.
 * 4. Node 1 can now count on node 2's copy. `findRebuildBlocker` has the remaining conditions.
 */

import type { ClusterContext } from '../../cluster/context.js';
import type { NodeReport } from '../../cluster/status/reports.js';
import type { Replica } from '../../raftstore/replica/replica.js';
import type { GroupId } from '../../shard/ids.js';
import { isStoreCorruption } from '../../storage/engine/ordered-store.js';
import type { Storage } from '../startup/storage.js';

/**
 * Identifies a replica's place in the store. A snapshot, a split or a merge changes it, and the replica
 * then has to be verified again.
 */
const storageKey = ({ descriptor }: Replica): string => JSON.stringify(descriptor.spans);

export class ReplicaVerifier {
  readonly #cluster: ClusterContext;
  readonly #storage: Storage;
  /** The outcome of each verification, by `storageKey`. */
  readonly #isIntact = new Map<string, boolean>();
  #isVerifying = false;

  constructor(cluster: ClusterContext, storage: Storage) {
    this.#cluster = cluster;
    this.#storage = storage;
  }

  /** The groups whose local replicas have been read in full without an error. */
  get verifiedGroups(): GroupId[] {
    return [...this.#cluster.raftStore.replicas.values()]
      .filter((replica) => this.#isIntact.get(storageKey(replica)))
      .map(({ group }) => group);
  }

  /**
   * Verifies, one at a time, the replicas of which no undamaged peer has a usable copy. Does nothing
   * unless this store is corrupt and some peer is damaged too, or while an earlier call is running.
   *
   * @param peers - The status reports of the other running nodes.
   */
  async verifyNeededReplicas(peers: readonly NodeReport[]): Promise<void> {
    const { state } = this.#storage;
    if (this.#isVerifying || !state.tables?.damage() || state.hasFailingRead) return;
    if (!peers.some(({ storeDamage }) => storeDamage)) return;
    const intactCopies = peers.flatMap(({ storeDamage, groups }) => (storeDamage ? [] : groups));
    this.#isVerifying = true;
    for (const replica of [...this.#cluster.raftStore.replicas.values()]) {
      const { group } = replica;
      const key = storageKey(replica);
      if (replica.unavailable || this.#isIntact.has(key)) continue;
      if (intactCopies.some((copy) => copy.group === group && !copy.quarantined)) continue;
      try {
        await state.flush();
        this.#isIntact.set(key, (await state.verify(group)).problem === null);
      } catch (error) {
        // Other errors say nothing about the data, and the next call tries again.
        if (isStoreCorruption(error)) this.#isIntact.set(key, false);
        else this.#cluster.errors.tolerate('cannot verify a replica', error);
      }
    }
    this.#isVerifying = false;
  }
}
