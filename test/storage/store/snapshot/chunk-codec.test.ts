import { expect, it } from 'vitest';
import { MAX_BATCH_BYTES } from '../../../../src/common/limits.js';
import { ChunkReader, ChunkWriter } from '../../../../src/storage/store/snapshot/chunk-codec.js';

it('carries a record as large as a write batch, such as a stored reply', () => {
  const writer = new ChunkWriter();
  const reader = new ChunkReader();
  for (const chunk of writer.add(Buffer.from('key'), Buffer.alloc(MAX_BATCH_BYTES)))
    expect(reader.add(chunk)).toEqual([]);
  expect(reader.add(writer.end()!)).toHaveLength(1);
});
