/** Formats cluster status: node and shard tables and a one-line health summary. */

import { IMPORT_BACKUP_ID } from '../api/backup.js';
import type {
  Addresses,
  ClusterStatus,
  Finding,
  HotKey,
  IndexStatus,
  NodeStatus,
  ShardStatus,
} from '../api/status.js';
import { describeApplyFailure, FINDING_SEVERITY, hasReport, isCritical } from '../api/status.js';
import { ERRORS, toRkvError } from '../common/errors.js';
import { escapeText } from '../common/escape.js';
import { type Cell, table, tableOf } from './table.js';

const KIB = 1024;
const SIZE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];

export function formatSize(bytes: number): string {
  let value = bytes;
  let unit = 0;
  while (value >= KIB && unit < SIZE_UNITS.length - 1) {
    value /= KIB;
    unit++;
  }
  return `${unit === 0 ? value : value.toFixed(1)} ${SIZE_UNITS[unit]}`;
}

export function formatDuration(ms: number | null): string {
  if (ms === null) return '-';
  const seconds = Math.floor(ms / 1000);
  if (seconds < 60) return `${seconds}s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)}m${seconds % 60}s`;
  const hours = Math.floor(seconds / 3600);
  if (hours < 48) return `${hours}h${Math.floor((seconds % 3600) / 60)}m`;
  return `${Math.floor(hours / 24)}d${hours % 24}h`;
}

/** Returns the shards without a leader, including the metadata group. */
export const leaderlessShards = (status: ClusterStatus): ShardStatus[] =>
  [status.meta, ...status.shards].filter((shard) => shard.state === 'no-leader');

const shardName = (shard: ShardStatus): string => (shard.id === 0 ? 'meta' : `shard ${shard.id}`);

/** Lists the nodes that reject writes for lack of disk space. Returns null if there are none. */
export function lowDiskWarning(nodes: readonly NodeStatus[]): string | null {
  const full = nodes.flatMap(({ id, nearlyFull }) =>
    nearlyFull === undefined ? [] : `node ${id} (${formatSize(nearlyFull.freeBytes)} free)`,
  );
  return full.length === 0 ? null : `disk nearly full: ${full.join(', ')}`;
}

/** Low disk space can be the cause of another problem, so both are reported. */
export function appendLowDiskWarning(
  problem: string | null,
  { nodes }: ClusterStatus,
): string | null {
  const full = lowDiskWarning(nodes);
  return problem === null || full === null ? (problem ?? full) : `${problem}; ${full}`;
}

/** Describes the most severe problem or restriction in one line. Returns null if there is none. */
export const describeHealthProblem = (status: ClusterStatus): string | null =>
  describeAvailabilityProblem(status) ??
  describeCriticalFinding(status) ??
  describeSlowNodes(status) ??
  describeImport(status);

const describeCriticalFinding = ({ findings }: ClusterStatus): string | null =>
  findings?.find(isCritical)?.summary.replace(/^./, (initial) => initial.toLowerCase()) ?? null;

const describeImport = ({ cluster }: ClusterStatus): string | null =>
  cluster.restoring === IMPORT_BACKUP_ID ? 'read-only while it follows a Redis server' : null;

function describeSlowNodes({ nodes }: ClusterStatus): string | null {
  const names = nodes.flatMap(({ id, slow }) => (slow ? `node ${id} (${slow.cause})` : []));
  return names.length === 0 ? null : `slow: ${names.join(', ')}`;
}

/** Describes the most severe problem that makes it unsafe to stop a node, or returns null. */
export const describeAvailabilityProblem = (status: ClusterStatus): string | null =>
  appendLowDiskWarning(
    describeHalt(status) ?? describeRestore(status) ?? describeReplicationProblem(status),
    status,
  );

/** Names the first entry that a replica cannot apply, or returns null. */
export function describeHalt({ meta, shards }: ClusterStatus): string | null {
  const halted = [meta, ...shards]
    .flatMap(({ members }) => members)
    .find((member) => member.applyFailure);
  return halted?.applyFailure
    ? `node ${halted.node}: ${describeApplyFailure(halted.applyFailure)}`
    : null;
}

