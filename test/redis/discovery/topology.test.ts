/** The replicas that clients see when one node leads shards with different voters. */
import { expect, it, onTestFinished } from 'vitest';
import { startRespServer } from '../../../src/redis/server.js';
import { FakeRouter, SHARDS, serverOptions } from '../support/fake-server.js';
import { type Plain, RespClient } from '../support/resp-client.js';

it('advertises no more replicas than each shard has followers', async () => {
  const options = serverOptions(new FakeRouter(() => 0));
  const peers = options.node.nodes().map((peer) => ({ ...peer, alive: true }));
  const view = {
    master: { node: 1, epoch: 1 },
    isAvailable: true,
    isCutOff: false,
    serving: [1, 2, 3],
  };
  const node = {
    ...options.node,
    nodes: () => peers,
    shards: () => SHARDS.map((shard, i) => ({ ...shard, leader: 1, nodes: [1, i === 0 ? 2 : 3] })),
    sentinel: { ...options.node.sentinel, discover: async () => view },
  };
  const server = await startRespServer({ ...options, node, listenSentinel: '127.0.0.1:0' });
  onTestFinished(() => server.close(0));

  const sentinel = await RespClient.connect(server.sentinelAddress!);
  expect(await sentinel.call('SENTINEL', 'REPLICAS', 'mymaster')).toHaveLength(1);
  expect(await sentinel.call('INFO')).toContain('slaves=1');

  // A cordoned node is reported as down, so it must not take the place of a usable replica.
  view.serving = [1, 3];
  const replicas = (await sentinel.call('SENTINEL', 'REPLICAS', 'mymaster')) as Plain[][];
  const flags = replicas.map((fields) => fields[fields.indexOf('flags') + 1]);
  expect(flags).toEqual(['s_down,slave', 'slave']);

  const cluster = await RespClient.connect(server.clusterAddress!);
  expect(await cluster.call('INFO', 'replication')).toContain('connected_slaves:1');
  expect(`${await cluster.call('CLUSTER', 'NODES')}`.match(/slave/g)).toHaveLength(1);
  const slots = (await cluster.call('CLUSTER', 'SLOTS')) as Plain[][][];
  expect(slots.map((run) => run.slice(2).map(([, port]) => port))).toEqual([[7414, 7424], [7414]]);
});
