/** Nodes that pause, stop and restart under load. */
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { ClusterStatus } from '../../src/api/status.js';
import type { Client } from '../../src/client/client.js';
import { connect } from '../../src/client/connect.js';
import { kill, type LocalCluster, useSandbox, waitFor } from './support.js';
import {
  connectToCluster,
  findLostWrites,
  grpcEndpoints,
  pause,
  startWriters,
  waitUntilHealthy,
} from './writers.js';

const sandbox = useSandbox('all');
let cluster: LocalCluster;
let client: Client;
beforeAll(async () => {
  cluster = await sandbox.up();
  client = await connectToCluster(cluster);
});
beforeEach(async () => {
  cluster = await waitUntilHealthy(sandbox, cluster, client);
});
afterAll(() => client?.close());

const pidOf = (id: number): number =>
  cluster.nodes.find((node) => node.id === id)?.pid ?? expect.fail(`node ${id} has no pid`);

const leaderOf = ({ shards }: ClusterStatus): number =>
  shards[0]?.leader ?? expect.fail('shard 1 has no leader');

interface Counted {
  ok: number;
  unknown: number;
}

/** Increments a key until stopped. Rejected increments are not counted. */
async function count(client: Client, key: string, stopped: () => boolean): Promise<Counted> {
  const counted: Counted = { ok: 0, unknown: 0 };
  while (!stopped()) {
    await pause();
    try {
      await client.incr(key, 1, { timeoutMs: 4_000 });
      counted.ok++;
    } catch (error) {
      if ((error as { kind?: string }).kind === 'unknown') counted.unknown++;
    }
  }
  return counted;
}

/** The value must include every acknowledged increment, and may include the unknown ones. */
async function expectCounterInRange(client: Client, key: string, all: readonly Counted[]) {
  const ok = all.reduce((sum, counted) => sum + counted.ok, 0);
  const unknown = all.reduce((sum, counted) => sum + counted.unknown, 0);
  const value = Number((await client.get(key))?.value.toString());
  expect(value).toBeGreaterThanOrEqual(ok);
  expect(value).toBeLessThanOrEqual(ok + unknown);
  return { ok, unknown };
}

describe('three nodes', () => {
  it('never serves stale data right after a restart', async () => {
    for (let i = 1; i <= 40; i++) await client.set('last', `${i}`);
    for (const { pid } of cluster.nodes) kill(pid ?? 0);
    const replies = await Promise.all(
      grpcEndpoints(cluster).map((endpoint) =>
        waitFor(`a first answer of ${endpoint}`, async () => {
          const fresh = await connect({ endpoints: [endpoint], timeoutMs: 1_000 });
          try {
            const found = await fresh.get('last');
            return found === null ? 'nothing' : found.value.toString();
          } finally {
            await fresh.close();
          }
        }),
      ),
    );
    expect(replies).toEqual(['40', '40', '40']);
  });

  it('stays consistent when a paused leader resumes with buffered requests', async () => {
    const before = await client.admin.status();
    // Pause the leader of the counter's shard, so that requests queue in its socket.
    const counting = before.shards.find(({ id }) => id === client.shardOf('paused'));
    const paused = counting?.leader as number;
    const addresses = before.nodes.filter(({ id }) => id !== paused).map((it) => it.addresses.grpc);
    const others = await connect({ endpoints: addresses as string[] });
    let stopped = false;
    try {
      const early = Array.from({ length: 8 }, () => count(client, 'paused', () => stopped));
      await waitFor('a first step', async () => Number((await client.get('paused'))?.value) > 20);
      kill(pidOf(paused), 'SIGSTOP');
      await waitFor('others to lead', async () => {
        const { shards } = await others.admin.status({ timeoutMs: 2_000 });
        return shards.every(({ leader }) => leader !== null && leader !== paused);
      });
      const late = Array.from({ length: 8 }, () => count(others, 'paused', () => stopped));
      const seen = Number((await others.get('paused'))?.value.toString());
      kill(pidOf(paused), 'SIGCONT');
      const own = before.nodes.find(({ id }) => id === paused)?.addresses.grpc ?? '';
      const there = await connect({ endpoints: [own], timeoutMs: 10_000 });
      expect(Number((await there.get('paused'))?.value.toString())).toBeGreaterThanOrEqual(seen);
      await there.close();
      const further = async () => Number((await others.get('paused'))?.value) > seen + 50;
      await waitFor('further steps', further);
      stopped = true;
      await expectCounterInRange(others, 'paused', await Promise.all([...early, ...late]));
    } finally {
      stopped = true;
      await others.close();
    }
  });

  it('applies increments once while leaders are killed', async () => {
    const clients = await Promise.all(
      grpcEndpoints(cluster).map((endpoint) => connect({ endpoints: [endpoint] })),
    );
    let stopped = false;
    try {
      const running = clients.flatMap((it) =>
        Array.from({ length: 4 }, () => count(it, 'killed', () => stopped)),
      );
      for (let round = 0; round < 3; round++) {
        const at = Number((await client.get('killed'))?.value.toString() ?? 0);
        await waitFor('steps', async () => Number((await client.get('killed'))?.value) > at + 50);
        const status = await client.admin.status();
        // The status may still name the last victim, which has no process until it is restarted.
        const pid = await waitFor("the leader's process", async () => {
          const { nodes } = await sandbox.cluster(cluster.name);
          return nodes.find(({ id }) => id === leaderOf(status))?.pid ?? false;
        });
        kill(pid);
        await waitFor('all to be up', async () => {
          const { nodes, shards } = await client.admin.status();
          const up = nodes.every(({ state }) => state === 'up');
          return up && shards.every(({ leader }) => leader !== null);
        });
      }
      stopped = true;
      const { ok } = await expectCounterInRange(client, 'killed', await Promise.all(running));
      expect(ok).toBeGreaterThan(100);
    } finally {
      stopped = true;
      for (const it of clients) await it.close();
    }
  });

  it('completes a rolling restart without errors or lost writes', {
    tags: ['nightly'],
  }, async () => {
    const writers = startWriters(client, 8, { prefix: 'rolling' });
    await waitFor('some writes', () => writers.acknowledged.size > 100);
    const result = await sandbox.rkv(['cluster', 'restart', '--name', cluster.name]);
    expect(result.code, result.stderr).toBe(0);
    await writers.stop();
    expect(Object.fromEntries(writers.errors)).toEqual({});
    expect(await findLostWrites(client, writers.acknowledged)).toEqual([]);
  });

  it('transfers leadership and exits 0 on SIGTERM under load', async () => {
    const writers = startWriters(client, 8, { prefix: 'ended' });
    await waitFor('some writes', () => writers.acknowledged.size > 100);
    const leader = leaderOf(await client.admin.status());
    const lastExit = async () =>
      (await sandbox.cluster(cluster.name)).nodes.find(({ id }) => id === leader)?.lastExit;
    const earlier = await lastExit();
    const began = performance.now();
    kill(pidOf(leader), 'SIGTERM');
    const ended = await waitFor('its end', async () => {
      const exit = await lastExit();
      return exit && exit.at !== earlier?.at ? exit : false;
    });
    expect(performance.now() - began).toBeLessThan(10_000);
    expect(ended.code).toBe(0);
    await writers.stop();
    expect(Object.fromEntries(writers.errors)).toEqual({});
    expect(await findLostWrites(client, writers.acknowledged)).toEqual([]);
  });
});
