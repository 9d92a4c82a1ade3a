/** The gRPC server: the Kv and Admin services, health and reflection. */

import { Server, type ServerDuplexStream, status } from '@grpc/grpc-js';
import { raceTimeout } from '../../common/abort.js';
import { withPort } from '../../common/address.js';
import { pollUntil } from '../../common/clock.js';
import { listenError } from '../../common/errors.js';
import { listenForClients, plaintext } from '../../common/listener.js';
import { KV_SESSION_PATH } from '../../rpc/codec/client/admin.js';
import { WATCH_METHOD } from '../../rpc/codec/client/watch.js';
import { passThrough } from '../../rpc/codec/wire.js';
import { createInjector } from '../../rpc/grpc-injector.js';
import { parseBasicAuth } from '../auth/access-control.js';
import { WaitApi } from '../wait-api.js';
import { addAdminMethods } from './admin-service.js';
import { CallGuard, guardOf } from './call-guard.js';
import { Connections } from './connections.js';
import { authorizeCalls, observeCalls } from './interceptors.js';
import { addKvMethods } from './kv-methods.js';
import { MethodRegistry } from './methods.js';
import { SessionStream } from './session-stream.js';
import { addHealthService, addReflectionService } from './standard-services.js';
import type { GrpcServer, GrpcServerOptions } from './types.js';

type SessionCall = ServerDuplexStream<Buffer, Buffer>;

/** Interval between keepalive pings to an idle client. */
const KEEPALIVE_MS = 10_000;
const CLOSE_POLL_MS = 10;

class SessionManager {
  readonly #options: GrpcServerOptions;
  readonly #streams = new Set<SessionStream>();
  #draining = false;

  constructor(options: GrpcServerOptions) {
    this.#options = options;
  }

  accept(call: SessionCall): void {
    if (this.#draining) {
      // Failing before the first frame lets the client retry all its requests on another node.
      call.emit('error', { code: status.UNAVAILABLE, details: 'this node is stopping' });
      return;
    }
    if (this.#streams.size >= this.#options.limits.streams) {
      call.emit('error', { code: status.RESOURCE_EXHAUSTED, details: 'too many client streams' });
      return;
    }
    const guard = guardOf(call);
    const { caller, connection } = guard;
    const onMalformed = (error: Error): void => {
      cleanup();
      call.emit('error', { code: status.INVALID_ARGUMENT, details: error.message });
      connection.rejectMessage(error);
    };
    const sessionOwner = parseBasicAuth(call.metadata.get('authorization')[0])?.user ?? caller.user;
    const client = { caller, sessionOwner, address: connection.peer, memory: connection };
    const stream = new SessionStream(call, client, this.#options, onMalformed);
    this.#streams.add(stream);
    const unwatch = this.#options.admin.watchTopology((topology) => stream.onTopology(topology));
    const cleanup = (): void => {
      if (!this.#streams.delete(stream)) return;
      unwatch();
      stream.onClose();
    };
    call.on('data', (frame: Buffer) => stream.onFrame(frame, guard.takeMessage()));
    call.on('end', () => stream.onHalfClosed());
    call.on('error', cleanup);
    call.on('cancelled', cleanup);
    call.on('close', cleanup);
  }

  async drain(graceMs: number): Promise<void> {
    this.#draining = true;
    for (const stream of this.#streams) stream.startDraining();
    const isIdle = () => [...this.#streams].every((stream) => stream.idle);
    await pollUntil(this.#options.clock, isIdle, graceMs, CLOSE_POLL_MS);
    for (const stream of this.#streams) stream.finish();
  }
}

export async function startGrpcServer(options: GrpcServerOptions): Promise<GrpcServer> {
  const { limits } = options;
  const sessions = new SessionManager(options);
  const connections = new Connections(options);
  /** The guard of the stream that grpc-js is turning into a call, which it does synchronously. */
  let dispatched: CallGuard;
  const server = new Server({
    interceptors: [
      (method, call) => dispatched.intercept(method, call),
      observeCalls(options),
      authorizeCalls(options.auth),
    ],
    'grpc.enable_channelz': 0,
    'grpc.max_send_message_length': limits.replyBytes + limits.messageBytes,
    'grpc.keepalive_time_ms': KEEPALIVE_MS,
    'grpc.keepalive_timeout_ms': KEEPALIVE_MS,
  });
  // Frames are decoded by `SessionStream`, so a malformed one is not mistaken for a transport error.
  const accept = (call: SessionCall) => sessions.accept(call);
  server.register(KV_SESSION_PATH, accept, passThrough, passThrough, 'bidi');
  const methods = new MethodRegistry(server, options);
  const waits = new WaitApi(options);
  addKvMethods(methods, options.kv, waits);
  methods.serverStream(WATCH_METHOD, (request, _timeout, ended, caller) =>
    options.watches.open(caller, request, ended),
  );
  addAdminMethods(methods, options.admin, options.auth.users);
  const stopHealth = addHealthService(server, options.clock, options.isReady);
  if (options.reflection) addReflectionService(server);
  const inject = createInjector(server, (stream, headers, dispatch) => {
    const connection = stream.session && connections.open.get(stream.session);
    if (connection === undefined) return void stream.destroy();
    const guard = new CallGuard(stream, headers, connection, options);
    options.scheduler
      .runTimed(() => {
        dispatched = guard;
        dispatch();
      })
      .catch(() => connection.close('invalid call'));
  });
  const { listen, terminateTls = plaintext } = options;
  const onSocket = terminateTls((socket) => connections.accept(socket, inject));
  const listener = await listenForClients(listen, onSocket).catch((error) => {
    throw listenError(listen, 'gRPC', error);
  });
  return {
    address: withPort(options.listen, listener.port),
    async close(graceMs = 2000) {
      stopHealth();
      waits.close();
      await sessions.drain(graceMs);
      listener.close();
      // Gives buffered output time to be sent.
      const flushed = new Promise((resolve) => server.tryShutdown(resolve));
      await raceTimeout(flushed, graceMs, () => undefined);
      server.forceShutdown();
      connections.close();
    },
  };
}
