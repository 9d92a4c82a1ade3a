/** Failures between the client and the nodes, and the errors they produce. */
import { getEventListeners } from 'node:events';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Dispatcher } from '../../src/client/dispatcher.js';
import type { PendingRequest } from '../../src/client/pending-request.js';
import { RkvError } from '../../src/common/errors.js';
import { manualClock } from '../support/manual-clock.js';
import { type FakeNode, FakeStore, oneNodeTopology } from './support/fake-node.js';
import { cleanUpAfterEach, connectTo, fakeNode, loopIterations, until } from './support/harness.js';

cleanUpAfterEach();

/** Connects a client whose clock advances only when the test asks. */
async function connectWithManualClock(nodes: readonly FakeNode[]) {
  const clock = manualClock(undefined, setImmediate);
  const client = await connectTo(nodes, { clock });
  const submit = vi.spyOn(Dispatcher.prototype, 'submit');
  onTestFinished(() => submit.mockRestore());
  const pending = () =>
    submit.mock.results
      .map(({ value }) => value as PendingRequest)
      .filter(({ completed }) => !completed);
  /**
   * Advances the clock until all requests have completed. Time stands still while a request or
   * response is on the network, so that a slow machine cannot make it miss its deadline.
   *
   * @param heldCount - Returns how many requests the nodes have received and not answered.
   */
  async function settle(heldCount = () => 0): Promise<void> {
    while (pending().length > 0) {
      await loopIterations(1);
      if (pending().filter(({ sent }) => sent).length <= heldCount()) clock.advance(2);
    }
  }
  return { client, clock, settle };
}

describe('retries', () => {
  it('retries a retryable rejection with the same sequence number', async () => {
    const node = await fakeNode();
    let rejections = 3;
    node.setHandler((request, respond, store) => {
      if (rejections-- > 0) respond(new RkvError('NO_LEADER', 'election', { shard: 1 }));
      else respond(store.run(request));
    });
    const client = await connectTo([node]);
    expect(await client.incr('n')).toBe(1n);
    const requestIds = node.requests.map((request) => request.requestId);
    expect(requestIds.length).toBe(4);
    expect(new Set(requestIds.map((requestId) => requestId?.sequence))).toEqual(new Set([1]));
  });

  it('does not retry permanent errors or a full disk', async () => {
    const node = await fakeNode();
    const client = await connectTo([node]);
    for (const code of ['WRONG_TYPE', 'FULL', 'NOT_ALLOWED'] as const) {
      node.requests.length = 0;
      node.setHandler((_request, respond) => respond(new RkvError(code, 'no')));
      await expect(client.set('k', 'v')).rejects.toMatchObject({ code });
      expect(node.requests.length).toBe(1);
    }
  });

  it('reports the last rejection at the deadline', async () => {
    const node = await fakeNode();
    node.setHandler((_request, respond) =>
      respond(new RkvError('NO_LEADER', 'none', { shard: 3 })),
    );
    const { client, settle } = await connectWithManualClock([node]);
    const write = client.set('k', 'v', { timeoutMs: 150 }).catch((error) => error);
    await settle();
    expect(await write).toMatchObject({ code: 'NO_LEADER', details: { shard: 3 } });
  });

  it.each([
    ['one node', 1],
    ['plus an unreachable node', 2],
  ])('reports the last rejection when nodes reject slowly: %s', async (_what, given) => {
    const node = await fakeNode();
    const nodes = [node, { ...node, address: '127.0.0.1:1' }].slice(0, given);
    const { client, clock, settle } = await connectWithManualClock(nodes);
    let heldCount = 0;
    // Like a partitioned node, reject after a delay or at the request deadline.
    node.setHandler(({ deadline }, respond) => {
      const left = Math.max(0, deadline - performance.now());
      heldCount++;
      clock.after(Math.min(left, 90), () => {
        heldCount--;
        respond(new RkvError('NO_LEADER', 'none'));
      });
    });
    const codes = Array.from({ length: 40 }, (_, i) =>
      client.set('k', 'v', { timeoutMs: 500 + 7 * i }).catch((error) => error.code),
    );
    await settle(() => heldCount);
    expect(await Promise.all(codes)).toEqual(Array(40).fill('NO_LEADER'));
  });

  it('retries in-flight writes on another node and applies them once', async () => {
    const store = new FakeStore();
    const [a, b] = [await fakeNode({ store }), await fakeNode({ store })];
    const client = await connectTo([a, b]);
    // The first node applies writes but never responds.
    a.setHandler((request) => void store.run(request));
    const counters = Array.from({ length: 20 }, () => client.incr('n'));
    await until(() => a.requests.length === 20);
    await a.server.close(0);
    const values = (await Promise.all(counters)).map(Number).sort((x, y) => x - y);
    expect(values).toEqual(Array.from({ length: 20 }, (_, i) => i + 1));
    expect(store.applied).toBe(20);
    expect(b.requests.length).toBe(20);
  });

  it.each([
    ['PUBLISH', ['channel', 'message']],
    ['SPUBLISH', ['channel', 'message']],
    ['FT.CURSOR', ['READ', 'index', 1]],
  ])('does not resend a %s whose reply is lost', async (name, args) => {
    const [a, b] = [await fakeNode(), await fakeNode()];
    const client = await connectTo([a, b]);
    a.setHandler(() => undefined);
    const published = client.call(name, args).catch((error) => error);
    await until(() => a.requests.length === 1);
    await a.server.close(0);
    expect(await published).toMatchObject({ code: 'OUTCOME_UNKNOWN' });
    expect(b.requests).toEqual([]);
  });

  it('keeps the outcome unknown when a retry of a lost attempt is rejected', async () => {
    const store = new FakeStore();
    const [a, b] = [await fakeNode({ store }), await fakeNode({ store })];
    const { client, settle } = await connectWithManualClock([a, b]);
    a.setHandler(() => undefined);
    b.setHandler((_request, respond) => respond(new RkvError('NO_LEADER', 'none')));
    const write = client.set('k', 'v', { timeoutMs: 400 });
    write.catch(() => undefined);
    await until(() => a.requests.length === 1);
    await a.server.close(0);
    await until(() => b.requests.length > 0);
    await settle();
    await expect(write).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN', kind: 'unknown' });
  });

  it('reconnects to a restarted node', async () => {
    const a = await fakeNode();
    const client = await connectTo([a]);
    await client.set('k', '1');
    await a.close();
    const write = client.set('k', '2');
    await fakeNode({ store: a.store, listen: a.address });
    expect((await write).applied).toBe(true);
  });

  it('reports UNREACHABLE when all nodes are down and nothing was sent', async () => {
    const a = await fakeNode();
    const client = await connectTo([a]);
    const onBroken = vi.spyOn(Dispatcher.prototype, 'onBroken');
    onTestFinished(() => onBroken.mockRestore());
    await a.close();
    // Until the client has seen its stream end, it would still send the request.
    await until(() => onBroken.mock.calls.length > 0);
    await expect(client.get('k', { timeoutMs: 200 })).rejects.toMatchObject({
      code: 'UNREACHABLE',
    });
  });
});

