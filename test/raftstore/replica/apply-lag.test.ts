import { expect, it } from 'vitest';
import { ApplyLag } from '../../../src/raftstore/replica/apply-lag.js';
import { at } from '../../raft/support/build.js';

/** Commits a thousand entries per tick. Returns a `B` for each tick at which the replica is behind. */
function observe(lagTicks: (tick: number) => number): string {
  const lag = new ApplyLag(2);
  return Array.from({ length: 16 }, (_, tick) => {
    lag.onTick(at(1000 * (10 + tick - lagTicks(tick))), at(1000 * (10 + tick)));
    return lag.isBehind ? 'B' : '.';
  }).join('');
}

it('accepts any backlog that is applied quickly', () => {
  expect(observe(() => 2)).toBe('................');
});

it('reports a steady lag without interruption, until it has ended', () => {
  expect(observe((tick) => (tick < 14 ? 5 : 0))).toBe('...BBBBBBBBBBBB.');
});
