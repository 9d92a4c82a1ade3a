/** Reads and validates a cluster file, such as configs/cluster.yaml. */

import { RkvError } from '../common/errors.js';
import type { OptionsBuilder } from '../config/load.js';
import { labelsFromYaml } from '../config/membership.js';
import { resolveFromFile } from '../config/paths.js';
import { OPTION_NAMES, type OptionName } from '../config/specs.js';
import {
  isList,
  isMap,
  readYaml,
  rejectUnknownKeys,
  type YamlMap,
  type YamlNode,
} from '../config/yaml.js';
import { consecutivePorts, listenerPorts, type NodePorts, PORT_NAMES } from './ports.js';

/** Null derives the ports from the cluster's base port; 'auto' uses ephemeral ports. */
export type PortsSpec = NodePorts | 'auto' | null;

export interface NodeSpec {
  readonly id: number;
  readonly labels: Readonly<Record<string, string>>;
  readonly ports: PortsSpec;
  readonly dataDir: string | null;
}

export const MAX_NODES = 99;
/** The launcher sets the other options for each node. */
export const SHARED_OPTIONS = OPTION_NAMES.filter(
  (name) => !/^(listen|advertise|(nodeId|clusterName|clusterId|dataDir)$)/.test(name),
);
const TOP_LEVEL_OPTIONS = ['shards', 'replicas', 'engine'] as const;
const FILE_KEYS = [
  'name',
  'nodes',
  ...TOP_LEVEL_OPTIONS,
  'basePort',
  'ports',
  'dataDir',
  'options',
];
const NODE_KEYS = ['id', 'labels', 'ports', 'dataDir'];

/** The settings of a cluster file other than node options. */
export type ClusterFile = Awaited<ReturnType<typeof readClusterFile>>;

const invalidAt = (path: string, { line }: YamlNode, problem: string): RkvError =>
  new RkvError('USAGE', `${path}:${line}: ${problem}`);

/**
 * Applies the file's options to `builder` and returns its other settings. Rejects with a `USAGE`
 * error that gives the file and line.
 */
export async function readClusterFile(path: string, builder: OptionsBuilder) {
  const map = await readYaml(path);
  rejectUnknownKeys(map, FILE_KEYS, path);
  for (const name of TOP_LEVEL_OPTIONS) {
    const node = map.get(name);
    if (node !== undefined) builder.setFromFile(name, node, path);
  }
  const options = map.get('options');
  if (options !== undefined && options.value !== null) applyOptions(options, path, builder);
  const ports = map.get('ports');
  if (ports !== undefined && ports.value !== 'auto') {
    throw invalidAt(path, ports, "top-level ports must be 'auto'");
  }
  return {
    name: getString(map, 'name', path),
    /** The name as rkv 1.0 reads it, for which `007` is 7. */
    formerName: map.get('name')?.value?.toString(),
    nodes: parseNodes(map.get('nodes'), path),
    basePort: getNumber(map, 'basePort', path),
    hasAutoPorts: ports !== undefined,
    dataDir: getDataDir(map, path),
  };
}

function applyOptions(options: YamlNode, path: string, builder: OptionsBuilder): void {
  if (!isMap(options.value)) {
    throw invalidAt(path, options, "expected 'name: value' lines");
  }
  rejectUnknownKeys(options.value, OPTION_NAMES, path);
  for (const [name, node] of options.value as ReadonlyMap<OptionName, YamlNode>) {
    if (!SHARED_OPTIONS.includes(name)) {
      throw invalidAt(path, node, `${name} is set by rkv for each node; remove it from options`);
    }
    builder.setFromFile(name, node, path);
  }
}

function parseNodes(node: YamlNode | undefined, path: string): number | NodeSpec[] | undefined {
  if (node === undefined) return undefined;
  const count = toInteger(node);
  if (count !== null) return count;
  if (!isList(node.value) || node.value.length === 0 || node.value.length > MAX_NODES) {
    throw invalidAt(path, node, 'nodes must be a number or a list of nodes');
  }
  const seen = new Set<number>();
  const usedPorts = new Set<number>();
  return node.value.map((entry) => {
    if (!isMap(entry.value)) throw invalidAt(path, entry, 'expected {id: 1, …}');
    rejectUnknownKeys(entry.value, NODE_KEYS, path);
    const id = getNumber(entry.value, 'id', path) ?? seen.size + 1;
    if (!Number.isSafeInteger(id) || id < 1 || id > 65_535 || seen.has(id)) {
      throw invalidAt(path, entry, `node IDs must be unique integers from 1 to 65535, got ${id}`);
    }
    seen.add(id);
    const labels = entry.value.get('labels');
    const ports = entry.value.get('ports');
    const nodePorts = parsePorts(ports, path);
    if (nodePorts !== null && nodePorts !== 'auto') {
      for (const port of listenerPorts(nodePorts)) {
        if (!usedPorts.has(port)) usedPorts.add(port);
        else throw new RkvError('USAGE', `${path}:${ports?.line}: port ${port} is listed twice`);
      }
    }
    return {
      id,
      labels: labels === undefined ? {} : labelsFromYaml(labels, path),
      ports: nodePorts,
      dataDir: getDataDir(entry.value, path) ?? null,
    };
  });
}

/** Accepts 'auto', the first of six consecutive ports, or a map from listener name to port. */
function parsePorts(node: YamlNode | undefined, path: string): PortsSpec {
  if (node === undefined || node.value === null) return null;
  if (node.value === 'auto') return 'auto';
  const first = toPort(node);
  if (first !== null) return consecutivePorts(first);
  if (!isMap(node.value)) {
    throw invalidAt(
      path,
      node,
      "ports must be 'auto', a number or a map like {grpc: 7410, peer: 7413}",
    );
  }
  rejectUnknownKeys(node.value, PORT_NAMES, path);
  const grpc = toPort(node.value.get('grpc'));
  if (grpc === null) throw invalidAt(path, node, 'ports.grpc must be set to a port number');
  const ports: Record<string, number> = { ...consecutivePorts(grpc) };
  for (const [listener, entry] of node.value) {
    const port = toPort(entry);
    if (port === null) throw invalidAt(path, entry, 'invalid port number');
    ports[listener] = port;
  }
  return ports as unknown as NodePorts;
}

/** Accepts quoted digits too, which templates produce. */
function toInteger({ value, text }: YamlNode): number | null {
  return typeof value === 'bigint' || /^\d+(\.0)?$/.test(text) ? Number(value) : null;
}

function toPort(node: YamlNode | undefined): number | null {
  const port = node === undefined ? null : toInteger(node);
  return port !== null && port >= 1 && port <= 65_530 ? port : null;
}

function getString(map: YamlMap, key: string, path: string): string | undefined {
  const node = map.get(key);
  // An explicit `null` selects the default. A missing value is a mistake.
  if (node === undefined || (node.value === null && node.text !== '')) return undefined;
  if (node.text.trim() !== '') return node.text;
  throw invalidAt(path, node, `${key} must be a non-empty string`);
}

function getDataDir(map: YamlMap, path: string): string | undefined {
  const dir = getString(map, 'dataDir', path);
  return dir && resolveFromFile(dir, path, `${path}:${map.get('dataDir')?.line}`);
}

function getNumber(map: YamlMap, key: string, path: string): number | undefined {
  const node = map.get(key);
  if (node === undefined || node.value === null) return undefined;
  const value = toInteger(node);
  if (value !== null) return value;
  throw invalidAt(path, node, `${key} must be a whole number`);
}
