/** Replicas that are not believed, or have no room. */
import { describe, expect, it } from 'vitest';
import { groupId, type MonoMs } from '../../src/common/ids.js';
import type { StateMachine } from '../../src/kv/types.js';
import { Quarantine } from '../../src/raftstore/quarantine.js';
import type { RaftStore } from '../../src/raftstore/raft-store.js';
import type { RaftStoreDeps } from '../../src/raftstore/types.js';

const GROUP = groupId(1);
const MACHINE = {} as StateMachine;

function fencingOf(fenced: boolean): Quarantine {
  const replica = { fenced, self: 1, fence: () => undefined };
  const host = { replicas: new Map([[GROUP, replica]]) } as unknown as RaftStore;
  const parts = {
    clock: { monotonic: () => 0 as MonoMs },
    say: () => undefined,
  } as unknown as RaftStoreDeps;
  return new Quarantine(host, parts);
}

describe('rows that a snapshot has brought', () => {
  it('are refused when something is found wrong with them before the replica stands on them', async () => {
    for (const fenced of [true, false]) {
      const fencing = fencingOf(fenced);
      const opening = fencing.openVerified(GROUP, async () => {
        fencing.add(GROUP, 'a row behind the start is wrong');
        return MACHINE;
      });
      await expect(opening).rejects.toMatchObject({ code: 'CORRUPT' });
    }
  });

  it('are taken whatever was wrong with those before them', async () => {
    const fencing = fencingOf(true);
    fencing.add(GROUP, 'a row of before');
    fencing.add(groupId(2), 'a row of another');
    expect(await fencing.openVerified(GROUP, async () => MACHINE)).toBe(MACHINE);
  });
});

describe('entries on a disk without room for them', () => {
  it('are not taken, and the leader is asked for a copy instead, which may be smaller', () => {
    const asked: number[] = [];
    const replica = (bytes: number) => ({
      self: 3,
      machine: { state: { counts: () => ({ bytes }) } },
    });
    const replicas = new Map([1, 2, 3].map((group) => [groupId(group), replica(group - 1)]));
    const duties = { takesAppends: false };
    const host = { duties, replicas, leaders: { of: () => 2 }, node: 1 };
    let now = 0;
    const parts = {
      clock: { monotonic: () => now as MonoMs },
      peers: { requestSnapshot: (_to: number, group: number) => void asked.push(group) },
    };
    const fencing = new Quarantine(host as unknown as RaftStore, parts as unknown as RaftStoreDeps);
    const tick = () => {
      now += 1_000;
      fencing.onTick();
      return asked.splice(0);
    };
    expect(tick()).toEqual([]);
    // There is nothing to be won where there is nothing.
    for (const group of [1, 2]) expect(fencing.admitMessage(groupId(group), 'append')).toBe(false);
    expect(fencing.admitMessage(groupId(3), 'heartbeat')).toBe(true);
    expect(tick()).toEqual([2]);
    expect(tick()).toEqual([]);
    fencing.admitMessage(groupId(3), 'append');
    duties.takesAppends = true;
    expect(fencing.admitMessage(groupId(2), 'append')).toBe(true);
    expect(tick()).toEqual([]);
  });
});
