import { expect, it, onTestFinished, vi } from 'vitest';
import { ALL_GRANTS } from '../../../src/api/users.js';
import { systemClock } from '../../../src/common/clock.js';
import { ApiMetrics } from '../../../src/common/metrics.js';
import { MemoryBudget } from '../../../src/memory/budget.js';
import { Caller } from '../../../src/server/auth/caller.js';
import { ClientMemory } from '../../../src/server/client-pool.js';
import { startHttpServer } from '../../../src/server/http/server.js';
import type { HttpServerOptions } from '../../../src/server/http/types.js';
import { RequestScheduler } from '../../../src/server/scheduler.js';

it('shares one timeout among the steps of a resize', async () => {
  let now = 0;
  const steps: string[] = [];
  const step =
    (name: string) =>
    async (...args: unknown[]) => {
      steps.push(`${name} ${args.at(-1)}`);
      now += 1000;
      return { state: 'done' };
    };
  const group = { leader: 1, members: [{ node: 1, role: 'voter' }] };
  const nodes = [1, 2, 3].map((id) => ({
    id,
    state: id === 1 ? 'up' : 'down',
    labels: { ordinal: `${id}` },
  }));
  const status = vi.fn(async () => ({
    cluster: { version: 10 },
    meta: group,
    shards: [group],
    nodes,
  }));
  const caller = new Caller('default', ALL_GRANTS);
  const server = await startHttpServer({
    metrics: new ApiMetrics(),
    clock: { ...systemClock, monotonic: () => now },
    listen: '127.0.0.1:0',
    allowedHosts: [],
    clientMemory: new ClientMemory(new MemoryBudget()),
    limits: {
      connections: 8,
      receiveTimeoutMs: 60_000,
      bufferedBytes: 1e8,
      defaultTimeoutMs: 5000,
    },
    auth: {
      authenticate: (...args: unknown[]) => (args[4] as (caller: Caller) => void)(caller),
      audit: vi.fn(),
    },
    admin: {
      status,
      jobs: { list: async () => [], start: step('start'), watch: step('watch') },
      removeNode: step('remove'),
    },
    kv: { abandon: vi.fn() },
    logger: { error: vi.fn(), warn: vi.fn(), debug: vi.fn() },
    scheduler: new RequestScheduler(systemClock),
  } as unknown as HttpServerOptions);
  onTestFinished(() => server.close());

  const response = await fetch(`http://${server.address}/v1/nodes/resize`, {
    method: 'POST',
    body: '{"count":1}',
  });
  expect([response.status, await response.json()]).toMatchObject([503, { code: 'NOT_READY' }]);
  expect(steps).toEqual(['start 5000', 'start 4000', 'watch 3000', 'watch 3000', 'remove 1000']);
  expect(status.mock.calls).toEqual([[5000], [5000]]);
});
