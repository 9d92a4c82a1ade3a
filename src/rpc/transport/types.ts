/** Transport options and the node identity exchanged in the handshake. */
import type { Clock } from '../../common/clock.js';
import type { NodeId } from '../../common/ids.js';
import type { TlsTerminator } from '../../common/listener.js';
import type { Prng } from '../../common/prng.js';
import type { TlsDialOptions } from '../tls-credentials.js';
import type { TransportLimits } from './limits.js';
import type { TransportHandler } from './transport.js';

/** The identity a node presents to its peers. */
export interface Identity {
  readonly clusterId: string;
  readonly diskId: string;
  /** Random ID generated at process start. */
  readonly bootId: string;
  /** Persisted, and incremented on each start. */
  readonly bootCount: number;
  readonly versions: { readonly min: number; readonly max: number };
  /**
   * Applied index of this node's cluster metadata, or 0 if that metadata does not list its disk
   * yet. Re-read for each handshake.
   */
  readonly metadataAt: number;
  /** Recent previous boot IDs, newest first. */
  readonly earlierBoots: readonly string[];
}

/** A peer's hello, after its cluster ID, node ID and versions have been validated. */
export interface PeerHello extends Identity {
  readonly node: NodeId;
  /** The peer's advertised `host:port`. */
  readonly advertise: string;
}

/** Why a handshake was refused. */
export type RefusalReason =
  | 'wrong-cluster'
  /** The address belongs to a different node than the one dialed. */
  | 'wrong-node'
  | 'unknown-node'
  | 'removed-node'
  | 'wrong-disk'
  /**
   * The boot does not succeed the last one seen, which indicates a stale copy of the data
   * directory.
   */
  | 'old-boot'
  | 'no-common-version'
  /** Superseded by a later dial attempt from the same process. */
  | 'old-link';

export interface TransportLogger {
  info(fields: Readonly<Record<string, unknown>>, text: string): void;
  warn(fields: Readonly<Record<string, unknown>>, text: string): void;
}

export interface GrpcTransportOptions {
  readonly self: NodeId;
  /** `host:port` to bind. With port 0, the chosen port is reported in `GrpcTransport.address`. */
  readonly listen: string;
  /** The address peers should dial, or null to use the bound address. */
  readonly advertise: string | null;
  /** Absent for a plaintext port. */
  readonly terminateTls?: TlsTerminator;
  /** Absent if peers are dialed in plaintext. */
  readonly tls?: TlsDialOptions;
  readonly identity: Identity;
  /** Checks a peer's membership, disk and boot history. Returns null to accept it. */
  readonly checkPeer: (hello: PeerHello) => RefusalReason | null;
  readonly handler: TransportHandler;
  /** Handles an unvalidated pre-join request. Returns null if the node is not ready. */
  readonly onPreJoin?: (request: unknown) => Promise<unknown> | null;
  readonly limits: TransportLimits;
  readonly clock: Clock;
  readonly random: Prng;
  readonly logger: TransportLogger;
}
