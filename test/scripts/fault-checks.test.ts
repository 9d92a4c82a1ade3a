/** Checks that the fault harness detects the violations it looks for. */
import { describe, expect, it } from 'vitest';
import { compareDigests } from '../../scripts/faults/kill-loop.js';
import { AppendWorkload, checkValue, readBack } from '../../scripts/faults/workload.js';

describe('checkValue', () => {
  const record = { key: 'k', expected: '1.1;1.2;1.3;', indeterminate: '' };

  it('accepts the acknowledged writes, with or without a last write of unknown outcome', () => {
    expect(checkValue(record, '1.1;1.2;1.3;')).toBeNull();
    expect(checkValue({ ...record, indeterminate: '1.4;' }, '1.1;1.2;1.3;')).toBeNull();
    expect(checkValue({ ...record, indeterminate: '1.4;' }, '1.1;1.2;1.3;1.4;')).toBeNull();
    expect(checkValue({ key: 'k', expected: '', indeterminate: '' }, null)).toBeNull();
  });

  it('reports a lost write', () => {
    expect(checkValue(record, '1.1;1.3;')).toContain('lost 1.2');
    expect(checkValue(record, null)).toContain('lost 1.1, 1.2, 1.3');
  });

  it('reports a duplicated, reordered or refused write', () => {
    for (const value of ['1.1;1.2;1.2;1.3;', '1.2;1.1;1.3;', '1.1;1.2;1.3;9.9;']) {
      expect(checkValue(record, value)).toContain('duplicated, reordered or refused');
    }
  });
});

describe('AppendWorkload', () => {
  it('matches a correct store and detects a deleted key', async () => {
    const store = new Map<string, string>();
    let calls = 0;
    const workload = new AppendWorkload(async (key, token) => {
      calls += 1;
      if (calls % 50 === 0) return 'refused';
      if (calls % 70 !== 0) store.set(key, (store.get(key) ?? '') + token);
      if (calls >= 1_000) workload.stop();
      return calls % 70 === 0 || calls % 90 === 0 ? 'unknown' : 'ok';
    });
    await workload.run(4);
    expect(workload.stats.snapshot().ok).toBeGreaterThan(900);
    expect(workload.stats.snapshot().refused).toBeGreaterThan(0);
    expect(workload.stats.snapshot().unknown).toBeGreaterThan(0);
    const read = async (key: string) => store.get(key) ?? null;
    expect(await readBack(workload.records, read, 'here')).toEqual([]);
    const victim = workload.records.find(({ expected }) => expected !== '');
    store.delete(victim?.key ?? '');
    expect(await readBack(workload.records, read, 'here')).toHaveLength(1);
  });
});

describe('compareDigests', () => {
  const member = (value: string, index: number) => ({ digest: { index, value } });
  const status = (...members: ReturnType<typeof member>[]) => ({ shards: [{ id: 1, members }] });
  const after = new Map([[1, 8]]);

  it('waits for a common index beyond the last write, then compares', async () => {
    const statuses = [
      status(member('a', 8), member('b', 8)),
      status(member('a', 8), member('b', 9)),
      status(member('a', 9), member('a', 9), member('a', 9)),
    ];
    const digests = compareDigests(async () => statuses.shift()!, after);
    expect(await digests).toEqual({ compared: 1, violations: [] });
  });

  it('reports a shard whose replicas differ', async () => {
    const { violations } = await compareDigests(
      async () => status(member('a', 9), member('b', 9)),
      after,
    );
    expect(violations.join()).toContain('shard 1: digests differ');
  });
});
