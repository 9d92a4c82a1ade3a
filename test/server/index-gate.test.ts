/** The gates and the credits of three nodes, with indexers that the test controls. */

import { describe, expect, it } from 'vitest';
import { LINEARIZABLE } from '../../src/api/request.js';
import type { Messenger } from '../../src/cluster/peers/messenger.js';
import type { Requester, Routed, RoutedResponse } from '../../src/cluster/router/types.js';
import { WriteCredits } from '../../src/cluster/search/write-credits.js';
import type { EpochMs, MonoMs } from '../../src/common/time.js';
import { commandRequest } from '../../src/kv/request.js';
import { IndexGate } from '../../src/server/index-gate.js';
import { type NodeId, nodeId, storagePrefix } from '../../src/shard/ids.js';
import type { IndexDefinition } from '../../src/storage/store/index/types.js';
import { manualClock } from '../support/manual-clock.js';

const INDEX = { id: 7, name: 'docs', keyType: 2, prefixes: ['doc:'] } as unknown as IndexDefinition;
const LIMIT = 100_000;
const TEXT = 'x'.repeat(10_000);

interface Client {
  readonly session?: string;
  readonly requester?: Requester;
  readonly done?: (response: RoutedResponse) => void;
}

function createCluster(leaders = [1]) {
  const clock = manualClock();
  const handlers = new Map<NodeId, (request: unknown) => unknown>();
  const network = { calls: 0, isDown: false };
  const sent: string[] = [];
  const inFlight: ((response: RoutedResponse) => void)[] = [];
  const createNode = (id: number) => {
    const node = nodeId(id);
    const define = (_name: string, _encoding: string, handler: (request: unknown) => unknown) => {
      handlers.set(node, handler);
      return async (to: NodeId, request: unknown) => {
        network.calls++;
        if (!network.isDown) handlers.get(to)?.(request);
      };
    };
    let onStep = (): void => undefined;
    const backlog = { indexId: 7, storagePrefix: storagePrefix(id), bytes: 0, indexedKeys: 0 };
    const credits = new WriteCredits({
      clock,
      messenger: { node, define: define as Messenger['define'] },
      indexes: {
        definitions: new Map([[INDEX.id, INDEX]]),
        backlogs: [backlog],
        limits: { delayWritesBytes: LIMIT },
        onStep(listener) {
          onStep = listener;
        },
      },
      livePeers: () => [1, 2, 3].filter((other) => other !== id).map(nodeId),
      leads: () => leaders.includes(id),
    });
    const execute = ({ work }: Routed, done: (typeof inFlight)[number]): void => {
      sent.push(work.kind === 'command' ? `${work.name} ${work.args[0]}` : '');
      inFlight.push(done);
    };
    const gate = new IndexGate(clock, credits, { shedRequests: 0 }, { execute });
    /** Ends a step of the indexer, which leaves this backlog. */
    const step = (bytes: number): void => {
      backlog.bytes = Math.max(0, bytes);
      backlog.indexedKeys++;
      onStep();
    };
    const send = (text: string, { session, requester, done }: Client = {}): Routed => {
      const [name = '', ...args] = text.split(' ');
      const routed: Routed = {
        work: commandRequest({ name, database: 0, args: args.map((arg) => Buffer.from(arg)) }),
        requestId: session
          ? { session, sequence: 1, ackWatermark: 0, firstAttemptAt: 0 as EpochMs }
          : null,
        read: LINEARIZABLE,
        deadline: (clock.monotonic() + 5000) as MonoMs,
        requester: requester ?? { hasLeft: false, isPatient: true },
      };
      gate.execute(routed, done ?? (() => undefined));
      return routed;
    };
    return { backlog, step, send };
  };
  const nodes = [createNode(1), createNode(2), createNode(3)] as const;
  /** Lets time pass while node 1's indexer works, but stays at this backlog. */
  const stayAt = (bytes: number, ms: number): void => {
    for (let passed = 0; passed < ms; passed += 100) {
      nodes[0].step(bytes);
      clock.advance(100);
    }
  };
  return { clock, nodes, network, sent, inFlight, stayAt, send: nodes[1].send };
}

