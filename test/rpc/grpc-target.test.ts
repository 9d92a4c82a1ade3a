/** How channels resolve their addresses. */
import { Channel, connectivityState, credentials } from '@grpc/grpc-js';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { connect } from '../../src/client/connect.js';
import { openChannel } from '../../src/client/connection.js';
import { hostResolver } from '../../src/common/host-resolver.js';
import { DIRECT_CONNECTION, grpcTarget } from '../../src/rpc/grpc-target.js';
import { startFakeNode } from '../client/support/fake-node.js';

afterEach(() => void vi.restoreAllMocks());

it('waits for a name that resolves late only with waitForReady', async () => {
  const node = await startFakeNode();
  onTestFinished(() => node.close());
  const endpoints = [node.address.replace('127.0.0.1', 'db.test')];
  const missing = new Error('ENOTFOUND');
  const resolve = vi.spyOn(hostResolver, 'resolve').mockRejectedValue(missing);
  await expect(connect({ endpoints })).rejects.toThrow('no such host');
  await expect(connect({ endpoints, waitForReady: true, timeoutMs: 400 })).rejects.toMatchObject({
    code: 'UNREACHABLE',
  });

  resolve.mockRejectedValueOnce(missing).mockResolvedValue(['127.0.0.1']);
  const client = await connect({ endpoints, waitForReady: true });
  onTestFinished(() => client.close());
  expect(await client.get('key')).toBeNull();
});

it.each(['127.0.0.1', 'localhost'])(
  'keeps a channel to %s closed that was closed before its address resolved',
  async (host) => {
    const node = await startFakeNode();
    onTestFinished(() => node.close());
    const address = node.address.replace('127.0.0.1', host);
    const [closed, open] = [0, 1].map(() => openChannel(address, { tls: undefined }).getChannel());
    onTestFinished(() => open!.close());
    closed!.getConnectivityState(true);
    closed!.close();
    await expect.poll(() => open!.getConnectivityState(true)).toBe(connectivityState.READY);
    expect(closed!.getConnectivityState(false)).toBe(connectivityState.SHUTDOWN);
  },
);

it('reports an IP address again to a channel that has been idle', async () => {
  const node = await startFakeNode();
  onTestFinished(() => node.close());
  const channel = new Channel(grpcTarget(node.address), credentials.createInsecure(), {
    ...DIRECT_CONNECTION,
    'grpc.client_idle_timeout_ms': 1_000,
  });
  onTestFinished(() => channel.close());
  const state = (shouldConnect: boolean) =>
    expect.poll(() => channel.getConnectivityState(shouldConnect), { timeout: 10_000 });
  await state(true).toBe(connectivityState.READY);
  await state(false).toBe(connectivityState.IDLE);
  await state(true).toBe(connectivityState.READY);
});
