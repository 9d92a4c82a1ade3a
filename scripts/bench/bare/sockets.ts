import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';

/** Listens on a free loopback port and returns it. */
export async function listen(onConnection: (socket: Socket) => void): Promise<number> {
  const server = createServer(onConnection).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

/**
 * Splits a socket's input into messages.
 *
 * @param consume - Handles the message at `offset`. Returns its length, or 0 if it is incomplete.
 */
export function readMessages(
  socket: Socket,
  consume: (bytes: Buffer, offset: number) => number,
): void {
  let partial: Buffer | null = null;
  socket.setNoDelay(true);
  socket.on('error', () => socket.destroy());
  socket.on('data', (chunk: Buffer) => {
    const bytes = partial === null ? chunk : Buffer.concat([partial, chunk]);
    let offset = 0;
    while (offset < bytes.length) {
      const length = consume(bytes, offset);
      if (length === 0) break;
      offset += length;
    }
    partial = offset < bytes.length ? bytes.subarray(offset) : null;
  });
}
