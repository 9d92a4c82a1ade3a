/**
 * Verified runs of `rkv chaos`. A run saturates two cores, and its verdict is inconclusive below 100
 * operations per second, so no other test may run beside it.
 */
import { readFile } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { expectHealthy, type Report } from '../integration/chaos-support.js';
import { type LocalCluster, useSandbox } from '../integration/support.js';

const sandbox = useSandbox('all');
beforeAll(() => {
  // Speed up the final replica digest comparison.
  sandbox.env.RKV_DIGEST_EVERY_MS = '2s';
});

/** Puts a violation in the failure message, since the history file is deleted after the test. */
const counterexample = async (history: string, code: number | null): Promise<string> =>
  code === 8 ? (await sandbox.rkv(['verify', history])).stdout : '';

/** Long enough that a few outages cannot push the rate below what a conclusive verdict needs. */
const DURATION = '30s';

function expectLinearizable({ verdict, operations }: Report, code: number | null): void {
  expect({ ...verdict, code }).toEqual({ kind: 'linearizable', code: 0 });
  expect(operations.ok).toBeGreaterThan(1_000);
}

describe('a cluster with four shards', () => {
  let cluster: LocalCluster;
  beforeAll(async () => {
    cluster = await sandbox.up(['-n', '3', '--proxied']);
  });
  afterAll(async () => void (await sandbox.rkv(['cluster', 'down', '--name', cluster.name])));

  const everyKey = async () => (await cluster.rkv('scan')).stdout;

  it('stays linearizable under all faults with resharding', async () => {
    const keys = await everyKey();
    const history = sandbox.path('history.jsonl');
    const args = [
      'chaos',
      '--name',
      cluster.name,
      '--duration',
      DURATION,
      '--seed',
      '7',
      '--reshard',
    ];
    const result = await sandbox.rkv([...args, '--verify', '--record', history, '--json']);
    const report = JSON.parse(result.stdout || '{}') as Report;
    expect(await counterexample(history, result.code)).toBe('');
    expect(result.stderr).toBe('');
    expectLinearizable(report, result.code);
    expect(Object.keys(report.faults)).toHaveLength(6);
    const lines = (await readFile(history, 'utf8')).trimEnd().split('\n');
    const parsed = lines.map((line) => JSON.parse(line) as { op?: string; fault?: string });
    const injected = Object.values(report.faults).reduce((sum, one) => sum + one.injected, 0);
    expect(parsed.filter(({ fault }) => fault !== undefined)).toHaveLength(injected);
    expect(new Set(parsed.flatMap(({ op }) => op ?? []))).toEqual(
      new Set(['get', 'set', 'cas', 'append', 'incr', 'del']),
    );
    await expectHealthy(sandbox, cluster);
    expect(await everyKey()).toBe(keys);
  });

  it('stays linearizable through the Redis protocol', { tags: ['nightly'] }, async () => {
    const keys = await everyKey();
    const history = sandbox.path('history.jsonl');
    const args = ['chaos', '--name', cluster.name, '--via', 'redis', '--duration', DURATION];
    const result = await sandbox.rkv([
      ...args,
      '--seed',
      '8',
      '--verify',
      '--record',
      history,
      '--json',
    ]);
    const report = JSON.parse(result.stdout || '{}') as Report & { readonly via: string };
    expect(await counterexample(history, result.code)).toBe('');
    expect(result.stderr).toBe('');
    expect(report.via).toBe('redis');
    expectLinearizable(report, result.code);
    const checked = await sandbox.rkv(['verify', history]);
    expect(checked.code).toBe(0);
    await expectHealthy(sandbox, cluster);
    expect(await everyKey()).toBe(keys);
  });
});

it('a cluster with one shard stays linearizable', { tags: ['nightly'] }, async () => {
  const { name } = await sandbox.up(['--proxied', '--shards', '1']);
  const args = ['chaos', '--name', name, '--via', 'redis', '--duration', DURATION, '--seed', '8'];
  const result = await sandbox.rkv([...args, '--verify', '--json']);
  expect(result.stderr).toBe('');
  expectLinearizable(JSON.parse(result.stdout) as Report, result.code);
});
