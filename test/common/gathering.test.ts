import { describe, expect, it } from 'vitest';
import { AdaptiveBatcher, isBatchLargeEnough } from '../../src/common/adaptive-batcher.js';
import { manualClock } from '../support/manual-clock.js';

describe('who waits beside others on their way', () => {
  it('leaves at once when those are few', () => {
    for (let underWay = 0; underWay < 8; underWay++)
      expect(isBatchLargeEnough(1, underWay)).toBe(true);
  });

  it('leaves when as many have gathered, or when enough of those have their answer', () => {
    expect(isBatchLargeEnough(9, 10)).toBe(false);
    expect(isBatchLargeEnough(10, 10)).toBe(true);
    expect(isBatchLargeEnough(9, 9)).toBe(true);
  });

  it('is called after 5 ms when no answer comes, once, and may leave then', () => {
    const clock = manualClock();
    let calls = 0;
    const gathering = new AdaptiveBatcher(clock, () => {
      calls++;
      expect(gathering.shouldFlush(2, 20)).toBe(true);
    });
    expect(gathering.shouldFlush(1, 20)).toBe(false);
    clock.advance(3);
    expect(gathering.shouldFlush(2, 20)).toBe(false);
    clock.advance(1);
    expect(calls).toBe(0);
    clock.advance(1);
    expect(calls).toBe(1);
    expect(gathering.shouldFlush(1, 22)).toBe(false);
    clock.advance(4);
    expect(calls).toBe(1);
  });

  it('is not called once it has left', () => {
    const clock = manualClock();
    const gathering = new AdaptiveBatcher(clock, () => expect.fail('nobody waits'));
    expect(gathering.shouldFlush(1, 20)).toBe(false);
    expect(gathering.shouldFlush(20, 20)).toBe(true);
    expect(gathering.shouldFlush(1, 20)).toBe(false);
    gathering.stop();
    clock.advance(100);
  });
});
