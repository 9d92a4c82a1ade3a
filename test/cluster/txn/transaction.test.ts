/** The transitions of the retry loop, as listed in docs/internals/transactions.md. */

import { describe, expect, it, vi } from 'vitest';
import { errorReply } from '../../../src/api/reply.js';
import { LONG_TXN_LEASE_MS, TXN_LEASE_MS } from '../../../src/cluster/txn/limits.js';
import type { Outcome, Transition } from '../../../src/cluster/txn/transaction.js';
import { RkvError } from '../../../src/common/errors.js';
import { groupRequest } from '../../../src/kv/request.js';
import { manualClock } from '../../support/manual-clock.js';
import {
  inDoubt,
  MAX_BUSY_MS,
  MGET,
  MSET,
  newTransaction,
  TIMEOUT_MS,
  type TransactionOptions,
  withClientId,
} from './support.js';

const CANCELED = errorReply('CANCELLED', 'ERR canceled');
const OUTCOMES = {
  committed: { kind: 'committed', result: { reply: 'OK' } },
  conflict: { kind: 'conflict' },
  'key-expired': { kind: 'key-expired', hasListedKeys: false },
  'lease-expired': { kind: 'lease-expired' },
  'needs-exclusive': { kind: 'needs-exclusive' },
  'needs-mark': { kind: 'needs-mark' },
  busy: { kind: 'busy' },
  'over-budget': { kind: 'over-budget' },
  stopped: { kind: 'stopped', reply: CANCELED },
  unknown: { kind: 'unknown', identity: inDoubt(9) },
  failed: { kind: 'failed', error: new RkvError('NO_LEADER', 'no leader') },
} as const satisfies Record<Outcome['kind'], Outcome>;

const PIPELINE = groupRequest([MSET, MSET]);
const REQUESTS = {
  read: { work: MGET },
  'stale read': { work: MGET, read: { kind: 'stale', maxStalenessMs: 1000 } },
  write: {},
  'write with an ID': { identity: withClientId() },
  'write handed over in doubt': { identity: inDoubt() },
  group: { work: PIPELINE, memberIds: [] },
  'group of reads': { work: groupRequest([MGET, MGET]), memberIds: [] },
} satisfies Record<string, TransactionOptions>;

function describeEnd({ response }: Extract<Transition, { kind: 'done' }>): string {
  if (response instanceof RkvError) return response.code;
  return /OK|canceled|dissolved/.exec(JSON.stringify(response))![0];
}

it.each<[keyof typeof REQUESTS, Outcome['kind'][], string]>([
  ['read', [], 'local-read'],
  ['read', ['committed'], 'OK'],
  ['read', ['failed'], 'NO_LEADER'],
  ['read', ['busy'], 'local-read'],
  ['read', ['over-budget'], 'worker'],
  ['read', ['conflict'], 'read'],
  ['read', ['conflict', 'over-budget'], 'worker'],
  ['read', ['conflict', 'conflict'], 'locking'],
  ['read', ['conflict', 'conflict', 'conflict'], 'locking'],
  ['read', ['conflict', 'conflict', 'busy'], 'local-read'],
  ['read', ['over-budget', 'stopped'], 'canceled'],
  ['stale read', [], 'read'],
  ['write', [], 'locking'],
  ['write', ['committed'], 'OK'],
  ['write', ['failed'], 'NO_LEADER'],
  ['write', ['conflict'], 'locking'],
  ['write', ['key-expired'], 'locking'],
  ['write', ['lease-expired'], 'locking'],
  ['write', ['needs-mark'], 'locking'],
  ['write', ['busy'], 'locking'],
  ['write', ['unknown'], 'locking'],
  ['write', ['unknown', 'committed'], 'OK'],
  ['write', ['unknown', 'busy', 'failed'], 'OUTCOME_UNKNOWN'],
  ['write', ['over-budget'], 'worker'],
  ['write', ['over-budget', 'conflict'], 'worker'],
  ['write', ['over-budget', 'key-expired'], 'worker'],
  ['write', ['over-budget', 'busy'], 'worker'],
  ['write', ['over-budget', 'unknown'], 'worker'],
  ['write', ['over-budget', 'failed'], 'NO_LEADER'],
  ['write', ['over-budget', 'stopped'], 'canceled'],
  ['write', ['unknown', 'over-budget', 'stopped'], 'rejecting'],
  ['write', ['over-budget', 'unknown', 'stopped', 'committed'], 'OK'],
  ['write', ['over-budget', 'unknown', 'stopped', 'failed'], 'OUTCOME_UNKNOWN'],
  ['write with an ID', ['over-budget', 'stopped'], 'rejecting'],
  ['write with an ID', ['over-budget', 'stopped', 'conflict'], 'rejecting'],
  ['write with an ID', ['over-budget', 'stopped', 'lease-expired'], 'rejecting'],
  ['write handed over in doubt', ['failed'], 'OUTCOME_UNKNOWN'],
  ['group', ['conflict'], 'locking'],
  ['group', ['key-expired'], 'locking'],
  ['group', ['needs-exclusive'], 'locking'],
  ['group', ['needs-mark'], 'dissolved'],
  ['group', ['busy'], 'dissolved'],
  ['group', ['lease-expired'], 'dissolved'],
  ['group', ['over-budget'], 'dissolved'],
  ['group', ['unknown', 'busy'], 'locking'],
  ['group', ['unknown', 'lease-expired'], 'locking'],
  ['group', ['unknown', 'over-budget'], 'rejecting'],
  ['group', ['unknown', 'failed'], 'OUTCOME_UNKNOWN'],
  ['group of reads', [], 'locking'],
])('takes a %s through %j to %s', (request, outcomes, expected) => {
  const txn = newTransaction(REQUESTS[request]);
  const transitions = outcomes.map((kind) => txn.next(OUTCOMES[kind]));
  const last = transitions.pop();
  expect(transitions.filter(({ kind }) => kind === 'done')).toEqual([]);
  expect(last?.kind === 'done' ? describeEnd(last) : txn.mode.kind).toBe(expected);
});

