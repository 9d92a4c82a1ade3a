/** A shard is split while commands of several keys are on their way to it. */
import { describe, expect, it } from 'vitest';
import { RkvError } from '../../../src/common/errors.js';
import type { RouteResult } from '../../../src/common/forward.js';
import { groupId, nodeId } from '../../../src/common/ids.js';
import { setup } from './support.js';

// Buckets by Redis Cluster: {b} 51, {foo} 190, {bar} 79.
const LOW = '{b}';
const HIGH = '{bar}';

const integer = (value: bigint): RouteResult => ({
  kind: 'reply',
  reply: { kind: 'integer', value },
});

/** The first shard keeps the buckets before 64; the others are led by node 3. */
function cut({ state, clock }: ReturnType<typeof setup>): void {
  state.cutAt = 64;
  state.leaders.set(groupId(3), nodeId(3));
  state.change();
  clock.endTurns();
}

describe('a split under a command', () => {
  it('sends each shard the keys that are its own now', () => {
    const stage = setup();
    const { state, run, answers } = stage;
    run('mdel', [LOW, HIGH]);
    expect(state.local).toHaveLength(1);
    state.local[0]?.done({ kind: 'moved' });
    cut(stage);
    expect(state.local).toHaveLength(2);
    expect(state.forwarded).toHaveLength(1);
    expect(state.forwarded[0]?.forward).toMatchObject({
      group: 3,
      write: { command: { args: [Buffer.from(HIGH)] }, rangeEpoch: 2 },
    });
    state.local[1]?.done(integer(1n));
    state.forwarded[0]?.done(integer(1n));
    expect(answers).toEqual([{ kind: 'integer', value: 2n }]);
  });

  it('begins each part once, also when the first is answered at once, as stale reads are', () => {
    const stage = setup();
    const { state, run, answers } = stage;
    run('exists', [LOW, HIGH, '{foo}'], { kind: 'stale', maxStalenessMs: 1000 });
    state.local[0]?.done({ kind: 'moved' });
    state.local.push = (...asked) => {
      for (const { done } of asked) done(integer(1n));
      return 0;
    };
    cut(stage);
    expect(state.forwarded).toHaveLength(2);
    for (const { done } of state.forwarded) done(integer(1n));
    expect(answers).toEqual([{ kind: 'integer', value: 3n }]);
  });

  it('is answered once when a part is refused at once', () => {
    const stage = setup();
    const { state, run, answers } = stage;
    run('mdel', [LOW, HIGH, '{foo}']);
    state.forwarded[0]?.done(integer(1n));
    state.local[0]?.done({ kind: 'moved' });
    state.local.push = (...asked) => {
      for (const { done } of asked) done({ kind: 'refused', code: 'FULL' });
      return 0;
    };
    cut(stage);
    expect(answers).toHaveLength(1);
  });

  it('keeps the stamp of a try that may be applied, for both', () => {
    const stage = setup();
    const { state, run, answers, clock } = stage;
    run('mdel', [LOW, HIGH]);
    const stamp = state.local[0]?.stamp;
    state.local[0]?.done({ kind: 'dropped' });
    cut(stage);
    const forward = state.forwarded[0]?.forward;
    expect(forward?.kind === 'write' ? forward.write.requestId : null).toEqual(stamp);
    expect(state.local[1]?.stamp).toEqual(stamp);
    state.local[1]?.done(integer(1n));
    clock.advance(2000);
    state.forwarded[0]?.done({ kind: 'not-leader' });
    clock.advance(2000);
    const [answer] = answers;
    expect(answer instanceof RkvError ? answer.code : answer).toBe('OUTCOME_UNKNOWN');
  });

  it('asks both for what is counted over all keys', () => {
    const stage = setup();
    const { state, run, answers } = stage;
    run('dbsize', []);
    expect(state.local).toHaveLength(1);
    expect(state.forwarded).toHaveLength(1);
    state.forwarded[0]?.done(integer(5n));
    state.local[0]?.done({ kind: 'moved' });
    cut(stage);
    expect(state.forwarded[1]?.forward).toMatchObject({ kind: 'read', group: 3, rangeEpoch: 2 });
    state.local[1]?.done(integer(1n));
    state.forwarded[1]?.done(integer(2n));
    expect(answers).toEqual([{ kind: 'integer', value: 8n }]);
  });
});
