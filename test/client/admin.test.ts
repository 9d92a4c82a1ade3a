/** Admin calls with lost responses and closed clients. */
import { Server } from '@grpc/grpc-js';
import { expect, it, vi } from 'vitest';
import type { JobRequest } from '../../src/api/jobs.js';
import { ADMIN_METHODS } from '../../src/rpc/codec/client/admin.js';
import type { FakeNode } from './support/fake-node.js';
import { cleanUpAfterEach, connectTo, fakeNode, twoNodes, until } from './support/harness.js';

cleanUpAfterEach();

const SPLIT: JobRequest = { kind: 'split', shard: 1, at: 8192, into: 2 };

function acceptJobsWithoutReplying(node: FakeNode): void {
  node.jobs.start = (request) => {
    node.jobs.requests.add(request);
    return new Promise(() => undefined);
  };
}

it('close cancels pending calls without failover and rejects new ones', async () => {
  const [a, b] = [await fakeNode(), await fakeNode()];
  for (const node of [a, b]) {
    node.jobs.watch = () => {
      node.jobs.watchCalls++;
      return new Promise(() => undefined);
    };
  }
  const client = await connectTo([a, b]);
  const watch = client.admin.watchJob(1, 60_000);
  const ended = expect(watch).rejects.toMatchObject({ code: 'CANCELLED' });
  await until(() => a.jobs.watchCalls === 1);
  await client.close();
  await ended;
  expect(b.jobs.watchCalls).toBe(0);
  await expect(client.admin.status()).rejects.toMatchObject({ code: 'CANCELLED' });
});

it('retries a job with the same request ID when its node dies', async () => {
  const [a, b] = [await fakeNode(), await fakeNode()];
  for (const node of [a, b]) node.setTopology(twoNodes(a, b, 1));
  acceptJobsWithoutReplying(a);
  const client = await connectTo([a]);
  const start = client.admin.startJob(SPLIT);
  await until(() => a.jobs.requests.size === 1);
  await a.server.close(0);
  expect((await start).state).toBe('done');
  expect(b.jobs.requests).toEqual(a.jobs.requests);
});

it('reports OUTCOME_UNKNOWN for a sent change and UNREACHABLE for an unsent one', async () => {
  const node = await fakeNode();
  acceptJobsWithoutReplying(node);
  const client = await connectTo([node]);
  const unknown = { code: 'OUTCOME_UNKNOWN', kind: 'unknown' };
  const start = expect(client.admin.startJob(SPLIT)).rejects.toMatchObject(unknown);
  await until(() => node.jobs.requests.size === 1);
  // The channel is connected by now, so this call is sent before it times out.
  await expect(client.admin.startJob(SPLIT, { timeoutMs: 1 })).rejects.toMatchObject(unknown);
  await node.server.close(0);
  await start;
  await expect(client.admin.startJob(SPLIT)).rejects.toMatchObject({ code: 'UNREACHABLE' });
});

it('skips a node that lacks the method, and reports that nothing changed if all do', async () => {
  const register = vi.spyOn(Server.prototype, 'register');
  const old = await fakeNode();
  (register.mock.contexts[0] as Server).unregister(ADMIN_METHODS.unpinLeader.path);
  register.mockRestore();
  await expect((await connectTo([old])).admin.unpinLeader(1)).rejects.toMatchObject({
    code: 'CONFLICT',
    details: { hint: 'upgrade the node' },
  });
  const upgraded = await fakeNode();
  for (const node of [old, upgraded]) node.setTopology(twoNodes(old, upgraded, 1));
  const unpin = vi.spyOn(upgraded.admin, 'unpinLeader');
  await (await connectTo([old])).admin.unpinLeader(1);
  expect(unpin).toHaveBeenCalledOnce();
});

it('does not repeat a call whose result depends on the first attempt', async () => {
  const [a, b] = [await fakeNode(), await fakeNode()];
  for (const node of [a, b]) node.setTopology(twoNodes(a, b, 1));
  const cancel = vi.spyOn(a.longCommands.service, 'cancel').mockReturnValue(new Promise(() => {}));
  const client = await connectTo([a]);
  const canceled = client.admin.cancelLongCommand('1-1');
  const ended = expect(canceled).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
  const repeated = vi.spyOn(b.longCommands.service, 'cancel');
  await until(() => cancel.mock.calls.length === 1);
  await a.server.close(0);
  await ended;
  expect(repeated).not.toHaveBeenCalled();
});
