/**
 * Operations on an existing local cluster. Each reads the cluster record, then calls the supervisor
 * or, if none is running, works on the files directly and cleans up after a killed supervisor.
 *
 * The cluster lock is held by the supervisor, or by a command that deletes the cluster. Anything
 * read before acquiring it may be stale. The nodes' store locks are checked too: unlike PIDs, they
 * are visible across containers and machines.
 */

import { createReadStream } from 'node:fs';
import { readdir, rm, rmdir, stat } from 'node:fs/promises';
import { constants } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { RkvError } from '../api/errors.js';
import { pollUntil, systemClock } from '../common/clock.js';
import {
  acquireLock,
  checkLiveness,
  type FileLock,
  isAlive,
  lockHolder,
  type ProcessIdentity,
} from '../common/lockfile.js';
import {
  type ControlRequest,
  type ControlResult,
  removeControlSocket,
  sendControlRequest,
} from './control.js';
import { ownedDataDirs } from './data-dirs.js';
import type { Fault, FaultOutcome } from './fault-injector.js';
import {
  clusterDir,
  clusterLockPath,
  clusterNames,
  makeClusterDir,
  rkvHome,
  validateClusterName,
} from './home.js';
import type { ClusterPlan } from './plan.js';
import { removeFiles } from './ready-files.js';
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
import { STOP_GRACE_MS } from './supervised-node.js';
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
  if (record.supervisor !== null) sendSignal(record.supervisor, 'SIGCONT');
  const stopped =
    record.control !== null &&
    (await sendControlRequest(record, { op: 'stop' }, { waitForExit: true }).catch(
      ignoreNoResponse,
    )) !== null;
  const { supervisor } = record;
  if (supervisor === null) return;
  if (stopped) await pollUntil(systemClock, () => !isAlive(supervisor), SUPERVISOR_EXIT_MS, 10);
  else await terminateSupervisor(supervisor);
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

/** Removes what a killed supervisor left behind: suspended nodes, the socket and the ready file. */
export async function cleanUpOrphans(record: ClusterRecord): Promise<void> {
  await killOrphanedNodes(record);
  // After a clean stop the ready file is already gone, and another cluster may be using its path.
  if (record.supervisor !== null) await removeFiles([record.readyFile]);
  if (record.control !== null) await removeControlSocket(record.control);
}

/**
 * Deletes a stopped cluster with its data, logs and orphaned processes.
 *
 * @returns False, without changing anything, if the cluster is running, starting or already gone.
 * @throws {RkvError} `IN_USE` if it may be running in another container or on another machine.
 */
async function wipeCluster(home: string, name: string): Promise<boolean> {
  const lock = await lockToWipe(home, name);
  if (lock === null) return false;
  const dir = clusterDir(home, name);
  try {
    // Check again now that the lock is held.
    if (!isRecorded(home, name)) return false;
    // If the record is damaged, the cluster lock and the store locks still protect a running
    // cluster.
    const record = tryReadRecord(home, name);
    if (record !== null && isSupervised(record)) return false;
    requireVisibleSupervisor(name, record?.supervisor ?? null);
    if (record !== null) await cleanUpOrphans(record);
    const owned = record === null ? [] : await ownedDataDirs(record);
    const names = (await readdir(dir)).filter((entry) => !entry.startsWith('LOCK'));
    const entries = names.map((entry) => join(dir, entry));
    const stores = await lockStores(name, [...new Set([...entries, ...owned])]);
    try {
      for (const entry of [...owned, ...entries]) await rm(entry, { recursive: true, force: true });
    } finally {
      await stores.release();
    }
  } finally {
    await lock.release();
  }
  // This fails harmlessly if a new cluster has already been started in the directory.
  await rmdir(dir).catch(() => undefined);
  return true;
}

/**
 * Creates and locks the cluster directory for a new supervisor.
 *
 * @throws {RkvError} `IN_USE` if the lock is held, `CONFLICT` if the record changed since planning.
 */
