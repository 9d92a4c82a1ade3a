/** Formats cluster status: node and shard tables and a one-line health summary. */
import { toRkvError } from '../common/errors.js';
import type { Addresses, ClusterStatus, NodeStatus, ShardStatus } from '../common/status.js';
import { oneLine } from './bytes.js';
import type { Cell, Table } from './table.js';

const KIB = 1024;
const SIZES = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];

export function sizeOf(bytes: number): string {
  let value = bytes;
  let unit = 0;
  while (value >= KIB && unit < SIZES.length - 1) {
    value /= KIB;
    unit++;
  }
  return `${unit === 0 ? value : value.toFixed(1)} ${SIZES[unit]}`;
}

export function durationOf(ms: number | null): string {
  if (ms === null) return '-';
  const seconds = Math.floor(ms / 1000);
  if (seconds < 60) return `${seconds}s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)}m${seconds % 60}s`;
  return `${Math.floor(seconds / 3600)}h${Math.floor((seconds % 3600) / 60)}m`;
}

/** Returns the shards without a leader, including the metadata group. */
export const notServing = (status: ClusterStatus): ShardStatus[] =>
  [status.meta, ...status.shards].filter((shard) => shard.state === 'no-leader');

const nameOf = (shard: ShardStatus): string => (shard.id === 0 ? 'meta' : `shard ${shard.id}`);

/** Lists the nodes that reject writes for lack of disk space. Returns null if there are none. */
export function nearlyFullOf(nodes: readonly NodeStatus[]): string | null {
  const full = nodes.flatMap(({ id, nearlyFull }) =>
    nearlyFull === undefined ? [] : `node ${id} (${sizeOf(nearlyFull.freeBytes)} free)`,
  );
  return full.length === 0 ? null : `disk nearly full: ${full.join(', ')}`;
}

/** Low disk space can be the cause of another problem, so both are reported. */
export function withFullDisks(trouble: string | null, { nodes }: ClusterStatus): string | null {
  const full = nearlyFullOf(nodes);
  return trouble === null || full === null ? (trouble ?? full) : `${trouble}; ${full}`;
}

/** Describes the most severe problem in one line. Returns null if the cluster is healthy. */
export const troubleOf = (status: ClusterStatus): string | null =>
  withFullDisks(otherTroubleOf(status), status);

function otherTroubleOf(status: ClusterStatus): string | null {
  const silent = notServing(status);
  if (silent.length > 0) return `no leader: ${silent.map(nameOf).join(', ')}`;
  const down = status.nodes.filter((node) => node.state === 'down');
  if (down.length > 0) return `down: ${down.map((node) => `node ${node.id}`).join(', ')}`;
  const having = (is: (member: ShardStatus['members'][number]) => boolean): string =>
    [status.meta, ...status.shards]
      .filter(({ members }) => members.some(is))
      .map(nameOf)
      .join(', ');
  const fenced = having((member) => member.fenced === true);
  if (fenced !== '') return `replica quarantined: ${fenced}`;
  const behind = having((member) => member.state !== 'replicate');
  return behind === '' ? null : `replica catching up: ${behind}`;
}

/**
 * Describes a failed health probe. Probe keys are never read by clients, so an unknown write
 * outcome counts as plain unavailability. Rethrows errors that are not about availability.
 */
export function whyUnserved(thrown: unknown): string {
  const error = toRkvError(thrown);
  const { shard } = error.details;
  if (error.kind === 'unknown') {
    return `${shard === undefined ? 'a shard' : `shard ${shard}`} did not acknowledge a write`;
  }
  if (error.exitCode !== 5) throw error;
  return error.message;
}

export const DOORS = ['HOST', 'GRPC', 'REDIS', 'PEER'] as const;

/**
 * Returns the cells for `ADDRESS_COLUMNS`: the host once, then only ports, to fit 80 columns. A
 * listener on a different host keeps its full address.
 */
export function doorsOf({ grpc, redis, peer }: Addresses): Cell[] {
  const known = grpc ?? redis ?? peer;
  if (known === null) return [null, null, null, null];
  const host = known.slice(0, known.lastIndexOf(':'));
  const portOf = (address: string | null): string | null =>
    address?.startsWith(`${host}:`) ? address.slice(host.length + 1) : address;
  return [host, portOf(grpc), portOf(redis), portOf(peer)];
}

