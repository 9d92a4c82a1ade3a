/** Joins between real nodes running in this process. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { connect } from '../../../src/client/connect.js';
import { readIdentity } from '../../../src/cluster/membership/data-dir.js';
import { defaultOptions, type Options } from '../../../src/config/options.js';
import { startNode } from '../../../src/node/node.js';
import type { JoinOptions, RunningNode } from '../../../src/node/types.js';

let root: string;
let running: RunningNode[] = [];
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'rkv-join-'));
});
afterEach(async () => {
  await Promise.all(running.map((node) => node.stop()));
  running = [];
  await rm(root, { recursive: true, force: true });
});

const MIB = 1024 * 1024;

async function start(
  name: string,
  joinOptions: Partial<JoinOptions> | null,
  changes: Partial<Options> = {},
): Promise<RunningNode> {
  const options = defaultOptions({
    dataDir: join(root, name),
    listenGrpc: '127.0.0.1:0',
    listenPeer: '127.0.0.1:0',
    listenRedis: 'off',
    listenRedisCluster: 'off',
    listenSentinel: 'off',
    listenHttp: 'off',
    diskReserveBytes: 4 * MIB,
    ...changes,
  });
  const node = await startNode({
    options,
    bootstrap: null,
    join: joinOptions && {
      addresses: [],
      timeoutMs: 10_000,
      nodeId: null,
      immutableOptions: {},
      ...joinOptions,
    },
    labels: {},
  });
  running.push(node);
  return node;
}

async function stop(node: RunningNode): Promise<void> {
  running = running.filter((other) => other !== node);
  await node.stop();
}

const peerAddress = (node: RunningNode): string => node.addresses.peer ?? '';

describe('joining a running cluster', () => {
  it('assigns an ID, lets the node serve, and survives a restart without --join', async () => {
    const first = await start('one', null, { shards: 2 });
    const second = await start('two', { addresses: [peerAddress(first)] });
    expect(second.nodeId).toBe(2);
    const client = await connect({ endpoints: [second.addresses.grpc ?? ''], timeoutMs: 20_000 });
    await client.set('k', 'v');
    expect((await client.get('k'))?.value.toString()).toBe('v');
    const { nodes, meta } = await client.admin.status();
    expect(nodes.map(({ id, state }) => [id, state])).toEqual([
      [1, 'up'],
      [2, 'up'],
    ]);
    expect(meta.leader).toBe(1);
    await client.close();

    await stop(second);
    const again = await start('two', null, { nodeId: 2, shards: 2 });
    const other = await connect({ endpoints: [again.addresses.grpc ?? ''], timeoutMs: 20_000 });
    expect((await other.get('k'))?.value.toString()).toBe('v');
    await other.close();
  });

  it('survives a simultaneous restart of all nodes', async () => {
    const first = await start('one', null);
    const addresses = [peerAddress(first)];
    const others = [await start('two', { addresses }), await start('three', { addresses })];
    const listenPeer = peerAddress(first);
    await Promise.all([first, ...others].map(stop));
    const again = await Promise.all([
      start('one', null, { listenPeer }),
      start('two', null, { nodeId: 2 }),
      start('three', null, { nodeId: 3 }),
    ]);
    const [, , third] = again;
    const client = await connect({ endpoints: [third.addresses.grpc ?? ''], timeoutMs: 20_000 });
    expect((await client.set('k', 'v')).applied).toBe(true);
    await client.close();
  });

  it('rejects a taken ID, another cluster or different options, and allows a retry', async () => {
    const first = await start('one', null);
    const addresses = [peerAddress(first)];
    const taken = start('two', { addresses, nodeId: first.nodeId });
    await expect(taken).rejects.toMatchObject({ code: 'WRONG_IDENTITY', exitCode: 7 });
    const elsewhere = start('two', { addresses }, { clusterId: 'another' });
    await expect(elsewhere).rejects.toMatchObject({ code: 'WRONG_IDENTITY', exitCode: 7 });
    const options = start('two', { addresses, immutableOptions: { shards: 77 } });
    await expect(options).rejects.toThrow(/was created with shards \w+, not 77/);
    expect(await readIdentity(join(root, 'two'))).toBeNull();
    expect((await start('two', { addresses })).nodeId).toBe(2);
  });

  it('is not attempted if a listen port is taken', async () => {
    const first = await start('one', null);
    const addresses = [peerAddress(first)];
    const port = first.addresses.grpc ?? '';
    for (const listener of [
      'listenGrpc',
      'listenRedis',
      'listenRedisCluster',
      'listenSentinel',
      'listenHttp',
    ] as const) {
      const taken = start('two', { addresses }, { [listener]: port });
      await expect(taken).rejects.toMatchObject({ code: 'PORT_TAKEN', exitCode: 7 });
    }
    const client = await connect({ endpoints: [port] });
    expect((await client.admin.status()).nodes).toHaveLength(1);
    await client.close();
    expect((await start('two', { addresses })).nodeId).toBe(2);
  });

  it('refuses a directory of another cluster', async () => {
    const first = await start('one', null);
    await stop(await start('two', null));
    const mixed = start('two', { addresses: [peerAddress(first)] });
    await expect(mixed).rejects.toThrow(
      /the data directory belongs to cluster .* belongs to cluster/,
    );
  });
});
