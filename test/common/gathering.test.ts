import { describe, expect, it } from 'vitest';
import { areEnough, Gathering } from '../../src/common/gathering.js';
import { manualClock } from '../support/manual-clock.js';

describe('who waits beside others on their way', () => {
  it('leaves at once when those are few', () => {
    for (let underWay = 0; underWay < 8; underWay++) expect(areEnough(1, underWay)).toBe(true);
  });

  it('leaves when as many have gathered, or when enough of those have their answer', () => {
    expect(areEnough(9, 10)).toBe(false);
    expect(areEnough(10, 10)).toBe(true);
    expect(areEnough(9, 9)).toBe(true);
  });

  it('is called after 5 ms when no answer comes, once, and may leave then', () => {
    const clock = manualClock();
    let calls = 0;
    const gathering = new Gathering(clock, () => {
      calls++;
      expect(gathering.mayLeave(2, 20)).toBe(true);
    });
    expect(gathering.mayLeave(1, 20)).toBe(false);
    clock.advance(3);
    expect(gathering.mayLeave(2, 20)).toBe(false);
    clock.advance(1);
    expect(calls).toBe(0);
    clock.advance(1);
    expect(calls).toBe(1);
    expect(gathering.mayLeave(1, 22)).toBe(false);
    clock.advance(4);
    expect(calls).toBe(1);
  });

  it('is not called once it has left', () => {
    const clock = manualClock();
    const gathering = new Gathering(clock, () => expect.fail('nobody waits'));
    expect(gathering.mayLeave(1, 20)).toBe(false);
    expect(gathering.mayLeave(20, 20)).toBe(true);
    expect(gathering.mayLeave(1, 20)).toBe(false);
    gathering.stop();
    clock.advance(100);
  });
});
