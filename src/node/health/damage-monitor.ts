/**
 * Watches a running node's store for damage, and makes the node exit once it may rebuild the store.
 *
 * The store is the LevelDB database that holds the applied state of all replicas on the node. It is
 * damaged if it is corrupt, or unreadable because an I/O error persists. To rebuild it, the node sets it
 * aside at its next start, and the leaders fill an empty one with snapshots. The WAL is kept.
 *
 * The node must not do that at once, because it may have the last good copy of a shard. For example:
 *
 * 1. Nodes 1, 2 and 3 hold shard 5, and node 3 is down. Node 1 finds a corrupt table.
 * 2. Node 1 shows the damage in its status report, so that its peers stop counting on its copies.
 * 3. Once a second, it collects the peers' reports and looks for a blocker: a reason to keep the store.
 *    Here there is one, since shard 5 would be left with one copy. Node 1 stays up meanwhile, because
 *    node 2 needs its vote and its log for a quorum.
 * 4. Node 3 returns, and the blocker is gone. Node 1 records the damage in its data directory and exits.
 * 5. Its supervisor restarts it. Things may have changed by then, so it asks a peer for approval before
 *    it sets the store aside (`prepareStore`).
 *
 * If the store cannot be used at all, the node waits in log-only mode, in which it only votes and
 * appends. The steps are the same.
 *
 * @see docs/internals/repair.md#damaged-stores
 */

import type { ClusterContext } from '../../cluster/context.js';
import {
  findRebuildBlocker,
  type RebuildRequest,
} from '../../cluster/membership/rebuild-approval.js';
import { collectReports } from '../../cluster/status/collect-reports.js';
import {
  availableDataBytes,
  dataBytesOf,
  type StoreDamageReport,
} from '../../cluster/status/reports.js';
import { type PeriodicTask, repeat } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { GroupId } from '../../shard/ids.js';
import { failsAgain, isReadFailure } from '../../storage/engine/read-errors.js';
import type { NodeContext, StoreDamage } from '../context.js';
import type { Storage } from '../startup/storage.js';
import { scheduleRebuild } from '../startup/store-rebuild.js';
import { ReplicaVerifier } from './replica-verifier.js';

const CHECK_INTERVAL_MS = 1000;
const REPORT_TIMEOUT_MS = 2000;
/**
 * The node counts as unable to send snapshots for this long after one has failed, or once a flush has
 * taken this long. It exceeds the pause between two tries of a snapshot, so repeated failures leave no gap.
 */
const SNAPSHOT_FAILURE_WINDOW_MS = 20_000;

/** What the node reports between finding the damage and hearing from its peers. */
const FIRST_REPORT: StoreDamageReport = {
  kind: 'corrupt',
  blocker: 'the other nodes have not answered',
  verifiedGroups: [],
};

export class DamageMonitor {
  readonly #context: NodeContext;
  readonly #cluster: ClusterContext;
  readonly #storage: Storage;
  readonly #verifier: ReplicaVerifier;
  /** Each group's commit index at the previous check. See `#describeReplicas`. */
  #previousCommits = new Map<GroupId, number>();
  /** When the unfinished test flush of `#canSendSnapshots` began, or `Infinity` if there is none. */
  #flushingSince = Infinity;
  #report: StoreDamageReport | undefined;

  constructor(context: NodeContext, cluster: ClusterContext, storage: Storage) {
    this.#context = context;
    this.#cluster = cluster;
    this.#storage = storage;
    this.#verifier = new ReplicaVerifier(cluster, storage);
  }

  /**
   * The damage to show in this node's status report, if any. Corruption shows even before the next
   * check, because a peer that takes this store for intact might discard its own.
   */
  get report(): StoreDamageReport | undefined {
    return this.#report ?? (this.#storage.state.tables?.damage() ? FIRST_REPORT : undefined);
  }

