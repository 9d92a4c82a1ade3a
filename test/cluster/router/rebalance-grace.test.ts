import { expect, it } from 'vitest';
import { LINEARIZABLE } from '../../../src/api/request.js';
import { deadlineAfter } from '../../../src/cluster/router/deadline.js';
import type { MonoMs } from '../../../src/common/time.js';
import type { ShardResult } from '../../../src/raftstore/replica/types.js';
import { groupId } from '../../../src/shard/ids.js';
import { ok, setup } from './support.js';

const PATIENT = { hasLeft: false, isPatient: true };
const TIMEOUT_MS = 1000;
/** A bucket of each shard. */
const [FIRST, SECOND] = [0, 128];

it.each([
  ['a shard with a new leader', { reassigned: 1 }, 1800],
  ['a moving shard', { moving: [1] }, 1800],
  ['two shards, of which one moves', { moving: [1], uses: [FIRST, SECOND] }, 1800],
  ['a shard that keeps answering others', { moving: [1], afterMs: 9000 }, 4000],
  ['a settled shard, beside one that is rebalanced', { reassigned: 2, moving: [2] }, 1000],
  ['a silent shard', { reassigned: 1, replies: [] }, 1000],
  ['a moving and a silent shard', { moving: [1], uses: [FIRST, SECOND], replies: [FIRST] }, 1000],
  ['a client with a deadline', { moving: [1], requester: { hasLeft: false } }, 1000],
  ['a client that has left', { moving: [1], requester: { ...PATIENT, hasLeft: true } }, 1000],
])('sets the timeout for %s', (_, overrides, expectedMs) => {
  const defaults = { reassigned: 0, moving: [], uses: [FIRST], replies: [FIRST, SECOND] };
  const example = { ...defaults, afterMs: 800, requester: PATIENT, ...overrides };
  const { clock, grace } = setup();
  for (const shard of [1, 2]) grace.onReassigned(groupId(shard));
  clock.advance(60_000);
  const startedAt = clock.monotonic();
  grace.onReassigned(groupId(example.reassigned));
  grace.setMoving(example.moving);
  clock.advance(example.afterMs);
  for (const bucket of example.uses) grace.onFailedTry(bucket);
  for (const bucket of example.replies) grace.onReply(bucket);

  const request = { deadline: (startedAt + TIMEOUT_MS) as MonoMs, requester: example.requester };
  const targets = example.uses.map((bucket) => ({ bucket }));
  const originalDeadline = request.deadline;
  const deadline = deadlineAfter(request, {
    reason: 'rebalance',
    grace,
    originalDeadline,
    targets,
  });
  expect(deadline - startedAt).toBe(expectedMs);
});

it.each<ShardResult>([
  { kind: 'late' },
  { kind: 'outcome-unknown' },
  { kind: 'refused', code: 'NOT_READY' },
  { kind: 'refused', code: 'TIMEOUT' },
])('repeats a write under its ID after %o from a new leader that answers others', (result) => {
  const { clock, grace, run, state, responses } = setup();
  grace.onReassigned(groupId(1));
  for (let i = 0; i < 2; i++) run('incr', ['b'], LINEARIZABLE, TIMEOUT_MS, { requester: PATIENT });
  clock.advance(TIMEOUT_MS);
  state.local[0]!.done(ok);
  state.local[1]!.done(result);
  clock.advance(100);
  expect(state.local[2]?.requestId).toEqual(state.local[1]!.requestId);
  state.local[2]!.done(ok);
  expect(responses).toEqual([1, 1]);
});

it('does not count a stale read as progress', () => {
  const { clock, grace, run, state, responses } = setup();
  grace.onReassigned(groupId(1));
  run('get', ['b'], { kind: 'stale', maxStalenessMs: 9000 });
  run('incr', ['b'], LINEARIZABLE, TIMEOUT_MS, { requester: PATIENT });
  clock.advance(TIMEOUT_MS);
  state.local[0]!.done(ok);
  state.local[1]!.done({ kind: 'late' });
  expect(responses).toMatchObject([1, { code: 'OUTCOME_UNKNOWN' }]);
});
