import { expect, it } from 'vitest';
import { findReordered } from '../../../src/test-tools/verify/connection-order.js';

const check = (...bitmaps: number[][]): number[] =>
  findReordered(bitmaps.map((bytes) => Uint8Array.from(bytes)));

it('accepts pipelines of which only a prefix has taken effect', () => {
  expect(check([], [0x80], [0xc0, 0x01])).toEqual([]);
});

it('reports a bit that an earlier key lacks', () => {
  expect(check([0xc0, 0x01], [0x80], [0x80])).toEqual([1, 15]);
  expect(check([], [0x20], [])).toEqual([2]);
});
