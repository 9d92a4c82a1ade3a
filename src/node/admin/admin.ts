/** Implements the admin API: status, topology, leader transfers, node removal and health probes. */

import { randomBytes } from 'node:crypto';
import { PROBE_DATABASE } from '../../api/limits.js';
import { replyOf, unwrapReply } from '../../api/reply.js';
import type { Command } from '../../api/request.js';
import { type ClusterStatus, isCritical, type Topology } from '../../api/status.js';
import type { Balancer } from '../../cluster/balancer/balancer.js';
import type { ClusterContext } from '../../cluster/context.js';
import { JobService } from '../../cluster/jobs/job-service.js';
import { findNode, findShard } from '../../cluster/metadata/cluster-metadata.js';
import { readLatestMetadata } from '../../cluster/metadata/linearizable-read.js';
import { accepted } from '../../cluster/metadata/meta-client.js';
import { PEER_TIMEOUT_FRACTION } from '../../cluster/peers/fan-out.js';
import { executeCommand, type Router } from '../../cluster/router/types.js';
import { archiveStatus } from '../../cluster/status/backup-findings.js';
import { collectReports } from '../../cluster/status/collect-reports.js';
import { diagnose } from '../../cluster/status/findings.js';
import { indexStatuses } from '../../cluster/status/indexes.js';
import { clusterStatus } from '../../cluster/status/reports.js';
import { must } from '../../common/assert.js';
import { sleep } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/time.js';
import { commandRequest } from '../../kv/request.js';
import type { Admin } from '../../server/admin.js';
import { type BucketRange, contains } from '../../shard/descriptor.js';
import { type NodeId, nodeId, shardId } from '../../shard/ids.js';
import { keyBucket } from '../../shard/slot.js';
import { cordonNode, uncordonNode } from './cordon.js';
import { removeNode } from './remove-node.js';

const TRANSFER_POLL_MS = 20;

export function createAdmin(
  cluster: ClusterContext,
  router: Router,
  balancer: Balancer,
  services: Pick<
    Admin,
    | 'archiverLease'
    | 'changeFeed'
    | 'backup'
    | 'restore'
    | 'longCommands'
    | 'diagnostics'
    | 'settings'
    | 'indexes'
  >,
): Admin {
  const watchers = new Set<(topology: Topology) => void>();
  let version = 0;
  let notifyScheduled = false;
  const topology = (): Topology => buildTopology(cluster, version);
  const onChange = (): void => {
    version++;
    if (notifyScheduled) return;
    notifyScheduled = true;
    cluster.clock.defer(() => {
      notifyScheduled = false;
      for (const watcher of watchers) watcher(topology());
    });
  };
  cluster.meta.watch(onChange);
  cluster.raftStore.leaders.onChange(onChange);
  // Topology updates also carry the cluster time, so send one as soon as it is known.
  cluster.raftStore.heartbeats.onClockTrusted(onChange);

  return {
    status: (timeoutMs) => diagnosedStatus(cluster, services.indexes, timeoutMs),
    topology,
    watchTopology(watcher) {
      watchers.add(watcher);
      watcher(topology());
      return () => watchers.delete(watcher);
    },
    transferLeader: (shard, toNode, timeoutMs) => transfer(cluster, shard, toNode, timeoutMs),
    unpinLeader: (shard, timeoutMs) => unpin(cluster, shard, timeoutMs),
    probe: (timeoutMs) =>
      probe(cluster, router, timeoutMs).catch((thrown: unknown) => {
        throw cluster.raftStore.health.acceptsAppends
          ? thrown
          : diskFullError(cluster.node, thrown);
      }),
    options: () => cluster.options,
    jobs: new JobService(cluster),
    ...services,
    balance: (verb, timeoutMs) => balancer.handleRequest(verb, timeoutMs),
    async undrainNode(node, timeoutMs) {
      accepted(await cluster.metaClient.propose({ op: 'undrain-node', node }, timeoutMs));
    },
    cordonNode: (node, timeoutMs) => cordonNode(cluster, node, timeoutMs),
    uncordonNode: (node, timeoutMs) => uncordonNode(cluster, node, timeoutMs),
    removeNode: (node, timeoutMs) => removeNode(cluster, node, timeoutMs),
    localRead: (database, key) => localRead(cluster, database, key),
  };
}

