# Every public option of `rkv serve` with its default. Do not edit: this file is generated from
# src/config/specs.ts by `npm run gen docs`.
#
# The same keys are valid under `options:` in a cluster file. Precedence: file < environment < flag.
# Immutable options are fixed when the data directory is created.
# Dynamic options can be overridden on all nodes, without a restart, by `rkv config set`.

# Unique ID of this node. Do not reuse it with a different data directory.
# an integer from 1 to 65535 · --node-id · RKV_NODE_ID
nodeId: 1

# Name of the cluster. A node with --ordinal joins only a cluster of this name.
# text · --cluster-name · RKV_CLUSTER_NAME
clusterName: default

# Cluster ID. Defaults to the one in the data directory, or a new one.
# text or null · --cluster-id · RKV_CLUSTER_ID
clusterId: null

# Data directory, created with mode 0700. With --config, the default is beside that file.
# a path · --data-dir · RKV_DATA_DIR
dataDir: ./data

# Storage engine. With `memory`, a restarted node is empty and must rejoin as a new member.
# one of level, memory · --engine · RKV_ENGINE
engine: level

# Use the stock LevelDB if the patched one does not load. A damaged table can then return overwritten values.
# true or false · --allow-stock-leveldb · RKV_ALLOW_STOCK_LEVELDB
allowStockLeveldb: false

# Keep the cluster version from rising, so that an upgrade can still be rolled back.
# true or false · --hold-cluster-version · RKV_HOLD_CLUSTER_VERSION
holdClusterVersion: false

# Listen address for gRPC (the CLI and the TypeScript client). Port 0 picks a free port.
# host:port · --listen-grpc · RKV_LISTEN_GRPC
listenGrpc: '127.0.0.1:7410'

# Listen address for Redis clients, or `off`. Serves every key without redirects.
# host:port or off · --listen-redis · RKV_LISTEN_REDIS
listenRedis: '127.0.0.1:7411'

# Listen address for HTTP, or `off`.
# host:port or off · --listen-http · RKV_LISTEN_HTTP
listenHttp: '127.0.0.1:7412'

# Listen address for other nodes, as used in --bootstrap and --join.
# host:port · --listen-peer · RKV_LISTEN_PEER
listenPeer: '127.0.0.1:7413'

# Listen address for Redis Cluster clients, or `off`. Redirects to the leader with MOVED.
# host:port or off · --listen-redis-cluster · RKV_LISTEN_REDIS_CLUSTER
listenRedisCluster: '127.0.0.1:7414'

# Listen address for Redis Sentinel discovery, or `off`.
# host:port or off · --listen-sentinel · RKV_LISTEN_SENTINEL
listenSentinel: '127.0.0.1:7415'

# Host name or IP address to advertise for every listener, each with its own port.
# text or null · --advertise-host · RKV_ADVERTISE_HOST
advertiseHost: null

# Advertised gRPC address. Defaults to the listen address.
# host:port or null · --advertise-grpc · RKV_ADVERTISE_GRPC
advertiseGrpc: null

# Advertised Redis address. Defaults to the listen address.
# host:port or null · --advertise-redis · RKV_ADVERTISE_REDIS
advertiseRedis: null

# Advertised HTTP address. Defaults to the listen address.
# host:port or null · --advertise-http · RKV_ADVERTISE_HTTP
advertiseHttp: null

# Advertised peer address. Defaults to the listen address.
# host:port or null · --advertise-peer · RKV_ADVERTISE_PEER
advertisePeer: null

# Advertised Redis Cluster address. Defaults to the listen address.
# host:port or null · --advertise-redis-cluster · RKV_ADVERTISE_REDIS_CLUSTER
advertiseRedisCluster: null

# Advertised Sentinel address. Defaults to the listen address.
# host:port or null · --advertise-sentinel · RKV_ADVERTISE_SENTINEL
advertiseSentinel: null

# Allow non-loopback listen addresses without TLS or without authentication.
# true or false · --insecure-listen · RKV_INSECURE_LISTEN
insecureListen: false

# Minimum log level.
# one of trace, debug, info, warn, error, silent · dynamic · --log-level · RKV_LOG_LEVEL
logLevel: info

# Log format. `auto` is pretty on a terminal and JSON lines otherwise.
# one of auto, json, pretty · --log-format · RKV_LOG_FORMAT
logFormat: auto

