/**
 * The admin API for jobs. It converts slots to buckets, proposes to the metadata group, and watches
 * the local copy of the metadata, falling back to a linearizable read when that copy lags.
 */

import type { JobRequest, JobStatus } from '../../api/jobs.js';
import { must } from '../../common/assert.js';
import { sleep } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import { groupId, type NodeId, nodeId } from '../../shard/ids.js';
import { SLOTS, SLOTS_PER_BUCKET } from '../../shard/slot.js';
import type { ClusterContext } from '../context.js';
import {
  type ClusterMetadata,
  findJob,
  findNode,
  findNodeJob,
  isFinished,
  type JobPlan,
  type JobRecord,
} from '../metadata/cluster-metadata.js';
import { applyMetaCommand, type MetaCommand } from '../metadata/commands.js';
import { isMetaVoter } from '../metadata/desired-state.js';
import { readLatestMetadata } from '../metadata/linearizable-read.js';
import { accepted } from '../metadata/meta-client.js';
import { shardsOn } from '../metadata/shards.js';
import { collectReports } from '../status/collect-reports.js';
import {
  describeBlocker,
  EtaEstimator,
  jobCopyProgress,
  jobStatus,
  NO_PROGRESS,
  queuedBytes,
} from './job-status.js';

/** Progress is reported without the nodes that take longer. */
const REPORT_TIMEOUT_MS = 500;
/** Shorter than the usual client timeout, so that the client receives the specific error. */
const METADATA_READ_TIMEOUT_MS = 4_000;
/** Membership changes of the metadata group do not notify the metadata's watchers. */
const VOTE_POLL_MS = 50;

function bucketAt(slot: number): number {
  if (slot % SLOTS_PER_BUCKET === 0 && slot <= SLOTS) return slot / SLOTS_PER_BUCKET;
  const message = `slot ${slot} is not a valid boundary: shards start at multiples of ${SLOTS_PER_BUCKET}`;
  throw new RkvError('USAGE', message);
}

function toPlan(request: JobRequest): JobPlan {
  switch (request.kind) {
    case 'split': {
      const { shard, at, into } = request;
      return { kind: 'split', args: { shard, at: at === null ? null : bucketAt(at), into } };
    }
    case 'create': {
      const [from, to] = request.slots;
      const first = bucketAt(from);
      const last = bucketAt(to + 1) - 1;
      if (last < first) throw new RkvError('USAGE', `slot range ${from}-${to} is empty`);
      return { kind: 'create', args: { first, last, nodes: request.nodes } };
    }
    case 'move':
      return { kind: 'move', args: { shard: request.shard, from: request.from, to: request.to } };
    case 'merge':
      return { kind: 'merge', args: { target: request.target, source: request.source } };
    case 'drain':
    case 'replace':
      return { kind: request.kind, args: { node: request.node } };
  }
}

export class JobService {
  readonly #cluster: ClusterContext;
  readonly #etas = new EtaEstimator();

  constructor(cluster: ClusterContext) {
    this.#cluster = cluster;
  }