describe('writes to the keys of an index', () => {
  it("wait on every node until the leader's indexer has caught up, however long that takes", () => {
    const { nodes, sent, send, stayAt } = createCluster();
    stayAt(2 * LIMIT, 100);
    const held = send('hset doc:1 f v');
    nodes[2].send('hset doc:2 f v');
    stayAt(2 * LIMIT, 20_000);
    expect(sent).toEqual([]);
    stayAt(0, 100);
    expect(sent).toEqual(['hset doc:1', 'hset doc:2']);
    expect(held.deadline).toBeGreaterThan(25_000);
  });

  it('cause no calls and no timers before and after a backlog', () => {
    const { clock, network, stayAt } = createCluster();
    stayAt(LIMIT, 1000);
    expect(network.calls).toBe(0);
    stayAt(2 * LIMIT, 100);
    stayAt(0, 1200);
    expect(clock.pendingTimers).toBe(0);
  });

  it('do not delay reads, or writes to other keys', () => {
    const { sent, send, stayAt } = createCluster();
    stayAt(2 * LIMIT, 100);
    const requester = { hasLeft: false };
    send('hset doc:1 f v', { session: 'a', requester });
    send('hget doc:1 f');
    send('hset other f v', { session: 'b' });
    send('set other v', { requester });
    expect(sent).toEqual(['hget doc:1', 'hset other', 'set other']);
  });

  it('keep the order of one session, even across connections', () => {
    const { sent, send, stayAt } = createCluster();
    stayAt(2 * LIMIT, 100);
    send(`hset doc:1 f ${TEXT}`, { session: 'a' });
    send('set other v', { session: 'a' });
    stayAt(2 * LIMIT, 200);
    expect(sent).toEqual([]);
    stayAt(0, 100);
    expect(sent).toEqual(['hset doc:1', 'set other']);
  });

  it("pass another connection's bulk load", () => {
    const { inFlight, sent, send, stayAt } = createCluster();
    stayAt(2 * LIMIT, 100);
    const requester = { hasLeft: false, isPatient: true };
    for (let i = 0; i < 500; i++) send(`hset doc:${i} f ${TEXT}`, { requester });
    stayAt(LIMIT - 1, 100);
    expect(sent).toEqual(['hset doc:0']);
    send('hset doc:checkout f v');
    inFlight[0]!(1);
    stayAt(LIMIT - 1, 100);
    expect(sent[1]).toBe('hset doc:checkout');
  });

  it('do not get the room of those in flight, unless these are stuck', () => {
    const { sent, send, stayAt } = createCluster();
    stayAt(2 * LIMIT, 100);
    for (let i = 0; i < 300; i++) send(`hset doc:${i} f ${TEXT}`);
    stayAt(0.6 * LIMIT, 900);
    expect(sent).toHaveLength(4);
    stayAt(0.6 * LIMIT, 300);
    expect(sent).toHaveLength(8);
  });

  it('are limited before the first grant, and pass as the earlier ones are answered', () => {
    const { clock, inFlight, sent, send } = createCluster();
    for (let i = 0; i < 300; i++) send(`hset doc:${i} f ${TEXT}`);
    send(`set other ${TEXT}`);
    expect(sent).toHaveLength(20);
    expect(sent.at(-1)).toBe('set other');
    for (const done of inFlight.splice(0)) done(1);
    clock.runDeferred();
    expect(sent).toHaveLength(39);
  });

  it('wait as soon as the backlog is too large, even in the middle of a step', () => {
    const { clock, nodes, sent, send } = createCluster();
    nodes[0].step(LIMIT / 2);
    nodes[0].backlog.bytes = 2 * LIMIT;
    clock.advance(25);
    send('hset doc:1 f v');
    expect(sent).toEqual([]);
  });

  it("ignore a follower's backlog", () => {
    const { nodes, sent, send } = createCluster();
    nodes[1].step(2 * LIMIT);
    send('hset doc:1 f v');
    expect(sent).toHaveLength(1);
  });

  it.each(['is stuck', 'is cut off'])('flow again if the indexer %s', (fault) => {
    const { clock, network, sent, send, stayAt } = createCluster();
    stayAt(2 * LIMIT, 100);
    send('hset doc:1 f v');
    network.isDown = fault === 'is cut off';
    clock.advance(network.isDown ? 1100 : 5100);
    send('hset doc:2 f v');
    expect(sent).toHaveLength(2);
  });

  it.each([
    [2, ['hset doc:1'], []],
    [50, [], ['OVERLOADED']],
  ])('with a deadline wait for half of it, at %i times the limit', (ratio, passed, errors) => {
    const { sent, send, stayAt } = createCluster();
    const codes: unknown[] = [];
    const done = (response: RoutedResponse) => codes.push((response as { code: string }).code);
    stayAt(ratio * LIMIT, 100);
    send('hset doc:1 f v', { requester: { hasLeft: false }, done });
    stayAt(ratio * LIMIT, 2400);
    expect([...sent, ...codes]).toEqual([]);
    stayAt(ratio * LIMIT, 200);
    expect([sent, codes]).toEqual([passed, errors]);
  });

  it('keep all indexers busy and their backlogs bounded, if all nodes fall behind at once', () => {
    const { clock, nodes, inFlight } = createCluster([1, 2, 3]);
    let [written, errors, highest] = [0, 0, 0];
    const write = (writer: number): void => {
      const done = (response: RoutedResponse): void => {
        if (response !== 1) errors++;
        nodes[written++ % 3]!.backlog.bytes += TEXT.length;
        write(writer);
      };
      nodes[writer % 3]!.send(`hset doc:${writer} f ${TEXT}`, { done });
    };
    for (let writer = 0; writer < 300; writer++) write(writer);
    // Each indexer manages one document in 20 ms.
    for (let ms = 0; ms < 20_000; ms += 20) {
      for (const done of inFlight.splice(0)) done(1);
      for (const { backlog, step } of nodes) step(backlog.bytes - TEXT.length);
      clock.advance(20);
      if (ms > 5000) highest = Math.max(highest, ...nodes.map(({ backlog }) => backlog.bytes));
    }
    expect(errors).toBe(0);
    expect(highest).toBeLessThan(2 * LIMIT);
    expect(written).toBeGreaterThan(2900);
  });
});