async function diagnosedStatus(
  cluster: ClusterContext,
  definitions: Admin['indexes'],
  timeoutMs: number,
): Promise<ClusterStatus> {
  const reports = await collectReports(cluster, timeoutMs * PEER_TIMEOUT_FRACTION);
  const { options, meta, raftStore } = cluster;
  const metadata = { ...meta.metadata, clusterVersion: meta.clusterVersion };
  const now = raftStore.clusterClock.now() + raftStore.clusterClock.wallOffsetMs;
  const archive = archiveStatus(metadata, now);
  const reported = clusterStatus(cluster.clusterId, metadata, reports);
  const indexes = indexStatuses(definitions.values(), metadata.shards, reports);
  const status = {
    ...reported,
    cluster: { ...reported.cluster, ...(archive && { archive }) },
    ...(indexes.length > 0 && { indexes }),
  };
  const findings = diagnose({
    status,
    metadata,
    reports,
    options,
    now,
  });
  if (findings.length === 0) return status;
  const isDegraded = status.cluster.health === 'ok' && findings.some(isCritical);
  const health = isDegraded ? 'degraded' : status.cluster.health;
  return { ...status, cluster: { ...status.cluster, health }, findings };
}

function buildTopology(cluster: ClusterContext, version: number): Topology {
  const { metadata } = cluster.meta;
  return {
    clusterId: cluster.clusterId,
    version: cluster.raftStore.heartbeats.quorumAlive ? version : 0,
    nodes: metadata.nodes.map(({ id, addresses }) => ({ id, grpc: addresses.grpc })),
    shards: metadata.shards.map((shard) => ({
      id: shard.id,
      firstBucket: shard.range.first,
      lastBucket: shard.range.last,
      rangeEpoch: shard.rangeEpoch,
      leader: cluster.raftStore.leaders.get(shardId(shard.id)),
    })),
  };
}

async function transfer(
  cluster: ClusterContext,
  id: number,
  to: number,
  timeoutMs: number,
): Promise<void> {
  const shard = findShard(cluster.meta.metadata, id);
  if (shard === undefined) throw new RkvError('NOT_FOUND', `there is no shard ${id}`);
  if (findNode(cluster.meta.metadata, to) === undefined) {
    throw new RkvError('NOT_FOUND', `there is no node ${to}`);
  }
  const deadline = cluster.clock.monotonic() + timeoutMs;
  // A recorded preference would move the leader when the node returns, long after this call failed.
  while (!cluster.raftStore.heartbeats.isAlive(nodeId(to))) {
    if (cluster.clock.monotonic() >= deadline)
      throw new RkvError('NOT_READY', `node ${to} is down`, { shard: id, hint: 'rkv node list' });
    await sleep(cluster.clock, TRANSFER_POLL_MS);
  }
  if (cluster.raftStore.heartbeats.isSlow(nodeId(to))) {
    const message = `node ${to} is slow, and would give the leadership away again`;
    throw new RkvError('CONFLICT', message, { shard: id, hint: 'rkv status' });
  }
  const reply = await cluster.metaClient.propose(
    { op: 'set-preferred-leader', shard: id, preference: { node: to, by: 'operator' } },
    timeoutMs,
  );
  if (!reply.ok) throw new RkvError(reply.code, reply.message, { shard: id });
  const group = shardId(id);
  while (cluster.raftStore.leaders.get(group) !== to) {
    if (cluster.clock.monotonic() >= deadline) {
      const hint = 'the transfer remains pending and completes once that replica has caught up';
      throw new RkvError('OUTCOME_UNKNOWN', `node ${to} does not lead shard ${id} yet`, {
        shard: id,
        hint,
      });
    }
    const leader = cluster.raftStore.leaders.get(group);
    if (leader === cluster.node) cluster.raftStore.transferLeader(group, nodeId(to));
    else if (leader !== null) void cluster.peers.transfer(leader, { group, to: nodeId(to) });
    await sleep(cluster.clock, TRANSFER_POLL_MS);
  }
}

