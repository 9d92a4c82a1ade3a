/** Builds the output of `cluster status` from a live supervisor or from the cluster record. */

import type { Addresses } from '../api/status.js';
import { UPSTASH_PATH, upstashToken } from '../api/upstash.js';
import { isAlive, type ProcessIdentity } from '../common/platform.js';
import { defaultOptions } from '../config/options.js';
import { clusterDir } from './home.js';
import { byListener } from './ports.js';
import { type ClusterRecord, isSupervised, type NodeRecord } from './record.js';
import { type ClientFiles, clientFiles, nodeOptions } from './security.js';
import type { NodeState, SupervisedNode } from './supervised-node.js';

type NodeView = ReturnType<typeof nodeView>;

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
    nodes: record.nodes.map((entry) => nodeView(entry, nodes)),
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

/** A node that is not supervised is shown as down. */
function nodeView(entry: NodeRecord, supervised: readonly SupervisedNode[]) {
  const node = supervised.find(({ id }) => id === entry.id);
  const state: NodeState = node?.state ?? { kind: 'down' };
  return {
    id: entry.id,
    pid: node?.child?.identity.pid ?? null,
    state: state.kind,
    restarts: node?.restarts ?? 0,
    lastExit: node?.lastExit ?? null,
    addresses: state.kind === 'up' ? state.addresses : recordedAddresses(entry),
    log: entry.log,
    ...(state.kind === 'failed' ? { reason: state.error.message } : {}),
  };
}

/** Returns the last reported addresses, or derives them from the assigned ports. */
function recordedAddresses(entry: NodeRecord): Addresses {
  if (entry.addresses !== null) return entry.addresses;
  return byListener((name) => (entry.ports?.[name] ? `127.0.0.1:${entry.ports[name]}` : null));
}

/** Returns the environment variables that point the CLI and Redis Cluster clients at this cluster. */
export function clusterEnvironment(view: ClusterView): Record<string, string> {
  const endpoints = view.nodes.flatMap(({ addresses }) => addresses.grpc ?? []);
  const seeds = view.nodes.flatMap(({ addresses }) => addresses.redisCluster ?? []);
  return {
    RKV_CLUSTER: view.name,
    RKV_ENDPOINTS: endpoints.join(','),
    ...(seeds.length > 0 && { REDIS_CLUSTER_NODES: seeds.join(',') }),
  };
}

/**
 * The variables that Upstash's clients read, or none without an HTTP port.
 *
 * @param password - The admin's password, if the cluster has users.
 */
export function upstashEnvironment(view: ClusterView, password?: string): Record<string, string> {
  const [http] = view.nodes.flatMap(({ addresses }) => addresses.http ?? []);
  if (http === undefined) return {};
  return {
    UPSTASH_REDIS_REST_URL: `${view.caFile ? 'https' : 'http'}://${http}${UPSTASH_PATH}`,
    UPSTASH_REDIS_REST_TOKEN: password
      ? upstashToken('admin', password)
      : upstashToken('default', ''),
  };
}
