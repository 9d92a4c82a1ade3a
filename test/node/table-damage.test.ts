import { expect, it, vi } from 'vitest';
import { watchTableDamage } from '../../src/node/store-rebuild.js';
import { Quarantine } from '../../src/raftstore/quarantine.js';
import { groupId } from '../../src/shard/ids.js';
import { StoreFailed } from '../../src/storage/engine/ordered-store.js';
import { BackgroundTasks } from '../../src/storage/store/gc/context.js';
import { manualClock } from '../support/manual-clock.js';

const DAMAGE = new StoreFailed('read', new Error('Corruption: block checksum mismatch'));
const HEALTHY = { group: 1, quarantined: false };

it.each([
  ['down', null],
  ['quarantined', { groups: [{ ...HEALTHY, quarantined: true }] }],
  ['rebuilding', { groups: [{ ...HEALTHY, group: 0 }] }],
])('does not restart a node with a damaged table while a peer is %s', async (_state, report) => {
  const checks: (() => Promise<void>)[] = [];
  const clock = { after: (_ms: number, run: () => Promise<void>) => checks.push(run) };
  const failure = { report: vi.fn() };
  const logger = { error: vi.fn() };
  const members = [1, 2, 3].map((node) => ({ node, role: 'voter' }));
  const healthy = { groups: [HEALTHY] };
  let third: typeof report = healthy;
  const cluster = {
    node: 1,
    meta: { metadata: { nodes: [1, 2, 3].map((id) => ({ id })) } },
    raftStore: {
      replicas: [{ group: 1, descriptor: { members } }],
      heartbeats: { isAlive: () => true },
    },
    localReport: () => healthy,
    peers: { status: async (node: number) => (node === 3 ? third : healthy) },
  };
  let damage: Error | null = null;
  const tables = { damage: () => damage };
  watchTableDamage({ clock, failure, logger } as never, cluster as never, { tables } as never);
  await checks.shift()!();
  damage = DAMAGE;
  third = report;
  for (let i = 0; i < 2; i++) await checks.shift()!();
  expect(failure.report).not.toHaveBeenCalled();
  expect(logger.error).toHaveBeenCalledOnce();
  third = healthy;
  await checks.shift()!();
  expect(failure.report).toHaveBeenCalledWith(DAMAGE);
});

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
