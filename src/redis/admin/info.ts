/** Builds the INFO reply: sections of `name:value` lines. */
import { totalmem } from 'node:os';
import { type Fields, formatFields, MODULE_FIELDS, REDIS_VERSION } from '../../api/info.js';
import { toByteKey } from '../../common/bytes.js';
import { NameSet } from '../../common/map-key.js';
import { SLOTS_PER_BUCKET } from '../../shard/slot.js';
import type { Client } from '../connection/client.js';
import { currentSlotMap, isInShare } from '../discovery/slot-maps.js';
import { connectedReplicas, type RespShardInfo, redisNodeId } from '../discovery/topology.js';
import type { LocalCall, RegisteredCommand, RespContext } from '../registry.js';
import type { LocalStats, RespNodeView } from '../types.js';

interface InfoRequest extends LocalCall {
  readonly localStats: LocalStats;
  /** Stands in for the shards of which this node has no voter. */
  readonly remoteShards: LocalStats['shards'];
}

function formatBytes(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log2(bytes) / 10));
  return power < 1 ? `${bytes}B` : `${(bytes / 1024 ** power).toFixed(2)}${' KMGT'[power]}`;
}

/** The memory held by the unread requests and unsent replies of all clients, in bytes. */
export const clientBytes = ({ clients }: RespContext): number =>
  clients.all().reduce((sum, { control }) => sum + control.unreadBytes + control.unsentBytes, 0);

function server({ context, client }: InfoRequest): Fields {
  const { node, clock, startedAt } = context;
  const seconds = Math.floor((clock.monotonic() - startedAt) / 1000);
  return [
    ['redis_version', REDIS_VERSION],
    ['redis_mode', client.mode],
    ['rkv_version', node.release],
    ['rkv_node_id', node.nodeId],
    ['rkv_cluster_id', node.clusterId],
    ['os', `${process.platform} ${process.arch}`],
    ['arch_bits', 64],
    ['multiplexing_api', 'libuv'],
    ['node_version', process.version],
    ['process_id', process.pid],
    ['run_id', context.stats.runId],
    ['tcp_port', client.localAddress.slice(client.localAddress.lastIndexOf(':') + 1)],
    ['server_time_usec', Math.floor(clock.wall() * 1000)],
    ['uptime_in_seconds', seconds],
    ['uptime_in_days', Math.floor(seconds / 86_400)],
    ['executable', process.execPath],
    ['config_file', ''],
  ];
}

/** Bounds the work of INFO. Watched keys beyond this size count once for each client. */
const MAX_COMPARED_WATCH_BYTES = 1024 * 1024;

function countWatchedKeys(all: readonly Client[]): number {
  const distinct = new NameSet();
  let comparedBytes = 0;
  let uncompared = 0;
  for (const { watched, watchedBytes } of all) {
    if (watched === null) continue;
    if (comparedBytes + watchedBytes > MAX_COMPARED_WATCH_BYTES) uncompared += watched.size;
    else {
      comparedBytes += watchedBytes;
      for (const name of watched.keys()) distinct.add(name);
    }
  }
  return distinct.size + uncompared;
}

function clients({ context }: InfoRequest): Fields {
  const all = context.clients.all();
  const largest = (buffer: 'unreadBytes' | 'unsentBytes'): number =>
    Math.max(0, ...all.slice(0, 1000).map(({ control }) => control[buffer]));
  return [
    ['connected_clients', all.length],
    ['cluster_connections', 0],
    ['maxclients', context.limits.connections],
    ['client_recent_max_input_buffer', largest('unreadBytes')],
    ['client_recent_max_output_buffer', largest('unsentBytes')],
    ['blocked_clients', all.filter(({ waiter }) => waiter?.isBlocked).length],
    ['tracking_clients', context.tracking.trackers.size],
    ['pubsub_clients', all.filter(({ isSubscribed }) => isSubscribed).length],
    ['watching_clients', all.filter((client) => client.watched !== null).length],
    ['total_watched_keys', countWatchedKeys(all)],
  ];
}

