/** Failures between the client and the nodes, and the errors they produce. */
import { getEventListeners } from 'node:events';
import { describe, expect, it } from 'vitest';
import { connect } from '../../src/client/connect.js';
import { RkvError } from '../../src/common/errors.js';
import { FakeStore, oneNodeTopology } from './support/fake-node.js';
import { client, endAfterEach, fakeNode, until } from './support/harness.js';

endAfterEach();

describe('retries', () => {
  it('retries a retryable rejection with the same sequence number', async () => {
    const node = await fakeNode();
    let refusals = 3;
    node.behave((request, answer, store) => {
      if (refusals-- > 0) answer(new RkvError('NO_LEADER', 'election', { shard: 1 }));
      else answer(store.run(request));
    });
    const made = await client([node]);
    expect(await made.incr('n')).toBe(1n);
    const stamps = node.seen.map((request) => request.stamp);
    expect(stamps.length).toBe(4);
    expect(new Set(stamps.map((stamp) => stamp?.sequence))).toEqual(new Set([1]));
  });

  it('does not retry permanent errors or a full disk', async () => {
    const node = await fakeNode();
    const made = await client([node]);
    for (const code of ['WRONG_TYPE', 'FULL', 'NOT_ALLOWED'] as const) {
      node.seen.length = 0;
      node.behave((_request, answer) => answer(new RkvError(code, 'no')));
      await expect(made.set('k', 'v')).rejects.toMatchObject({ code });
      expect(node.seen.length).toBe(1);
    }
  });

  it('reports the last rejection at the deadline', async () => {
    const node = await fakeNode();
    node.behave((_request, answer) => answer(new RkvError('NO_LEADER', 'none', { shard: 3 })));
    const made = await client([node], { timeoutMs: 150 });
    await expect(made.set('k', 'v')).rejects.toMatchObject({
      code: 'NO_LEADER',
      details: { shard: 3 },
    });
  });

  it.each([
    ['one node', 1],
    ['plus an unreachable node', 2],
  ])('reports the last rejection when nodes reject slowly: %s', async (_what, given) => {
    const node = await fakeNode();
    // Like a partitioned node, reject after a delay or at the request deadline.
    node.behave(({ deadline }, answer) => {
      const left = deadline - performance.now();
      setTimeout(() => answer(new RkvError('NO_LEADER', 'none')), Math.min(left, 90));
    });
    const made = await connect({ endpoints: [node.address, '127.0.0.1:1'].slice(0, given) });
    const codes = Array.from({ length: 40 }, (_, i) =>
      made.set('k', 'v', { timeoutMs: 500 + 7 * i }).catch((error) => error.code),
    );
    const late = (await Promise.all(codes)).filter((code) => code !== 'NO_LEADER');
    // Allow a few late responses on a loaded machine.
    expect(late.length).toBeLessThan(4);
    await made.close();
  });

  it('retries in-flight writes on another node and applies them once', async () => {
    const store = new FakeStore();
    const [a, b] = [await fakeNode({ store }), await fakeNode({ store })];
    const made = await client([a, b]);
    // The first node applies writes but never responds.
    a.behave((request) => void store.run(request));
    const counters = Array.from({ length: 20 }, () => made.incr('n'));
    await until(() => a.seen.length === 20);
    await a.door.close(0);
    const values = (await Promise.all(counters)).map(Number).sort((x, y) => x - y);
    expect(values).toEqual(Array.from({ length: 20 }, (_, i) => i + 1));
    expect(store.applied).toBe(20);
    expect(b.seen.length).toBe(20);
  });

  it('keeps the outcome unknown when a retry of a lost attempt is rejected', async () => {
    const store = new FakeStore();
    const [a, b] = [await fakeNode({ store }), await fakeNode({ store })];
    const made = await client([a, b], { timeoutMs: 400 });
    a.behave(() => undefined);
    b.behave((_request, answer) => answer(new RkvError('NO_LEADER', 'none')));
    const write = made.set('k', 'v');
    write.catch(() => undefined);
    await until(() => a.seen.length === 1);
    await a.door.close(0);
    await expect(write).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN', kind: 'unknown' });
  });

  it('reconnects to a restarted node', async () => {
    const a = await fakeNode();
    const made = await client([a]);
    await made.set('k', '1');
    await a.close();
    const write = made.set('k', '2');
    await fakeNode({ store: a.store, listen: a.address });
    expect((await write).applied).toBe(true);
  });

  it('reports UNREACHABLE when all nodes are down and nothing was sent', async () => {
    const a = await fakeNode();
    const made = await client([a], { timeoutMs: 200 });
    await a.close();
    await new Promise((resolve) => setImmediate(resolve));
    await until(() => a.watchers === 0);
    await expect(made.get('k')).rejects.toMatchObject({ code: 'UNREACHABLE' });
  });
});

