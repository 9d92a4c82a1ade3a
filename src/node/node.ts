/**
 * Wires up one node: data directory, WAL, store, transport, replicas, router and servers.
 * Components are opened in dependency order and closed in reverse.
 */

import { parseEventFlags } from '../api/keyspace-events.js';
import { type MemoryStatus, NO_ADDRESSES } from '../api/status.js';
import { ArchiverLease } from '../cluster/backup/archiver-lease.js';
import { BackupService } from '../cluster/backup/backup-service.js';
import { ChangeBuffer } from '../cluster/backup/change-buffer.js';
import { ChangeFeed } from '../cluster/backup/change-feed.js';
import { FlushMarks } from '../cluster/backup/flush-marks.js';
import { RestoreService } from '../cluster/backup/restore-service.js';
import { Balancer } from '../cluster/balancer/balancer.js';
import { BlockingService } from '../cluster/blocking/blocking-service.js';
import type { ClusterContext } from '../cluster/context.js';
import { ErrorReporter } from '../cluster/error-reporter.js';
import { formerReplicasByGroup } from '../cluster/membership/identity-file.js';
import { bootstrapClusterId } from '../cluster/membership/initial-groups.js';
import { handleJoinRequest } from '../cluster/membership/join-handler.js';
import { MetaClient } from '../cluster/metadata/meta-client.js';
import { openStateMachine } from '../cluster/metadata/metadata-state.js';
import { serveForwards } from '../cluster/peers/forwarding.js';
import { Messenger } from '../cluster/peers/messenger.js';
import { definePeerMethods, type PeerClient } from '../cluster/peers/peer-rpc.js';
import { PubSub } from '../cluster/pubsub/pubsub.js';
import { clusterInvalidation } from '../cluster/router/cache-invalidation.js';
import { ShardRouter } from '../cluster/router/router.js';
import { createRouting } from '../cluster/router/routing-table.js';
import { createScriptLog } from '../cluster/router/script-log.js';
import { ScriptRouter } from '../cluster/router/script-router.js';
import { AlterFinisher } from '../cluster/search/alter-index.js';
import { QueryCancellation } from '../cluster/search/cancellation.js';
import { CatalogCache, clusterVersionOf } from '../cluster/search/catalog-cache.js';
import { CatalogFollower } from '../cluster/search/catalog-follower.js';
import { SearchRouter } from '../cluster/search/search-router.js';
import { WriteCredits } from '../cluster/search/write-credits.js';
import { ClusterSettings } from '../cluster/settings.js';
import { indexReporter } from '../cluster/status/indexes.js';
import { groupReports, type NodeReport, Rates } from '../cluster/status/reports.js';
import { defineLockCheck } from '../cluster/txn/long/lock-memory.js';
import { LongCommandService } from '../cluster/txn/long/long-command-service.js';
import { LongCommands } from '../cluster/txn/long/long-commands.js';
import { KeyChangeFeed } from '../cluster/watch/key-change-feed.js';
import { WatchService } from '../cluster/watch/watch-service.js';
import { pollUntil } from '../common/clock.js';
import { type Logger, silentLogger } from '../common/logging/logger.js';
import { NodeMetrics } from '../common/metrics.js';
import { LiveOptions } from '../config/live-options.js';
import { OFF } from '../config/option-spec.js';
import { immutableOptions, inheritStoredOptions, type Options } from '../config/options.js';
import { RELEASE } from '../config/release.js';
import { validateAdvertisedAddresses, validateListenAddresses } from '../config/validate.js';
import { ShardSearches } from '../kv/reads/shard-searches.js';
import { SlicedReads } from '../kv/reads/sliced-reads.js';
import { SearchScheduler } from '../kv/search/query/search-scheduler.js';
import { MAX_HEAP_BYTES, MemoryBudget } from '../memory/budget.js';
import { CLOCK_TOLERANCE_MS, type ClusterClock } from '../raftstore/cluster-clock.js';
import { RaftStore } from '../raftstore/raft-store.js';
import { Diagnostics } from '../redis/admin/diagnostics.js';
import { PeerAuth } from '../rpc/transport/peer-auth.js';
import { RequestScheduler } from '../server/scheduler.js';
import { SlowRequests } from '../server/slow-requests.js';
import { WatchApi } from '../server/watch-api.js';
import { WriteFence } from '../server/write-fence.js';
import { type GroupId, nodeId } from '../shard/ids.js';
import { readAdminPassword, startAccessControl } from './access-control.js';
import { createAdmin } from './admin/admin.js';
import { startApiServers } from './api-servers.js';
import type { NodeContext, StoreDamage } from './context.js';
import { type Environment, openTls, systemEnvironment } from './environment.js';
import { FailureSignal, toNodeError } from './errors.js';
import { faultyEnvironment } from './faults.js';
import { createConditionMeter } from './health/conditions.js';
import { DamageMonitor } from './health/damage-monitor.js';
import { DelayMonitor } from './health/delay-monitor.js';
import { createLoadMeter } from './health/load-meter.js';
import { startMemoryAccounting } from './health/memory.js';
import { Readiness } from './health/readiness.js';
import { startScrubber } from './health/scrubber.js';
import { raftStoreLimits } from './limits.js';
import { onRaftStoreFatal } from './membership/fence.js';
import { Joiner } from './membership/joiner.js';
import { startMetadataPoller } from './membership/metadata-watcher.js';
import { PeerAuthPolicy } from './membership/peer-auth-policy.js';
import { openPeerLink, type PeerLink } from './membership/peer-link.js';
import { Registration } from './membership/registration.js';
import { bootstrapCluster, resolveOrdinal } from './startup/bootstrap.js';
import { type LocalState, openLocalState } from './startup/local-state.js';
import { deleteSavedChanges, loadChanges, saveChanges } from './startup/saved-changes.js';
import {
  onFatalError,
  recordedDamage,
  shouldRebuildStore,
  withSalvageAdvice,
} from './startup/store-rebuild.js';
import type { NodeOptions, RunningNode } from './types.js';

