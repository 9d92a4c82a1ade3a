import { describe, expect, it } from 'vitest';
import { onUnexpectedExit } from '../../src/launcher/restart-policy.js';

/** Returns the restart delays of a node that never becomes ready. */
function delays(code: number | null, starts: number): (number | 'failed')[] {
  const seen: (number | 'failed')[] = [];
  let failedStarts = 0;
  for (let start = 0; start < starts; start += 1) {
    const decision = onUnexpectedExit({ code, wasReady: false, failedStarts });
    if (decision.kind === 'failed') return [...seen, 'failed'];
    seen.push(decision.delayMs);
    failedStarts = decision.failedStarts;
  }
  return seen;
}

describe('restart policy', () => {
  it.each([null, 0, 1, 5, 70])('restarts a node that was ready after 200 ms (exit %s)', (code) => {
    expect(onUnexpectedExit({ code, wasReady: true, failedStarts: 4 })).toEqual({
      kind: 'restart',
      delayMs: 200,
      failedStarts: 0,
    });
  });

  it.each([2, 7, 8])('never restarts after exit code %s', (code) => {
    for (const wasReady of [true, false]) {
      const decision = onUnexpectedExit({ code, wasReady, failedStarts: 0 });
      expect(decision).toEqual({ kind: 'failed', reason: `exited with ${code}` });
    }
  });

  it('backs off exponentially and gives up after five failed starts', () => {
    expect(delays(70, 9)).toEqual([200, 400, 800, 1600, 'failed']);
    expect(delays(null, 9)).toEqual([200, 400, 800, 1600, 'failed']);
  });

  it('reports disk damage after repeated SIGBUS', () => {
    const exit = { code: null, signal: 'SIGBUS', wasReady: false } as const;
    expect(onUnexpectedExit({ ...exit, failedStarts: 3 }).kind).toBe('restart');
    const decision = onUnexpectedExit({ ...exit, failedStarts: 4 });
    expect(decision).toMatchObject({ kind: 'failed', isDamaged: true });
  });

  it('retries exit code 5 indefinitely, with backoff capped at 10 s', () => {
    expect(delays(5, 9)).toEqual([200, 400, 800, 1600, 3200, 6400, 10_000, 10_000, 10_000]);
  });
});
