/** Configures and starts the node's gRPC, RESP and HTTP servers. */

import { MAX_USER_DATABASE } from '../api/limits.js';
import type { ClusterContext } from '../cluster/context.js';
import type { Messenger } from '../cluster/peers/messenger.js';
import type { Routing } from '../cluster/router/routing-table.js';
import type { WriteCredits } from '../cluster/search/write-credits.js';
import type { LongCommands } from '../cluster/txn/long/long-commands.js';
import { isLoopback, splitAddress } from '../common/address.js';
import type { LiveOptions } from '../config/live-options.js';
import { OFF } from '../config/option-spec.js';
import type { Options } from '../config/options.js';
import { RELEASE } from '../config/release.js';
import { PeerClients } from '../redis/admin/client-commands.js';
import type { Diagnostics } from '../redis/admin/diagnostics.js';
import { Sentinel } from '../redis/discovery/sentinel.js';
import { SlotMaps } from '../redis/discovery/slot-maps.js';
import { defineReplicationWait } from '../redis/replication-wait.js';
import {
  type RespLimits,
  type RespNodeView,
  type RespServerOptions,
  requestSizeLimits,
} from '../redis/types.js';
import type { Admin } from '../server/admin.js';
import { AdmissionControl } from '../server/admission.js';
import { ClientMemory } from '../server/client-pool.js';
import { DEFAULT_GRPC_LIMITS, type GrpcServerLimits } from '../server/grpc/types.js';
import type { HttpServer, HttpServerOptions } from '../server/http/types.js';
import { KvService } from '../server/kv-service.js';
import { MetricsHistory } from '../server/metrics/history.js';
import type { WatchApi } from '../server/watch-api.js';
import type { WriteFence } from '../server/write-fence.js';
import { META_GROUP, nodeId, shardId } from '../shard/ids.js';
import { SLOTS_PER_BUCKET } from '../shard/slot.js';
import type { NodeContext } from './context.js';
import type { Readiness } from './health/readiness.js';
import type { PeerLink } from './membership/peer-link.js';
import type { LocalState } from './startup/local-state.js';

/** The services that the servers expose. */
interface Services
  extends Pick<
    RespServerOptions,
    'router' | 'blocking' | 'pubsub' | 'keyChanges' | 'auth' | 'scheduler'
  > {
  readonly admin: Admin;
  readonly diagnostics: Diagnostics;
  readonly watches: WatchApi;
  readonly readiness: Readiness;
  readonly longCommands: LongCommands;
  readonly messenger: Messenger;
  readonly routing: Routing;
  readonly writeFence: WriteFence;
  readonly writeCredits: WriteCredits;
  readonly local: LocalState;
  readonly link: PeerLink;
  readonly memoryStatus: RespNodeView['memoryStatus'];
  /** Absent if HTTP is disabled. */
  readonly startHttpServer: ((options: HttpServerOptions) => Promise<HttpServer>) | undefined;
}

