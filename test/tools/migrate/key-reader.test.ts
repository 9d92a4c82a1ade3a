import { expect, it } from 'vitest';
import { readKeys } from '../../../src/tools/migrate/key-reader.js';
import type { Call } from '../../../src/tools/migrate/source-key.js';
import { command, MemoryKeyspace } from '../../kv/support/memory-keyspace.js';

it('fails instead of truncating a long string that is deleted between its parts', async () => {
  const keyspace = new MemoryKeyspace();
  const bytes = Number(keyspace.run('setrange', 'k', 9_000_000, 'x'));
  const call = (async (name, ...args) => keyspace.execute(command(name, ...args))) as Call;
  const records = readKeys({ database: 0, call, hasFieldExpiry: false }, [
    { key: Buffer.from('k'), type: 'string', expiresAt: null, bytes },
  ]);
  expect((await records.next()).value).toMatchObject({ part: 0, more: true });
  keyspace.run('del', 'k');
  await expect(records.next()).rejects.toMatchObject({ code: 'CONFLICT' });
});
