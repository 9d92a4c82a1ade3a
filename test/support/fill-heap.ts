/**
 * Fills a small heap with clients that hold twice what they are charged. Prints how many survive the
 * evictions, and exits once the budget has recovered.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { MAX_HEAP_BYTES, MemoryBudget } from '../../src/memory/budget.js';
import { monitorMemory } from '../../src/memory/gc.js';
import { ClientMemory, ClientPool, ClientSlot } from '../../src/server/client-pool.js';

const CLIENTS = 100;
const HELD_BYTES = (1.2 * MAX_HEAP_BYTES) / CLIENTS;

// The reserve is so large that resident memory never counts as `other`.
const budget = new MemoryBudget(2 ** 30, 2 ** 32);
const memory = new ClientMemory(budget);
const pool = new ClientPool({ connections: CLIENTS }, 0, memory);
const held = new Map<ClientSlot, number[]>();
monitorMemory(budget, () => 0);
for (let i = 0; i < CLIENTS; i++) {
  const slot: ClientSlot = new ClientSlot(pool, 'host:1', () => held.delete(slot));
  held.set(slot, Array(Math.floor(HELD_BYTES / 8)).fill(0));
  slot.setUser('user');
  slot.charge(Math.floor(HELD_BYTES / 2));
}
// The monitor measures the old generation, and V8 has promoted a varying share of the arrays so far.
for (let i = 0; i < 2; i++) gc!();
while (memory.evictions === 0) await sleep(10);
const remaining = held.size;
for (const slot of held.keys()) slot.evict('done');
while (budget.usage().other > 0) await sleep(10);
console.info(remaining);
