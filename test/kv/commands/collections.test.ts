/**
 * Cost and storage of lists, sets and sorted sets. Their replies are compared with Redis in
 * test/integration/redis-commands.test.ts.
 */

import { describe, expect, it } from 'vitest';
import { crc64 } from '../../../src/common/checksum.js';
import { createPrng } from '../../../src/common/prng.js';
import { findSpec } from '../../../src/kv/commands/table.js';
import { encodeExec } from '../../../src/kv/commands/transaction.js';
import { OVER_BUDGET } from '../../../src/kv/handler/budget.js';
import { fitsArity, isWrite } from '../../../src/kv/spec/spec.js';
import { randomSequence } from '../../redis/differential/sequences.js';
import { Driver, show } from '../driver.js';
import {
  command,
  commandKeys,
  longBudget,
  MemoryKeyspace,
  plain,
} from '../support/memory-keyspace.js';

const SIZE = 2_000;
const MEMBERS = Array.from({ length: SIZE }, (_, i) => `m${i}`);

const parse = (line: string) => command(...(line.split(' ') as [string]));

/** With tiny pages, a collection has hundreds. This covers a few paths from the root. */
const MAX_PAGES = 60;

/**
 * Keys `list`, `set`, `zset` and `stream` hold `MEMBERS`. Each score is the member's rank, and each
 * stream ID is one more. All entries are pending in the group `g`.
 */
function largeCollections(line: string): MemoryKeyspace {
  const keyspace = new MemoryKeyspace();
  if (line.includes(' list')) keyspace.run('rpush', 'list', ...MEMBERS);
  if (line.includes(' set')) keyspace.run('sadd', 'set', ...MEMBERS);
  if (line.includes(' zset'))
    keyspace.run('zadd', 'zset', ...MEMBERS.flatMap((member, i) => [i, member]));
  if (line.includes(' stream')) {
    const commands = MEMBERS.map((member, i) => command('xadd', 'stream', i + 1, 'f', member));
    keyspace.execute(encodeExec({ watched: [], commands }, 0));
    keyspace.run('xgroup|create', 'stream', 'g', 0);
    keyspace.run('xreadgroup', 'GROUP', 'g', 'c', 'STREAMS', 'stream', '>');
  }
  keyspace.run('sadd', 'small', 'm7', 'x');
  return keyspace;
}

const editCount = ({ mutations }: MemoryKeyspace): number =>
  mutations.flatMap((mutation) => (mutation.kind === 'tree' ? mutation.edits : [])).length;

