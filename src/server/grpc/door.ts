/**
 * The gRPC door: where our own clients come in. One Session stream per client and node, and the
 * unary Admin calls beside it.
 */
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
import { type Listener, listen as openListener, peerAddress } from '../../common/listener.js';
import { RateLimitedLog } from '../../common/logging/rate-limited-log.js';
import { KV_SESSION_PATH } from '../../rpc/codec/client/admin.js';
import { ADMIN_SERVICE, adminHandlers } from './admin-service.js';
import { SessionStream } from './session-stream.js';
import {
  DEFAULT_GRPC_LIMITS,
  type GrpcDoor,
  type GrpcDoorLimits,
  type GrpcDoorOptions,
} from './types.js';

type SessionCall = ServerDuplexStream<Buffer, Buffer>;

const asIs = (bytes: Buffer): Buffer => bytes;

/**
 * Frames stay bytes for gRPC: a frame that cannot be read must not look like a broken transport.
 */
const SESSION_METHOD: MethodDefinition<Buffer, Buffer> = {
  path: KV_SESSION_PATH,
  requestStream: true,
  responseStream: true,
  requestSerialize: asIs,
  requestDeserialize: asIs,
  responseSerialize: asIs,
  responseDeserialize: asIs,
};

/** How often a silent client is asked whether it is still there. */
const KEEPALIVE_MS = 10_000;
const STREAMS_PER_CONNECTION = 100;
const CLOSE_POLL_MS = 10;
/**
 * Then the connection is closed: what else it has sent would hold the loop from others. Streams
 * that are reset at a high rate need no limit of ours, HTTP/2 in Node.js has one.
 */
const MAX_BROKEN_FRAMES = 16;

interface Connection {
  readonly socket: Socket;
  brokenFrames: number;
}

/**
 * gRPC's own listener has no limit of connections, and its server tells of calls alone: a client
 * that asks nothing, but answers pings, would hold its descriptor unseen. So the door listens
 * itself and hands over what it takes; that is the one place of grpc-js where a connection can be
 * refused.
 */
async function listenFor(server: Server, listen: string, sessions: Sessions): Promise<Listener> {
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure());
  try {
    return await openListener(listen, (socket) => {
      if (sessions.admit(socket)) injector.injectConnection(socket);
    });
  } catch (error) {
    throw listenError(listen, 'gRPC', error);
  }
}

/** Lets what has been written leave; cuts what has not left by then. */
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

class Sessions {
  readonly #door: GrpcDoorOptions;
  readonly #limits: GrpcDoorLimits;
  /** By the other end. */
  readonly #connections = new Map<string, Connection>();
  readonly #streams = new Set<SessionStream>();
  readonly #strangers: RateLimitedLog;
  #ending = false;

  constructor(door: GrpcDoorOptions, limits: GrpcDoorLimits) {
    this.#door = door;
    this.#limits = limits;
    this.#strangers = new RateLimitedLog(door.clock, door.logger);
  }

  /** False: one too many, and closed. Clients take that for a node they cannot reach. */
  admit(socket: Socket): boolean {
    const peer = peerAddress(socket);
    if (this.#connections.size >= this.#limits.connections) {
      this.#strangers.warn(peer, { peer }, 'too many client connections');
      socket.destroy();
      return false;
    }
    const connection = { socket, brokenFrames: 0 };
    this.#connections.set(peer, connection);
    socket.on('close', () => {
      // Its port may be another's by now.
      if (this.#connections.get(peer) === connection) this.#connections.delete(peer);
    });
    return true;
  }

  accept(call: SessionCall): void {
    if (this.#ending) {
      // Before its first frame: the client takes all it has for this node to another.
      call.emit('error', { code: status.UNAVAILABLE, details: 'this node is stopping' });
      return;
    }
    if (this.#streams.size >= this.#limits.streams) {
      call.emit('error', { code: status.RESOURCE_EXHAUSTED, details: 'too many client streams' });
      return;
    }
    const stream = new SessionStream(call, this.#door, this.#limits, ({ message }) => {
      const peer = call.getPeer();
      this.#strangers.warn(peer, { peer, error: message }, 'client frame refused');
      gone();
      call.emit('error', { code: status.INVALID_ARGUMENT, details: message });
      const connection = this.#connections.get(peer);
      if (connection === undefined) return;
      connection.brokenFrames++;
      if (connection.brokenFrames >= MAX_BROKEN_FRAMES) connection.socket.destroy();
    });
    this.#streams.add(stream);
    const unwatch = this.#door.admin.watchTopology((topology) => stream.onTopology(topology));
    const gone = (): void => {
      if (!this.#streams.delete(stream)) return;
      unwatch();
      stream.onGone();
    };
    call.on('data', (frame: Buffer) => stream.onFrame(frame));
    call.on('end', () => stream.onHalfClosed());
    call.on('error', gone);
    call.on('cancelled', gone);
    call.on('close', gone);
  }

  async end(graceMs: number): Promise<void> {
    const { clock } = this.#door;
    const until = clock.monotonic() + graceMs;
    this.#ending = true;
    for (const stream of this.#streams) stream.startEnding();
    while ([...this.#streams].some((stream) => !stream.idle) && clock.monotonic() < until) {
      await new Promise<void>((resolve) => clock.after(CLOSE_POLL_MS, resolve));
    }
    for (const stream of this.#streams) stream.finish();
    this.#strangers.flush();
  }
}

export async function startGrpcDoor(options: GrpcDoorOptions): Promise<GrpcDoor> {
  const limits = { ...DEFAULT_GRPC_LIMITS, ...options.limits };
  const server = new Server({
    'grpc.max_receive_message_length': limits.messageBytes,
    'grpc.max_send_message_length': limits.replyBytes + limits.messageBytes,
    'grpc.max_concurrent_streams': STREAMS_PER_CONNECTION,
    'grpc.keepalive_time_ms': KEEPALIVE_MS,
    'grpc.keepalive_timeout_ms': KEEPALIVE_MS,
  });
  const sessions = new Sessions(options, limits);
  server.addService(
    { session: SESSION_METHOD },
    { session: (call: SessionCall) => sessions.accept(call) },
  );
  server.addService(ADMIN_SERVICE, adminHandlers(options.admin, limits));
  const listener = await listenFor(server, options.listen, sessions);
  return {
    address: withPort(options.listen, listener.port),
    async close(graceMs = 2000) {
      await sessions.end(graceMs);
      listener.close();
      await shutDown(server, options.clock, graceMs);
    },
  };
}
