/** A blocked log pipe and request overload. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, constants, openSync, writeSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import type { Client } from '../../src/client/client.js';
import { connect } from '../../src/client/connect.js';
import { GRPC_ONLY, useSandbox, waitFor } from '../integration/support.js';
import { findLostWrites, startWriters } from '../integration/writers.js';

const sandbox = useSandbox('all');

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

describe('a blocked log pipe', () => {
  /** Creates a full FIFO, held open at both ends so that writes block instead of failing. */
  function fullPipe(path: string): number {
    execFileSync('mkfifo', [path]);
    const pipe = openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
    const page = Buffer.alloc(4096);
    expect(() => {
      while (writeSync(pipe, page) > 0);
    }).toThrow('EAGAIN');
    return pipe;
  }

  it('does not stop a node from starting, serving or shutting down', async () => {
    const ports = ['--listen-grpc', '127.0.0.1:0', '--listen-peer', '127.0.0.1:0', ...GRPC_ONLY];
    const stderr = sandbox.path('stderr');
    const pipe = fullPipe(stderr);
    const wrapper = ['sh', '-c', 'exec "$@" 2<>"$0"', stderr];
    const child = sandbox.start(['serve', '--data-dir', sandbox.path('data'), ...ports], {
      wrapper,
    });
    child.stdout?.resume();
    const [message] = (await once(child, 'message')) as [{ addresses: { grpc: string } }];
    const client = await connect({ endpoints: [message.addresses.grpc] });
    try {
      for (let i = 0; i < 100; i++) await client.set('k', `${i}`);
    } finally {
      await client.close();
    }
    const ended = once(child, 'exit');
    child.kill('SIGTERM');
    expect(await ended).toEqual([0, null]);
    closeSync(pipe);
  });
});

describe('overload', () => {
  async function serve() {
    const ports = ['--listen-grpc', '127.0.0.1:0', '--listen-peer', '127.0.0.1:0', ...GRPC_ONLY];
    const child = sandbox.start(['serve', '--data-dir', sandbox.path('crowded'), ...ports]);
    for (const stream of [child.stdout, child.stderr]) stream?.resume();
    const [message] = (await once(child, 'message')) as [{ addresses: { grpc: string } }];
    return message.addresses.grpc;
  }

  async function writesPerSecond(client: Client, callers: number, ms: number): Promise<number> {
    const writers = startWriters(client, callers, { pauseMs: 0 });
    await sleep(ms);
    await writers.stop();
    return (writers.acknowledged.size * 1_000) / ms;
  }

  it('is shed, and throughput recovers', async () => {
    const grpc = await serve();
    const steadyClient = await connect({ endpoints: [grpc], timeoutMs: 10_000 });
    const floodClient = await connect({
      endpoints: [grpc],
      timeoutMs: 10_000,
      maxPending: 100_000,
    });
    try {
      const before = await writesPerSecond(steadyClient, 32, 1_500);
      const flood = startWriters(floodClient, 20_000, { pauseMs: 0 });
      await sleep(3_000);
      await flood.stop();
      await waitFor(
        'the usual throughput',
        async () => (await writesPerSecond(steadyClient, 32, 1_000)) > before / 2,
      );
      expect(await findLostWrites(steadyClient, flood.acknowledged)).toEqual([]);
    } finally {
      await floodClient.close();
      await steadyClient.close();
    }
  });
});
