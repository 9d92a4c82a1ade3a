/** The workload client interface, and the APIs it can use. */
import type { HistoryOut } from '../verify/history.js';
import type { WorkloadOperation } from './operations.js';

export type TransactionStep =
  | readonly [name: 'get', key: string]
  | readonly [name: 'append', key: string, suffix: string]
  | readonly [name: 'incrby', key: string, amount: number];

/**
 * Executes one operation or transaction at a time. Both throw an `RkvError` of kind `unknown` if the
 * request may have been, or may still be, applied. Any other kind means that it was not.
 */
export interface WorkloadClient {
  execute(next: WorkloadOperation): Promise<HistoryOut>;
  /** Returns a string per step. That of a `get` is the value, or empty for a missing key. */
  transact(steps: readonly TransactionStep[]): Promise<string[]>;
}

/** How many anomalies of each workload a report lists. */
export const MAX_REPORTED_ANOMALIES = 10;

/** Help text for each value of `--via`. */
export const VIA_HELP = {
  grpc: 'the rkv client, which routes requests to leaders',
  redis: 'plain Redis connections to all nodes, using RESP2 and RESP3',
} as const;

export type Via = keyof typeof VIA_HELP;

export const VIAS = Object.keys(VIA_HELP) as readonly Via[];