const describeRestore = ({ cluster: { restoring } }: ClusterStatus): string | null =>
  restoring === undefined || restoring === IMPORT_BACKUP_ID
    ? null
    : `the restore of backup ${restoring} is unfinished (if it has stopped, rerun 'rkv backup restore')`;

function describeReplicationProblem(status: ClusterStatus): string | null {
  const leaderless = leaderlessShards(status);
  if (leaderless.length > 0) return `no leader: ${leaderless.map(shardName).join(', ')}`;
  const down = status.nodes.filter(({ state }) => state === 'down' || state === 'joining');
  if (down.length > 0) return `down: ${down.map((node) => `node ${node.id}`).join(', ')}`;
  const shardsWithMember = (
    predicate: (member: ShardStatus['members'][number]) => boolean,
  ): string =>
    [status.meta, ...status.shards]
      .filter(({ members }) => members.some(predicate))
      .map(shardName)
      .join(', ');
  const quarantined = shardsWithMember((member) => member.quarantined === true);
  if (quarantined !== '') return `replica quarantined: ${quarantined}`;
  const lagging = shardsWithMember((member) => member.state !== 'replicate');
  return lagging === '' ? null : `replica catching up: ${lagging}`;
}

/**
 * Describes a failed health probe. Probe keys are never read by clients, so an unknown write
 * outcome counts as plain unavailability. Rethrows errors that are not about availability.
 */
export function describeProbeFailure(thrown: unknown): string {
  const error = toRkvError(thrown);
  const { shard } = error.details;
  if (error.kind === 'unknown') {
    return `${shard === undefined ? 'a shard' : `shard ${shard}`} did not acknowledge a write`;
  }
  if (error.exitCode !== ERRORS.NO_LEADER.exitCode) throw error;
  return error.message;
}

export const ADDRESS_COLUMNS = ['HOST', 'GRPC', 'REDIS', 'HTTP', 'PEER'] as const;

/**
 * Returns the cells for `ADDRESS_COLUMNS`: the host once, then only ports, to save width. A
 * listener on a different host keeps its full address.
 */
export function addressCells({ grpc, redis, http, peer }: Addresses): Cell[] {
  const firstAddress = grpc ?? redis ?? http ?? peer;
  if (firstAddress === null) return ADDRESS_COLUMNS.map(() => null);
  const host = firstAddress.slice(0, firstAddress.lastIndexOf(':'));
  const stripHost = (address: string | null): string | null =>
    address?.startsWith(`${host}:`) ? address.slice(host.length + 1) : address;
  return [host, ...[grpc, redis, http, peer].map(stripHost)];
}

interface TableOptions {
  /** Adds ports, or Raft terms and log indexes. */
  readonly wide?: boolean;
}

export function nodesTable(nodes: readonly NodeStatus[], { wide }: TableOptions): string {
  const addressColumns = ADDRESS_COLUMNS.map(
    (name, i) => [name, ({ addresses }: NodeStatus) => addressCells(addresses)[i]] as const,
  ).filter(([name]) => wide || name === 'HOST');
  return tableOf(nodes, {
    NODE: ({ id }) => id,
    STATE: ({ state, cordoned }) => (cordoned ? `${state},cordoned` : state),
    ...Object.fromEntries(addressColumns),
    CPU: ({ cpuPercent }) => (cpuPercent === undefined ? null : `${cpuPercent}%`),
    'FREE DISK': ({ availableBytes: bytes }) => (bytes === undefined ? null : formatSize(bytes)),
    LEADERS: ({ leaders }) => leaders,
    REPLICAS: ({ replicas }) => replicas,
    UPTIME: ({ uptimeMs }) => formatDuration(uptimeMs),
    VERSION: ({ version }) => version,
  });
}

/** Lists node IDs in order, with learners in parentheses. */
const formatMembers = (members: ShardStatus['members']): string =>
  [...members]
    .sort((a, b) => a.node - b.node)
    .map((member) => (member.role === 'voter' ? `${member.node}` : `(${member.node})`))
    .join(' ');

/** The lag is unknown for a replica that has not reported, and without a leader. */
function maxLag({ leader, members }: ShardStatus): number | null {
  if (leader === null) return null;
  return Math.max(0, ...members.filter(({ state }) => state !== 'down').map(({ lag }) => lag));
}

