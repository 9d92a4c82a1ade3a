/**
 * Watches a running node's store for damage, and restarts the node once it may rebuild the store.
 * Until then the node stays up, because its votes and logs may be needed.
 */

import { RkvError } from '../api/errors.js';
import type { ClusterContext } from '../cluster/context.js';
import { findRebuildBlocker } from '../cluster/membership/rebuild-approval.js';
import { collectReports } from '../cluster/status/collect-reports.js';
import {
  availableDataBytes,
  dataBytesOf,
  type StoreDamageReport,
} from '../cluster/status/reports.js';
import { type PeriodicTask, repeat } from '../common/clock.js';
import type { GroupId } from '../shard/ids.js';
import { failsAgain, isReadFailure } from '../storage/engine/read-errors.js';
import type { NodeContext, StoreDamage } from './context.js';
import type { Storage } from './storage.js';
import { scheduleRebuild } from './store-rebuild.js';

const CHECK_INTERVAL_MS = 1000;
const REPORT_TIMEOUT_MS = 2000;
/** Longer than the pause between two attempts to send a snapshot. */
const SNAPSHOT_PATIENCE_MS = 20_000;

export class DamageMonitor {
  /** Set while the store is known to be damaged. */
  report: StoreDamageReport | undefined;
  readonly #context: NodeContext;
  readonly #cluster: ClusterContext;
  readonly #storage: Storage;
  /** From the previous check, since a busy peer may never have applied the latest commit. */
  #commits = new Map<GroupId, number>();
  /** When the flush began that shows whether the store still accepts writes. */
  #flushingSince = Infinity;

  constructor(context: NodeContext, cluster: ClusterContext, storage: Storage) {
    this.#context = context;
    this.#cluster = cluster;
    this.#storage = storage;
  }

  start(): PeriodicTask {
    const check = (task: PeriodicTask) => this.#check(task).then(() => CHECK_INTERVAL_MS);
    return repeat(this.#context.clock, check, CHECK_INTERVAL_MS);
  }

  async #check(task: PeriodicTask): Promise<void> {
    const { logger, failure } = this.#context;
    const damage = await this.#findDamage();
    if (task.isStopped) return;
    if (damage === null) {
      this.report = undefined;
      this.#commits.clear();
      if (this.#storage.isLogOnly)
        failure.report(new RkvError('NOT_READY', 'the store is readable again; restart the node'));
      return;
    }
    const kind = isReadFailure(damage.cause) ? 'unreadable' : 'corrupt';
    this.report ??= { kind, blocker: 'the other nodes have not answered' };
    const blocker = await this.#findBlocker();
    if (task.isStopped) return;
    if (blocker === null) {
      const exit = await scheduleRebuild(this.#context, damage);
      if (exit !== null) failure.report(exit);
      return;
    }
    if (blocker !== this.report.blocker)
      logger.error(
        { damage: damage.message, blocker },
        'the store is damaged; waiting to rebuild it',
      );
    this.report = { kind, blocker };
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
    const cutoff = clock.monotonic() - SNAPSHOT_PATIENCE_MS;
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
    const hasRoom = (availableDataBytes(own, [own]) ?? Infinity) >= dataBytesOf(own);
    return (
      findRebuildBlocker({ node, isStoreOpen, replicas }, reports, meta.metadata) ??
      (hasRoom ? null : 'its disk has no room for a second copy of the data')
    );
  }
}
