import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MAX_MERGE_ATTEMPTS } from '../../../src/cluster/jobs/merges.js';
import type { ClusterMetadata } from '../../../src/cluster/metadata/cluster-metadata.js';
import { isFinished, type JobPlan } from '../../../src/cluster/metadata/cluster-metadata.js';
import { applyMetaCommand, type MetaCommand } from '../../../src/cluster/metadata/commands.js';
import { BUCKETS } from '../../../src/shard/slot.js';
import { ModelLeaders } from '../metadata/model-leaders.js';
import { applyAll, getShard, newMetadata } from '../metadata/support.js';

const merge = (target: number, source: number): JobPlan => ({
  kind: 'merge',
  args: { target, source },
});
const start = (metadata: ClusterMetadata, plan: JobPlan, request = 'merge') =>
  applyMetaCommand(metadata, { op: 'start-job', request, plan });
const started = (metadata: ClusterMetadata, plan: JobPlan): ClusterMetadata => {
  const { metadata: next, reply } = start(metadata, plan);
  expect(reply).toMatchObject({ ok: true, changed: true });
  return next;
};
const getJob = (metadata: ClusterMetadata) => metadata.jobs[0] ?? expect.fail('a job');
const abort = (attempt: number): MetaCommand => ({ op: 'abort-merge', attempt, reason: 'a test' });

/** An undecided merge of shard 2 into shard 1, with the source frozen. */
function frozen() {
  const running = started(newMetadata(), merge(1, 2));
  const leaders = new ModelLeaders(running);
  leaders.step(1, running);
  const held = applyAll(running, leaders.report(1));
  leaders.step(2, held);
  const commit = leaders.commitRequest(2) ?? expect.fail('the source is not frozen');
  return { leaders, held, commit };
}

describe('a merge', () => {
  it('gives all buckets to the target and removes the source', () => {
    const done = new ModelLeaders(newMetadata()).converge(started(newMetadata(), merge(2, 3)));
    expect(getJob(done)).toMatchObject({ state: 'done', shards: [2, 3], error: null });
    expect(done.shards.map(({ id }) => id)).toEqual([1, 2, 4]);
    expect(getShard(done, 2).range).toEqual({ first: 64, last: 191 });
    expect(done.merged).toMatchObject([{ shard: 3, into: 2, attempt: 1, replicas: [1, 2, 3] }]);
    expect(done.merges).toEqual([]);
  });

  it("moves the source to the target's nodes first", () => {
    const running = started(newMetadata(5), merge(1, 2));
    expect(getShard(running, 2).desired?.map(({ node }) => node)).toEqual([1, 2, 3]);
    expect(running.merges).toEqual([]);
    const done = new ModelLeaders(running).converge(running);
    expect(getJob(done).state).toBe('done');
    expect(getShard(done, 1).range).toEqual({ first: 0, last: 127 });
  });

  it.each([
    [merge(1, 1), 'CONFLICT', 'a shard cannot be merged with itself'],
    [merge(1, 9), 'NOT_FOUND', 'there is no shard 9'],
    [merge(9, 1), 'NOT_FOUND', 'there is no shard 9'],
    [
      merge(1, 3),
      'CONFLICT',
      'shards 1 and 3 are not adjacent: they have slots 0-4095 and 8192-12287',
    ],
  ])('is rejected without side effects if invalid: %j', (plan, code, message) => {
    const metadata = newMetadata();
    const result = start(metadata, plan);
    expect(result.reply).toEqual({ ok: false, code, message });
    expect(result.metadata).toBe(metadata);
  });
});

