/** All options, in the order in which help and configs/reference.yaml show them. */
import { DEFAULT_PEER_NAME } from '../api/tls.js';
import type { IntRange, OptionSpec, Unit } from './option-spec.js';
import { GIB, KIB, MIB } from './units.js';

const HOUR = 3_600_000;

const integer = (unit: Unit) => (defaultValue: number, range: IntRange) =>
  ({ type: 'int', unit, default: defaultValue, ...range }) as const;
const count = integer('count');
const duration = integer('ms');
const size = integer('bytes');
const rate = integer('bytes/s');

/** An integer that CONFIG SET can change too. */
const parameter = (redisName: string, value: number, max = Number.MAX_SAFE_INTEGER) =>
  ({ ...count(value, { min: 0, max }), dynamic: true, redisName }) as const;

const flag = (help: string) => ({ type: 'bool', default: false, help }) as const;
const text = <Default extends string | null>(defaultValue: Default, help: string) =>
  ({ type: 'text', default: defaultValue, help }) as const;
const path = <Default extends string | null>(defaultValue: Default, help: string) =>
  ({ type: 'path', default: defaultValue, help }) as const;

const listener = (port: number, help: string) =>
  ({ type: 'address', default: `127.0.0.1:${port}`, help }) as const;
const optionalListener = (port: number, help: string) =>
  ({ ...listener(port, help), mayBeOff: true }) as const;
const advertised = (name: string) =>
  ({
    type: 'address',
    default: null,
    help: `Advertised ${name} address. Defaults to the listen address.`,
  }) as const;

