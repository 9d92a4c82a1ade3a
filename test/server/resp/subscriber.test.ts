import { expect, it, vi } from 'vitest';
import { Subscriptions } from '../../../src/cluster/pubsub/subscriptions.js';
import { bulk } from '../../../src/common/reply.js';
import { ClientSubscriber } from '../../../src/server/resp/subscriber.js';

function subscribe(subscriptions: Subscriptions, patterns: readonly string[]) {
  const target = { sendPush: vi.fn(), destroy: vi.fn() };
  const subscriber = new ClientSubscriber(subscriptions, target);
  for (const pattern of patterns) subscriber.subscribe('pattern', pattern);
  return { subscriber, ...target };
}

it.each([
  [1, 10_000],
  [20, 50],
])('disconnects only the owner of %i slow patterns of length %i', (count, length) => {
  const subscriptions = new Subscriptions();
  const patterns = Array.from({ length: count }, (_, i) => `*${'a'.repeat(length)}${i}`);
  const slow = subscribe(subscriptions, [...patterns, 'a*']);
  const other = subscribe(subscriptions, ['a*']);
  expect(subscriptions.deliver(['channel', bulk('a'.repeat(30_000)), bulk('')])).toBe(1);
  expect(slow.destroy).toHaveBeenCalledOnce();
  expect(slow.subscriber.isSubscribed).toBe(false);
  expect(other.sendPush).toHaveBeenCalledOnce();
});

it('counts the compiled size of patterns against the limit', () => {
  const { subscriber } = subscribe(new Subscriptions(), []);
  const classes = Array.from({ length: 5000 }, (_, i) => `[${i}]`).join('');
  const names = Array.from({ length: 20 }, (_, i) => i + classes);
  expect(subscriber.hasCapacityFor('channel', names)).toBe(true);
  expect(subscriber.hasCapacityFor('pattern', names)).toBe(false);
});
