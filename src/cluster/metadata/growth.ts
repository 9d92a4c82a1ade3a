/**
 * Adds replicas to under-replicated shards when nodes become available, for example when a
 * single-node cluster grows to three. Runs after every metadata command.
 */

import { isOver } from '../jobs/job.js';
import { OPEN_JOBS, startJob } from '../jobs/jobs.js';
import {
  type ClusterMetadata,
  nodeOf,
  type Placement,
  type ShardRecord,
} from './cluster-metadata.js';
import { factorInForce, isReader, placementOf, successorOf, votingHomes } from './places.js';

/** Leaves most of the job queue for operators. */
const MAX_JOBS = OPEN_JOBS / 4;

/** Starts a job for each shard that has fewer replicas than it could have. */
export function growShards(metadata: ClusterMetadata): ClusterMetadata {
  const nodes = votingHomes(metadata);
  const factor = factorInForce(metadata);
  let now = metadata;
  for (const shard of metadata.shards) {
    const open = now.jobs.filter((job) => !isOver(job));
    if (open.length >= MAX_JOBS) break;
    const there = withoutRemoved(metadata, shard);
    const members = there.members.filter((member) => !isReader(metadata, member));
    // Any remaining learner is about to be promoted or removed.
    const plain = members.every(({ role }) => role === 'voter');
    const busy = open.some((job) => job.shards.includes(shard.id));
    if (members.length >= factor || !plain || busy) continue;
    const wanted = placesFor({ ...now, nodes }, there, factor - members.length);
    if (wanted === null) continue;
    // One job per membership epoch, so a job that an operator cancels is not restarted. A job that
    // failed because a node was lost or drained has released its key (see `failJob`). After any
    // other failure, try once per choice of nodes, since the same choice would fail again.
    const name = `grow-${shard.id}-${shard.membersEpoch}`;
    const hasFailed = now.jobs.some(({ request, state }) => request === name && state === 'failed');
    const request = hasFailed ? `${name}-${wanted.map(({ node }) => node).join('-')}` : name;
    now = startJob(now, request, {
      kind: 'rebalance',
      args: { shard: shard.id, wanted },
    }).metadata;
  }
  return now;
}

/**
 * A late report can show a replica on a node that has since been removed. Ignore such replicas so
 * that they get replaced, unless no other voter is left.
 */
function withoutRemoved(metadata: ClusterMetadata, shard: ShardRecord): ShardRecord {
  if (shard.wanted !== null) return shard;
  const members = shard.members.filter(({ node }) => nodeOf(metadata, node) !== undefined);
  return members.some(({ role }) => role === 'voter') ? { ...shard, members } : shard;
}

/** Returns the current placement plus `count` voters, or null if there are too few nodes. */
function placesFor(
  metadata: ClusterMetadata,
  shard: ShardRecord,
  more: number,
): readonly Placement[] | null {
  let { members } = shard;
  for (let i = 0; i < more; i++) {
    const next = successorOf(metadata, { ...shard, members }, 0);
    if (next === null) return null;
    members = [...members, { replica: 0, node: next.id, role: 'voter' }];
  }
  return placementOf({ ...shard, members });
}
