/** Admin calls with lost responses and closed clients. */
import { expect, it } from 'vitest';
import type { JobRequest } from '../../src/common/jobs.js';
import type { FakeNode } from './support/fake-node.js';
import { client, endAfterEach, fakeNode, twoNodes, until } from './support/harness.js';

endAfterEach();

const SPLIT: JobRequest = { kind: 'split', shard: 1, at: 8192, into: 2 };

function takeSilently(node: FakeNode): void {
  node.jobs.start = (request) => {
    node.jobs.requests.add(request);
    return new Promise(() => undefined);
  };
}

it('close cancels pending calls without failover and rejects new ones', async () => {
  const [a, b] = [await fakeNode(), await fakeNode()];
  for (const node of [a, b]) {
    node.jobs.watch = () => {
      node.jobs.looks++;
      return new Promise(() => undefined);
    };
  }
  const made = await client([a, b]);
  const watch = made.admin.watchJob(1, 60_000);
  const ended = expect(watch).rejects.toMatchObject({ code: 'CANCELLED' });
  await until(() => a.jobs.looks === 1);
  await made.close();
  await ended;
  expect(b.jobs.looks).toBe(0);
  await expect(made.admin.status()).rejects.toMatchObject({ code: 'CANCELLED' });
});

it('retries a job with the same request ID when its node dies', async () => {
  const [a, b] = [await fakeNode(), await fakeNode()];
  for (const node of [a, b]) node.setTopology(twoNodes(a, b, 1));
  takeSilently(a);
  const made = await client([a]);
  const start = made.admin.startJob(SPLIT);
  await until(() => a.jobs.requests.size === 1);
  await a.door.close(0);
  expect((await start).state).toBe('done');
  expect(b.jobs.requests).toEqual(a.jobs.requests);
});

it('reports OUTCOME_UNKNOWN for a sent change and UNREACHABLE for an unsent one', async () => {
  const node = await fakeNode();
  takeSilently(node);
  const made = await client([node]);
  const unknown = { code: 'OUTCOME_UNKNOWN', kind: 'unknown' };
  await expect(made.admin.startJob(SPLIT, { timeoutMs: 1 })).rejects.toMatchObject(unknown);
  const start = expect(made.admin.startJob(SPLIT)).rejects.toMatchObject(unknown);
  await until(() => node.jobs.requests.size === 2);
  await node.door.close(0);
  await start;
  await expect(made.admin.startJob(SPLIT)).rejects.toMatchObject({ code: 'UNREACHABLE' });
});
