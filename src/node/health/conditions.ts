/** Collects the part of a node's status report that only findings use. */

import type { RestoreService } from '../../cluster/backup/restore-service.js';
import type { ClusterContext } from '../../cluster/context.js';
import { allNodes } from '../../cluster/peers/fan-out.js';
import { hasOnlineRestore, importAppliedUntil } from '../../cluster/status/checkpoints.js';
import { type NodeConditions, Rates } from '../../cluster/status/reports.js';
import type { LongCommands } from '../../cluster/txn/long/long-commands.js';
import type { SlowRequests } from '../../server/slow-requests.js';
import type { NodeContext } from '../context.js';

/** Returns a function that reports the current conditions, with rates since an earlier call. */
export function createConditionMeter(
  { metrics, liveOptions, environment }: NodeContext,
  cluster: ClusterContext,
  longCommands: LongCommands,
  restoreService: RestoreService,
  slowRequests: SlowRequests,
): () => NodeConditions {
  const { node, clock, raftStore, meta, options } = cluster;
  const certificates = environment.tls?.certificates;
  const rates = new Rates(clock);
  return () => {
    const { shedRequests, walSync } = metrics;
    const [shedPerSecond = 0, syncs = 0, syncMs = 0] = rates.sample(metrics, [
      shedRequests,
      walSync.count,
      walSync.sumMs,
    ]);
    // A follower that lags may still have the checkpoint of a finished restore.
    const leaders = [...raftStore.replicas.values()].filter(({ isLeader }) => isLeader);
    const { restore } = meta.metadata;
    const command = [...longCommands.active.values()].find(({ phase }) => phase !== 'queued');
    return {
      silentPeers: allNodes(cluster).filter(
        (id) => id !== node && !raftStore.heartbeats.isAlive(id),
      ),
      missingClocks: raftStore.clusterClock.missingClocks,
      isDiskStalled: raftStore.health.diskStalled,
      meanSyncMs: syncMs / Math.max(1, syncs),
      shedPerSecond,
      hasBlockedRequests: slowRequests.hasBlockedRequests,
      holdsVersion: options.holdClusterVersion,
      ignoredSettings: [...liveOptions.ignored.keys()],
      hasOnlineRestore: leaders.some(hasOnlineRestore),
      restorePollAgeMs: restoreService.pollAgeMs,
      importAppliedUntil:
        restore?.phase === 'loading'
          ? Math.max(0, ...leaders.map((replica) => importAppliedUntil(replica, restore.id)))
          : 0,
      ...(command && {
        oldestCommand: {
          id: command.id,
          name: command.name,
          ageMs: clock.monotonic() - command.startedAt,
        },
      }),
      ...(certificates && {
        tls: {
          expiresAt: certificates.current.expiresAt,
          hasReloadFailed: Boolean(certificates.reloadError),
        },
      }),
    };
  };
}
