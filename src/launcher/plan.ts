/**
 * Plans `cluster up`. The spec is the desired configuration: flags override the environment, which
 * overrides the cluster file (see configs/cluster.yaml). The plan combines it with the cluster record.
 * An existing cluster keeps its nodes, ports, ID and immutable options; labels and other options can
 * change on each start.
 */

import { randomUUID } from 'node:crypto';
import { join, resolve } from 'node:path';
import { RkvError } from '../api/errors.js';
import { must } from '../common/assert.js';
import { OptionsBuilder, withAbsolutePaths } from '../config/load.js';
import { labelsFromYaml } from '../config/membership.js';
import { defaultOptions, type Options } from '../config/options.js';
import { OPTION_NAMES, OPTION_SPECS, type OptionName, optionSpec } from '../config/specs.js';
import {
  isList,
  isMap,
  readYaml,
  rejectUnknownKeys,
  type YamlMap,
  type YamlNode,
} from '../config/yaml.js';
import { clusterDir, DEFAULT_CLUSTER, type Environment, validateClusterName } from './home.js';
import {
  consecutivePorts,
  DEFAULT_BASE,
  ephemeralPorts,
  inferBasePort,
  listenerPorts,
  MAX_NODES_PER_BASE,
  type NodePorts,
  PORT_NAMES,
  portsForNode,
  portsInUse,
  unreservedBases,
} from './ports.js';
import type { ReadyFiles } from './ready-files.js';
import {
  type ClusterRecord,
  isSupervised,
  type NodeRecord,
  RECORD_FORMAT,
  readRecords,
} from './record.js';

/** Null derives the ports from the cluster's base port; 'auto' uses ephemeral ports. */
type PortsSpec = NodePorts | 'auto' | null;

export interface NodeSpec {
  readonly id: number;
  readonly labels: Readonly<Record<string, string>>;
  readonly ports: PortsSpec;
  readonly dataDir: string | null;
}

const MAX_NODES = 99;
/** The launcher sets the other options for each node. */
const SHARED_OPTIONS = OPTION_NAMES.filter(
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
type ClusterFile = Awaited<ReturnType<typeof readClusterFile>>;

const invalidAt = (path: string, { line }: YamlNode, problem: string): RkvError =>
  new RkvError('USAGE', `${path}:${line}: ${problem}`);

/**
 * Applies the file's options to `builder` and returns its other settings. Rejects with a `USAGE`
 * error that gives the file and line.
 */
async function readClusterFile(path: string, builder: OptionsBuilder) {
  const map = await readYaml(path);
  rejectUnknownKeys(map, FILE_KEYS, path);
  for (const name of TOP_LEVEL_OPTIONS) {
    const node = map.get(name);
    if (node !== undefined) builder.set(name, node.value, 'file', `${path}:${node.line}`);
  }
  const options = map.get('options');
  if (options !== undefined && options.value !== null) applyOptions(options, path, builder);
  const ports = map.get('ports');
  if (ports !== undefined && ports.value !== 'auto') {
    throw invalidAt(path, ports, "top-level ports must be 'auto'");
  }
  return {
    name: getString(map, 'name', path),
    nodes: parseNodes(map.get('nodes'), path),
    basePort: getNumber(map, 'basePort', path),
    hasAutoPorts: ports !== undefined,
    dataDir: getString(map, 'dataDir', path),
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
    builder.set(name, node.value, 'file', `${path}:${node.line}`);
  }
}

function parseNodes(node: YamlNode | undefined, path: string): number | NodeSpec[] | undefined {
  if (node === undefined) return undefined;
  if (typeof node.value === 'number') return node.value;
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
      dataDir: getString(entry.value, 'dataDir', path) ?? null,
    };
  });
}

/** Accepts 'auto', the first of six consecutive ports, or a map from listener name to port. */
function parsePorts(node: YamlNode | undefined, path: string): PortsSpec {
  if (node === undefined || node.value === null) return null;
  const isPort = (value: unknown): value is number =>
    Number.isSafeInteger(value) && (value as number) >= 1 && (value as number) <= 65_530;
  if (node.value === 'auto') return 'auto';
  if (isPort(node.value)) return consecutivePorts(node.value);
  if (!isMap(node.value)) {
    throw invalidAt(
      path,
      node,
      "ports must be 'auto', a number or a map like {grpc: 7410, peer: 7413}",
    );
  }
  rejectUnknownKeys(node.value, PORT_NAMES, path);
  const grpc = node.value.get('grpc')?.value;
  if (!isPort(grpc)) throw invalidAt(path, node, 'ports.grpc must be set to a port number');
  const ports: Record<string, number> = { ...consecutivePorts(grpc) };
  for (const [listener, entry] of node.value) {
    if (!isPort(entry.value)) throw invalidAt(path, entry, 'invalid port number');
    ports[listener] = entry.value;
  }
  return ports as unknown as NodePorts;
}

