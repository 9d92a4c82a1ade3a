/** Signals and concurrent restarts of individual nodes. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { killNode, restart } from '../../src/launcher/operations.js';
import { Home, waitUntil } from './support.js';

let home: Home;
beforeEach(async () => {
  home = await Home.create();
});
afterEach(() => home.dispose());

const nodeOne = async () => (await home.status()).nodes[0];

it('concurrent restarts are serialized to preserve quorum', async () => {
  let proven = Promise.resolve();
  await home.up({ nodes: 3 }, { probe: (...asked) => proven.then(() => home.probe(...asked)) });
  let prove = (): void => undefined;
  proven = new Promise((resolve) => {
    prove = resolve;
  });
  const first = restart(home.cluster, 1, 20_000);
  await waitUntil('node 1 to start again', async () => (await home.startsOf(1)) === 2);
  const second = restart(home.cluster, 2, 20_000);
  // The supervisor receives the second restart before this status request.
  expect((await home.status()).nodes[1]).toMatchObject({ state: 'up', lastExit: null });
  prove();
  await Promise.all([first, second]);
  expect(await home.startsOf(2)).toBe(2);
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
