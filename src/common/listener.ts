/**
 * TCP listeners. grpc-js does not expose its connections, so they are
 * accepted here, where they can be counted and limited.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { lookup } from 'node:dns/promises';
import {
  type AddressInfo,
  createServer,
  type Server,
  type ServerOpts,
  type Socket,
} from 'node:net';
import { socketAddress, splitAddress } from './address.js';
import { ACCEPTS_ONE_AT_A_TIME } from './platform.js';

export interface Listener {
  /** The bound port. */
  readonly port: number;
  /** Stops accepting connections. Existing ones stay open. */
  close(): void;
}

export interface ListenOptions extends ServerOpts {
  /** Enables `acceptInBatches`. Only for servers that can refuse a request cheaply, so without TLS. */
  readonly acceptsInBatches?: boolean;
}

type SocketHandler = (socket: Socket) => void;

/** Wraps a connection handler, so that it receives sockets only after a verified TLS handshake. */
export type TlsTerminator = (onVerified: SocketHandler) => SocketHandler;

/** The terminator of a port without TLS. */
export const plaintext: TlsTerminator = (onSocket) => onSocket;

/** The file descriptors of one listening socket. Each accepts one connection per event-loop iteration. */
export const DESCRIPTORS_PER_PORT = 16;
/** The listening descriptor is duplicated once the server has accepted this many connections. */
const DUPLICATE_AFTER_CONNECTIONS = 32;
/** Sends a handle back several times, and exits. Each arrives as a new file descriptor. */
const ECHO_HANDLE = `process.on('message', (count, handle) => {
  const send = () => count-- > 0 ? process.send(0, handle, send) : process.disconnect();
  send();
})`;

/**
 * Lets a listening server accept several connections per event-loop iteration.
 *
 * libuv accepts one per iteration and file descriptor, so a busy node would accept about a hundred
 * per second. The others would time out in the kernel's backlog, where they cannot be refused. Node.js
 * has no `dup`, so a short-lived child process duplicates the descriptor, once the server has had
 * enough clients for that to matter. If the child fails, the server keeps working as before.
 *
 * @param options - The socket options of `server`.
 * @see https://github.com/libuv/libuv/pull/3696
 */
function acceptInBatches(server: Server, options: ServerOpts): void {
  const duplicates: Server[] = [];
  let child: ChildProcess | null = null;
  let connections = 0;
  server.on('connection', () => {
    if (++connections !== DUPLICATE_AFTER_CONNECTIONS || !server.listening) return;
    child = duplicateHandle(server, (handle) => {
      if (!server.listening) return void handle.close();
      const duplicate = createServer(options, (socket) => server.emit('connection', socket));
      duplicates.push(duplicate.on('error', () => undefined).listen(handle));
    });
  });
  const close = server.close.bind(server);
  server.close = (callback) => {
    child?.kill('SIGKILL');
    for (const duplicate of duplicates.splice(0)) duplicate.close();
    return close(callback);
  };
}

/** Returns the child process, or null if it cannot be started. */
function duplicateHandle(
  server: Server,
  onHandle: (handle: { close(): void }) => void,
): ChildProcess | null {
  try {
    const child = spawn(process.execPath, ['-e', ECHO_HANDLE], {
      env: { ...process.env, NODE_OPTIONS: '' },
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    });
    child.on('error', () => undefined);
    child.on('message', (_, handle) => handle && onHandle(handle as Server));
    // Given the server instead of its handle, the child would accept connections too.
    child.send(DESCRIPTORS_PER_PORT - 1, (server as Server & { _handle: Server })._handle);
    return child;
  } catch {
    return null;
  }
}

function listenAt(
  host: string,
  port: number,
  onSocket: (socket: Socket) => void,
  options: ListenOptions,
): Promise<Server> {
  return new Promise((resolve, reject) => {
    const server = createServer(options, onSocket);
    // After listening starts, errors are failed accepts and are ignored (`reject` is then a no-op).
    server.on('error', reject);
    if (options.acceptsInBatches && ACCEPTS_ONE_AT_A_TIME) acceptInBatches(server, options);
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
  options: ListenOptions = {},
): Promise<Listener> {
  const requested = splitAddress(address);
  const records = await lookup(requested.host, { all: true });
  const servers: Server[] = [];
  let { port } = requested;
  let firstError: unknown = null;
  for (const { address: host } of records) {
    try {
      const server = await listenAt(host, port, onSocket, options);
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

/** Hosts that accept connections to 127.0.0.1. */
const IPV4_LOOPBACK_HOSTS = ['127.0.0.1', 'localhost', '0.0.0.0'];

/**
 * Opens the `::1` counterpart of an IPv4 listener, because `localhost` may resolve to either.
 *
 * @param address - The configured address of the IPv4 listener.
 * @param port - The port that it is bound to.
 * @returns Null if `address` does not cover 127.0.0.1 or IPv6 is unavailable.
 * @throws `EADDRINUSE` if another process has the configured port and would get our clients.
 */
export async function listenOnIpv6Loopback(
  address: string,
  port: number,
  onSocket: (socket: Socket) => void,
  options: ListenOptions,
): Promise<Server | null> {
  const requested = splitAddress(address);
  if (!IPV4_LOOPBACK_HOSTS.includes(requested.host)) return null;
  try {
    return await listenAt('::1', port, onSocket, options);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE' && requested.port !== 0) throw error;
    return null;
  }
}

/** Like {@link listen}, but a port on the IPv4 loopback address is opened on `::1` too. */
export async function listenForClients(
  address: string,
  onSocket: (socket: Socket) => void,
  options: ListenOptions = {},
): Promise<Listener> {
  const primary = await listen(address.replace(/^localhost:/, '127.0.0.1:'), onSocket, options);
  try {
    const ipv6 = await listenOnIpv6Loopback(address, primary.port, onSocket, options);
    return {
      port: primary.port,
      close() {
        primary.close();
        ipv6?.close();
      },
    };
  } catch (error) {
    primary.close();
    throw error;
  }
}

/** Returns the remote address as `host:port`. */
export const peerAddress = ({ remoteAddress, remotePort }: Socket): string =>
  socketAddress(remoteAddress, remotePort);
