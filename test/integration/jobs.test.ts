/** Split and move jobs under load and node failures. */
import { once } from 'node:events';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { JobStatus } from '../../src/api/jobs.js';
import type { ShardStatus } from '../../src/api/status.js';
import type { Client } from '../../src/client/client.js';
import { connect } from '../../src/client/connect.js';
import { RkvError } from '../../src/common/errors.js';
import { keySlot } from '../../src/shard/slot.js';
import { fakeJob } from '../client/support/fake-jobs.js';
import { startFakeNode } from '../client/support/fake-node.js';
import { kill, type LocalCluster, useSandbox, waitFor } from './support.js';
import {
  connectToCluster,
  findLostWrites,
  grpcEndpoints,
  startWriters,
  waitUntilHealthy,
} from './writers.js';

const sandbox = useSandbox('all');

it('reports that a job continues when its watcher is interrupted', async () => {
  const node = await startFakeNode();
  try {
    node.jobs.states = [fakeJob()];
    const watch = sandbox.start(['job', 'watch', '12', '--endpoints', node.address]);
    const output: Buffer[] = [];
    watch.stderr?.on('data', (bytes: Buffer) => output.push(bytes));
    // The first call only looks the job up.
    await waitFor('the job to be followed', () => node.jobs.watchCalls > 1);
    watch.kill('SIGINT');
    const [code] = await once(watch, 'close');
    expect([code, Buffer.concat(output).toString()]).toEqual([
      130,
      `job 12 is still running; to watch it: rkv job watch 12 --endpoints ${node.address}\n`,
    ]);
  } finally {
    await node.close();
  }
});

/** Returns a hash tag that maps to the shard. */
function keyIn({ slots: [first, last] }: Pick<ShardStatus, 'slots'>): string {
  for (let i = 0; ; i++) {
    const slot = keySlot(Buffer.from(`${i}`));
    if (slot >= first && slot <= last) return `{${i}}`;
  }
}

it('serves other shards without errors while one moves and another is down', {
  tags: ['nightly'],
}, async () => {
  // With one replica, a shard is unavailable when its node is.
  const cluster = await sandbox.up(['-n', '3', '--replicas', '1']);
  const caller = await connect({ endpoints: grpcEndpoints(cluster).slice(0, 2) });
  const { shards } = await caller.admin.status();
  const shardOn = (id: number): ShardStatus =>
    shards.find(({ members }) => members[0]?.node === id) ?? expect.fail(`none on node ${id}`);
  const [moving, down] = [shardOn(1), shardOn(3)];
  const pid = cluster.nodes[2]?.pid ?? expect.fail('node 3 has no pid');
  kill(pid, 'SIGSTOP');
  const others = shards.filter(({ id }) => id !== moving.id && id !== down.id);
  const writers = others.map((shard) => startWriters(caller, 2, { prefix: keyIn(shard) }));
  const counts = () => writers.map(({ acknowledged }) => acknowledged.size);
  try {
    const read = caller.get(keyIn(down), { timeoutMs: 500 });
    await expect(read).rejects.toBeInstanceOf(RkvError);
    const args = ['shard', 'move', `${moving.id}`, '--from', '1', '--to', '2'];
    const moved = await cluster.rkv(...args);
    expect(moved).toMatchObject({ code: 0, stderr: '' });
    const atEnd = counts();
    await waitFor('more writes', () => counts().every((count, i) => count > (atEnd[i] ?? 0)));
  } finally {
    kill(pid, 'SIGCONT');
    await Promise.all(writers.map((writer) => writer.stop()));
    await caller.close();
  }
  expect(writers.flatMap(({ errors }) => [...errors])).toEqual([]);
  await sandbox.rkv(['cluster', 'down', '--name', cluster.name]);
});