/** How long a stopping node waits for its leader transfers. */
const LEADER_TRANSFER_TIMEOUT_MS = 1_500;
const LEADER_TRANSFER_POLL_MS = 10;

/**
 * Starts a node in this process.
 *
 * @throws {RkvError} If startup fails. Everything opened up to that point is closed again.
 */
export async function startNode(
  nodeOptions: NodeOptions,
  logger: Logger = silentLogger,
  baseEnvironment: Environment = systemEnvironment,
): Promise<RunningNode> {
  const { environment, close } = await loadCredentials(
    nodeOptions.options,
    baseEnvironment,
    logger,
  );
  try {
    const node = await boot(nodeOptions, logger, environment, null);
    return { ...node, stop: () => node.stop().finally(close) };
  } catch (error) {
    close();
    throw error;
  }
}

/** Adds the node's certificate, or else its peer secrets. Call `close` after the node has stopped. */
async function loadCredentials(
  options: Options,
  base: Environment,
  logger: Logger,
): Promise<{ readonly environment: Environment; close(): void }> {
  const { tlsCertFile, peerSecretFile } = options;
  if (tlsCertFile !== null) {
    const tls = await openTls(options, base.clock, logger);
    return { environment: { ...base, tls }, close: tls.close };
  }
  const secrets = peerSecretFile === null ? [] : await base.readPeerSecrets(peerSecretFile);
  const peerAuth = new PeerAuth(secrets, base.clock, logger);
  return { environment: { ...base, peerAuth }, close: () => peerAuth.close() };
}