function memory({ context, localStats }: InfoRequest): Fields {
  const { used, peak, rss } = context.stats.memory();
  const budget = context.node.memoryStatus();
  const dataset = localStats.shards.reduce((sum, shard) => sum + shard.bytes, 0);
  return [
    ['used_memory', used],
    ['used_memory_human', formatBytes(used)],
    ['used_memory_rss', rss],
    ['used_memory_rss_human', formatBytes(rss)],
    ['used_memory_peak', peak],
    ['used_memory_peak_human', formatBytes(peak)],
    ['used_memory_peak_perc', `${((100 * used) / peak).toFixed(2)}%`],
    ['used_memory_dataset', dataset],
    ['total_system_memory', totalmem()],
    ['total_system_memory_human', formatBytes(totalmem())],
    ['maxmemory', 0],
    ['maxmemory_human', '0B'],
    ['maxmemory_policy', 'noeviction'],
    ['mem_fragmentation_ratio', (rss / used).toFixed(2)],
    ['mem_fragmentation_bytes', rss - used],
    ['mem_clients_normal', clientBytes(context)],
    ['mem_allocator', 'v8'],
    // Not `maxmemory`, which tools take for a limit on the data.
    ['rkv_memory_limit', budget.limitBytes],
    ['rkv_cache_hits', budget.cacheHits ?? 0],
    ['rkv_cache_misses', budget.cacheMisses ?? 0],
    ['rkv_memory_limit_source', budget.source],
    ['rkv_memory_shared', budget.sharedBytes],
    ...Object.entries(budget.usedBytes).map(
      ([name, bytes]) =>
        [`rkv_memory_${name.replace(/[A-Z]/g, '_$&').toLowerCase()}`, bytes] as const,
    ),
  ];
}

/** The WAL is reported as the append-only file. Every acknowledged write is already saved. */
const persistence = ({ context, localStats: { wal } }: InfoRequest): Fields => [
  ['loading', 0],
  ['async_loading', 0],
  ['rdb_changes_since_last_save', 0],
  ['rdb_bgsave_in_progress', 0],
  ['rdb_last_save_time', Math.floor(context.node.now() / 1000)],
  ['rdb_last_bgsave_time_sec', -1],
  ['rdb_current_bgsave_time_sec', -1],
  ['rdb_last_bgsave_status', 'ok'],
  ['aof_enabled', wal === null ? 0 : 1],
  ['aof_current_size', wal?.bytes ?? 0],
  ['aof_rewrite_in_progress', 0],
  ['aof_rewrite_scheduled', 0],
  ['aof_last_rewrite_time_sec', -1],
  ['aof_current_rewrite_time_sec', -1],
  ['aof_last_bgrewrite_status', 'ok'],
  ['aof_last_write_status', wal?.writable === false ? 'err' : 'ok'],
];

function stats({ context, localStats }: InfoRequest): Fields {
  const { clients: all, stats: counters, clock } = context;
  const denials = context.aclLog.counts;
  const rates = counters.rates(clock.monotonic());
  return [
    ['total_connections_received', all.accepted],
    ['total_commands_processed', counters.commands],
    ['instantaneous_ops_per_sec', Math.round(rates.commands)],
    ['total_net_input_bytes', counters.inputBytes],
    ['total_net_output_bytes', counters.outputBytes],
    ['instantaneous_input_kbps', (rates.inputBytes / 1024).toFixed(2)],
    ['instantaneous_output_kbps', (rates.outputBytes / 1024).toFixed(2)],
    ['rejected_connections', all.rejected],
    ['client_output_buffer_limit_disconnections', counters.outputLimitDisconnects],
    ['sync_full', 0],
    ['sync_partial_ok', 0],
    ['sync_partial_err', 0],
    ['expired_keys', localStats.expiredKeys - counters.expiredKeysAtReset],
    ['evicted_keys', 0],
    ['evicted_clients', context.pool.memory.evictions],
    ['keyspace_hits', counters.keyspaceHits],
    ['keyspace_misses', counters.keyspaceMisses],
    ['tracking_total_keys', context.tracking.table.size],
    ['tracking_total_items', context.tracking.table.items],
    ['tracking_total_prefixes', context.tracking.byPrefix.size],
    ['total_error_replies', counters.errorReplies],
    ['unexpected_error_replies', counters.unexpectedErrorReplies],
    ['pubsub_channels', context.subscriptions.byName('channel').size],
    ['pubsub_patterns', context.subscriptions.byName('pattern').size],
    ['pubsubshard_channels', context.subscriptions.byName('shard').size],
    ['latest_fork_usec', 0],
    ['total_forks', 0],
    ['acl_access_denied_auth', denials.get('auth') ?? 0],
    ['acl_access_denied_cmd', denials.get('command') ?? 0],
    ['acl_access_denied_key', denials.get('key') ?? 0],
    ['acl_access_denied_channel', denials.get('channel') ?? 0],
    ['rkv_forwarded_requests', localStats.forwarded],
  ];
}

