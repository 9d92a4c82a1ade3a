/** Limits and time slicing of pub/sub. */

import { afterEach, describe, expect, it, vi } from 'vitest';
import { MAX_REPLY_ELEMENTS } from '../../../src/api/limits.js';
import { bulk } from '../../../src/api/reply.js';
import { Messenger } from '../../../src/cluster/peers/messenger.js';
import { type SubscriptionKind, Subscriptions } from '../../../src/cluster/pubsub/subscriptions.js';
import { runToEnd, type StepRunner } from '../../../src/common/steps.js';
import { MemoryBudget } from '../../../src/memory/budget.js';
import { ClientSubscriber } from '../../../src/redis/connection/subscriber.js';
import { nodeId } from '../../../src/shard/ids.js';
import { silentErrors } from '../../support/error-reporter.js';
import { isolatedPubSub } from '../support/isolated-pubsub.js';
import { RespClient } from '../support/resp-client.js';
import { type SlowServer, startSlowServer } from '../support/slow-server.js';

const numbered = (count: number, prefix = '') =>
  Array.from({ length: count }, (_, i) => prefix + i);

const scheduler: StepRunner = {
  runTimed: async (work) => work(),
  runSteps: async (steps) => runToEnd(steps),
};

function connect(subscriptions: Subscriptions, user = 'app') {
  const target = { sendPush: vi.fn(), destroy: vi.fn(), warn: vi.fn() };
  const subscriber = new ClientSubscriber(user, { subscriptions, scheduler }, target, () => true);
  const subscribe = (kind: SubscriptionKind, names: readonly string[]) =>
    runToEnd(subscriber.subscribe(kind, names.map(bulk), Boolean, Boolean));
  return { subscriber, subscribe, ...target };
}

const deliver = (subscriptions: Subscriptions, channel: string) =>
  subscriptions.deliver([['channel', bulk(channel), bulk('')]]);

describe('slow patterns', () => {
  const channel = 'a'.repeat(30_000);

  it('disconnect only their subscriber', () => {
    const subscriptions = new Subscriptions(new MemoryBudget());
    const [slow, other] = [connect(subscriptions), connect(subscriptions)];
    slow.subscribe('pattern', [`*${'a'.repeat(10_000)}b`, 'a*']);
    other.subscribe('pattern', ['a*']);
    expect(runToEnd(deliver(subscriptions, channel))).toEqual([1]);
    expect(slow.destroy).toHaveBeenCalledOnce();
    expect(slow.warn).toHaveBeenCalledOnce();
    expect(slow.subscriber.isSubscribed).toBe(false);
    expect(other.sendPush).toHaveBeenCalledOnce();
  });

  it("share one budget among a user's connections, which spares other users", () => {
    const subscriptions = new Subscriptions(new MemoryBudget());
    const hostile = numbered(100, `*${'a'.repeat(100)}`).map((pattern) => {
      const client = connect(subscriptions, 'hostile');
      client.subscribe('pattern', [pattern]);
      return client;
    });
    const other = connect(subscriptions);
    other.subscribe('pattern', ['a*', ...numbered(200, '*:event:')]);
    expect(runToEnd(deliver(subscriptions, channel))).toEqual([1]);
    expect(hostile.filter(({ subscriber }) => subscriber.isSubscribed).length).toBeLessThan(25);
    expect(other.destroy).not.toHaveBeenCalled();
  });
});

it('delivers in steps, once to each client that stays subscribed', () => {
  const subscriptions = new Subscriptions(new MemoryBudget());
  const clients = numbered(3000).map(() => ({
    user: 'app',
    isClosed: false,
    received: 0,
    onMessage() {
      this.received++;
      return true;
    },
    onMessageMissed: expect.unreachable,
    onPatternTooSlow: expect.unreachable,
  }));
  for (const client of clients) subscriptions.add('channel', 'c', client);
  const steps = deliver(subscriptions, 'c');
  expect(steps.next().done).toBe(false);
  const [first, last] = [clients[0]!, clients.at(-1)!];
  for (const client of [first, last]) subscriptions.remove('channel', 'c', client);
  subscriptions.add('channel', 'c', first);
  expect(runToEnd(steps)).toEqual([2999]);
  expect([first.received, last.received]).toEqual([1, 0]);
});

describe('subscription memory', () => {
  it('includes the compiled size of patterns', () => {
    const { subscribe, subscriber } = connect(new Subscriptions(new MemoryBudget()));
    const names = numbered(20, '[a]'.repeat(5000));
    expect(() => subscribe('pattern', names)).toThrow(/connection's subscriptions exceed/);
    expect(subscriber.isSubscribed).toBe(false);
    subscribe('channel', names);
    expect(subscriber.count('channel')).toBe(20);
  });

  it('is limited per user, and returned on closing', () => {
    const subscriptions = new Subscriptions(new MemoryBudget());
    const patterns = ['['.repeat(32_000)];
    const clients = numbered(16).map(() => connect(subscriptions));
    for (const { subscribe } of clients) subscribe('pattern', patterns);
    const late = connect(subscriptions);
    expect(() => late.subscribe('pattern', patterns)).toThrow(/user's subscriptions .* 256 MiB/);
    connect(subscriptions, 'other').subscribe('pattern', patterns);
    clients[0]!.subscriber.close();
    late.subscribe('pattern', patterns);
  });
});

it('refuses to list too many channels, but lists those that match a pattern', async () => {
  const pubsub = isolatedPubSub(
    new Messenger(nodeId(1), { call: vi.fn() }, silentErrors()),
    scheduler,
  );
  const { subscriber } = connect(pubsub.subscriptions);
  for (const name of numbered(MAX_REPLY_ELEMENTS + 1))
    pubsub.subscriptions.add('channel', name, subscriber);
  await expect(pubsub.queries.listNames(['channel', null], 'node')).rejects.toThrow(
    /at most 250000/,
  );
  expect((await pubsub.queries.listNames(['channel', bulk('1234?')], 'node')).size).toBe(10);
});

describe('a command with many names', () => {
  let slow: SlowServer;
  afterEach(() => slow.server.close(0));

  it('lets the event loop turn', async () => {
    slow = await startSlowServer();
    const client = await RespClient.connect(slow.address);
    const other = await RespClient.connect(slow.address);
    const names = numbered(2000, 'x'.repeat(200));
    const expectYields = async (run: () => Promise<unknown>) => {
      const before = slow.yields();
      await run();
      expect(slow.yields() - before).toBeGreaterThan(20);
    };
    const confirmAll = async (command: string) => {
      await client.call(command, ...names);
      for (const _ of names.slice(1)) await client.next();
    };
    await expectYields(() => confirmAll('SUBSCRIBE'));
    await expectYields(async () =>
      expect(await other.call('PUBSUB', 'NUMSUB', ...names)).toHaveLength(4000),
    );
    await expectYields(async () => expect(await other.call('PUBSUB', 'CHANNELS')).toEqual(names));
    await expectYields(() => confirmAll('UNSUBSCRIBE'));
  });
});
