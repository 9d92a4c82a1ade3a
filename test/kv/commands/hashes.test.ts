/** Replies and effects of the hash commands, as documented by Redis. */

import { describe, expect, it } from 'vitest';
import type { EpochMs } from '../../../src/common/time.js';
import { HASH_COMMANDS } from '../../../src/kv/commands/hashes.js';
import { OVER_BUDGET } from '../../../src/kv/handler/budget.js';
import { Driver } from '../driver.js';
import { command, longBudget, MemoryKeyspace } from '../support/memory-keyspace.js';

describe('hash fields', () => {
  it('can be set, counted, read and deleted; deleting the last one removes the key', async () => {
    const driver = await Driver.open();
    expect(await driver.write('hset', 'h', 'a', '1', 'b', '2', 'a', '3')).toBe('2');
    expect(await driver.write('hset', 'h', 'a', '4', 'c', '')).toBe('1');
    expect(await driver.read('hget', 'h', 'a')).toBe('4');
    expect(await driver.read('hget', 'h', 'x')).toBe('null');
    expect(await driver.read('hget', 'no', 'x')).toBe('null');
    expect(await driver.read('hmget', 'h', 'c', 'x', 'b', 'b')).toBe('[, null, 2, 2]');
    expect(await driver.read('hmget', 'no', 'c', 'x')).toBe('[null, null]');
    expect(await driver.read('hlen', 'h')).toBe('3');
    expect(await driver.read('hlen', 'no')).toBe('0');
    expect(await driver.read('hexists', 'h', 'c')).toBe('1');
    expect(await driver.read('hexists', 'h', 'd')).toBe('0');
    expect(await driver.read('hstrlen', 'h', 'a')).toBe('1');
    expect(await driver.read('hstrlen', 'h', 'd')).toBe('0');
    expect(await driver.write('hsetnx', 'h', 'a', 'no')).toBe('0');
    expect(await driver.write('hsetnx', 'h', 'd', 'yes')).toBe('1');
    expect(await driver.read('type', 'h')).toBe('hash');
    expect(await driver.write('hdel', 'h', 'a', 'x', 'a', 'b')).toBe('2');
    expect(await driver.write('hgetdel', 'h', 'FIELDS', 4, 'c', 'x', 'd', 'd')).toBe(
      '[, null, yes, null]',
    );
    expect(await driver.read('exists', 'h')).toBe('0');
    expect(await driver.write('hdel', 'h', 'a')).toBe('0');
    expect(driver.state.counts()).toEqual({ keys: 0, bytes: 0 });
  });

  it('can be incremented if they are numeric', async () => {
    const driver = await Driver.open();
    expect(await driver.write('hincrby', 'h', 'n', 5)).toBe('5');
    expect(await driver.write('hincrby', 'h', 'n', -8)).toBe('-3');
    await driver.write('hset', 'h', 'max', '9223372036854775807', 't', 'text', 'f', '1.5');
    expect(await driver.write('hincrby', 'h', 'max', 1)).toBe('OVERFLOW');
    expect(await driver.write('hincrby', 'h', 't', 1)).toBe('NOT_INTEGER');
    expect(await driver.write('hincrbyfloat', 'h', 'f', '0.1')).toBe('1.6');
    expect(await driver.write('hincrbyfloat', 'h', 'new', '5.0e3')).toBe('5000');
    expect(await driver.write('hincrbyfloat', 'h', 't', 1)).toBe('NOT_FLOAT');
    expect(await driver.write('hincrbyfloat', 'h', 'f', 'inf')).toBe('NAN_OR_INFINITY');
    expect(await driver.read('hget', 'h', 'f')).toBe('1.6');
  });

  it('reject commands for the wrong type', async () => {
    const driver = await Driver.open();
    await driver.write('set', 'string', 'x');
    const validArgs: Record<string, (string | number)[]> = {
      hsetnx: ['f', 'v'],
      hset: ['f', 'v'],
      hincrby: ['f', 1],
      hincrbyfloat: ['f', 1],
      hrandfield: [1],
      hmset: ['f', 'v'],
      hlen: [],
      hgetall: [],
      hkeys: [],
      hvals: [],
      hscan: [0],
    };
    for (const { name, flags } of HASH_COMMANDS.filter(({ since }) => since < '7.4.0')) {
      const args = ['string', ...(validArgs[name] ?? ['f'])];
      const run = flags.includes('readonly')
        ? driver.read(name, ...args)
        : driver.write(name, ...args);
      expect(await run, name).toBe('WRONG_TYPE');
    }
    await driver.write('hset', 'h', 'a', '1');
    expect(await driver.read('get', 'h')).toBe('WRONG_TYPE');
    expect(await driver.write('incrby', 'h', 1)).toBe('WRONG_TYPE');
    expect(await driver.write('set', 'h', 'now a string')).toBe('OK');
    expect(await driver.read('hlen', 'h')).toBe('WRONG_TYPE');
    expect(await driver.write('del', 'h')).toBe('1');
    expect(await driver.write('hset', 'h', 'b', '2')).toBe('1');
    expect(await driver.read('hgetall', 'h')).toBe('[b, 2]');
  });
});

