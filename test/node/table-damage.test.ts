import { expect, it, vi } from 'vitest';
import { watchTableDamage } from '../../src/node/scrubber.js';

it('restarts a node with a damaged table only if its peers keep a quorum', async () => {
  const checks: (() => Promise<void>)[] = [];
  const clock = { after: (_ms: number, run: () => Promise<void>) => checks.push(run) };
  const failure = { report: vi.fn() };
  const members = [1, 2, 3].map((node) => ({ node, role: 'voter' }));
  const alive = new Set([2, 3]);
  const heartbeats = { isAlive: (node: number) => alive.has(node) };
  const raftStore = { node: 1, replicas: [{ descriptor: { members } }], heartbeats };
  let damage: Error | null = null;
  const tables = { damage: () => damage };
  watchTableDamage({ clock, failure } as never, raftStore as never, { tables } as never);
  await checks.shift()!();
  damage = new Error('Corruption: block checksum mismatch');
  alive.delete(3);
  await checks.shift()!();
  expect(failure.report).not.toHaveBeenCalled();
  alive.add(3);
  await checks.shift()!();
  expect(failure.report).toHaveBeenCalledWith(damage);
});
