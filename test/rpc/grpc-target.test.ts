/** Clients that connect by host name. */
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { connect } from '../../src/client/connect.js';
import { hostResolver } from '../../src/common/host-resolver.js';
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
