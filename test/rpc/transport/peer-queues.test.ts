import { describe, expect, test } from 'vitest';
import { EMPTY_BYTES } from '../../../src/common/bytes.js';
import { type MonoMs, monoMs } from '../../../src/common/time.js';
import { DEFAULT_TRANSPORT_LIMITS } from '../../../src/rpc/transport/options.js';
import { AppendQueue, CallQueue, ControlQueue } from '../../../src/rpc/transport/peer-queues.js';
import type { CallError } from '../../../src/rpc/transport/transport.js';
import { groupId, nodeId, replicaId, term } from '../../../src/shard/ids.js';
import { append, appendReply, heartbeat, prevIndexes } from './harness.js';

const KIB = 1024;
const createQueue = (over = {}): AppendQueue =>
  new AppendQueue({ ...DEFAULT_TRANSPORT_LIMITS, ...over }, { monotonic: () => monoMs(0) });

describe('flow control', () => {
  test('sends two envelopes immediately, then batches until an ack', () => {
    const queue = createQueue();
    for (const prev of [0, 1]) {
      queue.push(append(1, prev, [10]));
      expect(queue.next(false)).toMatchObject({ counted: true });
    }
    for (const prev of [2, 3, 4]) {
      queue.push(append(1, prev, [10]));
      expect(queue.next(false)).toBeNull();
    }
    expect(queue.onAck(1)).toBe(true);
    expect(prevIndexes(queue.next(false)?.messages ?? [])).toEqual([2, 3, 4]);
    expect(queue.next(false)).toBeNull();
  });

  test('sends full batches beyond the envelope window, up to the byte window', () => {
    const queue = createQueue({ appendWindowBytes: 1024 * KIB });
    let prev = 0;
    const offer = (size: number) => {
      queue.push(append(1, prev, [size]));
      prev += 1;
      return queue.next(false);
    };
    expect(offer(10)).not.toBeNull();
    expect(offer(10)).not.toBeNull();
    expect(offer(200 * KIB)).toBeNull();
    expect(offer(100 * KIB)?.messages).toHaveLength(2);
    let sent = 300;
    while (sent < 1024) {
      expect(offer(300 * KIB)).not.toBeNull();
      sent += 300;
    }
    expect(offer(300 * KIB)).toBeNull();
    queue.onAck(4);
    expect(queue.next(false)).not.toBeNull();
  });

  test('limits an envelope to its target size or one oversized append', () => {
    const queue = createQueue();
    for (let prev = 0; prev < 5; prev++) queue.push(append(1, prev, [400 * KIB]));
    queue.push(append(1, 5, [3000 * KIB]));
    const sizes = [];
    for (let frame = queue.next(false); frame !== null; frame = queue.next(false)) {
      sizes.push(frame.messages.length);
    }
    expect(sizes).toEqual([2, 2, 1, 1]);
  });

  test('replies never wait and are not counted', () => {
    const queue = createQueue({ appendWindowEnvelopes: 1 });
    queue.push(append(1, 0, [10]));
    queue.next(false);
    queue.push(append(1, 1, [10]));
    queue.push(appendReply(2, 7));
    const frame = queue.next(false);
    expect(frame?.counted).toBe(false);
    expect(frame?.messages).toEqual([appendReply(2, 7)]);
  });
});

describe('acknowledgements', () => {
  test('are piggybacked unless explicitly flushed', () => {
    const queue = createQueue();
    queue.recordReceived();
    expect(queue.ackPending).toBe(true);
    expect(queue.next(false)).toBeNull();
    expect(queue.next(true)).toEqual({ messages: [], counted: false, acked: 1 });
    expect(queue.ackPending).toBe(false);
    expect(queue.next(true)).toBeNull();
    queue.recordReceived();
    queue.push(appendReply(1, 1));
    expect(queue.next(false)).toMatchObject({ acked: 2 });
  });

  test('are rejected if they exceed what was sent', () => {
    const queue = createQueue();
    queue.push(append(1, 0, [1]));
    queue.next(false);
    expect(queue.onAck(1)).toBe(true);
    expect(queue.onAck(2)).toBe(false);
  });
});

describe('a full queue', () => {
  test('drops new appends and reports their group, but always admits one', () => {
    const queue = createQueue({ appendQueueBytes: 8 * 1024 * KIB, appendWindowEnvelopes: 1 });
    queue.push(append(1, 0, [1]));
    queue.next(false);
    expect(queue.push(append(2, 0, [12 * 1024 * KIB]))).toBe(true);
    expect(queue.push(append(3, 0, [10]))).toBe(false);
    expect(queue.push(append(3, 1, [10]))).toBe(false);
    expect(queue.takeDropped()).toEqual(new Set([3]));
    expect(queue.takeDropped()).toBeNull();
    queue.onAck(1);
    expect(queue.next(false)?.messages.map(({ group }) => group)).toEqual([2]);
    expect(queue.push(append(3, 2, [10]))).toBe(true);
  });

  test('drops an append larger than the maximum envelope', () => {
    const queue = createQueue();
    expect(queue.push(append(1, 0, [30 * 1024 * KIB]))).toBe(false);
    expect(queue.takeDropped()).toEqual(new Set([1]));
  });
});

test('reset clears the queue, the window and pending acks', () => {
  const queue = createQueue();
  for (const prev of [0, 1, 2]) {
    queue.push(append(1, prev, [10]));
    queue.next(false);
  }
  queue.recordReceived();
  queue.reset();
  expect(queue.next(true)).toBeNull();
  queue.push(append(1, 9, [10]));
  expect(queue.next(false)).toMatchObject({ counted: true, acked: 0 });
});

