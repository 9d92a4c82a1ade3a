/** What a local cluster's next node will be: beside the others, on ports counted like theirs. */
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

/** It is let in by the others, and has no data before. */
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

/** Where all data directories lie, if they lie together. */
function dataFolder(nodes: readonly NodeRecord[]): string | null {
  const folders = new Set(nodes.map(({ dataDir }) => dirname(dataDir)));
  const named = nodes.every(({ id, dataDir }) => basename(dataDir) === `node-${id}`);
  const [folder] = folders;
  return folders.size === 1 && named && folder !== undefined ? folder : null;
}

/**
 * Ways between a node that is about to join and the others, which know of them when this resolves:
 * nobody may hear of the new one before, and dial it past its proxies.
 */
export async function openWays(
  proxies: Proxies,
  others: readonly SupervisedNode[],
  { id, ports }: NodeRecord,
  deadline: number,
): Promise<void> {
  const tell = async ({ id: other, child }: SupervisedNode): Promise<void> => {
    const way = proxies.addressesFor(other).get(id);
    // One that has just started listens when it is ready; one that ends is told when it starts.
    if (child === null || way === undefined) return;
    await Promise.race([child.ready, child.exit]);
    await child.addPeers(new Map([[id, way]])).catch(() => undefined);
  };
  try {
    await proxies.add(id, must(ports, 'ports of a new node').peer);
    const told = Promise.all(others.map(tell));
    await within(told, deadline, () => 'a node does not answer: is it paused?');
  } catch (error) {
    proxies.remove(id);
    throw error;
  }
}

/** Base + 10 · id where the others count so and these are free; else what the system gives. */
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

/** A node that has lost its disk joins like one that came later. */
export const renewed = (nodes: readonly NodeRecord[], id: number): readonly NodeRecord[] =>
  nodes.map((entry) =>
    entry.id === id ? { ...entry, addresses: null, process: null, ...ARRIVING } : entry,
  );

/**
 * Why a node of the memory engine is not restarted. Of one node the others have all data; down and
 * up would give them up.
 */
export const stateless = (name: string, id: number | null): RkvError =>
  new RkvError(
    'CONFLICT',
    'a node of the memory engine has no state to come back with: it would have to join anew',
    {
      hint:
        id === null
          ? `rkv cluster down --name ${name}, then up --name ${name}`
          : `rkv node replace ${id} --cluster ${name}`,
    },
  );

/** What is recorded of a node as it is now. Once it was up it has data to lose. */
export function entryNow({ fresh, ...entry }: NodeRecord, node: SupervisedNode): NodeRecord {
  const process = node.child?.mark ?? null;
  if (node.state.kind === 'up') return { ...entry, addresses: node.state.addresses, process };
  return { ...entry, process, ...(fresh === true ? { fresh } : {}) };
}

/**
 * The flag by which the process of a recorded node comes to its cluster: all founders are told the
 * same list. Once there are data it founds nothing more, and is where a node finds the others whose
 * copy of the catalogue is damaged: so it has all of them, and makes nobody a majority by itself.
 * None for a node that is alone with its data: its directory says who it is.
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
