/**
 * A bucket scan must terminate and return every key that exists throughout, using only its cursor
 * as state.
 */

import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { replyOf, type WalkReply } from '../../../src/api/reply.js';
import { fromByteKey } from '../../../src/common/bytes.js';
import { parseWalk } from '../../../src/kv/commands/keyspace.js';
import {
  decodeCursor,
  decodePosition,
  encodeCursor,
  encodeCursorAt,
  encodePosition,
  keyHash,
} from '../../../src/kv/handler/scan-cursor.js';
import { scanBuckets } from '../../../src/kv/reads/bucket-scan.js';
import { SCAN_LIMITS, toScanTime } from '../../../src/kv/reads/scan.js';
import { toRequest } from '../../../src/kv/request.js';
import { createStateMachine, type StateMachine } from '../../../src/kv/state-machine.js';
import { contains } from '../../../src/shard/descriptor.js';
import { keyBucket, keySlot } from '../../../src/shard/slot.js';
import { openMemoryStore } from '../../../src/storage/engine/memory-store.js';
import type { ShardState } from '../../../src/storage/store/types.js';
import {
  del,
  descriptorAt,
  openShard,
  openState,
  put,
  refFor,
} from '../../storage/store/helpers.js';
import { manualClock } from '../../support/manual-clock.js';
import { type Arg, at, bytes, command, Driver } from '../driver.js';

interface Page {
  readonly items: readonly Uint8Array[];
  readonly next: Uint8Array | null;
}

async function page(machine: StateMachine, ...args: Arg[]): Promise<Page | 'moved'> {
  const result = await machine.read(toRequest(command('rkv.walk', ...args)), {
    now: at(1_000_000),
    wallOffsetMs: 0,
    logTimeSynced: true,
    deadline: undefined,
  });
  if (result.kind === 'moved') return 'moved';
  if (result.kind !== 'reply') throw new Error('no page');
  const [next, items] = replyOf(result) as [Page['next'], Page['items']];
  return { next, items };
}

const text = (key: Uint8Array): string => Buffer.from(key).toString('latin1');
const texts = (items: readonly Uint8Array[]): string[] => items.map(text);
const position = (bucket: number, after: string | null = null) =>
  encodePosition({ bucket, after: after === null ? null : bytes(after) });

const names = (prefix: string, length: number) => Array.from({ length }, (_, i) => prefix + i);

describe('positions and cursors', () => {
  it('round-trip and reject invalid input', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 0, max: 255 }),
        fc.option(fc.uint8Array({ maxLength: 20 }), { nil: null }),
        (bucket, after) => {
          const found = decodePosition(encodePosition({ bucket, after }));
          expect(found?.bucket).toBe(bucket);
          expect(found?.after === null ? null : text(found?.after as Uint8Array)).toBe(
            after === null ? null : text(after),
          );
          const cursor = encodeCursor({ bucket, after });
          expect(cursor).toBeLessThanOrEqual(Number.MAX_SAFE_INTEGER);
          const hash = after === null ? 0 : keyHash(after);
          expect(decodeCursor(cursor)).toEqual({ bucket, hash });
        },
      ),
    );
    expect(encodeCursor({ bucket: 0, after: null })).toBe(0);
    for (const wrong of ['', '\0', '\x01\x00', '\0\x01\x02k']) {
      expect(decodePosition(bytes(wrong))).toBeNull();
    }
    expect(decodeCursor(2 ** 53)).toBeNull();
    expect(decodeCursor(2 ** 64)).toBeNull();
  });

  it('use a 45-bit key hash with few collisions', () => {
    const seen = new Set<number>();
    for (let i = 0; i < 100_000; i++) seen.add(keyHash(bytes(`user:${i}`)));
    expect(seen.size).toBe(100_000);
    expect(Math.max(...[...seen].slice(0, 1000))).toBeLessThan(2 ** 45);
    // The hash is part of the cursor format and must never change.
    expect(keyHash(bytes('user:1'))).toBe(keyHash(fromByteKey('user:1')));
  });
});

