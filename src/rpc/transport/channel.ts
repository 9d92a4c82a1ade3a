/**
 * gRPC service definition and channel options for peer connections. Messages pass through gRPC as
 * raw bytes, so that decoding failures are logged by rkv rather than surfacing as internal gRPC
 * errors.
 */
import type { Socket } from 'node:net';
import {
  type ChannelOptions,
  Client,
  type handleBidiStreamingCall,
  type handleServerStreamingCall,
  type handleUnaryCall,
  type Metadata,
  Server,
  type ServiceDefinition,
  status,
} from '@grpc/grpc-js';
import { listenError } from '../../common/errors.js';
import { type Listener, listen, plaintext } from '../../common/listener.js';
import { joinCodec } from '../codec/peer-codec.js';
import { passThrough } from '../codec/wire.js';
import { createInjector } from '../grpc-injector.js';
import { DIRECT_CONNECTION, grpcTarget } from '../grpc-target.js';
import { channelCredentials, type DialSecurity } from '../tls-credentials.js';
import type { GrpcTransportOptions, TransportLimits } from './options.js';
import { destroyOnStall, progressIntervalMs } from './stall-detector.js';

/** The long-lived streams between two nodes. Snapshots use separate connections. */
export type StreamName = 'control' | 'append' | 'call';
export const STREAM_NAMES: readonly StreamName[] = ['control', 'append', 'call'];

const PATHS = {
  control: '/rkv.peer.Peer/Control',
  append: '/rkv.peer.Peer/Append',
  call: '/rkv.peer.Peer/Call',
  snapshot: '/rkv.peer.Peer/Snapshot',
} as const;

/** The pre-join RPC, which needs no handshake (see pre-join.ts). */
export const JOIN_PATH = '/rkv.peer.Peer/Join';

/** Marks the calls of TLS connections. A peer port completes that handshake only with a node certificate or the secret. */
const AUTHENTICATED = 'rkv-authenticated';

/** The dialing side sends only small messages, and may not be authenticated yet. */
const MAX_CLIENT_MESSAGE_BYTES = 64 * 1024;
/** Per connection. Up to three are in use; the rest is headroom for streams that are closing. */
const MAX_STREAMS = 16;
/**
 * For a ping that may wait behind a full flow-control window, which takes 67 s at 1 Mbit/s. The dialer
 * detects a dead connection much sooner, so this only frees the server's socket.
 */
const QUEUED_PING_TIMEOUT_MS = 120_000;

const commonOptions = (limits: TransportLimits): ChannelOptions => ({
  'grpc.keepalive_time_ms': limits.keepaliveMs,
  'grpc.keepalive_timeout_ms': Math.max(limits.keepaliveTimeoutMs, QUEUED_PING_TIMEOUT_MS),
  'grpc.enable_channelz': 0,
});

export function createPeerServer(limits: TransportLimits): Server {
  return new Server({
    ...commonOptions(limits),
    'grpc.max_send_message_length': limits.maxEnvelopeBytes,
    'grpc.max_receive_message_length': MAX_CLIENT_MESSAGE_BYTES,
    'grpc.max_concurrent_streams': MAX_STREAMS,
  });
}

/**
 * Listens on `address` and passes each socket to `onSocket`, then to `server`. gRPC's own listener
 * would not expose connections that never make a call.
 *
 * @throws {RkvError} `PORT_TAKEN`, or `USAGE` if the address is invalid.
 */
export async function bindPeerServer(
  server: Server,
  address: string,
  onSocket: (socket: Socket) => void = () => undefined,
  terminateTls = plaintext,
): Promise<Listener> {
  const inject = createInjector(server, (stream, _headers, dispatch) =>
    dispatch(stream.session?.encrypted ? { [AUTHENTICATED]: 'true' } : {}),
  );
  try {
    return await listen(
      address,
      terminateTls((socket) => {
        onSocket(socket);
        inject(socket);
      }),
    );
  } catch (error) {
    throw listenError(address, 'peers', error);
  }
}

