/** Readiness of an existing cluster with failed or killed nodes. */
import { existsSync } from 'node:fs';
import { createServer } from 'node:net';
import { queryObjects } from 'node:v8';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { failureNotes } from '../../src/cli/cluster-up.js';
import { RkvError } from '../../src/common/errors.js';
import { callSupervisor } from '../../src/launcher/operations.js';
import { readRecord } from '../../src/launcher/record.js';
import { misbehave, TestHome, waitUntil } from './support.js';

const EXIT_CORRUPT = { exit: 8, code: 'CORRUPT', message: 'segment 3 is corrupt' };
const corruptError = { code: 'CORRUPT', exitCode: 8, message: 'node 3: segment 3 is corrupt' };
const noLeader = () => Promise.reject(new RkvError('NO_LEADER', 'shard 2 has no leader'));

let home: TestHome;
beforeEach(async () => {
  home = await TestHome.create();
  await (await home.up({ nodes: 3 })).stop();
  home.probed.length = 0;
});
afterEach(() => home.dispose());

const nodeStates = async () => (await home.status()).nodes.map(({ state }) => state);

it('retains no promise of a finished wait', { tags: ['nightly'] }, async () => {
  await home.up({});
  const waits = 50;
  async function promisesAfterWaits(): Promise<number> {
    for (let i = 0; i < waits; i++)
      await callSupervisor(home.cluster, { op: 'wait', timeoutMs: 10_000 });
    return queryObjects(Promise, { format: 'count' });
  }
  const before = await promisesAfterWaits();
  expect((await promisesAfterWaits()) - before).toBeLessThan(waits);
});

describe('a node that cannot start', () => {
  it('does not block startup if all shards are available, and can be restarted', async () => {
    misbehave({ 3: EXIT_CORRUPT });
    await home.up({}, { readyFile: home.clusterPath('ready') });
    expect(await nodeStates()).toEqual(['up', 'up', 'failed']);
    expect(existsSync(home.clusterPath('ready'))).toBe(true);
    const view = await callSupervisor(home.cluster, { op: 'wait', timeoutMs: 10_000 });
    expect(view).toMatchObject({
      state: 'running',
      nodes: [{}, {}, { reason: corruptError.message }],
    });
    expect(failureNotes(view)).toEqual([
      'node 3: segment 3 is corrupt; all shards are available without this node (to rebuild it from the other replicas: rkv node replace 3 --cluster t)',
    ]);
    await callSupervisor(home.cluster, { op: 'restart', node: 1, timeoutMs: 10_000 });
    await expect(
      callSupervisor(home.cluster, { op: 'restart', node: 3, timeoutMs: 10_000 }),
    ).rejects.toMatchObject(corruptError);
    misbehave({});
    await callSupervisor(home.cluster, { op: 'restart', node: 3, timeoutMs: 10_000 });
    expect(await nodeStates()).toEqual(['up', 'up', 'up']);
  });

  it('is reported as the cause if shards are unavailable, and no data is deleted', async () => {
    misbehave({ 3: EXIT_CORRUPT });
    const supervisor = await home.supervisor({}, { waitMs: 5000, probe: noLeader });
    await expect(supervisor.start()).rejects.toMatchObject(corruptError);
    expect(await home.nodePids()).toEqual([]);
    expect(await home.startCount(1)).toBe(2);
  });

  it('is reported together with a node that timed out', { tags: ['nightly'] }, async () => {
    misbehave({ 2: { hang: true }, 3: EXIT_CORRUPT });
    const supervisor = await home.supervisor({}, { waitMs: 5000 });
    await expect(supervisor.start()).rejects.toMatchObject({
      code: 'NOT_READY',
      message: `not ready in time: node 2; ${corruptError.message}`,
    });
  });

  it('fails startup immediately if no other node is up', async () => {
    misbehave({ 1: EXIT_CORRUPT, 2: EXIT_CORRUPT, 3: EXIT_CORRUPT });
    await expect((await home.supervisor({})).start()).rejects.toMatchObject({ code: 'CORRUPT' });
  });

  it('fails startup if the cause is a port conflict', async () => {
    const port = readRecord(home.path, 't')?.nodes[2]?.ports?.grpc ?? 0;
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
    const start = (await home.supervisor({})).start();
    await expect(start).rejects.toThrow(`node 3: port ${port} is taken`);
    server.close();
  });

  it('is skipped if it fails during the probe', async () => {
    let isFirst = true;
    await home.up(
      {},
      {
        probe: async (endpoint) => {
          if (isFirst) {
            isFirst = false;
            misbehave({ 3: EXIT_CORRUPT });
            process.kill((await home.status()).nodes[2]?.pid ?? 0, 'SIGKILL');
          }
          await waitUntil('it to fail', async () => (await nodeStates())[2] === 'failed');
          return home.probe(endpoint, 0);
        },
      },
    );
    expect(await nodeStates()).toEqual(['up', 'up', 'failed']);
  });
});

describe('a cluster whose majority was killed', () => {
  const countUp = async () => (await nodeStates()).filter((state) => state === 'up').length;
  beforeEach(async () => {
    const probe = async (endpoint: string) =>
      (await countUp()) < 2 ? noLeader() : home.probe(endpoint, 0);
    await home.up({}, { probe });
    for (const id of [2, 3])
      await callSupervisor(home.cluster, {
        op: 'kill',
        node: id,
        signal: 'SIGKILL',
        respawn: false,
      });
  });

  it('lists the down nodes and suggests a restart', async () => {
    await expect(
      callSupervisor(home.cluster, { op: 'wait', timeoutMs: 300 }),
    ).rejects.toMatchObject({
      code: 'NOT_READY',
      message: expect.stringMatching(/shard 2 has no leader; down: node 2, 3$/),
      details: { hint: 'rkv cluster restart --name t' },
    });
  });

  it('recovers on restart, which starts the down nodes first', async () => {
    await callSupervisor(home.cluster, { op: 'restart', node: null, timeoutMs: 10_000 });
    expect(await nodeStates()).toEqual(['up', 'up', 'up']);
    expect(await Promise.all([1, 2, 3].map((id) => home.startCount(id)))).toEqual([3, 3, 3]);
  });
});