  start(): PeriodicTask {
    const check = (task: PeriodicTask) => this.#check(task).then(() => CHECK_INTERVAL_MS);
    return repeat(this.#context.clock, check, CHECK_INTERVAL_MS);
  }

  async #check(task: PeriodicTask): Promise<void> {
    const { logger, failure } = this.#context;
    const damage = await this.#findDamage();
    if (task.isStopped) return;
    const { raftStore } = this.#cluster;
    raftStore.health.isStoreUnreadable = isReadFailure(damage?.cause);
    if (damage === null) {
      this.#report = undefined;
      this.#previousCommits.clear();
      // A log-only node can open its store only by starting again.
      if (this.#storage.isLogOnly)
        failure.report(new RkvError('NOT_READY', 'the store is readable again; restart the node'));
      return;
    }
    const kind = isReadFailure(damage.cause) ? 'unreadable' : 'corrupt';
    this.#report ??= { ...FIRST_REPORT, kind };
    const blocker = await this.#findBlocker();
    if (task.isStopped) return;
    if (blocker === null) {
      const exit = await scheduleRebuild(this.#context, damage);
      if (exit !== null) failure.report(exit);
      return;
    }
    if (blocker !== this.#report.blocker)
      logger.error(
        { damage: damage.message, blocker },
        'the store is damaged; waiting to rebuild it',
      );
    this.#report = { kind, blocker, verifiedGroups: this.#verifier.verifiedGroups };
  }

  /** Returns null if the store is healthy. Corruption is permanent, but a read error may end. */
  async #findDamage(): Promise<StoreDamage | null> {
    const { state, isLogOnly } = this.#storage;
    if (isLogOnly) {
      // The store is closed, so the damage is that which the node knew of at its start.
      const { storeDamage } = this.#context;
      const cause = storeDamage?.cause;
      return isReadFailure(cause) && !(await failsAgain(cause)) ? null : storeDamage;
    }
    const cause = state.tables?.damage() ?? (await state.findUnreadable());
    return cause && { message: cause.message, cause, isStoreUsable: true };
  }

  /** Returns why the node must keep its store for now, or null if it may rebuild it. */
  async #findBlocker(): Promise<string | null> {
    const { node, meta, localReport } = this.#cluster;
    const isStoreOpen = !this.#storage.isLogOnly;
    const replicas = this.#describeReplicas();
    const reports = await collectReports(this.#cluster, REPORT_TIMEOUT_MS);
    const own = reports.get(node) ?? localReport();
    const peers = [...reports.values()].filter((report) => report !== own);
    // If the peers are damaged too, they can rebuild only from those of this node's replicas that are
    // still intact. Finding out which ones are can take long, so a later check reports the results.
    void this.#verifier.verifyNeededReplicas(peers);
    // The old store is set aside and not deleted, so the new one must fit beside it.
    const hasRoom = (availableDataBytes(own, [own]) ?? Infinity) >= dataBytesOf(own);
    return (
      findRebuildBlocker({ node, isStoreOpen, replicas }, reports, meta.metadata) ??
      (hasRoom ? null : 'its disk has no room for a second copy of the data')
    );
  }

  /**
   * Says, for each local replica, what the other nodes must have before this node gives it up.
   *
   * `commit` is the index that another copy must have applied. It is taken from the previous check,
   * because under load the followers always trail the current one. If the leader has committed 1,500
   * entries and they have applied 1,490, they have still passed the 1,000 of a second ago. This is safe,
   * since the approval at the next start uses the commit index in the WAL.
   *
   * `isServing` says that the replica is still useful to its shard. The node then waits for its turn, which
   * comes when the other nodes have a quorum of copies. A node that cannot send snapshots counts as not
   * serving, because its waiting could deadlock:
   *
   * 1. Nodes 1, 2 and 3 hold shard 5. Node 1 has set its store aside, and needs a snapshot from the
   *    leader, node 2.
   * 2. Node 2's store is damaged too, so each snapshot that it starts fails or hangs.
   * 3. Without node 2, only node 3 has a copy, which is no quorum. So node 2 would wait for node 1 to
   *    finish its rebuild, while node 1 waits for node 2's snapshot.
   *
   * Node 2 therefore rebuilds out of turn. It still needs node 3's copy to be intact and current.
   */
  #describeReplicas(): RebuildRequest['replicas'] {
    const waitsForTurn = this.#canSendSnapshots();
    const local = [...this.#cluster.raftStore.replicas.values()];
    const replicas = local.map((replica) => ({
      group: replica.group,
      commit: this.#previousCommits.get(replica.group) ?? replica.view().commit,
      isServing: waitsForTurn && !replica.unavailable,
    }));
    this.#previousCommits = new Map(local.map((replica) => [replica.group, replica.view().commit]));
    return replicas;
  }

  /**
   * Damage can stop a snapshot in two ways. Reading the data may fail, which the snapshot manager
   * records. Or the flush with which a snapshot starts may hang, because LevelDB stalls writes once its
   * compactions have failed for long enough. A hang raises no error, so this times a flush of its own.
   */
  #canSendSnapshots(): boolean {
    const { clock, raftStore } = this.#cluster;
    if (this.#flushingSince === Infinity) {
      this.#flushingSince = clock.monotonic();
      const onEnd = (): void => {
        this.#flushingSince = Infinity;
      };
      this.#storage.state.flush().then(onEnd, onEnd);
    }
    const cutoff = clock.monotonic() - SNAPSHOT_FAILURE_WINDOW_MS;
    return raftStore.snapshots.readFailedAt < cutoff && this.#flushingSince > cutoff;
  }
}
