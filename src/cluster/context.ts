/** What the cluster services of a node share. */
import type { Clock } from '../common/clock.js';
import type { Logger } from '../common/logging/logger.js';
import type { Options } from '../config/options.js';
import type { MemoryBudget } from '../memory/budget.js';
import type { RaftStore } from '../raftstore/raft-store.js';
import type { NodeId } from '../shard/ids.js';
import type { ErrorReporter } from './error-reporter.js';
import type { MetaClient } from './metadata/meta-client.js';
import type { MetadataState } from './metadata/metadata-state.js';
import type { PeerClient } from './peers/peer-rpc.js';
import type { NodeReport } from './status/reports.js';

export interface ClusterContext {
  /** This node's ID. */
  readonly node: NodeId;
  readonly clusterId: string;
  /** Cluster settings change the dynamic options in place, so do not keep copies of those. */
  readonly options: Options;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly errors: ErrorReporter;
  readonly memory: MemoryBudget;
  readonly raftStore: RaftStore;
  /** The local copy of the cluster metadata, which may lag. */
  readonly meta: MetadataState;
  readonly metaClient: MetaClient;
  readonly peers: PeerClient;
  /** Builds this node's status report. */
  readonly localReport: () => NodeReport;
}