export async function lockToRun({
  home,
  record: { name },
  previous,
}: ClusterPlan): Promise<FileLock> {
  makeClusterDir(home, name);
  if (previous !== null) await ensureNodesStopped(previous);
  const result = await acquireLock(clusterLockPath(home, name));
  if (result.kind === 'in-use') {
    const { pid } = result.holder;
    throw new RkvError('IN_USE', `cluster '${name}' is already running under process ${pid}`);
  }
  if (JSON.stringify(readRecord(home, name)) === JSON.stringify(previous)) return result.lock;
  await result.lock.release();
  throw new RkvError(
    'CONFLICT',
    `cluster '${name}' was changed by another command during startup`,
    {
      hint: `rkv cluster up --name ${name}`,
    },
  );
}

const mayBeAlive = (holder: ProcessIdentity): boolean => checkLiveness(holder) !== 'gone';

/**
 * Locks a cluster for deletion. Returns null if the lock is held or the cluster is gone. Deletion
 * is irreversible, so this rejects with `IN_USE` if the holder's liveness cannot be checked.
 */
async function lockToWipe(home: string, name: string): Promise<FileLock | null> {
  const path = clusterLockPath(home, name);
  try {
    const result = await acquireLock(path, mayBeAlive);
    if (result.kind === 'held') return result.lock;
    requireVisibleSupervisor(name, result.holder);
    return null;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return null;
    // On a full disk no process can create the lock, and wiping is how to free space, so proceed.
    if (code !== 'ENOSPC' || (await lockHolder(path, mayBeAlive)) !== null) throw error;
    return { release: () => Promise.resolve() };
  }
}

/** Throws `IN_USE` if the supervisor belongs to another host or PID namespace. */
function requireVisibleSupervisor(cluster: string, supervisor: ProcessIdentity | null): void {
  if (supervisor === null || checkLiveness(supervisor) !== 'unknown') return;
  const onHost = supervisor.host === undefined ? '' : ` on ${supervisor.host}`;
  throw runningElsewhereError(
    cluster,
    `process ${supervisor.pid}${onHost} is not visible from here`,
  );
}

/** Time allowed for nodes to exit on their own after their supervisor is killed. */
const ORPHAN_EXIT_TIMEOUT_MS = 2000;
const LOCK_POLL_MS = 50;

/** Locks the stores in these data directories. Rejects with `IN_USE` if a node holds one. */
async function lockStores(cluster: string, dirs: readonly string[]): Promise<FileLock> {
  const { lockStore } = await import('../storage/engine/store-lock.js');
  const held: FileLock[] = [];
  const release = async (): Promise<void> => {
    for (const store of held) await store.release();
  };
  const deadline = performance.now() + ORPHAN_EXIT_TIMEOUT_MS;
  try {
    for (const dir of dirs) {
      let store = await lockStore(join(dir, 'db'));
      while (store === null && performance.now() < deadline) {
        await sleep(LOCK_POLL_MS);
        store = await lockStore(join(dir, 'db'));
      }
      if (store === null) throw runningElsewhereError(cluster, `${dir} is in use`);
      held.push(store);
    }
  } catch (error) {
    await release();
    throw error;
  }
  return { release };
}

/**
 * After an unclean supervisor exit, kills orphaned nodes and checks that their stores are unlocked.
 * Rejects with `IN_USE` if a node is running in another container or on another machine.
 */
async function ensureNodesStopped(record: ClusterRecord): Promise<void> {
  if (record.supervisor === null || checkLiveness(record.supervisor) === 'alive') return;
  await killOrphanedNodes(record);
  const dirs = record.nodes.map(({ dataDir }) => dataDir);
  await (await lockStores(record.name, dirs)).release();
}

