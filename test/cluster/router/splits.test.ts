/** A shard splits while a multi-key command is in flight to it. */
import { describe, expect, it } from 'vitest';
import { RkvError } from '../../../src/common/errors.js';
import type { Replied } from '../../../src/kv/routing.js';
import { groupId, nodeId } from '../../../src/shard/ids.js';
import { setup } from './support.js';

// Buckets by Redis Cluster: {b} 51, {bar} 79.
const LOW = '{b}';
const HIGH = '{bar}';

const integer = (value: number): Replied => ({
  kind: 'reply',
  reply: value,
});

/** The first shard keeps the buckets before 64; the others are led by node 3. */
function split({ state, clock }: ReturnType<typeof setup>): void {
  state.splitAt = 64;
  state.leaders.set(groupId(3), nodeId(3));
  state.change();
  clock.runDeferred();
}

describe('a split during a command', () => {
  it('leaves the outcome unknown if a try was lost and the coordinator is rejected', async () => {
    const fixture = setup();
    const { state, run, responses } = fixture;
    run('del', [LOW, HIGH]);
    state.local[0]?.done({ kind: 'outcome-unknown' });
    split(fixture);
    await expect.poll(() => state.local.length).toBe(2);
    state.local[1]?.done({ kind: 'refused', code: 'OVERLOADED' });
    state.forwarded[0]?.done({ kind: 'refused', code: 'OVERLOADED' });
    await expect.poll(() => responses).toMatchObject([{ code: 'OUTCOME_UNKNOWN' }]);
  });

  it('starts each part once, even if the first completes synchronously', () => {
    const fixture = setup();
    const { state, run, responses } = fixture;
    run('dbsize', [], { kind: 'stale', maxStalenessMs: 1000 });
    state.local[0]?.done({ kind: 'moved' });
    state.local.push = (...requests) => {
      for (const { done } of requests) done(integer(1));
      return 0;
    };
    split(fixture);
    expect(state.forwarded).toHaveLength(2);
    for (const { done } of state.forwarded) done(integer(1));
    expect(responses).toEqual([3]);
  });

  it('responds once if a part is rejected synchronously', () => {
    const fixture = setup();
    const { state, run, responses } = fixture;
    state.clusterVersion = 14;
    run('flushdb', []);
    state.forwarded[0]?.done(integer(1));
    state.local[0]?.done({ kind: 'moved' });
    state.local.push = (...requests) => {
      for (const { done } of requests) done({ kind: 'refused', code: 'FULL' });
      return 0;
    };
    split(fixture);
    state.forwarded[1]?.done(integer(1));
    expect(responses).toHaveLength(1);
  });

  it('keeps the request ID of a possibly applied try for both shards', () => {
    const fixture = setup();
    const { state, run, responses, clock } = fixture;
    state.clusterVersion = 14;
    run('flushdb', []);
    state.forwarded.pop()?.done(integer(1));
    const requestId = state.local[0]?.requestId;
    state.local[0]?.done({ kind: 'outcome-unknown' });
    split(fixture);
    const forward = state.forwarded[0]?.forward;
    expect(forward?.kind === 'write' ? forward.requestId : null).toEqual(requestId);
    expect(state.local[1]?.requestId).toEqual(requestId);
    state.local[1]?.done(integer(1));
    clock.advance(2000);
    state.forwarded[0]?.done({ kind: 'not-leader' });
    clock.advance(2000);
    const [response] = responses;
    expect(response instanceof RkvError ? response.code : response).toBe('OUTCOME_UNKNOWN');
  });

  it('sends a shard-wide command to both shards', () => {
    const fixture = setup();
    const { state, run, responses } = fixture;
    state.clusterVersion = 14;
    run('dbsize', []);
    expect(state.local).toHaveLength(1);
    expect(state.forwarded).toHaveLength(1);
    state.forwarded[0]?.done(integer(5));
    state.local[0]?.done({ kind: 'moved' });
    split(fixture);
    expect(state.forwarded[1]?.forward).toMatchObject({ kind: 'read', group: 3, rangeEpoch: 2 });
    state.local[1]?.done(integer(1));
    state.forwarded[1]?.done(integer(2));
    expect(responses).toEqual([8]);
  });
});
