/** Reads that work in batches, or sort their lookups, reply as they would one member at a time. */
import { expect, it } from 'vitest';
import { MemoryKeyspace } from '../support/memory-keyspace.js';

const range = (count: number, step = 1): number[] =>
  Array.from({ length: count }, (_, i) => i * step);
const toMember = (n: number): string => `${n}:member`;

const ALL = range(1300);
const keyspace = new MemoryKeyspace(1024);
keyspace.run('sadd', 'all', ...ALL.map(toMember));
keyspace.run('zadd', 'halves', ...range(1400, 2).flatMap((n) => [n % 10, toMember(n)]));
keyspace.run('sadd', 'thirds', ...range(1400, 3).map(toMember));
keyspace.run('sadd', 'few', ...range(40, 49).map(toMember));
const run = (line: string) => keyspace.run(...(line.split(' ') as [string])) as string[];

it.each<[string, (n: number) => boolean]>([
  ['sinter thirds all', (n) => n % 3 === 0],
  ['zinter 3 thirds all halves', (n) => n % 6 === 0],
  ['sdiff all few thirds', (n) => n % 49 !== 0 && n % 3 !== 0],
  ['zdiff 3 all halves few', (n) => n % 2 !== 0 && n % 49 !== 0],
])('%s', (line, isExpected) => {
  expect(run(line).toSorted()).toEqual(ALL.filter(isExpected).map(toMember).toSorted());
});

it('stops an intersection at its limit', () => {
  expect([1, 7, 434, 435].map((limit) => run(`sintercard 2 all thirds LIMIT ${limit}`))).toEqual([
    1, 7, 434, 434,
  ]);
  const allPages = keyspace.pagesRead;
  run('sintercard 2 all thirds LIMIT 1');
  expect(keyspace.pagesRead).toBeLessThan(allPages / 5);
});

it('orders a union by score and member, like a stored one', () => {
  run('zunionstore stored 2 halves few WEIGHTS -1 3');
  expect(run('zunion 2 halves few WEIGHTS -1 3')).toEqual(run('zrange stored 0 -1'));
});

it('answers lookups in the order of the arguments, also repeated ones', () => {
  const wanted = range(100, 37).map((n) => n % 1850);
  const scores = keyspace.run('zmscore', 'halves', ...wanted.map(toMember));
  expect(scores).toEqual(wanted.map((n) => (n % 2 === 0 ? n % 10 : null)));
});

it.each([20, 600, 1300])('samples %i distinct members, not in their stored order', (count) => {
  const sample = new Set(run(`srandmember all ${count}`));
  const stored = run('smembers all').filter((member) => sample.has(member));
  expect(stored).toHaveLength(count);
  expect([...sample]).not.toEqual(stored);
});

it.each(['ASC', 'DESC'])('finds the first members of a geographic search in %s order', (order) => {
  const places = range(200).flatMap((n) => [(n % 7) / 10, (n % 5) / 10, toMember(n)]);
  keyspace.run('geoadd', 'places', ...places);
  const search = `geosearch places FROMLONLAT 0.3 0.2 BYRADIUS 35 km ${order}`;
  expect(run(`${search} COUNT 8`)).toEqual(run(search).slice(0, 8));
});