describe('multi-field reads', () => {
  const sorted = (text: string): string[] => text.slice(1, -1).split(', ').sort();

  it('return all fields', async () => {
    const driver = await Driver.open();
    await driver.write('hset', 'h', 'a', '1', 'b', '2', 'c', '3');
    const all = await driver.read('hgetall', 'h');
    expect(sorted(all)).toEqual(['1', '2', '3', 'a', 'b', 'c']);
    for (const pair of ['a, 1', 'b, 2', 'c, 3']) expect(all).toContain(pair);
    expect(sorted(await driver.read('hkeys', 'h'))).toEqual(['a', 'b', 'c']);
    expect(sorted(await driver.read('hvals', 'h'))).toEqual(['1', '2', '3']);
    expect(await driver.read('hgetall', 'no')).toBe('[]');
  });

  it('return each field once during HSCAN', async () => {
    const driver = await Driver.open();
    const names = Array.from({ length: 600 }, (_, i) => `field${i}`);
    await driver.write('hset', 'h', ...names.flatMap((name) => [name, 'v']));
    const found: string[] = [];
    let cursor = '0';
    let pages = 0;
    do {
      const page = await driver.read('hscan', 'h', cursor, 'COUNT', 7, 'NOVALUES');
      const [next, ...fields] = page.replace(/[[\]]/g, '').split(', ');
      cursor = next as string;
      found.push(...fields);
      pages++;
    } while (cursor !== '0');
    expect(pages).toBeGreaterThan(80);
    expect(found.sort()).toEqual(names.sort());
    expect(await driver.read('hscan', 'no', 77)).toBe('[0, []]');
    const first = await driver.read('hscan', 'h', 0);
    expect(first.split(', ').length).toBe(1 + 2 * 128);
  });

  it('sample every field of a large hash without scanning it', () => {
    const keyspace = new MemoryKeyspace();
    keyspace.run('hset', 'h', ...Array.from({ length: 400 }, (_, i) => i));
    const drawn = new Set(Array.from({ length: 3000 }, () => keyspace.run('hrandfield', 'h')));
    expect(drawn.size).toBe(200);
    expect(keyspace.pagesRead).toBeLessThan(6);
    const distinct = (count: number) =>
      new Set(keyspace.run('hrandfield', 'h', count) as string[]).size;
    expect([distinct(150), distinct(999), distinct(-5000)]).toEqual([150, 200, 200]);
    expect(distinct(-150)).toBeLessThan(130);
    expect(() => keyspace.run('hrandfield', 'h', -1e9)).toThrow(OVER_BUDGET);
  });
});

