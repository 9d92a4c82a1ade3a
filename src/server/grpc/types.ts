/** Options and limits of the gRPC server. */

import { MAX_API_REPLY_BYTES } from '../../api/limits.js';
import type { Router } from '../../cluster/router/types.js';
import { MIB } from '../../config/units.js';
import type { ApiDeps } from '../api.js';
import type { SlowRequests } from '../slow-requests.js';
import type { WaitDeps } from '../wait-api.js';

/** Smaller messages never wait for memory, and are never refused for lack of it. */
export const LARGE_MESSAGE_BYTES = 64 * 1024;

export const DEFAULT_GRPC_LIMITS = {
  /** Maximum message size: the largest request plus framing. */
  messageBytes: 17 * MIB,
  /** Maximum size of one reply. */
  replyBytes: MAX_API_REPLY_BYTES,
  /** A user's large requests wait at a quarter of this, and its large reads fail at half. */
  bufferBytes: 512 * MIB,
  /** Memory of all clients that have not logged in. */
  anonymousBytes: 64 * MIB,
  /** Maximum connections without a login. A new one replaces the oldest of the busiest host. */
  anonymousConnections: 1024,
  /** In-flight requests at which a stream is paused. */
  inFlight: 8192,
  inFlightBytes: 64 * MIB,
  /** Unsent reply bytes at which a stream is paused and its reads are rejected. */
  unsentBytes: 64 * MIB,
  /** A connection is closed if the client takes this long to read one message. */
  stallTimeoutMs: 30_000,
  /** Target size of a reply frame. */
  frameBytes: MIB,
  /** Maximum client connections, including idle ones. */
  connections: 10_000,
  /** Maximum Session streams across all connections. */
  streams: 10_000,
  /** Time allowed for a call's only request, or any large one, to arrive. */
  receiveTimeoutMs: 30_000,
  /** Used when a request specifies no timeout. */
  defaultTimeoutMs: 5000,
  /** Longer request timeouts are clamped to this. */
  maxTimeoutMs: 5 * 60_000,
};

export type GrpcServerLimits = Readonly<typeof DEFAULT_GRPC_LIMITS>;

export interface GrpcServerOptions extends ApiDeps {
  readonly router: Router;
  readonly blocking: WaitDeps['blocking'];
  /** If absent, slow requests are not logged. */
  readonly slowRequests?: SlowRequests;
  /** Whether to serve the reflection service. */
  readonly reflection: boolean;
  /** May change while the server runs. */
  readonly limits: GrpcServerLimits;
  /** Cluster time in Unix milliseconds. Null while unknown; clients then use their own clock. */
  readonly now: () => number | null;
  /** Unix time minus cluster time, in milliseconds. Default: 0. */
  readonly wallOffsetMs?: () => number;
}

export interface GrpcServer {
  /** The bound host:port. */
  readonly address: string;
  /** Waits up to `graceMs` for in-flight requests, then ends every stream. */
  close(graceMs?: number): Promise<void>;
}
