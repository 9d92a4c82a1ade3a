import { describe, expect, it } from 'vitest';
import { groupId } from '../../src/common/ids.js';
import { ReadIndexBatcher } from '../../src/raftstore/read-index-batcher.js';
import { manualClock } from '../support/manual-clock.js';

const [A, B, C] = [groupId(1), groupId(2), groupId(3)] as const;

function setup() {
  const clock = manualClock();
  const woken: number[] = [];
  const batcher = new ReadIndexBatcher(clock, (group) => void woken.push(group));
  const nextIteration = (): void => batcher.beginIteration();
  return { clock, woken, batcher, nextIteration };
}

describe('ReadIndexBatcher', () => {
  it('batches the rounds of one iteration and delays others until they all finish', () => {
    const { woken, batcher, nextIteration } = setup();
    nextIteration();
    expect(batcher.canStartRound(A)).toBe(true);
    const a = batcher.startRound(20);
    expect(batcher.canStartRound(B)).toBe(true);
    const b = batcher.startRound(1);
    nextIteration();
    expect(batcher.canStartRound(A)).toBe(false);
    expect(batcher.canStartRound(C)).toBe(false);
    batcher.endRound(a);
    expect(batcher.canStartRound(C)).toBe(false);
    expect(woken).toEqual([]);
    batcher.endRound(b);
    expect(woken).toEqual([A, C]);
    nextIteration();
    expect(batcher.canStartRound(A)).toBe(true);
  });

  it('does not delay while few reads are in flight', () => {
    const { batcher, nextIteration } = setup();
    nextIteration();
    batcher.startRound(4);
    batcher.startRound(3);
    nextIteration();
    expect(batcher.canStartRound(A)).toBe(true);
    batcher.startRound(1);
    nextIteration();
    expect(batcher.canStartRound(A)).toBe(true);
  });

  it('stops delaying after a timeout, so one slow peer does not block other groups', () => {
    const { clock, woken, batcher, nextIteration } = setup();
    nextIteration();
    const lost = batcher.startRound(50);
    nextIteration();
    expect(batcher.canStartRound(B)).toBe(false);
    clock.advance(1);
    expect(woken).toEqual([]);
    clock.advance(1);
    expect(woken).toEqual([B]);
    nextIteration();
    expect(batcher.canStartRound(B)).toBe(true);
    batcher.startRound(50);
    nextIteration();
    // A late reply from an abandoned batch does not affect the current one.
    batcher.endRound(lost);
    expect(batcher.canStartRound(B)).toBe(false);
  });
});
