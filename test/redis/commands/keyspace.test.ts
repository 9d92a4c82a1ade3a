/** SCAN, KEYS and DBSIZE through the RESP server, backed by a real state machine. */
import { afterEach, describe, expect, it } from 'vitest';
import { replyOf } from '../../../src/api/reply.js';
import type { Router } from '../../../src/cluster/router/types.js';
import { RkvError } from '../../../src/common/errors.js';
import { encodePosition, keyHash } from '../../../src/kv/handler/scan-cursor.js';
import { cacheCursor } from '../../../src/redis/commands/keyspace.js';
import type { RespShardInfo } from '../../../src/redis/discovery/topology.js';
import { startRespServer } from '../../../src/redis/server.js';
import { keyBucket, keySlot } from '../../../src/shard/slot.js';
import { bytes, Driver } from '../../kv/driver.js';
import { SHARDS, serverOptions, slotMapsOf } from '../support/fake-server.js';
import { RespClient } from '../support/resp-client.js';

const cleanups: (() => void | Promise<void>)[] = [];

afterEach(async () => {
  for (const end of cleanups.splice(0).reverse()) await end();
});

/** Routes every request to one shard that holds all keys. */
const routerOver = (driver: Driver): Router => ({
  execute({ work }, done) {
    void driver.readRaw(work).then((result) => {
      if (result.kind !== 'reply') done(new RkvError('INTERNAL', result.kind));
      // The router lists the reports of all shards.
      else if (work.kind === 'command' && work.name === 'rkv.keyset') done([replyOf(result)]);
      else done(replyOf(result));
    });
  },
});

/** Returns 1 MiB pages forever. */
const ENDLESS: Router = {
  execute(_request, done) {
    const key = Buffer.alloc(32 * 1024, 'x');
    const next = encodePosition({ bucket: 7, after: key });
    done([next, Array.from({ length: 32 }, () => key), 32]);
  },
};

async function open(keys: readonly string[], nodeId = 1) {
  const driver = await Driver.open();
  for (let i = 0; i < keys.length; i += 1000) {
    await driver.write('mset', ...keys.slice(i, i + 1000).flatMap((key) => [key, '']));
  }
  return connectTo(routerOver(driver), nodeId);
}

async function connectTo(router: Router, nodeId = 1, shards = SHARDS, limits = {}) {
  const options = serverOptions(router, nodeId);
  const node = { ...options.node, shards: () => shards };
  const server = await startRespServer({
    ...options,
    node,
    slotMaps: slotMapsOf(node),
    limits: { ...options.limits, ...limits },
  });
  const connect = async (address: string | null): Promise<RespClient> => {
    const client = await RespClient.connect(address as string);
    cleanups.push(() => client.close());
    return client;
  };
  cleanups.push(() => server.close(0));
  return { plain: await connect(server.address), cluster: await connect(server.clusterAddress) };
}

/** Scans to the end, passing each cursor through `mapCursor`. */
async function scanAll(
  client: RespClient,
  tokens: readonly string[],
  mapCursor: (cursor: string) => string = (cursor) => cursor,
): Promise<string[]> {
  const found: string[] = [];
  let cursor = '0';
  for (let pages = 0; ; pages++) {
    expect(pages, 'pages').toBeLessThan(3000);
    const page = (await client.call('SCAN', cursor, ...tokens)) as [string, string[]];
    found.push(...page[1]);
    if (page[0] === '0') return found;
    cursor = mapCursor(page[0]);
  }
}

/** Simulates a node that did not issue the cursors. */
function evictCursors(): void {
  for (let i = 1; i <= 4096; i++) cacheCursor({ bucket: 0, after: bytes(i) });
}