function getString(map: YamlMap, key: string, path: string): string | undefined {
  const node = map.get(key);
  if (node === undefined || node.value === null) return undefined;
  if (typeof node.value === 'string' && node.value !== '') return node.value;
  if (typeof node.value === 'number') return String(node.value);
  throw invalidAt(path, node, `${key} must be a string`);
}

function getNumber(map: YamlMap, key: string, path: string): number | undefined {
  const node = map.get(key);
  if (node === undefined || node.value === null) return undefined;
  if (typeof node.value === 'number') return node.value;
  throw invalidAt(path, node, `${key} must be a number`);
}

export interface ClusterSpec {
  readonly name: string;
  readonly nodes: readonly NodeSpec[];
  /** Options shared by all nodes. Per-node options keep their defaults. */
  readonly options: Options;
  /** Options that the user set. Only these are compared with an existing cluster. */
  readonly explicitOptions: readonly OptionName[];
  /** Whether the user gave a node count, a node list, or neither. */
  readonly explicitNodes: false | 'count' | 'list';
  readonly basePort: number | null;
  /** Parent of the nodes' data directories. Null means the cluster directory. */
  readonly dataDir: string | null;
  /** Warnings to show to the user. */
  readonly notes: readonly string[];
}

export interface SpecFlags {
  readonly name?: string | undefined;
  readonly nodes?: number | undefined;
  readonly shards?: number | string | undefined;
  readonly replicas?: number | undefined;
  readonly engine?: string | undefined;
  readonly memory?: string | undefined;
  readonly ports?: string | undefined;
  readonly basePort?: number | undefined;
  readonly dataDir?: string | undefined;
}

const DEFAULT_NODES = 3;

/** Rejects with `USAGE` for invalid input, or `CONFLICT` if there are more replicas than nodes. */
export async function loadClusterSpec(sources: {
  readonly file?: string | undefined;
  readonly env: Environment;
  readonly flags?: SpecFlags;
}): Promise<ClusterSpec> {
  const { flags = {} } = sources;
  const builder = new OptionsBuilder();
  const file = sources.file === undefined ? null : await readClusterFile(sources.file, builder);
  builder.applyEnv(sources.env, SHARED_OPTIONS);
  builder.applyFlags({
    shards: flags.shards,
    replicas: flags.replicas,
    engine: flags.engine,
    memory: flags.memory,
  });

  const name = flags.name ?? (sources.env.RKV_CLUSTER || undefined) ?? file?.name;
  const nodes = resolveNodes(flags, file);
  const explicitNodes = Array.isArray(file?.nodes)
    ? 'list'
    : (flags.nodes ?? file?.nodes) !== undefined && 'count';
  const basePort = flags.basePort ?? file?.basePort ?? null;
  validateBasePort(nodes, basePort);
  const spec: ClusterSpec = {
    name: validateClusterName(name ?? DEFAULT_CLUSTER),
    nodes,
    // The nodes run in the cluster directory.
    options: withAbsolutePaths(builder.build()),
    explicitOptions: OPTION_NAMES.filter((name) => builder.origins[name] !== 'default'),
    explicitNodes,
    basePort,
    dataDir: flags.dataDir ?? file?.dataDir ?? null,
    notes: builder.origins.replicas === 'default' ? replicationWarnings(nodes.length) : [],
  };
  // Without an explicit count, defer the check: an existing cluster may exceed the default size.
  if (explicitNodes !== false) validateReplicationFactor(spec);
  return spec;
}