describe('the decision of an attempt', () => {
  it('is whichever of commit and abort comes first', () => {
    const { held, commit } = frozen();
    const committed = applyAll(held, commit);
    expect(committed.merges[0]).toMatchObject({ phase: 'commit' });
    expect(applyAll(committed, abort(1))).toBe(committed);
    const aborted = applyAll(held, abort(1));
    expect(aborted.merges[0]).toMatchObject({ phase: 'abort', reason: 'a test' });
    expect(applyAll(aborted, commit)).toBe(aborted);
  });

  it('cannot be commit until the target has reported that it is held', () => {
    const { commit } = frozen();
    const unaware = started(newMetadata(), merge(1, 2));
    expect(applyAll(unaware, commit)).toBe(unaware);
  });

  it('is an abort when the replicas turn out to be on different nodes', () => {
    const { held, commit } = frozen();
    if (commit.op !== 'commit-merge') return expect.fail('a commit');
    const members = commit.source.members.map((member, i) => ({ ...member, node: i + 2 }));
    const moved = applyAll(held, { ...commit, source: { ...commit.source, members } });
    expect(moved.merges[0]).toMatchObject({ phase: 'abort' });
  });

  it('ends the attempt only after both shards have acted on it', () => {
    const { held, leaders } = frozen();
    const aborted = applyAll(held, abort(1));
    leaders.step(1, aborted);
    const targetReleased = applyAll(aborted, leaders.report(1));
    expect(targetReleased.merges).toHaveLength(1);
    leaders.step(2, targetReleased);
    const bothReleased = applyAll(targetReleased, leaders.report(2));
    expect(bothReleased.merges).toMatchObject([{ attempt: 2, phase: 'prepare', tries: 1 }]);
    expect(getJob(bothReleased).tries).toBe(1);
    expect(getJob(leaders.converge(bothReleased)).state).toBe('done');
  });

  it('fails the job with the reason after too many aborts', () => {
    let current = started(newMetadata(), merge(1, 2));
    const leaders = new ModelLeaders(current);
    for (let attempt = 1; attempt <= MAX_MERGE_ATTEMPTS; attempt++) {
      current = applyAll(current, abort(attempt));
      for (const id of [1, 2]) {
        leaders.step(id, current);
        current = applyAll(current, leaders.report(id));
      }
    }
    expect(getJob(current)).toMatchObject({
      state: 'failed',
      error: `${MAX_MERGE_ATTEMPTS} merge attempts were aborted, the last one because a test`,
    });
    expect(current.merges).toEqual([]);
  });
});

describe('canceling a merge', () => {
  const cancel = { op: 'cancel-job', job: 1 } as const;

  it('aborts the attempt and releases both shards', () => {
    const { held, leaders } = frozen();
    const back = applyAll(held, cancel);
    expect(getJob(back).state).toBe('cancelled');
    const converged = leaders.converge(back);
    expect(converged.merges).toEqual([]);
    for (const id of [1, 2]) expect(getShard(converged, id).mergeState.kind).toBe('none');
  });

  it('is rejected after the commit', () => {
    const { held, commit } = frozen();
    const decided = applyAll(held, commit);
    expect(applyMetaCommand(decided, cancel).reply).toMatchObject({ ok: false, code: 'CONFLICT' });
  });
});

/** A leader may act on arbitrarily stale metadata and repeat earlier proposals. */
it('leaders with stale metadata never perform an uncommitted merge', async () => {
  const eventOfKind = <Kind extends string>(kind: Kind, ago: number) =>
    fc.record({ do: fc.constant(kind), id: fc.integer({ min: 1, max: 4 }), ago: fc.nat(ago) });
  const event = fc.oneof(
    { weight: 6, arbitrary: eventOfKind('work', 6) },
    { weight: 6, arbitrary: eventOfKind('report', 0) },
    { weight: 2, arbitrary: eventOfKind('again', 40) },
    { weight: 1, arbitrary: eventOfKind('abort', 0) },
    { weight: 1, arbitrary: eventOfKind('start', 3) },
  );
  await fc.assert(
    fc.property(fc.array(event, { maxLength: 120, size: 'max' }), (events) => {
      const past: ClusterMetadata[] = [newMetadata()];
      const proposed: MetaCommand[] = [];
      const leaders = new ModelLeaders(newMetadata());
      const apply = (command: MetaCommand): void => {
        proposed.push(command);
        past.push(applyMetaCommand(past.at(-1) as ClusterMetadata, command).metadata);
      };
      events.forEach(({ do: kind, id, ago }, i) => {
        const seen = past.at(-1 - (ago % past.length)) as ClusterMetadata;
        if (kind === 'work') leaders.stepMerge(id, seen);
        else if (kind === 'abort') apply(abort(past.at(-1)?.merges[0]?.attempt ?? id));
        else if (kind === 'again' && proposed.length > 0)
          apply(proposed.at(-1 - (ago % proposed.length)) as MetaCommand);
        else if (kind === 'start') {
          const plan = merge(id, id + (ago % 2 === 0 ? 1 : -1));
          apply({ op: 'start-job', request: `${i}`, plan });
        } else if (leaders.shards.has(id)) {
          const commitRequest = leaders.commitRequest(id);
          if (commitRequest !== null) apply(commitRequest);
          apply(leaders.report(id));
        }
      });
      const end = leaders.converge(past.at(-1) as ClusterMetadata);
      expect(end.jobs.filter((job) => !isFinished(job))).toEqual([]);
      expect(end.merges).toEqual([]);
      expect(end.shards.map(({ id }) => id)).toEqual([...leaders.shards.keys()].sort());
      expect(end.shards.every(({ mergeState }) => mergeState.kind === 'none')).toBe(true);
      const covered = end.shards.reduce((sum, { range }) => sum + range.last - range.first + 1, 0);
      expect(covered).toBe(BUCKETS);
    }),
    { numRuns: 500 },
  );
}, 120_000);
