/** Members and fields that are too long to be stored in a leaf. */
import { expect, it, vi } from 'vitest';
import { MAX_FIELD_AND_VALUE_BYTES, MAX_MEMBER_BYTES } from '../../../src/api/limits.js';
import { createPrng } from '../../../src/common/prng.js';
import { DEFAULT_PAGE_BYTES, pageMemory } from '../../../src/storage/tree/page.js';
import { longBudget, MemoryKeyspace, type Token } from '../support/memory-keyspace.js';

type Line = [string, ...Token[]];

const LARGE = 'x'.repeat(40_000);

function open(): MemoryKeyspace {
  const keyspace = new MemoryKeyspace(DEFAULT_PAGE_BYTES);
  keyspace.budget = longBudget();
  return keyspace;
}

const additions = (member: Token): Line[] => [
  ['sadd', 's', member],
  ['zadd', 'z', 1, member],
  ['geoadd', 'g', 1, 2, member],
  ['hset', 'h', member, 'v'],
];

it('orders members of any length bytewise, however long their common prefix is', () => {
  const keyspace = open();
  const random = createPrng(1);
  const members = [0, 246, 247, 1000, 40_000]
    .flatMap((length) => ['', 'a', 'z'].map((end) => LARGE.slice(0, length) + end))
    .flatMap((start) => [start, `${start}${LARGE}!`])
    .sort();
  const indexes = (...line: Line) =>
    (keyspace.run(...line) as string[]).map((member) => members.indexOf(member));
  const stored = new Set<number>();
  for (let step = 0; step < 100; step++) {
    const i = random.below(members.length);
    const member = members[i]!;
    if (stored.delete(i)) expect(keyspace.run('zrem', 'z', member)).toBe(1);
    else {
      stored.add(i);
      expect(keyspace.run('zadd', 'z', 0, member)).toBe(1);
    }
    const sorted = [...stored].sort((a, b) => a - b);
    expect(keyspace.run('zrank', 'z', member) ?? -1).toBe(sorted.indexOf(i));
    expect(indexes('zrangebylex', 'z', `(${member}`, '+')).toEqual(sorted.filter((n) => n > i));
    expect(indexes('zrangebylex', 'z', '-', `[${member}`)).toEqual(sorted.filter((n) => n <= i));
  }
});

it('copies, combines, dumps and restores them', () => {
  const keyspace = open();
  for (const line of [...additions(`${LARGE}b`), ...additions(`${LARGE}a`)]) keyspace.run(...line);
  const roundTrip =
    "return redis.call('restore', 'restored', 0, redis.call('dump', 'copy'), 'replace')";
  for (const type of 'szh') {
    keyspace.run('copy', type, 'copy', 'replace');
    expect(keyspace.run('eval', roundTrip, 0)).toBe('OK');
    expect(keyspace.run(`${type}scan`, 'restored', 0)).toEqual(
      keyspace.run(`${type}scan`, type, 0),
    );
  }
  expect(keyspace.run('zinterstore', 'both', 3, 's', 'z', 'g')).toBe(2);
  expect(keyspace.run('zrange', 'both', 0, -1)).toEqual([`${LARGE}a`, `${LARGE}b`]);
  expect(keyspace.run('georadiusbymember', 'g', `${LARGE}b`, 1, 'km')).toHaveLength(2);
});

it('reads and rewrites no large page for a small member among large ones', () => {
  const keyspace = open();
  for (let i = 0; i < 30; i++) {
    for (const line of additions(LARGE + i)) keyspace.run(...line);
    keyspace.run('hpexpire', 'h', 9000, 'fields', 1, LARGE + i);
  }
  const [pages, roots] = [vi.spyOn(keyspace, 'page'), vi.spyOn(keyspace, 'value')];
  for (const member of ['a', 'xxx', 'z']) {
    const lines: Line[] = [
      ...additions(member),
      ['zlexcount', 'z', `[${member}`, `[${member}`],
      ['zrem', 'z', member],
      ['srem', 's', member],
    ];
    for (const line of lines) expect(keyspace.run(...line)).toBe(1);
    keyspace.run('hpexpire', 'h', 1, 'fields', 1, member);
    keyspace.advance(1);
    keyspace.run('rkv.purge', 'h');
    expect(keyspace.run('hlen', 'h')).toBe(30);
  }
  expect(pages).toHaveBeenCalled();
  for (const { value } of pages.mock.results) expect(pageMemory(value)).toBeLessThan(2000);
  for (const { value } of roots.mock.results) expect(value.length).toBeLessThan(2000);
});

it('spreads the expiry of large fields over several purges', () => {
  const keyspace = open();
  const field = Buffer.alloc(2 * 1024 * 1024);
  for (const key of 'ab') {
    keyspace.run('hset', key, field, 1, 'kept', 2);
    keyspace.run('hpexpire', key, 1, 'fields', 1, field);
  }
  keyspace.advance(1);
  expect(keyspace.run('rkv.purge', 'a', 'b')).toEqual(['b']);
  expect(keyspace.run('rkv.purge', 'a', 'b')).toEqual([]);
  for (const key of 'ab') expect(keyspace.run('hlen', key)).toBe(1);
});

it('stores nothing that an import could not send as arguments', () => {
  const keyspace = open();
  const tooLong = Buffer.alloc(MAX_MEMBER_BYTES + 1);
  const half = tooLong.subarray(0, MAX_FIELD_AND_VALUE_BYTES / 2 + 1);
  const lines: Line[] = [
    ...additions(tooLong),
    ['hset', 'h', half, half],
    ['rpush', 'l', tooLong],
    ['xadd', 'x', '*', tooLong, ''],
  ];
  for (const line of lines) expect(keyspace.run(...line)).toMatch(/exceed/);
  expect(keyspace.keys()).toEqual([]);
});
