/** State shared by the components of a node. */

import { SUPPORTED_VERSIONS } from '../api/cluster-versions.js';
import type { Addresses } from '../api/status.js';
import type { DataDir } from '../cluster/membership/data-dir.js';
import type { Clock } from '../common/clock.js';
import { RkvError } from '../common/errors.js';
import type { Logger } from '../common/logging/logger.js';
import type { NodeMetrics } from '../common/metrics.js';
import type { LiveOptions } from '../config/live-options.js';
import type { MemoryBudget } from '../memory/budget.js';
import type { RaftStore } from '../raftstore/raft-store.js';
import type { NodeId } from '../shard/ids.js';
import type { Environment } from './environment.js';
import type { FailureSignal } from './errors.js';
import type { Joiner } from './membership/joiner.js';
import type { NodeOptions } from './types.js';

export interface StoreDamage {
  readonly message: string;
  /** Whether the node can run on the store until a rebuild is approved. */
  readonly isStoreUsable: boolean;
  /** The error of the failed start, if that found the damage. */
  readonly cause?: unknown;
}

export interface NodeContext {
  readonly nodeOptions: NodeOptions;
  /** Keeps `nodeOptions.options` up to date. */
  readonly liveOptions: LiveOptions;
  readonly logger: Logger;
  /** Stays at the node's own `logLevel`, so that a cluster setting cannot silence it. */
  readonly auditLogger: Logger;
  readonly memory: MemoryBudget;
  readonly self: NodeId;
  readonly dataDir: DataDir;
  readonly clock: Clock;
  readonly environment: Environment;
  readonly failure: FailureSignal;
  readonly joiner: Joiner;
  /** The contents of `adminPasswordFile`, if it is set. */
  readonly adminPassword: string | null;
  readonly metrics: NodeMetrics;
  /** Why this start asks to rebuild the store, or null for a normal start. */
  readonly storeDamage: StoreDamage | null;
  /** Close functions of the components opened so far, in opening order. */
  readonly closers: (() => Promise<void>)[];
  /** The advertised addresses. All are null until the listeners are open. */
  addresses: Addresses;
  /** Null early in startup: the WAL, store and transport are opened first. */
  raftStore: RaftStore | null;
}

/** Shuts down a node that the cluster has removed, and marks its data directory as unusable. */
export async function failAsRemoved({ self, dataDir, failure }: NodeContext): Promise<void> {
  // If this write fails, the next start learns of the removal from its peers.
  await dataDir.update({ removed: true }).catch(() => undefined);
  const cluster = dataDir.identity.clusterId;
  failure.report(
    new RkvError('WRONG_IDENTITY', `node ${self} was removed from cluster ${cluster}`, {
      hint: 'its data directory can be deleted; an empty one can join under a new ID',
    }),
  );
}

/** The highest cluster version that this node agrees to. */
export const maxClusterVersion = ({ nodeOptions, dataDir }: NodeContext): number =>
  nodeOptions.options.holdClusterVersion
    ? Math.max(dataDir.identity.clusterVersion, SUPPORTED_VERSIONS.min)
    : SUPPORTED_VERSIONS.max;
