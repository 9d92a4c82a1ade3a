import { once } from 'node:events';
import { connect } from 'node:net';
import { Readable } from 'node:stream';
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

it('logs no error when a client leaves before the first byte of a streamed response', async () => {
  const logger = { error: vi.fn(), warn: vi.fn(), debug: vi.fn() };
  const scheduler = new RequestScheduler(systemClock);
  const pipe = vi.spyOn(Readable.prototype, 'pipe');
  onTestFinished(() => pipe.mockRestore());
  // The response waits for a time slice, as it does on a busy node.
  vi.spyOn(scheduler, 'runTimed').mockImplementation(async (work) =>
    pipe.mock.calls.length === 0 ? work() : new Promise(() => undefined),
  );
  const caller = new Caller('default', ALL_GRANTS);
  const stored = { value: Buffer.alloc(1 << 20), revision: 1, expiresAt: null };
  const server = await startHttpServer({
    metrics: new ApiMetrics(),
    clock: systemClock,
    listen: '127.0.0.1:0',
    allowedHosts: [],
    clientMemory: new ClientMemory(new MemoryBudget()),
    limits: { connections: 8, receiveTimeoutMs: 60_000, bufferedBytes: 1e8, defaultTimeoutMs: 1 },
    auth: {
      authenticate: (...args: unknown[]) => (args[4] as (caller: Caller) => void)(caller),
    },
    kv: { batchGet: async () => [stored], abandon: () => undefined },
    logger,
    scheduler,
  } as unknown as HttpServerOptions);
  onTestFinished(() => server.close());

  const socket = connect(Number(server.address.split(':')[1]), '127.0.0.1');
  const body = '{"keys":["k"]}';
  socket.write(
    `POST /v1/batch/get HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
  );
  await expect.poll(() => pipe.mock.calls).toHaveLength(1);
  socket.resetAndDestroy();
  await once(pipe.mock.contexts[0] as Readable, 'close');
  await new Promise(setImmediate);

  expect(logger.error).not.toHaveBeenCalled();
});
