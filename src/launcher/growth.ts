/** Helpers for adding and replacing the nodes of a local cluster. */
import { basename, dirname, join } from 'node:path';
import { must } from '../common/assert.js';
import { RkvError } from '../common/errors.js';
import { clusterDir } from './home.js';
import type { SupervisedNode } from './node.js';
import { keepsData } from './own-data.js';
import type { NodePlan } from './plan.js';
import {
  baseOf,
  MAX_NODES_PER_BASE,
  type NodePorts,
  portsOf,
  systemPorts,
  takenPorts,
} from './ports.js';
import type { Proxies } from './proxies.js';
import type { ClusterRecord, NodeRecord } from './record.js';
import { within } from './within.js';

/** Record fields of a node that joins an existing cluster with an empty data directory. */
const ARRIVING = { joined: true, fresh: true } as const;

export async function planNewNode(
  home: string,
  record: ClusterRecord,
  id: number,
  labels: Readonly<Record<string, string>>,
): Promise<NodeRecord> {
  const folder = clusterDir(home, record.name);
  const log = join(folder, `node-${id}.log`);
  const dataDir = join(dataFolder(record.nodes) ?? folder, `node-${id}`);
  const ports = await portsFor(record.nodes, id);
  return { id, labels, dataDir, log, ports, addresses: null, process: null, ...ARRIVING };
}

/** Returns the parent directory if all data directories are `PARENT/node-ID`, otherwise null. */
function dataFolder(nodes: readonly NodeRecord[]): string | null {
  const folders = new Set(nodes.map(({ dataDir }) => dirname(dataDir)));
  const named = nodes.every(({ id, dataDir }) => basename(dataDir) === `node-${id}`);
  const [folder] = folders;
  return folders.size === 1 && named && folder !== undefined ? folder : null;
}

/**
 * Opens proxies between a new node and the existing ones, and sends the existing nodes their
 * addresses. This must finish before the node joins, or they would dial it directly.
 */
export async function openWays(
  proxies: Proxies,
  others: readonly SupervisedNode[],
  { id, ports }: NodeRecord,
  deadline: number,
): Promise<void> {
  const tell = async ({ id: other, child }: SupervisedNode): Promise<void> => {
    const way = proxies.addressesFor(other).get(id);
    // A starting node accepts requests once ready. A stopped one gets the address on its next
    // start.
    if (child === null || way === undefined) return;
    await Promise.race([child.ready, child.exit]);
    await child.addPeers(new Map([[id, way]])).catch(() => undefined);
  };
  try {
    await proxies.add(id, must(ports, 'ports of a new node').peer);
    const told = Promise.all(others.map(tell));
    await within(told, deadline, () => 'timed out waiting for a node; check whether it is paused');
  } catch (error) {
    proxies.remove(id);
    throw error;
  }
}

/**
 * Uses base + 10 * id if the other nodes share a base and the ports are free, else ephemeral ports.
 */
async function portsFor(nodes: readonly NodeRecord[], id: number): Promise<NodePorts> {
  const bases = new Set(nodes.map((node) => node.ports && baseOf(node.id, node.ports)));
  const [base] = bases;
  if (bases.size === 1 && base !== undefined && base !== null && id <= MAX_NODES_PER_BASE) {
    const counted = portsOf(base, id);
    if ((await takenPorts(Object.values(counted) as number[])).length === 0) return counted;
  }
  const [given] = await systemPorts(1);
  return given as NodePorts;
}

/** Resets the record of a replaced node, which rejoins like a new one. */
export const renewed = (nodes: readonly NodeRecord[], id: number): readonly NodeRecord[] =>
  nodes.map((entry) =>
    entry.id === id ? { ...entry, addresses: null, process: null, ...ARRIVING } : entry,
  );

/**
 * For a single node the hint is `node replace`, because down and up would discard the data that the
 * other nodes still hold.
 */
export const stateless = (name: string, id: number | null): RkvError =>
  new RkvError(
    'CONFLICT',
    'cannot restart a node that uses the memory engine: it would lose its state',
    {
      hint:
        id === null
          ? `rkv cluster down --name ${name}, then up --name ${name}`
          : `rkv node replace ${id} --cluster ${name}`,
    },
  );

/** Updates a node's record from its current state. Clears `fresh` once the node has been up. */
export function entryNow({ fresh, ...entry }: NodeRecord, node: SupervisedNode): NodeRecord {
  const process = node.child?.mark ?? null;
  if (node.state.kind === 'up') return { ...entry, addresses: node.state.addresses, process };
  return { ...entry, process, ...(fresh === true ? { fresh } : {}) };
}

/**
 * Returns the `--bootstrap` or `--join` flag for a node, or null for a single node that already has
 * data.
 *
 * All bootstrap nodes get the same list. After the first start, the list only helps a node with
 * damaged cluster metadata to find its peers. It then includes every node, so that no node can form
 * a quorum alone.
 */
export function entryOf(
  record: ClusterRecord,
  node: Pick<NodePlan, 'id' | 'joined'>,
  dialPeers: ReadonlyMap<number, string> | null,
): string | null {
  const doorOf = ({ ports }: NodeRecord): string => `127.0.0.1:${ports?.peer}`;
  const { nodes } = record;
  const others = nodes.filter(({ id }) => id !== node.id);
  if (others.length === 0 && (node.joined === true || keepsData(record))) return null;
  if (node.joined === true) {
    const ways = others.map((other) => dialPeers?.get(other.id) ?? doorOf(other));
    return `--join=${ways.join(',')}`;
  }
  const listed = keepsData(record) ? nodes : nodes.filter(({ joined }) => joined !== true);
  return `--bootstrap=${listed.map((one) => `${one.id}=${doorOf(one)}`).join(',')}`;
}