/** Starts the enabled servers, and sets the node's advertised addresses. */
export async function startApiServers(
  context: NodeContext,
  cluster: ClusterContext,
  services: Services,
): Promise<readonly { close(): Promise<void> }[]> {
  const { environment, metrics, closers, liveOptions } = context;
  const { options, clock, logger, raftStore } = cluster;
  const { blocking, pubsub, auth, scheduler, admin, watches, readiness, local } = services;
  const clientMemory = new ClientMemory(cluster.memory);
  const { slowRequests } = services.diagnostics;
  const shared = { clientMemory, slowRequests, auth, scheduler, clock, logger };
  const admission = new AdmissionControl({ ...services, logger, metrics, memory: cluster.memory });
  const router = services.writeFence.guard(admission);
  const kv = new KvService(router, clock, slowRequests);
  const api = { ...shared, kv, watches, admin, isReady: () => readiness.isReady };
  const { tls } = environment;

  const { listenGrpc, grpcReflection, listenRedis, listenRedisCluster, listenSentinel } = options;
  const grpc = await environment.startGrpcServer({
    ...api,
    ...(tls && { terminateTls: tls.clients.terminator('grpc') }),
    listen: listenGrpc,
    reflection:
      grpcReflection === 'loopback' ? isLoopback(listenGrpc) : grpcReflection === 'always',
    router,
    blocking,
    limits: liveOptions.derive(() => grpcServerLimits(liveOptions, clientMemory)),
    metrics: metrics.api.grpc,
    now: () => (raftStore.clusterClock.trusted ? raftStore.clusterClock.now() : null),
    wallOffsetMs: () => raftStore.clusterClock.wallOffsetMs,
  });
  closers.push(() => grpc.close());

  // Runs even without a Sentinel port, since this node may become the metadata leader.
  const sentinel = new Sentinel(cluster);
  closers.push(() => sentinel.close());
  const node = createNodeView(cluster, services, metrics.expiry, sentinel);
  const slotMaps = new SlotMaps(node, services.messenger, clock, !context.dataDir.fresh);
  services.routing.onChange(() => slotMaps.onTopologyChange());
  const { availableBytes } = local.diskSpace;
  const localClients = () => services.diagnostics.redis?.clients() ?? [];
  const peerClients = new PeerClients(cluster, services.messenger, localClients);
  const startReplicationWait = defineReplicationWait(cluster, services.messenger, services.routing);
  const hasRedis = listenRedis !== OFF || listenRedisCluster !== OFF || listenSentinel !== OFF;
  // The RESP server also runs the commands of the REST protocol on the HTTP port.
  const needsRespServer = hasRedis || services.startHttpServer !== undefined;
  const redis = await (needsRespServer ? environment.startRespServer : undefined)?.({
    ...shared,
    ...(tls && { terminateTls: tls.clients.terminator('resp') }),
    listen: listenRedis === OFF ? null : listenRedis,
    listenCluster: listenRedisCluster === OFF ? null : listenRedisCluster,
    listenSentinel: listenSentinel === OFF ? null : listenSentinel,
    router,
    blocking,
    pubsub,
    keyChanges: services.keyChanges,
    node,
    slotMaps,
    peerClients,
    startReplicationWait,
    spoolSpace: { dir: options.dataDir, availableBytes },
    metrics: metrics.api.resp,
    debugCommand: options.enableDebugCommand,
    limits: liveOptions.derive(() => respLimits(options, clientMemory)),
  });
  if (redis) closers.push(() => redis.close());
  services.diagnostics.redis = redis;

  // Runs even without an HTTP port, since the other nodes sample this one.
  const history = new MetricsHistory({ ...cluster, metrics, availableBytes }, services.messenger);
  const http = await services.startHttpServer?.({
    ...api,
    ...(tls && { terminateTls: tls.clients.terminator('http') }),
    listen: options.listenHttp,
    redisGateway: redis?.gateway,
    allowedHosts: allowedHosts(options),
    release: RELEASE,
    limits: liveOptions.derive(() => ({
      ...adminLimits(liveOptions),
      bufferedBytes: clientMemory.maxBytes / 4,
    })),
    metrics: metrics.api.http,
    metricSources: {
      ...cluster,
      ...(tls && { certificates: tls.certificates }),
      clientMemory,
      memoryPlan: environment.planMemory(options),
      memoryStatus: services.memoryStatus,
      metrics,
      history,
      admin: services.admin,
      longCommands: services.longCommands,
      wal: local.storage.log,
      indexes: local.storage.state.indexes,
      storeStats: () => local.storage.state.stats(),
      availableBytes,
    },
  });
  const closeHttp = async (): Promise<void> => {
    // The HTTP listener waits for all its sockets, including those in a stalled handshake.
    tls?.clients.closePending();
    await http?.close();
  };
  if (http) closers.push(closeHttp);

  context.addresses = {
    grpc: options.advertiseGrpc ?? grpc.address,
    redis: advertised(options.advertiseRedis, redis?.address),
    http: advertised(options.advertiseHttp, http?.address),
    peer: options.advertisePeer ?? services.link.transport.address,
    redisCluster: advertised(options.advertiseRedisCluster, redis?.clusterAddress),
    sentinel: advertised(options.advertiseSentinel, redis?.sentinelAddress),
  };
  return [grpc, sentinel, redis, http && { close: closeHttp }].filter(
    (server) => server !== undefined,
  );
}

/** The address to advertise for a listener, or null if it is disabled. */
const advertised = (configured: string | null, bound: string | null | undefined): string | null =>
  bound === null || bound === undefined ? null : (configured ?? bound);

/** A cluster setting cannot lower the gRPC and HTTP connection limit, and lock out probes or the CLI. */
const adminLimits = ({ values, local }: LiveOptions) => ({
  connections: Math.max(values.maxConnections, local.options.maxConnections),
  receiveTimeoutMs: values.receiveTimeoutMs,
  defaultTimeoutMs: values.requestTimeoutMs,
});

function grpcServerLimits(liveOptions: LiveOptions, { maxBytes }: ClientMemory): GrpcServerLimits {
  const limits = adminLimits(liveOptions);
  return {
    ...DEFAULT_GRPC_LIMITS,
    ...limits,
    streams: limits.connections,
    bufferBytes: maxBytes / 2,
  };
}

