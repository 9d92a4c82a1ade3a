/**
 * Tests against a real in-process node instead of a mock.
 *
 *     npx tsx examples/embedded.test.ts
 */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { type Client, connect, type RunningNode, startNode } from 'rkv';

let dataDir: string;
let node: RunningNode;
let client: Client;

before(async () => {
  dataDir = await mkdtemp(join(tmpdir(), 'example-'));
  // Port 0 picks a free port, so tests can run in parallel.
  const any = '127.0.0.1:0';
  const listen = {
    listenGrpc: any,
    listenPeer: any,
    listenRedis: any,
    listenHttp: any,
    listenRedisCluster: 'off',
    listenSentinel: 'off',
  };
  node = await startNode({ options: { dataDir, engine: 'memory', ...listen } });
  client = await connect({ endpoints: [node.addresses.grpc ?? ''] });
});

after(async () => {
  await client.close();
  await node.stop();
  await rm(dataDir, { recursive: true });
});

test('only one of two buyers gets the last ticket', async () => {
  await client.set('ticket', 'free');
  const buyers = ['ann', 'bob'];
  const sold = await Promise.all(buyers.map((name) => client.cas('ticket', 'free', name)));
  assert.equal(sold.filter(({ applied }) => applied).length, 1);
});
