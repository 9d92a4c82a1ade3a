/** Options and limits of the gRPC transport. */

import type { Clock } from '../../common/clock.js';
import type { TlsTerminator } from '../../common/listener.js';
import type { Logger } from '../../common/logging/logger.js';
import type { Prng } from '../../common/prng.js';
import type { NodeId } from '../../shard/ids.js';
import type { DialSecurity } from '../tls-credentials.js';
import type { Identity, PeerHello, RefusalReason, TransportHandler } from './transport.js';

export interface GrpcTransportOptions {
  readonly self: NodeId;
  /** `host:port` to bind. With port 0, the chosen port is reported in `Transport.address`. */
  readonly listen: string;
  /** The address peers should dial, or null to use the bound address. */
  readonly advertise: string | null;
  /** Absent for a plaintext port. */
  readonly terminateTls?: TlsTerminator;
  /** Absent if peers are dialed in plaintext. */
  readonly tls?: DialSecurity;
  readonly identity: Identity;
  /** Checks a peer's membership, disk and boot history. Returns null to accept it. */
  readonly checkPeer: (hello: PeerHello) => RefusalReason | null;
  readonly handler: TransportHandler;
  /** Handles an unvalidated pre-join request. Returns null if the node is not ready. */
  readonly onPreJoin?: (request: unknown, isUnauthenticated?: boolean) => Promise<unknown> | null;
  readonly limits: TransportLimits;
  readonly clock: Clock;
  readonly random: Prng;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
}

/**
 * Transport limits. An inconsistency would appear only under load, as a stall or a rejected message,
 * so a test cross-checks them for every valid configuration.
 */
export interface TransportLimits {
  /** The size up to which envelopes are filled. A larger entry or call gets its own. */
  readonly targetEnvelopeBytes: number;
  /** Maximum size of a gRPC message, which bounds the largest entry, call or snapshot chunk. */
  readonly maxEnvelopeBytes: number;
  /** HTTP/2 flow-control window per stream and connection. The protocol default is 64 KiB. */
  readonly flowWindowBytes: number;
  /** Bytes buffered in a stream before back-pressure applies. */
  readonly writeBufferBytes: number;

  /** Unacknowledged envelopes before appends are batched. `PipelineWindow` raises it on slow links. */
  readonly appendWindowEnvelopes: number;
  /** A batch of this size is sent even if `appendWindowEnvelopes` is reached. */
  readonly appendBatchBytes: number;
  /** Unacknowledged append bytes at which even full batches wait. */
  readonly appendWindowBytes: number;
  /** Queued append bytes per peer. When full, new appends are dropped. */
  readonly appendQueueBytes: number;
  /** Queued control messages per peer. When full, new messages are dropped. */
  readonly controlQueueMessages: number;
  /**
   * Queued request or response bytes per peer. When full, requests fail and responses are dropped.
   */
  readonly callQueueBytes: number;
  /** Pending requests per peer. Further requests fail as `not-sent`. */
  readonly maxCalls: number;
  /** How long an ack waits to be piggybacked. Append replies normally follow within one fsync. */
  readonly ackDelayMs: number;
  /** Interval between checks for timed-out requests. */
  readonly callSweepMs: number;

  /** A dead connection is detected within `keepaliveMs + keepaliveTimeoutMs`. */
  readonly keepaliveMs: number;
  readonly keepaliveTimeoutMs: number;
  /** Time allowed from dialing until all streams are accepted. */
  readonly handshakeTimeoutMs: number;
  readonly backoffMinMs: number;
  readonly backoffMaxMs: number;
  /** Backoff after a refused handshake, which is rarely transient. */
  readonly refusedBackoffMs: number;

  /** Shared by all snapshots this node sends. */
  readonly snapshotBytesPerSecond: number;
  /** A snapshot transfer fails if a chunk is not acknowledged within this time. */
  readonly snapshotStallMs: number;
  /** Concurrent snapshot fetches per peer. Further offers are ignored and time out. */
  readonly maxSnapshotFetches: number;
}

const KIB = 1024;
const MIB = 1024 * KIB;

export const DEFAULT_TRANSPORT_LIMITS: TransportLimits = {
  targetEnvelopeBytes: MIB,
  maxEnvelopeBytes: 24 * MIB,
  flowWindowBytes: 8 * MIB,
  writeBufferBytes: 2 * MIB,
  appendWindowEnvelopes: 2,
  appendBatchBytes: 256 * KIB,
  appendWindowBytes: 8 * MIB,
  appendQueueBytes: 32 * MIB,
  controlQueueMessages: 8192,
  callQueueBytes: 32 * MIB,
  maxCalls: 16_384,
  ackDelayMs: 20,
  callSweepMs: 20,
  keepaliveMs: 3000,
  keepaliveTimeoutMs: 3000,
  handshakeTimeoutMs: 3000,
  backoffMinMs: 50,
  backoffMaxMs: 1000,
  refusedBackoffMs: 5000,
  snapshotBytesPerSecond: 64 * MIB,
  snapshotStallMs: 60_000,
  maxSnapshotFetches: 64,
};

/** Allowance for the framing around the payload of an envelope. */
export const OVERHEAD_BYTES = 64 * KIB;