function runningElsewhereError(cluster: string, reason: string): RkvError {
  return new RkvError(
    'IN_USE',
    `cluster '${cluster}' may be running in another container or on another machine: ${reason}`,
    {
      hint:
        `rkv cluster down --name ${cluster} on that host; if the host is gone: rkv cluster ` +
        `up -d --name ${cluster}, then down`,
    },
  );
}

/**
 * Kills nodes that outlived their supervisor, which happens only if they are hung or suspended.
 * Waits for them to exit.
 */
async function killOrphanedNodes({ nodes }: ClusterRecord): Promise<void> {
  const processes = nodes.flatMap((node) => node.process ?? []);
  await signalAndWait(processes, 'SIGKILL', KILL_TIMEOUT_MS);
}

/** SIGKILL takes milliseconds unless the process is in uninterruptible sleep. */
const KILL_TIMEOUT_MS = 5000;
/** Must exceed the time that the supervisor gives its nodes to stop. */
const STOP_TIMEOUT_MS = 2 * STOP_GRACE_MS;

/** Sends SIGTERM to a supervisor and waits for it to exit. Rejects with `NOT_READY` on timeout. */
async function terminateSupervisor(target: ProcessIdentity): Promise<void> {
  if (await signalAndWait([target], 'SIGTERM', STOP_TIMEOUT_MS)) return;
  throw new RkvError(
    'NOT_READY',
    `timed out waiting for the supervisor (process ${target.pid}) to exit`,
    {
      hint: `kill -9 ${target.pid}, which also stops its nodes`,
    },
  );
}

/** Returns true if all processes exited within the timeout. */
async function signalAndWait(
  targets: readonly ProcessIdentity[],
  signal: NodeJS.Signals,
  timeoutMs: number,
): Promise<boolean> {
  for (const target of targets) sendSignal(target, signal);
  return pollUntil(systemClock, () => !targets.some(isAlive), timeoutMs, 10);
}

/** Does nothing if the process has exited. */
function sendSignal(target: ProcessIdentity, signal: NodeJS.Signals): void {
  try {
    if (isAlive(target)) process.kill(target.pid, signal);
  } catch {
    // The process exited after the liveness check.
  }
}

const FOLLOW_POLL_MS = 100;

export interface LogSource {
  readonly label: string;
  readonly path: string;
}

/**
 * Selects the log of one node, of the supervisor, or by default of all nodes. Throws `NOT_FOUND`.
 */
export function logSources(view: ClusterView, target: string | undefined): LogSource[] {
  const nodes = view.nodes.map(({ id, log }) => ({ label: `node-${id}`, path: log }));
  if (target === undefined) return nodes;
  if (target === 'supervisor') {
    return [{ label: 'supervisor', path: join(view.dir, 'supervisor.log') }];
  }
  const found = nodes.find(({ label }) => label === `node-${target.replace(/^node-/, '')}`);
  if (found !== undefined) return [found];
  throw new RkvError('NOT_FOUND', `cluster '${view.name}' has no node ${target}`);
}

/** Prints the contents of each file in turn, and with `follow` then new lines forever. */
export async function printLogs(
  sources: readonly LogSource[],
  write: (label: string, line: string) => Promise<void>,
  follow: boolean,
): Promise<void> {
  const files = sources.map((source) => ({ ...source, offset: 0, partialLine: '' }));
  for (; ; await sleep(FOLLOW_POLL_MS)) {
    for (const file of files) {
      const { size } = await stat(file.path).catch(() => ({ size: 0 }));
      // A file that has shrunk was rotated.
      const start = size < file.offset ? 0 : file.offset;
      file.offset = size;
      if (start === size) continue;
      for await (const chunk of createReadStream(file.path, {
        start,
        end: size - 1,
        encoding: 'utf8',
      })) {
        const lines = `${file.partialLine}${chunk}`.split('\n');
        file.partialLine = lines.pop() ?? '';
        for (const line of lines) await write(file.label, line);
      }
      if (!follow && file.partialLine !== '') await write(file.label, file.partialLine);
    }
    if (!follow) return;
  }
}
