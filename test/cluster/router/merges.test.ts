/** Two shards merge while a shard-wide command is in flight to both. */
import { describe, expect, it } from 'vitest';
import type { Replied } from '../../../src/kv/routing.js';
import { setup } from './support.js';

const integer = (value: number): Replied => ({
  kind: 'reply',
  reply: value,
});

function merge({ state, clock }: ReturnType<typeof setup>): void {
  state.merged = true;
  state.change();
  clock.runDeferred();
}

describe('a merge during a shard-wide command', () => {
  it.each(['flushdb', 'dbsize'])('covers each range once: %s', (name) => {
    const fixture = setup();
    const { state, run, responses } = fixture;
    state.clusterVersion = 14;
    run(name, []);
    expect(state.local.map(({ argText }) => argText)).toEqual(['buckets 0-127']);
    expect(state.forwarded).toHaveLength(1);
    state.local[0]?.done(integer(5));
    state.forwarded[0]?.done({ kind: 'moved' });
    merge(fixture);
    expect(state.local.map(({ argText }) => argText)).toEqual(['buckets 0-127', 'buckets 128-255']);
    state.local[1]?.done(integer(2));
    expect(responses).toEqual([name === 'dbsize' ? 7 : 'OK']);
  });

  it('repartitions if the merged shard splits again', () => {
    const fixture = setup();
    const { state, run, responses, clock } = fixture;
    state.clusterVersion = 14;
    run('dbsize', []);
    state.forwarded[0]?.done(integer(1));
    merge(fixture);
    state.local[0]?.done({ kind: 'moved' });
    clock.runDeferred();
    expect(state.local[1]?.argText).toBe('buckets 0-127');
    state.merged = false;
    state.splitAt = 64;
    state.leaders.set(3 as never, 3 as never);
    state.local[1]?.done({ kind: 'moved' });
    clock.advance(100);
    expect(state.local[2]?.argText).toBe('buckets 0-63');
    expect(state.forwarded).toHaveLength(2);
    state.local[2]?.done(integer(2));
    state.forwarded[1]?.done(integer(3));
    expect(responses).toEqual([6]);
  });
});

describe('a command restricted to a bucket range', () => {
  it('goes only to the overlapping shards, with the range attached', () => {
    const { state, run, responses } = setup();
    const count = (first: number, last: number) =>
      run('dbsize', [], undefined, undefined, { buckets: { first, last } });
    count(0, 127);
    expect([state.local[0]?.argText, state.forwarded.length]).toEqual(['buckets 0-127', 0]);
    state.local[0]?.done(integer(3));
    count(100, 255);
    expect([state.local[1]?.argText, state.forwarded.length]).toEqual(['buckets 100-127', 1]);
    state.local[1]?.done(integer(1));
    state.forwarded[0]?.done(integer(2));
    expect(responses).toEqual([3, 3]);
  });
});