describe('jobs on four nodes', () => {
  let cluster: LocalCluster;
  let client: Client;
  beforeAll(async () => {
    cluster = await sandbox.up(['-n', '4']);
    client = await connectToCluster(cluster);
  });
  beforeEach(async () => {
    cluster = await waitUntilHealthy(sandbox, cluster, client);
  });
  afterAll(() => client?.close());

  const pidOf = (id: number): number =>
    cluster.nodes.find((node) => node.id === id)?.pid ?? expect.fail(`node ${id} has no pid`);

  /** Slots and nodes of a shard. */
  async function shard(id: number) {
    const { shards } = await client.admin.status();
    const found = shards.find((one) => one.id === id) ?? expect.fail(`no shard ${id}`);
    return { slots: found.slots, nodes: found.members.map((member) => member.node).sort() };
  }

  it('rejects invalid jobs with the right exit code', { tags: ['nightly'] }, async () => {
    const refusals: [number, ...string[]][] = [
      [1, 'shard', 'split', '--shard', '9'],
      [2, 'shard', 'split', '--shard', '4', '--at', '14337'],
      [7, 'shard', 'split', '--shard', '4', '--at', '64'],
      [1, 'shard', 'move', '1', '--from', '1', '--to', '9'],
      [7, 'shard', 'move', '1', '--from', '1', '--to', '2'],
      [7, 'shard', 'create', '--slots', '4032-4159'],
      [7, 'shard', 'create', '--slots', '64-127', '--nodes', '1'],
      [1, 'job', 'watch', '12'],
      [1, 'job', 'cancel', '12'],
    ];
    for (const [code, ...args] of refusals) {
      expect([args, (await cluster.rkv(...args)).code]).toEqual([args, code]);
    }
    const bad = { kind: 'split', shard: 4, at: 14_337, into: 2 } as const;
    await expect(client.admin.startJob(bad)).rejects.toMatchObject({ code: 'USAGE' });
    await expect(client.admin.startJob({} as never)).rejects.toBeInstanceOf(RkvError);
    expect(await client.admin.jobs()).toEqual([]);
  });

  it('rolls back a waiting job when it is cancelled', async () => {
    // The node still counts as live, so the move starts but cannot copy the data.
    kill(pidOf(4), 'SIGSTOP');
    const { id } = await client.admin.startJob({ kind: 'move', shard: 1, from: 1, to: 4 });
    await waitFor('the reason to be told', async () => {
      const { step } = await client.admin.watchJob(id, 1);
      return step.endsWith('waiting for node 4, which is down');
    });
    expect(JSON.parse((await cluster.rkv('job', 'cancel', `${id}`)).stdout)).toMatchObject({
      job: { id, state: 'cancelled' },
    });
    expect((await cluster.rkv('job', 'watch', `${id}`)).code).toBe(7);
    kill(pidOf(4), 'SIGCONT');
    await waitFor('the old members alone', async () => (await shard(1)).nodes.join() === '1,2,3');
  });

  it('undoes a drain', async () => {
    const stateOf = async () =>
      (await client.admin.status()).nodes.find(({ id }) => id === 4)?.state;
    expect(await cluster.rkv('node', 'drain', '4')).toMatchObject({ code: 0, stderr: '' });
    expect(await stateOf()).toBe('draining');
    expect(await cluster.rkv('node', 'drain', '4', '--undo')).toMatchObject({
      code: 0,
      stderr: '',
    });
    await waitFor('it to serve', async () => (await stateOf()) === 'up');
    expect((await cluster.rkv('node', 'drain', '9', '--undo')).code).toBe(1);
  });

  it('split, move and create under load: no error, nothing lost', async () => {
    const writers = startWriters(client, 8);
    await waitFor('some writes', () => writers.acknowledged.size > 100);
    expect(await cluster.rkv('shard', 'split', '--shard', '4')).toMatchObject({
      code: 0,
      stdout: '4 5\n',
    });
    expect(await shard(5)).toMatchObject({ slots: [14_336, 16_383] });
    const args = ['shard', 'move', '1', '--from', '1', '--to', '4'];
    expect(
      JSON.parse((await cluster.rkv(...args, '--dry-run', '-o', 'json')).stdout),
    ).toMatchObject({
      job: { state: 'queued', step: 'moving shard 1 to nodes 2, 3, 4' },
    });
    expect((await shard(1)).nodes).toEqual([1, 2, 3]);
    const moved = await cluster.rkv(...args);
    expect(moved).toMatchObject({ code: 0, stderr: '' });
    expect((await shard(1)).nodes).toEqual([2, 3, 4]);
    const made = await cluster.rkv('shard', 'create', '--slots', '4160-4223', '--nodes', '1,2,3');
    expect(made).toMatchObject({ code: 0, stdout: '7\n' });
    expect(await shard(7)).toEqual({ slots: [4160, 4223], nodes: [1, 2, 3] });
    const atEnd = writers.acknowledged.size;
    await waitFor('more writes', () => writers.acknowledged.size > atEnd + 100);
    await writers.stop();
    expect([...writers.errors]).toEqual([]);
    expect(await findLostWrites(client, writers.acknowledged)).toEqual([]);
    const { jobs } = JSON.parse((await cluster.rkv('job', 'list')).stdout) as { jobs: JobStatus[] };
    expect(jobs.slice(-3).map((job) => [job.kind, job.state])).toEqual([
      ['split', 'done'],
      ['move', 'done'],
      ['create', 'done'],
    ]);
  });

  it('finishes a move after the leader and the target are killed', {
    tags: ['nightly'],
  }, async () => {
    const writers = startWriters(client, 8, { valueBytes: 4096, prefix: 'dying' });
    await waitFor('some writes', () => writers.acknowledged.size > 500);
    const { leader } = (await client.admin.status()).shards[0] ?? expect.fail('no shard');
    const { nodes } = await shard(1);
    const [from, to] = [nodes[0]!, [1, 2, 3, 4].find((id) => !nodes.includes(id))!];
    const job = await client.admin.startJob({ kind: 'move', shard: 1, from, to });
    kill(pidOf(to));
    kill(pidOf(leader ?? from));
    expect(await cluster.rkv('job', 'watch', `${job.id}`)).toMatchObject({ code: 0, stderr: '' });
    expect((await shard(1)).nodes).toEqual([...nodes.slice(1), to].sort());
    await writers.stop();
    expect(await findLostWrites(client, writers.acknowledged)).toEqual([]);
  });

  it('shows a new job on every node immediately', async () => {
    const { nodes, shards } = await client.admin.status();
    const wide = shards.filter(({ slots: [first, last] }) => last - first > 1_000);
    for (const [at, { id: asked }] of nodes.entries()) {
      const job = { kind: 'split', shard: wide[at]?.id ?? 0, at: null, into: 2 } as const;
      const { id } = await client.admin.startJob(job, { node: asked });
      const replies = nodes.map(async ({ id: node }) => [
        (await client.admin.watchJob(id, 1, { node })).id,
        (await client.admin.jobs({ node })).some((one) => one.id === id),
      ]);
      expect(await Promise.all(replies)).toEqual(nodes.map(() => [id, true]));
    }
  });
});
