/** What the gRPC door is built from. */

import type { Router } from '../../cluster/router/types.js';
import type { Clock } from '../../common/clock.js';
import type { Gate } from '../gate.js';
import type { Admin } from '../ports.js';

/** Bytes unless the name says otherwise. */
export interface GrpcDoorLimits {
  /** Largest message on the wire, either way: the largest request and its framing. */
  readonly messageBytes: number;
  /** A reply above this is refused: the caller asked for too many keys at once. */
  readonly replyBytes: number;
  /**
   * Requests of one stream that wait for their answer; above it the stream is not read. gRPC itself
   * takes in up to 16 messages more, each of `messageBytes` at most, and has no option for it.
   */
  readonly inFlight: number;
  readonly inFlightBytes: number;
  /** Answers a client has not taken; above it its stream is not read and its reads are refused. */
  readonly unsentBytes: number;
  /** Answers above this go out in another frame. */
  readonly frameBytes: number;
  /** Client connections of the door, whatever they ask; one more is closed at once. */
  readonly connections: number;
  /** Client streams of the door. */
  readonly streams: number;
  /** For a request that names no deadline. */
  readonly defaultTimeoutMs: number;
  /** No request may ask for more. */
  readonly maxTimeoutMs: number;
}

const MIB = 1024 * 1024;

export const DEFAULT_GRPC_LIMITS: GrpcDoorLimits = {
  messageBytes: 17 * MIB,
  replyBytes: 32 * MIB,
  inFlight: 8192,
  inFlightBytes: 64 * MIB,
  unsentBytes: 64 * MIB,
  frameBytes: MIB,
  connections: 10_000,
  streams: 10_000,
  defaultTimeoutMs: 5000,
  maxTimeoutMs: 5 * 60_000,
};

/** The part of the logger that the door uses. */
export interface DoorLogger {
  warn(fields: Readonly<Record<string, unknown>>, message: string): void;
}

export interface GrpcDoorOptions {
  /** host:port; port 0 takes a free one. */
  readonly listen: string;
  readonly router: Router;
  readonly admin: Admin;
  readonly gate: Gate;
  readonly clock: Clock;
  readonly logger: DoorLogger;
  /** Rows that differ from the defaults. */
  readonly limits?: Partial<GrpcDoorLimits>;
  /** Cluster time, milliseconds since 1970; null: not known yet, and clients go by their own. */
  readonly now: () => number | null;
}

export interface GrpcDoor {
  /** host:port that is really bound. */
  readonly address: string;
  /** Answers what is in flight, at most `graceMs`, then ends every stream. */
  close(graceMs?: number): Promise<void>;
}
