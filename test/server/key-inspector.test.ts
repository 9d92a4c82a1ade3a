import { describe, expect, it } from 'vitest';
import type { Router } from '../../src/cluster/router/types.js';
import { toRequest } from '../../src/kv/request.js';
import { KeyInspector } from '../../src/server/key-inspector.js';
import { KvService } from '../../src/server/kv-service.js';
import { command, MemoryKeyspace } from '../kv/support/memory-keyspace.js';
import { manualClock } from '../support/manual-clock.js';
import { memoryAccessControl } from './auth/support.js';

describe('inspect', () => {
  /** Inspects a key while another client runs `writes(n)` just before the nth read. */
  async function inspect(writes: (read: number) => readonly string[]) {
    const keyspace = new MemoryKeyspace();
    const run = (line: string) =>
      keyspace.execute(toRequest(command(...(line.split(' ') as [string, ...string[]]))));
    run('set k before');
    let reads = 0;
    const router: Router = {
      execute({ work }, done) {
        for (const line of writes(++reads)) run(line);
        done(keyspace.execute(work));
      },
    };
    const caller = memoryAccessControl().auth.anonymous();
    const { type, revision, contents } = await new KeyInspector(
      new KvService(router, manualClock()),
    ).inspect(
      { caller, api: 'http', address: '', database: 0, timeoutMs: 1000 },
      Buffer.from('k'),
      { cursor: '0', isWhole: false },
    );
    const [current] = run('rkv.revision k') as [number];
    const text = contents?.elements
      .flat()
      .map(({ base64 }) => atob(base64))
      .join(' ');
    return { type, text, length: contents?.length, isCurrent: revision === current };
  }

  const READS = [1, 2, 3, 4, 5];

  it.each(READS)('returns one version of a string that is set before read %i', async (at) => {
    expect(await inspect((read) => (read === at ? ['set k after'] : []))).toEqual({
      type: 'string',
      text: 'after',
      length: 5,
      isCurrent: true,
    });
  });

  it.each(READS)('returns one version of a key that changes type before read %i', async (at) => {
    expect(await inspect((read) => (read === at ? ['del k', 'sadd k m'] : []))).toEqual({
      type: 'set',
      text: 'm',
      length: 1,
      isCurrent: true,
    });
  });

  it.each(READS)('reports a key that is deleted before read %i as missing', async (at) => {
    await expect(inspect((read) => (read === at ? ['del k'] : []))).rejects.toMatchObject({
      code: 'NOT_FOUND',
    });
  });

  it('returns a key that never stops changing, with an outdated revision', async () => {
    expect(await inspect(() => ['set k again'])).toMatchObject({ text: 'again', isCurrent: false });
  });
});
