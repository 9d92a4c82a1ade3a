import { describe, expect, it } from 'vitest';
import { Ticker } from '../../src/raftstore/ticker.js';
import { manualClock } from '../support/manual-clock.js';

/** Creates a ticker whose timers can fire late, as after a process pause. */
function stallableTicker() {
  const clock = manualClock();
  let stalledMs = 0;
  const late = { ...clock, monotonic: () => (clock.monotonic() + stalledMs) as never };
  const counts: number[] = [];
  const ticker = new Ticker(late, 50, 20, (count) => counts.push(count));
  ticker.start();
  const stall = (ms: number): void => {
    stalledMs = ms;
  };
  return { clock, counts, ticker, stall };
}

describe('the ticker', () => {
  it('ticks once per interval', () => {
    const clock = manualClock();
    const counts: number[] = [];
    const ticker = new Ticker(clock, 50, 20, (count) => counts.push(count));
    ticker.start();
    clock.advance(250);
    expect(counts).toEqual([1, 1, 1, 1, 1]);
    ticker.stop();
    clock.advance(500);
    expect(counts).toHaveLength(5);
  });

  it('after a stall, yields to I/O and then delivers at most one election timeout of ticks', () => {
    const { clock, counts, stall } = stallableTicker();
    stall(10_000);
    clock.advance(50);
    expect(counts).toEqual([]);
    clock.runDeferred();
    expect(counts).toEqual([20]);
    clock.advance(50);
    expect(counts).toEqual([20, 1]);
  });

  it('slows down while all groups are quiesced and resumes when one wakes', () => {
    const clock = manualClock();
    let quiesced = false;
    const counts: number[] = [];
    const ticker = new Ticker(
      clock,
      50,
      20,
      (count) => counts.push(count),
      () => quiesced,
    );
    ticker.start();
    clock.advance(50);
    quiesced = true;
    clock.advance(50 + 250);
    expect(counts).toEqual([1, 1, 5]);
    clock.advance(200);
    quiesced = false;
    ticker.resumeFullRate();
    // The 200 ms before the wake-up produce no ticks.
    clock.advance(50);
    expect(counts).toEqual([1, 1, 5, 1]);
    ticker.resumeFullRate();
    clock.advance(50);
    expect(counts).toEqual([1, 1, 5, 1, 1]);
    ticker.stop();
  });
});