function resolveNodes(flags: SpecFlags, file: ClusterFile | null): NodeSpec[] {
  const listed = file?.nodes;
  if (Array.isArray(listed) && flags.nodes !== undefined && flags.nodes !== listed.length) {
    throw new RkvError(
      'USAGE',
      `--nodes ${flags.nodes}, but the file lists ${listed.length} nodes`,
    );
  }
  if (flags.ports !== undefined && flags.ports !== 'auto') {
    throw new RkvError('USAGE', `--ports must be 'auto', not '${flags.ports}'`);
  }
  if (flags.ports === 'auto' && flags.basePort !== undefined) {
    throw new RkvError('USAGE', '--ports auto cannot be combined with --base-port');
  }
  const auto = flags.ports === 'auto' || (file?.hasAutoPorts && flags.basePort === undefined);
  const ports: PortsSpec = auto ? 'auto' : null;
  if (Array.isArray(listed)) {
    return listed.map((node) => ({ ...node, ports: node.ports ?? ports }));
  }
  const count = flags.nodes ?? listed ?? DEFAULT_NODES;
  if (!Number.isSafeInteger(count) || count < 1 || count > MAX_NODES) {
    throw new RkvError('USAGE', `nodes must be an integer from 1 to ${MAX_NODES}, not ${count}`);
  }
  return Array.from({ length: count }, (_, index) => ({
    id: index + 1,
    labels: {},
    ports,
    dataDir: null,
  }));
}

/** Throws `CONFLICT` if an explicit replication factor exceeds the node count. */
function validateReplicationFactor({
  nodes,
  explicitOptions,
  options: { replicas },
}: ClusterSpec): void {
  if (replicas <= nodes.length || !explicitOptions.includes('replicas')) return;
  const message =
    `replication factor ${replicas} exceeds the node count (${nodes.length}); add nodes or ` +
    'lower --replicas';
  throw new RkvError('CONFLICT', message);
}

/**
 * The default replication factor may exceed the node count. Shards then have fewer replicas until
 * the cluster grows, which deserves a warning.
 */
function replicationWarnings(nodes: number): string[] {
  if (nodes === 1 || nodes >= OPTION_SPECS.replicas.default) return [];
  return [
    `${nodes} nodes: using replication factor 1, so a shard is unavailable while its node is ` +
      'down. Use three nodes to tolerate one failure.',
  ];
}

function validateBasePort(nodes: readonly NodeSpec[], basePort: number | null): void {
  if (
    basePort !== null &&
    (!Number.isSafeInteger(basePort) || basePort < 1024 || basePort > 65_400)
  ) {
    throw new RkvError('USAGE', `the base port must be from 1024 to 65400, not ${basePort}`);
  }
  const outOfRange = nodes.find((node) => node.ports === null && node.id > MAX_NODES_PER_BASE);
  if (outOfRange === undefined) return;
  throw new RkvError('USAGE', `a base port supports at most ${MAX_NODES_PER_BASE} nodes`, {
    hint: '--ports auto',
  });
}

/** Returns the shared options that differ from their defaults, for the cluster record. */
function nonDefaultOptions(options: Options): Partial<Options> {
  const names = SHARED_OPTIONS.filter((name) => options[name] !== optionSpec(name).default);
  return Object.fromEntries(names.map((name) => [name, options[name]]));
}

export interface ClusterPlan extends ReadyFiles {
  readonly home: string;
  readonly waitMs: number;
  /** The record of this run, before any node has started. */
  readonly record: ClusterRecord;
  /** The record of the previous run, used to clean up orphaned processes and failed bootstraps. */
  readonly previous: ClusterRecord | null;
  /** How to choose the ports of each node in `record`. */
  readonly ports: readonly PortsSpec[];
  /** The base ports to try in turn, for the nodes without ports of their own. */
  readonly bases: readonly number[];
}

export interface PlanSettings {
  readonly home: string;
  readonly waitMs: number;
  readonly readyFile?: string | undefined;
  readonly envFile?: string | undefined;
  /** Routes peer traffic through the supervisor's proxies and enables fault injection. */
  readonly proxied?: boolean | undefined;
  readonly secure?: boolean | undefined;
}

