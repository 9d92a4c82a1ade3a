/**
 * A TCP listener for the gRPC servers. grpc-js does not expose its connections, so they are
 * accepted here, where they can be counted and limited.
 */
import { lookup } from 'node:dns/promises';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { splitAddress } from './address.js';

export interface Listener {
  /** The bound port. */
  readonly port: number;
  /** Stops accepting connections. Existing ones stay open. */
  close(): void;
}

function listenAt(host: string, port: number, onSocket: (socket: Socket) => void): Promise<Server> {
  return new Promise((resolve, reject) => {
    const server = createServer(onSocket);
    // After listening starts, errors are failed accepts and are ignored (`reject` is then a no-op).
    server.on('error', reject);
    server.listen({ host, port }, () => resolve(server));
  });
}

/**
 * Listens on every address the host resolves to, as gRPC does (`localhost` often has two). Succeeds
 * if any address can be bound; otherwise rejects with the first error.
 */
export async function listen(
  address: string,
  onSocket: (socket: Socket) => void,
): Promise<Listener> {
  const requested = splitAddress(address);
  const records = await lookup(requested.host, { all: true });
  const servers: Server[] = [];
  let { port } = requested;
  let firstError: unknown = null;
  for (const { address: host } of records) {
    try {
      const server = await listenAt(host, port, onSocket);
      servers.push(server);
      port = (server.address() as AddressInfo).port;
    } catch (error) {
      firstError ??= error;
    }
  }
  if (servers.length === 0) throw firstError;
  return {
    port,
    close() {
      for (const server of servers) server.close();
    },
  };
}

/** Returns the remote address in the format of gRPC's `getPeer`. */
export const peerAddress = ({ remoteAddress, remotePort }: Socket): string =>
  `${remoteAddress}:${remotePort}`;
