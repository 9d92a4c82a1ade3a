/**
 * Cancels replica moves whose target node is draining or unreachable, and fails their jobs with the
 * reason. If a move to a draining node had already committed, the node is drained again. Runs after
 * every metadata command.
 */
import { isOwn } from '../balancer/sight.js';
import { type ClusterMetadata, nodeOf, shardOf, withShard } from '../metadata/cluster-metadata.js';
import { heldOn, newNodesOf } from '../metadata/places.js';
import { failJob, startJob } from './jobs.js';

export function turnBack(metadata: ClusterMetadata): ClusterMetadata {
  let now = metadata;
  for (const { id } of metadata.shards) now = withoutVain(now, id);
  return drainAgain(now);
}

function withoutVain(metadata: ClusterMetadata, id: number): ClusterMetadata {
  const shard = shardOf(metadata, id);
  if (shard === undefined) return metadata;
  const nodes = newNodesOf(shard);
  const job = metadata.jobs.find((one) => one.state === 'running' && one.shards.includes(id));
  const leaving = nodes.find((node) => nodeOf(metadata, node)?.duty === 'draining');
  if (leaving !== undefined) {
    // A drain job picks another target instead of failing.
    if (job !== undefined && job.kind !== 'drain') {
      return failJob(metadata, job.id, `node ${leaving} is being drained`);
    }
    return withShard(metadata, { ...shard, wanted: null });
  }
  const silent = nodes.find((node) => metadata.silentNodes.includes(node));
  // Keep operator-requested moves: the outage may be temporary.
  if (silent === undefined || job === undefined || !isOwn(job)) return metadata;
  return failJob(metadata, job.id, `node ${silent} is down`);
}

/** Starts a new drain if a replica arrived on a node after its drain finished. */
function drainAgain(metadata: ClusterMetadata): ClusterMetadata {
  let now = metadata;
  for (const { id: node, duty } of metadata.nodes) {
    if (duty !== 'draining' || heldOn(metadata, node).length === 0) continue;
    const drains = now.jobs.filter((job) => job.kind === 'drain' && job.args.node === node);
    const last = drains.at(-1);
    if (last?.state !== 'done') continue;
    const plan = { kind: 'drain', args: { node } } as const;
    now = startJob(now, `${last.request}#${last.id}`, plan).metadata;
  }
  return now;
}
