/** Sets a damaged store aside, once the cluster approves, so that the node can rebuild it. */

import type { Identity } from '../../cluster/membership/identity-file.js';
import type { LogEnd } from '../../cluster/membership/join-protocol.js';
import { must } from '../../common/assert.js';
import { RkvError, toRkvError } from '../../common/errors.js';
import { NO_COMPACTION_MARKER } from '../../storage/engine/level-store.js';
import { isStoreCorruption, StoreFailed } from '../../storage/engine/ordered-store.js';
import { isReadFailure, keepsFailing } from '../../storage/engine/read-errors.js';
import { isLogError, type Log, type LogRecord } from '../../storage/wal/log.js';
import type { NodeContext, StoreDamage } from '../context.js';
import { LostLogError } from '../errors.js';
import { openLog, type StorageOptions } from './storage.js';

/** Adds advice if a damaged table stops the node. It is in the message, because a running node does not log hints. */
export function withSalvageAdvice(error: RkvError): RkvError {
  const { code, message, cause } = error;
  if (!(cause instanceof StoreFailed && isStoreCorruption(cause))) return error;
  const advice = `Restore a backup, or create the file db/${NO_COMPACTION_MARKER} in the data directory and restart to read the intact keys. See "A damaged store" in the recovery guide`;
  return new RkvError(code, `${message}. ${advice}`, { cause });
}

function canRebuild({ environment, joiner, nodeOptions, dataDir }: NodeContext): boolean {
  if (environment.lockDamagedStore === undefined || nodeOptions.options.engine === 'memory')
    return false;
  return dataDir.identity.bootstrapped && joiner.knownPeers(dataDir.identity).length > 0;
}

function isCorruptStore({ code, cause }: RkvError): boolean {
  if (cause instanceof LostLogError || isLogError(cause)) return false;
  return code === 'CORRUPT' || isStoreCorruption(cause);
}

/**
 * Whether a fatal error is damage to the store, on a node that has peers to rebuild it from. A read
 * error counts only if it persists, which takes seconds to find out.
 */
export async function shouldRebuildStore(context: NodeContext, error: RkvError): Promise<boolean> {
  return canRebuild(context) && (isCorruptStore(error) || keepsFailing(context.clock, error.cause));
}

/** Schedules a rebuild if a running node's fatal error calls for one. Returns the error to exit with. */
export async function onFatalError(context: NodeContext, error: RkvError): Promise<RkvError> {
  // A failed node must not lead or serve while the read is being repeated.
  if (isReadFailure(error.cause)) context.raftStore?.stop();
  if (!(await shouldRebuildStore(context, error))) return withSalvageAdvice(error);
  // The next start cannot tell when this read error ends, so it must be free to try the store.
  const damage = { message: error.message, isStoreUsable: isReadFailure(error.cause) };
  return (await scheduleRebuild(context, damage)) ?? error;
}

/**
 * Records damage for the next start, since opening the store may not reveal it.
 *
 * @returns An error that supervisors restart after, or null if the damage was not recorded.
 */
export async function scheduleRebuild(
  context: NodeContext,
  { message, isStoreUsable, cause }: StoreDamage,
): Promise<RkvError | null> {
  if (!canRebuild(context)) return null;
  const mayOpenStore = isStoreUsable || isReadFailure(cause);
  return context.dataDir.update({ storeDamage: message, mayOpenStore }).then(
    () =>
      new RkvError(
        'NOT_READY',
        `${message}; the node will rebuild its store from its peers when it restarts`,
      ),
    () => null,
  );
}

/** Reads what `scheduleRebuild` recorded. */
export const recordedDamage = ({
  storeDamage,
  mayOpenStore = false,
}: Identity): StoreDamage | null =>
  storeDamage === undefined ? null : { message: storeDamage, isStoreUsable: mayOpenStore };

