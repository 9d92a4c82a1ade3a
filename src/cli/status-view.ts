/** Status for eyes: tables of nodes and shards, and the sentence that says what is wrong. */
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

/** Every shard, the meta group too, that does not answer right now. */
export const notServing = (status: ClusterStatus): ShardStatus[] =>
  [status.meta, ...status.shards].filter((shard) => shard.state === 'no-leader');

const nameOf = (shard: ShardStatus): string => (shard.id === 0 ? 'meta' : `shard ${shard.id}`);

/** The nodes that take no more data, and what their disks have left; null: there is none. */
export function nearlyFullOf(nodes: readonly NodeStatus[]): string | null {
  const full = nodes.flatMap(({ id, nearlyFull }) =>
    nearlyFull === undefined ? [] : `node ${id} (${sizeOf(nearlyFull.freeBytes)} free)`,
  );
  return full.length === 0 ? null : `disk nearly full: ${full.join(', ')}`;
}

/** A full disk may well be the reason of other trouble: it is named beside it. */
export function withFullDisks(trouble: string | null, { nodes }: ClusterStatus): string | null {
  const full = nearlyFullOf(nodes);
  return trouble === null || full === null ? (trouble ?? full) : `${trouble}; ${full}`;
}

/** What is wrong, in one sentence; null: nothing. */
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
  if (fenced !== '') return `a fenced replica: ${fenced}`;
  const behind = having((member) => member.state !== 'replicate');
  return behind === '' ? null : `a replica catches up: ${behind}`;
}

/**
 * What a shard that does not serve the probe says. Nobody else reads what a probe has written: that
 * its outcome is unknown is no news of its own. Throws what tells nothing of a shard.
 */
export function whyUnserved(thrown: unknown): string {
  const error = toRkvError(thrown);
  const { shard } = error.details;
  if (error.kind === 'unknown') {
    return `${shard === undefined ? 'a shard' : `shard ${shard}`} left a write unanswered`;
  }
  if (error.exitCode !== 5) throw error;
  return error.message;
}

export const DOORS = ['HOST', 'GRPC', 'REDIS', 'PEER'] as const;

/**
 * The cells below `DOORS`: the host once, then ports, so that a row fits 80 columns. A door at
 * another host keeps its whole address.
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

/** Nodes in order; a learner's in brackets. */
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

/** Keys that stand out, shard by shard; null: none does. */
export function hotKeysTable(table: Table, shards: readonly ShardStatus[]): string | null {
  const rows = shards.flatMap(({ id, hottest = [] }) =>
    hottest.map((hot) => {
      const key = 'key' in hot ? oneLine(hot.key) : `base64 ${hot.keyBase64}`;
      return [id, key, hot.database, hot.requestsPerSecond];
    }),
  );
  return rows.length === 0 ? null : table(['SHARD', 'HOT KEY', 'DATABASE', 'REQUESTS/S'], rows);
}

/** No fault, nothing of it was acknowledged; but a disk that tears often is worth knowing. */
const tornTailOf = ({ id, tornTail }: NodeStatus): string[] =>
  tornTail === undefined
    ? []
    : [`node ${id} cut a torn tail at its start: ${tornTail.segment} at byte ${tornTail.offset}`];

/** Nobody should run on such a node without knowing. */
function faultsOf({ id, faults }: NodeStatus): string[] {
  if (faults === undefined) return [];
  const { disk, clockOffsetMs } = faults;
  const slow = disk.delayMs === undefined ? '' : ` by ${disk.delayMs} ms`;
  const now = [
    ...(disk.kind === 'none' ? [] : [`disk ${disk.kind}${slow}`]),
    ...(clockOffsetMs === 0 ? [] : [`clock off by ${clockOffsetMs} ms`]),
  ];
  const sentence = `node ${id} takes injected faults (serve --inject-faults)`;
  return [now.length === 0 ? sentence : `${sentence}, now: ${now.join(', ')}`];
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
