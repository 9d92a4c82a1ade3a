import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { runTraffic, type Traffic } from '../../scripts/bench/traffic.js';
import { warmUp } from '../../scripts/bench/warm-up.js';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'performance'] }));
afterEach(() => void vi.useRealTimers());

describe('runTraffic', () => {
  /** Two callers send 100 requests to a server that needs 2 ms for each, after an initial stall. */
  async function simulate(traffic: Partial<Traffic>, stallMs = 0, replies = ['+OK']) {
    const startedAt = performance.now();
    const sentAt: number[] = [];
    const callWithArgs = () => {
      const now = performance.now() - startedAt;
      const reply = replies[sentAt.push(now) % replies.length]!;
      return new Promise<string>((resolve) =>
        setTimeout(resolve, Math.max(0, stallMs - now) + 2, reply),
      );
    };
    const callers = [{ callWithArgs }, { callWithArgs }];
    const result = runTraffic({ callers, requests: 100, nextCommand: () => ['PING'], ...traffic });
    await vi.runAllTimersAsync();
    return { sentAt, metrics: await result };
  }

  it('keeps one request per caller in flight', async () => {
    const { sentAt, metrics } = await simulate({});
    expect(sentAt.slice(0, 5)).toEqual([0, 0, 2, 2, 4]);
    expect(metrics).toMatchObject({ 'ops/s': 1000, 'p99 ms': 2, errors: 0 });
  });

  it('does not count errors as throughput', async () => {
    const { metrics } = await simulate({}, 0, ['+OK', '-TRYAGAIN']);
    expect(metrics).toMatchObject({ 'ops/s': 500, errors: 50 });
  });

  it('sends on schedule at a fixed arrival rate', async () => {
    const { sentAt, metrics } = await simulate({ arrivalsPerSecond: 100 });
    expect(sentAt).toEqual(Array.from({ length: 100 }, (_, i) => 10 * i));
    expect(metrics['max ms']).toBe(2);
  });

  it('charges a stall to every request that was scheduled during it', async () => {
    expect((await simulate({}, 1000)).metrics['p50 ms']).toBe(2);
    // The median request is scheduled at 500 ms, and is in the 26th pair after the stall.
    const { metrics } = await simulate({ arrivalsPerSecond: 100 }, 1000);
    expect(metrics['p50 ms']).toBeCloseTo(1000 + 26 * 2 - 500, 0);
  });
});

describe('warmUp', () => {
  it.each<[string, (run: number) => number, number, string]>([
    ['a constant rate', () => 100, 6, 'GET, warm-up'],
    ['a plateau before the final rate', (run) => (run < 5 ? 30 : 100), 11, 'GET, warm-up'],
    ['a rate that falls first', (run) => (run < 2 ? 200 : 100), 8, 'GET, warm-up'],
    ['noise', (run) => (run % 2 ? 95 : 105), 6, 'GET, warm-up'],
    ['a rate that keeps rising', (run) => 1.03 ** run, 20, 'GET, warm-up (not steady)'],
  ])('handles %s', async (_, rateOf, seconds, workload) => {
    let runs = 0;
    const sample = await warmUp('GET', async () => {
      vi.advanceTimersByTime(1000);
      return rateOf(runs++);
    });
    expect(sample).toEqual({ workload, metrics: { seconds } });
  });
});