/**
 * Replaces a damaged store with an empty one, if the WAL is intact and a peer approves. The leaders
 * then fill it with snapshots. Without approval, the node starts on the store if that is usable, and
 * otherwise on its WAL alone.
 *
 * Raft's safety rests on the WAL, which keeps every term, vote and entry. A replica without
 * data is quarantined: it votes and appends under its old ID, but cannot lead or serve. Compacted
 * entries exist only in stores, so a peer must first confirm that the cluster does not need this one.
 *
 * A crash at any step leaves a store that is damaged or empty, so that the next start asks again,
 * or one with some complete replicas, whose missing ones are quarantined as before.
 *
 * @returns How to open the storage.
 * @throws {RkvError} `NOT_READY` if no peer answers in time, or `CORRUPT` if the WAL is incomplete.
 *   The store stays in place.
 */
export async function prepareStore(
  context: NodeContext,
  storage: StorageOptions,
): Promise<StorageOptions> {
  const { environment, logger, dataDir, storeDamage: damage } = context;
  if (damage === null) return storage;
  logger.error(
    { damage: damage.message },
    'the store is damaged; asking the other nodes whether it can be rebuilt',
  );
  const dir = storage.options.dataDir;
  const store = must(await environment.lockDamagedStore?.(dir), 'a store to rebuild');
  let keepsLock = false;
  try {
    // Cleared first, so that a restart tries the store again and can serve what is readable.
    await dataDir.update({ storeDamage: undefined, mayOpenStore: undefined });
    const log = await openLog(storage, environment.files);
    const blocker = await prepareLog(context, log, damage).finally(() => log.close());
    if (blocker === null) {
      logger.warn(
        { path: await store.setAside() },
        'set the damaged store aside and rebuilding from peers; delete it once the cluster is healthy',
      );
      return { ...storage, isRebuilding: true };
    }
    if (damage.isStoreUsable) return storage;
    logger.warn({ blocker }, 'starting without the store, only to vote and append');
    keepsLock = true;
    return { ...storage, damagedStore: store };
  } finally {
    if (!keepsLock) await store.release();
  }
}

/** Checks the WAL, and readies it for an empty store if a peer approves. Otherwise returns why not. */
async function prepareLog(
  { joiner, dataDir, failure }: NodeContext,
  log: Log,
  damage: StoreDamage,
): Promise<string | null> {
  // This replaces the check of the WAL against the store.
  if (log.lastFrame < dataDir.syncedFrame)
    throw new LostLogError(
      `the WAL ends at frame ${log.lastFrame} instead of ${dataDir.syncedFrame}, and may have lost acknowledged entries`,
    );
  const groups = [...log.restored.groups.values()];
  const rebuild = groups.map(({ group, replica, last }): LogEnd => [group, replica, last.index]);
  const hardStates = groups.map(({ hardState: { term, commit }, lastCompacted }) => ({
    term,
    commit: Math.max(commit, lastCompacted.index),
  }));
  const { rebuildBlocker = null } = await joiner
    .fetchMembership(dataDir.identity, { rebuild, hardStates })
    .catch((thrown: unknown) => {
      const { message, retryable } = toRkvError(thrown);
      throw new RkvError(
        retryable ? 'NOT_READY' : 'CORRUPT',
        `${damage.message}; the store was kept and not rebuilt: ${message}`,
        {
          hint: 'start the other nodes and then this one; otherwise rkv node replace or rkv recover plan',
        },
      );
    });
  if (rebuildBlocker === null) await failure.race(abandonPendingSnapshots(log));
  return rebuildBlocker;
}

/** Marks pending snapshots as installed: their data is lost, and their prefixes will be reused. */
async function abandonPendingSnapshots(log: Log): Promise<void> {
  const records = [...log.restored.groups.values()].flatMap(
    ({ group, replica, snapshot }): LogRecord[] =>
      snapshot === null ? [] : [{ kind: 'installed', group, replica, index: snapshot.index }],
  );
  if (records.length > 0) await new Promise<void>((resolve) => log.write(records, true, resolve));
}
