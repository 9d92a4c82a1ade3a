/** What `startNode` takes and gives; `commands/serve` and embedding users meet it. */

import type { RkvError } from '../../common/errors.js';
import type { NodeId } from '../../common/ids.js';
import type { Addresses } from '../../common/status.js';
import type { ImmutableOptions, Options } from '../../config/options.js';
import type { FaultBoard } from './faults/board.js';

export interface NodeOptions {
  /** Every row of the option table, resolved. */
  readonly options: Options;
  /** First start of a cluster of several: every node's peer address. Null: a cluster of one. */
  readonly bootstrap: ReadonlyMap<NodeId, string> | null;
  /** A running cluster to belong to, unless the directory belongs to one already. */
  readonly join: JoinOptions | null;
  readonly labels: Readonly<Record<string, string>>;
  /**
   * Where to dial these peers, whatever the catalogue says: the proxies of a local cluster. The
   * launcher adds to it, each time before the catalogue shows the new peer.
   */
  readonly dialPeers?: Map<NodeId, string>;
  /** Disk and clock are met through it. Absent: they are met directly, no fault is possible. */
  readonly faults?: FaultBoard;
}

export interface JoinOptions {
  /** Peer doors of members; a name may stand for several addresses. */
  readonly addresses: readonly string[];
  readonly timeoutMs: number;
  /** Null: the id that the cluster gives. */
  readonly nodeId: NodeId | null;
  /** Hard options somebody named: the cluster must have been born with them. */
  readonly hard: ImmutableOptions;
}

export interface RunningNode {
  readonly nodeId: NodeId;
  /** Advertised addresses, with the ports really bound. */
  readonly addresses: Addresses;
  /**
   * Resolves when the node must end by itself (a failed sync, corruption); the process exits with
   * its code.
   */
  readonly failed: Promise<RkvError>;
  /** Hands leadership away, seals the log, flushes, closes. */
  stop(): Promise<void>;
}
