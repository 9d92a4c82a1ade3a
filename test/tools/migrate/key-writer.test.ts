import { expect, it } from 'vitest';
import type { Command } from '../../../src/api/request.js';
import { isStagingKey, KeyWriter } from '../../../src/tools/migrate/key-writer.js';
import type { KeyRecord } from '../../../src/tools/migrate/records.js';
import { planWrite } from '../../../src/tools/migrate/write-plan.js';
import { MemoryKeyspace } from '../../kv/support/memory-keyspace.js';

/** Returns a keyspace in which `k` is 'live', and a function that replaces it in two parts. */
function setup(afterRequest: (count: number) => void = () => undefined) {
  const keyspace = new MemoryKeyspace(4096);
  keyspace.run('set', 'k', 'live', 'EX', 100);
  let count = 0;
  const execute = async (request: Command) => {
    const reply = keyspace.execute(request);
    afterRequest(++count);
    return reply;
  };
  const replace = async (expiresAt: number | null) => {
    const writer = new KeyWriter({ execute }, 0, Buffer.from('k'));
    for (const more of [true, false]) {
      const record = { type: 'list', key: 'k', value: ['a'], more } as KeyRecord;
      await writer.write(record, { ...planWrite(record), expiresAt });
    }
  };
  return { keyspace, replace };
}

it('keeps the live key if the staged value is deleted just before the rename', async () => {
  const { keyspace, replace } = setup((count) => {
    const staging = keyspace.keys().find((key) => isStagingKey(key) && !key.endsWith(':lease'));
    if (count === 2) keyspace.run('del', staging!);
  });
  await expect(replace(null)).rejects.toThrow('partial copy was deleted');
  expect([keyspace.run('get', 'k'), keyspace.run('ttl', 'k')]).toEqual(['live', 100]);
});

it('replaces the value and its expiry', async () => {
  const { keyspace, replace } = setup();
  await replace(null);
  expect([keyspace.run('llen', 'k'), keyspace.run('ttl', 'k')]).toEqual([2, -1]);
});

it('keeps the live key if its new value has expired', async () => {
  const { keyspace, replace } = setup();
  const old = keyspace.run('dump', 'k');
  await replace(1);
  expect([keyspace.keys(), keyspace.run('dump', 'k')]).toEqual([['k'], old]);
});
