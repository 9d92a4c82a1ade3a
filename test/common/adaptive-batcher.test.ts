import { describe, expect, it } from 'vitest';
import {
  AdaptiveBatcher,
  isBatchLargeEnough,
  PipelineWindow,
} from '../../src/common/adaptive-batcher.js';
import { manualClock } from '../support/manual-clock.js';

describe('AdaptiveBatcher', () => {
  it('flushes immediately when few requests are in flight', () => {
    for (let inFlight = 0; inFlight < 8; inFlight++)
      expect(isBatchLargeEnough(1, inFlight)).toBe(true);
  });

  it('flushes once as many requests are queued as are in flight', () => {
    expect(isBatchLargeEnough(9, 10)).toBe(false);
    expect(isBatchLargeEnough(10, 10)).toBe(true);
    expect(isBatchLargeEnough(9, 9)).toBe(true);
  });

  it('flushes once after 5 ms if no reply arrives', () => {
    const clock = manualClock();
    let calls = 0;
    const batcher = new AdaptiveBatcher(clock, () => {
      calls++;
      expect(batcher.shouldFlush(2, 20)).toBe(true);
    });
    expect(batcher.shouldFlush(1, 20)).toBe(false);
    clock.advance(3);
    expect(batcher.shouldFlush(2, 20)).toBe(false);
    clock.advance(1);
    expect(calls).toBe(0);
    clock.advance(1);
    expect(calls).toBe(1);
    expect(batcher.shouldFlush(1, 22)).toBe(false);
    clock.advance(4);
    expect(calls).toBe(1);
  });

  it('cancels the timer on flush and on stop', () => {
    const clock = manualClock();
    const batcher = new AdaptiveBatcher(clock, () => expect.fail('unexpected flush'));
    expect(batcher.shouldFlush(1, 20)).toBe(false);
    expect(batcher.shouldFlush(20, 20)).toBe(true);
    expect(batcher.shouldFlush(1, 20)).toBe(false);
    batcher.stop();
    clock.advance(100);
  });
});

describe('PipelineWindow', () => {
  function depth(window: PipelineWindow): number {
    let inFlight = 0;
    while (window.hasRoom(inFlight, 2)) inFlight++;
    return inFlight;
  }

  it('widens when the path gets longer, but not under load, and narrows at once', () => {
    const window = new PipelineWindow();
    expect(depth(window)).toBe(2);
    window.onRoundTrip(1, false);
    for (let i = 0; i < 50; i++) window.onRoundTrip(200, true);
    expect(depth(window)).toBe(2);
    for (let i = 0; i < 50; i++) window.onRoundTrip(42, false);
    expect(depth(window)).toBe(10);
    window.onRoundTrip(1, true);
    expect(depth(window)).toBe(2);
  });

  it('is bounded', () => {
    const window = new PipelineWindow();
    window.onRoundTrip(60_000, false);
    expect(depth(window)).toBe(32);
  });
});
