/**
 * Feeds accepted sockets to a grpc-js server. Its own listener does not expose connections, and its
 * interceptors run only after it has parsed a call's metadata.
 */
import type {
  Http2Server,
  IncomingHttpHeaders,
  ServerHttp2Session,
  ServerHttp2Stream,
  Settings,
} from 'node:http2';
import type { Socket } from 'node:net';
import { type Server, ServerCredentials } from '@grpc/grpc-js';
import { assert } from '../common/assert.js';

/**
 * Other headers are dropped, because grpc-js throws and catches an error for each invalid one, and
 * allocates a buffer for each comma in a binary one. Without `grpc-encoding` it never decompresses, which it
 * would do for all received messages at once.
 */
const KEPT_HEADERS = [':path', ':authority', 'content-type', 'grpc-timeout', 'authorization'];
/** The default hard limit of gRPC's C implementation. */
const MAX_HEADER_BYTES = 16 * 1024;

/**
 * Sees each new stream first. `dispatch` hands it to grpc-js, and does nothing once it is closed.
 * It can add metadata that a client cannot forge, since only `KEPT_HEADERS` are passed on.
 */
type StreamGate = (
  stream: ServerHttp2Stream,
  headers: IncomingHttpHeaders,
  dispatch: (metadata?: IncomingHttpHeaders) => void,
) => void;

/** The listener of grpc-js, which ignores the event's other arguments. */
type StreamHandler = (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => void;

/** Returns a function that starts an HTTP/2 session with the given initial settings. */
export function createInjector(
  server: Server,
  gate: StreamGate = (_stream, _headers, dispatch) => dispatch(),
): (socket: Socket, settings?: Settings) => ServerHttp2Session {
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure());
  // The field is private, which is why package.json accepts only patch releases of grpc-js.
  const [http2] = (Reflect.get(server, 'http2Servers') as Map<Http2Server, unknown>).keys();
  const handle = http2?.listeners('stream')[0] as StreamHandler | undefined;
  assert(http2 !== undefined && handle !== undefined, 'unsupported version of grpc-js');
  http2.removeAllListeners('stream').on('stream', (stream: ServerHttp2Stream, headers) => {
    stream.on('error', () => undefined);
    const kept: IncomingHttpHeaders = {};
    for (const name of KEPT_HEADERS) {
      const value = headers[name];
      if (typeof value === 'string' && !/[^ -~]/.test(value)) kept[name] = value;
    }
    gate(stream, headers, (metadata) => {
      if (!stream.closed && !stream.destroyed) handle(stream, Object.assign(kept, metadata));
    });
  });
  let newest: ServerHttp2Session;
  http2.on('session', (session) => {
    newest = session;
  });
  return (socket, settings) => {
    http2.updateSettings({ maxHeaderListSize: MAX_HEADER_BYTES, ...settings });
    injector.injectConnection(socket);
    return newest;
  };
}