const clientOptions = (limits: TransportLimits): ChannelOptions => ({
  ...commonOptions(limits),
  'grpc.max_send_message_length': MAX_CLIENT_MESSAGE_BYTES,
  'grpc.max_receive_message_length': limits.maxEnvelopeBytes,
  'grpc-node.flow_control_window': limits.flowWindowBytes,
  'grpc.keepalive_permit_without_calls': 1,
  ...DIRECT_CONNECTION,
});

/** Opens a connection for small messages. It fails when the reply to a ping is late. */
export function createPeerClient(
  address: string,
  limits: TransportLimits,
  tls?: DialSecurity,
): Client {
  return new Client(grpcTarget(address), channelCredentials(address, tls), {
    ...clientOptions(limits),
    'grpc.keepalive_timeout_ms': limits.keepaliveTimeoutMs,
  });
}

/** Opens a connection for bulk data. It fails, after calling `onStall`, when bytes stop arriving. */
export function createDataClient(
  address: string,
  { limits, clock, tls }: Pick<GrpcTransportOptions, 'limits' | 'clock' | 'tls'>,
  onStall: () => void,
): Client {
  const credentials = channelCredentials(address, tls, (socket) =>
    destroyOnStall(socket, limits, clock, onStall),
  );
  return new Client(grpcTarget(address), credentials, {
    ...clientOptions(limits),
    'grpc.keepalive_time_ms': progressIntervalMs(limits),
  });
}

export const openStream = (client: Client, name: StreamName, hello: Buffer) =>
  client.makeServerStreamRequest<Buffer, Buffer>(PATHS[name], passThrough, passThrough, hello);

export const openSnapshotStream = (client: Client) =>
  client.makeBidiStreamRequest<Buffer, Buffer>(PATHS.snapshot, passThrough, passThrough);

const codecs = {
  requestSerialize: passThrough,
  requestDeserialize: passThrough,
  responseSerialize: passThrough,
  responseDeserialize: passThrough,
  requestStream: false,
  responseStream: true,
};

export const decodeJoin = (bytes: Buffer): JoinMessage => ({ body: joinCodec.decode(bytes) });

/** Wraps the JSON value, because grpc-js treats a falsy message as missing. */
interface JoinMessage {
  readonly body: unknown;
}

const SERVICE: ServiceDefinition = {
  control: { ...codecs, path: PATHS.control },
  append: { ...codecs, path: PATHS.append },
  call: { ...codecs, path: PATHS.call },
  snapshot: { ...codecs, path: PATHS.snapshot, requestStream: true },
  join: {
    ...codecs,
    path: JOIN_PATH,
    responseStream: false,
    requestDeserialize: decodeJoin,
    responseSerialize: joinCodec.encode,
  },
};

interface PeerHandlers extends Record<StreamName, handleServerStreamingCall<Buffer, Buffer>> {
  readonly snapshot: handleBidiStreamingCall<Buffer, Buffer>;
  /** Handles a pre-join RPC. Returns null if this node is not ready. */
  readonly join?: (body: unknown, isUnauthenticated: boolean) => Promise<unknown> | null;
}

export const isUnauthenticated = ({ metadata }: { readonly metadata: Metadata }): boolean =>
  metadata.get(AUTHENTICATED).length === 0;

export function addPeerService(server: Server, handlers: PeerHandlers): void {
  const join: handleUnaryCall<JoinMessage, unknown> = (call, callback) => {
    const response = handlers.join?.(call.request.body, isUnauthenticated(call)) ?? null;
    const fail = (code: status): void =>
      callback({ code, details: 'the join request could not be handled' });
    if (response === null) fail(status.FAILED_PRECONDITION);
    else response.then((body) => callback(null, body)).catch(() => fail(status.INTERNAL));
  };
  server.addService(SERVICE, { ...handlers, join });
}
