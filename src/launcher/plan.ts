/**
 * Plans `cluster up` by combining the spec with the cluster record. An existing cluster keeps its
 * nodes, ports, ID and immutable options; labels and other options can change on each start.
 */

import { randomUUID } from 'node:crypto';
import { join, resolve } from 'node:path';
import { must } from '../common/assert.js';
import { RkvError } from '../common/errors.js';
import { defaultOptions, type Options } from '../config/options.js';
import { optionSpec } from '../config/specs.js';
import { type NodeSpec, type PortsSpec, SHARED_OPTIONS } from './cluster-file.js';
import { clusterDir, DEFAULT_CLUSTER } from './home.js';
import {
  DEFAULT_BASE,
  ephemeralPorts,
  inferBasePort,
  listenerPorts,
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
import { type ClusterSpec, validateReplicationFactor } from './spec.js';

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
  for (const name of ['replicas', 'engine'] as const) {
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
