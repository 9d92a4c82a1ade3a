import { expect, it } from 'vitest';
import { Arena } from '../../src/common/arena.js';

it('allocations never overlap, even across chunks or above the chunk size', () => {
  const arena = new Arena(64);
  const sizes = [10, 50, 1, 63, 64, 65, 200, 0, 3];
  const buffers = sizes.map((size, i) => arena.allocate(size).fill(i));
  buffers.forEach((bytes, i) => {
    expect(bytes.length).toBe(sizes[i]);
    expect([...bytes].every((byte) => byte === i)).toBe(true);
  });
});

it('consumes only the committed part of a reservation', () => {
  const arena = new Arena(64);
  const reserved = arena.reserve(20);
  expect(reserved.length).toBeGreaterThanOrEqual(20);
  reserved.fill(7, 0, 5);
  arena.commit(5);
  arena.allocate(8).fill(9);
  expect([...reserved.subarray(0, 5)]).toEqual([7, 7, 7, 7, 7]);
  expect(reserved[5]).toBe(9);
});
