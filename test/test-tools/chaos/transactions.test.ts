import { setImmediate as nextIteration } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { RkvError } from '../../../src/common/errors.js';
import { TransactionWorkload } from '../../../src/test-tools/chaos/transactions.js';
import type { TransactionStep } from '../../../src/test-tools/chaos/workload-client.js';

type Data = Map<string, string>;
type Steps = readonly TransactionStep[];

const apply = (data: Data, steps: Steps): string[] =>
  steps.map(([name, key, operand]) => {
    const value = data.get(key) ?? '';
    if (name === 'append') data.set(key, value + operand);
    if (name === 'incrby') data.set(key, String(Number(value) + operand));
    return value;
  });

/** Runs the workload against a store that uses `misbehave` for every fifth transaction. */
async function anomaliesOf(misbehave: (data: Data, steps: Steps) => string[]): Promise<string> {
  const data: Data = new Map();
  let count = 0;
  const stop = new AbortController();
  const transact = async (steps: Steps) => {
    await nextIteration();
    if (++count === 200) stop.abort();
    return (count % 5 === 0 ? misbehave : apply)(data, steps);
  };
  const workload = new TransactionWorkload([{ transact }], '', 1);
  await workload.run(Infinity, stop.signal);
  expect(await workload.readBack()).toBeNull();
  expect(workload.keys).toEqual(expect.arrayContaining([...data.keys()]));
  return workload.check().anomalies.join('\n');
}

const failAfter = (stepCount: number, code: RkvError['code']) => (data: Data, steps: Steps) => {
  apply(data, steps.slice(0, stepCount));
  throw new RkvError(code, 'injected');
};

it.each([0, Infinity])('accepts an unknown outcome after %d steps', async (stepCount) => {
  expect(await anomaliesOf(failAfter(stepCount, 'OUTCOME_UNKNOWN'))).toBe('');
});

it('detects a partly applied transfer', async () => {
  expect(await anomaliesOf(failAfter(1, 'OUTCOME_UNKNOWN'))).toContain('do not add up');
});

it('detects a rejected transaction that was applied', async () => {
  expect(await anomaliesOf(failAfter(Infinity, 'TIMEOUT'))).toContain('G1a');
});

it('detects reads that are serializable but stale', async () => {
  const readInitialState = (data: Data, steps: Steps) =>
    apply(steps.every(([name]) => name === 'get') ? new Map() : data, steps);
  expect(await anomaliesOf(readInitialState)).toContain('in real time');
});
