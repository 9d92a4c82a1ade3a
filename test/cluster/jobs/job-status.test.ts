import { describe, expect, it } from 'vitest';
import {
  describeBlocker,
  EtaEstimator,
  jobCopyProgress,
  jobStatus,
  queuedBytes,
} from '../../../src/cluster/jobs/job-status.js';
import type {
  ClusterMetadata,
  JobPlan,
  JobRecord,
} from '../../../src/cluster/metadata/cluster-metadata.js';
import type { GroupReport, NodeReport } from '../../../src/cluster/status/reports.js';
import type { MonoMs } from '../../../src/common/time.js';
import type { NodeId } from '../../../src/shard/ids.js';
import { applyAll, newMetadata, nodeInfo } from '../metadata/support.js';

const { id: _, ...newNode } = nodeInfo(0, 'disk-new');

function started(plan: JobPlan): { readonly metadata: ClusterMetadata; readonly job: JobRecord } {
  const metadata = applyAll(
    newMetadata(),
    { op: 'join-node', id: null, node: newNode },
    { op: 'start-job', request: 'r', plan },
  );
  return { metadata, job: metadata.jobs[0] ?? expect.fail('a job') };
}

/** Node 2 leads shard 2 and reports the given progress for the new replica on node 4. */
function reports(state: 'snapshot' | 'replicate', sentBytes: number) {
  const group = {
    group: 2,
    isLeader: true,
    term: 3,
    bytes: 1000,
    members: [{ replica: 4, node: 4, role: 'learner' }],
    progress: [{ replica: 4, state, match: 0, digest: null, sentBytes }],
  } as unknown as GroupReport;
  return new Map([[2 as NodeId, { groups: [group] } as unknown as NodeReport]]);
}

describe('the progress of a job', () => {
  const { metadata, job } = started({ kind: 'move', args: { shard: 2, from: 1, to: 4 } });

  it('counts the bytes sent to a new replica, capped at the shard size', () => {
    const copied = (...args: Parameters<typeof reports>) =>
      jobCopyProgress(metadata, job, reports(...args));
    expect(copied('snapshot', 0)).toEqual({ done: 0, total: 1000 });
    expect(copied('snapshot', 400)).toEqual({ done: 400, total: 1000 });
    expect(copied('snapshot', 1200)).toEqual({ done: 1000, total: 1000 });
    expect(copied('replicate', 0)).toEqual({ done: 1000, total: 1000 });
    expect(jobCopyProgress(metadata, job, new Map())).toEqual({ done: 0, total: 0 });
  });

  it('combines completed steps with the current copy', () => {
    const at = (etaMs: number | null) => ({
      etaMs,
      blocker: null,
      maxBytesPerSecond: 20,
    });
    const status = jobStatus(metadata, job, { done: 400, total: 1000 }, at(900));
    expect(status).toEqual({
      id: 1,
      kind: 'move',
      state: 'running',
      step: 'moving shard 2 to nodes 2, 3, 4',
      progress: 0.4,
      etaMs: 900,
      bytesDone: 400,
      bytesTotal: 1000,
      maxBytesPerSecond: 20,
      shards: [2],
      error: null,
    });
    const drain = started({ kind: 'drain', args: { node: 2 } });
    const half = jobStatus(drain.metadata, drain.job, { done: 500, total: 1000 }, at(null));
    expect(half.progress).toBe(0.125);
    const none = { done: 0, total: 0 };
    expect(jobStatus(metadata, { ...job, state: 'done' }, none, at(null)).progress).toBe(1);
    expect(jobStatus(metadata, { ...job, state: 'failed' }, none, at(null)).progress).toBe(0);
  });

  it('names what blocks the job', () => {
    const blocker = (down: number | null, leaderless = 0) =>
      describeBlocker(metadata, job, {
        node: (id) => id !== down,
        shard: (id) => id !== leaderless,
      });
    expect([blocker(null), blocker(1), blocker(4), blocker(4, 2)]).toEqual([
      null,
      null,
      'waiting for node 4, which is down',
      'waiting for shard 2, which has no leader',
    ]);
    const waiting = { etaMs: null, blocker: blocker(4), maxBytesPerSecond: 20 };
    expect(jobStatus(metadata, job, { done: 0, total: 0 }, waiting).step).toBe(
      'moving shard 2 to nodes 2, 3, 4; waiting for node 4, which is down',
    );
  });

  it('names the node that a drain is waiting for', () => {
    const { metadata, job } = started({ kind: 'drain', args: { node: 2 } });
    const now = applyAll(metadata, { op: 'report-unreachable', nodes: [4] });
    const down = { node: (id: number) => id !== 4, shard: () => true };
    expect(describeBlocker(now, job, down)).toBe('waiting for node 4, which is down');
    expect(describeBlocker(now, job, { ...down, node: () => true })).toBeNull();
  });

  it('has an ETA once bytes were copied, which resets when the copy restarts', () => {
    const etas = new EtaEstimator();
    const at = (ms: number, done: number) =>
      etas.estimate(job, { done, total: 1000 }, ms as MonoMs);
    expect(at(0, 100)).toBeNull();
    expect(at(1000, 100)).toBeNull();
    expect(at(2000, 300)).toBe(7000);
    expect(at(3000, 0)).toBeNull();
    expect(at(4000, 500)).toBe(1000);
  });

  it("includes all remaining shards in a drain's ETA", () => {
    const { metadata, job } = started({ kind: 'drain', args: { node: 2 } });
    const groups = [1, 2, 3, 4].map((group) => ({ group, isLeader: true, term: 3, bytes: 1000 }));
    const all = new Map([[2 as NodeId, { groups } as unknown as NodeReport]]);
    const queued = queuedBytes(metadata, job, all);
    expect(queued).toBe(3000);
    const etas = new EtaEstimator();
    expect(etas.estimate(job, { done: 0, total: 1000 }, 0 as MonoMs, queued)).toBeNull();
    expect(etas.estimate(job, { done: 500, total: 1000 }, 1000 as MonoMs, queued)).toBe(7000);
    // The rate carries over to the next shard.
    expect(etas.estimate(job, { done: 0, total: 1000 }, 2000 as MonoMs, 2000)).toBe(6000);
    expect(queuedBytes(metadata, { ...job, kind: 'replace' } as JobRecord, all)).toBe(0);
  });
});