describe('SCAN', () => {
  it('terminates for clients that parse the cursor as a double', async () => {
    const keys = Array.from({ length: 5000 }, (_, i) => `s:${i}`);
    const { plain } = await open(keys);
    const found = await scanAll(plain, ['COUNT', '100'], (cursor) => String(Number(cursor)));
    expect(found.sort()).toEqual(keys.sort());
  });

  // These keys share a bucket and a hash, and therefore a cursor.
  const FIRST = '{one}15672766';
  const SECOND = '{one}215005';

  it.each([
    ['cached', () => undefined],
    ['not cached', evictCursors],
  ])('returns all keys and terminates when cursors collide: %s', async (_, forget) => {
    expect(keyHash(bytes(FIRST))).toBe(keyHash(bytes(SECOND)));
    const keys = ['{one}1', FIRST, '{one}18', '{one}19', SECOND, '{one}3', '{one}4'];
    const { plain } = await open(keys);
    for (const count of ['1', '2', '3']) {
      const found = await scanAll(plain, ['COUNT', count], (cursor) => {
        forget();
        return cursor;
      });
      expect(new Set(found), count).toEqual(new Set(keys));
    }
  });

  it('returns 128 keys per page by default', async () => {
    const { plain } = await open(Array.from({ length: 200 }, (_, i) => `k${i}`));
    const [cursor, first] = (await plain.call('SCAN', '0')) as [string, string[]];
    expect(first).toHaveLength(128);
    expect(await plain.call('SCAN', cursor)).toEqual(['0', expect.any(Array)]);
  });

  it('examines COUNT keys, however many reads that takes', async () => {
    const keys = Array.from({ length: 2500 }, (_, i) => `k${i}`);
    const { plain } = await open(keys);
    const scan = async (...tokens: string[]) =>
      (await plain.call('SCAN', ...tokens)) as [string, string[]];
    const [cursor, first] = await scan('0', 'COUNT', '2200');
    expect(first).toHaveLength(2200);
    const [end, rest] = await scan(cursor, 'COUNT', '1000000');
    expect([end, [...first, ...rest].sort()]).toEqual(['0', keys.sort()]);
    expect(await scan('0', 'COUNT', '2200', 'TYPE', 'list')).toEqual([cursor, []]);
    expect(await scan('0', 'COUNT', '3000', 'MATCH', '*2499')).toEqual(['0', ['k2499']]);
  });

  it('ends a page that reaches the size limit', async () => {
    const { plain } = await connectTo(ENDLESS, 1, SHARDS, { keysReplyBytes: 1_500_000 });
    const [cursor, keys] = (await plain.call('SCAN', '0', 'COUNT', '1000000')) as string[];
    expect([cursor === '0', keys?.length]).toEqual([false, 64]);
  });

  it('tolerates cursors that it never issued', async () => {
    const { plain } = await open(['a', 'b']);
    for (const cursor of ['12345', `${2 ** 53 - 1}`, `${2n ** 53n}`, `${2n ** 64n - 1n}`]) {
      expect(await plain.call('SCAN', cursor), cursor).toEqual(['0', expect.any(Array)]);
    }
    expect(await plain.call('SCAN', `${2n ** 64n}`)).toBe('-ERR invalid cursor');
  });
});

describe('a cluster client that asks every node', () => {
  it('sees each key once, while a standalone client sees all keys on any node', async () => {
    const keys = Array.from({ length: 500 }, (_, i) => `k${i}`);
    const found: Record<string, string[]> = { SCAN: [], KEYS: [] };
    let count = 0;
    for (const node of [1, 2, 3]) {
      const { plain, cluster } = await open(keys, node);
      const own = (await cluster.call('DBSIZE')) as number;

      expect(own).toBeLessThan(keys.length);
      count += own;
      found.SCAN?.push(...(await scanAll(cluster, ['COUNT', '7'])));
      found.KEYS?.push(...((await cluster.call('KEYS', '*')) as string[]));
      expect(await plain.call('DBSIZE')).toBe(keys.length);
      expect(await scanAll(plain, [])).toHaveLength(keys.length);
    }
    expect(count).toBe(keys.length);
    expect(found.SCAN?.sort()).toEqual(keys.sort());
    expect(found.KEYS?.sort()).toEqual(keys.sort());
  });
});

