import { describe, expect, it } from 'vitest';
import { MemoryBudget } from '../../src/memory/budget.js';
import { ClientMemory, ClientPool, ClientSlot } from '../../src/server/client-pool.js';

const MIB = 1024 * 1024;

function setUp() {
  const budget = new MemoryBudget(100 * MIB);
  const memory = new ClientMemory(budget);
  const pools = [0, 1].map(() => new ClientPool({ connections: 100 }, MIB, memory));
  const closed: string[] = [];
  const connect = (name: string, user = 'app', api = 0): ClientSlot => {
    const slot = new ClientSlot(pools[api]!, 'host:1', () => closed.push(name));
    slot.setUser(user);
    return slot;
  };
  return { budget, memory, closed, connect };
}

it('adds up a user across APIs, and evicts its largest connection', () => {
  const { budget, memory, closed, connect } = setUp();
  connect('first').charge(35 * MIB);
  connect('second', 'app', 1).charge(36 * MIB);
  connect('innocent', 'other').charge(50 * MIB);
  expect([closed, memory.evictions]).toEqual([['second'], 1]);
  expect(budget.usage().clients).toBe(85 * MIB);
});

it('evicts when another component grows, but keeps room for ordinary requests', async () => {
  const { budget, closed, connect } = setUp();
  connect('large').charge(60 * MIB);
  connect('ordinary').charge(10 * MIB);
  budget.charge('watches', 500 * MIB);
  await expect.poll(() => closed).toEqual(['large']);
});

describe('shared output', () => {
  it('is paid once, until the slowest connection has sent it', () => {
    const { budget, closed, connect } = setUp();
    const [slowest, ...others] = Array.from({ length: 50 }, (_, i) => connect(`${i}`));
    for (const message of [Buffer.alloc(8 * MIB), Buffer.alloc(2 * MIB)])
      for (const slot of [slowest!, ...others]) slot.share(message);
    for (const slot of others) slot.unshare(0);
    slowest!.unshare(2 * MIB + 1);
    expect(budget.usage().clients).toBe(10 * MIB);
    slowest!.unshare(2 * MIB);
    expect(budget.usage().clients).toBe(2 * MIB);
    slowest!.release();
    expect([budget.usage().clients, closed]).toEqual([0, []]);
  });

  it('evicts the slowest connections at the budget', () => {
    const { closed, connect } = setUp();
    const slots = ['fast', 'slow', 'stopped'].map((name) => connect(name));
    for (let i = 0; i < 200; i++) {
      const message = Buffer.allocUnsafe(MIB);
      for (const slot of slots) slot.share(message);
      slots[0]!.unshare(0);
      slots[1]!.unshare(20 * MIB);
    }
    expect(closed).toEqual(['stopped']);
  });
});

it('counts a connection once across its login and eviction, and counts refusals', () => {
  const pool = new ClientPool({ connections: 1 }, MIB, setUp().memory);
  const [first, second] = [1, 2].map(
    (port) => new ClientSlot(pool, `host:${port}`, () => undefined),
  );
  expect([first!.setUser('ann'), second!.setUser('ann')]).toEqual([true, false]);
  expect(pool.metrics).toEqual({ open: 2, accepted: 2, rejected: 1, uploadedBytes: 0 });
  second!.evict('test');
  second!.release();
  expect(pool.makeRoom(false)).toBe(false);
  expect(pool.metrics).toEqual({ open: 1, accepted: 2, rejected: 2, uploadedBytes: 0 });
});