export const OPTION_SPECS = {
  // Identity, data directory, addresses and logging.
  nodeId: {
    ...count(1, { min: 1, max: 65_535 }),
    help: 'Unique ID of this node. Do not reuse it with a different data directory.',
  },
  clusterName: text(
    'default',
    'Name of the cluster. A node with --ordinal joins only a cluster of this name.',
  ),
  clusterId: text(null, 'Cluster ID. Defaults to the one in the data directory, or a new one.'),
  dataDir: path(
    './data',
    'Data directory, created with mode 0700. With --config, the default is beside that file.',
  ),
  engine: {
    type: 'enum',
    values: ['level', 'memory'],
    default: 'level',
    help:
      'Storage engine. With `memory`, a restarted node is empty and must rejoin as a new ' +
      'member.',
  },
  allowStockLeveldb: flag(
    'Use the stock LevelDB if the patched one does not load. A damaged table can then return overwritten values.',
  ),
  holdClusterVersion: flag(
    'Keep the cluster version from rising, so that an upgrade can still be rolled back.',
  ),
  listenGrpc: listener(
    7410,
    'Listen address for gRPC (the CLI and the TypeScript client). Port 0 picks a free port.',
  ),
  listenRedis: optionalListener(
    7411,
    'Listen address for Redis clients, or `off`. Serves every key without redirects.',
  ),
  listenHttp: optionalListener(7412, 'Listen address for HTTP, or `off`.'),
  listenPeer: listener(7413, 'Listen address for other nodes, as used in --bootstrap and --join.'),
  listenRedisCluster: optionalListener(
    7414,
    'Listen address for Redis Cluster clients, or `off`. Redirects to the leader with MOVED.',
  ),
  listenSentinel: optionalListener(7415, 'Listen address for Redis Sentinel discovery, or `off`.'),
  advertiseHost: text(
    null,
    'Host name or IP address to advertise for every listener, each with its own port.',
  ),
  advertiseGrpc: advertised('gRPC'),
  advertiseRedis: advertised('Redis'),
  advertiseHttp: advertised('HTTP'),
  advertisePeer: advertised('peer'),
  advertiseRedisCluster: advertised('Redis Cluster'),
  advertiseSentinel: advertised('Sentinel'),
  insecureListen: flag(
    'Allow non-loopback listen addresses without TLS or without authentication.',
  ),
  logLevel: {
    type: 'enum',
    values: ['trace', 'debug', 'info', 'warn', 'error', 'silent'],
    default: 'info',
    dynamic: true,
    redisName: 'loglevel',
    help: 'Minimum log level.',
  },
  logFormat: {
    type: 'enum',
    values: ['auto', 'json', 'pretty'],
    default: 'auto',
    help: 'Log format. `auto` is pretty on a terminal and JSON lines otherwise.',
  },

  // TLS.
  tlsCertFile: path(
    null,
    'PEM certificate chain of this node. Enables TLS on every port. Reloaded on change.',
  ),
  tlsKeyFile: path(null, 'Unencrypted PEM private key of this node.'),
  tlsCaFile: path(null, 'PEM certificates of the CAs that sign node and client certificates.'),
  tlsPeerNames: text(
    DEFAULT_PEER_NAME,
    "Comma-separated names. A node's certificate must have one as a DNS name or common name.",
  ),
  tlsClientAuth: flag(
    'Require a certificate signed by the CA from Redis, HTTP and gRPC clients too.',
  ),

  // Shards, Raft and the peer transport.
  shards: {
    ...count(1, { min: 1, max: 256 }),
    default: 'auto',
    immutable: true,
    help: 'Initial number of shards. auto is one, which the balancer splits for size or load. See `rkv shard split`.',
  },
  replicas: {
    ...count(3, { min: 1, max: 7 }),
    help: 'Replicas per shard in a new cluster. Must be odd; reduced if there are too few nodes.',
  },
  leaderLeases: {
    type: 'enum',
    values: ['on', 'off'],
    default: 'off',
    dynamic: true,
    help: 'Let leaders serve reads without a quorum round trip. A machine that is frozen together with its clocks can then serve stale reads.',
  },
  electionMs: {
    ...duration(1000, { min: 250, max: 60_000 }),
    help: 'Election timeout, a multiple of 50 ms, randomized up to twice this value. Use at least ten round trips between nodes, and the same value on all of them.',
  },
  snapshotBytesPerSecond: {
    ...rate(64 * MIB, { min: 64 * KIB, max: 10 * GIB }),
    dynamic: true,
    help: 'Rate limit for all snapshots that a node sends.',
  },
  jobBytesPerSecond: {
    ...rate(20 * MIB, { min: 64 * KIB, max: 10 * GIB }),
    dynamic: true,
    help: 'Per-node rate limit for copying shards to new replicas. Lagging replicas are exempt.',
  },
  keepaliveMs: {
    ...duration(3000, { min: 100, max: HOUR }),
    hidden: true,
    help: 'Keepalive ping interval and timeout for idle connections between nodes.',
  },

  // The WAL, the store and memory.
  segmentBytes: {
    ...size(16 * MIB, { min: MIB, max: GIB }),
    hidden: true,
    help: 'Size of a WAL segment. Segments are preallocated.',
  },
  logBytesPerGroup: {
    ...size(GIB, { min: MIB, max: 4 * GIB }),
    hidden: true,
    help: 'Maximum Raft log retained per group. Followers that lag further receive a snapshot.',
  },
  pageBytes: {
    ...size(KIB, { min: 32, max: 16 * KIB }),
    hidden: true,
    help: 'Leaf page size of new hashes, sets and sorted sets. Lists and streams use four times this.',
  },
  flushBytes: {
    ...size(4 * MIB, { min: 64 * KIB, max: 16 * MIB }),
    hidden: true,
    help: 'Flush applied changes to the store when they reach this size.',
  },
  flushAgeMs: {
    ...duration(1000, { min: 10, max: 60_000 }),
    hidden: true,
    help: 'Flush applied changes to the store when the oldest reaches this age.',
  },
  memory: {
    ...size(0, { min: 0, max: 1024 * GIB }),
    help:
      'Memory limit of the node, including caches, client buffers, scripts and long commands. At least ' +
      "320MiB. 0 means 90% of the container's limit, or 1536MiB without one.",
  },
  diskReserveBytes: {
    type: 'int',
    unit: 'bytes',
    default: 'auto',
    min: 0,
    max: 1024 * GIB,
    help: 'Reject writes that add data (error FULL) when free disk space is below this. auto is 256 MiB, or 5% of the data on disk if that is more.',
  },
  digestEveryMs: {
    ...duration(10_000, { min: 100, max: HOUR }),
    hidden: true,
    help: 'Interval between replica consistency checks of a modified shard.',
  },
  scrubBytesPerSecond: {
    ...rate(5 * MIB, { min: 64 * KIB, max: 10 * GIB }),
    dynamic: true,
    hidden: true,
    help: 'Rate limit for the scrubber, which verifies stored records against their digests. Each record counts 1 KiB extra.',
  },

  // Client connections and requests.
  maxConnections: {
    ...count(10_000, { min: 1, max: 1_000_000 }),
    dynamic: true,
    redisName: 'maxclients',
    help: 'Maximum client connections per API, shared fairly among users once reached. Reduced if the open-file limit is too low.',
  },
  requestTimeoutMs: {
    ...duration(5000, { min: 10, max: HOUR }),
    dynamic: true,
    help: 'Timeout for requests that do not specify one. Redis commands get more time during a rebalance.',
  },
  scriptTimeoutMs: {
    ...duration(30_000, { min: 100, max: 300_000 }),
    dynamic: true,
    help: 'How long a Lua script may execute, not counting its waits for data. A script that exceeds it writes nothing.',
  },
  longCommandTimeoutMs: {
    ...duration(120_000, { min: 100, max: HOUR }),
    dynamic: true,
    help: 'How long a command may run, including its waits for data, and how long it may wait for a worker thread. A script gets at least --script-timeout-ms.',
  },
  longCommandWorkers: {
    ...count(4, { min: 2, max: 64 }),
    help: 'Maximum worker threads for long commands. One user may occupy all but one, and one script half of them.',
  },
  shortCommandSteps: {
    ...count(2 ** 21, { min: 1, max: 2 ** 25 }),
    hidden: true,
    help: 'Work, in steps of about 10 ns, beyond which a command moves to a worker thread.',
  },
  chunkEdits: {
    ...count(4096, { min: 1, max: 2 ** 16 }),
    hidden: true,
    help: "Size of a chunk of a long command's writes, in edits of neighboring elements.",
  },
  receiveTimeoutMs: {
    ...duration(30_000, { min: 100, max: HOUR }),
    hidden: true,
    help: 'Time allowed for a client to finish sending an HTTP or gRPC request.',
  },
  watchRetentionMs: {
    ...duration(300_000, { min: 30_000, max: 7 * 24 * HOUR }),
    help: 'How long after disconnecting a watcher can resume. Use the same value on all nodes.',
  },
  watchHistoryBytes: {
    ...size(32 * MIB, { min: 1024, max: GIB }),
    help: 'Changes to watched keys to retain, in memory and on disk. A shard gets its share, but at least a quarter. The last 5 seconds may use 12 times as much. A small --memory lowers both.',
  },
  grpcReflection: {
    type: 'enum',
    values: ['loopback', 'always', 'never'],
    default: 'loopback',
    help: 'When to serve gRPC reflection. `loopback` requires a loopback listen address.',
  },
  httpAllowedHosts: text(
    null,
    'Extra host names that HTTP clients may use, comma-separated, or `*` for any.',
  ),

  // Access control. The users themselves are stored in the cluster.
  adminPasswordFile: path(
    null,
    'Require a login. If the cluster has no users, create `admin` with the password in this file.',
  ),
  peerSecretFile: path(
    null,
    'The secret that nodes without TLS prove to each other. A cluster with users and several nodes needs the same file on each.',
  ),
  resetAdminPassword: flag(
    'At startup, give `admin` all rights and the password in adminPasswordFile.',
  ),

  // The Redis protocol server.
  redisOrder: {
    type: 'enum',
    values: ['connection', 'slot'],
    default: 'connection',
    dynamic: true,
    help: 'Which pipelined Redis commands take effect in order: all of a connection, or only those on the same hash slot, which lets shared connections scale with the shards.',
  },
  redisStaleReadMs: {
    ...duration(0, { min: 0, max: HOUR }),
    dynamic: true,
    help: 'Maximum staleness of reads on a Redis connection in READONLY mode. With 0, they are linearizable.',
  },
  sentinelMasterName: text(
    'mymaster',
    'The master name that Redis Sentinel clients ask for. Use the same value on every node.',
  ),
  notifyKeyspaceEvents: {
    type: 'text',
    default: null,
    dynamic: true,
    redisName: 'notify-keyspace-events',
    help: 'Redis keyspace notifications to send, such as KEA. Unset: none.',
  },
  searchDefaultDialect: {
    ...parameter('search-default-dialect', 1, 2),
    min: 1,
    help: 'The syntax of a search query that has no DIALECT: 1 or 2.',
  },
  slowlogThresholdUs: {
    ...parameter('slowlog-log-slower-than', 10_000),
    min: -1,
    help: 'Add commands that take this many microseconds to the slow log. -1 disables it.',
  },
  slowlogMaxLength: {
    ...parameter('slowlog-max-len', 128, 10_000),
    hidden: true,
    help: "Entries in each node's slow log.",
  },
  latencyThresholdMs: {
    ...parameter('latency-monitor-threshold', 0),
    unit: 'ms',
    hidden: true,
    help: 'Report commands that take this long in LATENCY. 0 disables it.',
  },
  aclLogMaxLength: {
    ...parameter('acllog-max-len', 128, 1024),
    hidden: true,
    help: "Entries in each node's ACL LOG.",
  },
  redisIdleSeconds: {
    ...parameter('timeout', 0, 2 ** 31 - 1),
    help: 'Close Redis connections that have been idle for this many seconds. 0 disables it.',
  },
  trackingMaxKeys: {
    ...parameter('tracking-table-max-keys', 1_000_000),
    hidden: true,
    help: 'Keys that each node tracks for client-side caching. With 0, only memory limits them.',
  },
  enableDebugCommand: flag('Enable the Redis DEBUG command. For testing only.'),

  // Automatic balancing, splitting and merging.
  balanceMs: {
    ...duration(5_000, { min: 100, max: HOUR, zeroDisables: true }),
    dynamic: true,
    help: 'Interval between balancer runs. 0 balances only on `rkv balance`.',
  },
  leaderZone: {
    type: 'text',
    default: null,
    dynamic: true,
    help: 'Preferred zone (the `zone` label) for shard leaders. Must be the same on all nodes.',
  },
  splitBytes: {
    type: 'int',
    unit: 'bytes',
    default: 'auto',
    min: MIB,
    max: 1024 * GIB,
    zeroDisables: true,
    dynamic: true,
    help: 'Split shards larger than this. auto is 5 GiB, or as much as can still be copied while every node holds all data. 0 disables it.',
  },
  splitLoad: {
    ...count(100, { min: 0, max: 1_000_000_000 }),
    dynamic: true,
    help: 'Split shards that exceed this many commands/s and saturate their leader, if other nodes could take the parts and requests would not span them. 0 disables it.',
  },
  mergeAfterMs: {
    ...duration(30_000, { min: 500, max: 24 * HOUR, zeroDisables: true }),
    dynamic: true,
    help: 'Undo an automatic split once its reason has been gone this long, or 20 times as long if that was load, or 2880 times for large shards if splitBytes is auto. 0 disables it.',
  },
} as const satisfies Record<string, OptionSpec>;

export type OptionName = keyof typeof OPTION_SPECS;

export const OPTION_NAMES = Object.keys(OPTION_SPECS) as OptionName[];

export function isOptionName(name: string): name is OptionName {
  return Object.hasOwn(OPTION_SPECS, name);
}

export const optionSpec = (name: OptionName): OptionSpec => OPTION_SPECS[name];
