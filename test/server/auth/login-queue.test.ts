import { expect, it } from 'vitest';
import { LOGIN_LIMITS, LoginQueue } from '../../../src/server/auth/login-queue.js';

/** A queue in which the hosts `a` and `b` have used all their slots. */
function busyQueue() {
  const queue = new LoginQueue();
  for (const host of 'ab'.repeat(LOGIN_LIMITS.slotsPerHost))
    void queue.acquire(host, 'running', { hasLeft: false });
  const events: string[] = [];
  const wait = (host: string, name: string | number, hasLeft = false, digest = `${name}`) =>
    void queue
      .acquire(host, digest, { hasLeft })
      .then((hasSlot) => events.push(`${hasSlot ? 'run' : 'drop'} ${name}`));
  const takeEvents = () => new Promise(setImmediate).then(() => events.splice(0));
  return { queue, wait, takeEvents };
}

it("passes a slot to its host's logins in order, and to abandoned ones last", async () => {
  const { queue, wait, takeEvents } = busyQueue();
  wait('b', 'other');
  wait('a', 'abandoned', true);
  wait('a', 'first');
  wait('a', 'second');
  for (const name of ['first', 'second', 'abandoned']) {
    queue.release('a');
    expect(await takeEvents()).toEqual([`run ${name}`]);
  }
  queue.clear();
  expect(await takeEvents()).toEqual(['drop other']);
});

it('keeps an abandoned login ahead of a later one with the same credentials', async () => {
  const { queue, wait, takeEvents } = busyQueue();
  wait('a', 'guess', true);
  wait('a', 'abandoned', true, 'same');
  wait('a', 'reconnected', false, 'same');
  for (const name of ['abandoned', 'reconnected', 'guess']) {
    queue.release('a');
    expect(await takeEvents()).toEqual([`run ${name}`]);
  }
});

it.each(['waiting', 'abandoned'] as const)(
  'limits the %s logins at the expense of the busiest host',
  async (kind) => {
    const { wait, takeEvents } = busyQueue();
    for (let i = 1; i <= LOGIN_LIMITS[kind]; i++) wait('a', i, kind === 'abandoned');
    expect(await takeEvents()).toEqual([]);
    wait('b', 'other', kind === 'abandoned');
    expect(await takeEvents()).toEqual([`drop ${LOGIN_LIMITS[kind]}`]);
  },
);
