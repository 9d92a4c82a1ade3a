/**
 * Cancels replica moves whose target node is draining or unreachable, and fails their jobs with the
 * reason. If a move to a draining node had already committed, the node is drained again. Runs after
 * every metadata command.
 */
import { isAutomaticJob } from '../balancer/cluster-view.js';
import {
  type ClusterMetadata,
  findNode,
  findShard,
  withShard,
} from '../metadata/cluster-metadata.js';
import { establishedShardsOn, targetNodes } from '../metadata/shard-placement.js';
import { failJob, startJob } from './job-commands.js';

export function cancelInvalidMoves(metadata: ClusterMetadata): ClusterMetadata {
  let current = metadata;
  for (const { id } of metadata.shards) current = cancelMoveIfTargetUnavailable(current, id);
  return restartIncompleteDrains(current);
}

function cancelMoveIfTargetUnavailable(metadata: ClusterMetadata, id: number): ClusterMetadata {
  const shard = findShard(metadata, id);
  if (shard === undefined) return metadata;
  const nodes = targetNodes(shard);
  const job = metadata.jobs.find(
    (candidate) => candidate.state === 'running' && candidate.shards.includes(id),
  );
  const draining = nodes.find((node) => findNode(metadata, node)?.lifecycle === 'draining');
  if (draining !== undefined) {
    // A drain job picks another target instead of failing.
    if (job !== undefined && job.kind !== 'drain') {
      return failJob(metadata, job.id, `node ${draining} is being drained`);
    }
    return withShard(metadata, { ...shard, desired: null });
  }
  const unreachable = nodes.find((node) => metadata.unreachableNodes.includes(node));
  // Keep operator-requested moves: the outage may be temporary.
  if (unreachable === undefined || job === undefined || !isAutomaticJob(job)) return metadata;
  return failJob(metadata, job.id, `node ${unreachable} is down`);
}

/** Starts a new drain if a replica arrived on a node after its drain finished. */
function restartIncompleteDrains(metadata: ClusterMetadata): ClusterMetadata {
  let current = metadata;
  for (const { id: node, lifecycle } of metadata.nodes) {
    if (lifecycle !== 'draining' || establishedShardsOn(metadata, node).length === 0) continue;
    const drains = current.jobs.filter((job) => job.kind === 'drain' && job.args.node === node);
    const last = drains.at(-1);
    if (last?.state !== 'done') continue;
    const plan = { kind: 'drain', args: { node } } as const;
    current = startJob(current, `${last.request}#${last.id}`, plan).metadata;
  }
  return current;
}
