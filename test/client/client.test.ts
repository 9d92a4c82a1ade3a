/** Typed client calls against a real gRPC server. */

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { MAX_KEY_BYTES, MAX_VALUE_BYTES } from '../../src/api/limits.js';
import { errorReply } from '../../src/api/reply.js';
import { type Client, cursorAfter } from '../../src/client/client.js';
import { connect } from '../../src/client/connect.js';
import { RkvError } from '../../src/common/errors.js';
import { type FakeNode, startFakeNode } from './support/fake-node.js';

let node: FakeNode;
let client: Client;

beforeEach(async () => {
  node = await startFakeNode();
  client = await connect({ endpoints: [node.address] });
});

afterEach(async () => {
  await client.close();
  await node.close();
});

describe('typed calls', () => {
  it('sets, gets and deletes', async () => {
    expect(await client.set('k', 'v')).toEqual({ applied: true, revision: 1, previous: null });
    expect(await client.get('k')).toEqual({
      value: Buffer.from('v'),
      revision: 1,
      expiresAt: null,
    });
    expect(await client.del('k')).toBe(true);
    expect(await client.del('k')).toBe(false);
    expect(await client.get('k')).toBeNull();
  });

  it('reports whether a condition held', async () => {
    await client.set('k', 'old');
    expect(await client.set('k', 'new', { ifAbsent: true, getOld: true })).toEqual({
      applied: false,
      revision: 1,
      previous: Buffer.from('old'),
    });
    expect((await client.cas('k', 'old', 'new')).applied).toBe(true);
    expect((await client.cas('k', 'old', 'newer')).applied).toBe(false);
    expect((await client.cad('k', 'old')).applied).toBe(false);
    expect((await client.cad('k', 'new')).applied).toBe(true);
  });

  it('increments exactly beyond 2^53', async () => {
    await client.set('n', '9223372036854775000');
    expect(await client.incr('n', 7n)).toBe(9223372036854775007n);
    expect(await client.incr('m', -5)).toBe(-5n);
    expect(await client.incr('m')).toBe(-4n);
  });

  it('supports multi-key operations', async () => {
    const pairs = [
      ['a', '1'],
      ['b', '2'],
    ] as const;
    expect(await client.mset(pairs)).toBe(2);
    const values = await client.mget(['b', 'missing', 'a']);
    expect(values.map((value) => value?.value.toString() ?? null)).toEqual(['2', null, '1']);
    expect(await client.exists(['a', 'b', 'a', 'c'])).toBe(3);
    expect(await client.mdel(['a', 'b', 'c'])).toBe(2);
    expect(await client.mget([])).toEqual([]);
  });

  it('sets, reads and removes expiry', async () => {
    await client.set('k', 'v', { ttlMs: 60_000 });
    expect(await client.ttl('k')).toBeGreaterThan(50_000);
    expect(await client.persist('k')).toBe(true);
    expect(await client.ttl('k')).toBe('none');
    expect(await client.ttl('missing')).toBe('absent');
    expect(await client.expire('missing', 1000)).toBe(false);
  });

  it('rejects mutually exclusive options', async () => {
    const both = [
      { ttlMs: 60_000, expiresAt: 4_000_000_000_000 },
      { ifAbsent: true, ifPresent: true },
      { ifAbsent: true, ifRevision: 1 },
    ];
    for (const options of both) {
      await expect(client.set('k', 'v', options)).rejects.toMatchObject({ code: 'SYNTAX' });
    }
    expect(await client.get('k')).toBeNull();
  });

  it('scans by page, counts and scans in reverse', async () => {
    await client.mset(['u:1', 'u:2', 'u:3', 'u:4', 'v:1'].map((key) => [key, 'x'] as const));
    const keys: string[] = [];
    let pages = 0;
    for await (const page of client.scan({ prefix: 'u:', pageSize: 3 })) {
      pages++;
      keys.push(...page.items.map((item) => item.key.toString()));
    }
    expect([pages, keys]).toEqual([2, ['u:1', 'u:2', 'u:3', 'u:4']]);
    expect(await client.count({ prefix: 'u:', pageSize: 2 })).toBe(4);
    const last = await client.scanPage({ reverse: true, pageSize: 1, keysOnly: true });
    expect(last.items[0]).toMatchObject({ key: Buffer.from('v:1'), value: Buffer.alloc(0) });
  });

  it.each([false, true])('stops a scan at its limit (unordered: %s)', async (unordered) => {
    await client.mset(Array.from({ length: 9 }, (_, i) => [`limit:${i}`, 'x'] as const));
    const range = { prefix: 'limit:', unordered };
    const pages = [];
    for await (const page of client.scan({ ...range, limit: 5, pageSize: 2 })) pages.push(page);
    expect(pages.map(({ items }) => items.length)).toEqual([2, 2, 1]);
    const rest = await client.scanPage({ ...range, limit: 100, cursor: pages[2]!.cursor! });
    expect(rest.items).toHaveLength(4);
    await expect(client.scan({ limit: 0 }).next()).rejects.toMatchObject({ code: 'USAGE' });
  });

  it.each([0, -1, 1.5, Number.NaN])('rejects a pageSize of %s', async (pageSize) => {
    const error = {
      code: 'USAGE',
      message: `pageSize must be a positive integer, got ${pageSize}`,
    };
    for (const options of [{ pageSize }, { pageSize, limit: 1 }, { pageSize, unordered: true }])
      await expect(client.scan(options).next()).rejects.toMatchObject(error);
    await expect(client.count({ pageSize })).rejects.toMatchObject(error);
  });

  it('reports key types in scans, with empty values for non-strings', async () => {
    await client.set('t:1', '');
    await client.call('HSET', ['t:2', 'f', 'v']);
    for (const unordered of [false, true]) {
      const { items } = await client.scanPage({ prefix: 't:', unordered, pageSize: 9 });
      const types = items.map(({ key, type, value }) => [`${key}`, type, value.length]);
      expect(types.sort()).toEqual([
        ['t:1', 'string', 0],
        ['t:2', 'hash', 0],
      ]);
    }
  });

  it('returns each key once in an unordered scan and resumes after any key', async () => {
    const keys = Array.from({ length: 300 }, (_, i) => (i === 0 ? 'o:' : `o:${i}`));
    await client.mset(keys.map((key) => [key, `v${key}`] as const));
    const scan = { prefix: 'o:', unordered: true } as const;
    for (const pageSize of [1, 7, 1000]) {
      const found: string[] = [];
      for await (const { items } of client.scan({ ...scan, pageSize })) {
        expect(items.every(({ key, value }) => value.equals(Buffer.from(`v${key}`)))).toBe(true);
        expect(items.length).toBeLessThanOrEqual(pageSize);
        found.push(...items.map(({ key }) => key.toString()));
      }
      expect(found).not.toEqual([...keys].sort());
      expect([...found].sort()).toEqual([...keys].sort());
      const middle = found[150] as string;
      const rest = await client.scanPage({ ...scan, cursor: cursorAfter(Buffer.from(middle)) });
      expect(rest.items[0]?.key.toString()).toBe(found[151]);
    }
    for (const cursor of ['o:1', '', '\x01o:1']) {
      await expect(client.scanPage({ ...scan, cursor: Buffer.from(cursor) })).rejects.toMatchObject(
        { code: 'SYNTAX' },
      );
    }
  });

  it('handles binary keys and keys named like Object properties', async () => {
    const keys = ['__proto__', 'constructor', Buffer.from([0, 255, 13, 10]), Buffer.from([0xc3])];
    for (const [i, key] of keys.entries()) await client.set(key, `${i}`);
    const found = await client.mget(keys);
    expect(found.map((value) => value?.value.toString())).toEqual(['0', '1', '2', '3']);
    expect(await client.get(Buffer.from([0xc4]))).toBeNull();
  });

  it('accepts keys and values at the size limit and rejects larger ones', async () => {
    const key = Buffer.alloc(MAX_KEY_BYTES, 'k');
    const value = Buffer.alloc(MAX_VALUE_BYTES, 'v');
    await client.set(key, value);
    expect((await client.get(key))?.value.equals(value)).toBe(true);
    const reply = client.set('k', Buffer.alloc(MAX_VALUE_BYTES + 1));
    await expect(reply).rejects.toMatchObject({ code: 'LIMIT' });
    await expect(client.get(Buffer.alloc(MAX_KEY_BYTES + 1))).rejects.toMatchObject({
      code: 'LIMIT',
    });
    const pairs = Array.from({ length: 3 }, (_, i) => [`k${i}`, value] as const);
    await expect(client.mset(pairs)).rejects.toMatchObject({ code: 'LIMIT' });
  });

  it('rejects a request with too many keys before sending it', async () => {
    // The keys alone fit the limit, but not with their framing overhead.
    const keys = Array.from({ length: 1_000_000 }, (_, i) => `${i}`.padStart(16, '0'));
    const sent = node.requests.length;
    await expect(client.mdel(keys)).rejects.toMatchObject({ code: 'LIMIT' });
    expect(node.requests.length).toBe(sent);
  });

  it('copies arguments so that the caller can reuse its buffer', async () => {
    const buffer = Buffer.alloc(1);
    const writes = [...'abc'].flatMap((letter) => {
      buffer.write(letter);
      return [client.set(buffer, buffer), client.call('append', [`${letter}+`, buffer])];
    });
    await Promise.all(writes);
    const found = await client.mget(['a', 'b', 'c', 'a+', 'b+', 'c+']);
    expect(found.map((item) => item?.value.toString())).toEqual([...'abcabc']);
  });

  it('copies scan bounds so that the caller can reuse its buffer', async () => {
    await client.mset(Array.from({ length: 9 }, (_, i) => [`u:${i}`, 'x'] as const));
    for (const unordered of [false, true]) {
      const prefix = Buffer.from('u:');
      let keys = 0;
      for await (const { items } of client.scan({ prefix, unordered, pageSize: 2 })) {
        prefix.fill('x');
        keys += items.length;
      }
      expect(keys).toBe(9);
    }
    const prefix = Buffer.from('u:');
    const requested = [client.count({ prefix, pageSize: 2 }), client.scanPage({ prefix })];
    const anyOrder = client.scanPage({ prefix, unordered: true, pageSize: 9 });
    prefix.fill('x');
    expect(await Promise.all(requested)).toMatchObject([9, { items: { length: 3 } }]);
    expect((await anyOrder).items.length).toBe(9);
  });

  it('rejects arguments that are not strings or bytes', async () => {
    for (const wrong of [[1, 2, 3], new Uint16Array(2), new ArrayBuffer(2), 5, null]) {
      const value = wrong as unknown as string;
      await expect(client.set('k', value)).rejects.toMatchObject({ code: 'USAGE' });
      await expect(client.mget(['k', value])).rejects.toMatchObject({ code: 'USAGE' });
    }
  });

  it('rejects unknown commands and databases', async () => {
    await expect(client.call('nope', [])).rejects.toMatchObject({ code: 'UNKNOWN_COMMAND' });
    await expect(client.get('k', { database: 255 })).rejects.toMatchObject({ code: 'NOT_ALLOWED' });
  });

  it('rejects the database option in execute', async () => {
    const command = { name: 'get', database: 0, args: [Buffer.from('k')] };
    expect(await client.execute(command)).toBeNull();
    // @ts-expect-error: checks the runtime error for untyped callers.
    const wrong = client.execute(command, { database: 1 });
    await expect(wrong).rejects.toMatchObject({ code: 'USAGE' });
  });

  it('throws the error of a failed reply', async () => {
    node.setHandler((_request, respond) => respond(errorReply('OVERFLOW', 'ERR failed')));
    const expected = { code: 'OVERFLOW', kind: 'refused' };
    await expect(client.incr('k')).rejects.toMatchObject(expected);
    await expect(client.call('incr', ['k'])).rejects.toMatchObject(expected);
    const command = {
      name: 'incrby',
      database: 0,
      args: ['k', '1'].map((arg) => Buffer.from(arg)),
    };
    expect(await client.execute(command)).toEqual(errorReply('OVERFLOW', 'ERR failed'));
  });

  it('runs any data command by name', async () => {
    expect(await client.call('ZADD', ['board', 1.5, 'a', -Infinity, 'b'])).toBe(2);
    expect(await client.call('ZRANGE', ['board', 0, -1, 'WITHSCORES'])).toEqual([
      [Buffer.from('b'), -Infinity],
      [Buffer.from('a'), 1.5],
    ]);
    expect(await client.call('TYPE', ['board'])).toBe('zset');
    expect(await client.call('INCRBY', ['n', 2n ** 60n])).toBe(2n ** 60n);
    expect(await client.call('OBJECT', ['ENCODING', 'n'])).toEqual(Buffer.from('int'));
    expect(await client.call('LPOP', ['missing', 2])).toBeNull();
    await expect(client.call('LPOP', ['board'])).rejects.toMatchObject({ code: 'WRONG_TYPE' });
  });

  it('deduplicates the retry of a command that it does not know', async () => {
    await client.call('RPUSH', ['jobs', 'a', 'b']);
    node.setHandler((request, respond, store) => {
      store.run(request);
      node.setHandler(null);
      respond(new RkvError('OUTCOME_UNKNOWN', 'the reply was lost'));
    });
    expect(await client.call('LPOP', ['jobs'])).toEqual(Buffer.from('a'));
    expect(await client.call('LLEN', ['jobs'])).toBe(1);
  });
});

describe('administration', () => {
  it('transfers leadership and propagates errors', async () => {
    await client.admin.transferLeader(1, 2);
    await expect(client.admin.transferLeader(7, 2)).rejects.toMatchObject({
      code: 'NOT_FOUND',
      message: 'there is no shard 7',
      details: { shard: 7 },
    });
    await expect(client.admin.status()).rejects.toMatchObject({ code: 'NOT_READY' });
  });

  it('probes shards, reads options and reads from a local replica', async () => {
    expect(await client.admin.probe()).toEqual([1, 2, 3, 4]);
    expect(await client.admin.options()).toEqual({ engine: 'level', sync: true, replicas: 3 });
    await client.set('k', 'v');
    expect(await client.admin.localRead(0, Buffer.from('k'), { node: 1 })).toEqual(
      Buffer.from('v'),
    );
    expect(await client.admin.localRead(0, Buffer.from('x'), { node: 1 })).toBeNull();
    await expect(client.admin.localRead(0, Buffer.from('k'), { node: 5 })).rejects.toMatchObject({
      code: 'NOT_FOUND',
    });
  });
});
