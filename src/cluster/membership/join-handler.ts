/**
 * The cluster's side of the join protocol. A node that is starting is not a peer yet, so it sends its
 * requests to the peer port of any member. There are four:
 *
 * | Request               | The starting node asks                         | Answered by            |
 * |-----------------------|------------------------------------------------|------------------------|
 * | `cluster`             | Which cluster is this?                         | `answer`               |
 * | `disk`                | Does my data directory still belong to it?     | `checkDisk`            |
 * | `join`                | May I be a member, and what is my node ID?     | `admitNode`            |
 * | `join` with `rebuild` | May I discard my damaged store?                | `handleRebuildRequest` |
 *
 * Three identifiers occur here:
 *
 * - The disk ID names a data directory. A directory that is wiped gets a new one.
 * - The node ID names a member. The metadata group assigns it, and records it with the disk ID. Joining
 *   is therefore idempotent: a disk that asks again gets the same node ID.
 * - The ordinal is an optional label (`--ordinal`), such as the number of a pod in a StatefulSet. It
 *   survives the loss of the disk, and so shows which member a node with an empty disk replaces.
 *
 * The handler keeps no state between requests. If something has to happen first, it answers `NOT_READY`,
 * and the starting node asks again.
 *
 * @see docs/internals/sharding.md#ordinals
 */

import { NO_ADDRESSES } from '../../api/status.js';
import { pollUntil } from '../../common/clock.js';
import { toRkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/time.js';
import { type GroupId, groupId, nodeId } from '../../shard/ids.js';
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
import {
  type DiskRequest,
  type DiskStatus,
  type JoinResponse,
  type MemberRequest,
  parseJoinRequest,
} from './join-protocol.js';
import { type MemberContext, membershipResponse, notReady, refuse } from './join-responses.js';
import { hasUsers } from './peer-validator.js';
import { handleRebuildRequest } from './rebuild-handler.js';

/** For each step that needs other nodes: a proposal, a linearizable read, or collecting reports. */
const STEP_TIMEOUT_MS = 2_000;
const LOCAL_APPLY_TIMEOUT_MS = 1_000;
const POLL_MS = 10;

const NEEDS_SECRET = refuse(
  'UNAUTHENTICATED',
  'the cluster has users, so start every node with the same --peer-secret-file',
);

/**
 * Handles a pre-join RPC from a node that is not a peer yet.
 *
 * @param body - The request's JSON value, not yet validated.
 * @param isUnauthenticated - The node proved neither a certificate nor the secret.
 * @returns The answer. An error becomes an answer of the kind `refused`.
 */
export function handleJoinRequest(
  cluster: MemberContext,
  body: unknown,
  isUnauthenticated = false,
): Promise<JoinResponse> {
  // The first user may be created while the request waits for the metadata group.
  const withoutUsers = (response: JoinResponse): JoinResponse =>
    isUnauthenticated && response.kind === 'member' && response.member.metadata.users !== undefined
      ? NEEDS_SECRET
      : response;
  return answer(cluster, body, isUnauthenticated).then(withoutUsers, (thrown: unknown) => {
    cluster.errors.tolerate('a join request failed', thrown);
    return toRefusal(thrown);
  });
}

async function answer(
  cluster: MemberContext,
  body: unknown,
  isUnauthenticated: boolean,
): Promise<JoinResponse> {
  const request = parseJoinRequest(body);
  if (request === null)
    return refuse(
      'CONFLICT',
      'unsupported join request; check that both nodes run compatible rkv versions',
    );
  const { clusterId, meta } = cluster;
  const { clusterName } = meta.metadata;
  if (request.kind === 'cluster') return { kind: 'cluster', cluster: { clusterId, clusterName } };
  // A stale DNS record may have led the node to another cluster, so it should try again.
  if ((request.clusterName ?? clusterName) !== clusterName)
    return notReady(`this is cluster '${clusterName}', not '${request.clusterName}'`);
  if (request.kind === 'disk') return checkDisk(cluster, request);
  // Below version 15, plaintext gets this far. The answer would contain the password hashes.
  if (isUnauthenticated && hasUsers(meta, cluster.dataDir)) return NEEDS_SECRET;
  const mismatch = findIdentityMismatch(cluster, request);
  if (mismatch !== null) return refuse('WRONG_IDENTITY', mismatch);
  if (request.rebuild === undefined) return admitNode(cluster, request);
  if (request.hardStates?.length !== request.rebuild.length)
    return refuse('CONFLICT', 'a request to rebuild must include the state of each log');
  return handleRebuildRequest(cluster, request.node.diskId, request.rebuild, request.hardStates);
}

/** Returns how this cluster differs from the one that the node expects, or null if it does not. */
function findIdentityMismatch(cluster: MemberContext, request: MemberRequest): string | null {
  const { clusterId } = cluster;
  const { clusterName } = cluster.meta.metadata;
  if (request.clusterId !== null && request.clusterId !== clusterId)
    return `this is cluster ${clusterId} ('${clusterName}'), not ${request.clusterId}`;
  const actual = cluster.dataDir.identity.immutableOptions;
  const expected = request.immutableOptions;
  const name = Object.keys(expected).find((each) => expected[each] !== actual[each]);
  if (name === undefined) return null;
  return `the cluster was created with ${name} ${actual[name]}, not ${expected[name]}`;
}

function toRefusal(thrown: unknown): JoinResponse {
  const { code, message } = toRkvError(thrown);
  // Joining is idempotent, and the new node repeats its request only after a retryable code.
  return code === 'OUTCOME_UNKNOWN' ? notReady(message) : refuse(code, message);
}

/**
 * Tells a node with an ordinal what its data directory is to this cluster:
 *
 * - `member`: the current disk of a member that has this ordinal, or none yet. The node restarts on it.
 * - `removed`: the disk of a node that was removed. The node renames the directory, and joins anew.
 * - `unknown`: anything else, such as an empty directory, or a disk that has been replaced.
 */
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
    // The metadata lacks the disk ID of a founding node until that has registered. This node may have
    // seen the ID on a connection. If not, nothing contradicts the request.
    const known = node.diskId ?? cluster.dataDir.peerBoot(nodeId(node.id))?.diskId ?? disk.diskId;
    return known === disk.diskId ? 'member' : 'unknown';
  };
  const local = statusIn(cluster.meta.metadata);
  if (local !== 'unknown') return { kind: 'disk', status: local };
  // The local metadata may predate the node's join, and `unknown` can make the node exit.
  return { kind: 'disk', status: statusIn(await readLatestMetadata(cluster, STEP_TIMEOUT_MS)) };
}