describe('a bucket scan', () => {
  it('proceeds in bucket order, applies filters and omits expired keys', async () => {
    const driver = await Driver.open();
    const { machine } = driver;
    await driver.write('mset', 'a', 1, 'b', 2, '{a}x', 3, '{a}y', 4);
    await driver.write('set', 'gone', 1, 'PX', 1);
    driver.time++;
    await driver.advance();
    const all = (await page(machine, position(0))) as Page;
    const order = ['a', 'b', '{a}x', '{a}y'].sort(
      (x, y) => keyBucket(bytes(x)) - keyBucket(bytes(y)) || (x < y ? -1 : 1),
    );
    expect(texts(all.items)).toEqual(order);
    expect(all.next).toBeNull();
    const bucket = keyBucket(bytes('a'));
    const first = (await page(machine, position(bucket), 'LIMIT', 2)) as Page;
    expect(texts(first.items)).toEqual(['a', '{a}x']);
    expect(decodePosition(first.next as Uint8Array)?.bucket).toBe(bucket);
    expect(texts(((await page(machine, position(bucket, '{a}x'))) as Page).items)[0]).toBe('{a}y');
    const resumed = (await page(machine, position(bucket), 'HASH', keyHash(bytes('{a}x')))) as Page;
    expect(texts(resumed.items)[0]).toBe('{a}y');
    const lost = (await page(machine, position(bucket), 'HASH', 12345)) as Page;
    expect(texts(lost.items)[0]).toBe('a');
    expect(((await page(machine, position(0), 'TYPE', 'STRING')) as Page).items).toHaveLength(4);
    expect(((await page(machine, position(0), 'TYPE', 'nothing')) as Page).items).toEqual([]);
    const tagged = (await page(machine, position(0), 'PREFIX', '{a}')) as Page;
    expect(tagged).toMatchObject({ next: null });
    expect(texts(tagged.items)).toEqual(['{a}x', '{a}y']);
    const behind = (await page(machine, position(bucket, '{a}x'), 'PREFIX', '{a}')) as Page;
    expect(texts(behind.items)).toEqual(['{a}y']);
    expect(((await page(machine, position(bucket, '{b'), 'PREFIX', '{a}')) as Page).items).toEqual(
      [],
    );
    const slot = keySlot(bytes('a'));
    const ofSlot = (await page(machine, position(bucket), 'SLOT', slot)) as Page;
    expect(ofSlot).toEqual({ items: expect.any(Array), next: null });
    expect(texts(ofSlot.items)).toEqual(['a', '{a}x', '{a}y']);
  });

  it('limits the bytes of a page that spans many buckets', async () => {
    const driver = await Driver.open();
    const keyBytes = 30_000;
    const keys = Array.from({ length: 100 }, (_, i) => `${i}`.padEnd(keyBytes, 'x'));
    for (const key of keys) await driver.write('set', key, 1);
    const found: string[] = [];
    for (let from: Page['next'] = position(0); from !== null;) {
      const { items, next } = (await page(driver.machine, from, 'LIMIT', keys.length)) as Page;
      expect(items.length * keyBytes).toBeLessThan(2 * SCAN_LIMITS.maxBytes);
      found.push(...texts(items));
      from = next;
    }
    expect(found.sort()).toEqual(keys.sort());
  });

  it("resumes at the key that a transaction's cursor names, without a search if it is cached", async () => {
    const driver = await Driver.open();
    await driver.write('mset', ...[1, 2, 3, 4, 5].flatMap((i) => [`{a}${i}`, i]));
    const bucket = keyBucket(bytes('a'));
    const hashAt = (key: string) => decodeCursor(encodeCursorAt(bucket, bytes(key)))!.hash;
    const scan = vi.spyOn(driver.state, 'scan');
    const walk = async (hash: number) => {
      scan.mockClear();
      const options = { ...parseWalk([position(bucket)]), hash, count: 2 };
      const buckets = { first: bucket, last: bucket };
      const read = await driver.readRaw({ kind: 'walk-keys', database: 0, options, buckets });
      const [, keys] = (read as { result: WalkReply }).result;
      return { keys: texts(keys), scans: scan.mock.calls.length };
    };
    expect(await walk(hashAt('{a}2'))).toEqual({ keys: ['{a}2', '{a}3'], scans: 2 });
    expect(await walk(hashAt('{a}3'))).toEqual({ keys: ['{a}3', '{a}4'], scans: 1 });
    const outside = await page(driver.machine, position(bucket), 'HASH', hashAt('{a}5'));
    expect(texts((outside as Page).items)).toEqual(['{a}5']);
  });

  it('reads no bucket in which every key has expired', async () => {
    const driver = await Driver.open();
    for (let i = 0; i < 50; i++) await driver.write('psetex', `gone${i}`, 10, 1);
    await driver.write('psetex', '{gone0}later', 11, 1);
    await driver.write('psetex', '{gone0}gone', 10, 1);
    await driver.write('set', '{gone1}kept', 1);
    driver.time += 10;
    await driver.advance();
    const scan = vi.spyOn(driver.state, 'scan');
    const live = ['{gone0}later', '{gone1}kept'];
    expect(texts(((await page(driver.machine, position(0))) as Page).items).sort()).toEqual(live);
    for (let i = 0; i < 10; i++) {
      const result = await driver.readRaw(command('randomkey'), true);
      expect(result).toMatchObject({ reply: [53, expect.any(Uint8Array), expect.any(Number)] });
    }
    const isRead = (bucket: number) =>
      scan.mock.calls.some(([{ buckets }]) => contains(buckets!, bucket));
    const used = new Set(Array.from({ length: 50 }, (_, i) => keyBucket(bytes(`gone${i}`))));
    expect([...used].filter(isRead)).toEqual(live.map((key) => keyBucket(bytes(key))));
  });

  it('requests a time entry if a key expired ahead of log time', async () => {
    const driver = await Driver.open();
    await driver.write('set', 'k', 1, 'PXAT', driver.time + 5);
    driver.time += 10;
    const asked = await driver.readRaw(command('rkv.walk', position(0)), false);
    expect(asked.kind).toBe('needs-time');
    const random = await driver.readRaw(command('randomkey'), false);
    expect(random.kind).toBe('needs-time');
  });

  it('reports moved outside its range and stops at the end of the shard', async () => {
    const driver = await Driver.open({ descriptor: { range: { first: 100, last: 199 } } });
    expect(await page(driver.machine, position(99))).toBe('moved');
    expect(await page(driver.machine, position(200))).toBe('moved');
    const here = (await page(driver.machine, position(100))) as Page;
    expect(decodePosition(here.next as Uint8Array)).toEqual({ bucket: 200, after: null });
  });

  const key = fc.oneof(
    fc.integer({ min: 0, max: 200 }).map((n) => `{one}${n}`),
    fc.integer({ min: 0, max: 200 }).map((n) => `user:${n}`),
  );
  const betweenPages = fc.record({
    deleted: fc.array(key, { maxLength: 6 }),
    made: fc.array(
      fc.integer({ min: 0, max: 99 }).map((n) => `new:${n}`),
      { maxLength: 3 },
    ),
    last: fc.boolean(),
    restart: fc.boolean(),
    limit: fc.integer({ min: 1, max: 30 }),
  });

  it('misses no surviving key across deletions, restarts and splits', async () => {
    await fc.assert(
      fc.property(
        fc.uniqueArray(key, { maxLength: 60 }),
        fc.array(betweenPages, { minLength: 1, maxLength: 10 }),
        fc.integer({ min: 0, max: 254 }),
        async (keys, events, cut) => {
          let driver = await Driver.open();
          for (const name of keys) await driver.write('set', name, 1);
          const staying = new Set(keys);
          const seen = new Set<string>();
          let cursor = 0;
          for (let round = 0; ; round++) {
            expect(round).toBeLessThan(2000);
            const event = events[round % events.length] as (typeof events)[number];
            const { bucket, hash } = decodeCursor(cursor) as { bucket: number; hash: number };
            // The shard is split from the fourth page on.
            const split = round >= 3;
            const range = bucket <= cut ? { first: 0, last: cut } : { first: cut + 1, last: 255 };
            const { machine, state } = driver;
            if (split) state.update({ range });
            const tokens = hash === 0 ? [] : ['HASH', hash];
            const found = await page(machine, position(bucket), 'LIMIT', event.limit, ...tokens);
            state.update({ range: { first: 0, last: 255 } });
            if (found === 'moved') throw new Error('asked the wrong shard');
            for (const name of texts(found.items)) seen.add(name);
            if (found.next === null) break;
            cursor = encodeCursor(decodePosition(found.next) as never);
            if (event.restart) driver = await driver.restart();
            const last = found.items[found.items.length - 1];
            const deletions = event.last && last !== undefined ? [text(last)] : [];
            for (const name of [...event.deleted, ...deletions]) {
              staying.delete(name);
              await driver.write('del', name);
            }
            if (round < 50) for (const name of event.made) await driver.write('set', name, 1);
          }
          expect([...staying].filter((name) => !seen.has(name))).toEqual([]);
        },
      ),
      { numRuns: 25 },
    );
  });

  it('pages through flushed and unflushed keys on the real store', async () => {
    const { state } = await openState();
    const shard = state.create({
      ...descriptorAt(state.allocatePrefix()),
      applied: { index: 0, term: 0 } as never,
    });
    const machine = await createStateMachine({ state: shard });
    const expected: string[] = [];
    for (let i = 0; i < 300; i++) {
      const name = i % 2 === 0 ? `{one}${i}` : `key${i}`;
      expected.push(name);
      await put(shard, name, 'v');
      if (i === 200) await state.flush();
    }
    expect(shard.keyCount(refFor('{one}').bucket, 0)).toBeGreaterThanOrEqual(150);
    const seen: string[] = [];
    let next: Uint8Array | null = position(0);
    while (next !== null) {
      const found = (await page(machine, next, 'LIMIT', 7)) as Page;
      expect(found.items.length).toBeLessThanOrEqual(7);
      seen.push(...texts(found.items));
      next = found.next;
    }
    expect(seen.sort()).toEqual(expected.sort());
    await state.close();
  });
});

