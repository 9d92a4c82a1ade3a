import { expect, it } from 'vitest';
import { interleave, Results } from '../../scripts/bench/compare.js';

it('alternates between systems until all have finished', async () => {
  async function* generate(...values: number[]) {
    yield* values;
  }
  const order: string[] = [];
  const runs = new Map(Object.entries({ a: generate(1, 2, 3), b: generate(1) }));
  for await (const [name, value] of interleave(runs)) order.push(`${name}${value}`);
  expect(order).toEqual(['a1', 'b1', 'a2', 'a3']);
});

it('reports the ratio of medians and the worst error count', () => {
  const results = new Results(['new', 'old']);
  for (const rate of [900, 30, 20]) results.add('new', { workload: 'SET', metrics: { rate } });
  for (const rate of [10, 30]) results.add('old', { workload: 'SET', metrics: { rate } });
  for (const errors of [0, 7, 0]) results.add('new', { workload: 'SET', metrics: { errors } });
  expect(results.toMarkdown().split('\n').slice(2)).toEqual([
    '| SET | rate | 30 | 20 | 1.5 |',
    '| SET | errors | 7 | - | - |',
  ]);
});

it('notices when systems reply differently', () => {
  const results = new Results(['a', 'b']);
  for (const system of results.systems) {
    results.add(system, { workload: 'GET', metrics: {}, replyDigest: 'same' });
    results.add(system, { workload: 'SORT', metrics: {}, replyDigest: system });
  }
  expect([...results.disagreements]).toEqual(['SORT']);
});