/** @param storeDamage - Set on the second attempt, after the first found the store damaged. */
async function boot(
  requested: NodeOptions,
  logger: Logger,
  baseEnvironment: Environment,
  storeDamage: StoreDamage | null,
): Promise<RunningNode> {
  const nodeOptions =
    requested.ordinal === undefined
      ? requested
      : await resolveOrdinal(requested, baseEnvironment, logger);
  const { options, bootstrap, faults, join } = nodeOptions;
  const environment =
    faults === undefined ? baseEnvironment : faultyEnvironment(baseEnvironment, faults);
  validateListenAddresses(options);
  validateAdvertisedAddresses(options);
  const memoryPlan = environment.planMemory(options);
  const adminPassword = await readAdminPassword(options);
  const joiner = new Joiner(nodeOptions, environment, logger);
  const dataDir = await environment.openDataDir({
    dir: options.dataDir,
    nodeId: nodeId(options.nodeId),
    clusterId: options.clusterId,
    ...(bootstrap === null
      ? {}
      : { freshClusterId: bootstrapClusterId(options.clusterName, bootstrap) }),
    immutableOptions: immutableOptions(options),
    ephemeral: options.engine === 'memory',
    ...(join === null || bootstrap !== null
      ? {}
      : { join: (diskId) => joiner.joinAsNewNode(diskId) }),
    logger,
  });
  const { identity } = dataDir;
  // A node that joined inherits the cluster's immutable options.
  const inherited = inheritStoredOptions(options, () => false, identity);
  const liveOptions = new LiveOptions({ ...nodeOptions, options: inherited });
  const nodeLogger = join?.nodeId === null ? logger.child({ node: identity.nodeId }) : logger;
  liveOptions.watch(['logLevel'], () => {
    logger.level = nodeLogger.level = liveOptions.values.logLevel;
  });
  const context: NodeContext = {
    nodeOptions: { ...nodeOptions, options: liveOptions.values },
    liveOptions,
    logger: nodeLogger,
    auditLogger: Object.assign(nodeLogger.child({}), { level: options.logLevel }),
    self: identity.nodeId,
    dataDir,
    clock: environment.clock,
    environment,
    failure: new FailureSignal(),
    joiner,
    adminPassword,
    storeDamage: storeDamage ?? recordedDamage(identity),
    memory: new MemoryBudget(memoryPlan.sharedBytes, memoryPlan.limitBytes),
    metrics: new NodeMetrics(),
    closers: [() => dataDir.release()],
    addresses: NO_ADDRESSES,
    raftStore: null,
  };
  try {
    if (!dataDir.fresh) await joiner.verifyCluster(identity);
    return await startComponents(context);
  } catch (thrown) {
    liveOptions.stop();
    for (const close of context.closers.reverse()) await close().catch(() => undefined);
    const error = toNodeError(thrown);
    if (storeDamage !== null || !(await shouldRebuildStore(context, error)))
      throw withSalvageAdvice(error);
    const { message, cause } = error;
    return boot(requested, logger, baseEnvironment, { message, cause, isStoreUsable: false });
  }
}

