/**
 * Listens at host:port and hands over each connection that comes. For the doors of gRPC, whose
 * server tells nobody of its connections: who listens can count them, and close those too many.
 */
import { lookup } from 'node:dns/promises';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { splitAddress } from './address.js';

export interface Listener {
  /** The port that is really bound. */
  readonly port: number;
  /** No more connections come; those that are there stay. */
  close(): void;
}

function listenAt(host: string, port: number, onSocket: (socket: Socket) => void): Promise<Server> {
  return new Promise((resolve, reject) => {
    const server = createServer(onSocket);
    // Once it listens, an error is a connection that could not be taken: the next one may be.
    server.on('error', reject);
    server.listen({ host, port }, () => resolve(server));
  });
}

/**
 * At every address that the host's name has, as gRPC does it: `localhost` is often two. One that
 * cannot be bound does not matter beside another. Rejects with the system's error of the first.
 */
export async function listen(
  address: string,
  onSocket: (socket: Socket) => void,
): Promise<Listener> {
  const asked = splitAddress(address);
  const records = await lookup(asked.host, { all: true });
  const servers: Server[] = [];
  let { port } = asked;
  let failed: unknown = null;
  for (const { address: host } of records) {
    try {
      const server = await listenAt(host, port, onSocket);
      servers.push(server);
      port = (server.address() as AddressInfo).port;
    } catch (error) {
      failed ??= error;
    }
  }
  if (servers.length === 0) throw failed;
  return {
    port,
    close() {
      for (const server of servers) server.close();
    },
  };
}

/** The other end of a connection, in the words of gRPC's `getPeer`. */
export const farEnd = ({ remoteAddress, remotePort }: Socket): string =>
  `${remoteAddress}:${remotePort}`;
