/** Sets a damaged store aside, once the cluster approves, so that the node can rebuild it. */

import { RkvError, toRkvError } from '../api/errors.js';
import type { ClusterContext } from '../cluster/context.js';
import type { LogEnd } from '../cluster/membership/join-protocol.js';
import { collectReports } from '../cluster/status/collect-reports.js';
import { must } from '../common/assert.js';
import { type PeriodicTask, repeat } from '../common/clock.js';
import { NO_COMPACTION_MARKER } from '../storage/engine/level-store.js';
import { isStoreCorruption, StoreFailed } from '../storage/engine/ordered-store.js';
import type { NodeState } from '../storage/store/node-state.js';
import { isLogError, type Log, type LogRecord } from '../storage/wal/log.js';
import type { NodeContext } from './context.js';
import { LostLogError } from './errors.js';
import { openLog, type StorageOptions } from './storage.js';

const DAMAGE_CHECK_MS = 1000;
const REPORT_TIMEOUT_MS = 2000;

/**
 * Restarts the node to rebuild its store after any read finds a damaged table. Waits until no group
 * needs this node, which may have the last usable copy.
 */
export function watchTableDamage(
  { clock, failure, logger }: NodeContext,
  cluster: ClusterContext,
  { tables }: NodeState,
): PeriodicTask | null {
  if (tables === undefined) return null;
  let hasLogged = false;
  const check = async (task: PeriodicTask): Promise<number> => {
    const damage = tables.damage();
    if (damage === null) return DAMAGE_CHECK_MS;
    if (!hasLogged)
      logger.error(
        { error: damage.message },
        'a table is damaged; the store will be rebuilt once every shard has a healthy quorum on other nodes',
      );
    hasLogged = true;
    if ((await isDispensable(cluster)) && !task.isStopped) failure.report(damage);
    return DAMAGE_CHECK_MS;
  };
  return repeat(clock, check, DAMAGE_CHECK_MS);
}

/** Whether every local group has a quorum of voters with usable data on other nodes. */
async function isDispensable(cluster: ClusterContext): Promise<boolean> {
  const reports = await collectReports(cluster, REPORT_TIMEOUT_MS);
  return [...cluster.raftStore.replicas.values()].every(({ group, descriptor }) => {
    const voters = descriptor.members.filter(({ role }) => role === 'voter');
    const usable = voters.filter(({ node }) => {
      // A replica without data has no report.
      const report = reports.get(node)?.groups.find((other) => other.group === group);
      return node !== cluster.node && report?.quarantined === false;
    });
    return 2 * usable.length > voters.length;
  });
}

/** Adds advice if a damaged table stops the node. It is in the message, because a running node does not log hints. */
export function withSalvageAdvice(error: RkvError): RkvError {
  const { code, message, cause } = error;
  if (!(cause instanceof StoreFailed && isStoreCorruption(cause))) return error;
  const advice = `Restore a backup, or create the file db/${NO_COMPACTION_MARKER} in the data directory and restart to read the intact keys. See "A damaged store" in the recovery guide`;
  return new RkvError(code, `${message}. ${advice}`, { cause });
}

/** Whether a fatal error is damage to the store, on a node that has peers to rebuild it from. */
export function shouldRebuildStore(context: NodeContext, error: RkvError): boolean {
  const { environment, joiner, nodeOptions } = context;
  const { identity } = context.dataDir;
  if (environment.lockDamagedStore === undefined || nodeOptions.options.engine === 'memory')
    return false;
  if (!identity.bootstrapped || joiner.knownPeers(identity).length === 0) return false;
  if (error.cause instanceof LostLogError || isLogError(error.cause)) return false;
  return error.code === 'CORRUPT' || isStoreCorruption(error.cause);
}

/**
 * Records store damage that a running node hit, since opening the store may not reveal it.
 *
 * @returns The error to exit with: one that supervisors restart after, if the damage was recorded.
 */
export async function scheduleRebuild(context: NodeContext, error: RkvError): Promise<RkvError> {
  if (!shouldRebuildStore(context, error)) return withSalvageAdvice(error);
  const message = `${error.message}; the node will rebuild its store from its peers when it restarts`;
  return context.dataDir.update({ storeDamage: error.message }).then(
    () => new RkvError('NOT_READY', message, { cause: error }),
    () => error,
  );
}

/**
 * Replaces a damaged store with an empty one, if the WAL is intact and the cluster approves. The
 * leaders then fill it with snapshots.
 *
 * Raft's safety rests on the WAL alone, which keeps every term, vote and entry. A replica without
 * data is quarantined: it votes and appends under its old ID, but cannot lead or serve. Compacted
 * entries exist only in stores, so the cluster must first confirm that it does not need this one.
 *
 * A crash at any step leaves a store that is damaged or empty, so that the next start asks again,
 * or one with some complete replicas, whose missing ones are quarantined as before.
 *
 * @throws {RkvError} `CORRUPT` if the cluster does not approve in time. The store stays in place.
 */
export async function setStoreAside(
  context: NodeContext,
  storage: StorageOptions,
  damage: string,
): Promise<void> {
  const { environment, logger, dataDir, failure } = context;
  logger.error(
    { damage },
    'the store is damaged; asking the other nodes whether it can be rebuilt',
  );
  const dir = storage.options.dataDir;
  const store = must(await environment.lockDamagedStore?.(dir), 'a store to rebuild');
  try {
    // Cleared first, so that after a refusal the node can still start and serve what is readable.
    await dataDir.update({ storeDamage: undefined });
    const log = await openLog(storage, environment.files);
    try {
      await requestApproval(context, log, damage);
      await failure.race(abandonPendingSnapshots(log));
    } finally {
      await log.close();
    }
    logger.warn(
      { path: await store.setAside() },
      'set the damaged store aside and rebuilding from peers; delete it once the cluster is healthy',
    );
  } finally {
    await store.release();
  }
}

async function requestApproval(
  { joiner, dataDir }: NodeContext,
  log: Log,
  damage: string,
): Promise<void> {
  const logs = [...log.restored.groups.values()].map(
    ({ group, replica, last }): LogEnd => [group, replica, last.index],
  );
  try {
    await joiner.fetchMembership(dataDir.identity, logs);
  } catch (thrown) {
    const reason = toRkvError(thrown).message;
    throw new RkvError('CORRUPT', `${damage}; the store was kept and not rebuilt: ${reason}`, {
      hint: 'start the other nodes and then this one; otherwise rkv node replace or rkv recover plan',
    });
  }
}

/** Marks pending snapshots as installed: their data is lost, and their prefixes will be reused. */
async function abandonPendingSnapshots(log: Log): Promise<void> {
  const records = [...log.restored.groups.values()].flatMap(
    ({ group, replica, snapshot }): LogRecord[] =>
      snapshot === null ? [] : [{ kind: 'installed', group, replica, index: snapshot.index }],
  );
  if (records.length > 0) await new Promise<void>((resolve) => log.write(records, true, resolve));
}
