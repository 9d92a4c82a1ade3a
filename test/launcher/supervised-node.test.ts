/** Signals and concurrent restarts of individual nodes. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { killNode, restart } from '../../src/launcher/operations.js';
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
  const first = restart(home.cluster, 1, 20_000);
  await waitUntil('node 1 to start again', async () => (await home.startCount(1)) === 2);
  const second = restart(home.cluster, 2, 20_000);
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
    await killNode(home.cluster, 1, signal, false);
    expect(await nodeOne()).toMatchObject({ state: 'down', restarts: 0, lastExit: { signal } });
  },
);

it('a node that received non-fatal signals is still restarted after a crash', async () => {
  await home.up({ nodes: 1 });
  for (const signal of ['SIGSTOP', 'SIGCONT', 'SIGWINCH'] as const) {
    await killNode(home.cluster, 1, signal, false);
  }
  process.kill((await nodeOne())?.pid ?? 0, 'SIGKILL');
  await waitUntil('a restart', async () => (await nodeOne())?.restarts === 1);
});
