/** A client that makes no calls keeps learning the topology. */
import { expect, it, onTestFinished, vi } from 'vitest';
import type { Topology } from '../../src/api/status.js';
import type { ConnectOptions } from '../../src/client/types.js';
import { type Clock, systemClock } from '../../src/common/clock.js';
import { RkvError } from '../../src/common/errors.js';
import { IMPLICIT_USER } from '../../src/server/auth/user-service.js';
import { memoryAccessControl } from '../server/auth/support.js';
import { type FakeNode, oneNodeTopology } from './support/fake-node.js';
import { cleanUpAfterEach, connectTo, deadAddress, fakeNode, twoNodes } from './support/harness.js';

cleanUpAfterEach();

/** Speeds up only the background timers. */
const clock: Clock = {
  ...systemClock,
  after: (ms, run, options) => systemClock.after(options?.unref ? ms / 25 : ms, run),
};
const idleClient = (node: FakeNode, options: Partial<ConnectOptions> = {}) =>
  connectTo([node], { clock, onUnreachable: () => undefined, ...options });
const whenConnected = (node: FakeNode) => expect.poll(() => node.watchers).toBe(1);

it('follows the nodes as they are replaced one by one', async () => {
  const [a, b, c] = [await fakeNode(), await fakeNode(), await fakeNode()];
  a.setTopology(twoNodes(a, b, 1));
  b.setTopology(twoNodes(b, c, 2));
  const client = await idleClient(a);
  await a.close();
  await whenConnected(b);
  await b.close();
  await whenConnected(c);
  expect(await client.get('k')).toBeNull();
});

it('connects to another node if its own is cut off from the cluster', async () => {
  const [a, b] = [await fakeNode(), await fakeNode()];
  await idleClient(a);
  a.setTopology(twoNodes(a, b, 0));
  await whenConnected(b);
});

it('reports an outage once, and returns to a load balancer that hides the nodes', async () => {
  const hidden: Topology = oneNodeTopology(await deadAddress());
  const node = await fakeNode();
  node.setTopology(hidden);
  const events: string[] = [];
  await idleClient(node, {
    onUnreachable: ({ code }) => events.push(code),
    onReconnected: () => events.push('reconnected'),
  });
  await node.close();
  await expect.poll(() => events).toEqual(['UNREACHABLE']);
  (await fakeNode({ listen: node.address })).setTopology(hidden);
  await expect.poll(() => events).toEqual(['UNREACHABLE', 'reconnected']);
});

it('emits a process warning by default', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  const node = await fakeNode();
  await connectTo([node], { clock });
  await node.close();
  await expect.poll(() => warn.mock.calls.join()).toContain(`any node at ${node.address}`);
});

it('does not repeat a login that was rejected', async () => {
  const { auth } = memoryAccessControl();
  const onUnreachable = vi.fn();
  await idleClient(await fakeNode({ auth }), { onUnreachable });
  const logins = vi.spyOn(auth, 'authenticate');
  await auth.users.import('test', [{ ...IMPLICIT_USER, name: 'admin' }]);
  await expect.poll(() => onUnreachable).toHaveBeenCalledWith(expect.any(RkvError));
  expect(logins.mock.calls.length).toBeLessThanOrEqual(1);
});