async function startComponents(context: NodeContext): Promise<RunningNode> {
  const { nodeOptions, logger, self, closers, clock, failure, environment, memory } = context;
  const { options } = nodeOptions;
  // Loading Fastify blocks the event loop, which must not happen once Raft timers are running.
  const startHttpServer =
    options.listenHttp === OFF ? undefined : await environment.loadHttpServer?.();
  const local = await openLocalState(context);
  const { storage, meta } = local;
  const changeBuffer = new ChangeBuffer(memory);
  const hasSavedChanges = await loadChanges(context, local, changeBuffer);
  const isBootstrapping = !context.dataDir.identity.bootstrapped;
  const peerAuthPolicy = new PeerAuthPolicy(context, meta);
  await peerAuthPolicy.start();
  const link = await openPeerLink(context, local);
  const { transport } = link;
  closers.push(() => transport.close());
  if (isBootstrapping) await bootstrapCluster(context, local, link);
  const errors = new ErrorReporter(clock, logger, failure.report);
  closers.push(async () => errors.close());
  const messenger = new Messenger(self, transport, errors);
  const peers = definePeerMethods(messenger, transport, () => cluster);
  const searchScheduler = new SearchScheduler(clock, memory);
  const scheduler = new RequestScheduler(clock);
  const slicedReads = new SlicedReads(scheduler, memory);
  const raftStore = createRaftStore(context, local, link, peers, searchScheduler, slicedReads);
  context.raftStore = raftStore;
  const memoryStatus = startMemoryAccounting(context, raftStore, storage, changeBuffer);
  const { clusterId } = context.dataDir.identity;
  const load = createLoadMeter(
    environment,
    context.metrics,
    () => shardRouter.spans.counts,
    storage.state.tables?.reads,
  );
  const report = localReport(context, raftStore, local, memoryStatus, load);
  const cluster: ClusterContext = {
    node: self,
    clusterId,
    options,
    clock,
    logger,
    errors,
    memory,
    raftStore,
    meta,
    metaClient: new MetaClient(clock, raftStore, messenger),
    peers,
    localReport: () => ({
      ...report(),
      conditions: conditions(),
      storeDamage: damageMonitor.report,
      hasFailingRead: storage.state.hasFailingRead,
    }),
  };
  const damageMonitor: DamageMonitor = new DamageMonitor(context, cluster, storage);
  const settings = new ClusterSettings({ ...context, cluster, messenger, store: storage.state });
  const { randomBytes } = environment;
  const routing = createRouting(cluster, context.metrics.transactions, randomBytes);
  const connectedPeers = () => [...link.connected.keys()];
  const livePeers = () => connectedPeers().filter(routing.alive);
  // A new member can connect before this node's metadata lists it.
  const allPeers = () =>
    [...new Set([...meta.metadata.nodes.map(({ id }) => nodeId(id)), ...connectedPeers()])].filter(
      (id) => id !== self,
    );
  const { isolatedMs, clusterVersion } = routing;
  const pubsub = new PubSub(
    { ...cluster, messenger, allPeers, connectedPeers, livePeers, isolatedMs, clusterVersion },
    scheduler,
    memory,
  );
  link.onPeerDisconnected = (peer) => pubsub.presence.onPeerDown(peer);
  raftStore.expiry.publishTo((message) => pubsub.publish(message));
  const longCommands = new LongCommands(
    clock,
    options,
    environment.startCommandWorker,
    memory,
    defineLockCheck(messenger, memory, meta, livePeers),
  );
  closers.push(async () => longCommands.close());
  const { runCommand } = raftStore.scheduler;
  const flushMarks = new FlushMarks({ ...cluster, messenger });
  const shardRouter = new ShardRouter({
    routing,
    pubsub,
    scheduler,
    runCommand,
    longCommands,
    flushMarks,
    scriptLog: createScriptLog(clock, logger),
  });
  const scriptRouter = new ScriptRouter(
    shardRouter,
    routing,
    clusterInvalidation(cluster, messenger),
    memory,
  );
  const { operations } = shardRouter;
  const catalog = new CatalogCache(scriptRouter, clock, clusterVersionOf(cluster));
  const catalogFollower = new CatalogFollower({
    ...cluster,
    livePeers,
    messenger,
    routing,
    catalog,
    indexes: storage.state.indexes,
  });
  const alterFinisher = new AlterFinisher({
    ...cluster,
    livePeers,
    messenger,
    routing,
    router: scriptRouter,
    catalog,
    indexes: storage.state.indexes,
    onCatalogChanged: catalogFollower.wakeAll,
  });
  const router = new SearchRouter({
    alterFinisher,
    options: context.liveOptions.values,
    router: scriptRouter,
    routing,
    operations,
    catalog,
    scheduler,
    memory,
    messenger,
    random: environment.random,
    cancellation: new QueryCancellation({ clock, messenger, searchScheduler, livePeers }),
    onCatalogChanged: catalogFollower.wakeAll,
  });
  const restore = new RestoreService({ ...cluster, router, operations });
  const slowRequests = new SlowRequests(clock, context.liveOptions);
  const conditions = createConditionMeter(context, cluster, longCommands, restore, slowRequests);
  const writeFence = new WriteFence(clock);
  const writeCredits = new WriteCredits({
    clock,
    messenger,
    indexes: storage.state.indexes,
    livePeers,
    leads: (storagePrefix) =>
      storage.state.shards.some(
        ({ descriptor: { shard, spans } }) =>
          raftStore.replicas.get(shard)?.isLeader &&
          spans.some((span) => span.storagePrefix === storagePrefix),
      ),
  });
  const blocking = new BlockingService({
    ...cluster,
    messenger,
    router: writeFence.guard(router),
    routing,
    scheduler,
  });
  const keyChanges = new KeyChangeFeed({ clock, messenger, raftStore, routing });
  closers.push(() => keyChanges.close());
  raftStore.onWritesApplied((group, batches) => {
    blocking.queues.onApplied(batches);
    keyChanges.onApplied(group, batches);
  });
  closers.push(() => blocking.close());
  const changeFeed = new ChangeFeed({ ...cluster, messenger, flushMarks }, changeBuffer);
  closers.push(() => changeFeed.close());
  environment.observer?.blocking?.(blocking);
  environment.observer?.longCommands?.(longCommands);
  const watch = new WatchService({
    ...cluster,
    messenger,
    operations,
    routing,
    scheduler,
    metrics: context.metrics.watch,
  });
  closers.push(() => watch.close());
  environment.observer?.watch?.(watch);
  const registration = new Registration(context, cluster, transport, peerAuthPolicy);
  const delayMonitor = new DelayMonitor(context, raftStore, local, messenger);
  serveForwards(messenger, raftStore, clock, scheduler, routing.forward, memory);
  link.messenger = messenger;
  link.onJoin = (...args) => handleJoinRequest({ ...cluster, dataDir: context.dataDir }, ...args);
  closers.push(async () => {
    registration.stop();
    raftStore.stop();
  });
  await raftStore.open(isBootstrapping);
  for (const [group, reason] of storage.state.corrupt) raftStore.quarantine.add(group, reason);
  const balancer = new Balancer(cluster);
  const accessControl = startAccessControl(context, cluster, longCommands, peerAuthPolicy);
  closers.push(accessControl.close);
  const { auth } = accessControl;
  const backup = new BackupService({
    ...cluster,
    messenger,
    flushMarks,
    randomBytes,
    store: storage.state,
    dataDir: context.dataDir,
  });
  closers.push(() => backup.close());
  const diagnostics = new Diagnostics(cluster, messenger, slowRequests, context.auditLogger);
  const admin = createAdmin(cluster, router, balancer, {
    archiverLease: new ArchiverLease({ ...cluster, randomBytes }, changeFeed),
    changeFeed,
    backup,
    restore,
    diagnostics,
    settings,
    indexes: storage.state.indexes.definitions,
    longCommands: new LongCommandService(cluster, messenger, longCommands),
  });
  const readiness = new Readiness(cluster, auth, admin, isBootstrapping);
  const watches = new WatchApi(watch, clock);
  const servers = await startApiServers(context, cluster, {
    messenger,
    router,
    routing,
    writeFence,
    writeCredits,
    blocking,
    pubsub,
    keyChanges,
    longCommands,
    watches,
    auth,
    admin,
    diagnostics,
    readiness,
    scheduler,
    local,
    link,
    memoryStatus,
    startHttpServer,
  });
  // A start that fails, as on a port in use, leaves the file for the next one.
  if (hasSavedChanges) await deleteSavedChanges(context);
  local.diskSpace.onReady();
  const announcer = pubsub.presence.start();
  const poller = startMetadataPoller(cluster);
  catalogFollower.start();
  alterFinisher.start();
  const scrubber = startScrubber(context, raftStore, storage.state);
  const damageChecks = damageMonitor.start();
  const delayChecks = delayMonitor.start();
  const txnRecovery = shardRouter.resolver.startRecovery(raftStore);
  context.liveOptions.watch(['balanceMs'], () => balancer.start());
  registration.start();
  readiness.start();
  return {
    nodeId: self,
    addresses: context.addresses,
    failed: failure.promise.then((error) => onFatalError(context, error)),
    async stop() {
      const tasks = [
        context.liveOptions,
        readiness,
        registration,
        txnRecovery,
        balancer,
        scrubber,
        damageChecks,
        delayChecks,
        poller,
        catalogFollower,
        alterFinisher,
        flushMarks,
        local.diskSpace,
      ];
      for (const task of tasks) task.stop();
      longCommands.close();
      raftStore.drainLeaders();
      const isDrained = () => !raftStore.hasLeadersToDrain;
      await pollUntil(clock, isDrained, LEADER_TRANSFER_TIMEOUT_MS, LEADER_TRANSFER_POLL_MS);
      // Client requests finish before the WAL and the store close.
      const services = [watches, watch, ...servers, blocking, keyChanges, accessControl, backup];
      await Promise.all(services.map((service) => service.close()));
      announcer.stop();
      await pubsub.missed.sendAllNotices();
      raftStore.stop();
      errors.close();
      await transport.close();
      await storage.close();
      await saveChanges(context, local, changeBuffer);
      await changeFeed.close();
      await context.dataDir.release();
    },
  };
}

