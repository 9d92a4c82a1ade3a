/**
 * Shrinks a cluster whose nodes have ordinals (docs/internals/sharding.md#ordinals), for
 * `rkv node resize` and its HTTP route.
 * Both steps are idempotent, so they can be repeated if their outcome is unknown.
 */

import { RkvError, toRkvError } from '../common/errors.js';
import { effectiveReplicationFactor, MAX_META_VOTERS } from '../shard/bootstrap.js';
import type { JobRequest, JobStatus } from './jobs.js';
import { type ClusterStatus, groupName, type NodeStatus, type ShardStatus } from './status.js';

/** The calls that a resize makes, on a client or on the local node. */
export interface ResizeAdmin {
  status(): Promise<ClusterStatus>;
  jobs(): Promise<readonly JobStatus[]>;
  startJob(request: JobRequest): Promise<JobStatus>;
  undrainNode(node: number): Promise<void>;
  removeNode(node: number): Promise<void>;
}

export interface ResizeRequest {
  /** The highest ordinal to keep. */
  readonly count: number;
  /** Stop once the surplus nodes can be stopped, instead of removing them. */
  readonly drainOnly?: boolean;
}

export interface StartedResize {
  /** The IDs of the surplus nodes. */
  readonly nodes: readonly number[];
  /** Their drain jobs, in the same order. */
  readonly jobs: readonly JobStatus[];
  /** What the operator should know about the nodes that stay. */
  readonly notes: readonly string[];
}

const hasOrdinal = ({ labels }: NodeStatus): boolean => labels.ordinal !== undefined;
const isSurplus = ({ labels }: NodeStatus, count: number): boolean =>
  Number(labels.ordinal ?? 0) > count;
const mayVote = ({ labels }: NodeStatus): boolean => labels.votes !== 'no';
const isRunning = ({ state }: NodeStatus): boolean => state === 'up' || state === 'draining';
const listIds = (nodes: readonly NodeStatus[]): string => nodes.map(({ id }) => id).join(', ');
const hasVoterOn = ({ members }: ShardStatus, { id }: NodeStatus): boolean =>
  members.some(({ node, role }) => node === id && role === 'voter');

/**
 * Starts draining the nodes whose ordinal exceeds `count`. Of the other nodes, those that an earlier
 * resize has drained return to service.
 *
 * @throws {RkvError} Before any change: `CONFLICT` if ordinals are missing or too few nodes would
 *   remain, and `NOT_READY` if too few of them are up.
 */
export async function drainSurplusNodes(
  admin: ResizeAdmin,
  request: ResizeRequest,
): Promise<StartedResize> {
  const status = await currentStatus(admin);
  const surplus = status.nodes.filter((node) => isSurplus(node, request.count));
  const staying = status.nodes.filter((node) => !surplus.includes(node));
  if (surplus.length > 0) checkReplication(status, staying.filter(mayVote).length);
  else checkOrdinals(status, request);
  checkCapacity(status, staying, surplus);

  const notes = [];
  if (request.drainOnly && staying.length < request.count)
    notes.push(`only ${staying.length} nodes stay, not ${request.count}`);
  for (const node of staying) {
    const { id, state, drainedBy } = node;
    if (!hasOrdinal(node)) notes.push(`node ${id} stays, because it has no ordinal`);
    else if (drainedBy === 'operator')
      notes.push(`node ${id} stays drained; to use it again: rkv node drain ${id} --undo`);
    else if (drainedBy === 'resize') {
      await admin.undrainNode(id);
      if (state === 'draining') notes.push(`node ${id} accepts replicas again`);
    }
  }
  return { nodes: surplus.map(({ id }) => id), jobs: await startDrains(admin, surplus), notes };
}

/**
 * Refuses a resize that has nothing to drain only because ordinals are missing. Node IDs cannot stand
 * in for them, since removals leave gaps.
 */
function checkOrdinals(status: ClusterStatus, { count, drainOnly }: ResizeRequest): void {
  const voting = status.nodes.filter(mayVote);
  const unnumbered = voting.filter((node) => !hasOrdinal(node));
  if (voting.length <= count || unnumbered.length === 0) return;
  // Every Helm upgrade ends with a resize, which must tolerate nodes outside the chart.
  if (!drainOnly && status.nodes.some(hasOrdinal)) return;
  checkReplication(status, count);
  throw new RkvError(
    'CONFLICT',
    `cannot shrink to ${count} nodes: node ${listIds(unnumbered)} started without --ordinal`,
    { hint: 'rkv node remove ID for each node that should leave, before you stop it' },
  );
}

/** A resize starts no nodes. Those with ordinals may be about to join, as after a Helm upgrade. */
function checkJoined(nodes: readonly NodeStatus[], count: number): void {
  if (nodes.length >= count) return;
  const message = `the cluster has ${nodes.length} of ${count} nodes, and a resize starts none`;
  if (!nodes.some(hasOrdinal)) {
    const hint = 'start each new node with --join; in a local cluster, use rkv node add';
    throw new RkvError('CONFLICT', message, { hint });
  }
  const ordinals = new Set(nodes.map(({ labels }) => Number(labels.ordinal)));
  let missing = 1;
  while (ordinals.has(missing)) missing++;
  throw new RkvError('NOT_READY', `${message}; start the node with --ordinal ${missing}`);
}

