/** A shard takes over its neighbour while commands of all keys are on their way to both. */
import { describe, expect, it } from 'vitest';
import type { RouteResult } from '../../../src/common/forward.js';
import { setup } from './support.js';

const integer = (value: bigint): RouteResult => ({
  kind: 'reply',
  reply: { kind: 'integer', value },
});

function merge({ state, clock }: ReturnType<typeof setup>): void {
  state.merged = true;
  state.change();
  clock.endTurns();
}

describe('a merge under a command of all keys', () => {
  it.each(['flush', 'dbsize'])('asks for each part once: %s', (name) => {
    const stage = setup();
    const { state, run, answers } = stage;
    run(name, []);
    expect(state.local.map(({ words }) => words)).toEqual(['']);
    expect(state.forwarded).toHaveLength(1);
    state.local[0]?.done(integer(5n));
    state.forwarded[0]?.done({ kind: 'moved' });
    merge(stage);
    expect(state.local.map(({ words }) => words)).toEqual(['', 'FIRST 128 LAST 255']);
    state.local[1]?.done(integer(2n));
    expect(answers).toEqual([{ kind: 'integer', value: 7n }]);
  });

  it('takes a part apart again that a split behind the merge has cut', () => {
    const stage = setup();
    const { state, run, answers, clock } = stage;
    run('dbsize', []);
    state.forwarded[0]?.done(integer(1n));
    merge(stage);
    state.local[0]?.done({ kind: 'moved' });
    clock.endTurns();
    expect(state.local[1]?.words).toBe('FIRST 0 LAST 127');
    state.merged = false;
    state.cutAt = 64;
    state.leaders.set(3 as never, 3 as never);
    state.local[1]?.done({ kind: 'moved' });
    clock.advance(100);
    expect(state.local[2]?.words).toBe('');
    expect(state.forwarded).toHaveLength(2);
    state.local[2]?.done(integer(2n));
    state.forwarded[1]?.done(integer(3n));
    expect(answers).toEqual([{ kind: 'integer', value: 6n }]);
  });
});

describe('a command of some buckets', () => {
  it('asks the shards that have them, and for these alone', () => {
    const { state, run, answers } = setup();
    const count = (first: number, last: number) =>
      run('dbsize', [], undefined, undefined, { buckets: { first, last } });
    count(0, 127);
    expect([state.local[0]?.words, state.forwarded.length]).toEqual(['', 0]);
    state.local[0]?.done(integer(3n));
    count(100, 255);
    expect([state.local[1]?.words, state.forwarded.length]).toEqual(['FIRST 100 LAST 127', 1]);
    state.local[1]?.done(integer(1n));
    state.forwarded[0]?.done(integer(2n));
    expect(answers).toEqual([3n, 3n].map((value) => ({ kind: 'integer', value })));
  });
});
