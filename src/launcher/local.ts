/**
 * Operations on an existing local cluster. Each reads the cluster record, then calls the supervisor
 * or, if none is running, works on the files directly.
 */
import { constants } from 'node:os';
import { type ErrorCode, RkvError } from '../common/errors.js';
import { lockHolder } from '../common/lockfile.js';
import { askControl, type ControlRequest } from './control.js';
import type { Fault, FaultOutcome } from './fault-types.js';
import { clusterDir, clusterLock, clusterNames, mustBeClusterName, rkvHome } from './home.js';
import { mustBeSeen } from './lock.js';
import { borrowedDirs, isSameFolder } from './places.js';
import { endSupervisor, resume } from './processes.js';
import {
  type ClusterRecord,
  isRecorded,
  isSupervised,
  noCluster,
  readIfWhole,
  readRecord,
  readRecords,
  writeRecord,
} from './record.js';
import { endOrphans, wipeCluster } from './remains.js';
import { mustBeLeft } from './stores.js';
import { type ClusterView, recordedView } from './view.js';

/** Identifies a local cluster by its state directory (RKV_HOME) and name. */
export interface ClusterName {
  readonly home: string;
  readonly name: string;
}

function mustRecord({ home, name }: ClusterName): ClusterRecord {
  const record = readRecord(home, mustBeClusterName(name));
  if (record === null) throw noCluster(name);
  return record;
}

/** The record of a running cluster. Throws NO_CLUSTER. */
function mustRun(cluster: ClusterName): ClusterRecord {
  const record = mustRecord(cluster);
  if (!isSupervised(record) || record.control === null) throw noCluster(cluster.name);
  return record;
}

const ask = async (cluster: ClusterName, request: ControlRequest): Promise<ClusterView> =>
  (await askControl(mustRun(cluster), request)) as ClusterView;

/** The errors of `sendControlRequest` when the supervisor does not respond. */
const SILENT: readonly ErrorCode[] = ['NO_CLUSTER', 'NOT_READY'];
/** Short, so that one suspended supervisor does not block `cluster list`. */
const STATUS_MS = 5000;

/**
 * Returns a cluster's status from its supervisor, falling back to the record. Rejects with
 * `NO_CLUSTER` if the cluster does not exist.
 */
export async function statusOf(cluster: ClusterName): Promise<ClusterView> {
  const record = mustRecord(cluster);
  if (record.control !== null && isSupervised(record)) {
    const asked = askControl(record, { op: 'status' }, { timeoutMs: STATUS_MS });
    const view = await asked.catch(unlessSilent);
    if (view !== null) return view as ClusterView;
  }
  return recordedView(cluster.home, mustRecord(cluster));
}

/**
 * A `catch` handler that returns null if the supervisor did not respond, and rethrows otherwise.
 */
function unlessSilent(thrown: unknown): null {
  if (thrown instanceof RkvError && SILENT.includes(thrown.code)) return null;
  throw thrown;
}

/** Lists all local clusters. One with an unreadable record appears as failed, with no nodes. */
export async function listAll(home: string): Promise<ClusterView[]> {
  const views = clusterNames(home).map(async (name): Promise<ClusterView[]> => {
    try {
      return [await statusOf({ home, name })];
    } catch (thrown) {
      if (thrown instanceof RkvError && thrown.code === 'NO_CLUSTER') return [];
      return [unknownView(home, name)];
    }
  });
  return (await Promise.all(views)).flat();
}

const unknownView = (home: string, name: string): ClusterView => ({
  name,
  dir: clusterDir(home, name),
  state: 'failed',
  supervisor: null,
  nodes: [],
});

export function waitFor(cluster: ClusterName, timeoutMs: number): Promise<ClusterView> {
  return ask(cluster, { op: 'wait', timeoutMs });
}

export function restart(
  cluster: ClusterName,
  node: number | null,
  timeoutMs: number,
): Promise<ClusterView> {
  return ask(cluster, { op: 'restart', node, timeoutMs });
}

/** Adds a node and waits until it can serve requests for every shard. */
export function addNode(
  cluster: ClusterName,
  labels: Readonly<Record<string, string>>,
  timeoutMs: number,
): Promise<ClusterView> {
  return ask(cluster, { op: 'add', labels, timeoutMs });
}

/** Stops a node that was removed from the cluster and deletes its data directory. */
export function forgetNode(cluster: ClusterName, node: number): Promise<ClusterView> {
  return ask(cluster, { op: 'forget', node });
}

/** Calls `forgetNode` if a local cluster runs the node. Returns false if none does. */
export async function forgetRemoved(clusterId: string, node: number): Promise<boolean> {
  const cluster = whoRuns(clusterId, node);
  if (cluster !== null) await forgetNode(cluster, node);
  return cluster !== null;
}

/**
 * Restarts a node with an empty data directory, at most once per replace job. Returns false if no
 * local cluster runs the node.
 */
export async function renewLost(clusterId: string, node: number, job: number): Promise<boolean> {
  const cluster = whoRuns(clusterId, node);
  if (cluster !== null) await ask(cluster, { op: 'replace', node, job });
  return cluster !== null;
}

/** The part of an applied recovery plan that the launcher needs. */
export interface Recovered {
  readonly cluster: { readonly id: string };
  readonly survivors: readonly { readonly node: number; readonly dir: string }[];
  readonly lost: readonly { readonly node: number }[];
}

/**
 * Removes lost nodes from the cluster record after a recovery, keeping their directories. Records
 * are matched by data directory, because the user may have rehearsed the recovery on a copy.
 */
