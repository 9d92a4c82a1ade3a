import { expect, it } from 'vitest';
import type { GroupId } from '../../src/common/ids.js';
import { Scheduler } from '../../src/raftstore/scheduler.js';
import type { Log } from '../../src/storage/wal/log.js';
import { manualClock } from '../support/manual-clock.js';

it('runs slow commands one at a time and in turn, while Raft continues', () => {
  const clock = manualClock();
  const groups = [1, 2, 3] as GroupId[];
  const processed: GroupId[] = [];
  const executed: GroupId[] = [];
  const replica = (group: GroupId) => ({
    process() {
      processed.push(group);
      if (scheduler.postponeCommands(group)) return;
      executed.push(group);
      clock.stall(300);
      scheduler.wake(group);
    },
  });
  const scheduler: Scheduler = new Scheduler({
    clock,
    wal: {} as Log,
    transport: { flush: () => undefined },
    replicas: new Map(groups.map((group) => [group, replica(group)])),
    ticker: { resumeFullRate: () => undefined },
    readBatcher: { beginIteration: () => undefined },
    onReplicaFatal: (_, error) => expect.fail(String(error)),
  });
  scheduler.start();
  scheduler.wakeAll();
  clock.runDeferred();
  expect(new Set(processed)).toEqual(new Set(groups));
  expect(executed).toEqual([1]);
  for (let i = 0; i < 3; i++) {
    clock.advance(100);
    clock.runDeferred();
  }
  expect(executed).toEqual([1, 2, 3, 1]);
});
