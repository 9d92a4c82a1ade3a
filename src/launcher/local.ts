/**
 * What the other `cluster` commands do: look up the record, then ask the supervisor or act on what
 * is left.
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

/** The name a command means: --name, else RKV_CLUSTER, else `default`. */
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

/** What `askControl` says when no answer comes. */
const SILENT: readonly ErrorCode[] = ['NO_CLUSTER', 'NOT_READY'];
/** A supervisor that is paused must not keep the others of a list from being shown. */
const STATUS_MS = 5000;

/**
 * Of a stopped cluster too, and by its record when its supervisor cannot be asked. Rejects with
 * NO_CLUSTER when none of this name is recorded.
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

/** Null for a supervisor that is gone, paused, or without its socket; other errors go on. */
function unlessSilent(thrown: unknown): null {
  if (thrown instanceof RkvError && SILENT.includes(thrown.code)) return null;
  throw thrown;
}

/** All that are recorded; of one whose record cannot be understood little more than its name. */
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

/** One node more; resolves when every shard serves through it. */
export function addNode(
  cluster: ClusterName,
  labels: Readonly<Record<string, string>>,
  timeoutMs: number,
): Promise<ClusterView> {
  return ask(cluster, { op: 'add', labels, timeoutMs });
}

/** Ends the process of a node that the cluster has removed, and deletes its directory. */
export function forgetNode(cluster: ClusterName, node: number): Promise<ClusterView> {
  return ask(cluster, { op: 'forget', node });
}

/**
 * After a node has left its cluster: if that one runs here, the node's process goes too. False: it
 * is not run from here.
 */
export async function forgetRemoved(clusterId: string, node: number): Promise<boolean> {
  const cluster = whoRuns(clusterId, node);
  if (cluster !== null) await forgetNode(cluster, node);
  return cluster !== null;
}

/**
 * A node whose disk is lost starts with an empty directory, once for the job that replaces it;
 * false: it is not run from here.
 */
export async function renewLost(clusterId: string, node: number, job: number): Promise<boolean> {
  const cluster = whoRuns(clusterId, node);
  if (cluster !== null) await ask(cluster, { op: 'renew', node, job });
  return cluster !== null;
}

/** What a recovery has made of the directories that were left. */
export interface Recovered {
  readonly cluster: { readonly id: string };
  readonly survivors: readonly { readonly node: number; readonly dir: string }[];
  readonly lost: readonly { readonly node: number }[];
}

/**
 * Nodes that a recovered cluster has lost are started no more; their directories stay. Only the
 * record of these very directories changes: a copy may have been recovered, to try it out.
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
 * The local cluster that runs this node, whatever its name is: who gave endpoints has not said it.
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

/** Throws USAGE for a signal that this system does not have. */
export function mustSignal(text: string): NodeJS.Signals {
  const upper = text.toUpperCase();
  const name = upper.startsWith('SIG') ? upper : `SIG${upper}`;
  if (Object.hasOwn(constants.signals, name)) return name as NodeJS.Signals;
  throw new RkvError('USAGE', `there is no signal '${text}'`, { hint: '--signal TERM' });
}

export function killNode(
  cluster: ClusterName,
  node: number,
  signal: NodeJS.Signals,
  respawn: boolean,
): Promise<ClusterView> {
  return ask(cluster, { op: 'kill', node, signal, respawn });
}

/** Resolves when the fault is over. Rejects with USAGE when the cluster cannot have it. */
export async function injectFault(cluster: ClusterName, fault: Fault): Promise<FaultOutcome> {
  return (await askControl(mustRun(cluster), { op: 'fault', fault })) as FaultOutcome;
}

/** Ends all faults of a cluster, whoever asked for them. */
export function healFaults(cluster: ClusterName): Promise<ClusterView> {
  return ask(cluster, { op: 'heal' });
}

/**
 * Stops a cluster, and with `wipe` removes all of it. One that is stopped already is fine; one that
 * nobody has heard of is NO_CLUSTER.
 */
export async function down(cluster: ClusterName, wipe: boolean): Promise<ClusterView> {
  const { home, name } = cluster;
  const isDamaged = wipe && isRecorded(home, name) && readIfWhole(home, name) === null;
  const view = isDamaged ? await stopUnknown(cluster) : await stop(cluster);
  const isWiped = !wipe || (await wipeCluster(home, name));
  if (isWiped || !isRecorded(home, name)) return view;
  throw new RkvError('IN_USE', `cluster '${name}' was started again: nothing is removed`);
}

/** Whose record cannot be read: its supervisor is known by the lock alone. */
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
    // in memory there is no store that would tell
    if (record.options.engine === 'memory') mustBeSeen(cluster.name, record.supervisor);
    await mustBeLeft(record);
    await endOrphans(record);
  }
  return recordedView(cluster.home, mustRecord(cluster));
}

/** By a signal when its socket is gone, as after a temporary folder was cleaned up. */
async function stopSupervisor(record: ClusterRecord): Promise<void> {
  if (record.supervisor !== null) resume(record.supervisor);
  const isAsked =
    record.control !== null &&
    (await askControl(record, { op: 'stop' }, { untilGone: true }).catch(unlessSilent)) !== null;
  if (!isAsked && record.supervisor !== null) await endSupervisor(record.supervisor);
}

/** The recorded clusters that nobody runs. */
export const leftClusters = (home: string): string[] =>
  readRecords(home).flatMap((record) => (isSupervised(record) ? [] : [record.name]));

export interface Pruned {
  readonly removed: readonly string[];
  /** Why one of them had to stay; the others are removed all the same. */
  readonly refusal: unknown;
}

/** Removes these clusters, but those that somebody runs by now. */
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

/** What a shell needs to find this cluster. */
export function environmentOf(view: ClusterView): Record<string, string> {
  const endpoints = view.nodes.flatMap(({ addresses }) => addresses.grpc ?? []);
  return { RKV_CLUSTER: view.name, RKV_ENDPOINTS: endpoints.join(',') };
}
