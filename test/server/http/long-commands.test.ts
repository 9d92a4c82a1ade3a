import { Socket } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { MAX_API_REPLY_BYTES } from '../../../src/api/limits.js';
import type { RoutedResponse, Router } from '../../../src/cluster/router/types.js';
import { systemClock } from '../../../src/common/clock.js';
import { silentLogger } from '../../../src/common/logging/logger.js';
import { ApiMetrics } from '../../../src/common/metrics.js';
import { MemoryBudget } from '../../../src/memory/budget.js';
import { ClientMemory } from '../../../src/server/client-pool.js';
import { startHttpServer } from '../../../src/server/http/server.js';
import type { HttpServerOptions } from '../../../src/server/http/types.js';
import { KvService } from '../../../src/server/kv-service.js';
import { RequestScheduler } from '../../../src/server/scheduler.js';
import { manualClock } from '../../support/manual-clock.js';
import { memoryAccessControl } from '../auth/support.js';

/** Sends a request that becomes a long command, and lets a minute pass. */
async function send(method: string, query = '', body: string | null = null) {
  const clock = manualClock();
  const held: ((response: RoutedResponse) => void)[] = [];
  const metrics = new ApiMetrics();
  let timeoutMs = 0;
  const router: Router = {
    execute({ onLong, deadline }, done) {
      timeoutMs = deadline - clock.monotonic();
      onLong?.();
      held.push(done);
    },
  };
  const server = await startHttpServer({
    clock: systemClock,
    listen: '127.0.0.1:0',
    allowedHosts: [],
    clientMemory: new ClientMemory(new MemoryBudget()),
    limits: { connections: 8, receiveTimeoutMs: 60_000, bufferedBytes: 1e8, defaultTimeoutMs: 1 },
    auth: memoryAccessControl().auth,
    kv: new KvService(router, clock),
    logger: silentLogger,
    metrics,
    scheduler: new RequestScheduler(systemClock),
  } as unknown as HttpServerOptions);
  onTestFinished(() => server.close());
  const response = fetch(`http://${server.address}/v1/kv/k${query}`, { method, body });
  const respond = await vi.waitUntil(() => held[0], 20_000);
  clock.advance(60_000);
  return { response, respond, timeoutMs, metrics };
}

it('waits beyond the default and idle timeouts', async () => {
  const setTimeout = vi.spyOn(Socket.prototype, 'setTimeout');
  onTestFinished(() => setTimeout.mockRestore());
  const { response, respond } = await send('GET');
  const accepted = (setTimeout.mock.contexts as Socket[]).find(
    (socket) => 'server' in socket && socket.server,
  );
  expect(accepted?.emit('timeout')).toBe(true);
  respond([Buffer.from('v'), 1, null]);
  expect(await (await response).text()).toBe('v');
});

it.each([
  ['GET', 'TIMEOUT'],
  ['DELETE', 'OUTCOME_UNKNOWN'],
])('applies an explicit timeout to %s', async (method, code) => {
  const { response } = await send(method, '?timeout=10s');
  expect(await (await response).json()).toMatchObject({ code });
});

it.each([
  ['', 4_000],
  ['?timeout=1s', 1_000],
])('gives an upload of 1 MB with the query "%s" %i ms', async (query, expectedMs) => {
  const { response, respond, timeoutMs, metrics } = await send('PUT', query, 'v'.repeat(1e6));
  respond([1, 1, null]);
  await response;
  expect(timeoutMs).toBeCloseTo(expectedMs, -1);
  expect(metrics.connections.uploadedBytes).toBeGreaterThan(700_000);
});

it('names the limit that a reply exceeds', async () => {
  const { response, respond } = await send('GET');
  respond([Buffer.alloc(MAX_API_REPLY_BYTES), 1, null]);
  expect(await (await response).text()).toContain(`limit of ${MAX_API_REPLY_BYTES} bytes`);
});