describe('deadlines and cancellation', () => {
  it('reports OUTCOME_UNKNOWN for a write and TIMEOUT for a read on an unresponsive node', async () => {
    const node = await fakeNode();
    node.setHandler(() => undefined);
    const { client, clock } = await connectWithManualClock([node]);
    const write = client.set('k', 'v', { timeoutMs: 100 });
    const read = client.get('k', { timeoutMs: 100 });
    await until(() => node.requests.length === 2);
    clock.advance(100);
    await expect(write).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
    await expect(read).rejects.toMatchObject({ code: 'TIMEOUT' });
    const { deadline } = node.requests[0]!;
    expect(deadline - performance.now()).toBeLessThan(100);
  });

  it('expires requests in deadline order', async () => {
    const node = await fakeNode();
    node.setHandler(() => undefined);
    const { client, settle } = await connectWithManualClock([node]);
    const ended: string[] = [];
    const end = (name: string) => () => void ended.push(name);
    const slow = client.get('slow', { timeoutMs: 300 }).catch(end('slow'));
    const fast = client.get('fast', { timeoutMs: 60 }).catch(end('fast'));
    await Promise.all([slow, fast, settle(() => node.requests.length)]);
    expect(ended).toEqual(['fast', 'slow']);
  });

  it('rejects timeouts longer than the deduplication window', async () => {
    const client = await connectTo([await fakeNode()]);
    expect(await client.get('k', { timeoutMs: 10 * 60_000 })).toBeNull();
    await expect(client.get('k', { timeoutMs: 10 * 60_000 + 1 })).rejects.toMatchObject({
      code: 'USAGE',
    });
  });

  it('aborts reads and unsent writes with CANCELLED, and sent writes with OUTCOME_UNKNOWN', async () => {
    const node = await fakeNode();
    node.setHandler(() => undefined);
    const client = await connectTo([node]);
    await expect(client.get('k', { signal: AbortSignal.abort() })).rejects.toMatchObject({
      code: 'CANCELLED',
    });
    const control = new AbortController();
    const unsent = client.set('k', 'v', { signal: control.signal });
    control.abort();
    await expect(unsent).rejects.toMatchObject({ code: 'CANCELLED' });
    const later = new AbortController();
    const read = client.get('k', { signal: later.signal });
    const write = client.set('k', 'v', { signal: later.signal });
    const outcomes = Promise.allSettled([read, write]);
    await until(() => node.requests.length === 2);
    later.abort(new Error('enough'));
    const [readEnd, writeEnd] = await outcomes;
    expect(readEnd).toMatchObject({ reason: { code: 'CANCELLED' } });
    expect(writeEnd).toMatchObject({ reason: { code: 'OUTCOME_UNKNOWN' } });
  });

  it('shares one abort listener among calls and removes it afterwards', async () => {
    const node = await fakeNode();
    const client = await connectTo([node]);
    const { signal } = new AbortController();
    const calls = Array.from({ length: 20 }, () => client.get('k', { signal }));
    expect(getEventListeners(signal, 'abort').length).toBe(1);
    await Promise.all(calls);
    expect(getEventListeners(signal, 'abort').length).toBe(0);
  });

  it('close rejects pending and later calls', async () => {
    const node = await fakeNode();
    node.setHandler(() => undefined);
    const client = await connectTo([node]);
    const outcomes = Promise.allSettled([client.get('k'), client.set('k', 'v')]);
    await until(() => node.requests.length === 2);
    await client.close();
    const [read, write] = await outcomes;
    expect(read).toMatchObject({ reason: { code: 'CANCELLED' } });
    expect(write).toMatchObject({ reason: { code: 'OUTCOME_UNKNOWN' } });
    await expect(client.get('k')).rejects.toMatchObject({ code: 'CANCELLED' });
    await until(() => node.watchers === 0);
  });
});

