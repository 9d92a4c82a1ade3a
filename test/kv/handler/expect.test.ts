import { expect, it, vi } from 'vitest';
import { OVER_BUDGET, shortBudget } from '../../../src/kv/handler/budget.js';
import { longBudget, MemoryKeyspace } from '../support/memory-keyspace.js';

const COMMANDS = ['mset', 'mget', 'del', 'exists'];
/** The cheapest arguments: one missing key, over and over. */
const ARGS = Array.from({ length: 100 }, () => '');

it.each(COMMANDS)('%s stays short with exactly the steps that it needs', (name) => {
  const measured = new MemoryKeyspace();
  measured.budget = longBudget();
  const reply = measured.run(name, ...ARGS);
  const keyspace = new MemoryKeyspace();
  keyspace.budget = shortBudget(measured.steps);
  expect(keyspace.run(name, ...ARGS)).toEqual(reply);
  expect(keyspace.steps).toBe(measured.steps);
});

it.each(COMMANDS)('%s becomes long before it opens a key', (name) => {
  const keyspace = new MemoryKeyspace();
  keyspace.budget = shortBudget(5000);
  const meta = vi.spyOn(keyspace, 'meta');
  expect(() => keyspace.run(name, ...ARGS)).toThrow(OVER_BUDGET);
  expect(meta).not.toHaveBeenCalled();
});
