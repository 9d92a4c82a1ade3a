/**
 * Adds replicas to under-replicated shards when nodes become available, for example when a
 * single-node cluster grows to three. Runs after every metadata command.
 */

import {
  type ClusterMetadata,
  findNode,
  isFinished,
  type Placement,
  type ShardRecord,
} from '../metadata/cluster-metadata.js';
import {
  currentPlacement,
  currentReplicationFactor,
  isReadReplica,
  pickTargetNode,
  voterEligibleNodes,
} from '../metadata/shard-placement.js';
import { MAX_OPEN_JOBS, startJob } from './job-commands.js';

/** Leaves most of the job queue for operators. */
const MAX_JOBS = MAX_OPEN_JOBS / 4;

/** Starts a job for each shard that has fewer replicas than it could have. */
export function upReplicateShards(metadata: ClusterMetadata): ClusterMetadata {
  const nodes = voterEligibleNodes(metadata);
  const factor = currentReplicationFactor(metadata);
  let current = metadata;
  for (const shard of metadata.shards) {
    const open = current.jobs.filter((job) => !isFinished(job));
    if (open.length >= MAX_JOBS) break;
    const pruned = withoutRemovedNodes(metadata, shard);
    const members = pruned.members.filter((member) => !isReadReplica(metadata, member));
    // Any remaining learner is about to be promoted or removed.
    const allVoters = members.every(({ role }) => role === 'voter');
    const busy = open.some((job) => job.shards.includes(shard.id));
    if (members.length >= factor || !allVoters || busy) continue;
    const desired = addVoters({ ...current, nodes }, pruned, factor - members.length);
    if (desired === null) continue;
    // One job per membership epoch, so a job that an operator cancels is not restarted. A job that
    // failed because a node was lost or drained has released its key (see `failJob`). After any
    // other failure, try once per choice of nodes, since the same choice would fail again.
    const name = `grow-${shard.id}-${shard.membersEpoch}`;
    const hasFailed = current.jobs.some(
      ({ request, state }) => request === name && state === 'failed',
    );
    const request = hasFailed ? `${name}-${desired.map(({ node }) => node).join('-')}` : name;
    current = startJob(current, request, {
      kind: 'rebalance',
      args: { shard: shard.id, desired },
    }).metadata;
  }
  return current;
}

/**
 * A late report can show a replica on a node that has since been removed. Ignore such replicas so
 * that they get replaced, unless no other voter is left.
 */
function withoutRemovedNodes(metadata: ClusterMetadata, shard: ShardRecord): ShardRecord {
  if (shard.desired !== null) return shard;
  const members = shard.members.filter(({ node }) => findNode(metadata, node) !== undefined);
  return members.some(({ role }) => role === 'voter') ? { ...shard, members } : shard;
}

/** Returns the current placement plus `count` voters, or null if there are too few nodes. */
function addVoters(
  metadata: ClusterMetadata,
  shard: ShardRecord,
  count: number,
): readonly Placement[] | null {
  let { members } = shard;
  for (let i = 0; i < count; i++) {
    const next = pickTargetNode(metadata, { ...shard, members }, 0);
    if (next === null) return null;
    members = [...members, { replica: 0, node: next.id, role: 'voter' }];
  }
  return currentPlacement({ ...shard, members });
}
