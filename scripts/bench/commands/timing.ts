import { once } from 'node:events';
import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { encodeCommand } from '../../../test/redis/support/encode-command.js';
import { ReplyParser } from '../../../test/redis/support/reply-parser.js';
import { type Plain, plain } from '../../../test/redis/support/resp-client.js';
import type { CommandArgs } from '../resp-client.js';

const QUIET_MS = 5;
const TIMEOUT_MS = 60_000;

/**
 * Sends a pipeline, and measures the time until the last byte of its replies. They are parsed only
 * while the socket is quiet: parsing takes longer than Redis does, and would hide the difference.
 */
export async function timePipeline(
  socket: Socket,
  commands: readonly CommandArgs[],
): Promise<{ ms: number; replies: Plain[] }> {
  const request = Buffer.concat(commands.map(encodeCommand));
  const parser = new ReplyParser();
  const chunks: Buffer[] = [];
  const replies: Plain[] = [];
  let receivedAt = 0;
  const onData = (chunk: Buffer): void => {
    receivedAt = performance.now();
    chunks.push(chunk);
  };
  socket.on('data', onData);
  const sentAt = performance.now();
  socket.write(request);
  while (replies.length < commands.length) {
    await once(socket, 'data', { signal: AbortSignal.timeout(TIMEOUT_MS) });
    while (performance.now() - receivedAt < QUIET_MS) await sleep(QUIET_MS);
    parser.push(Buffer.concat(chunks.splice(0)));
    for (let value = parser.next(); value !== undefined; value = parser.next())
      replies.push(plain(value));
  }
  socket.off('data', onData);
  return { ms: receivedAt - sentAt, replies };
}
