import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Patch } from '../../../src/common/bytes.js';
import {
  CHUNK_BYTES,
  joinSegments,
  patchChunks,
  readSegments,
} from '../../../src/storage/tree/chunks.js';
import { DEFAULT_PAGE_BYTES } from '../../../src/storage/tree/page.js';
import { StoredTree } from './harness.js';

const write = (stored: StoredTree, patch: Patch) =>
  stored.write((tree) => {
    for (const { name, exists, value } of patchChunks(tree, patch)) {
      assert.equal(exists, tree.get(name) !== null);
      tree.set(name, value);
    }
  });

const read = (stored: StoredTree, start: number, end: number): Buffer =>
  joinSegments(readSegments(stored.open(), start, end), start, end);

/** Often at or next to a chunk boundary. */
const position = (chunks: number) =>
  fc
    .tuple(fc.nat(chunks), fc.oneof(fc.constantFrom(0, 1, CHUNK_BYTES - 1), fc.nat(CHUNK_BYTES)))
    .map(([chunk, offset]) => chunk * CHUNK_BYTES + offset);

it('reads like a buffer, and stores only the chunks that are not zero', async () => {
  const step = fc.record({
    offset: position(8),
    length: position(2),
    fill: fc.oneof(fc.constant(Uint8Array.of(0)), fc.uint8Array({ minLength: 1 })),
    start: position(8),
    extra: position(2),
  });
  await fc.assert(
    fc.property(fc.constantFrom(64, DEFAULT_PAGE_BYTES), fc.array(step), (pageBytes, steps) => {
      const stored = new StoredTree(pageBytes);
      const model = Buffer.alloc(13 * CHUNK_BYTES);
      for (const { offset, length, fill, start, extra } of steps) {
        const patch = { offset, bytes: Buffer.alloc(length, fill) };
        write(stored, patch);
        model.set(patch.bytes, offset);
        assert.deepEqual([...patchChunks(stored.open(), patch)], []);
        const end = start + extra + 1;
        assert.deepEqual(read(stored, start, end), model.subarray(start, end));
        assert.deepEqual(read(stored, 0, model.length), model);
      }
      for (const { value } of stored.open().select(0, Infinity)) assert(value.at(-1));
    }),
    { numRuns: 50 },
  );
});

it("stores one chunk for the last bit of Redis's largest string", () => {
  const stored = new StoredTree(DEFAULT_PAGE_BYTES);
  const offset = 2 ** 29 - 1;
  write(stored, { offset, bytes: Buffer.of(1) });
  expect(stored.root.count).toBe(1);
  expect(read(stored, offset - 2, offset + 1)).toEqual(Buffer.of(0, 0, 1));
  write(stored, { offset, bytes: Buffer.of(0) });
  expect(stored.root.count).toBe(0);
});
