/**
 * Operations on an existing local cluster. Each reads the cluster record, then calls the supervisor
 * or, if none is running, works on the files directly.
 */

import { constants } from 'node:os';
import { pollUntil, systemClock } from '../common/clock.js';
import { RkvError } from '../common/errors.js';
import { lockHolder } from '../common/lockfile.js';
import { HAS_POSIX_SIGNALS, isAlive, sendSignal } from '../common/platform.js';
import {
  cleanUpOrphans,
  ensureNodesStopped,
  requireVisibleSupervisor,
  terminateSupervisor,
  wipeCluster,
} from './cleanup.js';
import { type ControlRequest, type ControlResult, sendControlRequest } from './control.js';
import type { Fault, FaultOutcome } from './fault-injector.js';
import { clusterDir, clusterLockPath, clusterNames, rkvHome, validateClusterName } from './home.js';
import {
  type ClusterRecord,
  dirsSharedWithCopySource,
  isRecorded,
  isSameDir,
  isSupervised,
  noClusterError,
  readRecord,
  readRecords,
  tryReadRecord,
  writeRecord,
} from './record.js';
import { type ClusterView, recordedView } from './view.js';

/** Identifies a local cluster by its state directory (RKV_HOME) and name. */
export interface ClusterRef {
  readonly home: string;
  readonly name: string;
}

function requireRecord({ home, name }: ClusterRef): ClusterRecord {
  const record = readRecord(home, validateClusterName(name));
  if (record === null) throw noClusterError(home, name);
  return record;
}

/** Sends a request to the supervisor of a running cluster. Rejects with `NO_CLUSTER` if there is none. */
export async function callSupervisor<Request extends ControlRequest>(
  cluster: ClusterRef,
  request: Request,
): Promise<ControlResult<Request>> {
  const record = requireRecord(cluster);
  if (!isSupervised(record) || record.control === null)
    throw noClusterError(cluster.home, cluster.name);
  return sendControlRequest(record, request);
}

/** Short, so that one suspended supervisor does not block `cluster list`. */
const STATUS_TIMEOUT_MS = 5000;

/**
 * Returns a cluster's status from its supervisor, falling back to the record. Rejects with
 * `NO_CLUSTER` if the cluster does not exist.
 */
export async function clusterStatus(cluster: ClusterRef): Promise<ClusterView> {
  const record = requireRecord(cluster);
  if (record.control !== null && isSupervised(record)) {
    const response = sendControlRequest(record, { op: 'status' }, { timeoutMs: STATUS_TIMEOUT_MS });
    const view = await response.catch(ignoreNoResponse);
    if (view !== null) return view;
  }
  return recordedView(cluster.home, requireRecord(cluster));
}

/**
 * A `catch` handler that returns null if the supervisor did not respond, and rethrows otherwise.
 */
function ignoreNoResponse(thrown: unknown): null {
  if (thrown instanceof RkvError && ['NO_CLUSTER', 'NOT_READY'].includes(thrown.code)) return null;
  throw thrown;
}

/** Lists all local clusters. One with an unreadable record appears as failed, with no nodes. */
export async function listClusters(home: string): Promise<ClusterView[]> {
  const views = clusterNames(home).map(async (name): Promise<ClusterView[]> => {
    try {
      return [await clusterStatus({ home, name })];
    } catch (thrown) {
      if (thrown instanceof RkvError && thrown.code === 'NO_CLUSTER') return [];
      return [unreadableClusterView(home, name)];
    }
  });
  return (await Promise.all(views)).flat();
}

const unreadableClusterView = (home: string, name: string): ClusterView => ({
  name,
  dir: clusterDir(home, name),
  state: 'failed',
  supervisor: null,
  nodes: [],
});

/** The part of a cluster's status that identifies its processes. */
interface RunningCluster {
  readonly cluster: { readonly id: string };
  readonly nodes: readonly { readonly pid: number | null }[];
}

/**
 * Sends a request to the local cluster that runs its node, and returns false if none does. The
 * cluster is found by its status, since --endpoints gives no name. The ID is not enough, because a
 * copy of a cluster has the same one, and these requests discard a data directory.
 */
export async function callSupervisorOfNode(
  { cluster, nodes }: RunningCluster,
  request: Extract<ControlRequest, { op: 'forget' | 'replace' }>,
): Promise<boolean> {
  const home = rkvHome();
  const found = readRecords(home).find(
    (record) =>
      record.clusterId === cluster.id &&
      record.nodes.some((local) => nodes.some(({ pid }) => pid === local.process?.pid)) &&
      isSupervised(record) &&
      record.nodes.some(({ id }) => id === request.node),
  );
  if (found !== undefined) await callSupervisor({ home, name: found.name }, request);
  return found !== undefined;
}

/** The part of an applied recovery plan that the launcher needs. */
interface RecoveryResult {
  readonly cluster: { readonly id: string };
  readonly survivors: readonly { readonly node: number; readonly dir: string }[];
  readonly lost: readonly { readonly node: number }[];
}

/**
 * Removes lost nodes from the cluster record after a recovery, keeping their directories. Records
 * are matched by data directory, because the user may have rehearsed the recovery on a copy.
 */
