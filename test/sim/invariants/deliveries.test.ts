import { expect, it } from 'vitest';
import { Deliveries } from './deliveries.js';

function check(delivered: readonly string[], unknownPops = 0): void {
  const deliveries = new Deliveries();
  deliveries.pushes.set('a', 'ok').set('b', 'ok').set('c', 'unknown').set('d', 'refused');
  deliveries.delivered.push(...delivered);
  deliveries.unknownPops = unknownPops;
  deliveries.check();
}

it('accepts either outcome of an unanswered push or pop', () => {
  expect(() => check(['a', 'b', 'c'], 1)).not.toThrow();
  expect(() => check(['a'], 1)).not.toThrow();
});

it('rejects repeated pushes, repeated pops and refused pushes that took effect', () => {
  expect(() => check(['a', 'b', 'c', 'c'])).toThrow('c was delivered twice');
  expect(() => check([], 1)).toThrow('a,b are missing');
  expect(() => check(['a', 'b', 'd'])).toThrow('d was delivered, but not accepted');
});
