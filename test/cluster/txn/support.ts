import { LINEARIZABLE, type RequestId } from '../../../src/api/request.js';
import { RebalanceGrace } from '../../../src/cluster/router/rebalance-grace.js';
import {
  type Identity,
  type InDoubt,
  type MemberId,
  NO_ID,
  Transaction,
  type TransactionRequest,
} from '../../../src/cluster/txn/transaction.js';
import { CommitMetrics } from '../../../src/common/metrics.js';
import { type EpochMs, epochMs, type MonoMs } from '../../../src/common/time.js';
import { declaredLocks } from '../../../src/kv/locks/declared-locks.js';
import { commandRequest } from '../../../src/kv/request.js';
import { command } from '../../kv/support/memory-keyspace.js';
import { manualClock } from '../../support/manual-clock.js';

export const MSET = commandRequest(command('mset', 'a', 1, 'b', 1));
export const MGET = commandRequest(command('mget', 'a', 'b'));
export const TIMEOUT_MS = 1000;
export const MAX_BUSY_MS = 10_000;

const requestId = (sequence: number): RequestId => ({
  session: 's',
  sequence,
  ackWatermark: 1,
  firstAttemptAt: epochMs(1),
});
export const withClientId = (sequence = 1): Identity => ({
  kind: 'not-applied',
  clientId: requestId(sequence),
});
export const inDoubt = (sequence = 1): InDoubt => ({
  kind: 'in-doubt',
  requestId: requestId(sequence),
  release: () => undefined,
});

export interface TransactionOptions extends Partial<TransactionRequest> {
  readonly identity?: Identity;
  readonly memberIds?: readonly MemberId[];
  readonly isContended?: boolean;
}

export const environment = (clock: ReturnType<typeof manualClock>) => ({
  clock,
  clusterNow: () => (5000 + clock.monotonic()) as EpochMs,
  grace: new RebalanceGrace(clock, { requestTimeoutMs: TIMEOUT_MS }, () => undefined),
  maxBusyMs: () => MAX_BUSY_MS,
  metrics: new CommitMetrics(),
  route: () => null,
});

/** A transaction that has made no attempt yet. By default, it is a write without an ID. */
export function newTransaction(
  options: TransactionOptions = {},
  clock = manualClock(),
  deps = environment(clock),
) {
  const { identity = NO_ID, memberIds, isContended = false, ...overrides } = options;
  const deadline = (clock.monotonic() + TIMEOUT_MS) as MonoMs;
  const request = { work: MSET, read: LINEARIZABLE, deadline, ...overrides };
  const txn = new Transaction(deps, request, identity, 1, memberIds);
  txn.footprint = { keys: [...declaredLocks(request.work)], queries: [] };
  txn.isContended = isContended;
  return txn;
}
