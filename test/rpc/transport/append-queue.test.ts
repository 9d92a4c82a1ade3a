import { describe, expect, test } from 'vitest';
import { AppendQueue } from '../../../src/rpc/transport/append-queue.js';
import { DEFAULT_TRANSPORT_LIMITS } from '../../../src/rpc/transport/limits.js';
import { append, appendReply, prevIndexes } from './harness.js';

const KIB = 1024;
const createQueue = (over = {}): AppendQueue =>
  new AppendQueue({ ...DEFAULT_TRANSPORT_LIMITS, ...over });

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

  test('limits an envelope to one fragment or one oversized append', () => {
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
