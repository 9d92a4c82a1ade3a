import { expect, it } from 'vitest';
import { toChunks } from '../../../../src/cluster/txn/long/chunks.js';
import { revision } from '../../../../src/shard/ids.js';

it('asserts that no write is left out for lack of a lock', () => {
  const mutation = { kind: 'delete', ref: { bucket: 1, database: 0, key: 'a' } } as const;
  const divide = (id: string) => [...toChunks([{ id, bucket: 1 }], [mutation], revision(1), 100)];
  expect(divide('\0a')).toMatchObject([{ keys: ['\0a'] }]);
  expect(() => divide('\0b')).toThrow('each write must have a locked key');
});
