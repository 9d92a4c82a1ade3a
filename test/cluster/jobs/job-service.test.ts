/** Job queries reflect every acknowledged command, even on a lagging node. */
import { describe, expect, it } from 'vitest';
import type { ClusterContext } from '../../../src/cluster/context.js';
import { JobService } from '../../../src/cluster/jobs/job-service.js';
import type { ClusterMetadata } from '../../../src/cluster/metadata/cluster-metadata.js';
import { MetadataState } from '../../../src/cluster/metadata/metadata-state.js';
import type { MonoMs } from '../../../src/common/time.js';
import type { PendingRead } from '../../../src/raftstore/replica/types.js';
import { META_GROUP } from '../../../src/shard/ids.js';
import { applyAll, newMetadata } from '../metadata/support.js';

const before = newMetadata();
const after = applyAll(before, {
  op: 'start-job',
  request: 'r',
  plan: { kind: 'split', args: { shard: 1, at: null, into: 2 } },
});

/**
 * Fakes node 3, whose metadata predates the job. Its replica returns `readResults` in order and
 * catches up on a successful read.
 */
function laggingNode(
  readResults: readonly ('not-leader' | 'reply')[] | null,
  newest: ClusterMetadata,
  leader: number | null = null,
) {
  const meta = new MetadataState(before);
  const events: string[] = [];
  let now = 0;
  let reads = 0;
  const replica = {
    unavailable: false,
    read({ done }: PendingRead) {
      const kind = readResults?.[reads++] ?? 'not-leader';
      events.push(`here: ${kind}`);
      if (kind === 'not-leader') return done({ kind });
      meta.adopt(newest);
      done({ kind, reply: 0 });
    },
  };
  const deps = {
    node: 3,
    options: { jobBytesPerSecond: 20 },
    clock: {
      monotonic: () => now as MonoMs,
      after(ms: number, run: () => void) {
        now += ms;
        queueMicrotask(run);
        return { cancel: () => undefined };
      },
    },
    raftStore: {
      node: 3,
      replicas: new Map(readResults === null ? [] : [[META_GROUP, replica]]),
      leaders: { get: () => leader },
    },
    meta,
    metaClient: { propose: async () => ({ ok: true, changed: true, job: 1 }) },
    peers: {
      forward(to: number, _read: unknown, _ms: number, done: PendingRead['done']) {
        events.push(`node ${to} confirms`);
        done({ kind: 'reply', reply: 0 });
      },
      async metadata(to: number) {
        events.push(`node ${to} sends metadata`);
        return newest;
      },
    },
  } as unknown as ClusterContext;
  return { jobs: new JobService(deps), events };
}

describe('a lagging node', () => {
  it('finds a job that it has not applied yet, even during an election', async () => {
    const { jobs, events } = laggingNode(['not-leader', 'reply'], after);
    expect(await jobs.watch(1, 1)).toMatchObject({ id: 1, state: 'running' });
    expect(events).toEqual(['here: not-leader', 'here: reply']);
  });

  it('does not report a job that has started as refused', async () => {
    const split = { kind: 'split', shard: 1, at: null, into: 2 } as const;
    await expect(laggingNode([], after).jobs.start('r', split, 100)).rejects.toMatchObject({
      code: 'OUTCOME_UNKNOWN',
      details: { hint: 'rkv job watch 1' },
    });
  });

  it('lists every acknowledged job', async () => {
    expect(await laggingNode(['reply'], after).jobs.list()).toMatchObject([{ id: 1 }]);
  });

  it('falls back to the leader if its replica is missing or cannot serve the read', async () => {
    const none = laggingNode(null, after, 1);
    expect(await none.jobs.watch(1, 1)).toMatchObject({ id: 1, state: 'running' });
    expect(none.events).toEqual(['node 1 confirms', 'node 1 sends metadata']);
    const lost = laggingNode([], after, 1);
    expect(await lost.jobs.list()).toMatchObject([{ id: 1 }]);
    expect(lost.events).toEqual(['here: not-leader', 'here: not-leader', ...none.events]);
  });

  it('previews a job without starting it', async () => {
    const { jobs, events } = laggingNode(['reply'], after);
    const split = { kind: 'split', shard: 2, at: null, into: 2 } as const;
    expect(await jobs.preview(split)).toMatchObject({
      state: 'queued',
      step: 'splitting shard 2 at slot 6144',
    });
    expect(events).toEqual(['here: reply']);
    await expect(
      laggingNode(['reply'], after).jobs.preview({ ...split, shard: 9 }),
    ).rejects.toThrow('there is no shard 9');
  });

  it('returns NOT_FOUND only after a linearizable read', async () => {
    const confirmed = laggingNode(['reply'], before).jobs;
    await expect(confirmed.watch(1, 1)).rejects.toMatchObject({ code: 'NOT_FOUND' });
    const alone = laggingNode([], before).jobs;
    await expect(alone.watch(1, 1)).rejects.toMatchObject({ code: 'NO_LEADER' });
  });
});
