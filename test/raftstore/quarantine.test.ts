import { describe, expect, it, vi } from 'vitest';
import type { MonoMs } from '../../src/common/time.js';
import type { StateMachine } from '../../src/kv/state-machine.js';
import type { RaftStoreContext } from '../../src/raftstore/context.js';
import { Quarantine } from '../../src/raftstore/quarantine.js';
import { groupId } from '../../src/shard/ids.js';

const GROUP = groupId(1);
const MACHINE = {} as StateMachine;

function createQuarantine(quarantined: boolean): Quarantine {
  const replica = { quarantined, self: 1, quarantine: () => undefined };
  const components = { replicas: new Map([[GROUP, replica]]) };
  const deps = {
    clock: { monotonic: () => 0 as MonoMs },
    logError: () => undefined,
  };
  return new Quarantine({ ...components, ...deps } as unknown as RaftStoreContext);
}

describe('opening a received snapshot', () => {
  it('fails if corruption is reported while it opens', async () => {
    for (const quarantined of [true, false]) {
      const quarantine = createQuarantine(quarantined);
      const opening = quarantine.openVerified(GROUP, async () => {
        quarantine.add(GROUP, 'corrupt record in the snapshot');
        return MACHINE;
      });
      await expect(opening).rejects.toMatchObject({ code: 'CORRUPT' });
    }
  });

  it('ignores corruption reported earlier', async () => {
    const quarantine = createQuarantine(true);
    quarantine.add(GROUP, 'corrupt record in the old data');
    quarantine.add(groupId(2), 'corrupt record in another group');
    expect(await quarantine.openVerified(GROUP, async () => MACHINE)).toBe(MACHINE);
  });
});

describe('appends while disk space is critical', () => {
  it('are dropped, and a possibly smaller snapshot is requested instead', () => {
    const requested: number[] = [];
    const replica = (bytes: number) => ({
      self: 3,
      stateMachine: { state: { counts: () => ({ bytes }) } },
    });
    const replicas = new Map([1, 2, 3].map((group) => [groupId(group), replica(group - 1)]));
    const health = { acceptsAppends: false };
    const store = { makeRoom: vi.fn() };
    const components = { health, store, replicas, leaders: { get: () => 2 }, node: 1 };
    let now = 0;
    const deps = {
      clock: { monotonic: () => now as MonoMs },
      peers: {
        requestSnapshot: (_to: number, { group }: { group: number }) => void requested.push(group),
      },
    };
    const quarantine = new Quarantine({ ...components, ...deps } as unknown as RaftStoreContext);
    const tick = () => {
      now += 1_000;
      quarantine.onTick();
      return requested.splice(0);
    };
    expect(tick()).toEqual([]);
    // Group 1 is empty, so a snapshot cannot free any space.
    for (const group of [1, 2])
      expect(quarantine.admitMessage(groupId(group), 'append')).toBe(false);
    expect(quarantine.admitMessage(groupId(3), 'heartbeat')).toBe(true);
    expect(store.makeRoom).toHaveBeenCalledTimes(2);
    expect(tick()).toEqual([2]);
    expect(tick()).toEqual([]);
    quarantine.admitMessage(groupId(3), 'append');
    health.acceptsAppends = true;
    expect(quarantine.admitMessage(groupId(2), 'append')).toBe(true);
    expect(tick()).toEqual([]);
  });
});
