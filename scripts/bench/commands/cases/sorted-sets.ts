/** Sorted sets, including geospatial ones. */
import { type Cases, family, once, pipeline, SAME_COUNT, UNORDERED } from '../case.js';
import { CALLS, type Dataset, EPOCH_MS, inBatches } from '../dataset.js';

const restore = (d: Dataset, count: number, element = (i: number) => i) => ({
  after: inBatches('ZADD @zset', count, (i) => d.scored(element(i))),
});
const restoreHighest = (d: Dataset, count: number) => restore(d, count, (i) => d.size - 1 - i);
const removeNew = (d: Dataset, count: number, key = '@zset') => ({
  after: inBatches(`ZREM ${key}`, count, d.newId),
});
const newMember = (d: Dataset, i: number) => `${EPOCH_MS + d.pick(i)} ${d.newId(i)}`;
/** Has about a third of the members. */
const RADIUS = '30 km';

export const SORTED_SET_CASES: Cases = {
  ...family('ZRANGE ZREVRANGE', (_, name) => once(`${name} @zset 0 -1 WITHSCORES`)),
  'ZRANGE, ten members': (d) => pipeline((i) => `ZRANGE @zset ${d.pick(i)} ${d.pick(i) + 9}`),
  ZRANGEBYSCORE: () => once('ZRANGEBYSCORE @zset -inf +inf'),
  ZREVRANGEBYSCORE: () => once('ZREVRANGEBYSCORE @zset +inf -inf'),
  ZRANGEBYLEX: () => once('ZRANGEBYLEX @paths - +'),
  ZREVRANGEBYLEX: () => once('ZREVRANGEBYLEX @paths + -'),
  ZSCAN: () => once('ZSCAN @zset CURSOR COUNT 1000', UNORDERED),
  ZRANDMEMBER: (d) => once(`ZRANDMEMBER @zset ${d.batch}`, SAME_COUNT),
  ZMSCORE: (d) => once(`ZMSCORE @zset ${d.many(d.pickedId)}`),
  ...family('ZSCORE ZRANK ZREVRANK', (d, name) =>
    pipeline((i) => `${name} @zset ${d.pickedId(i)}`),
  ),
  ZCARD: () => pipeline(() => 'ZCARD @zset'),
  ZCOUNT: (d) => once(`ZCOUNT @zset ${EPOCH_MS + d.batch} +inf`),
  ZLEXCOUNT: (d) => once(`ZLEXCOUNT @paths [${d.path(d.batch)} +`),
  ...family('ZUNION ZINTER ZDIFF', (_, name) => once(`${name} 2 @zset @zset2`, UNORDERED)),
  ZINTERCARD: () => once('ZINTERCARD 2 @zset @zset2'),
  ...family('ZUNIONSTORE ZINTERSTORE ZDIFFSTORE', (_, name) =>
    once(`${name} @work 2 @zset @zset2`),
  ),
  ZRANGESTORE: (d) => once(`ZRANGESTORE @work @zset 0 ${d.batch - 1}`),
  ZADD: (d) => once(`ZADD @zset ${d.many((i) => newMember(d, i))}`, removeNew(d, d.batch)),
  'ZADD, new scores': (d) =>
    once(
      `ZADD @zset ${d.many((i) => `${EPOCH_MS - i - 1} ${d.pickedId(i)}`)}`,
      restore(d, d.batch, d.pick),
    ),
  'ZADD, one member': (d) => pipeline((i) => `ZADD @zset ${newMember(d, i)}`, removeNew(d, CALLS)),
  ZINCRBY: (d) => pipeline((i) => `ZINCRBY @zset 5000 ${d.pickedId(i)}`, restore(d, CALLS, d.pick)),
  ZREM: (d) => once(`ZREM @zset ${d.many(d.pickedId)}`, restore(d, d.batch, d.pick)),
  ZPOPMIN: (d) => once(`ZPOPMIN @zset ${d.batch}`, restore(d, d.batch)),
  ZPOPMAX: (d) => once(`ZPOPMAX @zset ${d.batch}`, restoreHighest(d, d.batch)),
  ZMPOP: (d) => once(`ZMPOP 1 @zset MIN COUNT ${d.batch}`, restore(d, d.batch)),
  BZMPOP: (d) => once(`BZMPOP 1 1 @zset MIN COUNT ${d.batch}`, restore(d, d.batch)),
  BZPOPMIN: (d) => pipeline(() => 'BZPOPMIN @zset 1', restore(d, CALLS)),
  BZPOPMAX: (d) => pipeline(() => 'BZPOPMAX @zset 1', restoreHighest(d, CALLS)),
  ZREMRANGEBYRANK: (d) => once(`ZREMRANGEBYRANK @zset 0 ${d.batch - 1}`, restore(d, d.batch)),
  ZREMRANGEBYSCORE: (d) =>
    once(`ZREMRANGEBYSCORE @zset 0 (${EPOCH_MS + d.batch}`, restore(d, d.batch)),
  ZREMRANGEBYLEX: (d) =>
    once(`ZREMRANGEBYLEX @paths - (${d.path(d.batch)}`, {
      after: inBatches('ZADD @paths', d.batch, (i) => `0 ${d.path(i)}`),
    }),

  GEOADD: (d) =>
    once(
      `GEOADD @geo ${d.many((i) => `${d.position(d.size + i)} ${d.newId(i)}`)}`,
      removeNew(d, d.batch, '@geo'),
    ),
  ...family('GEOPOS GEOHASH', (d, name) => once(`${name} @geo ${d.many(d.pickedId)}`)),
  GEODIST: (d) => pipeline((i) => `GEODIST @geo ${d.id(i)} ${d.pickedId(i)}`),
  GEOSEARCH: () => once(`GEOSEARCH @geo FROMLONLAT 13.5 52.5 BYRADIUS ${RADIUS} ASC COUNT 10`),
  GEORADIUS_RO: () => once(`GEORADIUS_RO @geo 13.5 52.5 ${RADIUS}`, UNORDERED),
  GEORADIUSBYMEMBER_RO: (d) => once(`GEORADIUSBYMEMBER_RO @geo ${d.id(0)} ${RADIUS}`, UNORDERED),
  GEOSEARCHSTORE: () => once(`GEOSEARCHSTORE @work @geo FROMLONLAT 13.5 52.5 BYRADIUS ${RADIUS}`),
  GEORADIUS: () => once(`GEORADIUS @geo 13.5 52.5 ${RADIUS} STORE @work`),
  GEORADIUSBYMEMBER: (d) => once(`GEORADIUSBYMEMBER @geo ${d.id(0)} ${RADIUS} STORE @work`),
};
