/** Tests the verdict and report of a chaos run. */
import { describe, expect, it } from 'vitest';
import type { FaultKind } from '../../../src/launcher/fault-injector.js';
import {
  type ChaosReport,
  chaosReportToJson,
  formatChaosReport,
} from '../../../src/test-tools/chaos/report.js';
import {
  computeVerdict,
  type FaultCounts,
  type Findings,
  type Verification,
} from '../../../src/test-tools/chaos/verdict.js';
import type { HistoryOp } from '../../../src/test-tools/verify/history.js';

const counts = (effective: number): FaultCounts => ({
  injected: effective + 1,
  effective,
  hits: effective * 3,
  nodes: { 2: effective },
});
const faults = (effective: number): ReadonlyMap<FaultKind, FaultCounts> =>
  new Map([
    ['kill', counts(1)],
    ['delay', counts(effective - 1)],
  ]);
const GOOD: Findings = {
  durationMs: 60_000,
  operations: { ok: 6_000, refused: 10, unknown: 5, codes: {}, longestGapMs: 900 },
  faults: faults(12),
  leaderChanges: 4,
  reshards: null,
  notServing: null,
};
const ALL_FAILED = { done: 0, failed: 2 };
const VERIFIED: Verification = {
  history: { kind: 'linearizable', operations: 6_015, keys: 64 },
  transactions: { transfers: 9, audits: 9, appends: 9, anomalies: [] },
  ordering: { pipelines: 9, reads: 9, anomalies: [] },
  watches: { events: 20, anomalies: [], errors: [] },
  replicas: { kind: 'equal', replicas: 15 },
};
const operations = (change: Partial<Findings['operations']>): Findings => ({
  ...GOOD,
  operations: { ...GOOD.operations, ...change },
});

const GET: HistoryOp = {
  client: 1,
  op: 'get',
  key: 'k',
  args: [],
  call: 1,
  return: 2,
  result: 'ok',
  out: { value: 'lost' },
};
const BROKEN: Verification['history'] = { kind: 'violation', parts: [{ key: 'k', part: [GET] }] };

describe('computeVerdict', () => {
  it('linearizable: enough load and faults, full recovery and no violation', () => {
    expect(computeVerdict(GOOD, VERIFIED)).toEqual({ kind: 'linearizable' });
  });

  it.each<[string, Findings, string]>([
    ['too few operations', operations({ ok: 5_999 }), '100.0 operations per second succeeded'],
    [
      'too few faults with effect',
      { ...GOOD, faults: faults(11) },
      '11 faults had an effect; a run of this length requires 12',
    ],
    [
      'a run too short for any fault',
      { ...GOOD, durationMs: 3_000, faults: new Map() },
      '0 faults had an effect; a run of this length requires 1',
    ],
    [
      'too many unknown outcomes',
      operations({ unknown: 1_503 }),
      '20 % of the outcomes are unknown',
    ],
    [
      'resharding enabled but never completed',
      {
        ...GOOD,
        reshards: { split: ALL_FAILED, merge: ALL_FAILED, move: ALL_FAILED, transfer: ALL_FAILED },
      },
      'no split, merge, move',
    ],
    [
      'a shard that does not recover',
      { ...GOOD, notServing: 'shard 3 has no leader' },
      'not every shard was available 10 s after the last fault: shard 3 has no leader',
    ],
  ])('inconclusive: %s', (_, findings, reason) => {
    const verdict = computeVerdict(findings, VERIFIED);
    expect(verdict.kind).toBe('inconclusive');
    expect(verdict.kind === 'inconclusive' && verdict.reasons).toEqual([
      expect.stringContaining(reason),
    ]);
  });

  it('thresholds are inclusive', () => {
    const bound = operations({ ok: 6_000, refused: 0, unknown: 1_500 });
    expect(computeVerdict(bound, VERIFIED)).toEqual({ kind: 'linearizable' });
    expect(computeVerdict({ ...GOOD, durationMs: 59_999 }, VERIFIED)).toEqual({
      kind: 'linearizable',
    });
  });

  it('inconclusive: a key that was not decided, replicas that were not compared', () => {
    const verification: Verification = {
      watches: VERIFIED.watches,
      history: { kind: 'undecided', keys: ['k'] },
      ordering: VERIFIED.ordering,
      transactions: VERIFIED.transactions,
      replicas: { kind: 'not-compared', why: 'no digest' },
    };
    expect(computeVerdict(GOOD, verification)).toEqual({
      kind: 'inconclusive',
      reasons: ['the history of key k could not be decided in time', 'no digest'],
    });
  });

  it('violation: a bad history or diverged replicas, even in an otherwise inconclusive run', () => {
    const idle = operations({ ok: 0 });
    expect(computeVerdict(idle, { ...VERIFIED, history: BROKEN })).toEqual({
      kind: 'violation',
      reasons: ['the history of key k is not linearizable'],
    });
    const differ: Verification['replicas'] = { kind: 'differ', what: ['shard 2 differs'] };
    expect(computeVerdict(GOOD, { ...VERIFIED, replicas: differ })).toEqual({
      kind: 'violation',
      reasons: ['shard 2 differs'],
    });
  });
});

