import { describe, expect, it } from 'vitest';
import { LINEARIZABLE } from '../../../src/api/request.js';
import type { Messenger } from '../../../src/cluster/peers/messenger.js';
import type { Routed } from '../../../src/cluster/router/types.js';
import { IndexBackPressure } from '../../../src/cluster/search/back-pressure.js';
import type { EpochMs, MonoMs } from '../../../src/common/time.js';
import { commandRequest } from '../../../src/kv/request.js';
import { type NodeId, nodeId, storagePrefix } from '../../../src/shard/ids.js';
import { SegmentKeys } from '../../../src/storage/store/index/encoding.js';
import { manualClock } from '../../support/manual-clock.js';

const INDEX = { id: 7, name: 'docs', keyType: 2, prefixes: ['doc:'], args: [] };
const BACKLOG = [new SegmentKeys(storagePrefix(1), INDEX.id)];

/** Two nodes. Node 1 leads the index's shard, and the clients are on node 2. */
function createCluster() {
  const clock = manualClock();
  const handlers = new Map<NodeId, (request: never) => unknown>();
  const createNode = (id: number) => {
    const node = nodeId(id);
    const define = ((_name: string, _encoding: unknown, handler: (request: never) => unknown) => {
      handlers.set(node, handler);
      return async (to: NodeId, request: never) => handlers.get(to)?.(request);
    }) as unknown as Messenger['define'];
    let step = (): void => undefined;
    const indexes = {
      definitions: new Map([[INDEX.id, INDEX]]),
      backlogged: [] as SegmentKeys[],
      onStep(listener: () => void) {
        step = listener;
      },
    };
    const backPressure = new IndexBackPressure({
      clock,
      messenger: { node, define },
      indexes,
      livePeers: () => [nodeId(3 - id)],
      leads: () => id === 1,
    });
    const finishStep = (backlogged: SegmentKeys[]): void => {
      indexes.backlogged = backlogged;
      step();
    };
    return { backPressure, finishStep };
  };
  const [leader, follower] = [createNode(1), createNode(2)];
  const sent: string[] = [];
  const router = follower.backPressure.guard({
    execute: ({ work }) =>
      void sent.push(work.kind === 'command' ? `${work.name} ${work.args[0]}` : ''),
  });
  const send = (text: string, session?: string): Routed => {
    const [name = '', ...args] = text.split(' ');
    const routed: Routed = {
      work: commandRequest({ name, database: 0, args: args.map((arg) => Buffer.from(arg)) }),
      requestId: session
        ? { session, sequence: 1, ackWatermark: 0, firstAttemptAt: 0 as EpochMs }
        : null,
      read: LINEARIZABLE,
      deadline: (clock.monotonic() + 5000) as MonoMs,
      requester: { hasLeft: false, isPatient: true },
    };
    router.execute(routed, () => undefined);
    return routed;
  };
  return { clock, leader, follower, sent, send };
}

describe('back-pressure of an index', () => {
  it("holds writes to its keys on every node until the leader's indexer has caught up", () => {
    const { clock, leader, sent, send } = createCluster();
    leader.finishStep(BACKLOG);
    const held = send('hset doc:1 f v');
    send('hset doc:2 f v');
    clock.advance(300);
    expect(sent).toEqual([]);
    leader.finishStep([]);
    expect(sent).toEqual(['hset doc:1', 'hset doc:2']);
    expect(held.deadline).toBe(5300);
    clock.advance(100);
    expect(clock.pendingTimers).toBe(0);
  });

  it('does not delay reads, or writes to other keys', () => {
    const { leader, sent, send } = createCluster();
    leader.finishStep(BACKLOG);
    send('hset doc:1 f v', 'a');
    send('hget doc:1 f');
    send('hset other f v', 'b');
    expect(sent).toEqual(['hget doc:1', 'hset other']);
  });

  it('keeps the order of the writes of one session', () => {
    const { clock, leader, sent, send } = createCluster();
    leader.finishStep(BACKLOG);
    send('hset doc:1 f v', 'a');
    send('set other v', 'a');
    clock.advance(100);
    expect(sent).toEqual([]);
    leader.finishStep([]);
    expect(sent).toEqual(['hset doc:1', 'set other']);
  });

  it("ignores a follower's backlog", () => {
    const { follower, sent, send } = createCluster();
    follower.finishStep(BACKLOG);
    send('hset doc:1 f v');
    expect(sent).toHaveLength(1);
  });

  it('ends if the indexer makes no progress', () => {
    const { clock, leader, sent, send } = createCluster();
    leader.finishStep(BACKLOG);
    send('hset doc:1 f v');
    clock.advance(1100);
    send('hset doc:2 f v');
    expect(sent).toHaveLength(2);
  });

  it('lets a write go after two seconds, even if the backlog never ends', () => {
    const { clock, leader, sent, send } = createCluster();
    leader.finishStep(BACKLOG);
    send('hset doc:1 f v');
    for (let step = 0; step < 7; step++) {
      expect(sent).toEqual([]);
      clock.advance(300);
      leader.finishStep(BACKLOG);
    }
    expect(sent).toHaveLength(1);
  });
});
