/**
 * What a local cluster should be: from a file (configs/cluster.yaml), the environment and flags, in
 * this order of strength. What a running or recorded cluster already is comes later (plan.ts).
 */

import { RkvError } from '../common/errors.js';
import { OptionsBuilder } from '../config/load.js';
import { envVarName, type OptionValue } from '../config/option-spec.js';
import type { Options } from '../config/options.js';
import { OPTION_NAMES, type OptionName, optionSpec } from '../config/specs/index.js';
import { DEFAULT_CLUSTER, type Environment, mustBeClusterName } from './home.js';
import { MAX_NODES_PER_BASE } from './ports.js';
import {
  type ClusterFile,
  MAX_NODES,
  type NodeSpec,
  PER_NODE,
  type PortsSpec,
  readClusterFile,
} from './spec-file.js';

export interface ClusterSpec {
  readonly name: string;
  readonly nodes: readonly NodeSpec[];
  /** Resolved for any node; the rows that differ between nodes are at their defaults. */
  readonly options: Options;
  /** Options that somebody named: what a recorded cluster must agree with. */
  readonly named: readonly OptionName[];
  /** What somebody has said of the nodes: nothing, how many, or each of them. */
  readonly nodesNamed: false | 'count' | 'list';
  readonly basePort: number | null;
  /** Folder of the nodes' data directories; null: in the cluster's own. */
  readonly dataDir: string | null;
  /** Sentences for the person who asked. */
  readonly notes: readonly string[];
}

export interface SpecFlags {
  readonly name?: string | undefined;
  readonly nodes?: number | undefined;
  readonly shards?: number | undefined;
  readonly replicas?: number | undefined;
  readonly engine?: string | undefined;
  readonly ports?: string | undefined;
  readonly basePort?: number | undefined;
  readonly dataDir?: string | undefined;
}

export const DEFAULT_NODES = 3;
/** Rejects with USAGE (file and line, variable or flag), CONFLICT (factor above the nodes). */
export async function loadClusterSpec(sources: {
  readonly file?: string | undefined;
  readonly env: Environment;
  readonly flags?: SpecFlags;
}): Promise<ClusterSpec> {
  const { flags = {} } = sources;
  const draft = new OptionsBuilder();
  const file = sources.file === undefined ? null : await readClusterFile(sources.file, draft);
  const shared = Object.fromEntries(
    Object.entries(sources.env).filter(([name]) => !isPerNodeVariable(name)),
  );
  draft.applyEnv(shared);
  draft.applyFlags({ shards: flags.shards, replicas: flags.replicas, engine: flags.engine });

  const name = flags.name ?? (sources.env.RKV_CLUSTER || undefined) ?? file?.name;
  const nodes = nodesOf(flags, file);
  const nodesNamed = namedBy(flags, file);
  const notes = notesOn(draft, nodes.length);
  const basePort = flags.basePort ?? file?.basePort ?? null;
  mustFitBase(nodes, basePort);
  const spec: ClusterSpec = {
    name: mustBeClusterName(name ?? DEFAULT_CLUSTER),
    nodes,
    options: draft.build(),
    named: OPTION_NAMES.filter((name) => draft.origins[name] !== 'default'),
    nodesNamed,
    basePort,
    dataDir: flags.dataDir ?? file?.dataDir ?? null,
    notes,
  };
  // A recorded cluster may have more nodes than a new one gets without a word.
  if (nodesNamed !== false) mustHoldReplicas(spec);
  return spec;
}

function namedBy(flags: SpecFlags, file: ClusterFile | null): ClusterSpec['nodesNamed'] {
  if (Array.isArray(file?.nodes)) return 'list';
  return flags.nodes !== undefined || file?.nodes !== undefined ? 'count' : false;
}

const PER_NODE_VARIABLES = new Set(PER_NODE.map(envVarName));
export const isPerNodeVariable = (name: string): boolean => PER_NODE_VARIABLES.has(name);

function nodesOf(flags: SpecFlags, file: ClusterFile | null): NodeSpec[] {
  const listed = file?.nodes;
  if (Array.isArray(listed) && flags.nodes !== undefined && flags.nodes !== listed.length) {
    throw new RkvError(
      'USAGE',
      `--nodes ${flags.nodes}, but the file lists ${listed.length} nodes`,
    );
  }
  if (flags.ports !== undefined && flags.ports !== 'auto') {
    throw new RkvError('USAGE', `--ports: only 'auto' is known, not '${flags.ports}'`);
  }
  if (flags.ports === 'auto' && flags.basePort !== undefined) {
    throw new RkvError('USAGE', '--ports auto and --base-port contradict each other');
  }
  const auto = flags.ports === 'auto' || (file?.ports === 'auto' && flags.basePort === undefined);
  const ports: PortsSpec = auto ? 'auto' : null;
  if (Array.isArray(listed)) {
    return (listed as readonly NodeSpec[]).map((node) => ({ ...node, ports: node.ports ?? ports }));
  }
  const count = flags.nodes ?? (listed as number | undefined) ?? DEFAULT_NODES;
  if (!Number.isSafeInteger(count) || count < 1 || count > MAX_NODES) {
    throw new RkvError(
      'USAGE',
      `nodes must be a whole number from 1 to ${MAX_NODES}, not ${count}`,
    );
  }
  return Array.from({ length: count }, (_, index) => ({
    id: index + 1,
    labels: {},
    ports,
    dataDir: null,
  }));
}

/** A factor that was asked for must fit the nodes. Throws CONFLICT. */
export function mustHoldReplicas({ nodes, named, options: { replicas } }: ClusterSpec): void {
  if (replicas <= nodes.length || !named.includes('replicas')) return;
  const words = `replication factor ${replicas} needs as many nodes; there are ${nodes.length}`;
  throw new RkvError('CONFLICT', words);
}

/**
 * A factor that nobody asked for stays as it is: with fewer nodes there are fewer replicas, until
 * the cluster has grown.
 */
function notesOn(draft: OptionsBuilder, nodes: number): string[] {
  const asked = draft.origins.replicas !== 'default';
  if (asked || nodes === 1 || Number(draft.value('replicas')) <= nodes) return [];
  return [
    `${nodes} nodes: replication factor 1, so each shard is on one node only ` +
      'and is gone while that node is down; three nodes survive the loss of one.',
  ];
}

function mustFitBase(nodes: readonly NodeSpec[], basePort: number | null): void {
  if (
    basePort !== null &&
    (!Number.isSafeInteger(basePort) || basePort < 1024 || basePort > 65_400)
  ) {
    throw new RkvError('USAGE', `the base port must be from 1024 to 65400, not ${basePort}`);
  }
  const beyond = nodes.find((node) => node.ports === null && node.id > MAX_NODES_PER_BASE);
  if (beyond === undefined) return;
  throw new RkvError('USAGE', `at most ${MAX_NODES_PER_BASE} nodes fit one base port`, {
    hint: '--ports auto',
  });
}

/** Options of a spec that are not at their defaults, for the record. */
export function changedOptions(options: Options): Partial<Record<OptionName, OptionValue>> {
  const changed: Partial<Record<OptionName, OptionValue>> = {};
  for (const name of OPTION_NAMES) {
    if (!PER_NODE.includes(name) && options[name] !== optionSpec(name).default) {
      changed[name] = options[name];
    }
  }
  return changed;
}
