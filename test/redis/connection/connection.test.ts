/** Back-pressure on clients that send a whole pipeline before they read. */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { MonoMs } from '../../../src/common/time.js';
import { startRespServer } from '../../../src/redis/server.js';
import type { RespLimits } from '../../../src/redis/types.js';
import { encodeCommand } from '../support/encode-command.js';
import { FakeRouter, serverOptions } from '../support/fake-server.js';
import { plain, RespClient } from '../support/resp-client.js';

const MIB = 1024 * 1024;
const VALUE = 'v'.repeat(MIB / 16);
/** 48 MiB in each direction, which is more than the kernel buffers. */
const COMMANDS = 768;
const PIPELINE = Buffer.concat(new Array(COMMANDS).fill(encodeCommand(['ECHO', VALUE])));

async function open(limits: Partial<RespLimits>) {
  const options = serverOptions(new FakeRouter('manual'));
  const warn = vi.fn();
  // With time stopped, local commands never wait for the next time slice.
  const clock = { ...options.clock, monotonic: () => 0 as MonoMs };
  const server = await startRespServer({
    ...options,
    clock,
    logger: { ...options.logger, warn },
    limits,
  });
  onTestFinished(() => server.close(0));
  const client = await RespClient.connect(server.address as string);
  onTestFinished(() => client.close());
  return { client, warn };
}

function sendWithoutReading({ socket }: RespClient): Promise<unknown> {
  socket.pause();
  return new Promise((resolve) => socket.write(PIPELINE, resolve));
}

async function expectAllReplies(client: RespClient): Promise<void> {
  for (let i = 0; i < COMMANDS; i++) expect(plain(await client.next()) === VALUE).toBe(true);
}

describe('a large pipeline', () => {
  it('completes within the output limit if the client reads only after sending', async () => {
    const { client } = await open({ unsentBytes: MIB, outputBytes: 2 * MIB });
    await sendWithoutReading(client);
    client.socket.resume();
    await expectAllReplies(client);
  });

  it('is disconnected with a log line beyond the input limit', async () => {
    const { client, warn } = await open({ unsentBytes: MIB, inputBytes: MIB, stallTimeoutMs: 50 });
    await sendWithoutReading(client);
    await expect.poll(() => client.closed).toBe(true);
    expect(warn).toHaveBeenCalledWith(
      expect.anything(),
      expect.stringMatching(/exceeds the input buffer/),
    );
  });

  it('may exceed the input limit if the client reads', async () => {
    const { client } = await open({ unsentBytes: MIB, inputBytes: MIB });
    client.send(PIPELINE);
    await expectAllReplies(client);
  });
});

describe('replies queued behind a slow command', () => {
  it.each(['ECHO', 'NOSUCH'])('count toward the output limit: %s', async (name) => {
    const { client, warn } = await open({ outputBytes: 500 });
    client.send(`GET slow\r\n${`${name} ${'x'.repeat(100)}\r\n`.repeat(10)}`);
    await client.whenClosed();
    expect(warn).toHaveBeenCalledWith(expect.anything(), expect.stringMatching(/output buffer/));
  });
});
