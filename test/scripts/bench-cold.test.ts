import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { runStreams } from '../../scripts/bench/cold/clients.js';
import { loadOrder } from '../../scripts/bench/cold/datasets.js';
import { Scope } from '../../scripts/lib/scope.js';

describe('runStreams', () => {
  it.each<[string, (socket: Socket) => unknown]>([
    ['never replies', () => undefined],
    ['hangs up', (socket) => socket.destroy()],
    ['has lost the key', (socket) => socket.write('$-1\r\n')],
  ])('ends with errors and no latency if the server %s', async (_, respond) => {
    const server = createServer((socket) =>
      socket.on('data', () => respond(socket)).on('error', () => undefined),
    );
    onTestFinished(() => void server.close());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    const [metrics] = await runStreams(
      { scope: new Scope(), address, durationMs: 50, graceMs: 10 },
      { connections: 2, callers: 2 },
      [{ nextCommand: () => ['GET', 'key'] }],
    );
    expect(metrics).toMatchObject({ 'ops/s': 0, 'p99 ms': Number.NaN });
    expect(metrics!.errors).toBeGreaterThanOrEqual(2);
  });
});

describe('loadOrder', () => {
  it('has every key once, also if some partitions are empty', () => {
    const ids = loadOrder(1000, (key) => 2 * Number(key.at(-1)));
    expect(ids.toSorted((a, b) => a - b)).toEqual(Array.from({ length: 1000 }, (_, i) => i));
  });
});
