import { expect, test } from 'vitest';
import { ByteWriter } from '../../../src/common/byte-codec.js';
import type { FrameRef } from '../../../src/storage/wal/entry-index.js';
import { pendingRef } from '../../../src/storage/wal/state.js';
import { FrameQueue } from '../../../src/storage/wal/writer.js';
import { entry, G, R } from './support/harness.js';

const MAX_PAYLOAD = 1000;
const OWNER = { group: G(1), replica: R(1) };
const frame = {} as FrameRef;
const onPlaced = (): void => {};

/** Fills the next frame and returns its capacity and the bytes used. */
function next(queue: FrameQueue): { capacity: number; used: number } {
  const capacity = queue.nextCapacity();
  const out = new ByteWriter(Buffer.alloc(capacity), 0);
  queue.fill({ out, start: 0, capacity, frame }, []);
  return { capacity, used: out.offset };
}

test('an oversized entry waits for its own frame when preceding copies are skipped', () => {
  const queue = new FrameQueue(MAX_PAYLOAD);
  const copied = pendingRef(entry(1, 1, 'held'));
  const copy = { kind: 'copy', owner: OWNER, refs: [copied], bytes: Buffer.alloc(4) } as const;
  queue.push([{ ...copy, live: () => false, onPlaced }], null);
  const large = pendingRef(entry(2, 1, 'x'.repeat(3 * MAX_PAYLOAD)));
  queue.push([{ kind: 'append', owner: OWNER, refs: [large], onPlaced }], null);

  expect(next(queue).used).toBe(0);
  expect(queue.length).toBe(1);
  const { capacity, used } = next(queue);
  expect(used).toBeGreaterThan(3 * MAX_PAYLOAD);
  expect(used).toBeLessThanOrEqual(capacity);
  expect([queue.empty, queue.bytes]).toEqual([true, 0]);
});
