import { describe, expect, it } from 'vitest';
import { OK } from '../../../src/api/reply.js';
import type { Client } from '../../../src/client/client.js';
import { RkvError } from '../../../src/common/errors.js';
import { FETCH_CATALOG } from '../../../src/kv/commands/search.js';
import { type IndexPolicy, IndexRestore } from '../../../src/tools/backup/indexes.js';
import { readIndexes } from '../../../src/tools/migrate/indexes.js';
import { MemoryKeyspace } from '../../kv/support/memory-keyspace.js';

const ORDERS = { name: 'orders', args: ['SCHEMA', 'n', 'NUMERIC'].map((arg) => Buffer.from(arg)) };

describe('a restore by a user who may not list the indexes', () => {
  async function restore(policy: IndexPolicy) {
    let writes = 0;
    const execute = async ({ name }: { name: string }) => {
      if (name === FETCH_CATALOG) throw new RkvError('NOT_ALLOWED', 'no right to read');
      writes++;
      return OK;
    };
    const client = { execute } as Pick<Client, 'execute'>;
    const indexes = new IndexRestore(client, policy, { isDryRun: false, timeoutMs: 1000 });
    await indexes.restore([ORDERS]);
    return { ...indexes.report, writes };
  }

  it('replaces or skips them', async () => {
    expect(await restore('replace')).toMatchObject({ added: ['orders'], writes: 1 });
    expect(await restore('none')).toMatchObject({ skipped: ['orders'], writes: 0 });
  });

  it('cannot keep them', async () => {
    await expect(restore('keep')).rejects.toMatchObject({ code: 'NOT_ALLOWED' });
  });
});

it.each([
  ['keep', ['ALIASES 1 old SCHEMA n TAG m TAG', 'ALIASES 1 live SCHEMA n TAG']],
  ['replace', ['ALIASES 2 live old SCHEMA n TAG m TAG', 'SCHEMA n TAG']],
] as const)('restores aliases and added fields with the policy %s', async (policy, expected) => {
  function clientWith(...lines: string[]) {
    const keyspace = new MemoryKeyspace();
    for (const line of lines) expect(keyspace.run(...(line.split(' ') as [string]))).toBe('OK');
    return { execute: async (command) => keyspace.execute(command) } as Pick<Client, 'execute'>;
  }
  const saved = await readIndexes(
    clientWith(
      'ft.create v1 SCHEMA n TAG',
      'ft.aliasadd live v1',
      'ft.aliasadd old v1',
      'ft.alter v1 SCHEMA ADD m TAG',
    ),
  );
  const client = clientWith('ft.create v2 SCHEMA n TAG', 'ft.aliasadd live v2');
  await new IndexRestore(client, policy, { isDryRun: false, timeoutMs: 1000 }).restore(saved);
  expect((await readIndexes(client)).map(({ args }) => args.join(' '))).toEqual(expected);
});