const ifReported = (cell: (shard: ShardStatus) => Cell) => (shard: ShardStatus) =>
  hasReport(shard) ? cell(shard) : null;

export function shardsTable(shards: readonly ShardStatus[], { wide }: TableOptions): string {
  return tableOf(shards, {
    SHARD: ({ id }) => (id === 0 ? 'meta' : id),
    SLOTS: ({ id, slots }) => (id === 0 ? '-' : `${slots[0]}-${slots[1]}`),
    STATE: ({ state }) => state,
    LEADER: ({ leader }) => leader,
    ...(shards.some(({ pinnedTo }) => pinnedTo !== undefined) && {
      'PINNED TO': ({ pinnedTo }: ShardStatus) => pinnedTo ?? null,
    }),
    ...(wide && {
      TERM: ifReported(({ term }) => term),
      COMMIT: ifReported(({ commit }) => commit),
      APPLIED: ifReported(({ applied }) => applied),
    }),
    LAG: maxLag,
    KEYS: ifReported(({ keys }) => keys),
    SIZE: ifReported(({ bytes }) => formatSize(bytes)),
    'READS/S': ifReported(({ readsPerSecond }) => Math.round(readsPerSecond)),
    'WRITES/S': ifReported(({ writesPerSecond }) => Math.round(writesPerSecond)),
    NODES: ({ members }) => formatMembers(members),
    MISSING: ({ members }) =>
      formatMembers(members.filter(({ state }) => state === 'down')) || null,
  });
}

function indexLines(indexes: readonly IndexStatus[]): string[] {
  if (indexes.length === 0) return [];
  return [
    '',
    tableOf(indexes, {
      INDEX: ({ name }) => name,
      STATE: ({ state, progress }) =>
        state === 'filling' ? `filling ${Math.floor(100 * progress)}%` : state,
      DOCUMENTS: ({ documents }) => documents,
      FAILURES: ({ failures }) => failures,
      PENDING: ({ pendingKeys }) => pendingKeys,
      SIZE: ({ bytes }) => formatSize(bytes),
      'FILLING ON': ({ fillingNodes }) => fillingNodes.join(' ') || null,
    }),
  ];
}

const hotKeyName = (hot: HotKey): string =>
  'key' in hot ? escapeText(hot.key) : `base64 ${hot.keyBase64}`;

/** Lists the hot keys of each shard. Returns null if there are none. */
export function hotKeysTable(shards: readonly ShardStatus[]): string | null {
  const rows = shards.flatMap(({ id, hottest = [] }) =>
    hottest.map((hot) => [id, hotKeyName(hot), hot.database, hot.requestsPerSecond]),
  );
  return rows.length === 0 ? null : table(['SHARD', 'HOT KEY', 'DATABASE', 'REQUESTS/S'], rows);
}

/** A torn tail loses no acknowledged data, but frequent ones can indicate a bad disk. */
const tornTailWarning = ({ id, tornTail }: NodeStatus): string[] =>
  tornTail === undefined
    ? []
    : [
        `node ${id} truncated a torn WAL tail at startup: ${tornTail.segment} at byte ` +
          `${tornTail.offset}`,
      ];

function clockWarnings(nodes: readonly NodeStatus[]): string[] {
  const warnings = nodes.flatMap(({ id, clockSkewMs: ms }) =>
    ms === undefined
      ? []
      : `clock skew: node ${id} is ${formatDuration(Math.abs(ms))} ${ms > 0 ? 'ahead of' : 'behind'} the cluster`,
  );
  const offsetMs = nodes.find((node) => node.wallOffsetMs !== undefined)?.wallOffsetMs;
  if (offsetMs === undefined) return warnings;
  const jump = `${offsetMs > 0 ? 'forward' : 'back'} by ${formatDuration(Math.abs(offsetMs))}`;
  return [...warnings, `the wall clocks have jumped ${jump}; keys kept their TTLs`];
}

