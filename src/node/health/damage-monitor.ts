/**
 * Watches a running node's store for damage, and restarts the node once it may rebuild the store.
 * Until then the node stays up, because its votes and logs may be needed.
 */

import type { ClusterContext } from '../../cluster/context.js';
import { findRebuildBlocker } from '../../cluster/membership/rebuild-approval.js';
import { collectReports } from '../../cluster/status/collect-reports.js';
import {
  availableDataBytes,
  dataBytesOf,
  type NodeReport,
  type StoreDamageReport,
} from '../../cluster/status/reports.js';
import { type PeriodicTask, repeat } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { Replica } from '../../raftstore/replica/replica.js';
import type { GroupId } from '../../shard/ids.js';
import { isStoreCorruption } from '../../storage/engine/ordered-store.js';
import { failsAgain, isReadFailure } from '../../storage/engine/read-errors.js';
import type { NodeContext, StoreDamage } from '../context.js';
import type { Storage } from '../startup/storage.js';
import { scheduleRebuild } from '../startup/store-rebuild.js';

const CHECK_INTERVAL_MS = 1000;
const REPORT_TIMEOUT_MS = 2000;
/** How long a failed snapshot counts, and a flush may take. Longer than the pause between snapshots. */
const SNAPSHOT_FAILURE_WINDOW_MS = 20_000;

const FIRST_REPORT: StoreDamageReport = {
  kind: 'corrupt',
  blocker: 'the other nodes have not answered',
  verifiedGroups: [],
};

/** Identifies a replica's place in the store, which a snapshot, a split or a merge changes. */
const storageKey = ({ descriptor }: Replica): string => JSON.stringify(descriptor.spans);

export class DamageMonitor {
  readonly #context: NodeContext;
  readonly #cluster: ClusterContext;
  readonly #storage: Storage;
  /** The commit indexes at the previous check. Under load, peers always trail the current ones. */
  #commits = new Map<GroupId, number>();
  /** When the flush began that shows whether the store still accepts writes. */
  #flushingSince = Infinity;
  /** The outcome of each verification, by `storageKey`. */
  readonly #isIntact = new Map<string, boolean>();
  #isVerifying = false;
  #report: StoreDamageReport | undefined;

  constructor(context: NodeContext, cluster: ClusterContext, storage: Storage) {
    this.#context = context;
    this.#cluster = cluster;
    this.#storage = storage;
  }

  /** Set while the store is known to be damaged. Corruption shows at once, since peers rely on it. */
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
      this.#commits.clear();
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
    const verifiedGroups = [...raftStore.replicas.values()]
      .filter((replica) => this.#isIntact.get(storageKey(replica)))
      .map(({ group }) => group);
    this.#report = { kind, blocker, verifiedGroups };
  }

  /**
   * A corrupt table does not say which replicas it affects. This reads those whose other running
   * nodes are all damaged too, one at a time, so that those nodes can rely on them.
   */
  async #verifyReplicas(peers: readonly NodeReport[]): Promise<void> {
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
        // Other errors say nothing about the data, and the next check tries again.
        if (isStoreCorruption(error)) this.#isIntact.set(key, false);
        else this.#cluster.errors.tolerate('cannot verify a replica', error);
      }
    }
    this.#isVerifying = false;
  }

  async #findDamage(): Promise<StoreDamage | null> {
    const { state, isLogOnly } = this.#storage;
    if (isLogOnly) {
      const { storeDamage } = this.#context;
      const cause = storeDamage?.cause;
      return isReadFailure(cause) && !(await failsAgain(cause)) ? null : storeDamage;
    }
    const cause = state.tables?.damage() ?? (await state.findUnreadable());
    return cause && { message: cause.message, cause, isStoreUsable: true };
  }

  /** A snapshot starts with a flush, which stalls once compactions have failed for long enough. */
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

  async #findBlocker(): Promise<string | null> {
    const { node, raftStore, meta, localReport } = this.#cluster;
    const isStoreOpen = !this.#storage.isLogOnly;
    // A node cannot wait for its turn behind a rebuild that its own damage holds up.
    const mayWait = this.#canSendSnapshots();
    const local = [...raftStore.replicas.values()];
    const replicas = local.map((replica) => ({
      group: replica.group,
      commit: this.#commits.get(replica.group) ?? replica.view().commit,
      isServing: mayWait && !replica.unavailable,
    }));
    this.#commits = new Map(local.map((replica) => [replica.group, replica.view().commit]));
    const reports = await collectReports(this.#cluster, REPORT_TIMEOUT_MS);
    const own = reports.get(node) ?? localReport();
    void this.#verifyReplicas([...reports.values()].filter((report) => report !== own));
    const hasRoom = (availableDataBytes(own, [own]) ?? Infinity) >= dataBytesOf(own);
    return (
      findRebuildBlocker({ node, isStoreOpen, replicas }, reports, meta.metadata) ??
      (hasRoom ? null : 'its disk has no room for a second copy of the data')
    );
  }
}
