/** Reads the benchmarked cluster's configuration, and lists how it differs from the defaults. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterStatus } from '../../api/status.js';
import type { Client } from '../../client/client.js';
import { RkvError } from '../../common/errors.js';

type NodeOptionValues = Readonly<Record<string, string | number | boolean | null>>;

export type Configuration = ReturnType<typeof toConfiguration>;

const DEFAULT_NODES = 3;
const DEFAULT_SHARDS = 1;
/** How long to wait for a freshly started cluster to become healthy. */
const STARTUP_TIMEOUT_MS = 10_000;
const STARTUP_POLL_MS = 200;

function toConfiguration(status: ClusterStatus, options: NodeOptionValues) {
  const { nodes, shards } = status;
  const voters = shards.map(
    ({ members }) => members.filter((member) => member.role === 'voter').length,
  );
  return {
    nodes: nodes.length,
    shards: shards.length,
    votersPerShard: [...new Set(voters)],
    leadersPerNode: nodes.map(({ leaders }) => leaders),
    engines: [...new Set(nodes.map(({ engine }) => engine ?? 'unknown'))],
    /** Whether WAL writes are synced to disk. */
    sync: nodes.every(({ sync }) => sync === true),
    leaderLeases: String(options.leaderLeases ?? 'off'),
    health: status.cluster.health,
    /** Effective options of the queried node. */
    options,
  };
}

/** Lists the differences from a plain `cluster up -n 3`. */
export function deviations(configuration: Configuration): string[] {
  const { nodes, shards, votersPerShard, engines, sync, leaderLeases, health } = configuration;
  const found: string[] = [];
  if (nodes !== DEFAULT_NODES) found.push(`${nodes} nodes instead of ${DEFAULT_NODES}`);
  if (shards !== DEFAULT_SHARDS) found.push(`${shards} shards instead of ${DEFAULT_SHARDS}`);
  if (votersPerShard.some((voters) => voters !== 3))
    found.push(`${votersPerShard.join(' or ')} voters per shard instead of 3`);
  if (engines.some((engine) => engine !== 'level')) found.push(`engine ${engines.join(', ')}`);
  if (!sync) found.push('sync is off');
  if (leaderLeases === 'on') found.push('leader leases are on');
  if (health !== 'ok') found.push(`health is ${health}`);
  return found;
}

/**
 * Reads the benchmarked configuration from the nodes and compares it with that of `cluster up -n
 * 3`, so that results from other configurations are not mistaken for the default.
 *
 * @throws {RkvError} `CONFLICT` for a non-default configuration, unless `any` allows it.
 */
export async function readConfiguration(
  { admin }: Client,
  any: boolean,
  signal: AbortSignal,
): Promise<Configuration> {
  for (const deadline = performance.now() + STARTUP_TIMEOUT_MS; ; await sleep(STARTUP_POLL_MS)) {
    const configuration = toConfiguration(await admin.status(), await admin.options());
    const found = deviations(configuration);
    if (any || found.length === 0) return configuration;
    const isStarting = found.length === 1 && configuration.health !== 'ok';
    if (isStarting && !signal.aborted && performance.now() < deadline) continue;
    throw new RkvError(
      'CONFLICT',
      `The cluster is not in the default configuration: ${found.join(', ')}`,
      {
        hint: 'Pass --any to benchmark it anyway.',
      },
    );
  }
}
