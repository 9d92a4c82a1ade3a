/** The gRPC server: the Kv and Admin services, health and reflection. */
import type { Socket } from 'node:net';
import {
  type MethodDefinition,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  status,
} from '@grpc/grpc-js';
import { withPort } from '../../common/address.js';
import type { Clock } from '../../common/clock.js';
import { listenError } from '../../common/errors.js';
import { STREAMS_PER_CONNECTION } from '../../common/limits.js';
import { type Listener, listenForClients, peerAddress, plaintext } from '../../common/listener.js';
import { RateLimitedLog } from '../../common/logging/rate-limited-log.js';
import { KV_SESSION_PATH } from '../../rpc/codec/client/admin.js';
import { WATCH_METHOD } from '../../rpc/codec/client/watch.js';
import { parseBasicAuth } from '../auth/credentials.js';
import { addAdminMethods } from './admin-service.js';
import { authorizeCalls } from './authorize.js';
import { addBackupMethods } from './backup-methods.js';
import { enforceDeadlines, observeCalls } from './interceptors.js';
import { addKvMethods } from './kv-methods.js';
import { callerOf, MethodRegistry } from './methods.js';
import { SessionStream } from './session-stream.js';
import { addHealthService, addReflectionService } from './standard-services.js';
import {
  DEFAULT_GRPC_LIMITS,
  type GrpcServer,
  type GrpcServerLimits,
  type GrpcServerOptions,
} from './types.js';
import { addUserMethods } from './user-methods.js';

type SessionCall = ServerDuplexStream<Buffer, Buffer>;

const identity = (bytes: Buffer): Buffer => bytes;

/**
 * Frames are decoded by `SessionStream`, so a malformed one is not mistaken for a transport error.
 */
const SESSION_METHOD: MethodDefinition<Buffer, Buffer> = {
  path: KV_SESSION_PATH,
  requestStream: true,
  responseStream: true,
  requestSerialize: identity,
  requestDeserialize: identity,
  responseSerialize: identity,
  responseDeserialize: identity,
};

/** Interval between keepalive pings to an idle client. */
const KEEPALIVE_MS = 10_000;
const CLOSE_POLL_MS = 10;
/**
 * A connection is closed after this many, so that it cannot monopolize the event loop. Node.js's
 * HTTP/2 implementation already rate-limits stream resets.
 */
const MAX_MALFORMED_FRAMES = 16;

interface Connection {
  readonly socket: Socket;
  malformedFrames: number;
}

/**
 * Accepts sockets and injects them into grpc-js, which is the only way to limit connections. With
 * its built-in listener, an idle client that acknowledges pings would hold a file descriptor
 * unnoticed.
 */
async function startListener(
  server: Server,
  { listen, terminateTls = plaintext }: GrpcServerOptions,
  sessions: SessionManager,
): Promise<Listener> {
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure());
  try {
    return await listenForClients(
      listen,
      terminateTls((socket) => {
        if (sessions.admit(socket)) injector.injectConnection(socket);
      }),
    );
  } catch (error) {
    throw listenError(listen, 'gRPC', error);
  }
}

/** Waits up to `graceMs` for buffered output to be sent, then closes all connections. */
async function shutDown(server: Server, clock: Clock, graceMs: number): Promise<void> {
  await new Promise<void>((resolve) => {
    const timer = clock.after(graceMs, resolve);
    server.tryShutdown(() => {
      timer.cancel();
      resolve();
    });
  });
  server.forceShutdown();
}

class SessionManager {
  readonly #options: GrpcServerOptions;
  readonly #limits: GrpcServerLimits;
  /** Keyed by remote address. */
  readonly #connections = new Map<string, Connection>();
  readonly #streams = new Set<SessionStream>();
  readonly #clientLog: RateLimitedLog;
  #draining = false;

  constructor(options: GrpcServerOptions, limits: GrpcServerLimits) {
    this.#options = options;
    this.#limits = limits;
    this.#clientLog = new RateLimitedLog(options.clock, options.logger);
  }

  /**
   * Closes the socket and returns false at the connection limit. Clients see an unreachable node.
   */
  admit(socket: Socket): boolean {
    const peer = peerAddress(socket);
    if (this.#connections.size >= this.#limits.connections) {
      this.#clientLog.warn(peer, { peer }, 'too many client connections');
      socket.destroy();
      return false;
    }
    const connection = { socket, malformedFrames: 0 };
    this.#connections.set(peer, connection);
    socket.on('close', () => {
      // A new connection may have reused the remote port.
      if (this.#connections.get(peer) === connection) this.#connections.delete(peer);
    });
    return true;
  }

  /** A status would be queued behind the unread replies and never arrive. */
  disconnectStalled(peer: string): void {
    this.#clientLog.warn(
      peer,
      { peer },
      'closed gRPC connection: the client is not reading replies',
    );
    this.#connections.get(peer)?.socket.destroy();
  }