describe('a large collection', () => {
  it.each([
    ['lpush list x', SIZE + 1],
    ['lpop list', 'm0'],
    ['rpop list 2', ['m1999', 'm1998']],
    ['lindex list 1000', 'm1000'],
    ['lrange list 1000 1001', ['m1000', 'm1001']],
    ['ltrim list 1 -2', 'OK'],
    ['ltrim list 1000 1001', 'OK'],
    ['ltrim list 0 1000', 'OK'],
    ['lset list 1000 x', 'OK'],
    ['lrem list -1 m1995', 1],
    ['linsert list AFTER m3 x', SIZE + 1],
    ['sadd set x m1', 1],
    ['srem set x m1', 1],
    ['spop set', expect.stringMatching(/^m/)],
    ['sinter set small', ['m7']],
    ['sdiff small set', ['x']],
    ['zadd zset 1000 x', 1],
    ['zrem zset m1000', 1],
    ['zpopmin zset', ['m0', 0]],
    ['zpopmax zset', ['m1999', 1999]],
    ['zrange zset -2 -1', ['m1998', 'm1999']],
    ['zrangebyscore zset (1000 inf LIMIT 1 1', ['m1002']],
    ['zrange zset 1000 1001', ['m1000', 'm1001']],
    ['zrangebyscore zset -inf inf LIMIT 1000 1', ['m1000']],
    ['zrevrangebyscore zset 1500 0 LIMIT 1000 1', ['m500']],
    ['zrank zset m1000', 1000],
    ['zrevrank zset m1000', 999],
    ['zcount zset 500 (1500', 1000],
    ['zrank zset m1990', 1990],
    ['zrevrank zset m3', 1996],
    ['zcount zset 2 (1995', 1993],
    ['zremrangebyscore zset 2 inf', SIZE - 2],
    ['geosearch zset FROMMEMBER m1000 BYRADIUS 0.01 m', ['m1000']],
    ['xtrim stream MAXLEN 1000', 1000],
    ['xtrim stream MINID 1001', 1000],
    ['xadd stream MAXLEN 10 3000 f v', '3000-0'],
    ['xrange stream 1001 + COUNT 1', [['1001-0', ['f', 'm1000']]]],
    ['xgroup|destroy stream g', 1],
    ['del list set zset', 3],
  ])('is neither scanned nor rewritten by %s', (line, reply) => {
    const keyspace = largeCollections(line);
    expect(plain(keyspace.execute(parse(line)))).toEqual(reply);
    expect(keyspace.pagesRead).toBeLessThan(MAX_PAGES);
    expect(keyspace.pagesWritten).toBeLessThan(MAX_PAGES);
    expect(editCount(keyspace)).toBeLessThan(10);
  });

  it.each([
    ['linsert list BEFORE m1000 x', MEMBERS.toSpliced(1000, 0, 'x')],
    ['lrem list 0 m1000', MEMBERS.toSpliced(1000, 1)],
  ])('is searched, but not rewritten, by %s', (line, members) => {
    const keyspace = largeCollections(line);
    keyspace.execute(parse(line));
    expect(editCount(keyspace)).toBe(1);
    expect(keyspace.pagesWritten).toBeLessThan(10);
    expect(keyspace.run('lrange', 'list', 0, -1)).toEqual(members);
  });

  it("loses only the group's own records to XGROUP DESTROY", () => {
    const keyspace = largeCollections(' stream');
    keyspace.run('xgroup|create', 'stream', 'h', 0);
    keyspace.run('xreadgroup', 'GROUP', 'h', 'c', 'COUNT', 3, 'STREAMS', 'stream', '>');
    keyspace.run('xgroup|destroy', 'stream', 'g');
    keyspace.run('xgroup|create', 'stream', 'g', 0);
    expect(keyspace.run('xinfo|consumers', 'stream', 'g')).toEqual([]);
    expect(keyspace.run('xpending', 'stream', 'g', '-', '+', 9)).toEqual([]);
    expect(keyspace.run('xpending', 'stream', 'g', '-', '+', 9, 'c')).toEqual([]);
    expect(keyspace.run('xpending', 'stream', 'h', '-', '+', 9, 'c')).toHaveLength(3);
    expect(keyspace.run('xrange', 'stream', '-', '+')).toHaveLength(SIZE);
  });

  it('yields each lasting member once to a scan, while its pages split and merge', () => {
    const keyspace = largeCollections(' set');
    const found: string[] = [];
    const batch = (round: number) => Array.from({ length: 150 }, (_, i) => `${round}:${i}:new`);
    let [cursor, round] = ['0', 0];
    do {
      const page = keyspace.run('sscan', 'set', cursor, 'COUNT', 100) as [string, string[]];
      cursor = page[0];
      found.push(...page[1]);
      keyspace.run('sadd', 'set', ...batch(++round));
      keyspace.run('srem', 'set', ...batch(round - 3));
    } while (cursor !== '0');
    expect(round).toBeGreaterThanOrEqual(SIZE / 100);
    expect(found.filter((member) => member.startsWith('m')).sort()).toEqual(MEMBERS.toSorted());
  });

  it.each([
    ['ltrim list 5 6', 'lrange list 0 -1', ['m5', 'm6']],
    ['zremrangebyrank zset 1 -2', 'zrange zset 0 -1', ['m0', 'm1999']],
    ['zremrangebyscore zset 1 1998', 'zrange zset 0 -1', ['m0', 'm1999']],
  ])('keeps its expiry when %s removes most of it', (line, read, kept) => {
    const keyspace = largeCollections(line);
    const key = line.split(' ')[1]!;
    keyspace.run('expire', key, 100);
    keyspace.execute(parse(line));
    expect(plain(keyspace.execute(parse(read)))).toEqual(kept);
    expect(keyspace.run('ttl', key)).toBe(100);
  });

  it('yields each member once to SPOP', () => {
    const keyspace = largeCollections('spop set');
    const popped = MEMBERS.map(() => keyspace.run('spop', 'set'));
    expect(popped.sort()).toEqual([...MEMBERS].sort());
    expect(keyspace.run('exists', 'set')).toBe(0);
  });

  it.each(['srandmember set -9000000000', 'zrandmember zset -9000000000'])(
    'reaches the memory limit before it allocates for %s',
    (line) => {
      const keyspace = largeCollections(line);
      expect(() => keyspace.execute(parse(line))).toThrow(OVER_BUDGET);
      keyspace.budget = longBudget();
      expect(plain(keyspace.execute(parse(line)))).toBe('-ERR memory limit');
    },
  );

  it.each([
    [`sort list ALPHA${' GET #'.repeat(10)} STORE small`, 20_000],
    [`zunionstore small 40${' zset'.repeat(40)}`, 2000],
    ['srandmember set -260000', 260_000],
  ])('leaves the event loop for much work, and completes it (%#)', (line, size) => {
    const keyspace = largeCollections(line);
    expect(() => keyspace.execute(parse(line))).toThrow(OVER_BUDGET);
    keyspace.budget = longBudget();
    const reply = keyspace.execute(parse(line));
    expect(Array.isArray(reply) ? reply.length : reply).toBe(size);
  });
});

it.each([
  ['sadd', 'sscan', 512],
  ['zadd', 'zscan', 256],
])('returns a small collection from %s in one page of %s', (add, scan, count) => {
  const keyspace = new MemoryKeyspace();
  keyspace.run(add, 'k', ...Array.from({ length: count }, (_, i) => i));
  const [cursor, items] = keyspace.run(scan, 'k', 0, 'COUNT', 1) as [string, string[]];
  expect([cursor, items.length]).toEqual(['0', count]);
});