function replication({ context, client, localStats }: InfoRequest): Fields {
  const applied = localStats.shards.reduce((sum, shard) => sum + shard.applied, 0);
  const replicas = connectedReplicas(context.node, client);
  return [
    // Not `slave`: load balancers would send reads here, and StackExchange.Redis would keep
    // refusing writes after the node has recovered.
    ['role', context.node.isIsolated() ? 'isolated' : 'master'],
    ['connected_slaves', replicas.length],
    ...replicas.map(
      ({ host, port }, i) =>
        [`slave${i}`, `ip=${host},port=${port},state=online,offset=${applied},lag=0`] as const,
    ),
    ['master_failover_state', 'no-failover'],
    ['master_replid', redisNodeId(context.node.clusterId, 0)],
    ['master_repl_offset', applied],
    ['repl_backlog_active', 0],
    ['rkv_shards_led', localStats.shards.filter((shard) => shard.isLeader).length],
    ['rkv_replicas', localStats.shards.length],
  ];
}

function cpu(): Fields {
  const { user, system } = process.cpuUsage();
  return [
    ['used_cpu_sys', (system / 1e6).toFixed(6)],
    ['used_cpu_user', (user / 1e6).toFixed(6)],
    ['used_cpu_sys_children', '0.000000'],
    ['used_cpu_user_children', '0.000000'],
  ];
}

function commandstats({ context }: InfoRequest): Fields {
  const fields: [string, string][] = [];
  for (const { fullName, stats } of context.registry.all) {
    const { calls, microseconds, rejected, failed } = stats;
    if (calls === 0 && rejected === 0) continue;
    const perCall = calls === 0 ? 0 : microseconds / calls;
    fields.push([
      `cmdstat_${fullName}`,
      `calls=${calls},usec=${Math.round(microseconds)},usec_per_call=${perCall.toFixed(2)},` +
        `rejected_calls=${rejected},failed_calls=${failed}`,
    ]);
  }
  return fields;
}

const latencystats = ({ context }: InfoRequest): Fields =>
  timedCommands(context).map(({ fullName, stats: { histogram } }) => [
    `latency_percentiles_usec_${fullName}`,
    [50, 99, 99.9].map((p) => `p${p}=${percentile(histogram, p).toFixed(3)}`).join(),
  ]);

/** The commands and subcommands that have a duration in their histogram. */
export const timedCommands = ({ registry }: RespContext): RegisteredCommand[] =>
  registry.runnable.filter(({ stats }) => stats.histogram.some(Boolean));

/** Interpolates within a bucket of `CommandStats.histogram`. */
function percentile(histogram: Float64Array, percent: number): number {
  let rank = (histogram.reduce((sum, count) => sum + count) * percent) / 100;
  let i = 0;
  while (rank > (histogram[i] as number)) rank -= histogram[i++] as number;
  return 2 ** (i - 1) * (1 + rank / (histogram[i] as number));
}