  accept(call: SessionCall): void {
    if (this.#draining) {
      // Failing before the first frame lets the client retry all its requests on another node.
      call.emit('error', { code: status.UNAVAILABLE, details: 'this node is stopping' });
      return;
    }
    if (this.#streams.size >= this.#limits.streams) {
      call.emit('error', { code: status.RESOURCE_EXHAUSTED, details: 'too many client streams' });
      return;
    }
    const onMalformed = ({ message }: Error): void => {
      const peer = call.getPeer();
      this.#clientLog.warn(peer, { peer, error: message }, 'rejected malformed client frame');
      cleanup();
      call.emit('error', { code: status.INVALID_ARGUMENT, details: message });
      const connection = this.#connections.get(peer);
      if (connection === undefined) return;
      connection.malformedFrames++;
      if (connection.malformedFrames >= MAX_MALFORMED_FRAMES) connection.socket.destroy();
    };
    const onStalled = (): void => {
      cleanup();
      this.disconnectStalled(call.getPeer());
    };
    const caller = callerOf(call);
    const sessionOwner = parseBasicAuth(call.metadata.get('authorization')[0])?.user ?? caller.user;
    const client = { caller, sessionOwner, address: call.getPeer() };
    const stream = new SessionStream(
      call,
      client,
      this.#options,
      this.#limits,
      onMalformed,
      onStalled,
    );
    this.#streams.add(stream);
    const unwatch = this.#options.admin.watchTopology((topology) => stream.onTopology(topology));
    const cleanup = (): void => {
      if (!this.#streams.delete(stream)) return;
      unwatch();
      stream.onClose();
    };
    call.on('data', (frame: Buffer) => stream.onFrame(frame));
    call.on('end', () => stream.onHalfClosed());
    call.on('error', cleanup);
    call.on('cancelled', cleanup);
    call.on('close', cleanup);
  }

  async drain(graceMs: number): Promise<void> {
    const { clock } = this.#options;
    const deadline = clock.monotonic() + graceMs;
    this.#draining = true;
    for (const stream of this.#streams) stream.startDraining();
    while ([...this.#streams].some((stream) => !stream.idle) && clock.monotonic() < deadline) {
      await new Promise<void>((resolve) => clock.after(CLOSE_POLL_MS, resolve));
    }
    for (const stream of this.#streams) stream.finish();
    this.#clientLog.flush();
  }
}

export async function startGrpcServer(options: GrpcServerOptions): Promise<GrpcServer> {
  const limits = { ...DEFAULT_GRPC_LIMITS, ...options.limits };
  const sessions = new SessionManager(options, limits);
  const server = new Server({
    interceptors: [
      observeCalls(options),
      enforceDeadlines(options.clock, limits, (peer) => sessions.disconnectStalled(peer)),
      authorizeCalls(options.auth),
    ],
    'grpc.max_receive_message_length': limits.messageBytes,
    'grpc.max_send_message_length': limits.replyBytes + limits.messageBytes,
    'grpc.max_concurrent_streams': STREAMS_PER_CONNECTION,
    'grpc.keepalive_time_ms': KEEPALIVE_MS,
    'grpc.keepalive_timeout_ms': KEEPALIVE_MS,
  });
  server.addService(
    { session: SESSION_METHOD },
    { session: (call: SessionCall) => sessions.accept(call) },
  );
  const methods = new MethodRegistry(server, limits);
  addKvMethods(methods, options.kv);
  methods.serverStream(WATCH_METHOD, (request, _timeout, ended, caller) =>
    options.watches.open(caller, request, ended),
  );
  addAdminMethods(methods, options.admin);
  addBackupMethods(methods, options.admin, options.auth.users);
  addUserMethods(methods, options.auth.users);
  const stopHealth = addHealthService(server, options.clock, options.isReady);
  if (options.reflection) addReflectionService(server);
  const listener = await startListener(server, options, sessions);
  return {
    address: withPort(options.listen, listener.port),
    async close(graceMs = 2000) {
      stopHealth();
      await sessions.drain(graceMs);
      listener.close();
      await shutDown(server, options.clock, graceMs);
    },
  };
}