function createRaftStore(
  context: NodeContext,
  { storage, meta, diskSpace }: LocalState,
  { transport }: PeerLink,
  peers: PeerClient,
  searchScheduler: SearchScheduler,
  slicedReads: SlicedReads,
): RaftStore {
  const { memory, self, dataDir, nodeOptions, liveOptions, clock, logger, metrics } = context;
  const { observer } = context.environment;
  const heapBytes = Math.min(memory.limitBytes, MAX_HEAP_BYTES);
  const events = liveOptions.derive((options) => ({
    flags: parseEventFlags(options.notifyKeyspaceEvents ?? '') ?? 0,
  }));
  const searches = new ShardSearches(storage.state.indexes, clock, searchScheduler, (error) =>
    logger.error(
      { error: error instanceof Error ? error.stack : String(error) },
      'a search has failed',
    ),
  );
  const raftStore = new RaftStore({
    node: self,
    clock,
    wal: storage.log,
    store: storage.state,
    isLogOnly: storage.isLogOnly,
    transport,
    peers,
    limits: liveOptions.derive((options) => raftStoreLimits(options, heapBytes)),
    lostReplicas: formerReplicasByGroup(dataDir.identity),
    seed: context.environment.random(0xffff_ffff),
    freeDiskBytes: () => diskSpace.availableBytes() ?? Infinity,
    headroomBytes: (shrinksData) => diskSpace.headroomBytes(shrinksData),
    clusterVersion: () => meta.clusterVersion,
    usesLeases: () => liveOptions.values.leaderLeases === 'on',
    wallOffsetMs: () => meta.metadata.wallOffsetMs ?? 0,
    keyspaceEvents: () => events.flags,
    openStateMachine: async (group, state) => {
      const mergeSource = (partnerGroup: GroupId) =>
        raftStore.replicas.get(partnerGroup)?.stateMachine ?? undefined;
      const machine = await openStateMachine(group, meta, {
        state,
        mergeSource,
        searches,
        slicedReads,
        history: { ...nodeOptions.options, maxBurstBytes: memory.heapBytes / 3 },
        expiry: metrics.expiry,
      });
      return observer?.machine(group, machine) ?? machine;
    },
    wrapChildStateMachine: (group, machine) => observer?.machine(group, machine) ?? machine,
    logEvent: (line, fields) => logger.info(fields ?? {}, line),
    logError: (line, fields) => logger.error(fields, line),
    onFatal: (error, group) => onRaftStoreFatal(context, error, group),
    ...(observer === null ? {} : { trace: (group, event) => observer.trace(group, event) }),
  });
  observer?.raftStore(raftStore);
  observer?.store?.(storage.state);
  return raftStore;
}