/** Builds the plan. Throws `CONFLICT` if the spec contradicts the existing cluster. */
export function planCluster(
  spec: ClusterSpec,
  previous: ClusterRecord | null,
  { home, waitMs, readyFile, envFile, proxied, secure }: PlanSettings,
): ClusterPlan {
  // A cluster that never finished bootstrapping has no acknowledged data, so it is recreated.
  const existing = previous?.bootstrapped ? previous : null;
  if (existing) requireMatchingSpec(existing, spec);
  else validateReplicationFactor(spec);
  const dir = clusterDir(home, spec.name);
  const nodes =
    // Labels can change, because a node announces them on every start.
    existing?.nodes.map((node) => ({
      ...node,
      labels: findNodeSpec(spec, node.id)?.labels ?? node.labels,
    })) ??
    spec.nodes.map((node) => ({
      ...node,
      dataDir: resolveDataDir(node, spec, dir),
      log: join(dir, `node-${node.id}.log`),
      ports: null,
    }));
  const { leaderZone } = spec.options;
  // An existing cluster must still start after the zone's nodes were removed.
  if (!existing && leaderZone !== null && !nodes.some(({ labels }) => labels.zone === leaderZone))
    throw new RkvError('USAGE', `leaderZone: no node has the label zone=${leaderZone}`);
  const record: ClusterRecord = {
    format: RECORD_FORMAT,
    name: spec.name,
    clusterId: existing?.clusterId ?? randomUUID(),
    createdAt: existing?.createdAt ?? new Date().toISOString(),
    options: existing ? mergeOptions(existing, spec) : nonDefaultOptions(spec.options),
    nodes: nodes.map((node) => ({ ...node, addresses: null, process: null })),
    bootstrapped: existing !== null,
    state: 'starting',
    supervisor: null,
    control: null,
    readyFile: readyFile === undefined ? null : resolve(readyFile),
    ...(proxied && { proxied }),
    ...((secure || existing?.secure) && { secure: true }),
  };
  return {
    home,
    waitMs,
    readyFile: record.readyFile,
    envFile: envFile === undefined ? null : resolve(envFile),
    record,
    previous,
    ports: (existing ?? spec).nodes.map(({ ports }) => ports),
    bases: candidateBases(spec, home),
  };
}

/** Returns the node's entry in the cluster file, if the file lists nodes individually. */
const findNodeSpec = (spec: ClusterSpec, id: number): NodeSpec | undefined =>
  spec.explicitNodes === 'list' ? spec.nodes.find((node) => node.id === id) : undefined;

function resolveDataDir(
  node: Pick<NodeSpec, 'id' | 'dataDir'>,
  spec: ClusterSpec,
  dir: string,
): string {
  if (node.dataDir !== null) return resolve(node.dataDir);
  return join(spec.dataDir === null ? dir : resolve(spec.dataDir), `node-${node.id}`);
}

/** Explicitly set options override the recorded ones, except the initial shard count. */
function mergeOptions(record: ClusterRecord, spec: ClusterSpec): Partial<Options> {
  const names = spec.explicitOptions.filter((name) => name !== 'shards');
  const explicit = Object.fromEntries(names.map((name) => [name, spec.options[name]]));
  return { ...record.options, ...explicit };
}

/** Throws `CONFLICT` if an explicit setting would change the layout of an existing cluster. */
export function requireMatchingSpec(record: ClusterRecord, spec: ClusterSpec): void {
  const throwMismatch = (setting: string, actual: unknown, requested: unknown, hint: string) => {
    const message = `cluster '${record.name}' already exists with ${setting} = ${actual} (you asked for ${requested})`;
    throw new RkvError('CONFLICT', `${message}; cluster up cannot change this`, { hint });
  };
  const resizeHint = (command: string): string =>
    `${isSupervised(record) ? '' : `rkv cluster up -d --name ${record.name} && `}` +
    `rkv ${command} --cluster ${record.name}`;
  const actual = record.nodes.map(({ id }) => id).sort((a, b) => a - b);
  const requested = spec.nodes.map(({ id }) => id).sort((a, b) => a - b);
  const recorded = defaultOptions(record.options);
  const nodeHint = (): string => {
    const { replicas } = recorded;
    if (requested.length < Math.min(replicas, actual.length)) {
      return `another --name for a new cluster; this one needs ${replicas} nodes for its replicas`;
    }
    const nodeToRemove = actual.findLast((id) => !requested.includes(id));
    return resizeHint(
      actual.length > requested.length ? `node remove ${nodeToRemove}` : 'node add',
    );
  };
  if (spec.explicitNodes === 'count' && actual.length !== requested.length) {
    throwMismatch('nodes', actual.length, requested.length, nodeHint());
  }
  if (spec.explicitNodes === 'list' && actual.join(' ') !== requested.join(' ')) {
    throwMismatch('nodes', actual.join(' '), requested.join(' '), nodeHint());
  }
  const shards = recorded.shards === 'auto' ? 1 : recorded.shards;
  const requestedShards = spec.options.shards;
  if (requestedShards !== 'auto' && requestedShards !== shards) {
    const command =
      requestedShards > shards ? `shard split ${requestedShards}` : 'shard merge INTO FROM';
    throwMismatch('shards', recorded.shards, requestedShards, resizeHint(command));
  }
  for (const name of ['replicas', 'engine', 'leaseReads'] as const) {
    if (!spec.explicitOptions.includes(name) || spec.options[name] === recorded[name]) continue;
    const hint = `another --name, or delete the cluster and its data: rkv cluster down --wipe --name ${record.name}`;
    throwMismatch(name, recorded[name], spec.options[name], hint);
  }
  const first = record.nodes.find(({ id }) => (findNodeSpec(spec, id)?.ports ?? null) === null);
  if (spec.basePort !== null && first?.ports) {
    const base = inferBasePort(first.id, first.ports);
    const hint = `omit the setting: rkv cluster up --name ${record.name}`;
    if (base !== spec.basePort) throwMismatch('base port', base, spec.basePort, hint);
  }
  for (const node of record.nodes) requireSameLocation(record.name, node, spec);
}

