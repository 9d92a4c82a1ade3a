/**
 * The cluster's side of a join. Any member accepts the request on its peer port and proposes it to
 * the metadata group. Joining is idempotent, because a disk keeps its assigned node ID.
 */

import { NO_ADDRESSES } from '../../api/status.js';
import { pollUntil } from '../../common/clock.js';
import { type ErrorCode, toRkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/time.js';
import { type GroupId, groupId, META_GROUP, nodeId } from '../../shard/ids.js';
import type { ClusterContext } from '../context.js';
import {
  type ClusterMetadata,
  findNode,
  isBeingReplaced,
  type NodeRecord,
  type ShardRecord,
} from '../metadata/cluster-metadata.js';
import { findUpToDateNode, readLatestMetadata } from '../metadata/linearizable-read.js';
import { checkVersion, findByDisk, findByOrdinal } from '../metadata/nodes.js';
import { hasEpochsAtLeast } from '../metadata/shards.js';
import { collectReports } from '../status/collect-reports.js';
import type { DataDir } from './data-dir.js';
import {
  type DiskRequest,
  type DiskStatus,
  type JoinResponse,
  type LogEnd,
  type MemberRequest,
  parseJoinRequest,
} from './join-protocol.js';
import { findRebuildBlocker } from './rebuild-approval.js';

interface MemberContext extends ClusterContext {
  readonly dataDir: DataDir;
}

const PROPOSE_TIMEOUT_MS = 2_000;
const LOCAL_APPLY_TIMEOUT_MS = 1_000;
const POLL_MS = 10;

/** Handles a pre-join RPC from a node that is not a peer yet. */
export function handleJoinRequest(cluster: MemberContext, body: unknown): Promise<JoinResponse> {
  return answer(cluster, body).catch((thrown: unknown) => {
    cluster.errors.tolerate('a join request failed', thrown);
    return toRefusal(thrown);
  });
}

async function answer(cluster: MemberContext, body: unknown): Promise<JoinResponse> {
  const request = parseJoinRequest(body);
  if (request === null)
    return refuse(
      'CONFLICT',
      'unsupported join request; check that both nodes run compatible rkv versions',
    );
  const { clusterId, meta } = cluster;
  const { immutableOptions } = cluster.dataDir.identity;
  const { clusterName } = meta.metadata;
  if (request.kind === 'cluster') return { kind: 'cluster', cluster: { clusterId, clusterName } };
  if ((request.clusterName ?? clusterName) !== clusterName)
    return notReady(`this is cluster '${clusterName}', not '${request.clusterName}'`);
  if (request.kind === 'disk') return checkDisk(cluster, request);
  if (request.clusterId !== null && request.clusterId !== clusterId) {
    const message = `this is cluster ${clusterId} ('${clusterName}'), not ${request.clusterId}`;
    return refuse('WRONG_IDENTITY', message);
  }
  const mismatch = Object.keys(request.immutableOptions).find(
    (name) => request.immutableOptions[name] !== immutableOptions[name],
  );
  if (mismatch !== undefined) {
    const message = `the cluster was created with ${mismatch} ${immutableOptions[mismatch]}, not ${request.immutableOptions[mismatch]}`;
    return refuse('WRONG_IDENTITY', message);
  }
  if (request.rebuild === undefined) return propose(cluster, request);
  if (request.hardStates?.length !== request.rebuild.length)
    return refuse('CONFLICT', 'a request to rebuild must include the state of each log');
  return approveRebuild(cluster, request.node.diskId, request.rebuild, request.hardStates);
}

const refuse = (code: ErrorCode, message: string) => ({ kind: 'refused', code, message }) as const;
const notReady = (message: string): JoinResponse => refuse('NOT_READY', message);

function toRefusal(thrown: unknown): JoinResponse {
  const { code, message } = toRkvError(thrown);
  // Joining is idempotent, and the new node repeats its request only after a retryable code.
  return code === 'OUTCOME_UNKNOWN' ? notReady(message) : refuse(code, message);
}

async function checkDisk(
  cluster: MemberContext,
  { ordinal, disk }: DiskRequest,
): Promise<JoinResponse> {
  if (disk === null) return { kind: 'disk', status: 'unknown' };
  const statusIn = (metadata: ClusterMetadata): DiskStatus => {
    if (disk.clusterId !== cluster.clusterId) return 'unknown';
    if (metadata.removedNodes.includes(disk.nodeId)) return 'removed';
    // A node that was started without --ordinal so far can take a free one.
    const node = findByOrdinal(metadata, `${ordinal}`) ?? findNode(metadata, disk.nodeId);
    if (node?.id !== disk.nodeId || node.lifecycle === 'lost') return 'unknown';
    if (Number(node.labels.ordinal ?? ordinal) !== ordinal) return 'unknown';
    const known = node.diskId ?? cluster.dataDir.peerBoot(nodeId(node.id))?.diskId ?? disk.diskId;
    return known === disk.diskId ? 'member' : 'unknown';
  };
  const local = statusIn(cluster.meta.metadata);
  if (local !== 'unknown') return { kind: 'disk', status: local };
  // The local metadata may predate the node's join.
  return { kind: 'disk', status: statusIn(await readLatestMetadata(cluster, PROPOSE_TIMEOUT_MS)) };
}

/**
 * Starts replacing a member whose ordinal has appeared with an empty disk. Nothing changes unless
 * every shard has a quorum without the old disk, which could otherwise still be brought back.
 */
async function replaceDisk(
  cluster: MemberContext,
  metadata: ClusterMetadata,
  { id, diskId }: NodeRecord,
): Promise<JoinResponse> {
  if (!metadata.unreachableNodes.includes(id) || cluster.raftStore.heartbeats.isAlive(nodeId(id)))
    return notReady(`node ${id} has this ordinal, and has not been down for long enough`);
  const blocking = await findUnconfirmedShard(cluster, metadata.shards);
  if (blocking !== null) return notReady(`shard ${blocking} is not available without node ${id}`);
  const command = { op: 'replace-disk', node: id, diskId } as const;
  const reply = await cluster.metaClient.propose(command, PROPOSE_TIMEOUT_MS);
  if (!reply.ok) return notReady(reply.message);
  cluster.logger.warn({ peer: id, job: reply.job }, 'replacing a node that has an empty disk');
  return notReady(`job ${reply.job} is replacing the disk of node ${id}`);
}

async function propose(
  cluster: MemberContext,
  { id: requestedId, fresh, holdsVersion, node }: MemberRequest,
): Promise<JoinResponse> {
  const { clock, raftStore, meta, metaClient } = cluster;
  // A restarting member needs no proposal. After a full restart there may be no quorum without it.
  const known = findByDisk(meta.metadata, node.diskId);
  const isMember =
    known !== undefined && known.lifecycle !== 'lost' && (requestedId ?? known.id) === known.id;
  if (isMember) return membershipResponse(cluster, known.id, fresh);
  // A bootstrap node on port 0 must register its real port before the new node can dial it.
  if (findNode(meta.metadata, raftStore.node)?.addresses.peer?.endsWith(':0') === true) {
    return notReady('this node has not registered its address yet');
  }
  const tooOld = checkVersion(meta, node.versions.max, 'the new node');
  if (tooOld !== null) return refuse(tooOld.code, tooOld.message);
  let id = requestedId;
  if (id === null && node.labels.ordinal !== undefined) {
    const latest = await readLatestMetadata(cluster, PROPOSE_TIMEOUT_MS);
    const owner = findByOrdinal(latest, node.labels.ordinal);
    const awaitsDisk = owner?.lifecycle === 'lost' && isBeingReplaced(latest, owner.id);
    if (owner !== undefined && owner.diskId !== node.diskId && !awaitsDisk)
      return replaceDisk(cluster, latest, owner);
    id = owner?.id ?? null;
  }
  const unreported = id === null ? null : await findShardBlockingRejoin(cluster, id);
  if (unreported !== null)
    return notReady(`shard ${unreported} has not reported its current members yet`);
  const { diskId, release, labels } = node;
  // Record the hold at once. If only the node's lost disk was holding the version, it would rise now.
  const heldAt = holdsVersion ? cluster.dataDir.identity.clusterVersion : Infinity;
  const versions = { min: node.versions.min, max: Math.min(node.versions.max, heldAt) };
  const info = { diskId, release, labels, versions, addresses: NO_ADDRESSES };
  const reply = await metaClient.propose({ op: 'join-node', id, node: info }, PROPOSE_TIMEOUT_MS);
  if (!reply.ok) return refuse(reply.code, reply.message);
  const assignedId = reply.node ?? 0;
  // The metadata in the response must include the join itself.
  const isApplied = (): boolean => findNode(meta.metadata, assignedId)?.diskId === node.diskId;
  return (await pollUntil(clock, isApplied, LOCAL_APPLY_TIMEOUT_MS, POLL_MS))
    ? membershipResponse(cluster, assignedId, fresh)
    : notReady(`node ${assignedId} has joined, but this node has not applied the change yet`);
}

/**
 * Tells a member whether it may set its store aside. The member is offline while it asks.
 *
 * @param hardStates - The term and commit index of each of `logs`, in the same order.
 */
async function approveRebuild(
  cluster: MemberContext,
  diskId: string,
  logs: readonly LogEnd[],
  hardStates: NonNullable<MemberRequest['hardStates']>,
): Promise<JoinResponse> {
  const corrupt = (message: string): JoinResponse => refuse('CORRUPT', message);
  const findMember = ({ nodes }: ClusterMetadata) =>
    nodes.find(
      (node) =>
        (node.diskId ?? cluster.dataDir.peerBoot(nodeId(node.id))?.diskId) === diskId &&
        node.lifecycle !== 'lost',
    );
  // The metadata group may have no quorum until the member is back.
  const metadata = findMember(cluster.meta.metadata)
    ? cluster.meta.metadata
    : await readLatestMetadata(cluster, PROPOSE_TIMEOUT_MS);
  const member = findMember(metadata);
  if (member === undefined) return corrupt('this data directory is not a member of the cluster');
  // A truncated WAL is normally detected against the store. Here only the leaders' match indexes can
  // show it.
  const reports = await collectReports(cluster, PROPOSE_TIMEOUT_MS);
  for (const { group, term, members, progress } of [...reports.values()].flatMap(
    ({ groups }) => groups,
  )) {
    const self = members.find(({ node }) => node === member.id)?.replica;
    const acknowledged = progress.find(({ replica }) => replica === self)?.match ?? 0;
    const at = logs.findIndex(([id, replica]) => id === group && replica === self);
    const [, , lastIndex = 0] = logs[at] ?? [];
    // A later leader may have truncated what a deposed one matched.
    if (term < (hardStates[at]?.term ?? 0)) continue;
    if (lastIndex < acknowledged)
      return corrupt(`the log of group ${group} has lost acknowledged entries`);
  }
  const response = membershipResponse(cluster, member.id, false);
  if (response.kind !== 'member') return response;
  const replicas = logs.map(([group, , lastIndex], i) => ({
    group,
    commit: hardStates[i]?.commit ?? lastIndex,
    isServing: false,
  }));
  const request = { node: member.id, isStoreOpen: false, replicas };
  const rebuildBlocker = findRebuildBlocker(request, reports, metadata);
  if (rebuildBlocker === null) return response;
  return { ...response, member: { ...response.member, rebuildBlocker } };
}

/** For a node whose disk is lost: finds a shard that may have had an unreported replica on it. */
async function findShardBlockingRejoin(cluster: MemberContext, id: number): Promise<number | null> {
  const metadata = await readLatestMetadata(cluster, PROPOSE_TIMEOUT_MS);
  return findNode(metadata, id)?.lifecycle === 'lost'
    ? findUnconfirmedShard(cluster, metadata.shards)
    : null;
}

function membershipResponse(cluster: MemberContext, node: number, fresh: boolean): JoinResponse {
  const { clusterId, raftStore, meta } = cluster;
  const { immutableOptions } = cluster.dataDir.identity;
  const metadata = { ...meta.metadata, clusterVersion: meta.clusterVersion };
  const descriptor = raftStore.replicas.get(META_GROUP)?.descriptor;
  if (fresh && (descriptor === undefined || descriptor.members.length === 0)) {
    return notReady('this node has no replica of the metadata group yet');
  }
  const currentReplica = descriptor?.members.find((member) => member.node === node)?.replica;
  const formerMetaReplica = (currentReplica ?? descriptor?.nextReplica ?? 1) - 1;
  const { clusterName } = metadata;
  return {
    kind: 'member',
    member: { clusterId, clusterName, node, immutableOptions, metadata, formerMetaReplica },
  };
}

/**
 * Finds a shard that is ahead of the metadata or cannot be reached, or returns null.
 *
 * Such a shard may have added a replica on the lost disk without reporting it. If the node rejoined
 * now, it would be addressed as that replica without having its log or vote.
 */
async function findUnconfirmedShard(
  cluster: ClusterContext,
  shards: readonly ShardRecord[],
): Promise<GroupId | null> {
  const deadline = (cluster.clock.monotonic() + PROPOSE_TIMEOUT_MS) as MonoMs;
  const upToDateNodes = await Promise.all(
    shards.map((shard) => findUpToDateNode(cluster, groupId(shard.id), deadline)),
  );
  // Reports collected after the barrier reads include everything acknowledged before them.
  const reports = await collectReports(cluster, PROPOSE_TIMEOUT_MS);
  const unreported = shards.find((shard, i) => {
    const node = upToDateNodes[i] ?? null;
    const groups = node === null ? [] : (reports.get(node)?.groups ?? []);
    const report = groups.find(({ group }) => group === shard.id);
    return report === undefined || !hasEpochsAtLeast(shard, report);
  });
  return unreported === undefined ? null : groupId(unreported.id);
}