# PEM certificate chain of this node. Enables TLS on every port. Reloaded on change.
# a path · --tls-cert-file · RKV_TLS_CERT_FILE
tlsCertFile: null

# Unencrypted PEM private key of this node.
# a path · --tls-key-file · RKV_TLS_KEY_FILE
tlsKeyFile: null

# PEM certificates of the CAs that sign node and client certificates.
# a path · --tls-ca-file · RKV_TLS_CA_FILE
tlsCaFile: null

# Comma-separated names. A node's certificate must have one as a DNS name or common name.
# text · --tls-peer-names · RKV_TLS_PEER_NAMES
tlsPeerNames: rkv-node

# Require a certificate signed by the CA from Redis, HTTP and gRPC clients too.
# true or false · --tls-client-auth · RKV_TLS_CLIENT_AUTH
tlsClientAuth: false

# Initial number of shards. auto is one, which the balancer splits for size or load. See `rkv shard split`.
# an integer from 1 to 256, or auto · immutable · --shards · RKV_SHARDS
shards: auto

# Replicas per shard in a new cluster. Must be odd; reduced if there are too few nodes.
# an integer from 1 to 7 · --replicas · RKV_REPLICAS
replicas: 3

# Let leaders serve reads without a quorum round trip. A machine that is frozen together with its clocks can then serve stale reads.
# one of on, off · dynamic · --leader-leases · RKV_LEADER_LEASES
leaderLeases: off

# Election timeout, a multiple of 50 ms, randomized up to twice this value. Use at least ten round trips between nodes, and the same value on all of them.
# a duration from 250ms to 60000ms · --election-ms · RKV_ELECTION_MS
electionMs: 1000ms

# Rate limit for all snapshots that a node sends.
# a size from 64 KiB to 10 GiB · dynamic · --snapshot-bytes-per-second · RKV_SNAPSHOT_BYTES_PER_SECOND
snapshotBytesPerSecond: 64 MiB/s

# Per-node rate limit for copying shards to new replicas. Lagging replicas are exempt.
# a size from 64 KiB to 10 GiB · dynamic · --job-bytes-per-second · RKV_JOB_BYTES_PER_SECOND
jobBytesPerSecond: 20 MiB/s

# Memory limit of the node, including caches, client buffers, scripts and long commands. At least 320MiB. 0 means 90% of the container's limit, or 1536MiB without one.
# a size from 0 to 1024 GiB · --memory · RKV_MEMORY
memory: 0

# Reject writes that add data (error FULL) when free disk space is below this. auto is 256 MiB, or 5% of the data on disk if that is more.
# a size from 0 to 1024 GiB, or auto · --disk-reserve-bytes · RKV_DISK_RESERVE_BYTES
diskReserveBytes: auto

# Maximum client connections per API, shared fairly among users once reached. Reduced if the open-file limit is too low.
# an integer from 1 to 1000000 · dynamic · --max-connections · RKV_MAX_CONNECTIONS
maxConnections: 10000

# Timeout for requests that do not specify one. Redis commands get more time during a rebalance.
# a duration from 10ms to 3600000ms · dynamic · --request-timeout-ms · RKV_REQUEST_TIMEOUT_MS
requestTimeoutMs: 5000ms

# How long a Lua script may execute, not counting its waits for data. A script that exceeds it writes nothing.
# a duration from 100ms to 300000ms · dynamic · --script-timeout-ms · RKV_SCRIPT_TIMEOUT_MS
scriptTimeoutMs: 30000ms

# How long a command may run, including its waits for data, and how long it may wait for a worker thread. A script gets at least --script-timeout-ms.
# a duration from 100ms to 3600000ms · dynamic · --long-command-timeout-ms · RKV_LONG_COMMAND_TIMEOUT_MS
longCommandTimeoutMs: 120000ms

# Maximum worker threads for long commands. One user may occupy all but one, and one script half of them.
# an integer from 2 to 64 · --long-command-workers · RKV_LONG_COMMAND_WORKERS
longCommandWorkers: 4

# How long after disconnecting a watcher can resume. Use the same value on all nodes.
# a duration from 30000ms to 604800000ms · --watch-retention-ms · RKV_WATCH_RETENTION_MS
watchRetentionMs: 300000ms