export async function forgetLost(recovered: Recovered, home = rkvHome()): Promise<void> {
  for (const record of readRecords(home)) {
    if (isSupervised(record) || !isOf(record, recovered)) continue;
    const nodes = record.nodes.filter(({ id }) => !recovered.lost.some(({ node }) => node === id));
    await writeRecord(home, { ...record, nodes });
  }
}

function isOf(record: ClusterRecord, { cluster, survivors }: Recovered): boolean {
  if (record.clusterId !== cluster.id || borrowedDirs(record).length > 0) return false;
  return survivors.every(({ node, dir }) =>
    record.nodes.some(({ id, dataDir }) => id === node && isSameFolder(dataDir, dir)),
  );
}

/**
 * Finds the local cluster that runs a node. Matches by cluster ID, since --endpoints gives no name.
 */
function whoRuns(clusterId: string, node: number): ClusterName | null {
  const home = rkvHome();
  const found = readRecords(home).find(
    (record) =>
      record.clusterId === clusterId &&
      isSupervised(record) &&
      record.nodes.some(({ id }) => id === node),
  );
  return found === undefined ? null : { home, name: found.name };
}

/** Parses a signal name such as 'term' or 'SIGTERM'. Throws `USAGE` if it is unknown. */
export function mustSignal(text: string): NodeJS.Signals {
  const upper = text.toUpperCase();
  const name = upper.startsWith('SIG') ? upper : `SIG${upper}`;
  if (Object.hasOwn(constants.signals, name)) return name as NodeJS.Signals;
  throw new RkvError('USAGE', `unknown signal '${text}'`, { hint: '--signal TERM' });
}

export function killNode(
  cluster: ClusterName,
  node: number,
  signal: NodeJS.Signals,
  respawn: boolean,
): Promise<ClusterView> {
  return ask(cluster, { op: 'kill', node, signal, respawn });
}

/** Resolves when the fault ends. Rejects with `USAGE` if the cluster does not support it. */
export async function injectFault(cluster: ClusterName, fault: Fault): Promise<FaultOutcome> {
  return (await askControl(mustRun(cluster), { op: 'fault', fault })) as FaultOutcome;
}

/** Ends all active faults, including those requested by other clients. */
export function healFaults(cluster: ClusterName): Promise<ClusterView> {
  return ask(cluster, { op: 'heal' });
}

/**
 * Stops a cluster if it is running, and deletes it if `wipe` is set. Rejects with `NO_CLUSTER` if
 * it does not exist.
 */
export async function down(cluster: ClusterName, wipe: boolean): Promise<ClusterView> {
  const { home, name } = cluster;
  const isDamaged = wipe && isRecorded(home, name) && readIfWhole(home, name) === null;
  const view = isDamaged ? await stopUnknown(cluster) : await stop(cluster);
  const isWiped = !wipe || (await wipeCluster(home, name));
  if (isWiped || !isRecorded(home, name)) return view;
  throw new RkvError(
    'IN_USE',
    `cluster '${name}' was restarted by another command, so it was not deleted`,
  );
}

/** Stops a cluster whose record is unreadable, finding its supervisor through the lock file. */
async function stopUnknown({ home, name }: ClusterName): Promise<ClusterView> {
  const supervisor = await lockHolder(clusterLock(home, name));
  if (supervisor !== null) await endSupervisor(supervisor);
  return unknownView(home, name);
}

async function stop(cluster: ClusterName): Promise<ClusterView> {
  const record = mustRecord(cluster);
  if (isSupervised(record)) {
    await stopSupervisor(record);
  } else {
    // The memory engine has no store locks that would reveal nodes running elsewhere.
    if (record.options.engine === 'memory') mustBeSeen(cluster.name, record.supervisor);
    await mustBeLeft(record);
    await endOrphans(record);
  }
  return recordedView(cluster.home, mustRecord(cluster));
}

/** Falls back to SIGTERM if the control socket is gone, for example after a /tmp cleanup. */
async function stopSupervisor(record: ClusterRecord): Promise<void> {
  if (record.supervisor !== null) resume(record.supervisor);
  const isAsked =
    record.control !== null &&
    (await askControl(record, { op: 'stop' }, { untilGone: true }).catch(unlessSilent)) !== null;
  if (!isAsked && record.supervisor !== null) await endSupervisor(record.supervisor);
}

/** Returns the names of the local clusters without a running supervisor. */
export const leftClusters = (home: string): string[] =>
  readRecords(home).flatMap((record) => (isSupervised(record) ? [] : [record.name]));

export interface Pruned {
  readonly removed: readonly string[];
  /** The first failure, or null. A failure does not stop the other clusters from being deleted. */
  readonly refusal: unknown;
}

/** Deletes the named clusters, skipping any that have been started in the meantime. */
export async function prune(home: string, names: readonly string[]): Promise<Pruned> {
  const removed: string[] = [];
  let refusal: unknown = null;
  for (const name of names) {
    try {
      if (await wipeCluster(home, name)) removed.push(name);
    } catch (error) {
      refusal ??= error;
    }
  }
  return { removed, refusal };
}

/** Returns the environment variables that point the CLI at this cluster. */
export function environmentOf(view: ClusterView): Record<string, string> {
  const endpoints = view.nodes.flatMap(({ addresses }) => addresses.grpc ?? []);
  return { RKV_CLUSTER: view.name, RKV_ENDPOINTS: endpoints.join(',') };
}