/** Throws `CONFLICT` if the spec would change an existing node's data directory or ports. */
function requireSameLocation(cluster: string, node: NodeRecord, spec: ClusterSpec): void {
  const throwMismatch = (setting: string, actual: string, requested: string): never => {
    throw new RkvError(
      'CONFLICT',
      `node ${node.id} of cluster '${cluster}' uses ${setting} ${actual} (you asked for ${requested}); ` +
        'cluster up cannot move a node',
      { hint: `omit the setting: rkv cluster up --name ${cluster}` },
    );
  };
  const nodeSpec = findNodeSpec(spec, node.id);
  if ((nodeSpec?.dataDir ?? spec.dataDir) !== null) {
    const requested = resolveDataDir(nodeSpec ?? { id: node.id, dataDir: null }, spec, '');
    if (requested !== node.dataDir) throwMismatch('data directory', node.dataDir, requested);
  }
  if (nodeSpec === undefined || nodeSpec.ports === null || nodeSpec.ports === 'auto' || !node.ports)
    return;
  const actual = listenerPorts(node.ports).join(' ');
  const requested = listenerPorts(nodeSpec.ports).join(' ');
  if (actual !== requested) throwMismatch('ports', actual, requested);
}

function candidateBases({ name, basePort }: ClusterSpec, home: string): number[] {
  if (basePort !== null || name === DEFAULT_CLUSTER) return [basePort ?? DEFAULT_BASE];
  return unreservedBases(readRecords(home).flatMap(({ nodes }) => nodes));
}

/** Another process can take an ephemeral port before the node binds it. */
const EPHEMERAL_ATTEMPTS = 5;

/** Lazily yields the nodes with ports to try, until all of them bind. */
export async function* portLayouts(plan: ClusterPlan): AsyncGenerator<readonly NodeRecord[]> {
  const { record, ports, bases } = plan;
  if (!record.bootstrapped) await requireExplicitPortsFree(plan);
  const ephemeralCount = ports.filter((spec) => spec === 'auto').length;
  const usesBase = ports.includes(null);
  const attempts = usesBase ? bases.length : ephemeralCount > 0 ? EPHEMERAL_ATTEMPTS : 1;
  for (let attempt = 0; attempt < attempts; attempt++) {
    const ephemeral = await ephemeralPorts(ephemeralCount);
    const nodes = record.nodes.map((node, index) => {
      const spec = ports[index];
      const own = spec === 'auto' ? ephemeral.shift() : spec;
      return { ...node, ports: own ?? portsForNode(must(bases[attempt], 'base port'), node.id) };
    });
    const isSearching = usesBase && bases.length > 1;
    const all = nodes.flatMap((node) => listenerPorts(node.ports));
    if (!isSearching || (await portsInUse(all)).length === 0) yield nodes;
  }
}

/** Fails early, because explicit ports are the same in every layout and retrying would not help. */
async function requireExplicitPortsFree({ record, ports }: ClusterPlan): Promise<void> {
  for (const [index, spec] of ports.entries()) {
    if (spec === null || spec === 'auto') continue;
    const [taken] = await portsInUse(listenerPorts(spec));
    if (taken === undefined) continue;
    throw new RkvError(
      'PORT_TAKEN',
      `node ${record.nodes[index]?.id}: port ${taken} is already in use; free it or choose another port`,
    );
  }
}
