import { expect, it } from 'vitest';
import { KeyOrder } from '../../../src/raftstore/replica/key-order.js';

/** Each write is named after its keys. */
function orderOf(...writes: string[]): KeyOrder<string> {
  const order = new KeyOrder<string>();
  for (const write of writes) order.add(write, [...write]);
  return order;
}

it('lets a write go once it is first on all its keys', () => {
  const order = orderOf('aa', 'b', 'abb', 'c');
  expect(['aa', 'b', 'abb', 'c'].filter((write) => !order.isFirst(write))).toEqual(['abb']);
  expect(order.delete('aa')).toEqual([]);
  expect(order.delete('b')).toEqual(['abb']);
  order.delete('abb');
  expect(order.hasAny(['a', 'b'])).toBe(false);
  order.delete('c');
  expect(order.isEmpty).toBe(true);
});

it('keeps the order when a write in the middle is removed', () => {
  const order = orderOf('a', 'ab', 'ac', 'b');
  expect(order.delete('ab')).toEqual(['b']);
  expect(order.delete('a')).toEqual(['ac']);
});
