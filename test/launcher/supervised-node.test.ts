/** Signals and concurrent restarts of individual nodes. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { callSupervisor } from '../../src/launcher/operations.js';
import { onUnexpectedExit } from '../../src/launcher/supervised-node.js';
import { TestHome, waitUntil } from './support.js';

let home: TestHome;
beforeEach(async () => {
  home = await TestHome.create();
});
afterEach(() => home.dispose());

const nodeOne = async () => (await home.status()).nodes[0];

it('concurrent restarts are serialized to preserve quorum', async () => {
  let probeGate = Promise.resolve();
  await home.up({ nodes: 3 }, { probe: (...args) => probeGate.then(() => home.probe(...args)) });
  let openGate = (): void => undefined;
  probeGate = new Promise((resolve) => {
    openGate = resolve;
  });
  const first = callSupervisor(home.cluster, { op: 'restart', node: 1, timeoutMs: 20_000 });
  await waitUntil('node 1 to start again', async () => (await home.startCount(1)) === 2);
  const second = callSupervisor(home.cluster, { op: 'restart', node: 2, timeoutMs: 20_000 });
  // The supervisor receives the second restart before this status request.
  expect((await home.status()).nodes[1]).toMatchObject({ state: 'up', lastExit: null });
  openGate();
  await Promise.all([first, second]);
  expect(await home.startCount(2)).toBe(2);
});

it.each(['SIGABRT', 'SIGUSR2', 'SIGALRM'] as const)(
  'a node killed with %s stays down',
  async (signal) => {
    await home.up({ nodes: 1 });
    await callSupervisor(home.cluster, { op: 'kill', node: 1, signal, respawn: false });
    expect(await nodeOne()).toMatchObject({ state: 'down', restarts: 0, lastExit: { signal } });
  },
);

it('a node that received non-fatal signals is still restarted after a crash', async () => {
  await home.up({ nodes: 1 });
  for (const signal of ['SIGSTOP', 'SIGCONT', 'SIGWINCH'] as const) {
    await callSupervisor(home.cluster, { op: 'kill', node: 1, signal, respawn: false });
  }
  process.kill((await nodeOne())?.pid ?? 0, 'SIGKILL');
  await waitUntil('a restart', async () => (await nodeOne())?.restarts === 1);
});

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

  it('never gives up on a node that waits for its disk', () => {
    const exit = { code: 8, wasReady: false, failedStarts: 1000, awaitsDisk: true };
    expect(onUnexpectedExit(exit)).toMatchObject({ kind: 'restart', delayMs: 10_000 });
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
