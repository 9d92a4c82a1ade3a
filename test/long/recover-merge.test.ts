/** Directories of nodes that died, most of them for good, while two shards were merging. */
import { rm } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import { afterEach, expect, it } from 'vitest';
import type { Client } from '../../src/client/client.js';
import { preferredLeader } from '../../src/common/shard/preferred-leader.js';
import { injectFault, killNode } from '../../src/launcher/operations.js';
import type { Direction } from '../../src/launcher/proxies.js';
import { inspectSurvivors } from '../../src/tools/recover/apply.js';
import { kill, type LocalCluster, useSandbox, waitFor } from '../integration/support.js';
import { clientOf, lost, settled, startWriters } from '../integration/writers.js';

const sandbox = useSandbox('each');
let cluster: LocalCluster;
let client: Client;
let written: ReadonlyMap<string, string>;
afterEach(() => client?.close());

const local = () => ({ home: sandbox.home, name: cluster.name });
const on = () => ['--cluster', cluster.name, '--timeout', '60s'];
const dirOf = (node: number): string => `${cluster.dir}/node-${node}`;

/** Shards 1 and 2 on the same three nodes, with data that all of them have. */
async function start(nodes: number): Promise<void> {
  cluster = await sandbox.up(['-n', `${nodes}`, '--shards', '1', '--proxied']);
  client = await clientOf(cluster);
  await sandbox.json(['shard', 'split', '1', ...on()]);
  const writers = startWriters(client, 4);
  await waitFor('some writes', () => writers.acknowledged.size > 300);
  await writers.stop();
  written = writers.acknowledged;
  await waitFor('all to keep up', async () => settled(await client.admin.status()));
}

/** What goes these ways fares so for as long as the cluster lives. */
function disturb(links: readonly Direction[], how: { delayMs: number } | 'clog'): void {
  const common = { links, forMs: 120_000 };
  const fault =
    how === 'clog'
      ? ({ kind: 'partition', clog: true, ...common } as const)
      : ({ kind: 'delay', ...how, ...common } as const);
  void injectFault(local(), fault).catch(() => undefined);
}

async function power(left: readonly number[]): Promise<void> {
  if (cluster.supervisor !== null) kill(cluster.supervisor.pid);
  for (const { pid } of cluster.nodes) if (pid !== null) kill(pid);
  await client.close();
  for (const { id } of cluster.nodes) {
    if (!left.includes(id)) await rm(dirOf(id), { recursive: true, maxRetries: 10 });
  }
}

/** Nothing is missing, and nothing binds the shards any more: they split and merge. */
async function mustRecover(left: readonly number[]): Promise<void> {
  const plan = sandbox.path('plan.json');
  await sandbox.json(['recover', 'plan', ...left.map(dirOf), '--out', plan]);
  await sandbox.json(['recover', 'apply', plan, '--yes'], { timeoutMs: 180_000 });
  cluster = await sandbox.up([], cluster.name);
  client = await clientOf(cluster);
  expect(await lost(client, written)).toEqual([]);
  await sandbox.json(['shard', 'split', '1', ...on()]);
  const { shards } = await client.admin.status();
  const [first, ...others] = [...shards].sort((a, b) => a.slots[0] - b.slots[0]);
  for (const { id } of others) {
    await sandbox.json(['shard', 'merge', `${first?.id}`, `${id}`, ...on()]);
  }
  await waitFor('all to keep up', async () => settled(await client.admin.status()));
}

it('one of three is left, from when the shards were bound', async () => {
  await start(3);
  const nodes = [1, 2, 3];
  const links = nodes.flatMap((from) => nodes.map((to) => ({ from, to })));
  const others = links.filter(({ from, to }) => from !== to);
  disturb(others, { delayMs: 30 });
  await client.admin.startJob({ kind: 'merge', target: 1, source: 2 });
  await waitFor('the merge to begin', async () =>
    (await client.admin.status()).shards.some(({ state }) => state === 'merging'),
  );
  await power([3]);
  await mustRecover([3]);
});

it('two of five are left, and only one of them has seen the merge', async () => {
  // What is held back on a connection shall not end it.
  sandbox.env.RKV_KEEPALIVE_MS = '600000';
  await start(5);
  // Three nodes have both shards: each is led by another, and the third leads nothing.
  const [target, source, slow] = await waitFor('leaders to be where they stay', async () => {
    const status = await client.admin.status();
    const leaders = [status.meta, ...status.shards].map(({ leader }) => leader);
    const homes = [status.meta, ...status.shards].map(({ id, members }) =>
      preferredLeader(id, members, null),
    );
    const nodes = status.shards[0]?.members.map(({ node }) => node) ?? [];
    const others = nodes.filter((node) => !leaders.includes(node));
    const isSteady = settled(status) && isDeepStrictEqual(leaders, homes);
    return isSteady && ([homes[1] ?? 0, homes[2] ?? 0, others[0] ?? 0] as const);
  });
  // It freezes with the source and is heard by all, so they merge; it never hears of the takeover.
  disturb([{ from: target, to: slow }], 'clog');
  await waitFor('the silence', async () => {
    const { nodes: seen } = await client.admin.status({ node: slow });
    return seen.find(({ id }) => id === target)?.state === 'down';
  });
  const asked = { node: source };
  const { id } = await client.admin.startJob({ kind: 'merge', target: 1, source: 2 }, asked);
  const done = async () => (await client.admin.watchJob(id, 5_000, asked)).state === 'done';
  await waitFor('the merge', done, 60_000);
  await killNode(local(), slow, 'SIGKILL', false);
  // Stopped in order, it leaves on its disk what it has seen.
  await killNode(local(), target, 'SIGTERM', false);
  const left = [slow, target];
  await power(left);
  const copies = (await inspectSurvivors(left.map(dirOf))).map((one) =>
    one.replicas.map(({ descriptor }) => Number(descriptor.shard)).sort(),
  );
  expect(copies).toEqual([
    [0, 1, 2],
    [0, 1],
  ]);
  await mustRecover(left);
});
