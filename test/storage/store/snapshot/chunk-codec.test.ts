import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { MAX_BATCH_BYTES } from '../../../../src/api/limits.js';
import { ChunkReader, ChunkWriter } from '../../../../src/storage/store/snapshot/chunk-codec.js';
import { mutationsOf } from '../../../support/mutations.js';

it('carries a record as large as a write batch, such as a stored reply', () => {
  const writer = new ChunkWriter();
  const reader = new ChunkReader();
  for (const chunk of writer.add(Buffer.from('key'), Buffer.alloc(MAX_BATCH_BYTES)))
    expect(reader.add(chunk)).toEqual([]);
  expect(reader.add(writer.end()!)).toHaveLength(1);
});

it('rejects every damaged chunk', async () => {
  const writer = new ChunkWriter();
  expect([...writer.add(Buffer.from('key'), Buffer.from('value'))]).toEqual([]);
  const valid = writer.end()!;
  await fc.assert(
    fc.property(mutationsOf([valid]), (chunk) => {
      expect(Array.isArray(new ChunkReader().add(chunk))).toBe(chunk.equals(valid));
    }),
    { numRuns: 2000 },
  );
});
