import { expect, it } from 'vitest';
import type { Message } from '../../src/raft/types.js';
import { PROMISE_MS, VotePromises } from '../../src/raftstore/vote-promises.js';
import { groupId } from '../../src/shard/ids.js';
import { manualClock } from '../support/manual-clock.js';

const GROUP = groupId(1);

function setup() {
  const clock = manualClock();
  const promises = new VotePromises({ clock });
  promises.onBootstrap();
  const receive = (round: number, noPromise: boolean): boolean => {
    promises.onMessage(GROUP, { kind: 'heartbeat', term: 1, round, noPromise } as Message);
    return promises.holds(GROUP);
  };
  return { clock, receive };
}

it('promises for an unmarked message, even if its round has arrived in a marked one', () => {
  const { receive } = setup();
  expect([receive(1, true), receive(1, false)]).toEqual([false, true]);
});

it('neither shortens nor extends a promise for a marked message', () => {
  const { clock, receive } = setup();
  receive(1, false);
  clock.advance(PROMISE_MS - 1);
  expect(receive(2, true)).toBe(true);
  clock.advance(1);
  expect(receive(3, true)).toBe(false);
});
