import { describe, expect, it } from 'vitest';
import { OK } from '../../../src/api/reply.js';
import type { Client } from '../../../src/client/client.js';
import { RkvError } from '../../../src/common/errors.js';
import { FETCH_CATALOG } from '../../../src/kv/commands/search.js';
import { type IndexPolicy, IndexRestore } from '../../../src/tools/backup/indexes.js';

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