it('accepts NOSCORES only in ZSCAN', () => {
  const keyspace = new MemoryKeyspace();
  keyspace.run('zadd', 'z', 2, 'a', 1, 'ab', 3, 'c');
  keyspace.run('hset', 'h', 'a', 1);
  expect(keyspace.run('zscan', 'z', 0, 'noscores', 'MATCH', 'a*')).toEqual(['0', ['ab', 'a']]);
  expect(keyspace.run('zscan', 'z', 0, 'NOVALUES')).toMatch(/syntax/);
  expect(keyspace.run('hscan', 'h', 0, 'NOSCORES')).toMatch(/syntax/);
});

const LONG_TEXT = 'x'.repeat(65);

it.each([
  ['129 strings', 'sadd', 'sscan', 129, (i: number) => [`m${i}`]],
  ['513 integers', 'sadd', 'sscan', 513, (i: number) => [i]],
  ['long members', 'sadd', 'sscan', 30, (i: number) => [LONG_TEXT + i]],
  ['129 members', 'zadd', 'zscan', 129, (i: number) => [i, i]],
  ['long members', 'zadd', 'zscan', 30, (i: number) => [i, LONG_TEXT + i]],
  ['long values', 'hset', 'hscan', 30, (i: number) => [i, LONG_TEXT]],
])('pages through %s from %s, which Redis does not pack', (_, add, scan, count, itemsOf) => {
  const keyspace = new MemoryKeyspace();
  const items = Array.from({ length: count }, (_, i) => itemsOf(i)).flat();
  keyspace.run(add, 'k', ...items);
  const pages: string[][] = [];
  let cursor = '0';
  do {
    const [next, page] = keyspace.run(scan, 'k', cursor, 'COUNT', 10) as [string, string[]];
    pages.push(page);
    cursor = next;
  } while (cursor !== '0');
  expect(pages).toHaveLength(Math.ceil(count / 10));
  expect(pages.flat().sort()).toEqual(items.map(String).sort());
});

it.each([
  [1, 4000],
  [5, 800],
  [20, 200],
  [-5, 800],
  [-100, 40],
])('samples uniformly with a count of %i, however the members are spread', (count, runs) => {
  const keyspace = new MemoryKeyspace();
  // The short members are neighbors in one page, and each long one fills a page.
  const members = MEMBERS.slice(0, 40).map((member, i) => (i < 30 ? member : member.repeat(20)));
  keyspace.run('sadd', 's', ...members);
  const draws = Array.from({ length: runs }, () => keyspace.run('srandmember', 's', count)).flat();
  const chiSquared = members
    .map((member) => (draws.filter((drawn) => drawn === member).length - 100) ** 2 / 100)
    .reduce((sum, term) => sum + term);
  // The 99.9th percentile for 39 degrees of freedom. The seeds are fixed.
  expect(chiSquared).toBeLessThan(72);
});

it.each([
  ['lmpop 2 a b LEFT', 'a b'],
  ['zunionstore a 2 b c WEIGHTS 1 2', 'a b c'],
  ['zinter 3 a b', ''],
  ['sort a BY STORE STORE b', 'a b'],
])('routes %s by its keys', (line, keys) => {
  expect(commandKeys(parse(line)).join(' ')).toBe(keys);
});

it.each([
  ['an empty list', '0100'],
  ['a truncated list', '01020161'],
  ['an unknown list node', '1201030161'],
  ['a duplicate set member', '020201610161'],
  ['an intset of width 0', '0b080000000001000000'],
  ['a NaN score', '05010161000000000000f87f'],
])('RESTORE rejects %s and keeps the old value', (_title, hex) => {
  const body = Buffer.from(`${hex}0a00`, 'hex');
  const checksum = Buffer.alloc(8);
  checksum.writeBigUInt64LE(crc64(body));
  const keyspace = new MemoryKeyspace();
  keyspace.run('set', 'k', 'old');
  expect(keyspace.run('restore', 'k', 0, Buffer.concat([body, checksum]), 'REPLACE')).toBe(
    '-ERR Bad data format',
  );
  expect(keyspace.run('get', 'k')).toBe('old');
});

it('gives the same replies from the store, across restarts, as from memory', async () => {
  const prng = createPrng(1);
  const keyspace = new MemoryKeyspace();
  let driver = await Driver.open({ time: keyspace.now });
  for (const [name, ...args] of Array.from({ length: 25 }, () => randomSequence(prng, 80)).flat()) {
    const request = command(name!, ...args);
    const spec = findSpec(request.name)!;
    if (!fitsArity(spec, request.args) || /rand|spop/.test(spec.name)) continue;
    const reply = await (isWrite(spec) ? driver.send(request) : driver.read(spec.name, ...args));
    if (reply === 'over-budget') expect(() => keyspace.execute(request)).toThrow(OVER_BUDGET);
    else expect(reply, `${name} ${args.join(' ')}`).toBe(show(keyspace.execute(request)));
    if (prng.below(40) === 0) driver = await driver.restart();
  }
  expect(await driver.scrub()).toBeNull();
});
