/**
 * Bulk loaders that outrun an index, and more broad queries than a node can run at once.
 *
 * @module-tag nightly
 */
import { writeFile } from 'node:fs/promises';
import type { Redis } from 'ioredis';
import { beforeAll, expect, it } from 'vitest';
import { createPrng } from '../../src/common/prng.js';
import { FollowFixture } from '../integration/follow-support.js';

const rkv = new FollowFixture(3);

const random = createPrng(1);
/** About 10 KB each, which take several times as long to index as to store. */
const TEXTS = Array.from({ length: 50 }, () =>
  Array.from({ length: 1500 }, () => `w${random.below(50_000)}`).join(' '),
);
const textOf = (id: number): string => `common ${TEXTS[id % TEXTS.length]}`;
const ids = (length: number): number[] => Array.from({ length }, (_, id) => id);

let port: number;
beforeAll(() => {
  port = Number(rkv.cluster.nodes[0]!.addresses.redis!.split(':')[1]);
});

const count = async (redis: Redis, query: string): Promise<unknown> =>
  ((await redis.call('FT.SEARCH', 'texts', query, 'LIMIT', 0, 0)) as unknown[])[0];

/** Runs `load`, while a client whose every command must succeed queries and writes another key. */
async function withBystander(load: () => Promise<unknown>): Promise<void> {
  const redis = rkv.connect(port);
  let isLoading = true;
  const bystander = async (): Promise<void> => {
    while (isLoading) {
      expect(await count(redis, 'needle')).toBe(1);
      expect(await redis.call('FT.INFO', 'texts')).toContain('num_docs');
      expect(await redis.set('other', 'value')).toBe('OK');
    }
  };
  const loading = load().finally(() => {
    isLoading = false;
  });
  await Promise.all([loading, bystander()]);
}

it('slows loaders down without an error, and keeps answering', async () => {
  const { target, sandbox, cluster } = rkv;
  await target.call('FT.CREATE', 'texts PREFIX 1 text: SCHEMA body TEXT'.split(' '));
  await target.hset('text:needle', 'body', 'needle');
  const cli = (line: string) => sandbox.json([...line.split(' '), '--cluster', cluster.name]);

  await withBystander(async () => {
    const commands = ids(1500).map((id) => ['hset', `text:piped:${id}`, 'body', textOf(id)]);
    const replies = await target.pipeline(commands).exec();
    expect(replies?.find(([error]) => error !== null)).toBeUndefined();
  });

  await withBystander(() =>
    Promise.all(
      ids(300).map(async (writer) => {
        const redis = rkv.connect(port);
        for (const id of ids(5)) await redis.hset(`text:${writer}:${id}`, 'body', textOf(writer));
      }),
    ),
  );

  const lines = ids(3000).map((id) => {
    const value = [{ field: 'body', value: textOf(id) }];
    return JSON.stringify({ key: `text:imported:${id}`, type: 'hash', value });
  });
  await writeFile(sandbox.path('texts.ndjson'), lines.join('\n'));
  await withBystander(() => cli('import texts.ndjson'));
  await cli('backup create texts.rkvb');
  await withBystander(() => cli('backup restore-keys texts.rkvb --existing replace'));

  await withBystander(() =>
    Promise.all(
      ids(64).map(async () => {
        const redis = rkv.connect(port);
        for (const _ of ids(3)) expect(await count(redis, 'common | w12*')).toBe(6000);
      }),
    ),
  );
});
