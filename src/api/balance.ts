/** Balancer types exposed by the admin APIs. */
import { RkvError } from '../common/errors.js';

/**
 * One balancer action on `shard`. `from` and `to` are node IDs; `why` is a human-readable reason.
 */
export type BalanceStep = {
  readonly shard: number;
  readonly why: string;
} /** Transfer leadership. */ & (
  | { readonly do: 'lead'; readonly from: number; readonly to: number }
  /** Move a replica. */
  | { readonly do: 'move'; readonly from: number; readonly to: number }
  /** Add a read replica. */
  | { readonly do: 'copy'; readonly to: number }
  /** Split the shard. `at` is the first slot of the new shard. */
  | { readonly do: 'split'; readonly at: number }
  /** Merge the shard into the adjacent shard `into`. */
  | { readonly do: 'merge'; readonly into: number }
);

export const BALANCE_ACTIONS = ['plan', 'run', 'pause', 'resume'] as const;
/**
 * A balancer operation. `plan` lists the steps without starting them, and `run` starts the next
 * ones, even while paused. `pause` and `resume` control automatic balancing.
 */
export type BalanceAction = (typeof BALANCE_ACTIONS)[number];

/** A node's shard leaders, and the measurements that their placement is based on. */
export interface NodeLeadership {
  readonly node: number;
  /** Number of shards that the node leads once the pending transfers have completed. */
  readonly leaders: number;
  /** Requests from clients that use this node wherever the leaders are. */
  readonly requestsPerSecond: number;
  /** Usage of the node's main thread or of its CPU quota, whichever is higher. */
  readonly cpuPercent: number;
  /** A human-readable reason for the number of leaders. */
  readonly why: string;
}

/** The balancer's state after an operation. */
export interface BalanceStatus {
  /** Whether automatic balancing is paused. */
  readonly paused: boolean;
  /** For `plan`, all remaining steps. For `run`, the steps just started. */
  readonly steps: readonly BalanceStep[];
  /** IDs of the balancer's unfinished jobs. */
  readonly jobs: readonly number[];
  /** IDs of shards with a pending leadership transfer. */
  readonly leaving: readonly number[];
  /** The placement of leaders before `steps`. Empty for `pause` and `resume`. */
  readonly nodes: readonly NodeLeadership[];
}

/** @throws {RkvError} `USAGE`. */
export function parseBalanceAction(verb: string): BalanceAction {
  const action = BALANCE_ACTIONS.find((candidate) => candidate === verb);
  if (action !== undefined) return action;
  throw new RkvError(
    'USAGE',
    `Invalid balance request: provide a verb (one of ${BALANCE_ACTIONS.join(', ')}).`,
  );
}
