/** Leader routing and client-side limits. */
import { describe, expect, it } from 'vitest';
import { systemClock } from '../../src/common/clock.js';
import { RkvError } from '../../src/common/errors.js';
import type { MonoMs } from '../../src/common/time.js';
import { manualClock } from '../support/manual-clock.js';
import { FakeStore, oneNodeTopology } from './support/fake-node.js';
import {
  cleanUpAfterEach,
  connectTo,
  fakeNode,
  twoNodes,
  until,
  writeMany,
} from './support/harness.js';

cleanUpAfterEach();

describe('following leaders', () => {
  it('connects to a leader under sustained use and follows leader changes', async () => {
    const store = new FakeStore();
    const [a, b] = [await fakeNode({ store }), await fakeNode({ store })];
    a.setTopology(twoNodes(a, b, 1));
    b.setTopology(twoNodes(a, b, 1));
    const client = await connectTo([a]);
    await writeMany(client, 1, 7);
    expect([a.requests.length, b.requests.length, b.watchers]).toEqual([7, 0, 0]);
    await writeMany(client, 1, 3);
    await until(() => b.watchers === 1);
    // The client keeps using the first node until the leader's first message has arrived.
    while (b.requests.length === 0) await writeMany(client, 1, 1);
    b.requests.length = 0;
    await writeMany(client, 1, 5);
    expect(b.requests.length).toBe(5);
    for (const node of [a, b]) node.setTopology(twoNodes(a, b, 2, 2));
    await until(() => client.topology?.version === 2);
    a.requests.length = 0;
    await writeMany(client, 1, 5);
    expect(a.requests.length).toBe(5);
  });

  it('retries immediately when a new leader is announced', async () => {
    const node = await fakeNode();
    let rejections = 0;
    node.setHandler((request, respond, store) => {
      respond(rejections++ > 0 ? store.run(request) : new RkvError('NO_LEADER', 'election'));
    });
    // Disable backoff timers, so that only a topology update can trigger the retry.
    const clock = {
      ...systemClock,
      after: (ms: number, run: () => void) =>
        systemClock.after(ms < 1000 ? ms + 1_000_000 : ms, run),
    };
    const client = await connectTo([node], { clock, timeoutMs: 20_000 });
    const write = client.set('k', 'v');
    await until(() => rejections === 1);
    while (node.requests.length === 1) {
      node.setTopology({ ...oneNodeTopology(node.address), version: 2 });
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect((await write).applied).toBe(true);
    expect(node.requests.length).toBe(2);
  });

  it('uses the most recent topology regardless of its version', async () => {
    const store = new FakeStore();
    const [a, b] = [await fakeNode({ store }), await fakeNode({ store })];
    a.setTopology(twoNodes(a, b, 500));
    b.setTopology(twoNodes(a, b, 3));
    const client = await connectTo([a]);
    await writeMany(client, 1, 10);
    await until(() => client.topology?.version === 3);
    a.setTopology(twoNodes(a, b, 501));
    await until(() => client.topology?.version === 501);
  });

  it('ignores the topology of a partitioned node while another is connected', async () => {
    const store = new FakeStore();
    const [a, b] = [await fakeNode({ store }), await fakeNode({ store })];
    a.setTopology(twoNodes(a, b, 500));
    b.setTopology(twoNodes(a, b, 3));
    const client = await connectTo([a]);
    await writeMany(client, 1, 10);
    await until(() => client.topology?.version === 3);
    a.setTopology(twoNodes(a, b, 501));
    await until(() => client.topology?.version === 501);
    const { shards, ...rest } = twoNodes(a, b, 0);
    a.setTopology({ ...rest, shards: shards.map((shard) => ({ ...shard, leader: null })) });
    await until(() => client.topology?.version === 3);
    expect(client.topology?.shards.map(({ leader }) => leader)).toEqual([1, 2]);
  });
});

describe('limits', () => {
  it('matches batched responses to their requests', async () => {
    const node = await fakeNode();
    const client = await connectTo([node]);
    await Promise.all(Array.from({ length: 500 }, (_, i) => client.set(`k${i}`, `${i}`)));
    const values = await Promise.all(Array.from({ length: 500 }, (_, i) => client.get(`k${i}`)));
    expect(values.map((value) => value?.value.toString())).toEqual(
      Array.from({ length: 500 }, (_, i) => `${i}`),
    );
  });

  it('rejects requests above maxPending', async () => {
    const node = await fakeNode();
    node.setHandler(() => undefined);
    const clock = manualClock(undefined, setImmediate);
    const client = await connectTo([node], { maxPending: 2, timeoutMs: 200, clock });
    const calls = [client.get('a'), client.get('b'), client.get('c')];
    const outcomes = Promise.allSettled(calls);
    await until(() => node.requests.length === 2);
    clock.advance(200);
    const [first, second, third] = await outcomes;
    expect(third).toMatchObject({ reason: { code: 'OVERLOADED' } });
    expect(first).toMatchObject({ reason: { code: 'TIMEOUT' } });
    expect(second).toMatchObject({ reason: { code: 'TIMEOUT' } });
  });

  it('keeps a backlog to itself, and does not send what is about to time out', async () => {
    const node = await fakeNode();
    const unanswered: (() => void)[] = [];
    node.setHandler((request, respond, store) =>
      unanswered.push(() => respond(store.run(request))),
    );
    let skippedMs = 0;
    const monotonic = () => (systemClock.monotonic() + skippedMs) as MonoMs;
    const clock = { ...systemClock, monotonic };
    const client = await connectTo([node], { timeoutMs: 60_000, clock });
    const first = Array.from({ length: 4096 }, () => client.incr('first'));
    const late = client.incr('late', 1, { timeoutMs: 2000 }).catch((error) => error);
    const patient = client.incr('patient');
    await until(() => unanswered.length === 4096);
    skippedMs = 1600;
    node.setHandler((request, respond, store) => respond(store.run(request)));
    for (const answer of unanswered) answer();
    await Promise.all([...first, patient]);
    expect(await late).toMatchObject({ code: 'OVERLOADED' });
    expect(await client.get('late')).toBeNull();
  });

  it('splits large batches into several frames', async () => {
    const node = await fakeNode();
    const client = await connectTo([node], { timeoutMs: 20_000 });
    const value = Buffer.alloc(700_000, 'x');
    await Promise.all(Array.from({ length: 30 }, (_, i) => client.set(`k${i}`, value)));
    const values = await Promise.all(Array.from({ length: 30 }, (_, i) => client.get(`k${i}`)));
    expect(values.every((one) => one?.value.equals(value))).toBe(true);
  });
});
