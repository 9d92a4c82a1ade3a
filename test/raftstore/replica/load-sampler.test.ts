import { describe, expect, it } from 'vitest';
import { toKeyId } from '../../../src/kv/entry/intent.js';
import { batchRequest, commandRequest, groupRequest } from '../../../src/kv/request.js';
import { LoadSampler } from '../../../src/raftstore/replica/load-sampler.js';
import { BUCKETS, keyBucket } from '../../../src/shard/slot.js';

const all = { first: 0, last: BUCKETS - 1 };
const get = (key: string, database = 0) =>
  commandRequest({
    name: 'get',
    database,
    args: [Buffer.from(key)],
  });

/** Sends one request in `every` to the hot key and the rest to distinct keys. */
function sampledLoad(every: number, hot = 'hot'): LoadSampler {
  const sampler = new LoadSampler(7);
  for (let i = 0; i < 200_000; i++) sampler.record(i % every === 0 ? get(hot, 2) : get(`k${i}`));
  return sampler;
}

describe('LoadSampler', () => {
  it('finds the hottest key and estimates its share', () => {
    const [first, ...others] = sampledLoad(4).hottest(5);
    expect(first).toMatchObject({ key: 'hot', database: 2 });
    expect(first?.part).toBeGreaterThan(0.18);
    expect(first?.part).toBeLessThan(0.32);
    expect(others).toEqual([]);
  });

  it('reports no hot keys for a uniform load or too few samples', () => {
    const uniform = new LoadSampler(1);
    for (let i = 0; i < 200_000; i++) uniform.record(get(`k${i % 5_000}`));
    expect(uniform.hottest(5)).toEqual([]);
    const sparse = new LoadSampler(1);
    for (let i = 0; i < 1_000; i++) sparse.record(get('hot'));
    expect(sparse.hottest(5)).toEqual([]);
    expect(sparse.bestSplitPoint(all)).toBeNull();
  });

  it('forgets keys that are no longer hot', () => {
    const sampler = sampledLoad(2, 'old');
    for (let i = 0; i < 400_000; i++) sampler.record(get(i % 2 === 0 ? 'new' : `k${i}`));
    expect(sampler.hottest(5).map(({ key }) => key)).toEqual(['new']);
  });

  it('finds the split point that best balances the load', () => {
    const even = sampledLoad(1_000_000).bestSplitPoint(all);
    expect(Math.abs((even?.bucket ?? 0) - BUCKETS / 2)).toBeLessThan(40);
    expect(even?.lighterFraction).toBeGreaterThan(0.45);
    const bucket = keyBucket(Buffer.from('hot'));
    const single = sampledLoad(1).bestSplitPoint(all);
    expect(single?.lighterFraction).toBe(0);
    const skewed = sampledLoad(2).bestSplitPoint({ first: bucket, last: BUCKETS - 1 });
    expect(skewed?.bucket).toBe(bucket + 1);
  });

  it('counts each command of a pipeline', () => {
    const sampler = new LoadSampler(3);
    const group = groupRequest(Array(9).fill(get('pipelined')));
    for (let i = 0; i < 2_000; i++) for (const work of [group, get('single')]) sampler.record(work);
    expect(sampler.commands).toBe(20_000);
    expect(sampler.hottest(1)).toMatchObject([{ key: 'pipelined', part: expect.closeTo(0.9, 1) }]);
  });

  it('counts the reads and writes of a mixed pipeline and its transactions', () => {
    const sampler = new LoadSampler(3);
    const incr = commandRequest({ name: 'incr', database: 0, args: [Buffer.from('n')] });
    sampler.record(groupRequest([get('a'), incr, get('b'), batchRequest([get('c'), incr])]));
    expect(sampler.totals).toEqual({ reads: 3, writes: 2 });
  });

  it('samples the keys of a cross-shard transaction, but not their validation', () => {
    const sampler = new LoadSampler(3);
    const items = (key: string) => [
      { bucket: 5, key: toKeyId({ database: 2, key }), maxValueBytes: 0 },
    ];
    const lock = {
      id: 't',
      leaseMs: 1,
      mode: 'exclusive',
      waits: true,
      ranges: [],
      growsData: false,
    } as const;
    for (let i = 0; i < 5_000; i++) {
      sampler.record({ kind: 'lock', ...lock, items: items('written') });
      sampler.record({ kind: 'read-keys', onLocked: 'wait', items: items('read') });
      sampler.record({ kind: 'read-keys', onLocked: 'fail', items: items('validated') });
    }
    const hottest = sampler.hottest(5).map(({ database, key }) => `${database} ${key}`);
    expect(hottest.sort()).toEqual(['2 read', '2 written']);
    expect(sampler.totals).toEqual({ reads: 5_000, writes: 5_000 });
    sampler.record({
      kind: 'lock',
      ...lock,
      items: [{ ...items('read')[0]!, isShared: true }, { bucket: 6 }],
    });
    expect(sampler.totals).toEqual({ reads: 5_001, writes: 5_000 });
  });

  it('samples multi-key commands and ignores keyless ones', () => {
    const sampler = new LoadSampler(3);
    const mget = commandRequest({
      name: 'mget',
      database: 0,
      args: ['a', 'b'].map((k) => Buffer.from(k)),
    });
    for (let i = 0; i < 100_000; i++) sampler.record(mget);
    expect(
      sampler
        .hottest(5)
        .map(({ key }) => key)
        .sort(),
    ).toEqual(['a', 'b']);
    expect(() =>
      sampler.record(commandRequest({ name: 'dbsize', database: 0, args: [] })),
    ).not.toThrow();
  });
});