/** Makes fault injection visible, so that it is not left enabled by accident. */
function faultInjectionWarning({ id, faults }: NodeStatus): string[] {
  if (faults === undefined) return [];
  const { disk, clockOffsetMs } = faults;
  const slow = disk.delayMs === undefined ? '' : ` by ${disk.delayMs} ms`;
  const active = [
    ...(disk.kind === 'none' ? [] : [`disk ${disk.kind}${slow}`]),
    ...(clockOffsetMs === 0 ? [] : [`clock off by ${clockOffsetMs} ms`]),
  ];
  const warning = `node ${id} has fault injection enabled (serve --inject-faults)`;
  return [active.length === 0 ? warning : `${warning}, active: ${active.join(', ')}`];
}

function memoryLines(nodes: readonly NodeStatus[]): string[] {
  const rows = nodes.flatMap(({ id, memory }): Cell[][] => {
    if (memory === undefined) return [];
    const { residentBytes, limitBytes, source, sharedBytes, usedBytes } = memory;
    const largest = Object.entries(usedBytes)
      .filter(([, bytes]) => bytes >= KIB * KIB)
      .sort(([, a], [, b]) => b - a)
      .map(([component, bytes]) => `${component} ${formatSize(bytes)}`);
    const resident = residentBytes === 0 ? null : formatSize(residentBytes);
    const limit = `${formatSize(limitBytes)} (${source})`;
    const { cacheHits = 0, cacheMisses = 0 } = memory;
    const lookups = cacheHits + cacheMisses;
    const hitRate = lookups === 0 ? null : `${((100 * cacheHits) / lookups).toFixed(1)}%`;
    return [[id, resident, limit, formatSize(sharedBytes), hitRate, largest.join(', ') || null]];
  });
  const columns = ['NODE', 'MEMORY', 'LIMIT', 'FOR REQUESTS', 'CACHE HITS', 'USED BY'];
  return rows.length === 0 ? [] : ['', table(columns, rows)];
}

const findingLines = ({ kind, summary, remedy, hotKey }: Finding): string[] => [
  '',
  `${kind}: ${summary}`,
  ...(hotKey ? [`  Key: ${hotKeyName(hotKey)} (database ${hotKey.database})`] : []),
  `  ${remedy}`,
];

function lastBackupLine({ cluster: { lastBackupAt } }: ClusterStatus): string[] {
  if (lastBackupAt === undefined) return [];
  if (lastBackupAt === 0) return ['last backup: none'];
  return [`last backup: ${formatDuration(Math.max(0, Date.now() - lastBackupAt))} ago`];
}

function lastPointLine({ cluster: { archive } }: ClusterStatus): string[] {
  if (archive === undefined) return [];
  const { running, lastPointAgeMs, damage } = archive;
  const age = lastPointAgeMs === undefined ? 'none yet' : `${formatDuration(lastPointAgeMs)} ago`;
  const state = `archiver ${running ? 'running' : 'stopped'}${damage ? ', archive damaged' : ''}`;
  return [`last restorable point: ${age} (${state})`];
}

/** Warnings leave the health at `ok`, and the tables can push them off the screen. */
function findingsHint({ findings = [] }: ClusterStatus): string {
  const kinds = findings
    .map(({ kind }) => kind)
    .filter((kind) => FINDING_SEVERITY[kind] !== 'info');
  return kinds.length === 0 ? '' : ` (see below: ${[...new Set(kinds)].join(', ')})`;
}

export const nodeWarnings = (nodes: readonly NodeStatus[]): string[] => [
  ...nodes.flatMap(tornTailWarning),
  ...clockWarnings(nodes),
  ...nodes.flatMap(faultInjectionWarning),
];

export function statusTable(status: ClusterStatus, options: TableOptions = {}): string {
  const { name, id, version, health } = status.cluster;
  const problem = describeHealthProblem(status);
  return [
    `cluster ${name} (${id}), version ${version}: ${health}${problem === null ? '' : `, ${problem}`}${findingsHint(status)}`,
    ...lastBackupLine(status),
    ...lastPointLine(status),
    '',
    nodesTable(status.nodes, options),
    ...nodeWarnings(status.nodes),
    ...memoryLines(status.nodes),
    '',
    shardsTable([status.meta, ...status.shards], options),
    ...indexLines(status.indexes ?? []),
    ...(status.findings ?? []).flatMap(findingLines),
  ].join('\n');
}
