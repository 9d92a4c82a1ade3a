/**
 * Wires up one node: data directory, WAL, store, transport, replicas, router and servers.
 * Components are opened in dependency order and closed in reverse.
 */

import type { MetadataState } from '../../cluster/metadata/metadata-state.js';
import { createRouter } from '../../cluster/router/router.js';
import { sleep } from '../../common/clock.js';
import type { GroupId, ReplicaId } from '../../common/ids.js';
import { groupId, META_GROUP, nodeId } from '../../common/ids.js';
import { type Logger, silentLogger } from '../../common/logging/logger.js';
import { immutableOptions, inheritStoredOptions } from '../../config/options.js';
import { validateAdvertisedAddresses, validateListenAddresses } from '../../config/validate.js';
import { createStateMachine, type StateMachineOptions } from '../../kv/state-machine.js';
import type { MetadataApplyContext, StateMachine } from '../../kv/types.js';
import { RaftStore } from '../../raftstore/raft-store.js';
import type { Transport } from '../../rpc/transport/transport.js';
import { createGate } from '../gate.js';
import type { RespDoor } from '../resp/types.js';
import { createAdmin } from './admin.js';
import type { Assembly } from './assembly.js';
import { Balancer } from './balancer.js';
import { bootstrapCluster } from './bootstrap.js';
import { startMetadataFeed } from './catalogue-feed.js';
import { bootstrapClusterId } from './cluster-id.js';
import { type Environment, systemEnvironment, type Witness } from './environment.js';
import { toNodeError } from './errors.js';
import { Failure } from './failure.js';
import { faultyEnvironment } from './faults/environment.js';
import { Forwards } from './forwards.js';
import type { Identity } from './identity-file.js';
import { admit } from './join/admission.js';
import { Entrance } from './join/entrance.js';
import { doorLimits, hostLimits } from './limits.js';
import { type LocalState, openLocalState } from './local-state.js';
import { MetaClient } from './meta-client.js';
import { PeerCalls, serveCall } from './peer-calls.js';
import { openPeerLink, type PeerLink } from './peer-link.js';
import { openRedisDoor, type RedisDoorParts } from './redis-door.js';
import { Registration } from './registration.js';
import { RELEASE } from './release.js';
import { type NodeReport, Reporter } from './reports.js';
import { createRouting } from './routing.js';
import { startScrubber } from './scrubber.js';
import { peerServices } from './services.js';
import type { Storage } from './storage.js';
import type { NodeOptions, RunningNode } from './types.js';

/** How long a stopping node waits for its leader transfers. */
const HAND_OVER_MS = 1_500;
const HAND_OVER_POLL_MS = 10;

/**
 * Starts a node in this process.
 *
 * @throws {RkvError} If startup fails. Everything opened up to that point is closed again.
 */
export async function startNode(
  nodeOptions: NodeOptions,
  logger: Logger = silentLogger,
  machine: Environment = systemEnvironment,
): Promise<RunningNode> {
  const { options, bootstrap, faults, join } = nodeOptions;
  const environment = faults === undefined ? machine : faultyEnvironment(machine, faults);
  validateListenAddresses(options);
  validateAdvertisedAddresses(options);
  const entrance = new Entrance(nodeOptions, environment, logger);
  const dataDir = await environment.openDataDir({
    dir: options.dataDir,
    nodeId: nodeId(options.nodeId),
    clusterId: options.clusterId,
    ...(bootstrap === null
      ? {}
      : { freshClusterId: bootstrapClusterId(options.clusterName, bootstrap) }),
    fingerprint: immutableOptions(options),
    ephemeral: options.engine === 'memory',
    ...(join === null ? {} : { admit: (diskId) => entrance.admit(diskId) }),
    logger,
  });
  const { identity } = dataDir;
  const assembly: Assembly = {
    // A node that joined inherits the cluster's immutable options.
    nodeOptions: { ...nodeOptions, options: inheritStoredOptions(options, () => false, identity) },
    logger: join?.nodeId === null ? logger.child({ node: identity.nodeId }) : logger,
    self: identity.nodeId,
    dataDir,
    clock: environment.clock,
    environment,
    failure: new Failure(),
    entrance,
    opened: [() => dataDir.release()],
    host: null,
  };
  try {
    if (!dataDir.fresh) await entrance.check(identity);
    return await assemble(assembly);
  } catch (thrown) {
    for (const close of assembly.opened.reverse()) await close().catch(() => undefined);
    throw toNodeError(thrown);
  }
}