describe('dbsize and randomkey', () => {
  it('reach every part of a large bucket', async () => {
    const driver = await Driver.open();
    for (let part = 0; part < 6; part++) {
      const pairs = Array.from({ length: 1024 }, (_, i) => [`{a}${part}:${i}`, '']);
      await driver.write('mset', ...pairs.flat());
    }
    const parts = new Set<string | undefined>();
    for (let i = 0; i < 200 && parts.size < 6; i++)
      parts.add(/\{a\}(\d)/.exec(await driver.read('randomkey'))?.[1]);
    expect([...parts].sort().join('')).toBe('012345');
  });

  it('skip and pick with one read', async () => {
    const driver = await Driver.open();
    await driver.write('mset', ...names('{a}', 20).flatMap((name) => [name, '']));
    const scan = vi.spyOn(driver.state, 'scan');
    const picked = new Set<string | undefined>();
    for (let i = 0; i < 200; i++) picked.add((await driver.read('randomkey')).split(', ')[1]);
    expect(picked.size).toBe(20);
    expect(scan).toHaveBeenCalledTimes(200);
  });

  it('count and sample the existing keys', async () => {
    const driver = await Driver.open();
    expect(await driver.read('dbsize')).toBe('0');
    expect(await driver.read('randomkey')).toContain('[0, null,');
    const keys = Array.from({ length: 20 }, (_, i) => `k${i}`);
    for (const key of keys) await driver.write('set', key, 1);
    await driver.write('set', 'gone', 1, 'PX', 1);
    driver.time++;
    await driver.advance();
    expect(await driver.read('dbsize')).toBe('21');
    const picked = new Set<string>();
    for (let i = 0; i < 300; i++) {
      const reply = await driver.read('randomkey');
      picked.add(reply.split(', ')[1]!);
    }
    expect([...picked].sort()).toEqual(keys.sort());
    await driver.send({ ...command('set', 'k', 1), database: 3 });
    expect(await driver.read('dbsize')).toBe('21');
    for (const key of keys) await driver.write('del', key);
    expect(await driver.read('randomkey')).toContain('[1, null,');
  });
});