export function nodesTable(table: Table, nodes: readonly NodeStatus[]): string {
  return table(
    ['NODE', 'STATE', ...DOORS, 'LEADERS', 'REPLICAS', 'UPTIME', 'VERSION'],
    nodes.map((node) => [
      node.id,
      node.state,
      ...doorsOf(node.addresses),
      node.leaders,
      node.replicas,
      durationOf(node.uptimeMs),
      node.version,
    ]),
  );
}

const lagOf = (shard: ShardStatus): number =>
  shard.members.reduce((lag, member) => Math.max(lag, member.lag), 0);

/** Lists node IDs in order, with learners in parentheses. */
const membersOf = (shard: ShardStatus): string =>
  [...shard.members]
    .sort((a, b) => a.node - b.node)
    .map((one) => (one.role === 'voter' ? `${one.node}` : `(${one.node})`))
    .join(' ');

export function shardsTable(table: Table, shards: readonly ShardStatus[]): string {
  return table(
    [
      'SHARD',
      'SLOTS',
      'STATE',
      'LEADER',
      'TERM',
      'COMMIT',
      'APPLIED',
      'LAG',
      'KEYS',
      'SIZE',
      'READS/S',
      'WRITES/S',
      'NODES',
    ],
    shards.map((shard) => [
      shard.id === 0 ? 'meta' : shard.id,
      shard.id === 0 ? '-' : `${shard.slots[0]}-${shard.slots[1]}`,
      shard.state,
      shard.leader,
      shard.term,
      shard.commit,
      shard.applied,
      lagOf(shard),
      shard.keys,
      sizeOf(shard.bytes),
      Math.round(shard.readsPerSecond),
      Math.round(shard.writesPerSecond),
      membersOf(shard),
    ]),
  );
}

/** Lists the hot keys of each shard. Returns null if there are none. */
export function hotKeysTable(table: Table, shards: readonly ShardStatus[]): string | null {
  const rows = shards.flatMap(({ id, hottest = [] }) =>
    hottest.map((hot) => {
      const key = 'key' in hot ? oneLine(hot.key) : `base64 ${hot.keyBase64}`;
      return [id, key, hot.database, hot.requestsPerSecond];
    }),
  );
  return rows.length === 0 ? null : table(['SHARD', 'HOT KEY', 'DATABASE', 'REQUESTS/S'], rows);
}

/** A torn tail loses no acknowledged data, but frequent ones can indicate a bad disk. */
const tornTailOf = ({ id, tornTail }: NodeStatus): string[] =>
  tornTail === undefined
    ? []
    : [
        `node ${id} truncated a torn WAL tail at startup: ${tornTail.segment} at byte ` +
          `${tornTail.offset}`,
      ];

/** Makes fault injection visible, so that it is not left enabled by accident. */
function faultsOf({ id, faults }: NodeStatus): string[] {
  if (faults === undefined) return [];
  const { disk, clockOffsetMs } = faults;
  const slow = disk.delayMs === undefined ? '' : ` by ${disk.delayMs} ms`;
  const now = [
    ...(disk.kind === 'none' ? [] : [`disk ${disk.kind}${slow}`]),
    ...(clockOffsetMs === 0 ? [] : [`clock off by ${clockOffsetMs} ms`]),
  ];
  const sentence = `node ${id} has fault injection enabled (serve --inject-faults)`;
  return [now.length === 0 ? sentence : `${sentence}, active: ${now.join(', ')}`];
}

export function statusTable(table: Table, status: ClusterStatus): string {
  const { name, id, version, health } = status.cluster;
  const trouble = troubleOf(status);
  return [
    `cluster ${name} (${id}), version ${version}: ${health}${trouble === null ? '' : `, ${trouble}`}`,
    '',
    nodesTable(table, status.nodes),
    ...status.nodes.flatMap(tornTailOf),
    ...status.nodes.flatMap(faultsOf),
    '',
    shardsTable(table, [status.meta, ...status.shards]),
  ].join('\n');
}
