/** The options and result of `startNode`. */

import type { Addresses } from '../api/status.js';
import type { RkvError } from '../common/errors.js';
import type { LocalConfig } from '../config/live-options.js';
import type { ImmutableOptions } from '../config/options.js';
import type { NodeId } from '../shard/ids.js';
import type { FaultInjector } from './faults.js';

export interface NodeOptions extends LocalConfig {
  /** Peer addresses of all bootstrap nodes, or null for a single-node cluster. */
  readonly bootstrap: ReadonlyMap<NodeId, string> | null;
  /** A running cluster to join, unless the data directory already belongs to one. */
  readonly join: JoinOptions | null;
  /** The node's `--ordinal`. If set, `resolveOrdinal` chooses between `bootstrap` and `join`. */
  readonly ordinal?: number;
  readonly labels: Readonly<Record<string, string>>;
  /**
   * Overrides peer addresses with a local cluster's fault proxies. The launcher adds each new peer
   * before it appears in the metadata.
   */
  readonly dialPeers?: Map<NodeId, string>;
  /** Injects disk and clock faults. If absent, no wrappers are installed. */
  readonly faults?: FaultInjector;
}

/** Also applies when a node that joined earlier restarts without `--join`. */
export const JOIN_TIMEOUT_MS = 30_000;

export interface JoinOptions {
  /** Peer addresses of members. A host name may resolve to several addresses. */
  readonly addresses: readonly string[];
  readonly timeoutMs: number;
  /** Null lets the cluster assign the ID. */
  readonly nodeId: NodeId | null;
  /** Immutable options that were set explicitly. They must match the cluster's. */
  readonly immutableOptions: ImmutableOptions;
}

/**
 * A handle to an rkv node running in this process. Its listeners are open, but its shards may still
 * be electing leaders. Call {@link RunningNode.stop} to release its ports and data directory.
 */
export interface RunningNode {
  /** The node's ID in its cluster, from 1 to 65535. Stable across restarts. */
  readonly nodeId: NodeId;
  /**
   * The advertised `host:port` of each listener, or null for a disabled one. A listener configured
   * with port 0 shows the port that was actually bound.
   */
  readonly addresses: Addresses;
  /**
   * Resolves with the first fatal error, such as `STORAGE_FAILED` after a failed fsync, `CORRUPT`,
   * or `WRONG_IDENTITY` after removal from the cluster. It never rejects, and stays pending after a
   * normal stop. `rkv serve` exits with the error's exit code; an embedding application should stop
   * the node.
   */
  readonly failed: Promise<RkvError>;
  /**
   * Shuts down gracefully: transfers leadership (waiting up to 1.5 seconds), closes the listeners,
   * flushes and closes the WAL and store, and unlocks the data directory.
   *
   * @throws If the WAL or store fails to close. Acknowledged writes on disk remain durable.
   */
  stop(): Promise<void>;
}