describe('a small hash', () => {
  const names = Array.from({ length: 512 }, (_, i) => `${(i * 211) % 512}:field`);
  const pairs = names.flatMap((name) => [name, `${name}:value`]);

  it('is read in insertion order, also after DUMP, RESTORE, COPY and RENAME', () => {
    const keyspace = new MemoryKeyspace();
    keyspace.run('hset', 'h', ...pairs.slice(0, 100));
    keyspace.run('hset', 'h', ...pairs);
    keyspace.run('restore', 'restored', 0, keyspace.run('dump', 'h') as string);
    keyspace.run('copy', 'h', 'other');
    keyspace.run('rename', 'other', 'renamed');
    for (const key of ['h', 'restored', 'renamed']) {
      expect(keyspace.run('hgetall', key)).toEqual(pairs);
      expect(keyspace.run('hkeys', key)).toEqual(names);
      expect(keyspace.run('hvals', key)).toEqual(names.map((name) => `${name}:value`));
      expect(keyspace.run('hscan', key, 0, 'COUNT', 1)).toEqual(['0', pairs]);
    }
  });

  it('keeps an overwritten field in place, and appends one that was deleted or had expired', () => {
    const keyspace = new MemoryKeyspace();
    const order = () => (keyspace.run('hkeys', 'h') as string[]).join('');
    keyspace.run('hset', 'h', ...[...'zaybx'].flatMap((name) => [name, 1]));
    keyspace.run('hset', 'h', 'a', 2);
    keyspace.run('hincrby', 'h', 'z', 1);
    keyspace.run('hpexpire', 'h', 10, 'FIELDS', 2, 'y', 'b');
    keyspace.run('hpersist', 'h', 'FIELDS', 1, 'b');
    expect(order()).toBe('zaybx');
    keyspace.run('hdel', 'h', 'z');
    keyspace.run('hset', 'h', 'z', 1);
    expect(order()).toBe('aybxz');
    keyspace.advance(10);
    expect(order()).toBe('abxz');
    keyspace.run('hset', 'h', 'y', 1);
    expect(order()).toBe('abxzy');
  });
});

describe('a whole hash', () => {
  it('is renamed and copied with its fields and their expiries', async () => {
    const driver = await Driver.open();
    const now = driver.time;
    await driver.write('hset', 'h', 'a', '1', 'b', '2');
    await driver.write('hpexpireat', 'h', now + 100, 'FIELDS', 1, 'a');
    await driver.write('hset', 'other', 'gone', '1');
    expect(await driver.write('rename', 'h', 'other')).toBe('OK');
    expect(await driver.read('exists', 'h')).toBe('0');
    expect(await driver.write('copy', 'other', 'third')).toBe('1');
    expect(await driver.write('copy', 'other', 'third')).toBe('0');
    expect(await driver.write('hdel', 'other', 'b')).toBe('1');
    expect(await driver.read('hmget', 'third', 'a', 'b', 'gone')).toBe('[1, 2, null]');
    expect(await driver.read('hpttl', 'third', 'FIELDS', 2, 'a', 'b')).toBe('[100, -1]');
    driver.time = now + 100;
    for (const key of ['other', 'third']) await driver.write('rkv.purge', key);
    expect(await driver.read('exists', 'other')).toBe('0');
    expect(await driver.read('hlen', 'third')).toBe('1');
  });

  it.each([
    ['rename h other', 'other', 3],
    ['copy h other', 'other', 3],
    ['hgetdel h FIELDS 3 a b c', 'h', 0],
    ['hgetex h PXAT 1 FIELDS 3 a b c', 'h', 0],
  ])('needs a long command for %s of more than a log entry holds', (line, key, length) => {
    const keyspace = new MemoryKeyspace();
    const run = () => keyspace.execute(command(...(line.split(' ') as [string])));
    for (const field of 'abc') keyspace.run('hset', 'h', field, Buffer.alloc(6_000_000));
    expect(run).toThrow(OVER_BUDGET);
    keyspace.budget = longBudget();
    run();
    expect(keyspace.run('hlen', key)).toBe(length);
  });

  it('has an empty value in a scan', async () => {
    const driver = await Driver.open();
    await driver.write('hset', 'h', 'a', '1');
    expect(await driver.read('rkv.scan', '', '')).toBe('[null, [[h, , 1, null, hash]]]');
  });
});

/** Counts the keys that the leader would purge by a given time. */
const indexedKeys = async (driver: Driver, time: number): Promise<number> =>
  (await driver.state.findExpired(time as EpochMs, 10)).length;

