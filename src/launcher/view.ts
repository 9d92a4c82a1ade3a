/** Builds the output of `cluster status` from a live supervisor or from the cluster record. */
import { isAlive, type ProcessIdentity } from '../common/lockfile.js';
import type { Addresses } from '../common/status.js';
import { defaultOptions } from '../config/options.js';
import { clusterDir } from './home.js';
import { type ClusterRecord, isSupervised, type NodeRecord } from './record.js';
import { type ClientFiles, clientFiles, nodeOptions } from './security.js';
import type { LastExit, SupervisedNode } from './supervised-node.js';

export interface NodeView {
  readonly id: number;
  readonly pid: number | null;
  readonly state: 'up' | 'starting' | 'stopping' | 'restarting' | 'down' | 'failed';
  readonly restarts: number;
  readonly lastExit: LastExit | null;
  readonly addresses: Addresses;
  readonly log: string;
  /** The error message, if the node has failed. */
  readonly reason?: string;
}

export interface ClusterView extends ClientFiles {
  readonly name: string;
  readonly dir: string;
  readonly state: 'running' | 'starting' | 'stopped' | 'failed';
  readonly supervisor: { readonly pid: number } | null;
  /** Set if the cluster was started with `--proxied`. */
  readonly proxied?: boolean;
  /** The master name for Redis Sentinel clients. Absent if the cluster's record is unreadable. */
  readonly sentinelMasterName?: string;
  readonly nodes: readonly NodeView[];
}

export function buildClusterView(
  home: string,
  record: ClusterRecord,
  nodes: readonly SupervisedNode[],
): ClusterView {
  const allFailed = nodes.length > 0 && nodes.every((node) => node.state.kind === 'failed');
  return {
    name: record.name,
    dir: clusterDir(home, record.name),
    state: record.state === 'running' && allFailed ? 'failed' : record.state,
    supervisor: record.supervisor === null ? null : { pid: record.supervisor.pid },
    ...(record.proxied === true ? { proxied: true } : {}),
    ...clientFiles(home, record),
    sentinelMasterName: defaultOptions(nodeOptions(home, record)).sentinelMasterName,
    nodes: record.nodes.map((entry) => {
      const node = nodes.find(({ id }) => id === entry.id);
      return node === undefined ? stoppedNode(entry) : liveNode(entry, node);
    }),
  };
}

/** Builds the view from the record alone, for a stopped or unresponsive supervisor. */
export function recordedView(home: string, record: ClusterRecord): ClusterView {
  const view = buildClusterView(home, record, []);
  if (isSupervised(record)) {
    const nodes = view.nodes.map((node, index) => runningNode(node, record.nodes[index]?.process));
    return { ...view, nodes };
  }
  // A killed supervisor leaves a stale state in the record.
  const state = record.state === 'failed' ? 'failed' : 'stopped';
  return { ...view, state, supervisor: null };
}

const runningNode = (node: NodeView, identity: ProcessIdentity | null | undefined): NodeView =>
  identity && isAlive(identity) ? { ...node, state: 'up', pid: identity.pid } : node;

function liveNode(entry: NodeRecord, node: SupervisedNode): NodeView {
  return {
    id: entry.id,
    pid: node.pid,
    state: node.state.kind,
    restarts: node.restarts,
    lastExit: node.lastExit,
    addresses: node.state.kind === 'up' ? node.state.addresses : recordedAddresses(entry),
    log: entry.log,
    ...(node.state.kind === 'failed' ? { reason: node.state.error.message } : {}),
  };
}

function stoppedNode(entry: NodeRecord): NodeView {
  return {
    id: entry.id,
    pid: null,
    state: 'down',
    restarts: 0,
    lastExit: null,
    addresses: recordedAddresses(entry),
    log: entry.log,
  };
}

/** Returns the last reported addresses, or derives them from the assigned ports. */
function recordedAddresses(entry: NodeRecord): Addresses {
  if (entry.addresses !== null) return entry.addresses;
  const loopback = (port: number | undefined): string | null =>
    port === undefined ? null : `127.0.0.1:${port}`;
  return {
    grpc: loopback(entry.ports?.grpc),
    redis: loopback(entry.ports?.redis),
    http: loopback(entry.ports?.http),
    peer: loopback(entry.ports?.peer),
    redisCluster: loopback(entry.ports?.redisCluster),
  };
}
