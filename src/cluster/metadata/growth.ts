/**
 * Replicas that a young cluster had no nodes for come once there are some: born on one node, a
 * cluster that has grown to three keeps each shard three times. Pure; asked after every command of
 * the meta group, as jobs are.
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

/** The others are for people. */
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
    // Another learner is on its way somewhere, or about to be taken back.
    const plain = members.every(({ role }) => role === 'voter');
    const busy = open.some((job) => job.shards.includes(shard.id));
    if (members.length >= factor || !plain || busy) continue;
    const wanted = placesFor({ ...now, nodes }, there, factor - members.length);
    if (wanted === null) continue;
    // Once for each configuration: who cancels the job has the last word. One that was given up for
    // a node that was lost or drained has left its name free (`failJob`); one that failed otherwise
    // is followed by one for each other choice of nodes, as the same would fail again.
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
 * A shard may tell late that it had moved to a node, which was removed before anybody knew. Unless
 * nothing is left of it elsewhere, what it has there is replaced.
 */
function withoutRemoved(metadata: ClusterMetadata, shard: ShardRecord): ShardRecord {
  if (shard.wanted !== null) return shard;
  const members = shard.members.filter(({ node }) => nodeOf(metadata, node) !== undefined);
  return members.some(({ role }) => role === 'voter') ? { ...shard, members } : shard;
}

/** Where its replicas are, and `more` voters beside them; null: there are not so many nodes. */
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
