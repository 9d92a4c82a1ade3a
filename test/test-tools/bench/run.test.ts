/** Tests complete benchmark runs against an in-memory fake client. */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import type { ClusterStatus } from '../../../src/api/status.js';
import type { Client } from '../../../src/client/client.js';
import { RkvError } from '../../../src/common/errors.js';
import {
  type BenchOptions,
  formatBenchReport,
  runBench,
} from '../../../src/test-tools/bench/run.js';
import { RECORDING_END } from '../../../src/test-tools/verify/history.js';
import { needsLinux } from '../../support/platform.js';
import { useVirtualTime } from '../../support/virtual-time.js';
import { MemoryTarget } from './memory-target.js';

const OPTIONS: BenchOptions = {
  callers: 4,
  inFlight: 2,
  rate: null,
  valueBytes: 64,
  reads: 0,
  read: { kind: 'linearizable' },
  durationMs: 60,
  warmupMs: 10,
  keys: 40,
  keyPrefix: null,
  distribution: 'uniform',
  seed: 3,
  timeoutMs: 1000,
  any: false,
  verify: false,
  record: null,
  keep: false,
};

/** Only the status fields that the benchmark reads. */
function fakeStatus(nodes: number, sync = true): ClusterStatus {
  const voters = Array.from({ length: 3 }, (_, i) => ({ node: i + 1, role: 'voter' }));
  return {
    cluster: { name: 'default', id: 'x', version: 1, health: 'ok' },
    nodes: Array.from({ length: nodes }, (_, i) => ({
      id: i + 1,
      leaders: 1,
      engine: 'level',
      sync,
    })),
    shards: [{ id: 1, members: voters }],
  } as unknown as ClusterStatus;
}

function fakeClient(target: MemoryTarget, status = fakeStatus(3)): Client {
  return {
    submit: target.submit.bind(target),
    admin: { status: async () => status, options: async () => ({ leaderLeases: 'off' }) },
  } as unknown as Client;
}

const run = (options: Partial<BenchOptions>, target = new MemoryTarget(), status = fakeStatus(3)) =>
  runBench(fakeClient(target, status), { ...OPTIONS, ...options }, () => undefined);

