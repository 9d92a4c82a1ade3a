import { expect, it } from 'vitest';
import { MemoryBudget } from '../../../src/memory/budget.js';
import { SpoolPool } from '../../../src/redis/connection/spool-pool.js';
import { ClientMemory, ClientPool, ClientSlot } from '../../../src/server/client-pool.js';

const MIB = 2 ** 20;

/** Sizes are in MiB. Spools may take half of each. */
function setUp(free: { memory: number; disk: number }) {
  const budget = new MemoryBudget();
  budget.charge('clients', budget.freeBytes - free.memory * MIB);
  const memory = new ClientMemory(budget);
  const clients = new ClientPool({ connections: 100 }, MIB, memory);
  const pool = new SpoolPool(memory, { dir: '', availableBytes: () => free.disk * MIB });
  const evicted: string[] = [];
  /** Spools a reply on a new connection. */
  const reply = (user: string, size: number) => {
    const slot = new ClientSlot(clients, 'host:1', () => evicted.push(`${user} ${size}`));
    slot.setUser(user);
    const spool = { slot, usage: { memory: 0, disk: 0 }, close: (): void => pool.release(spool) };
    for (let i = 0; i < size; i++) pool.reserve(spool, MIB);
    return spool;
  };
  return { memory, evicted, reply };
}

it.each([
  { memory: 0, disk: 40 },
  { memory: 40, disk: 0 },
  { memory: 20, disk: 20 },
])('evicts the largest connection of the largest user, with %j', (free) => {
  const { evicted, reply } = setUp(free);
  reply('app', 8);
  for (const size of [3, 5, 4]) reply('hog', size);
  expect(evicted).toEqual([]);
  reply('other', 5);
  expect(evicted).toEqual(['hog 5']);
});

it('refuses the reply that is itself the largest, and evicts nothing', () => {
  const { evicted, reply } = setUp({ memory: 0, disk: 40 });
  reply('app', 5);
  expect(() => reply('hog', 16)).toThrow('without free disk space');
  expect(evicted).toEqual([]);
});

it('refuses a reply that ties with the largest user, but not a smaller one', () => {
  const ask = (size: number) => {
    // All but the last MiB of both replies fits.
    const { evicted, reply } = setUp({ memory: 0, disk: 2 * (10 + size - 1) });
    reply('hog', 10);
    reply('app', size);
    return evicted;
  };
  expect(ask(9)).toEqual(['hog 10']);
  expect(() => ask(10)).toThrow('without free disk space');
});

it('takes half of the disk, whether or not its own files have been measured yet', () => {
  const free = { memory: 20, disk: 40 };
  const { reply } = setUp(free);
  const first = reply('app', 21);
  expect(first.usage).toEqual({ memory: MIB, disk: 20 * MIB });
  free.disk = 20;
  first.close();
  expect(reply('app', 21).usage).toEqual(first.usage);
});

it("charges memory to the user's account, and frees it once", () => {
  const { memory, reply } = setUp({ memory: 40, disk: 0 });
  const [sent, abandoned] = [reply('app', 3), reply('app', 4)];
  expect(memory.users.byName.get('app')?.bytes).toBe(7 * MIB);
  abandoned.slot.release();
  for (const spool of [sent, sent, abandoned]) spool.close();
  expect([memory.users.bytes, memory.budget.freeBytes]).toEqual([0, 40 * MIB]);
});