  /** Starts a job. Idempotent for the same client-chosen `request` ID. */
  async start(request: string, jobRequest: JobRequest, timeoutMs: number): Promise<JobStatus> {
    const { meta, raftStore } = this.#cluster;
    if (jobRequest.kind === 'replace' && raftStore.heartbeats.isAlive(jobRequest.node as NodeId)) {
      // The node is up on its new disk, so a repeated command only has to wait for the copy.
      const running = findNodeJob(meta.metadata, 'replace', jobRequest.node);
      if (running !== undefined) return this.#status(running, meta.metadata);
    }
    const command = this.#startCommand(request, jobRequest);
    const { job } = accepted(await this.#cluster.metaClient.propose(command, timeoutMs));
    return this.#awaitStatus(must(job, 'a job ID'), timeoutMs, () => true);
  }

  /** Dry run: applies the command to the latest metadata without proposing it. */
  async preview(jobRequest: JobRequest): Promise<JobStatus> {
    const command = this.#startCommand('preview', jobRequest);
    const latest = await readLatestMetadata(this.#cluster, METADATA_READ_TIMEOUT_MS);
    const { metadata, reply } = applyMetaCommand(latest, command);
    const job = must(findJob(metadata, accepted(reply).job ?? 0), 'the previewed job');
    const details = { etaMs: null, blocker: null, maxBytesPerSecond: null };
    return { ...jobStatus(metadata, job, NO_PROGRESS, details), state: 'queued' };
  }

  /** Rolls back a running job. Rejects with `CONFLICT` if it can no longer be canceled. */
  async cancel(job: number, timeoutMs: number): Promise<JobStatus> {
    const { metadata } = this.#cluster.meta;
    const record = findJob(metadata, job);
    if (record?.kind === 'drain' && this.#isMovingMetaVote(record, metadata)) {
      const hint = `rkv node drain ${record.args.node} --undo`;
      throw new RkvError('CONFLICT', `too late to cancel job ${job}: all shards have moved`, {
        hint,
      });
    }
    accepted(await this.#cluster.metaClient.propose({ op: 'cancel-job', job }, timeoutMs));
    return this.#awaitStatus(job, timeoutMs, isFinished);
  }

  /** Resolves when the job finishes, or with its current progress after `waitMs`. */
  async watch(job: number, waitMs: number): Promise<JobStatus> {
    const { meta, clock } = this.#cluster;
    // Only a linearizable read proves that the job does not exist.
    const known = findJob(meta.metadata, job)
      ? meta.metadata
      : await readLatestMetadata(this.#cluster, METADATA_READ_TIMEOUT_MS);
    const before = findJob(known, job);
    if (before === undefined) throw new RkvError('NOT_FOUND', `there is no job ${job}`);
    const deadline = clock.monotonic() + waitMs;
    if (isFinished(before) && !this.#isMovingMetaVote(before, known))
      return this.#status(before, known);
    await this.#waitForJob(job, waitMs, isFinished);
    const isMovingVote = () =>
      this.#isMovingMetaVote(findJob(meta.metadata, job) ?? before, meta.metadata);
    while (isMovingVote() && clock.monotonic() < deadline) await sleep(clock, VOTE_POLL_MS);
    const found = findJob(meta.metadata, job);
    return found === undefined ? this.#status(before, known) : this.#status(found, meta.metadata);
  }

  /** Lists running and recently finished jobs. */
  async list(): Promise<readonly JobStatus[]> {
    const metadata = await readLatestMetadata(this.#cluster, METADATA_READ_TIMEOUT_MS);
    return Promise.all(metadata.jobs.map((job) => this.#status(job, metadata)));
  }

  /** Rejects replacing a live node, and moving to a node that is down, which would wait forever. */
  #startCommand(request: string, jobRequest: JobRequest): MetaCommand {
    const { meta, raftStore, node } = this.#cluster;
    const plan = toPlan(jobRequest);
    if (plan.kind === 'replace' && raftStore.heartbeats.isAlive(plan.args.node as NodeId)) {
      const { node: id } = plan.args;
      const message = `node ${id} is up; only a node that has lost its disk can be replaced`;
      const hint = `stop it first, or move its replicas away: rkv node drain ${id}`;
      throw new RkvError('CONFLICT', message, { hint });
    }
    if (plan.kind === 'replace') this.#checkQuorumsWithout(plan.args.node);
    const forResize = jobRequest.kind === 'drain' && jobRequest.forResize;
    if (forResize) return { op: 'start-job', request, plan, forResize };
    const nodes = plan.kind === 'move' ? [plan.args.to] : [];
    if (plan.kind === 'create') nodes.push(...(plan.args.nodes ?? []));
    const downNode = nodes.find(
      (id) =>
        id !== node &&
        findNode(meta.metadata, id) !== undefined &&
        !raftStore.heartbeats.isAlive(nodeId(id)),
    );
    if (downNode === undefined) return { op: 'start-job', request, plan };
    throw new RkvError('CONFLICT', `node ${downNode} is down`, { hint: 'rkv node list' });
  }

  /** A shard without a quorum cannot rebuild a replica, and may need the disk that would be given up. */
  #checkQuorumsWithout(lost: number): void {
    const { meta, raftStore } = this.#cluster;
    for (const { id, members } of shardsOn(meta.metadata, lost)) {
      const voters = members.flatMap(({ node, role }) => (role === 'voter' ? [node] : []));
      const down = voters.filter((node) => !raftStore.heartbeats.isAlive(nodeId(node)));
      // The metadata group refuses to give up a shard's only voter.
      if (2 * down.length < voters.length || voters.length === 1) continue;
      throw new RkvError('NO_LEADER', `cannot replace node ${lost}: shard ${id} has no quorum`, {
        shard: id,
        hint: `start node ${down.join(' or ')}; if their disks are lost: rkv recover plan`,
      });
    }
  }

  /**
   * A drain's record ends with the last shard, but its node is safe to stop only once it has given up
   * its vote in the metadata group too. Until then, the job is reported as running.
   */
  #isMovingMetaVote(job: JobRecord, metadata: ClusterMetadata): boolean {
    if (job.kind !== 'drain' || job.state !== 'done') return false;
    const { raftStore } = this.#cluster;
    const { node } = job.args;
    return (
      job === metadata.jobs.findLast((it) => it.kind === 'drain' && it.args.node === node) &&
      findNode(metadata, node)?.lifecycle === 'draining' &&
      !metadata.unreachableNodes.includes(node) &&
      isMetaVoter(raftStore, node)
    );
  }

  /** Waits until the local, possibly lagging, copy of the job satisfies the predicate. */
  async #awaitStatus(
    id: number,
    timeoutMs: number,
    predicate: (job: JobRecord) => boolean,
  ): Promise<JobStatus> {
    await this.#waitForJob(id, timeoutMs, predicate);
    const { metadata } = this.#cluster.meta;
    const job = findJob(metadata, id);
    if (job !== undefined) return this.#status(job, metadata);
    const message = `job ${id} exists, but has not been replicated to this node yet`;
    throw new RkvError('OUTCOME_UNKNOWN', message, { hint: `rkv job watch ${id}` });
  }

  async #status(job: JobRecord, metadata: ClusterMetadata): Promise<JobStatus> {
    const { clock, raftStore } = this.#cluster;
    const isCopying = job.state === 'running' && (job.kind !== 'split' || job.args.shard === null);
    const reports = isCopying ? await collectReports(this.#cluster, REPORT_TIMEOUT_MS) : new Map();
    const copied = jobCopyProgress(metadata, job, reports);
    const queued = queuedBytes(metadata, job, reports);
    const etaMs = this.#etas.estimate(job, copied, clock.monotonic(), queued);
    const blocker = describeBlocker(metadata, job, {
      node: (id) => raftStore.heartbeats.isAlive(nodeId(id)),
      shard: (id) => raftStore.leaders.get(groupId(id)) !== null,
    });
    const maxBytesPerSecond = this.#cluster.options.jobBytesPerSecond;
    const status = jobStatus(metadata, job, copied, { etaMs, blocker, maxBytesPerSecond });
    if (!this.#isMovingMetaVote(job, metadata)) return status;
    const [down] = metadata.unreachableNodes;
    const cause = down === undefined ? '' : `; waiting for node ${down}, which is down`;
    return { ...status, state: 'running', step: `moving the vote in the metadata group${cause}` };
  }

  /** Resolves when the local copy of the job satisfies the predicate, or after `ms`. */
  #waitForJob(id: number, ms: number, predicate: (job: JobRecord) => boolean): Promise<void> {
    const { meta, clock } = this.#cluster;
    const isMet = () => meta.metadata.jobs.some((job) => job.id === id && predicate(job));
    if (isMet()) return Promise.resolve();
    return new Promise((resolve) => {
      const end = (): void => {
        unwatch();
        timer.cancel();
        resolve();
      };
      const timer = clock.after(ms, end);
      const unwatch = meta.watch(() => isMet() && end());
    });
  }
}