describe('a range whose leader changes during a cluster scan', () => {
  it.each(['SCAN', 'KEYS'])('is scanned to its end: %s', async (command) => {
    const driver = await Driver.open();
    const keys = Array.from({ length: 3000 }, (_, i) => `k${i}`);
    for (const key of keys) await driver.write('set', key, '');
    const shards = [...SHARDS];
    const { execute } = routerOver(driver);
    const router: Router = {
      execute(request, done) {
        execute(request, done);
        shards[0] = { ...(SHARDS[0] as RespShardInfo), leader: 3 };
      },
    };
    const { cluster } = await connectTo(router, 1, shards);
    const found =
      command === 'SCAN'
        ? await scanAll(cluster, ['COUNT', '100'])
        : ((await cluster.call('KEYS', '*')) as string[]);
    expect(found.sort()).toEqual(keys.filter((key) => keySlot(bytes(key)) < 8192).sort());
    // The client may not know the new leader yet.
    expect((await scanAll(cluster, ['COUNT', '1000'])).sort()).toEqual(found);
  });
});

describe('a pattern with a literal prefix', () => {
  it('restricts SCAN and KEYS to keys with that prefix', async () => {
    const keys = Array.from({ length: 900 }, (_, i) => `user:${i % 90}:${i}`);
    const { plain } = await open(keys, 1);
    const wanted = keys.filter((key) => key.startsWith('user:42:')).sort();
    expect(((await plain.call('KEYS', 'user:42:*')) as string[]).sort()).toEqual(wanted);
    const [cursor, found] = (await plain.call(
      'SCAN',
      '0',
      'MATCH',
      'user:42:*',
      'COUNT',
      '100',
    )) as [string, string[]];
    expect(found.sort()).toEqual(wanted);
    expect(cursor).toBe('0');
    expect((await scanAll(plain, ['MATCH', 'user:42:*', 'COUNT', '1'])).sort()).toEqual(wanted);
    expect(await plain.call('KEYS', 'user:42:132')).toEqual(['user:42:132']);
    expect(await plain.call('KEYS', 'user\\:42:1[34]?')).toEqual(['user:42:132']);
  });
});

describe('a forged cursor', () => {
  it.each([
    ['cached', () => undefined],
    ['not cached', evictCursors],
  ])('does not reveal that an unreadable key exists: %s', async (_, forget) => {
    const { plain } = await open(['app:{t}', 'secret:{t}']);
    await plain.call('ACL', 'SETUSER', 'default', 'resetkeys', '~app:*');
    expect(await plain.call('EXISTS', 'secret:{t}')).toMatch(/^-NOPERM/);
    const after = bytes('secret:{t}');
    const cursor = cacheCursor({ bucket: keyBucket(after), after });
    forget();
    // Resuming after the secret key would skip the user's own, which a wrong guess does not.
    expect(await plain.call('SCAN', String(cursor), 'MATCH', 'app:*')).toEqual(['0', ['app:{t}']]);
  });
});

describe('KEYS', () => {
  it('rejects an oversized reply, and names the limit', async () => {
    const { plain } = await connectTo(ENDLESS, 1, SHARDS, { keysReplyBytes: 20_000_000 });
    expect(await plain.call('KEYS', '*')).toMatch(/^-ERR .* 20000000 bytes; use SCAN/);
  });
});

describe('MATCH', () => {
  it('rejects a pattern that takes too long to match', async () => {
    const { plain } = await open(['a'.repeat(32_000)]);
    const slow = `*${'a'.repeat(16_000)}b`;
    expect(await plain.call('SCAN', '0', 'MATCH', slow)).toMatch(
      /^-ERR the pattern takes too long/,
    );
    expect(await plain.call('KEYS', slow)).toMatch(/^-ERR the pattern takes too long/);
    expect(await plain.call('KEYS', '*a*a*b')).toEqual([]);
  });
});
