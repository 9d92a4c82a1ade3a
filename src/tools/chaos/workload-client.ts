/** The workload client interface, and the APIs it can use. */
import type { HistoryOut } from '../verify/history.js';
import type { WorkloadOperation } from './operations.js';

/** Executes one operation at a time. */
export interface WorkloadClient {
  /**
   * @throws {RkvError} Of kind `unknown` if the operation may have been, or may still be, applied.
   *   Any other kind means that it was not.
   */
  execute(next: WorkloadOperation): Promise<HistoryOut>;
  close(): void;
}

export type TransactionStep =
  | readonly [name: 'get', key: string]
  | readonly [name: 'append', key: string, suffix: string]
  | readonly [name: 'incrby', key: string, amount: number];

/** Executes one transaction at a time. Throws like `WorkloadClient`. */
export interface TransactionClient {
  /** Returns a string per step. That of a `get` is the value, or empty for a missing key. */
  transact(steps: readonly TransactionStep[]): Promise<string[]>;
}

export type ChaosClient = WorkloadClient & TransactionClient;

/** Help text for each value of `--via`. */
export const VIA_HELP = {
  grpc: 'the rkv client, which routes requests to leaders',
  redis: 'plain Redis connections to all nodes, using RESP2 and RESP3',
} as const;

export type Via = keyof typeof VIA_HELP;

export const VIAS = Object.keys(VIA_HELP) as readonly Via[];
