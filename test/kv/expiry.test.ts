/** Key expiry depends only on log time. */

import { describe, expect, it } from 'vitest';
import { SCAN_LIMITS } from '../../src/kv/reads/scan.js';
import { refFor } from '../storage/store/helpers.js';
import { at, command, Driver } from './driver.js';

describe('expiry', () => {
  it('hides a key once log time reaches its expiry', async () => {
    const driver = await Driver.open();
    await driver.write('set', 'k', 'v', 'PXAT', driver.time + 10);
    driver.time += 9;
    await driver.advance();
    expect(await driver.read('get', 'k')).toBe('v');
    driver.time += 1;
    await driver.advance();
    expect(await driver.read('get', 'k')).toBe('null');
    expect(await driver.read('exists', 'k')).toBe('0');
    expect(await driver.read('pttl', 'k')).toBe('-2');
    expect(await driver.read('rkv.scan', '', '')).toBe('[null, []]');
    expect(driver.state.counts().keys).toBe(1);
  });

  it('hides expired keys from writes', async () => {
    const driver = await Driver.open();
    for (const key of ['a', 'b', 'c']) await driver.write('psetex', key, 10, 5);
    driver.time += 10;
    expect(await driver.write('incr', 'a')).toBe('1');
    expect(await driver.write('persist', 'b')).toBe('0');
    expect(await driver.write('del', 'c')).toBe('0');
    expect(await driver.read('pttl', 'a')).toBe('-1');
  });

  it('purges an expired key, unless a proposed write has replaced it', async () => {
    const driver = await Driver.open();
    for (const key of ['a', 'b']) await driver.write('psetex', key, 10, 'old');
    driver.time += 10;
    const proposals = [await driver.propose(command('set', 'a', 'new'))];
    for (const key of ['a', 'b']) proposals.push(await driver.propose(command('rkv.purge', key)));
    for (const { commit } of proposals) await commit();
    expect(await driver.read('mget', 'a', 'b')).toBe('[new, null]');
    expect(driver.state.counts().keys).toBe(1);
  });

  it('purges expired fields in bounded steps', async () => {
    let driver = await Driver.open();
    const fields = Array.from({ length: 300 }, (_, i) => i);
    await driver.write('hset', 'h', 'kept', 1, ...fields.flatMap((i) => [i, i]));
    await driver.write('hpexpire', 'h', 10, 'FIELDS', fields.length, ...fields);
    driver.time += 10;
    driver = await driver.restart();
    let purges = 0;
    for (; purges < 5 && (await driver.state.findExpired(at(driver.time), 1)).length > 0; purges++)
      await driver.write('rkv.purge', 'h');
    expect(purges).toBe(2);
    expect(driver.state.meta(refFor('h'))?.tree).toMatchObject({ nextElementExpiry: null });
    expect(await driver.read('hlen', 'h')).toBe('1');
  });
});

describe('a purge of many keys', () => {
  it('shares its elements among the hashes, and returns the unfinished ones', async () => {
    const driver = await Driver.open();
    const pairs = Array.from({ length: 600 }, (_, i) => i);
    for (const key of ['large', 'next']) {
      await driver.write('hset', key, 'kept', 1);
      await driver.write('hsetex', key, 'PX', 10, 'FIELDS', 300, ...pairs);
    }
    await driver.write('psetex', 'string', 10, 'v');
    await driver.write('psetex', 'live', 11, 'v');
    driver.time += 10;
    const keys = ['large', 'next', 'string', 'live', 'missing'];
    expect(await driver.write('rkv.purge', ...keys)).toBe('[large, next]');
    expect([await driver.read('hlen', 'large'), await driver.read('hlen', 'next')]).toEqual([
      '45',
      '293',
    ]);
    expect(driver.state.counts().keys).toBe(3);
    expect(await driver.write('rkv.purge', ...keys)).toBe('[next]');
    expect(await driver.write('rkv.purge', ...keys)).toBe('[]');
    expect(await driver.read('hgetall', 'next')).toBe(await driver.read('hgetall', 'large'));
    expect(await driver.read('hlen', 'next')).toBe('1');
    expect(await driver.write('rkv.purge', ...Array(257).fill('k'))).toBe('LIMIT');
  });
});

describe('log time', () => {
  it('is monotonic even if entry timestamps are not', async () => {
    const driver = await Driver.open();
    await driver.advance();
    const top = driver.time;
    driver.time -= 5_000;
    await driver.advance();
    expect(driver.machine.clusterTime).toBe(top);
    expect(driver.state.descriptor.clusterTime).toBe(top);
    const again = await driver.restart();
    expect(again.machine.clusterTime).toBe(top);
  });
});

describe('reads of keys that expired ahead of log time', () => {
  it.each([
    ['get', 'k'],
    ['mget', 'a', 'k'],
    ['exists', 'k'],
    ['pttl', 'k'],
    ['rkv.scan', '', ''],
  ])('%s requests a time entry once, then follows log time', async (name, ...args) => {
    const driver = await Driver.open();
    await driver.write('set', 'k', 'v', 'PXAT', driver.time + 10);
    driver.time += 20;
    const unsynced = await driver.readRaw(command(name, ...args), false);
    expect(unsynced).toEqual({ kind: 'needs-time' });
    const synced = await driver.readRaw(command(name, ...args), true);
    expect(synced.kind).toBe('reply');
    await driver.advance();
    const after = await driver.readRaw(command(name, ...args), false);
    expect(after.kind).toBe('reply');
  });

  it('counts a ttl from the reader’s clock', async () => {
    const driver = await Driver.open();
    await driver.write('set', 'k', 'v', 'PXAT', driver.time + 100);
    driver.time += 60;
    expect(await driver.read('pttl', 'k')).toBe('40');
    driver.time += 60;
    expect(await driver.read('pttl', 'k')).toBe('1');
  });
});

describe('scans', () => {
  it('continue after a page that is empty or truncated', async () => {
    const driver = await Driver.open();
    await driver.write('set', 'a', 1, 'PXAT', driver.time + 1);
    await driver.write('set', 'b', 1, 'PXAT', driver.time + 1);
    await driver.write('set', 'c', 3);
    driver.time += 5;
    await driver.advance();
    expect(await driver.read('rkv.scan', '', '', 'LIMIT', 2)).toBe('[b, []]');
    expect(await driver.read('rkv.scan', '', '', 'LIMIT', 2, 'CURSOR', 'b')).toBe(
      '[null, [[c, 3, 3, null, string]]]',
    );
  });

  it('respect the page limits', async () => {
    const driver = await Driver.open();
    const keys = Array.from({ length: SCAN_LIMITS.maxKeys + 1 }, (_, i) => `k${10_000 + i}`);
    await driver.write('mset', ...keys.flatMap((key) => [key, 1]));
    const items = keys.slice(0, -1).map((key) => `[${key}, 1, 1, null, string]`);
    expect(await driver.read('rkv.scan', '', '', 'LIMIT', 5000)).toBe(
      `[${keys.at(-2)}, [${items.join(', ')}]]`,
    );
  });
});
