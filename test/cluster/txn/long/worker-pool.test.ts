import { expect, it, vi } from 'vitest';
import { MIN_WORKER_BYTES } from '../../../../src/cluster/txn/long/protocol.js';
import { fakeLongCommands } from './fake-long-commands.js';

const MIB = 1024 * 1024;

it('trims the heap only before a worker allocates a large buffer', () => {
  const { workers, memory } = fakeLongCommands({}, 1024 * MIB).queue;
  memory.trimHeap = vi.fn();
  const worker = workers.take(MIN_WORKER_BYTES)!;

  for (let mib = 64; mib <= 512; mib += 32)
    expect(workers.tryReserve(worker, mib * MIB)).toBe(true);
  expect(workers.tryReserve(worker, 2048 * MIB)).toBe(false);
  expect(memory.trimHeap).not.toHaveBeenCalled();

  expect(workers.tryReserve(worker, 768 * MIB)).toBe(true);
  expect(memory.trimHeap).toHaveBeenCalledOnce();
});

it('trims the heap for a command that starts with a large reservation', () => {
  const { workers, memory } = fakeLongCommands({}, 1024 * MIB).queue;
  memory.trimHeap = vi.fn();

  // A command that was refused 320 MiB queues again for twice as much.
  const worker = workers.take(640 * MIB)!;
  expect(workers.tryReserve(worker, 320 * MIB)).toBe(true);

  expect(memory.trimHeap).toHaveBeenCalledOnce();
});

it('keeps one idle worker for longer, while memory is plentiful', async () => {
  const { queue, clock } = fakeLongCommands({}, 1024 * MIB);
  const started = [1, 2].map(() => queue.workers.take(MIN_WORKER_BYTES)!);
  for (const worker of started) await queue.workers.putIdle(worker);
  clock.advance(60_000);
  expect(started).toMatchObject([{ isUsable: false }, { isUsable: true }]);

  queue.memory.charge('clients', 800 * MIB);
  clock.advance(10_000);
  expect(started[1]!.isUsable).toBe(false);
});