describe('sessions', () => {
  it('sends the lowest pending sequence number as the ack watermark', async () => {
    const node = await fakeNode();
    const held: (() => void)[] = [];
    node.setHandler((request, respond, store) => {
      if (request.requestId?.sequence === 2) held.push(() => respond(store.run(request)));
      else respond(store.run(request));
    });
    const client = await connectTo([node]);
    await client.set('a', '1');
    const second = client.set('b', '2');
    await client.set('c', '3');
    await client.set('d', '4');
    held[0]!();
    await second;
    await client.set('e', '5');
    const watermarks = node.requests.map(({ requestId }) => [
      requestId?.sequence,
      requestId?.ackWatermark,
    ]);
    expect(watermarks).toEqual([
      [1, 1],
      [2, 2],
      [3, 2],
      [4, 2],
      [5, 5],
    ]);
    expect(node.requests.every(({ requestId }) => requestId?.session.length === 16)).toBe(true);
  });

  it.each([
    ['may have been applied keeps its watermark and timestamp', 'OUTCOME_UNKNOWN', 1],
    ['was rejected gets a new watermark and timestamp', 'NO_LEADER', 2],
  ] as const)('a write that %s', async (_what, code, mark) => {
    const node = await fakeNode();
    const held: (() => void)[] = [];
    node.setHandler((request, respond, store) => {
      const refused = () => respond(new RkvError(code, 'election', { shard: 1 }));
      if (held.length < 2)
        held.push(held.length === 0 ? () => respond(store.run(request)) : refused);
      else respond(store.run(request));
    });
    const client = await connectTo([node]);
    const first = client.set('a', '1');
    const second = client.set('b', '2');
    await until(() => held.length === 2);
    held[0]!();
    await first;
    node.setNow(Date.now() + 60_000);
    node.setTopology(oneNodeTopology(node.address, 2));
    held[1]!();
    await second;
    const watermarks = node.requests.map(({ requestId }) => [
      requestId?.sequence,
      requestId?.ackWatermark,
    ]);
    expect(watermarks).toEqual([
      [1, 1],
      [2, 1],
      [2, mark],
    ]);
    const [, once, again] = node.requests.map(({ requestId }) => requestId!.firstAttemptAt);
    expect(again! - once! > 50_000).toBe(mark === 2);
  });

  it('withholds the watermark while cluster time is behind an earlier write', async () => {
    const node = await fakeNode();
    const ahead = Date.now() + 300_000;
    node.setNow(ahead);
    const client = await connectTo([node]);
    const pushClusterTime = async (nowMs: number): Promise<void> => {
      node.setNow(nowMs);
      node.setTopology(oneNodeTopology(node.address, 2));
      await client.get('k');
    };
    await client.set('a', '1');
    await pushClusterTime(Date.now());
    await client.set('b', '2');
    await pushClusterTime(ahead + 300_000);
    await client.set('c', '3');
    const watermarks = node.requests.flatMap(({ requestId }) => requestId?.ackWatermark ?? []);
    expect(watermarks).toEqual([1, 1, 3]);
  });

  it("tells the cluster's Unix time after its wall clocks have jumped back", async () => {
    const DAY_MS = 86_400_000;
    const node = await fakeNode();
    node.setNow(100 * DAY_MS, -DAY_MS);
    const client = await connectTo([node]);
    expect(Math.round(client.clusterTime() / DAY_MS)).toBe(99);
  });

  it('does not withhold the watermark because of a rejected write', async () => {
    const node = await fakeNode();
    node.setNow(Date.now() + 3_600_000);
    const client = await connectTo([node]);
    node.setHandler((_request, respond) => respond(new RkvError('FULL', 'no space')));
    await expect(client.set('a', '1')).rejects.toMatchObject({ code: 'FULL' });
    node.setHandler(null);
    node.setNow(Date.now());
    node.setTopology(oneNodeTopology(node.address, 2));
    await client.get('k');
    await client.set('b', '2');
    expect(node.requests.at(-1)?.requestId?.ackWatermark).toBe(2);
  });

  it('attaches request IDs to writes only, using cluster time', async () => {
    const node = await fakeNode();
    const client = await connectTo([node]);
    await client.get('k');
    await client.set('k', 'v');
    expect(node.requests[0]!.requestId).toBeNull();
    expect(Math.abs(node.requests[1]!.requestId!.firstAttemptAt - Date.now())).toBeLessThan(5000);
  });
});