describe('the report', () => {
  const report = (change: Partial<ChaosReport> = {}): ChaosReport => ({
    ...GOOD,
    cluster: 'default',
    via: 'grpc',
    seed: 7,
    interrupted: false,
    verification: VERIFIED,
    verdict: computeVerdict(GOOD, VERIFIED),
    unrecorded: null,
    ...change,
  });

  it('summarizes the run and ends with the verdict', () => {
    expect(formatChaosReport(report())).toBe(
      [
        'cluster     default, via grpc, seed 7, 60 s',
        'operations  6000 ok (100/s), 10 refused, 5 unknown',
        'faults',
        '  kill       2 injected, 1 with effect (3 hits): node 2 × 1',
        '  delay      12 injected, 11 with effect (33 hits): node 2 × 11',
        'leaders     4 changes',
        'longest gap 900 ms without a success',
        'afterwards  all shards available',
        'history     6015 operations on 64 keys checked',
        'multi-key   9 transfers, 9 audits and 9 list-append transactions checked',
        'watches     20 events checked',
        'ordering    9 pipelines checked by 9 reads',
        'replicas    15 with equal digests',
        'linearizable',
      ].join('\n'),
    );
  });

  it('shows the counterexample', () => {
    const verification = { ...VERIFIED, history: BROKEN };
    const lines = formatChaosReport(
      report({ verification, verdict: computeVerdict(GOOD, verification) }),
    ).split('\n');
    expect(lines.at(-1)).toBe('violation: the history of key k is not linearizable');
    const shown = lines.find((line) => line.startsWith('  {')) ?? '';
    expect(JSON.parse(shown)).toEqual(GET);
  });

  it('has no verdict without --verify, and serializes to JSON', () => {
    const plain = report({ verification: null, verdict: null, interrupted: true });
    expect(formatChaosReport(plain)).toContain('interrupted');
    expect(formatChaosReport(plain).endsWith('all shards available')).toBe(true);
    expect(JSON.parse(JSON.stringify(chaosReportToJson(plain)))).toMatchObject({
      seed: 7,
      operations: { ok: 6_000, perSecond: 100 },
      faults: { kill: { effective: 1, nodes: { 2: 1 } } },
      verdict: null,
    });
  });
});

it.each([
  [{ anomalies: ['a gap'] }, 'violation'],
  [{ errors: ['fell behind'] }, 'inconclusive'],
])('judges watches with %j as %s', (finding, kind) => {
  const watches = { ...VERIFIED.watches, ...finding };
  expect(computeVerdict(GOOD, { ...VERIFIED, watches }).kind).toBe(kind);
});

it.each([
  [{ anomalies: ['G2'] }, 'violation'],
  [{ transfers: 0 }, 'inconclusive'],
  [{ appends: 0 }, 'inconclusive'],
])('judges transactions with %j as %s', (finding, kind) => {
  const transactions = { ...VERIFIED.transactions, ...finding };
  expect(computeVerdict(GOOD, { ...VERIFIED, transactions }).kind).toBe(kind);
});

it.each([
  [{ pipelines: 9, reads: 9, anomalies: ['a gap'] }, 'violation'],
  [{ pipelines: 0, reads: 9, anomalies: [] }, 'inconclusive'],
  [null, 'linearizable'],
])('judges the ordering workload with %j as %s', (ordering, kind) => {
  expect(computeVerdict(GOOD, { ...VERIFIED, ordering }).kind).toBe(kind);
});
