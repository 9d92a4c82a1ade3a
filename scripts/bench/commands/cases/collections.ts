/** Hashes, lists and sets. */
import {
  type Cases,
  FAR_FUTURE_SECONDS,
  family,
  once,
  perCall,
  pipeline,
  SAME_COUNT,
  UNORDERED,
} from '../case.js';
import { CALLS, type Dataset, inBatches, VALUES } from '../dataset.js';

const fields = (d: Dataset) => `FIELDS ${d.batch} ${d.many(d.pickedId)}`;
const newPairs = (d: Dataset) => d.many((i) => `${d.newId(i)} ${d.job(i)}`);
const deleteNewFields = (d: Dataset, count: number) => ({
  after: inBatches('HDEL @hash', count, d.newId),
});
const restoreFields = (d: Dataset) => ({
  after: inBatches('HSET @hash', d.batch, (i) => `${d.pickedId(i)} ${d.job(d.pick(i))}`),
});
const expireFields = (d: Dataset) => `HEXPIREAT @hash ${FAR_FUTURE_SECONDS} ${fields(d)}`;
const persistFields = (d: Dataset) => ({ after: [`HPERSIST @hash ${fields(d)}`] });

const HASH_CASES: Cases = {
  ...family('HGETALL HKEYS HVALS', (_, name) => once(`${name} @hash`, UNORDERED)),
  HSCAN: () => once('HSCAN @hash CURSOR COUNT 1000', UNORDERED),
  HRANDFIELD: (d) => once(`HRANDFIELD @hash ${d.batch}`, SAME_COUNT),
  HMGET: (d) => once(`HMGET @hash ${d.many(d.pickedId)}`),
  ...family('HGET HEXISTS HSTRLEN', (d, name) => pipeline((i) => `${name} @hash ${d.pickedId(i)}`)),
  HLEN: () => pipeline(() => 'HLEN @hash'),
  ...family('HSET HMSET', (d, name) =>
    once(`${name} @hash ${newPairs(d)}`, deleteNewFields(d, d.batch)),
  ),
  'HSET, one field': (d) =>
    pipeline((i) => `HSET @hash ${d.newId(i)} ${d.job(i)}`, deleteNewFields(d, CALLS)),
  ...family('HSETNX HINCRBY HINCRBYFLOAT', (d, name) =>
    pipeline((i) => `${name} @hash ${d.newId(i)} 7`, deleteNewFields(d, CALLS)),
  ),
  HDEL: (d) => once(`HDEL @hash ${d.many(d.pickedId)}`, restoreFields(d)),
  HGETDEL: (d) => once(`HGETDEL @hash ${fields(d)}`, restoreFields(d)),
  HSETEX: (d) =>
    once(`HSETEX @hash EX 9000 FIELDS ${d.batch} ${newPairs(d)}`, deleteNewFields(d, d.batch)),
  HGETEX: (d) => once(`HGETEX @hash EX 9000 ${fields(d)}`, persistFields(d)),
  ...family('HEXPIRE HPEXPIRE HEXPIREAT', (d, name) =>
    once(`${name} @hash ${FAR_FUTURE_SECONDS} ${fields(d)}`, persistFields(d)),
  ),
  HPEXPIREAT: (d) =>
    once(`HPEXPIREAT @hash ${FAR_FUTURE_SECONDS}000 ${fields(d)}`, persistFields(d)),
  HPERSIST: (d) => once(`HPERSIST @hash ${fields(d)}`, { before: [expireFields(d)] }),
  ...family('HTTL HPTTL HEXPIRETIME HPEXPIRETIME', (d, name) => once(`${name} @hash ${fields(d)}`)),
};

const restoreHead = (d: Dataset, count: number) => ({
  after: inBatches('LPUSH @list', count, (i) => d.listItem(count - 1 - i)),
});
const restoreTail = (d: Dataset, count: number) => ({
  after: inBatches('RPUSH @list', count, (i) => d.listItem(d.size - count + i)),
});
/** Moves elements from the tail to the head, and afterward back. */
const rotation = (command: string) =>
  pipeline(() => command, { after: perCall(() => 'LMOVE @list @list LEFT RIGHT') });