it('ends a page early if a slow disk has no keys with the prefix', async () => {
  const clock = manualClock(undefined, setImmediate);
  const { state } = await openState({ clock });
  const shard = state.create(descriptorAt(state.allocatePrefix()));
  for (let i = 0; i < 100; i++) await put(shard, `k${i}`, 'v');
  const scan = shard.scan.bind(shard);
  vi.spyOn(shard, 'scan').mockImplementation((range) => {
    clock.advance(500);
    return scan(range);
  });
  const request = { ...parseWalk([position(0), bytes('PREFIX'), bytes('x')]), database: 0 };
  const time = { now: at(0), wallOffsetMs: 0, logTimeSynced: true, deadline: undefined };
  const result = await scanBuckets(shard, request, toScanTime(shard, time));
  expect(result).toEqual({ kind: 'reply', reply: [expect.any(Uint8Array), [], 0] });
  expect(clock.monotonic()).toBe(1000);
  await state.close();
});

it.each([0, 5, 100])('finds a rare prefix with %i more keys in one bucket', async (tagged) => {
  const { state } = await openState();
  const shard = state.create(descriptorAt(state.allocatePrefix()));
  const wanted = [...names('x', 10), ...names('x{a}', tagged)].sort();
  wanted.sort((a, b) => refFor(a).bucket - refFor(b).bucket);
  for (const name of [...names('k', 500), ...wanted]) await put(shard, name, 'v');
  await state.flush();
  const scan = vi.spyOn(shard, 'scan');
  const time = { now: at(0), wallOffsetMs: 0, logTimeSynced: true, deadline: undefined };
  const found: string[] = [];
  for (let from: Uint8Array | null = position(0); from !== null;) {
    const request = { ...parseWalk([from]), prefix: bytes('x'), count: 3, database: 0 };
    const result = await scanBuckets(shard, request, toScanTime(shard, time));
    if (result.kind !== 'reply') throw new Error('no page');
    const [next, keys] = replyOf(result) as WalkReply;
    expect(keys.length).toBeLessThanOrEqual(3);
    found.push(...texts(keys));
    from = next;
  }
  expect(found).toEqual(wanted);
  if (tagged === 0) expect(scan.mock.calls.length).toBeLessThan(20);
  await state.close();
});