const DATABASES = Array.from({ length: MAX_USER_DATABASE + 1 }, (_, database) => database);

function respLimits(options: Options, { maxBytes }: ClientMemory): Partial<RespLimits> {
  // With its unpacked arguments, a request takes up to four times its size.
  const requestBytes = 2 ** Math.floor(Math.log2(maxBytes / 4));
  return {
    connections: options.maxConnections,
    ...requestSizeLimits(requestBytes),
    inputBytes: requestBytes,
    largeRequestBytes: maxBytes / 8,
    timeoutMs: options.requestTimeoutMs,
    staleReadMs: options.redisStaleReadMs,
    order: options.redisOrder,
  };
}

/** Short, because many clients send INFO while they connect. */
const PEER_STATS_TIMEOUT_MS = 500;

/** The RESP server's view of the node and the cluster. */
function createNodeView(
  { node, clusterId, options, clock, raftStore, meta, peers }: ClusterContext,
  { admin, routing, link, local, memoryStatus, messenger }: Services,
  expiry: { readonly keys: number },
  sentinel: Sentinel,
): RespNodeView {
  const localReplicas = () =>
    [...raftStore.replicas.values()]
      .filter((replica) => replica.group !== META_GROUP && replica.stateMachine !== null)
      .map((replica) => ({
        id: replica.group,
        isLeader: replica.isLeader,
        applied: replica.applied,
        bytes: replica.stateMachine?.state.counts().bytes ?? 0,
        keys: DATABASES.map((database) => replica.stateMachine?.state.counts(database).keys ?? 0),
        expires: DATABASES.map(
          (database) => replica.stateMachine?.state.expiringKeyCount(database) ?? 0,
        ),
      }));
  const requestReplicas = messenger.define('replicaStats', 'json', localReplicas);
  return {
    nodeId: node,
    clusterId,
    release: RELEASE,
    settings: admin.settings,
    sentinel,
    options,
    shards: () =>
      meta.metadata.shards.map(({ id, range, rangeEpoch, members }) => ({
        id,
        firstSlot: range.first * SLOTS_PER_BUCKET,
        lastSlot: (range.last + 1) * SLOTS_PER_BUCKET - 1,
        rangeEpoch,
        leader: raftStore.leaders.get(shardId(id)),
        nodes: members.filter(({ role }) => role === 'voter').map((member) => member.node),
      })),
    nodes: () =>
      meta.metadata.nodes.map(({ id, addresses }) => ({
        id,
        redis: addresses.redis,
        redisCluster: addresses.redisCluster,
        sentinel: addresses.sentinel,
        host: addresses.peer === null ? null : splitAddress(addresses.peer).host,
        alive: id === node || raftStore.heartbeats.isAlive(nodeId(id)),
        connectedAt: link.connected.get(nodeId(id)) ?? null,
      })),
    leaderOf(bucket) {
      const route = routing.route(bucket);
      return route === null ? null : routing.leader(route.group);
    },
    hasVoter: (bucket) => routing.route(bucket)?.nodes.includes(node) ?? false,
    longCommands: admin.longCommands,
    memoryStatus,
    isIsolated: () => !raftStore.heartbeats.quorumSeenRecently,
    async peerReplicas(nodes) {
      const responses = await Promise.all(
        nodes.map((id) => requestReplicas(nodeId(id), null, PEER_STATS_TIMEOUT_MS)),
      );
      return responses.flatMap((replicas) => replicas ?? []);
    },
    localStats: () => ({
      shards: localReplicas(),
      expiredKeys: expiry.keys,
      forwarded: peers.forwardedCommands,
      wal:
        options.engine === 'memory'
          ? null
          : { bytes: local.storage.log.stats().bytes, writable: raftStore.health.acceptsAppends },
    }),
    now() {
      const { clusterClock } = raftStore;
      return clusterClock.trusted ? clusterClock.now() + clusterClock.wallOffsetMs : clock.wall();
    },
  };
}

function allowedHosts(options: Options): readonly string[] {
  const { listenHttp, advertiseHttp, advertiseGrpc, httpAllowedHosts } = options;
  const ownHosts = [listenHttp, advertiseHttp, advertiseGrpc].flatMap((address) =>
    address === null ? [] : [splitAddress(address).host],
  );
  const hosts = [...ownHosts, ...(httpAllowedHosts?.split(',') ?? [])];
  return hosts.map((host) => host.trim().toLowerCase());
}