const LIST_CASES: Cases = {
  LRANGE: () => once('LRANGE @list 0 -1'),
  'LRANGE, ten elements': (d) => pipeline((i) => `LRANGE @list ${d.pick(i)} ${d.pick(i) + 9}`),
  LPOS: (d) => once(`LPOS @list ${d.job(0)} COUNT 0`),
  LINDEX: (d) => pipeline((i) => `LINDEX @list ${d.pick(i)}`),
  LLEN: () => pipeline(() => 'LLEN @list'),
  ...family('LPUSH LPUSHX', (d, name) =>
    once(`${name} @list ${d.many(d.job)}`, { after: [`LTRIM @list ${d.batch} -1`] }),
  ),
  ...family('RPUSH RPUSHX', (d, name) =>
    once(`${name} @list ${d.many(d.job)}`, { after: [`LTRIM @list 0 ${d.size - 1}`] }),
  ),
  'RPUSH, one element': (d) =>
    pipeline((i) => `RPUSH @list ${d.job(i)}`, { after: [`LTRIM @list 0 ${d.size - 1}`] }),
  LPOP: (d) => once(`LPOP @list ${d.batch}`, restoreHead(d, d.batch)),
  RPOP: (d) => once(`RPOP @list ${d.batch}`, restoreTail(d, d.batch)),
  LMPOP: (d) => once(`LMPOP 1 @list LEFT COUNT ${d.batch}`, restoreHead(d, d.batch)),
  BLMPOP: (d) => once(`BLMPOP 1 1 @list LEFT COUNT ${d.batch}`, restoreHead(d, d.batch)),
  BLPOP: (d) => pipeline(() => 'BLPOP @list 1', restoreHead(d, CALLS)),
  BRPOP: (d) => pipeline(() => 'BRPOP @list 1', restoreTail(d, CALLS)),
  LTRIM: (d) => once(`LTRIM @list ${d.batch} -1`, restoreHead(d, d.batch)),
  LMOVE: () => rotation('LMOVE @list @list RIGHT LEFT'),
  BLMOVE: () => rotation('BLMOVE @list @list RIGHT LEFT 1'),
  RPOPLPUSH: () => rotation('RPOPLPUSH @list @list'),
  BRPOPLPUSH: () => rotation('BRPOPLPUSH @list @list 1'),
  LSET: (d) =>
    pipeline((i) => `LSET @list ${d.pick(i)} ${d.job(d.size + i)}`, {
      after: perCall((i) => `LSET @list ${d.pick(i)} ${d.listItem(d.pick(i))}`),
    }),
  LINSERT: (d) =>
    once(`LINSERT @list BEFORE ${d.job(2 * d.batch + 1)} new`, { after: ['LREM @list 1 new'] }),
  LREM: (d) => once(`LREM @work 0 ${d.job(0)}`, { before: ['COPY @list @work'] }),
};

const SET_CASES: Cases = {
  SMEMBERS: () => once('SMEMBERS @set', UNORDERED),
  SSCAN: () => once('SSCAN @set CURSOR COUNT 1000', UNORDERED),
  SRANDMEMBER: (d) => once(`SRANDMEMBER @set ${d.batch}`, SAME_COUNT),
  SMISMEMBER: (d) => once(`SMISMEMBER @set ${d.many(d.pickedId)}`),
  SISMEMBER: (d) => pipeline((i) => `SISMEMBER @set ${d.pickedId(i)}`),
  SCARD: () => pipeline(() => 'SCARD @set'),
  ...family('SUNION SINTER SDIFF', (_, name) => once(`${name} @set @set2`, UNORDERED)),
  SINTERCARD: () => once('SINTERCARD 2 @set @set2'),
  ...family('SUNIONSTORE SINTERSTORE SDIFFSTORE', (_, name) => once(`${name} @work @set @set2`)),
  SADD: (d) =>
    once(`SADD @set ${d.many(d.newId)}`, { after: inBatches('SREM @set', d.batch, d.newId) }),
  'SADD, one member': (d) =>
    pipeline((i) => `SADD @set ${d.newId(i)}`, { after: inBatches('SREM @set', CALLS, d.newId) }),
  SREM: (d) =>
    once(`SREM @set ${d.many(d.pickedId)}`, { after: inBatches('SADD @set', d.batch, d.pickedId) }),
  SPOP: (d) => once(`SPOP @set ${d.batch}`, { ...SAME_COUNT, after: VALUES.set!(d) }),
  SMOVE: (d) =>
    pipeline((i) => `SMOVE @set @work ${d.pickedId(i)}`, {
      after: inBatches('SADD @set', CALLS, d.pickedId),
    }),
};

export const COLLECTION_CASES: Cases = { ...HASH_CASES, ...LIST_CASES, ...SET_CASES };
