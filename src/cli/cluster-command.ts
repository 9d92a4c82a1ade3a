/** Base class of the `cluster` commands: selects the local cluster and prints its status. */

import { join } from 'node:path';
import { type Command, Flags } from '@oclif/core';
import type { ClusterStatus } from '../api/status.js';
import { sleep, systemClock } from '../common/clock.js';
import { RkvError } from '../common/errors.js';
import { minBy } from '../common/ranking.js';
import { fetchStatus } from '../launcher/endpoints.js';
import { DEFAULT_CLUSTER, rkvHome, validateClusterName } from '../launcher/home.js';
import type { ClusterRef } from '../launcher/operations.js';
import { readClientFiles } from '../launcher/security.js';
import type { ClusterView } from '../launcher/view.js';
import { BaseCommand } from './base-command.js';
import { durationFlag } from './client-command.js';
import { ADDRESS_COLUMNS, addressCells, lowDiskWarning } from './status-view.js';
import { table } from './table.js';

export const nameFlag = Flags.string({
  description: 'Name of the local cluster [env: RKV_CLUSTER]',
  aliases: ['cluster'],
  helpGroup: 'CLUSTER',
});

/** Flags shared by `cluster up` and `cluster run`. */
export const startFlags = {
  nodes: Flags.integer({ char: 'n', description: 'Number of nodes [default: 3]' }),
  shards: Flags.string({
    description: 'Initial number of shards; auto is one, split for size or load [default: auto]',
  }),
  replicas: Flags.integer({ description: 'Replicas per shard; must be odd [default: 3]' }),
  engine: Flags.string({ description: 'Storage engine: level or memory [default: level]' }),
  memory: Flags.string({
    description: "Memory limit of each node, such as 512MiB [default: 1536MiB, or the container's]",
  }),
  secure: Flags.boolean({
    description: 'Use TLS and authentication, with generated certificates and admin password',
  }),
  file: Flags.string({
    char: 'f',
    description: 'Cluster configuration file (see configs/cluster.yaml)',
  }),
  'wait-timeout': durationFlag({
    description: 'Maximum time to wait for the cluster to become ready',
    default: 30_000,
    defaultHelp: async () => '30s',
  }),
};

export const NODE_OR_LEADER = 'Node ID, or "leader" for the node that leads the most shards';

/** Short, because the status request only feeds an optional warning. */
const STATUS_TIMEOUT_MS = 2000;

const ELECTION_WAIT_MS = 10_000;
const ELECTION_POLL_MS = 100;

async function fetchClusterStatus(
  { nodes, ...files }: ClusterView,
  timeoutMs = ELECTION_WAIT_MS,
): Promise<ClusterStatus> {
  const endpoints = nodes.flatMap(({ state, addresses: { grpc } }) =>
    state === 'up' && grpc !== null ? [grpc] : [],
  );
  if (endpoints.length === 0)
    throw new RkvError('UNREACHABLE', 'no node is running', { hint: 'rkv cluster restart' });
  return fetchStatus({ endpoints, ...(await readClientFiles(files)), timeoutMs });
}

export abstract class ClusterCommand<T extends typeof Command> extends BaseCommand<T> {
  static override baseFlags = { ...BaseCommand.baseFlags, name: nameFlag };

  protected get cluster(): ClusterRef {
    const { name } = this.flags as { readonly name?: string };
    const selected = name ?? (process.env.RKV_CLUSTER || DEFAULT_CLUSTER);
    return { home: rkvHome(), name: validateClusterName(selected) };
  }

  /** Parses '2' or 'node-2'. Throws `USAGE` otherwise. */
  protected parseNodeId(arg: string): number {
    const digits = /^(?:node-)?(\d{1,5})$/.exec(arg)?.[1];
    if (digits !== undefined) return Number(digits);
    throw new RkvError('USAGE', `invalid node ID '${arg}': expected a number`);
  }

  /** Like `parseNodeId`, but also accepts 'leader'. Waits for an election that is under way. */
  protected async resolveNode(arg: string): Promise<number> {
    if (arg !== 'leader') return this.parseNodeId(arg);
    const { callSupervisor } = await import('../launcher/operations.js');
    const deadline = performance.now() + ELECTION_WAIT_MS;
    do {
      const view = await callSupervisor(this.cluster, { op: 'status' });
      const { shards } = await fetchClusterStatus(view);
      const led = (id: number): number => shards.filter(({ leader }) => leader === id).length;
      // The other nodes still name a leader that has just been killed.
      const candidates = view.nodes.filter(({ id, state }) => state === 'up' && led(id) > 0);
      const leader = minBy(candidates, ({ id }) => [-led(id), id]);
      if (leader !== undefined) {
        this.note(`the leader is node ${leader.id}`);
        return leader.id;
      }
      await sleep(systemClock, ELECTION_POLL_MS);
    } while (performance.now() < deadline);
    throw new RkvError('NO_LEADER', 'no running node leads a shard');
  }

  protected async printView(view: ClusterView): Promise<void> {
    await this.print(view, { table: () => clusterTable(view) });
  }

  /** A cluster with nearly full disks still starts, so that data can be deleted. Warn the user. */
  protected async warnIfDiskLow(view: ClusterView): Promise<void> {
    try {
      const status = await fetchClusterStatus(view, STATUS_TIMEOUT_MS);
      const warning = lowDiskWarning(status.nodes);
      if (warning !== null)
        this.warn(`${warning}; writes that add data are rejected until space is freed`);
    } catch {
      // Best effort: the cluster has just passed its readiness check.
    }
  }
}

function clusterTable(view: ClusterView): string {
  const supervisor = view.supervisor === null ? '' : `  supervisor ${view.supervisor.pid}`;
  const rows = view.nodes.map((node) => [
    node.id,
    node.state,
    node.pid,
    ...addressCells(node.addresses),
    node.addresses.sentinel?.split(':').at(-1),
    node.restarts,
  ]);
  const clusterPorts = view.nodes.flatMap(
    ({ addresses }) => addresses.redisCluster?.split(':').at(-1) ?? [],
  );
  return [
    `${view.name}  ${view.state}${supervisor}`,
    table(['NODE', 'STATE', 'PID', ...ADDRESS_COLUMNS, 'SENTINEL', 'RESTARTS'], rows),
    ...view.nodes.flatMap(describeLastExit),
    ...(clusterPorts.length > 0 ? [`redis   Cluster clients on ${clusterPorts.join(' ')}`] : []),
    ...(view.sentinelMasterName && view.nodes.some(({ addresses }) => addresses.sentinel)
      ? [`redis   Sentinel master '${view.sentinelMasterName}'`]
      : []),
    `folder  ${view.dir}`,
    // A glob, usable in a shell or a logrotate configuration.
    `logs    ${join(view.dir, 'node-*.log')}`,
    ...(view.caFile ? [`CA      ${view.caFile}`] : []),
    ...(view.passwordFile ? [`login   admin, with the password in ${view.passwordFile}`] : []),
  ].join('\n');
}

function describeLastExit({ id, reason, lastExit: exit }: ClusterView['nodes'][number]): string[] {
  if (reason !== undefined)
    return [reason.startsWith(`node ${id}`) ? reason : `node ${id}: ${reason}`];
  if (exit === null) return [];
  return [`node ${id} last exited with ${exit.signal ?? `code ${exit.code}`} at ${exit.at}`];
}
