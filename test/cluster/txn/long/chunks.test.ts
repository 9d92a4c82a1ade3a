import { expect, it } from 'vitest';
import { MAX_VALUE_BYTES } from '../../../../src/api/limits.js';
import { toChunks } from '../../../../src/cluster/txn/long/chunks.js';
import { toKeyId } from '../../../../src/kv/entry/intent.js';
import { newTree } from '../../../../src/kv/handler/tree-write.js';
import { STRING } from '../../../../src/kv/handler/txn.js';
import { revision } from '../../../../src/shard/ids.js';
import { patchChunks } from '../../../../src/storage/tree/chunks.js';
import { DEFAULT_PAGE_BYTES } from '../../../../src/storage/tree/page.js';

it('asserts that no write is left out for lack of a lock', () => {
  const mutation = { kind: 'delete', ref: { bucket: 1, database: 0, key: 'a' } } as const;
  const divide = (id: string) => [...toChunks([{ id, bucket: 1 }], [mutation], revision(1), 100)];
  expect(divide('\0a')).toMatchObject([{ keys: ['\0a'] }]);
  expect(() => divide('\0b')).toThrow('each write must have a locked key');
});

it.each([
  [MAX_VALUE_BYTES, true],
  [MAX_VALUE_BYTES + 1, false],
])('keeps a new chunked string of %i bytes in one chunk: %s', (stringLength, isWhole) => {
  const tree = newTree(DEFAULT_PAGE_BYTES);
  const bytes = Buffer.alloc(stringLength, 'x');
  for (const { name, value } of patchChunks(tree, { offset: 0, bytes })) tree.set(name, value);
  const ref = { bucket: 1, database: 0, key: 'a' };
  const mutation = {
    kind: 'tree',
    ref,
    type: STRING,
    header: Buffer.alloc(0),
    expiresAt: null,
    nextElementExpiry: null,
    stringLength,
    base: null,
    edits: tree.edits,
    change: tree.finish(),
  } as const;
  const chunks = [...toChunks([{ id: toKeyId(ref), bucket: 1 }], [mutation], revision(1), 4096)];
  expect(chunks.length === 1).toBe(isWhole);
});