/**
 * Makes the node a member, unless it is one already, and answers with its node ID and the metadata.
 *
 * A new node needs one request, which proposes `join-node` to the metadata group. A node that has lost
 * its disk needs several, because it must not return as the Raft replicas whose logs and votes it has
 * forgotten. Suppose that node 3 has ordinal 3 and disk A, and comes back with an empty disk B:
 *
 * 1. The ordinal belongs to node 3, but the disk differs. `replaceDisk` starts a job that declares disk A
 *    lost and removes its replicas from their groups. The answer is `NOT_READY`.
 * 2. The node asks again, and node 3 is now `lost`. The answer remains `NOT_READY` while a replica of
 *    disk A may be left. `findShardBlockingRejoin` looks for those that the metadata does not list, and
 *    `join-node` itself checks those that it lists.
 * 3. `join-node` succeeds, and records disk B for node 3. The node's replicas will get new replica IDs.
 *
 * Without ordinals, an operator does step 1 with `rkv node replace 3`, and the request names the ID.
 */
async function admitNode(cluster: MemberContext, request: MemberRequest): Promise<JoinResponse> {
  // `fresh` means that the node's data directory is empty, so it must be told its former replica IDs.
  const { id: requestedId, fresh, node } = request;
  const { clock, raftStore, meta, metaClient } = cluster;

  // A member that is only restarting is answered from the local metadata. A proposal could wait
  // forever: after a restart of the whole cluster, there may be no quorum until this member is back.
  const known = findByDisk(meta.metadata, node.diskId);
  const isMember =
    known !== undefined && known.lifecycle !== 'lost' && (requestedId ?? known.id) === known.id;
  if (isMember) return membershipResponse(cluster, known.id, fresh);

  // With port 0, the operating system chooses this node's port. The metadata must have the real one
  // before the new node can dial it.
  if (findNode(meta.metadata, raftStore.node)?.addresses.peer?.endsWith(':0') === true) {
    return notReady('this node has not registered its address yet');
  }
  const tooOld = checkVersion(meta, node.versions.max, 'the new node');
  if (tooOld !== null) return refuse(tooOld.code, tooOld.message);

  // The node gets the ID that it asks for, or else that of its ordinal's owner. Null means a new ID.
  let id = requestedId;
  if (id === null && node.labels.ordinal !== undefined) {
    const latest = await readLatestMetadata(cluster, STEP_TIMEOUT_MS);
    const owner = findByOrdinal(latest, node.labels.ordinal);
    const awaitsDisk = owner?.lifecycle === 'lost' && isBeingReplaced(latest, owner.id);
    if (owner !== undefined && owner.diskId !== node.diskId && !awaitsDisk)
      return replaceDisk(cluster, latest, owner);
    id = owner?.id ?? null;
  }
  const unreported = id === null ? null : await findShardBlockingRejoin(cluster, id);
  if (unreported !== null)
    return notReady(`shard ${unreported} has not reported its current members yet`);

  const info = describeNode(cluster, request);
  const reply = await metaClient.propose({ op: 'join-node', id, node: info }, STEP_TIMEOUT_MS);
  if (!reply.ok) return refuse(reply.code, reply.message);
  const assignedId = reply.node ?? 0;
  // The response carries this node's copy of the metadata, in which the new node must find itself.
  const isApplied = (): boolean => findNode(meta.metadata, assignedId)?.diskId === node.diskId;
  return (await pollUntil(clock, isApplied, LOCAL_APPLY_TIMEOUT_MS, POLL_MS))
    ? membershipResponse(cluster, assignedId, fresh)
    : notReady(`node ${assignedId} has joined, but this node has not applied the change yet`);
}