/** Returns a function that builds this node's status report. */
function localReport(
  context: NodeContext,
  raftStore: RaftStore,
  { storage, diskSpace }: LocalState,
  memoryStatus: () => MemoryStatus,
  load: () => NodeReport['load'],
): () => Omit<NodeReport, 'conditions'> {
  const { self, nodeOptions, clock, environment } = context;
  const { options, labels, faults } = nodeOptions;
  const rates = new Rates(clock);
  const started = clock.monotonic();
  const { tornTail } = storage.log.restored;
  const { tables, indexes } = storage.state;
  const indexReport = indexReporter(clock, raftStore, indexes);
  return () => ({
    node: {
      id: self,
      addresses: context.addresses,
      labels,
      version: RELEASE,
      pid: environment.pid,
      uptimeMs: Math.round(clock.monotonic() - started),
      engine: options.engine,
      sync: options.engine !== 'memory',
      memory: memoryStatus(),
      ...(tornTail === null ? {} : { tornTail }),
      ...diskSpace.shortage(),
      ...(raftStore.health.slowness && { slow: raftStore.health.slowness }),
      ...clockStatus(raftStore.clusterClock),
      ...(faults === undefined ? {} : { faults: faults.faults }),
    },
    groups: groupReports(raftStore, rates),
    indexes: indexReport(),
    load: load(),
    availableBytes: diskSpace.availableBytes(),
    logFillPerSecond: raftStore.catchUp.logFillPerSecond(),
    ...(tables && {
      tables: {
        isPatched: tables.isPatched,
        isCompressed: tables.isCompressed,
        compressionRatio: storage.state.compressionRatio,
      },
    }),
  });
}

/** The clock fields of a node's status. Empty if the clocks are in order. */
function clockStatus({ localSkewMs, wallOffsetMs }: ClusterClock) {
  return {
    ...(Math.abs(localSkewMs) > CLOCK_TOLERANCE_MS ? { clockSkewMs: localSkewMs } : {}),
    ...(wallOffsetMs === 0 ? {} : { wallOffsetMs }),
  };
}