it.each(Object.values(OUTCOMES))('keeps the ID of a request in doubt after $kind', (outcome) => {
  const txn = newTransaction();
  const identity = inDoubt();
  txn.next({ kind: 'unknown', identity });
  txn.next(outcome);
  expect(txn.identity).toBe(identity);
});

it('retries a conflict at once and in bucket order, and backs off from then on', () => {
  const txn = newTransaction();
  expect(txn.isContended).toBe(false);
  const transitions = [1, 2, 3, 4].map(() => txn.next(OUTCOMES.conflict));
  expect(transitions).toEqual([0, 1, 2, 4].map((delayMs) => ({ kind: 'retry', delayMs })));
  expect(txn.isContended).toBe(true);
});

it.each(['needs-exclusive', 'key-expired'] as const)('stops sharing locks after %s', (kind) => {
  const txn = newTransaction();
  txn.next(OUTCOMES.conflict);
  expect(txn.sharesLocks).toBe(true);
  txn.next(OUTCOMES[kind]);
  expect(txn.sharesLocks).toBe(false);
});

it('stages its locks after a key has expired, and takes a long lease after a lease has', () => {
  const txn = newTransaction();
  expect(txn).toMatchObject({ staging: 'none', leaseMs: TXN_LEASE_MS });
  txn.next(OUTCOMES['key-expired']);
  expect(txn).toMatchObject({ staging: 'expiring', leaseMs: TXN_LEASE_MS });
  txn.next(OUTCOMES['lease-expired']);
  expect(txn).toMatchObject({ staging: 'expiring', leaseMs: LONG_TXN_LEASE_MS });
  txn.next({ kind: 'key-expired', hasListedKeys: true });
  expect(txn.staging).toBe('all');
});

it("gives a stopped pipeline's error to its first member, and time to commit it", () => {
  const clock = manualClock();
  const txn = newTransaction({ work: PIPELINE, identity: inDoubt() }, clock);
  txn.next(OUTCOMES['over-budget']);
  clock.advance(10 * TIMEOUT_MS);
  txn.next(OUTCOMES.stopped);
  expect(txn.mode).toEqual({ kind: 'rejecting', result: { memberResults: [CANCELED] } });
  expect(txn.prepareBy).toBeGreaterThan(clock.monotonic());
});

it('dissolves a pipeline in doubt only by a commit, if companions may have exceeded a limit', () => {
  const txn = newTransaction({ work: groupRequest([MSET, MGET]), identity: inDoubt() });
  txn.next(OUTCOMES['over-budget']);
  const reply = { ...CANCELED, code: 'TOO_LARGE' } as const;
  expect(txn.next({ kind: 'stopped', reply }).kind).toBe('retry');
  expect(txn.mode).toMatchObject({ kind: 'rejecting', result: { reply: { code: 'CANCELLED' } } });
});

it.each([
  [MGET, 'TIMEOUT'],
  [MSET, 'OUTCOME_UNKNOWN'],
])("reports its group's unknown outcome only to a write (%#)", (work, code) => {
  const error = new RkvError('OUTCOME_UNKNOWN', 'lost');
  const transition = newTransaction({ work }).next({ kind: 'failed', error });
  expect(transition).toMatchObject({ response: { code } });
});

describe('behind a long command', () => {
  it('keeps its rank, and starts its timeout over', () => {
    const clock = manualClock();
    const onLong = vi.fn();
    const txn = newTransaction({ onLong }, clock);
    txn.next(OUTCOMES.busy);
    const { waitingSince } = txn;
    clock.advance(3 * TIMEOUT_MS);
    txn.next(OUTCOMES.conflict);
    txn.next(OUTCOMES.busy);
    expect(waitingSince).toBeDefined();
    expect(txn).toMatchObject({ waitingSince, isContended: false });
    expect(txn.deadline).toBeGreaterThan(clock.monotonic() + TIMEOUT_MS);
    expect(onLong).toHaveBeenCalledOnce();
  });

  it.each([
    ['write', 'TIMEOUT'],
    ['write handed over in doubt', 'OUTCOME_UNKNOWN'],
  ] as const)('a %s ends with %s at the limit', (request, code) => {
    const clock = manualClock();
    const txn = newTransaction(REQUESTS[request], clock);
    txn.next(OUTCOMES.busy);
    clock.advance(MAX_BUSY_MS);
    expect(txn.next(OUTCOMES.busy)).toMatchObject({ response: { code } });
  });
});