describe('a read of several buckets', () => {
  const time = { now: at(0), wallOffsetMs: 0, logTimeSynced: true, deadline: undefined };
  const inWalkOrder = (keys: Iterable<string>): string[] =>
    [...keys].sort().sort((a, b) => refFor(a).bucket - refFor(b).bucket);

  async function readPage(shard: ShardState, from: Uint8Array, prefix: string, count: number) {
    const request = { ...parseWalk([from]), prefix: bytes(prefix), count, database: 0 };
    const result = await scanBuckets(shard, request, toScanTime(shard, time));
    if (result.kind !== 'reply') throw new Error('no page');
    const [next, keys] = replyOf(result) as WalkReply;
    expect(keys.length).toBeLessThanOrEqual(count);
    return { next, keys: texts(keys) };
  }

  async function readAll(shard: ShardState, prefix: string, count: number): Promise<string[]> {
    const found: string[] = [];
    for (let from: Uint8Array | null = position(0); from !== null;) {
      const { next, keys } = await readPage(shard, from, prefix, count);
      found.push(...keys);
      from = next;
    }
    return found;
  }

  it('returns each key once and in order, flushed or not, in a merged shard', async () => {
    const key = fc
      .tuple(fc.constantFrom('a:', 'a:{tag}', 'b:', 'b:{other}'), fc.nat(60))
      .map((parts) => parts.join(''));
    const step = fc.record({ key, action: fc.nat(9) });
    await fc.assert(
      fc.property(
        fc.array(step, { maxLength: 200, size: 'max' }),
        fc.constantFrom('', 'a:', 'a:1', 'b:{other}', 'c'),
        fc.integer({ min: 1, max: 100 }),
        fc.nat(254),
        async (steps, prefix, count, cut) => {
          const { state } = await openState();
          // After a merge, the later buckets can come first in the store.
          const [low, high] = [state.allocatePrefix(), state.allocatePrefix()];
          const spans = [
            { range: { first: 0, last: cut }, storagePrefix: high },
            { range: { first: cut + 1, last: 255 }, storagePrefix: low },
          ];
          const shard = state.create(descriptorAt(low, { spans }));
          const model = new Set<string>();
          for (const [i, { key, action }] of steps.entries()) {
            if (action < 3 && model.delete(key)) await del(shard, key);
            else {
              await put(shard, key, 'v');
              model.add(key);
            }
            if (i % 80 === 50) await state.flush();
          }
          const expected = inWalkOrder(model).filter((name) => name.startsWith(prefix));
          expect(await readAll(shard, prefix, count)).toEqual(expected);
          await state.close();
        },
      ),
      { numRuns: 40 },
    );
  });

  it('ends at the new boundary if the shard splits between two reads of a page', async () => {
    const { state, shard } = await openShard();
    const keys = inWalkOrder(names('k', 500));
    for (const name of keys) await put(shard, name, 'v');
    await state.flush();
    const scan = shard.scan.bind(shard);
    vi.spyOn(shard, 'scan').mockImplementation((range) =>
      scan(range).finally(() => shard.update({ range: { first: 0, last: 99 } })),
    );
    const found = await readPage(shard, position(0), '', 1000);
    expect(decodePosition(found.next!)).toEqual({ bucket: 100, after: null });
    expect(found.keys).toEqual(keys.filter((name) => refFor(name).bucket < 100));
    await state.close();
  });

  it.each([
    { others: 'no', keys: 0, database: 0, maxReads: 30, maxRecords: 700 },
    { others: 'many', keys: 12_000, database: 0, maxReads: 320, maxRecords: 1600 },
    { others: "another database's", keys: 12_000, database: 1, maxReads: 320, maxRecords: 2000 },
  ])('balances seeks and wasted records among $others other keys', async (expected) => {
    const store = await openMemoryStore();
    const { state, shard } = await openShard({ store });
    const wanted = names('a:', 400);
    for (const name of wanted) await put(shard, name, 'v');
    for (const name of names('b:', expected.keys))
      await put(shard, name, 'v', undefined, expected.database);
    await state.flush();
    let reads = 0;
    let records = 0;
    const iterate = store.iterate.bind(store);
    const opened = vi.spyOn(store, 'iterate').mockImplementation((range) => {
      const iterator = iterate(range);
      const next = async (count: number) => {
        const pairs = await iterator.next(count);
        reads++;
        records += pairs.length;
        return pairs;
      };
      return { ...iterator, next };
    });
    expect(await readAll(shard, 'a:', 1000)).toEqual(inWalkOrder(wanted));
    expect(opened.mock.calls.length).toBeLessThan(25);
    expect(reads).toBeLessThan(expected.maxReads);
    expect(records).toBeGreaterThanOrEqual(wanted.length);
    expect(records).toBeLessThan(expected.maxRecords);
    records = 0;
    await readPage(shard, position(0), '', 50);
    expect(records).toBeLessThan(200);
    await state.close();
  });
});