describe('cluster time', () => {
  it('falls back to the local clock if the node has no cluster time yet', async () => {
    const node = await fakeNode();
    node.setNow(null);
    const client = await connectTo([node]);
    await client.set('k', 'v');
    expect(Math.abs(node.requests[0]!.requestId!.firstAttemptAt - Date.now())).toBeLessThan(5000);
  });

  it('retries writes with a new timestamp after a suspend', async () => {
    const node = await fakeNode();
    const client = await connectTo([node]);
    const later = Date.now() + 3_600_000;
    node.setNow(later);
    node.setHandler((request, respond, store) => {
      const late = request.requestId!.firstAttemptAt < later - 600_000;
      respond(late ? new RkvError('EXPIRED', 'below the horizon') : store.run(request));
    });
    const writes = await Promise.all([client.incr('n'), client.incr('n')]);
    expect(writes).toEqual([1n, 2n]);
    expect(node.requests.map(({ requestId }) => requestId?.sequence)).toEqual([1, 2, 1, 2]);
  });

  it.each([
    ['ahead', 3_600_000],
    ['behind', -3_600_000],
  ])('recovers from a node clock that was an hour %s', async (_what, wrong) => {
    const node = await fakeNode();
    node.setNow(Date.now() + wrong);
    const client = await connectTo([node]);
    node.setNow(Date.now());
    let rejections = 2;
    node.setHandler((request, respond, store) => {
      const isWrong = Math.abs(request.requestId!.firstAttemptAt - Date.now()) > 600_000;
      if (rejections-- > 0) respond(new RkvError('NO_LEADER', 'election', { shard: 1 }));
      else respond(isWrong ? new RkvError('EXPIRED', 'out of the window') : store.run(request));
    });
    expect(await client.incr('n')).toBe(1n);
  });

  it('keeps the timestamp of a write that may have been applied', async () => {
    const node = await fakeNode();
    const client = await connectTo([node]);
    node.setHandler((_request, respond) => {
      const code = node.requests.length === 1 ? 'OUTCOME_UNKNOWN' : 'EXPIRED';
      respond(new RkvError(code, 'it took too long'));
    });
    await expect(client.set('k', 'v')).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
    expect(new Set(node.requests.map(({ requestId }) => requestId?.firstAttemptAt)).size).toBe(1);
    expect(node.requests.length).toBe(2);
  });
});