describe('runBench', () => {
  beforeEach(useVirtualTime);

  it('rejects a non-default configuration unless --any is set', async () => {
    const subject = run({}, new MemoryTarget(), fakeStatus(5, false));
    await expect(subject).rejects.toMatchObject({ code: 'CONFLICT', exitCode: 7 });
    await expect(subject).rejects.toThrow('5 nodes instead of 3, sync is off');
    const report = await run({ any: true }, new MemoryTarget(), fakeStatus(5, false));
    expect(report.deviations).toHaveLength(2);
    expect(formatBenchReport(OPTIONS, report)).toContain('not the default: sync is off');
  });

  it('waits for a new cluster to become healthy', async () => {
    const early = fakeStatus(3);
    const starting = { ...early, cluster: { ...early.cluster, health: 'degraded' } };
    const statuses = [starting, starting, early];
    const client = fakeClient(new MemoryTarget());
    const status = async () => statuses.shift() ?? early;
    const subject = { ...client, admin: { ...client.admin, status } } as unknown as Client;
    const report = await runBench(subject, OPTIONS, () => undefined);
    expect(statuses).toEqual([]);
    expect(report.deviations).toEqual([]);
  });

  it('prefills keys for reads and deletes them afterward', async () => {
    const target = new MemoryTarget();
    const report = await run({ reads: 1 }, target);
    expect(report.result.reads.count).toBeGreaterThan(0);
    expect(report.result.writes.count).toBe(0);
    expect(target.data.size).toBe(0);
  });

  it('limits concurrent deletions, to leave few deduplication records', async () => {
    const target = new MemoryTarget();
    await run({ keys: 4000, reads: 1 }, target);
    expect(target.data.size).toBe(0);
    expect(target.maxDeletions).toBe(4);
  });

  it('retries and records transient errors during prefill', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'rkv-bench-'));
    try {
      const record = join(folder, 'history.jsonl');
      const target = new MemoryTarget();
      const codes = ['OUTCOME_UNKNOWN', 'NO_LEADER'] as const;
      target.nextErrors.push(...codes.map((code) => new RkvError(code, 'an election')));
      const report = await run({ reads: 0.5, verify: true, record }, target);
      expect(report.result.errors).toEqual({});
      expect(report.losses).toEqual([]);
      expect(target.data.size).toBe(0);
      const lines = (await readFile(record, 'utf8')).trim().split('\n').slice(1, -1);
      const results = lines.map((line) => (JSON.parse(line) as { result: string }).result);
      expect(results.filter((result) => result !== 'ok')).toEqual(['unknown', 'refused']);
      const writes = lines.filter((line) => line.includes('"set"'));
      const ids = writes.map((line) => (JSON.parse(line) as { args: string[] }).args[0]);
      expect(new Set(ids).size).toBe(writes.length);
    } finally {
      await rm(folder, { recursive: true });
    }
  });

  it('fails when no request succeeds', async () => {
    const target = new MemoryTarget();
    target.failWith = new RkvError('NO_LEADER', 'no leader');
    const subject = run({ reads: 0.5, timeoutMs: 10 }, target);
    await expect(subject).rejects.toMatchObject({ code: 'NO_LEADER' });
  });

  it('overwrites and deletes existing keys only if their prefix is given', async () => {
    const target = new MemoryTarget();
    await run({ reads: 0.5, keep: true, keyPrefix: 'bench:0000' }, target);
    await run({ reads: 0.5, keep: true }, target);
    const before = new Map(target.data);
    expect(before.size).toBe(2 * OPTIONS.keys);
    await run({ reads: 0.5 }, target);
    expect(target.data).toEqual(before);
    await run({ reads: 0.5, keyPrefix: 'bench:0000' }, target);
    expect(target.data.size).toBe(OPTIONS.keys);
  });

  it('keeps the keys when asked to', async () => {
    const target = new MemoryTarget();
    await run({ reads: 0.5, keep: true }, target);
    expect(target.data.size).toBe(OPTIONS.keys);
  });

  it('verifies acknowledged writes and reports losses', async () => {
    const good = await run({ verify: true });
    expect(good.verified?.acknowledged).toBeGreaterThan(0);
    expect(good.losses).toEqual([]);
    expect(formatBenchReport(OPTIONS, good)).toContain('none lost');
    const bad = new MemoryTarget();
    bad.loseEvery = 5;
    const report = await run({ verify: true }, bad);
    expect(report.losses.length).toBeGreaterThan(0);
    expect(formatBenchReport(OPTIONS, report)).toContain('LOST');
  });

  /** Returns a target that always fails one command. */
  const refusing = (name: string, loseEvery = 0): MemoryTarget => {
    const target = new MemoryTarget();
    target.loseEvery = loseEvery;
    const submit = target.submit.bind(target);
    target.submit = (command, done) => {
      if (command.name !== name) submit(command, done);
      else setImmediate(() => done(new RkvError('NO_LEADER', 'no leader')));
    };
    return target;
  };

  it('detects losses despite keys left by a run with the same seed', async () => {
    const target = new MemoryTarget();
    // With this many keys most are written once, and get the same write ID in both runs.
    const keys = 1_000_000;
    await run({ keys, keep: true, durationMs: 100 }, target);
    target.loseEvery = 1;
    const report = await run({ keys, verify: true, durationMs: 20 }, target);
    expect(report.losses).toHaveLength(report.verified?.keys ?? 0);
    expect(report.losses.length).toBeGreaterThan(0);
  });

  it('reports losses even if cleanup fails', async () => {
    const report = await run({ verify: true, timeoutMs: 10 }, refusing('del', 5));
    expect(report.losses.length).toBeGreaterThan(0);
    expect(report.undeleted).toBe('no leader');
  });

  it('reports unverified results if read-back fails', async () => {
    const report = await run({ verify: true, timeoutMs: 10 }, refusing('get'));
    expect(report).toMatchObject({ verified: null, losses: [], undeleted: null });
    expect(report.unverified).toMatch(/^no leader, after 0 of \d+ keys$/);
    expect(report.result.operations).toBeGreaterThan(0);
    expect(formatBenchReport(OPTIONS, report)).toContain('not verified: no leader');
  });

  it('on abort, records every started operation and deletes the keys', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'rkv-bench-'));
    try {
      const record = join(folder, 'history.jsonl');
      const target = new MemoryTarget();
      const stop = new AbortController();
      const submit = target.submit.bind(target);
      let started = 0;
      target.submit = (command, done) => {
        if (command.name !== 'del') started += 1;
        if (started === 100) stop.abort();
        submit(command, done);
      };
      const options = { ...OPTIONS, durationMs: 3_600_000, record, verify: true };
      const keysAtReport: number[] = [];
      const report = await runBench(fakeClient(target), options, () => undefined, {
        signal: stop.signal,
        report: async () => void keysAtReport.push(target.data.size),
      });
      expect(report).toMatchObject({ interrupted: true, verified: null, unrecorded: null });
      expect(report.result.elapsedMs).toBeLessThan(options.durationMs);
      expect(formatBenchReport(options, report)).toContain('interrupted');
      expect(keysAtReport[0]).toBeGreaterThan(0);
      expect(target.data.size).toBe(0);
      const lines = (await readFile(record, 'utf8')).trim().split('\n');
      expect(lines.at(-1)).toBe(RECORDING_END);
      expect(lines).toHaveLength(started + 2);
    } finally {
      await rm(folder, { recursive: true });
    }
  });

  it('aborts during prefill, even without a leader', async () => {
    const target = new MemoryTarget();
    const stop = new AbortController();
    target.nextErrors.push(...Array.from({ length: 40 }, () => new RkvError('NO_LEADER', 'none')));
    const client = fakeClient(target);
    const subject = runBench(client, { ...OPTIONS, reads: 1 }, () => stop.abort(), {
      signal: stop.signal,
    });
    await expect(subject).resolves.toMatchObject({ interrupted: true, result: { operations: 0 } });
    expect(target.data.size).toBe(0);
  });

  it('rejects --verify with values too small for a write ID', async () => {
    await expect(run({ verify: true, valueBytes: 8 })).rejects.toMatchObject({ code: 'USAGE' });
  });

  it('rejects oversized values up front', async () => {
    const subject = run({ valueBytes: 8 * 1024 * 1024 + 1 });
    await expect(subject).rejects.toMatchObject({ code: 'USAGE' });
  });

  it('writes no keys if the history file cannot be opened', async () => {
    const target = new MemoryTarget();
    const subject = run({ reads: 0.5, record: join(tmpdir(), 'no', 'such', 'folder') }, target);
    await expect(subject).rejects.toMatchObject({ code: 'USAGE' });
    expect(target.data.size).toBe(0);
  });

  it('completes the run if the disk holding the history fills up', async (context) => {
    needsLinux(context, '/dev/full');
    const target = new MemoryTarget();
    const report = await run({ verify: true, record: '/dev/full' }, target);
    expect(report.result.operations).toBeGreaterThan(0);
    expect(report.losses).toEqual([]);
    expect(target.data.size).toBe(0);
    expect(report.unrecorded).toContain('no space left');
  });

  it('records a history in which every value read was written before', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'rkv-bench-'));
    try {
      const record = join(folder, 'history.jsonl');
      await run({ reads: 0.5, record });
      const lines = (await readFile(record, 'utf8')).trim().split('\n').slice(1, -1);
      const history = lines.map(
        (line) => JSON.parse(line) as { op: string; args: string[]; out: { value: string } },
      );
      const written = new Set(history.filter(({ op }) => op === 'set').map(({ args }) => args[0]));
      const read = history.filter(({ op }) => op === 'get');
      expect(read.length).toBeGreaterThan(0);
      expect(read.filter(({ out }) => !written.has(out.value))).toEqual([]);
    } finally {
      await rm(folder, { recursive: true });
    }
  });
});
