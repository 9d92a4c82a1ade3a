/** The Sentinel port of node 1. Node 2 also has one, and node 3 does not. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { bulk } from '../../../src/api/reply.js';
import type { SentinelView } from '../../../src/redis/discovery/sentinel.js';
import { startRespServer } from '../../../src/redis/server.js';
import { manualClock } from '../../support/manual-clock.js';
import { FakeRouter, serverOptions } from '../support/fake-server.js';
import { RespClient } from '../support/resp-client.js';

const viewOf = (node: number): SentinelView => ({
  master: { node, epoch: 1 },
  isAvailable: true,
  isCutOff: false,
  serving: [1, 2, 3],
});

async function setup() {
  const options = serverOptions(new FakeRouter(() => 0));
  const { node, pubsub } = options;
  const clock = manualClock(1, setImmediate);
  const discover = vi.spyOn(node.sentinel, 'discover').mockResolvedValue(viewOf(1));
  const onChange = vi.spyOn(node.sentinel, 'onChange');
  const server = await startRespServer({ ...options, clock, listenSentinel: '127.0.0.1:0' });
  onTestFinished(() => server.close(0));
  return {
    ...{ node, pubsub, clock, discover },
    data: await RespClient.connect(server.address!),
    cluster: await RespClient.connect(server.clusterAddress!),
    sentinel: await RespClient.connect(server.sentinelAddress!),
    switchMaster: async (from: number, to: number) =>
      onChange.mock.calls[0]![0](viewOf(from), viewOf(to)),
  };
}

const announcement = (ports: [number, number]) => ({
  items: [{}, {}, { bytes: Buffer.from(`mymaster 127.0.0.1 ${ports.join(' 127.0.0.1 ')}`) }],
});
/** A subscriber's reply to PING, which shows that no message came before it. */
const PONG = ['pong', ''];

it('elects no master when a data port is probed', async () => {
  const { data, cluster, discover } = await setup();
  for (const client of [data, cluster]) {
    expect(await client.call('SENTINEL', 'MASTERS')).toMatch(/^-ERR unknown command 'SENTINEL'/);
    expect(await client.call('COMMAND', 'INFO', 'sentinel')).toEqual([null]);
    expect(await client.call('INFO', 'everything')).not.toContain('# Sentinel');
    expect(await client.call('ROLE')).toContain('master');
  }
  expect(discover).not.toHaveBeenCalled();
});

it('lists only the nodes with a Sentinel port as sentinels', async () => {
  const { sentinel } = await setup();
  expect(await sentinel.call('SENTINEL', 'SENTINELS', 'mymaster')).toEqual([
    expect.arrayContaining(['7425']),
  ]);
  // One shard has only two voters, so WAIT can reach one replica.
  expect(await sentinel.call('INFO')).toContain(
    'master0:name=mymaster,status=ok,address=127.0.0.1:7411,slaves=1,sentinels=2',
  );
});

it('shares no channels, clients or pause with the data ports', async () => {
  const { data, sentinel, pubsub } = await setup();
  const announce = vi.spyOn(pubsub.presence, 'announceSubscriber');
  await sentinel.call('PSUBSCRIBE', '*');
  expect(announce).not.toHaveBeenCalled();
  expect(pubsub.subscriptions.needsAnnouncement).toBe(false);
  expect(await pubsub.publish(['channel', bulk('+switch-master'), bulk('forged')])).toBe(0);
  expect(await data.call('CLIENT', 'KILL', 'TYPE', 'pubsub')).toBe(0);
  expect(await data.call('CLIENT', 'PAUSE', '1000')).toBe('+OK');
  expect(await sentinel.call('PING')).toEqual(PONG);
});

it('announces its own replacement at once, and closes only standard connections', async () => {
  const { data, cluster, sentinel, switchMaster } = await setup();
  await sentinel.call('SUBSCRIBE', '+switch-master');
  await switchMaster(1, 2);
  expect(await sentinel.next()).toMatchObject(announcement([7411, 7421]));
  await data.whenClosed();
  expect(await sentinel.call('PING')).toEqual(PONG);
  expect(await cluster.call('PING')).toBe('+PONG');
});

it('lets lookups finish before it announces another switch, and skips an outdated one', async () => {
  const { node, clock, sentinel, switchMaster } = await setup();
  await sentinel.call('SUBSCRIBE', '+switch-master');
  await switchMaster(2, 3);
  expect(await sentinel.call('PING')).toEqual(PONG);
  await switchMaster(3, 1);
  clock.advance(node.options.electionMs);
  expect(await sentinel.next()).toMatchObject(announcement([7431, 7411]));
  expect(await sentinel.call('PING')).toEqual(PONG);
});

it('closes no connections once every Sentinel port is turned off', async () => {
  const { node, data, switchMaster } = await setup();
  const peers = node.nodes().map((peer) => ({ ...peer, sentinel: null }));
  vi.spyOn(node, 'nodes').mockReturnValue(peers);
  await data.call('PING');
  await switchMaster(1, 2);
  expect(await data.call('PING')).toBe('+PONG');
});