export async function dropLostNodes(recovered: RecoveryResult, home = rkvHome()): Promise<void> {
  for (const record of readRecords(home)) {
    if (isSupervised(record) || !matchesRecovery(record, recovered)) continue;
    const nodes = record.nodes.filter(({ id }) => !recovered.lost.some(({ node }) => node === id));
    await writeRecord(home, { ...record, nodes });
  }
}

function matchesRecovery(record: ClusterRecord, { cluster, survivors }: RecoveryResult): boolean {
  if (record.clusterId !== cluster.id || dirsSharedWithCopySource(record).length > 0) return false;
  return survivors.every(({ node, dir }) =>
    record.nodes.some(({ id, dataDir }) => id === node && isSameDir(dataDir, dir)),
  );
}

/** Parses a signal name such as 'term' or 'SIGTERM'. Throws `USAGE` if it is unknown. */
export function parseSignal(text: string): NodeJS.Signals {
  const upper = text.toUpperCase();
  const name = upper.startsWith('SIG') ? upper : `SIG${upper}`;
  if (!HAS_POSIX_SIGNALS && !['SIGKILL', 'SIGTERM'].includes(name))
    throw new RkvError('USAGE', `unknown signal '${text}' on Windows`, {
      hint: '--signal KILL or TERM',
    });
  if (Object.hasOwn(constants.signals, name)) return name as NodeJS.Signals;
  throw new RkvError('USAGE', `unknown signal '${text}'`, { hint: '--signal TERM' });
}

/** Resolves when the fault ends. Rejects with `USAGE` if the cluster does not support it. */
export const injectFault = (cluster: ClusterRef, fault: Fault): Promise<FaultOutcome> =>
  callSupervisor(cluster, { op: 'fault', fault });

/** Ends all active faults, including those requested by other clients. */
export const healFaults = (cluster: ClusterRef): Promise<ClusterView> =>
  callSupervisor(cluster, { op: 'heal' });

/**
 * Stops a cluster if it is running, and deletes it if `wipe` is set. Rejects with `NO_CLUSTER` if
 * it does not exist.
 */
export async function down(cluster: ClusterRef, wipe: boolean): Promise<ClusterView> {
  const { home, name } = cluster;
  const isDamaged = wipe && isRecorded(home, name) && tryReadRecord(home, name) === null;
  const view = isDamaged ? await stopByLockHolder(cluster) : await stop(cluster);
  const isWiped = !wipe || (await wipeCluster(home, name));
  if (isWiped || !isRecorded(home, name)) return view;
  throw new RkvError(
    'IN_USE',
    `cluster '${name}' was restarted by another command, so it was not deleted`,
  );
}

/** Stops a cluster whose record is unreadable, finding its supervisor through the lock file. */
async function stopByLockHolder({ home, name }: ClusterRef): Promise<ClusterView> {
  const supervisor = await lockHolder(clusterLockPath(home, name));
  if (supervisor !== null) await terminateSupervisor(supervisor);
  return unreadableClusterView(home, name);
}

async function stop(cluster: ClusterRef): Promise<ClusterView> {
  const record = requireRecord(cluster);
  if (isSupervised(record)) {
    await stopSupervisor(record);
  } else {
    // The memory engine has no store locks that would reveal nodes running elsewhere.
    if (record.options.engine === 'memory')
      requireVisibleSupervisor(cluster.name, record.supervisor);
    await ensureNodesStopped(record);
    await cleanUpOrphans(record);
  }
  return recordedView(cluster.home, requireRecord(cluster));
}

/** A supervisor exits a moment after it has closed its socket, unless it is `rkv cluster run`. */
const SUPERVISOR_EXIT_MS = 3000;

/** Falls back to SIGTERM if the supervisor does not respond on its control socket. */
async function stopSupervisor(record: ClusterRecord): Promise<void> {
  // A supervisor that was suspended with Ctrl-Z cannot handle the request.
  if (record.supervisor !== null && HAS_POSIX_SIGNALS) sendSignal(record.supervisor, 'SIGCONT');
  const stopped =
    record.control !== null &&
    (await sendControlRequest(record, { op: 'stop' }, { waitForExit: true }).catch(
      ignoreNoResponse,
    )) !== null;
  const { supervisor } = record;
  if (supervisor === null) return;
  if (stopped) await pollUntil(systemClock, () => !isAlive(supervisor), SUPERVISOR_EXIT_MS, 10);
  else await terminateSupervisor(supervisor);
  // On Windows, SIGTERM gives the supervisor no chance to stop its nodes.
  if (!stopped && !HAS_POSIX_SIGNALS) await cleanUpOrphans(record);
}

/** Returns the names of the local clusters without a running supervisor. */
export const stoppedClusters = (home: string): string[] =>
  readRecords(home).flatMap((record) => (isSupervised(record) ? [] : [record.name]));

/**
 * Deletes the named clusters, skipping any that have been started in the meantime. A failure does
 * not stop the other clusters from being deleted. The first one is returned, or null.
 */
export async function prune(home: string, names: readonly string[]) {
  const removed: string[] = [];
  let firstError: unknown = null;
  for (const name of names) {
    try {
      if (await wipeCluster(home, name)) removed.push(name);
    } catch (error) {
      firstError ??= error;
    }
  }
  return { removed, firstError };
}