/** Counts each shard once. Cluster clients add up the masters, so they get only this node's share. */
function keyspace({ localStats, remoteShards, client, context: { node } }: InfoRequest): Fields {
  let shards = [
    ...new Map([...localStats.shards, ...remoteShards].map((it) => [it.id, it])).values(),
  ];
  if (client.mode === 'cluster') {
    const map = currentSlotMap(node);
    const own = node
      .shards()
      .filter(({ firstSlot }) => isInShare(map, node.nodeId, firstSlot / SLOTS_PER_BUCKET));
    shards = shards.filter(({ id }) => own.some((shard) => shard.id === id));
  }
  const fields: [string, string][] = [];
  const databases = shards[0]?.keys.length ?? 0;
  for (let database = 0; database < databases; database++) {
    const keys = shards.reduce((sum, shard) => sum + (shard.keys[database] ?? 0), 0);
    const expires = shards.reduce((sum, shard) => sum + (shard.expires[database] ?? 0), 0);
    if (keys > 0) fields.push([`db${database}`, `keys=${keys},expires=${expires},avg_ttl=0`]);
  }
  return fields;
}

/** Asks one voter, preferably the leader, for the counts of each shard. */
async function fetchShards(
  node: RespNodeView,
  shards: readonly RespShardInfo[],
): Promise<LocalStats['shards']> {
  const alive = new Set(node.nodes().flatMap(({ id, alive }) => (alive ? [id] : [])));
  const sources = shards.flatMap(
    ({ leader, nodes }) => [leader, ...nodes].find((id) => id !== null && alive.has(id)) ?? [],
  );
  const replicas = await node.peerReplicas([...new Set(sources)]);
  // A node that was asked about another shard may have an outdated replica of this one.
  const newestFirst = replicas.toSorted((a, b) => b.applied - a.applied);
  return shards.flatMap((shard) => newestFirst.find(({ id }) => id === shard.id) ?? []);
}

/** By title. */
type Sections = Readonly<Record<string, (request: InfoRequest) => Fields>>;

const SECTIONS: Sections = {
  Server: server,
  Clients: clients,
  Memory: memory,
  Persistence: persistence,
  Stats: stats,
  Replication: replication,
  CPU: cpu,
  Modules: () => MODULE_FIELDS,
  Commandstats: commandstats,
  Errorstats: ({ context: { stats } }) =>
    [...stats.errors].map(([prefix, count]) => [`errorstat_${prefix}`, `count=${count}`]),
  Latencystats: latencystats,
  Cluster: ({ client }) => [['cluster_enabled', client.mode === 'cluster' ? 1 : 0]],
  Keyspace: keyspace,
};

/** Shown only if requested by name or with `all`. */
const EXTRA_SECTIONS = ['Commandstats', 'Latencystats'];

/** The sections that the Sentinel port has before its own. */
export const SENTINEL_SECTIONS = { Server: server, Clients: clients, Stats: stats, CPU: cpu };

/** Replies with the sections that the arguments name, or with the default sections. */
export function writeInfo(call: LocalCall, available = SECTIONS): void | Promise<void> {
  const { node } = call.context;
  const names = new Set(call.args.map((arg) => toByteKey(arg).toLowerCase()));
  const includesAllSections = names.has('all') || names.has('everything');
  const defaults = names.size === 0 || names.has('default');
  const selected = Object.entries(available).filter(
    ([title]) =>
      names.has(title.toLowerCase()) ||
      includesAllSections ||
      (defaults && !EXTRA_SECTIONS.includes(title)),
  );
  const write = (remoteShards: LocalStats['shards']): void => {
    const request = { ...call, localStats: node.localStats(), remoteShards };
    const sections = selected.map(
      ([title, fields]) => `# ${title}\r\n${formatFields(fields(request))}`,
    );
    call.out.verbatim(sections.join('\r\n'));
  };
  const countsAllKeys =
    call.client.mode !== 'cluster' && selected.some(([, fields]) => fields === keyspace);
  const remote = countsAllKeys
    ? node.shards().filter(({ nodes }) => !nodes.includes(node.nodeId))
    : [];
  if (remote.length === 0) return write([]);
  return fetchShards(node, remote).then(async (shards) => {
    // If no peer can be asked, a flood of INFO would otherwise never yield to the event loop.
    await call.context.scheduler.nextSlice();
    write(shards);
  });
}
