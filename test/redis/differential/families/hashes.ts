/** Commands on hashes. */
import * as fc from 'fast-check';
import {
  type Family,
  float,
  integer,
  key,
  many,
  maybe,
  tail,
  token,
  value,
} from '../arbitraries.js';

const name = fc.constantFrom('f', 'g', 'h', '', '__proto__', '\x00\xff\r\n', '10');
const pairs = fc
  .array(fc.tuple(name, value), { minLength: 1, maxLength: 4 })
  .map((found) => found.flat());
const manyPairs = fc
  .uniqueArray(fc.nat(300), { minLength: 60, maxLength: 120 })
  .map((found) => found.flatMap((i) => [`field ${i}`, `${i}`]));
const keyOnly = key.map((found) => [found]);

export const HASHES: Family = {
  hset: fc.oneof(
    { weight: 4, arbitrary: tail(key, pairs) },
    tail(key, manyPairs),
    tail(key, many(name, 1, 4)),
  ),
  hmset: fc.oneof({ weight: 4, arbitrary: tail(key, pairs) }, tail(key, many(name, 1, 4))),
  hsetnx: tail(key, name, value),
  hget: tail(key, name),
  hmget: tail(key, many(name, 1, 4)),
  hgetall: keyOnly,
  hkeys: keyOnly,
  hvals: keyOnly,
  hlen: keyOnly,
  hdel: tail(key, many(name, 1, 3)),
  hexists: tail(key, name),
  hstrlen: tail(key, name),
  hincrby: tail(key, name, integer),
  hincrbyfloat: tail(key, name, float),
  hscan: fc.oneof(
    tail(key, fc.constant('0'), maybe(token('COUNT'), fc.constantFrom('1', '1000'))),
    tail(key, fc.constant('0'), token('MATCH'), fc.constantFrom('*', 'f*', '?', '[gh]')),
    tail(key, fc.constantFrom('x', '-1', ''), maybe(token('COUNT'), fc.constantFrom('0', 'x'))),
    tail(key, fc.constant('0'), token('COUNT', 'FOO'), many(fc.constantFrom('0', 'x'), 0, 1)),
  ),
  hrandfield: fc.oneof(
    keyOnly,
    // Request all fields or none, so that the result is deterministic.
    tail(key, fc.constantFrom('1000', '0', 'x', '9223372036854775807'), maybe(token('WITHVALUES'))),
    tail(key, fc.constantFrom('100', '0'), token('FOO')),
  ),
};
