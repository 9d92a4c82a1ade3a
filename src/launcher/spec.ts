/**
 * The desired configuration of a local cluster. Flags override the environment, which overrides the
 * cluster file.
 */

import { RkvError } from '../common/errors.js';
import { OptionsBuilder, withAbsolutePaths } from '../config/load.js';
import type { Options } from '../config/options.js';
import { expandHome } from '../config/paths.js';
import { OPTION_NAMES, OPTION_SPECS, type OptionName } from '../config/specs.js';
import {
  type ClusterFile,
  MAX_NODES,
  type NodeSpec,
  type PortsSpec,
  readClusterFile,
  SHARED_OPTIONS,
} from './cluster-file.js';
import { DEFAULT_CLUSTER, type Environment, rkvHome, validateClusterName } from './home.js';
import { MAX_NODES_PER_BASE } from './ports.js';
import { isRecorded } from './record.js';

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
  if (file !== null && name === file.name) requireSameCluster(file, sources.env);
  if (flags.dataDir?.trim() === '') throw new RkvError('USAGE', '--data-dir is empty');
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
    dataDir: flags.dataDir ? expandHome(flags.dataDir, '--data-dir') : (file?.dataDir ?? null),
    notes: builder.origins.replicas === 'default' ? replicationWarnings(nodes.length) : [],
  };
  // Without an explicit count, defer the check: an existing cluster may exceed the default size.
  if (explicitNodes !== false) validateReplicationFactor(spec);
  return spec;
}

/** Throws `CONFLICT` if the file would create a new cluster, although it has one under another name. */
function requireSameCluster({ name, formerName }: ClusterFile, env: Environment): void {
  if (name === undefined || formerName === undefined || name === formerName) return;
  const home = rkvHome(env);
  if (isRecorded(home, name) || !isRecorded(home, formerName)) return;
  throw new RkvError(
    'CONFLICT',
    `the file names the cluster '${name}', but rkv 1.0 reads that as '${formerName}', which exists`,
    { hint: `write name: ${formerName} to use that cluster, or name: '${name}' for a new one` },
  );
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
export function validateReplicationFactor({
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