describe('deadlines and cancellation', () => {
  it('reports OUTCOME_UNKNOWN for a write and TIMEOUT for a read on an unresponsive node', async () => {
    const node = await fakeNode();
    node.behave(() => undefined);
    const made = await client([node]);
    const write = made.set('k', 'v', { timeoutMs: 100 });
    const read = made.get('k', { timeoutMs: 100 });
    await expect(write).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
    await expect(read).rejects.toMatchObject({ code: 'TIMEOUT' });
    const { deadline } = node.seen[0]!;
    expect(deadline - performance.now()).toBeLessThan(100);
  });

  it('expires requests in deadline order', async () => {
    const node = await fakeNode();
    node.behave(() => undefined);
    const made = await client([node]);
    const ended: string[] = [];
    const end = (name: string) => () => void ended.push(name);
    const slow = made.get('slow', { timeoutMs: 300 }).catch(end('slow'));
    const fast = made.get('fast', { timeoutMs: 60 }).catch(end('fast'));
    await Promise.all([slow, fast]);
    expect(ended).toEqual(['fast', 'slow']);
  });

  it('rejects timeouts longer than the deduplication window', async () => {
    const made = await client([await fakeNode()]);
    expect(await made.get('k', { timeoutMs: 10 * 60_000 })).toBeNull();
    await expect(made.get('k', { timeoutMs: 10 * 60_000 + 1 })).rejects.toMatchObject({
      code: 'USAGE',
    });
  });

  it('aborts reads and unsent writes with CANCELLED, and sent writes with OUTCOME_UNKNOWN', async () => {
    const node = await fakeNode();
    node.behave(() => undefined);
    const made = await client([node]);
    await expect(made.get('k', { signal: AbortSignal.abort() })).rejects.toMatchObject({
      code: 'CANCELLED',
    });
    const control = new AbortController();
    const unsent = made.set('k', 'v', { signal: control.signal });
    control.abort();
    await expect(unsent).rejects.toMatchObject({ code: 'CANCELLED' });
    const later = new AbortController();
    const read = made.get('k', { signal: later.signal });
    const write = made.set('k', 'v', { signal: later.signal });
    const outcomes = Promise.allSettled([read, write]);
    await until(() => node.seen.length === 2);
    later.abort(new Error('enough'));
    const [readEnd, writeEnd] = await outcomes;
    expect(readEnd).toMatchObject({ reason: { code: 'CANCELLED' } });
    expect(writeEnd).toMatchObject({ reason: { code: 'OUTCOME_UNKNOWN' } });
  });

  it('shares one abort listener among calls and removes it afterwards', async () => {
    const node = await fakeNode();
    const made = await client([node]);
    const { signal } = new AbortController();
    const calls = Array.from({ length: 20 }, () => made.get('k', { signal }));
    expect(getEventListeners(signal, 'abort').length).toBe(1);
    await Promise.all(calls);
    expect(getEventListeners(signal, 'abort').length).toBe(0);
  });

  it('close rejects pending and later calls', async () => {
    const node = await fakeNode();
    node.behave(() => undefined);
    const made = await client([node]);
    const outcomes = Promise.allSettled([made.get('k'), made.set('k', 'v')]);
    await until(() => node.seen.length === 2);
    await made.close();
    const [read, write] = await outcomes;
    expect(read).toMatchObject({ reason: { code: 'CANCELLED' } });
    expect(write).toMatchObject({ reason: { code: 'OUTCOME_UNKNOWN' } });
    await expect(made.get('k')).rejects.toMatchObject({ code: 'CANCELLED' });
    await until(() => node.watchers === 0);
  });
});

