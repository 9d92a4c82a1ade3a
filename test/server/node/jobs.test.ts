/** Who asks for a job hears of all that was acknowledged, however far behind the asked node is. */
import { describe, expect, it } from 'vitest';
import { JobService, type JobServiceDeps } from '../../../src/cluster/jobs/job-service.js';
import type { ClusterMetadata } from '../../../src/cluster/metadata/cluster-metadata.js';
import { MetadataState } from '../../../src/cluster/metadata/metadata-state.js';
import { META_GROUP, type MonoMs } from '../../../src/common/ids.js';
import type { PendingRead } from '../../../src/raftstore/replica/types.js';
import { newMetadata, taken } from '../../cluster/metadata/support.js';

const before = newMetadata();
const after = taken(before, {
  op: 'start-job',
  request: 'r',
  plan: { kind: 'split', args: { shard: 1, at: null, into: 2 } },
});

/**
 * Node 3, whose copy of the catalogue is from before the job. Its replica answers reads as
 * `answers` says, one after the other, and has applied everything when it answers well.
 */
function nodeBehind(
  answers: readonly ('not-leader' | 'reply')[] | null,
  newest: ClusterMetadata,
  leader: number | null = null,
) {
  const meta = new MetadataState(before);
  const asked: string[] = [];
  let now = 0;
  let reads = 0;
  const replica = {
    silent: false,
    read({ done }: PendingRead) {
      const kind = answers?.[reads++] ?? 'not-leader';
      asked.push(`here: ${kind}`);
      if (kind === 'not-leader') return done({ kind });
      meta.adopt(newest);
      done({ kind, reply: { kind: 'integer', value: 0n } });
    },
  };
  const parts = {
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
    host: {
      node: 3,
      replicas: new Map(answers === null ? [] : [[META_GROUP, replica]]),
      leaders: { of: () => leader },
    },
    meta,
    calls: {
      forward(to: number, _read: unknown, _ms: number, done: PendingRead['done']) {
        asked.push(`node ${to} confirms`);
        done({ kind: 'reply', reply: { kind: 'integer', value: 0n } });
      },
      async catalogue(to: number) {
        asked.push(`node ${to} tells`);
        return newest;
      },
    },
  } as unknown as JobServiceDeps;
  return { jobs: new JobService(parts), asked };
}

describe('a node that is behind', () => {
  it('finds a job that it has not heard of, also when the leader has just died', async () => {
    const { jobs, asked } = nodeBehind(['not-leader', 'reply'], after);
    expect(await jobs.watch(1, 1)).toMatchObject({ id: 1, state: 'running' });
    expect(asked).toEqual(['here: not-leader', 'here: reply']);
  });

  it('lists no less than was acknowledged', async () => {
    expect(await nodeBehind(['reply'], after).jobs.list()).toMatchObject([{ id: 1 }]);
  });

  it('asks the leader when its replica cannot tell, or it has none of the meta group', async () => {
    const none = nodeBehind(null, after, 1);
    expect(await none.jobs.watch(1, 1)).toMatchObject({ id: 1, state: 'running' });
    expect(none.asked).toEqual(['node 1 confirms', 'node 1 tells']);
    const lost = nodeBehind([], after, 1);
    expect(await lost.jobs.list()).toMatchObject([{ id: 1 }]);
    expect(lost.asked).toEqual(['here: not-leader', 'node 1 confirms', 'node 1 tells']);
  });

  it('shows what would come of a job, and begins nothing', async () => {
    const { jobs, asked } = nodeBehind(['reply'], after);
    const split = { kind: 'split', shard: 2, at: null, into: 2 } as const;
    expect(await jobs.preview(split)).toMatchObject({
      state: 'queued',
      step: 'splits shard 2 at slot 6144',
    });
    expect(asked).toEqual(['here: reply']);
    await expect(nodeBehind(['reply'], after).jobs.preview({ ...split, shard: 9 })).rejects.toThrow(
      'there is no shard 9',
    );
  });

  it('says that there is no such job only when the group has confirmed it', async () => {
    const confirmed = nodeBehind(['reply'], before).jobs;
    await expect(confirmed.watch(1, 1)).rejects.toMatchObject({ code: 'NOT_FOUND' });
    const alone = nodeBehind([], before).jobs;
    await expect(alone.watch(1, 1)).rejects.toMatchObject({ code: 'NO_LEADER' });
  });
});