describe('field expiries', () => {
  it('can be set conditionally, read and removed', async () => {
    const driver = await Driver.open();
    const now = driver.time;
    await driver.write('hset', 'h', 'a', '1', 'b', '2');
    const expire = (condition: string, at: number, ...fields: string[]) =>
      driver.write(
        'hpexpireat',
        'h',
        at,
        ...(condition === 'ANY' ? [] : [condition]),
        'FIELDS',
        fields.length,
        ...fields,
      );
    expect(await expire('ANY', now + 1000, 'a', 'x')).toBe('[1, -2]');
    expect(await expire('NX', now + 2000, 'a', 'b')).toBe('[0, 1]');
    expect(await expire('GT', now + 500, 'a')).toBe('[0]');
    expect(await expire('LT', now + 500, 'a')).toBe('[1]');
    expect(await driver.read('hpttl', 'h', 'FIELDS', 3, 'a', 'b', 'x')).toBe('[500, 2000, -2]');
    expect(await driver.read('hpexpiretime', 'h', 'FIELDS', 1, 'a')).toBe(`[${now + 500}]`);
    expect(await driver.write('hpersist', 'h', 'FIELDS', 3, 'a', 'a', 'x')).toBe('[1, -1, -2]');
    expect(await expire('XX', now + 500, 'a')).toBe('[0]');
    expect(await expire('GT', now + 500, 'a')).toBe('[0]');
    expect(await expire('LT', now + 500, 'a')).toBe('[1]');
    expect(await driver.write('hpexpireat', 'no', 1, 'FIELDS', 1, 'a')).toBe('[-2]');
    expect(await expire('ANY', now, 'a', 'b')).toBe('[2, 2]');
    expect(await driver.read('exists', 'h')).toBe('0');
  });

  it('hide a field from reads and writes until it is purged', async () => {
    const driver = await Driver.open();
    const now = driver.time;
    await driver.write('hset', 'h', 'a', '1', 'b', '2', 'c', '3');
    await driver.write('hpexpireat', 'h', now + 100, 'FIELDS', 1, 'a');
    await driver.write('hpexpireat', 'h', now + 300, 'FIELDS', 1, 'b');
    expect(await indexedKeys(driver, now + 100)).toBe(1);
    driver.time = now + 100;
    // Log time has not reached the expiry yet.
    const readBeforeTimeSync = async (name: string, ...args: string[]) =>
      (await driver.readRaw(command(name, ...args), false)).kind;
    expect(await readBeforeTimeSync('hget', 'h', 'a')).toBe('needs-time');
    expect(await readBeforeTimeSync('hget', 'h', 'b')).toBe('reply');
    expect(await readBeforeTimeSync('hgetall', 'h')).toBe('needs-time');
    await driver.advance();
    expect(await driver.read('hget', 'h', 'a')).toBe('null');
    expect(await driver.read('hmget', 'h', 'a', 'b')).toBe('[null, 2]');
    expect(await driver.read('hlen', 'h')).toBe('3');
    expect(await driver.read('hgetall', 'h')).not.toContain('1');
    expect(await driver.write('hsetnx', 'h', 'a', 'again')).toBe('1');
    expect(await driver.read('hget', 'h', 'a')).toBe('again');
    expect(await driver.read('hlen', 'h')).toBe('3');
    await driver.write('rkv.purge', 'h');
    expect(await indexedKeys(driver, now + 299)).toBe(0);
    expect(await indexedKeys(driver, now + 300)).toBe(1);
    driver.time = now + 300;
    await driver.write('rkv.purge', 'h');
    expect(await driver.read('hlen', 'h')).toBe('2');
    expect(await indexedKeys(driver, driver.time + 1000)).toBe(0);
  });

  it('are purged in bounded steps, and never sampled in the meantime', () => {
    const keyspace = new MemoryKeyspace();
    keyspace.run(
      'hsetex',
      'h',
      'PX',
      10,
      'FIELDS',
      300,
      ...Array.from({ length: 600 }, (_, i) => i),
    );
    keyspace.run('hpexpire', 'h', 20, 'FIELDS', 1, 0);
    keyspace.advance(10);
    expect(keyspace.run('hrandfield', 'h', -2)).toEqual(['0', '0']);
    for (const remaining of [44, 1, 1]) {
      keyspace.run('rkv.purge', 'h');
      expect(keyspace.run('hlen', 'h')).toBe(remaining);
    }
    keyspace.advance(10);
    keyspace.run('rkv.purge', 'h');
    expect(keyspace.run('exists', 'h')).toBe(0);
  });

  it('leave HRANDFIELD uniform when nearly all have expired', () => {
    const keyspace = new MemoryKeyspace();
    keyspace.run('hsetex', 'h', 'PX', 10, 'FIELDS', 300, ...Array(600).keys());
    keyspace.run('hset', 'h', 'a', 1, 'b', 1, 'c', 1);
    keyspace.advance(10);
    const pairs = Array.from({ length: 600 }, () => String(keyspace.run('hrandfield', 'h', 2)));
    const expected = ['a,b', 'a,c', 'b,a', 'b,c', 'c,a', 'c,b'];
    expect([...new Set(pairs)].sort()).toEqual(expected);
    for (const pair of expected)
      expect(pairs.filter((each) => each === pair).length).toBeGreaterThan(60);
  });

  it('are set by HSETEX and HGETEX, cleared by HSET, and kept by HINCRBY', async () => {
    const driver = await Driver.open();
    const now = driver.time;
    const at = now + 1000;
    const setex = (...args: (string | number)[]) => driver.write('hsetex', 'h', ...args);
    expect(await setex('FXX', 'FIELDS', 1, 'a', '1')).toBe('0');
    expect(await setex('FNX', 'PXAT', at, 'FIELDS', 2, 'a', '1', 'b', '2')).toBe('1');
    expect(await setex('FNX', 'FIELDS', 2, 'c', '1', 'b', '2')).toBe('0');
    expect(await driver.read('hpttl', 'h', 'FIELDS', 2, 'a', 'b')).toBe('[1000, 1000]');
    await driver.write('hincrby', 'h', 'a', 4);
    expect(await setex('FXX', 'KEEPTTL', 'FIELDS', 1, 'b', '3')).toBe('1');
    expect(await driver.read('hpttl', 'h', 'FIELDS', 2, 'a', 'b')).toBe('[1000, 1000]');
    await driver.write('hset', 'h', 'a', '1');
    expect(await driver.read('hpttl', 'h', 'FIELDS', 2, 'a', 'b')).toBe('[-1, 1000]');
    expect(await driver.write('hgetex', 'h', 'PXAT', at + 1, 'FIELDS', 2, 'a', 'x')).toBe(
      '[1, null]',
    );
    expect(await driver.write('hgetex', 'h', 'PERSIST', 'FIELDS', 1, 'b')).toBe('[3]');
    expect(await driver.read('hpttl', 'h', 'FIELDS', 2, 'a', 'b')).toBe('[1001, -1]');
    expect(await driver.write('hgetex', 'h', 'PXAT', now, 'FIELDS', 1, 'a')).toBe('[1]');
    expect(await setex('PXAT', now, 'FIELDS', 2, 'b', '9', 'new', '9')).toBe('1');
    expect(await driver.read('exists', 'h')).toBe('0');
  });

  it('do not affect the expiry of the key', async () => {
    const driver = await Driver.open();
    await driver.write('hset', 'h', 'a', '1');
    await driver.write('pexpireat', 'h', driver.time + 50);
    await driver.write('hset', 'h', 'b', '2');
    await driver.write('hpexpireat', 'h', driver.time + 90, 'FIELDS', 1, 'a');
    expect(await driver.read('pttl', 'h')).toBe('50');
    driver.time += 50;
    await driver.advance();
    expect(await driver.read('hget', 'h', 'b')).toBe('null');
    expect(await driver.write('hset', 'h', 'c', '3')).toBe('1');
    expect(await driver.read('hgetall', 'h')).toBe('[c, 3]');
    expect(await driver.read('pttl', 'h')).toBe('-1');
    expect(await indexedKeys(driver, driver.time + 1000)).toBe(0);
  });
});