describe('sessions', () => {
  it('sends the lowest pending sequence number as the ack watermark', async () => {
    const node = await fakeNode();
    const held: (() => void)[] = [];
    node.behave((request, answer, store) => {
      if (request.stamp?.sequence === 2) held.push(() => answer(store.run(request)));
      else answer(store.run(request));
    });
    const made = await client([node]);
    await made.set('a', '1');
    const second = made.set('b', '2');
    await made.set('c', '3');
    await made.set('d', '4');
    held[0]!();
    await second;
    await made.set('e', '5');
    const marks = node.seen.map(({ stamp }) => [stamp?.sequence, stamp?.mark]);
    expect(marks).toEqual([
      [1, 1],
      [2, 2],
      [3, 2],
      [4, 2],
      [5, 5],
    ]);
    expect(node.seen.every(({ stamp }) => stamp?.session.length === 16)).toBe(true);
  });

  it.each([
    ['may have been applied keeps its watermark and timestamp', 'OUTCOME_UNKNOWN', 1],
    ['was rejected gets a new watermark and timestamp', 'NO_LEADER', 2],
  ] as const)('a write that %s', async (_what, code, mark) => {
    const node = await fakeNode();
    const held: (() => void)[] = [];
    node.behave((request, answer, store) => {
      const refused = () => answer(new RkvError(code, 'election', { shard: 1 }));
      if (held.length < 2)
        held.push(held.length === 0 ? () => answer(store.run(request)) : refused);
      else answer(store.run(request));
    });
    const made = await client([node]);
    const first = made.set('a', '1');
    const second = made.set('b', '2');
    await until(() => held.length === 2);
    held[0]!();
    await first;
    node.setNow(Date.now() + 60_000);
    node.setTopology(oneNodeTopology(node.address, 2));
    held[1]!();
    await second;
    const marks = node.seen.map(({ stamp }) => [stamp?.sequence, stamp?.mark]);
    expect(marks).toEqual([
      [1, 1],
      [2, 1],
      [2, mark],
    ]);
    const [, once, again] = node.seen.map(({ stamp }) => stamp!.firstAttempt);
    expect(again! - once! > 50_000).toBe(mark === 2);
  });

  it('withholds the watermark while cluster time is behind an earlier write', async () => {
    const node = await fakeNode();
    const ahead = Date.now() + 300_000;
    node.setNow(ahead);
    const made = await client([node]);
    const tell = async (nowMs: number): Promise<void> => {
      node.setNow(nowMs);
      node.setTopology(oneNodeTopology(node.address, 2));
      await made.get('k');
    };
    await made.set('a', '1');
    await tell(Date.now());
    await made.set('b', '2');
    await tell(ahead + 300_000);
    await made.set('c', '3');
    const marks = node.seen.flatMap(({ stamp }) => stamp?.mark ?? []);
    expect(marks).toEqual([1, 1, 3]);
  });

  it('does not withhold the watermark because of a rejected write', async () => {
    const node = await fakeNode();
    node.setNow(Date.now() + 3_600_000);
    const made = await client([node]);
    node.behave((_request, answer) => answer(new RkvError('FULL', 'no space')));
    await expect(made.set('a', '1')).rejects.toMatchObject({ code: 'FULL' });
    node.behave(null);
    node.setNow(Date.now());
    node.setTopology(oneNodeTopology(node.address, 2));
    await made.get('k');
    await made.set('b', '2');
    expect(node.seen.at(-1)?.stamp?.mark).toBe(2);
  });

  it('attaches request IDs to writes only, using cluster time', async () => {
    const node = await fakeNode();
    const made = await client([node]);
    await made.get('k');
    await made.set('k', 'v');
    expect(node.seen[0]!.stamp).toBeNull();
    expect(Math.abs(node.seen[1]!.stamp!.firstAttempt - Date.now())).toBeLessThan(5000);
  });
});

describe('cluster time', () => {
  it('falls back to the local clock if the node has no cluster time yet', async () => {
    const node = await fakeNode();
    node.setNow(null);
    const made = await client([node]);
    await made.set('k', 'v');
    expect(Math.abs(node.seen[0]!.stamp!.firstAttempt - Date.now())).toBeLessThan(5000);
  });

  it('retries writes with a new timestamp after a suspend', async () => {
    const node = await fakeNode();
    const made = await client([node]);
    const later = Date.now() + 3_600_000;
    node.setNow(later);
    node.behave((request, answer, store) => {
      const late = request.stamp!.firstAttempt < later - 600_000;
      answer(late ? new RkvError('EXPIRED', 'below the horizon') : store.run(request));
    });
    const writes = await Promise.all([made.incr('n'), made.incr('n')]);
    expect(writes).toEqual([1n, 2n]);
    expect(node.seen.map(({ stamp }) => stamp?.sequence)).toEqual([1, 2, 1, 2]);
  });

  it.each([
    ['ahead', 3_600_000],
    ['behind', -3_600_000],
  ])('recovers from a node clock that was an hour %s', async (_what, wrong) => {
    const node = await fakeNode();
    node.setNow(Date.now() + wrong);
    const made = await client([node]);
    node.setNow(Date.now());
    let refusals = 2;
    node.behave((request, answer, store) => {
      const isWrong = Math.abs(request.stamp!.firstAttempt - Date.now()) > 600_000;
      if (refusals-- > 0) answer(new RkvError('NO_LEADER', 'election', { shard: 1 }));
      else answer(isWrong ? new RkvError('EXPIRED', 'out of the window') : store.run(request));
    });
    expect(await made.incr('n')).toBe(1n);
  });

  it('keeps the timestamp of a write that may have been applied', async () => {
    const node = await fakeNode();
    const made = await client([node]);
    node.behave((_request, answer) => {
      const code = node.seen.length === 1 ? 'OUTCOME_UNKNOWN' : 'EXPIRED';
      answer(new RkvError(code, 'it took too long'));
    });
    await expect(made.set('k', 'v')).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
    expect(new Set(node.seen.map(({ stamp }) => stamp?.firstAttempt)).size).toBe(1);
    expect(node.seen.length).toBe(2);
  });
});