async function assemble(assembly: Assembly): Promise<RunningNode> {
  const { nodeOptions, logger, self, opened, clock, failure, environment } = assembly;
  const { options } = nodeOptions;
  const local = await openLocalState(assembly);
  const { storage, meta, unborn } = local;
  const link = await openPeerLink(assembly, meta);
  const { transport } = link;
  opened.push(() => transport.close());
  if (unborn !== null) await bootstrapCluster(assembly, { storage, meta, link, plans: unborn });
  const calls = new PeerCalls(transport);
  const host = createHost(assembly, local, transport, calls);
  assembly.host = host;
  const metaClient = new MetaClient(self, clock, host, calls);
  const { randomBytes } = environment;
  const forwards = new Forwards(clock, host.leaders, calls);
  const routing = createRouting({ node: self, clock, host, meta, forwards, randomBytes });
  const router = createRouter(routing);
  const registration = new Registration({ assembly, host, meta, metaClient, transport });
  const report = ownReport(assembly, host, local, registration);
  answerPeers(assembly, link, { host, meta, metaClient, calls, forwards, report });
  opened.push(async () => {
    registration.stop();
    host.stop();
  });
  await host.open(unborn !== null);
  for (const [group, what] of storage.state.corrupt) host.quarantine.add(group, what);
  const { clusterId } = assembly.dataDir.identity;
  const parts = { node: self, clusterId, clock, host, meta, metaClient, calls, router };
  const gate = createGate();
  const balancer = new Balancer({ ...parts, ownReport: report, options, logger });
  const admin = createAdmin({ ...parts, ownReport: report, options, balancer });
  const door = await environment.openDoor({
    listen: options.listenGrpc,
    router,
    admin,
    gate,
    clock,
    logger,
    limits: doorLimits(options),
    now: () => (host.clusterClock.trusted ? host.clusterClock.now() : null),
  });
  opened.push(() => door.close());
  const { connected } = link;
  const more = { options, logger, admin, gate, routing, connected };
  const redis = await openRedis({ ...parts, ...more }, environment);
  if (redis !== null) opened.push(() => redis.close());
  local.space.onReady();
  const background = startBackground(assembly, host, local, calls, balancer);
  registration.start({
    grpc: options.advertiseGrpc ?? door.address,
    redis: advertised(options.advertiseRedis, redis?.address),
    http: null,
    peer: options.advertisePeer ?? transport.address,
    redisCluster: advertised(options.advertiseRedisCluster, redis?.clusterAddress),
  });
  return {
    nodeId: self,
    addresses: registration.addresses,
    failed: failure.promise,
    stop: () =>
      stop(assembly, {
        registration,
        background,
        host,
        storage,
        transport,
        doors: redis === null ? [door] : [door, redis],
      }),
  };
}

interface Answering {
  readonly host: RaftStore;
  readonly meta: MetadataState;
  readonly metaClient: MetaClient;
  readonly calls: PeerCalls;
  readonly forwards: Forwards;
  readonly report: () => NodeReport;
}

/** Starts handling peer RPCs and join requests. */
function answerPeers(
  { clock, dataDir }: Assembly,
  link: PeerLink,
  { host, meta, metaClient, calls, forwards, report }: Answering,
): void {
  const services = peerServices({
    host,
    metaClient,
    status: report,
    metadata: () => meta.metadata,
    forward: forwards.forward,
    now: () => clock.monotonic(),
  });
  const { clusterId, hard } = dataDir.identity;
  const knowledge = { clock, node: host.node, host, meta, calls, ownReport: report };
  link.serve(
    (method, body, answer) => serveCall(services, clock, method, body, answer),
    (question) => admit({ clusterId, hard, ...knowledge, metaClient }, question),
  );
}

/** The address to advertise for a listener, or null if it is disabled. */
const advertised = (told: string | null, bound: string | null | undefined): string | null =>
  bound === null || bound === undefined ? null : (told ?? bound);

async function openRedis(
  parts: RedisDoorParts,
  environment: Environment,
): Promise<RespDoor | null> {
  const open = environment.openRedisDoor;
  return open === undefined ? null : openRedisDoor(parts, open);
}

