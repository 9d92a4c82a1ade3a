import { expect, test } from 'vitest';
import {
  FRAME_HEADER_BYTES,
  isZeroFrom,
  newHeader,
  readFrame,
  searchFrame,
  segmentKey,
  writeFrameHeader,
} from '../../../src/storage/wal/format.js';

const key = segmentKey(
  newHeader(
    { clusterId: 'c', nodeId: 1 },
    { number: 3, firstSequence: 1, repeatsLastFrame: false },
  ),
);
const other = segmentKey(
  newHeader(
    { clusterId: 'c', nodeId: 1 },
    { number: 3, firstSequence: 1, repeatsLastFrame: false },
  ),
);

function frame(payload: string, offset = 0, sequence = 7): Buffer {
  const bytes = Buffer.alloc(FRAME_HEADER_BYTES + payload.length);
  bytes.write(payload, FRAME_HEADER_BYTES);
  writeFrameHeader(bytes, payload.length, key, { offset, sequence });
  return bytes;
}

test('a frame is valid only at its own offset and segment', () => {
  const bytes = frame('payload', 4096);
  const found = readFrame(bytes, 0, key, 4096);
  expect(found?.sequence).toBe(7);
  expect(found?.payload.toString()).toBe('payload');
  expect(readFrame(bytes, 0, key, 4097)).toBeNull();
  expect(readFrame(bytes, 0, other, 4096)).toBeNull();
  expect(readFrame(bytes, 0, { ...key, seed: (key.seed ^ 1) >>> 0 }, 4096)).toBeNull();
});

test('any flipped bit makes a frame bad', () => {
  const bytes = frame('some bytes of a user', 128);
  for (let bit = 0; bit < bytes.length * 8; bit++) {
    const bad = Buffer.from(bytes);
    bad[bit >> 3] = (bad[bit >> 3] ?? 0) ^ (1 << (bit & 7));
    expect(readFrame(bad, 0, key, 128), `bit ${bit}`).toBeNull();
  }
});

test('a truncated frame is rejected', () => {
  const bytes = frame('twelve bytes', 0);
  for (let length = 0; length < bytes.length; length++) {
    expect(readFrame(bytes.subarray(0, length), 0, key, 0)).toBeNull();
  }
});

test('searchFrame skips garbage and misplaced copies of frames', () => {
  const good = frame('good', 500, 9);
  const copies = Buffer.concat([frame('good', 0), frame('good', 77), Buffer.alloc(50, 0xf5)]);
  const segment = Buffer.alloc(1000);
  copies.copy(segment, 10);
  expect(searchFrame(segment, 0, key)).toBeNull();
  good.copy(segment, 500);
  expect(searchFrame(segment, 0, key)?.offset).toBe(500);
  expect(searchFrame(segment, 501, key)).toBeNull();
});

test('isZeroFrom detects a nonzero final byte', () => {
  const bytes = Buffer.alloc(200_000);
  expect(isZeroFrom(bytes, 0)).toBe(true);
  expect(isZeroFrom(bytes, bytes.length)).toBe(true);
  bytes[199_999] = 1;
  expect(isZeroFrom(bytes, 5)).toBe(false);
});