const LIMITS = DEFAULT_TRANSPORT_LIMITS;

describe('ControlQueue', () => {
  test('is bounded but still replaces a queued heartbeat', () => {
    const queue = new ControlQueue(2);
    expect(queue.push(heartbeat(1, 1))).toBe(true);
    expect(queue.push(heartbeat(2, 1))).toBe(true);
    expect(queue.push(heartbeat(3, 1))).toBe(false);
    expect(queue.push(heartbeat(1, 9))).toBe(true);
    expect(queue.next()?.messages).toEqual([heartbeat(1, 9), heartbeat(2, 1)]);
    expect(queue.next()).toBeNull();
    expect(queue.push(heartbeat(1, 10))).toBe(true);
    expect(queue.next()?.messages).toEqual([heartbeat(1, 10)]);
  });

  test('preserves the unsent leadership list when coalescing node heartbeats', () => {
    const queue = new ControlQueue(2);
    const lead = { group: groupId(1), term: term(2), replica: replicaId(3) };
    const nodeHeartbeat = { node: nodeId(1), clusterMs: 0 };
    queue.pushNodeHeartbeat({ ...nodeHeartbeat, wallMs: 1, ledGroups: [lead] });
    queue.pushNodeHeartbeat({ ...nodeHeartbeat, wallMs: 2, ledGroups: null });
    queue.pushNodeHeartbeat({ ...nodeHeartbeat, wallMs: 3, ledGroups: null });
    expect(queue.next()?.heartbeat).toEqual({ ...nodeHeartbeat, wallMs: 3, ledGroups: [lead] });
    queue.pushNodeHeartbeat({ ...nodeHeartbeat, wallMs: 4, ledGroups: null });
    expect(queue.next()?.heartbeat?.ledGroups).toBeNull();
  });
});

describe('CallQueue', () => {
  const enqueue = (queue: CallQueue, body: Uint8Array = EMPTY_BYTES, deadline = 100): string[] => {
    const outcomes: string[] = [];
    queue.request(1, body, monoMs(deadline), (error: CallError | null, response) => {
      outcomes.push(error === null ? Buffer.from(response).toString() : error.outcome);
    });
    return outcomes;
  };

  test('completes a request once and ignores unknown IDs', () => {
    const queue = new CallQueue(LIMITS);
    const outcomes = enqueue(queue);
    const id = queue.next()?.requests[0]?.id ?? 0;
    queue.onResponse(id + 1, Buffer.from('no'));
    queue.onResponse(id, Buffer.from('yes'));
    queue.onResponse(id, Buffer.from('again'));
    expect(outcomes).toEqual(['yes']);
    expect(queue.pendingCount).toBe(0);
  });

  test('fails queued requests as not-sent and sent requests as unknown', () => {
    const queue = new CallQueue(LIMITS);
    const sent = enqueue(queue);
    queue.next();
    const queued = enqueue(queue);
    queue.failAll('gone');
    expect([sent, queued]).toEqual([['unknown'], ['not-sent']]);
    expect(queue.next()).toBeNull();
  });

  test('does not send a request that timed out in the queue', () => {
    const queue = new CallQueue(LIMITS);
    const outcomes = enqueue(queue, EMPTY_BYTES, 10);
    queue.sweep(9 as MonoMs);
    expect(outcomes).toEqual([]);
    queue.sweep(10 as MonoMs);
    expect(outcomes).toEqual(['not-sent']);
    expect(queue.next()?.requests).toEqual([]);
  });

  test('replaces a response that does not fit with its fallback, or drops it', () => {
    const queue = new CallQueue({ ...LIMITS, callQueueBytes: 24 * 1024 * 1024 });
    const short = Buffer.from('no room');
    const large = Buffer.alloc(20 * 1024 * 1024);
    queue.respond(1, large, short);
    queue.respond(2, large, short);
    queue.respond(3, large);
    queue.respond(4, Buffer.alloc(24 * 1024 * 1024), short);
    const sent = [queue.next(), queue.next()].flatMap((frame) => frame?.responses ?? []);
    expect(sent.map(({ id, body }) => [id, body.length])).toEqual([
      [1, large.length],
      [2, short.length],
      [4, short.length],
    ]);
  });

  test('limits request count, queued bytes and request size', () => {
    const queue = new CallQueue({ ...LIMITS, maxCalls: 2, callQueueBytes: 24 * 1024 * 1024 });
    expect(enqueue(queue, Buffer.alloc(24 * 1024 * 1024))).toEqual(['not-sent']);
    expect(enqueue(queue, Buffer.alloc(20 * 1024 * 1024))).toEqual([]);
    expect(enqueue(queue, Buffer.alloc(20 * 1024 * 1024))).toEqual(['not-sent']);
    expect(enqueue(queue)).toEqual([]);
    expect(enqueue(queue)).toEqual(['not-sent']);
  });

  test('limits an envelope to its target size or one oversized body', () => {
    const queue = new CallQueue({ ...LIMITS, targetEnvelopeBytes: 1000 });
    for (const size of [600, 300, 200, 5000, 10]) enqueue(queue, Buffer.alloc(size));
    const counts: number[] = [];
    for (let frame = queue.next(); frame !== null; frame = queue.next()) {
      counts.push(frame.requests.length);
    }
    expect(counts).toEqual([2, 1, 1, 1]);
  });
});
