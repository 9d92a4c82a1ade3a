import { expect, it } from 'vitest';
import { NormalLatency, type Probe } from './normal-latency.js';

const probes = (node: number, ...latencies: number[]): Probe[] =>
  latencies.map((latencyMs) => ({ node, kind: 'GET', sentAt: 0, latencyMs, error: null }));
const check = (unaffected: Probe[]) => () =>
  new NormalLatency().check([...probes(1, 0, 0, 0), ...probes(2, 2, 2, 2)], unaffected);

it('accepts a former leader that is now as slow as a follower', () => {
  expect(check([...probes(1, 2, 3, 20), ...probes(2, 0, 0, 0)])).not.toThrow();
});

it('rejects one slow node, one stall, one error, and a phase without probes', () => {
  expect(check([...probes(1, 1, 1, 1), ...probes(2, 5)])).toThrow('median of GET on node 2');
  expect(check(probes(1, 1, 1, 100))).toThrow('took 100.0 ms');
  expect(check([{ ...probes(1, 1)[0]!, error: 'no reply' }])).toThrow('no reply');
  expect(check([])).toThrow('one phase only');
});