/**
 * What the metadata should record about a joining node. Its addresses follow when it registers.
 *
 * The cluster version rises as soon as every member supports a higher one, and a node with
 * `--hold-cluster-version` prevents that by claiming to support only the current one. The join must
 * record that claim already. Suppose that all builds support version 5, and that node 3 alone holds the
 * cluster at 4. If it loses its disk and rejoins with a maximum of 5, the version rises at once.
 */
function describeNode(cluster: MemberContext, { node, holdsVersion }: MemberRequest) {
  const { diskId, release, labels } = node;
  const heldAt = holdsVersion ? cluster.dataDir.identity.clusterVersion : Infinity;
  const versions = { min: node.versions.min, max: Math.min(node.versions.max, heldAt) };
  return { diskId, release, labels, versions, addresses: NO_ADDRESSES };
}

/**
 * Starts replacing a member whose ordinal has appeared with an empty disk. The answer is always
 * `NOT_READY`, since the new disk can join only when the old one's replicas are gone.
 *
 * The old disk may only be detached, and once it is declared lost it can never return. So nothing changes
 * unless the member has been unreachable for a while, and every shard has a quorum without it.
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
  const reply = await cluster.metaClient.propose(command, STEP_TIMEOUT_MS);
  if (!reply.ok) return notReady(reply.message);
  cluster.logger.warn({ peer: id, job: reply.job }, 'replacing a node that has an empty disk');
  return notReady(`job ${reply.job} is replacing the disk of node ${id}`);
}

/**
 * For a node whose disk is lost, finds a shard that may still have a replica on that disk which the
 * metadata does not list. Returns null if there is none, or if the node is not `lost`.
 *
 * A shard changes its members in its own Raft log, and reports that to the metadata group afterward.
 * Without this check, the following could happen:
 *
 * 1. Shard 5 adds replica 7 on node 3. That replica votes and acknowledges entries.
 * 2. Before shard 5 has reported the change, node 3 loses its disk. The metadata does not list
 *    replica 7, so the replacement does not remove it.
 * 3. Node 3 rejoins with an empty disk, and shard 5 addresses it as replica 7. It could now vote twice
 *    in one term, or help to elect a leader that lacks entries which it has acknowledged.
 */
async function findShardBlockingRejoin(cluster: MemberContext, id: number): Promise<number | null> {
  const metadata = await readLatestMetadata(cluster, STEP_TIMEOUT_MS);
  return findNode(metadata, id)?.lifecycle === 'lost'
    ? findUnconfirmedShard(cluster, metadata.shards)
    : null;
}

/**
 * Confirms that each shard has a quorum, and that the metadata knows its current range and members.
 *
 * @returns A shard that serves no linearizable read or has higher epochs than its record, or else null.
 */
async function findUnconfirmedShard(
  cluster: ClusterContext,
  shards: readonly ShardRecord[],
): Promise<GroupId | null> {
  const deadline = (cluster.clock.monotonic() + STEP_TIMEOUT_MS) as MonoMs;
  const upToDateNodes = await Promise.all(
    shards.map((shard) => findUpToDateNode(cluster, groupId(shard.id), deadline)),
  );
  // Each of those nodes has served a linearizable read of its shard. A report that it makes afterward
  // therefore includes every change of members that was acknowledged before this call.
  const reports = await collectReports(cluster, STEP_TIMEOUT_MS);
  const unreported = shards.find((shard, i) => {
    const node = upToDateNodes[i] ?? null;
    const groups = node === null ? [] : (reports.get(node)?.groups ?? []);
    const report = groups.find(({ group }) => group === shard.id);
    return report === undefined || !hasEpochsAtLeast(shard, report);
  });
  return unreported === undefined ? null : groupId(unreported.id);
}