function createHost(
  { self, dataDir, nodeOptions, clock, logger, failure, environment }: Assembly,
  { storage, meta, space }: LocalState,
  transport: Transport,
  peers: PeerCalls,
): RaftStore {
  const { witness } = environment;
  const host = new RaftStore({
    node: self,
    clock,
    wal: storage.log,
    store: storage.state,
    transport,
    peers,
    limits: hostLimits(nodeOptions.options),
    lostReplicas: formerOf(dataDir.identity),
    seed: environment.random(0xffff_ffff),
    spareBytes: (shrinks) => space.spareBytes(shrinks),
    clusterVersion: () => meta.metadata.clusterVersion,
    openMachine: (group, state) => {
      const mergeSource = (of: GroupId) => host.replicas.get(of)?.machine ?? undefined;
      return openMachine({ group, state, meta, witness, mergeSource });
    },
    wrapChildMachine: (group, machine) => witness?.machine(group, machine) ?? machine,
    logEvent: (line, fields) => logger.info(fields ?? {}, line),
    onFatal: failure.report,
    ...(witness === null ? {} : { trace: (group, event) => witness.trace(group, event) }),
  });
  witness?.host(host);
  return host;
}

const formerOf = ({ former = [] }: Identity): ReadonlyMap<GroupId, ReplicaId> =>
  new Map(former.map(([group, replica]) => [groupId(group), replica as ReplicaId]));

/** Returns a function that builds this node's status report. */
function ownReport(
  { self, nodeOptions, clock, environment }: Assembly,
  host: RaftStore,
  { storage, space }: LocalState,
  registration: Registration,
): () => NodeReport {
  const { options, labels, faults } = nodeOptions;
  const reporter = new Reporter(host, clock);
  const started = clock.monotonic();
  const { tornTail } = storage.log.restored;
  return () => ({
    node: {
      id: self,
      addresses: registration.addresses,
      labels,
      version: RELEASE,
      pid: environment.pid,
      uptimeMs: Math.round(clock.monotonic() - started),
      engine: options.engine,
      sync: options.engine !== 'memory',
      ...(tornTail === null ? {} : { tornTail }),
      ...space.shortage(),
      ...(faults === undefined ? {} : { faults: faults.faults }),
    },
    groups: reporter.groups(),
    roomBytes: space.roomBytes(),
  });
}

/** Starts the metadata poller, scrubber and balancer. `stop` also stops the disk space monitor. */
function startBackground(
  { nodeOptions: { options }, clock, logger }: Assembly,
  host: RaftStore,
  { storage: { state }, space, meta }: LocalState,
  calls: PeerCalls,
  balancer: Balancer,
): { stop(): void } {
  const bytesPerSecond = options.scrubBytesPerSecond;
  const feed = startMetadataFeed({ clock, host, meta, calls });
  const scrubber = startScrubber({ state, host, clock, logger, bytesPerSecond });
  balancer.start();
  return {
    stop() {
      balancer.stop();
      scrubber.stop();
      feed.stop();
      space.stop();
    },
  };
}

interface Stopping {
  readonly registration: Registration;
  readonly background: { stop(): void };
  readonly host: RaftStore;
  readonly storage: Storage;
  readonly transport: { close(): Promise<void> };
  readonly doors: readonly { close(): Promise<void> }[];
}

/** Graceful shutdown: transfer leadership, finish client requests, then close the WAL and store. */
async function stop({ clock, dataDir }: Assembly, parts: Stopping): Promise<void> {
  const { host } = parts;
  parts.registration.stop();
  parts.background.stop();
  host.drainLeaders();
  const until = clock.monotonic() + HAND_OVER_MS;
  while (host.hasLeadersToDrain && clock.monotonic() < until) {
    await sleep(clock, HAND_OVER_POLL_MS);
  }
  await Promise.all(parts.doors.map((door) => door.close()));
  host.stop();
  await parts.transport.close();
  await parts.storage.close();
  await dataDir.release();
}

interface MachineParts extends Required<Pick<StateMachineOptions, 'state' | 'partner'>> {
  readonly group: GroupId;
  readonly meta: MetadataState;
  readonly witness: Witness | null;
}

async function openMachine(parts: MachineParts): Promise<StateMachine> {
  const { group, state, meta, witness, mergeSource } = parts;
  if (group === META_GROUP) await meta.restore(state);
  const runner = {
    meta: {
      apply: (command: Uint8Array, { state }: MetadataApplyContext) => meta.apply(command, state),
    },
  };
  const machine = await createStateMachine({
    state,
    mergeSource,
    ...(group === META_GROUP ? runner : {}),
  });
  return witness?.machine(group, machine) ?? machine;
}
