/**
 * Commands of the meta group: what each does to the catalogue. Pure; the reply says if it was
 * taken. All may be repeated safely: each says what shall be, not what to add.
 */
import { unreachable } from '../../common/assert.js';
import { advanceJobs } from '../jobs/advance-jobs.js';
import { turnBack } from '../jobs/comings.js';
import type { JobPlan } from '../jobs/job.js';
import { cancelJob, serveNode, startJob } from '../jobs/jobs.js';
import { abortMerge, commitMerge } from '../jobs/merges.js';
import type { ClusterMetadata, LeaderWish, NodeFacts, ShardFacts } from './cluster-metadata.js';
import { growShards } from './growth.js';
import { joinNode, registerNode, removeNode, reportSilent } from './nodes.js';
import { type Recovery, recover } from './recovery.js';
import { changed, type MetaResult, refuse, unchanged } from './result.js';
import { reportShard, wishLeader } from './shards.js';

export type MetaCommand =
  /** A node tells its identity and addresses; another disk under a known id is refused. */
  | { readonly op: 'register-node'; readonly node: NodeFacts }
  /** A new member; `id` null: the next free one. The reply says which. */
  | {
      readonly op: 'join-node';
      readonly id: number | null;
      readonly node: Omit<NodeFacts, 'id'> & { readonly diskId: string };
    }
  /** A drain is taken back, or what it has come to: the node is given replicas again. */
  | { readonly op: 'serve-node'; readonly node: number }
  /** What the leader of this group hears of the others; ascending. */
  | { readonly op: 'report-silent'; readonly nodes: readonly number[] }
  /** For good; refused while it holds anything. */
  | { readonly op: 'remove-node'; readonly node: number }
  /** `request` is chosen by who asks: sent twice it starts one job. The reply says which. */
  | { readonly op: 'start-job'; readonly request: string; readonly plan: JobPlan }
  | { readonly op: 'cancel-job'; readonly job: number }
  /** A leader reports its shard until the catalogue shows it. */
  | { readonly op: 'report-shard'; readonly shard: ShardFacts }
  | { readonly op: 'wish-leader'; readonly shard: number; readonly wish: LeaderWish | null }
  /** Pauses the balancer, or lets it go on. */
  | { readonly op: 'set-balancing'; readonly on: boolean }
  /** The source's leader: all its replicas hold the freeze. The first of these two settles it. */
  | { readonly op: 'commit-merge'; readonly attempt: number; readonly source: ShardFacts }
  /** Either leader: it cannot be, or takes too long. */
  | { readonly op: 'abort-merge'; readonly attempt: number; readonly why: string }
  /** Written by `rkv recover apply` into the log of who is left, never proposed. */
  | { readonly op: 'recover'; readonly recovery: Recovery }
  /** Raised only when every node speaks it. */
  | { readonly op: 'raise-version'; readonly version: number };

/** Two are the rule: the second finds nothing to do. */
const MAX_PASSES = 8;

/**
 * What the command does, and what the jobs then can do. `homes`: nodes with a replica of the meta
 * group as of this command, which no shard tells.
 */
export function applyMeta(
  metadata: ClusterMetadata,
  command: MetaCommand,
  homes: readonly number[] = [],
): MetaResult {
  const result = run(metadata, command, homes);
  if (result.metadata === metadata) return result;
  // A job that has just ended may leave a shard that can grow now, and nobody may ask again.
  let now = result.metadata;
  for (let pass = 0; pass < MAX_PASSES; pass++) {
    const next = moveOn(now);
    if (next === now) break;
    now = next;
  }
  return { metadata: now, reply: result.reply };
}

const moveOn = (metadata: ClusterMetadata): ClusterMetadata =>
  advanceJobs(growShards(turnBack(metadata)));

function run(
  metadata: ClusterMetadata,
  command: MetaCommand,
  homes: readonly number[],
): MetaResult {
  switch (command.op) {
    case 'register-node':
      return registerNode(metadata, command.node);
    case 'join-node':
      return joinNode(metadata, command.id, command.node, homes);
    case 'serve-node':
      return serveNode(metadata, command.node);
    case 'report-silent':
      return reportSilent(metadata, command.nodes);
    case 'remove-node':
      return removeNode(metadata, command.node);
    case 'start-job':
      return startJob(metadata, command.request, command.plan);
    case 'cancel-job':
      return cancelJob(metadata, command.job);
    case 'report-shard':
      return reportShard(metadata, command.shard);
    case 'commit-merge':
      return commitMerge(metadata, command.attempt, command.source);
    case 'abort-merge':
      return abortMerge(metadata, command.attempt, command.why);
    case 'wish-leader':
      return wishLeader(metadata, command.shard, command.wish);
    case 'set-balancing':
      if (metadata.balancing === command.on) return unchanged(metadata);
      return changed({ ...metadata, balancing: command.on });
    case 'recover':
      return recover(metadata, command.recovery);
    case 'raise-version':
      return raiseVersion(metadata, command.version);
    default:
      return unreachable(command);
  }
}

function raiseVersion(metadata: ClusterMetadata, version: number): MetaResult {
  if (version <= metadata.clusterVersion) return unchanged(metadata);
  const behind = metadata.nodes.find((node) => node.versions.max < version);
  if (behind !== undefined) {
    return refuse(metadata, 'CONFLICT', `node ${behind.id} does not speak version ${version}`);
  }
  return changed({ ...metadata, clusterVersion: version });
}