/** Keeps the preferred node, so that the leader moves only if the balancer has a reason to move it. */
async function unpin(cluster: ClusterContext, id: number, timeoutMs: number): Promise<void> {
  const { clock, metaClient } = cluster;
  const deadline = clock.monotonic() + timeoutMs;
  const shard = findShard(await readLatestMetadata(cluster, timeoutMs), id);
  if (shard === undefined) throw new RkvError('NOT_FOUND', `there is no shard ${id}`);
  if (shard.preferredLeader?.by !== 'operator') return;
  const preference = { node: shard.preferredLeader.node, by: 'balancer' } as const;
  const command = { op: 'set-preferred-leader', shard: id, preference } as const;
  accepted(await metaClient.propose(command, deadline - clock.monotonic()));
}

/** The TTL cleans up after a probe that times out before deleting its key. */
const PROBE_OPTIONS = ['PX', '60000'].map((token) => Buffer.from(token));

/** Finds a key that is unique to this probe and hashes into the bucket range. */
function probeKey(range: BucketRange, token: string): Uint8Array {
  for (let n = 0; ; n++) {
    const key = Buffer.from(`probe:${token}:${n}`);
    if (contains(range, keyBucket(key))) return key;
  }
}

/** Replaces a probe's timeout with its actionable cause. */
const diskFullError = (node: NodeId, cause: unknown): RkvError =>
  new RkvError('FULL', `node ${node} has too little free disk space to accept writes`, { cause });

async function probe(cluster: ClusterContext, router: Router, timeoutMs: number) {
  const { shards } = cluster.meta.metadata;
  const token = randomBytes(6).toString('hex');
  const deadline = (cluster.clock.monotonic() + timeoutMs) as MonoMs;
  const run = async (command: Command) =>
    unwrapReply(await executeCommand(router, command, deadline));
  await Promise.all(
    shards.map(async (shard) => {
      const key = probeKey(shard.range, token);
      const value = Buffer.from(token);
      const args = [key, value, ...PROBE_OPTIONS];
      await run({ name: 'set', database: PROBE_DATABASE, args });
      const read = await run({ name: 'get', database: PROBE_DATABASE, args: [key] });
      if (!(read instanceof Uint8Array && value.equals(read))) {
        throw new RkvError('INTERNAL', `shard ${shard.id} did not return what was written`);
      }
      await run({ name: 'del', database: PROBE_DATABASE, args: [key] });
    }),
  );
  return { shards: shards.map((shard) => shard.id) };
}

async function localRead(
  cluster: ClusterContext,
  database: number,
  key: Uint8Array,
): Promise<Uint8Array | null> {
  const bucket = keyBucket(key);
  const owner = cluster.meta.metadata.shards.find(({ range }) => contains(range, bucket));
  const shard = must(owner, `shard of bucket ${bucket}`);
  const replica = cluster.raftStore.replicas.get(shardId(shard.id));
  if (replica === undefined || replica.stateMachine === null || replica.quarantined) {
    throw new RkvError('NOT_FOUND', `no readable replica of shard ${shard.id} is on this node`);
  }
  const command = commandRequest({ name: 'get', database, args: [key] });
  const { clusterClock } = cluster.raftStore;
  const result = await replica.stateMachine.read(command, {
    now: clusterClock.now(),
    wallOffsetMs: clusterClock.wallOffsetMs,
    logTimeSynced: true,
    deadline: undefined,
  });
  if (result.kind !== 'reply') throw new RkvError('MOVED', 'the key has moved to another shard');
  const reply = replyOf(result);
  return reply instanceof Uint8Array ? reply : null;
}