# Changes to watched keys to retain, in memory and on disk. A shard gets its share, but at least a quarter. The last 5 seconds may use 12 times as much. A small --memory lowers both.
# a size from 1 KiB to 1 GiB · --watch-history-bytes · RKV_WATCH_HISTORY_BYTES
watchHistoryBytes: 32 MiB

# When to serve gRPC reflection. `loopback` requires a loopback listen address.
# one of loopback, always, never · --grpc-reflection · RKV_GRPC_REFLECTION
grpcReflection: loopback

# Extra host names that HTTP clients may use, comma-separated, or `*` for any.
# text or null · --http-allowed-hosts · RKV_HTTP_ALLOWED_HOSTS
httpAllowedHosts: null

# Require a login. If the cluster has no users, create `admin` with the password in this file.
# a path · --admin-password-file · RKV_ADMIN_PASSWORD_FILE
adminPasswordFile: null

# The secret that nodes without TLS prove to each other. A cluster with users and several nodes needs the same file on each.
# a path · --peer-secret-file · RKV_PEER_SECRET_FILE
peerSecretFile: null

# At startup, give `admin` all rights and the password in adminPasswordFile.
# true or false · --reset-admin-password · RKV_RESET_ADMIN_PASSWORD
resetAdminPassword: false

# Which pipelined Redis commands take effect in order: all of a connection, or only those on the same hash slot, which lets shared connections scale with the shards.
# one of connection, slot · dynamic · --redis-order · RKV_REDIS_ORDER
redisOrder: connection

# Maximum staleness of reads on a Redis connection in READONLY mode. With 0, they are linearizable.
# a duration from 0ms to 3600000ms · dynamic · --redis-stale-read-ms · RKV_REDIS_STALE_READ_MS
redisStaleReadMs: 0ms

# The master name that Redis Sentinel clients ask for. Use the same value on every node.
# text · --sentinel-master-name · RKV_SENTINEL_MASTER_NAME
sentinelMasterName: mymaster

# Redis keyspace notifications to send, such as KEA. Unset: none.
# text or null · dynamic · --notify-keyspace-events · RKV_NOTIFY_KEYSPACE_EVENTS
notifyKeyspaceEvents: null

# The syntax of a search query that has no DIALECT: 1 or 2.
# an integer from 1 to 2 · dynamic · --search-default-dialect · RKV_SEARCH_DEFAULT_DIALECT
searchDefaultDialect: 1

# Add commands that take this many microseconds to the slow log. -1 disables it.
# an integer from -1 to 9007199254740991 · dynamic · --slowlog-threshold-us · RKV_SLOWLOG_THRESHOLD_US
slowlogThresholdUs: 10000

# Close Redis connections that have been idle for this many seconds. 0 disables it.
# an integer from 0 to 2147483647 · dynamic · --redis-idle-seconds · RKV_REDIS_IDLE_SECONDS
redisIdleSeconds: 0

# Enable the Redis DEBUG command. For testing only.
# true or false · --enable-debug-command · RKV_ENABLE_DEBUG_COMMAND
enableDebugCommand: false

# Interval between balancer runs. 0 balances only on `rkv balance`.
# a duration from 100ms to 3600000ms, or 0 · dynamic · --balance-ms · RKV_BALANCE_MS
balanceMs: 5000ms

# Preferred zone (the `zone` label) for shard leaders. Must be the same on all nodes.
# text or null · dynamic · --leader-zone · RKV_LEADER_ZONE
leaderZone: null

# Split shards larger than this. auto is 5 GiB, or as much as can still be copied while every node holds all data. 0 disables it.
# a size from 1 MiB to 1024 GiB, or 0, or auto · dynamic · --split-bytes · RKV_SPLIT_BYTES
splitBytes: auto

# Split shards that exceed this many commands/s and saturate their leader, if other nodes could take the parts and requests would not span them. 0 disables it.
# an integer from 0 to 1000000000 · dynamic · --split-load · RKV_SPLIT_LOAD
splitLoad: 100

# Undo an automatic split once its reason has been gone this long, or 20 times as long if that was load, or 2880 times for large shards if splitBytes is auto. 0 disables it.
# a duration from 500ms to 86400000ms, or 0 · dynamic · --merge-after-ms · RKV_MERGE_AFTER_MS
mergeAfterMs: 30000ms