/** Refuses a size that no command can reach. It precedes the other refusals, whose advice would fail. */
function checkReplication({ shards }: ClusterStatus, remaining: number): void {
  const voters = shards.map(({ members }) => members.filter(({ role }) => role === 'voter').length);
  // Rounding down to an odd number leaves out the extra voter of a move.
  const needed = effectiveReplicationFactor(Math.max(...voters), Infinity);
  if (remaining >= needed) return;
  throw new RkvError('CONFLICT', `too few nodes would remain for ${needed} replicas of a shard`, {
    hint: `keep at least ${needed} voting nodes`,
  });
}

/** Checks that the staying nodes can take over every vote. Each drain job checks only its own node. */
function checkCapacity(
  { meta, shards }: ClusterStatus,
  staying: readonly NodeStatus[],
  surplus: readonly NodeStatus[],
): void {
  const voting = staying.filter(mayVote);
  const drained = voting.filter(({ drainedBy }) => drainedBy === 'operator');
  const usable = voting.filter((node) => !drained.includes(node));
  const requireNodes = (group: ShardStatus, needed: number, targets: readonly NodeStatus[]) => {
    const name = groupName(group.id);
    if (targets.length < needed) {
      const keep = `keep at least ${usable.length + needed - targets.length} voting nodes`;
      const hint = drained[0] ? `rkv node drain ${drained[0].id} --undo` : keep;
      throw new RkvError('CONFLICT', `too few nodes would remain for ${name}`, { hint });
    }
    const down = targets.filter((node) => !isRunning(node));
    if (targets.length - down.length < needed)
      throw new RkvError('NOT_READY', `${name} cannot move: start node ${listIds(down)} first`);
  };
  for (const shard of shards) {
    const leaving = surplus.filter((node) => hasVoterOn(shard, node));
    const targets = usable.filter((node) => !hasVoterOn(shard, node));
    requireNodes(shard, leaving.length, targets);
  }
  if (surplus.some((node) => hasVoterOn(meta, node)))
    requireNodes(meta, effectiveReplicationFactor(usable.length, MAX_META_VOTERS), usable);
}

/** Starting all drains before waiting for any keeps replicas from moving between surplus nodes. */
async function startDrains(admin: ResizeAdmin, surplus: readonly NodeStatus[]) {
  const jobs: JobStatus[] = [];
  try {
    for (const { id } of surplus)
      jobs.push(await admin.startJob({ kind: 'drain', node: id, forResize: true }));
  } catch (error) {
    // A refusal means that the cluster has changed since the check.
    const started = toRkvError(error).code === 'CONFLICT' ? surplus.slice(0, jobs.length) : [];
    for (const { id, state, drainedBy } of started)
      if (state !== 'draining' && drainedBy === undefined) await admin.undrainNode(id);
    throw error;
  }
  return jobs;
}

/**
 * Checks that all surplus nodes can be stopped. Unless `drainOnly` is set, then removes them.
 *
 * @throws {RkvError} `CONFLICT` if one is not drained. `NOT_READY` while a quorum depends on one, or
 *   if one is to be removed but is still running. Either one if the cluster is left with too few nodes.
 */
export async function releaseSurplusNodes(
  admin: ResizeAdmin,
  request: ResizeRequest,
): Promise<void> {
  const { count, drainOnly } = request;
  const { meta, shards, nodes } = await currentStatus(admin);
  const surplus = nodes.filter((node) => isSurplus(node, count));
  const hint = resizeCommand(request);
  for (const node of surplus) {
    if (node.state === 'up') {
      const message = `node ${node.id} has joined or returned to service during the resize`;
      throw new RkvError('CONFLICT', message, { hint });
    }
    if ([meta, ...shards].some((group) => hasVoterOn(group, node)))
      throw new RkvError('NOT_READY', `node ${node.id} still has a voting replica`, { hint });
  }
  if (drainOnly) return;
  // A running node would exit, be restarted, and join again under a new ID.
  const running = surplus.filter(isRunning);
  if (running.length > 0) {
    const message = `the drained nodes are still running; stop node ${listIds(running)}`;
    throw new RkvError('NOT_READY', message, { hint });
  }
  for (const { id } of surplus) await admin.removeNode(id);
  // Checked last, so that a pod that never joins does not keep a Helm rollback from undoing a drain.
  checkJoined(
    nodes.filter((node) => !surplus.includes(node)),
    count,
  );
}

/** The command that continues an interrupted resize. */
export const resizeCommand = ({ count, drainOnly }: ResizeRequest): string =>
  `rkv node resize ${count}${drainOnly ? ' --drain-only' : ''}`;

/** Rejects the status of a node that is cut off, or has not heard of every member yet. */
async function currentStatus(admin: ResizeAdmin): Promise<ClusterStatus> {
  // The status shows the node's own copy of the metadata, which this linearizable read updates.
  await admin.jobs();
  const status = await admin.status();
  const { meta, nodes } = status;
  const isComplete = meta.members.every(({ node }) => nodes.some(({ id }) => id === node));
  if (meta.leader !== null && isComplete) return status;
  throw new RkvError('NOT_READY', 'the current members of the cluster are not known');
}
