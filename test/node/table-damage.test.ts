import { expect, it, vi } from 'vitest';
import { Quarantine } from '../../src/raftstore/quarantine.js';
import { groupId } from '../../src/shard/ids.js';
import { StoreFailed } from '../../src/storage/engine/ordered-store.js';
import { BackgroundTasks } from '../../src/storage/store/gc/context.js';
import { manualClock } from '../support/manual-clock.js';

const DAMAGE = new StoreFailed('read', new Error('Corruption: block checksum mismatch'));

it('does not stop the node when garbage collection reads a damaged table', async () => {
  const onFatal = vi.fn();
  const tasks = new BackgroundTasks(manualClock(), onFatal);
  const diskError = new StoreFailed('read', new Error('IO error'));
  for (const error of [DAMAGE, diskError]) tasks.run(() => Promise.reject(error));
  await tasks.wait();
  expect(onFatal.mock.calls).toEqual([[diskError]]);
});

it('stops only the replica that cannot continue because of a damaged table', () => {
  const replica = { quarantine: vi.fn() };
  const context = { replicas: { get: () => replica }, logError: vi.fn(), onFatal: vi.fn() };
  new Quarantine(context as never).onReplicaFatal(groupId(1), DAMAGE);
  expect(replica.quarantine).toHaveBeenCalled();
  expect(context.onFatal).not.toHaveBeenCalled();
});
