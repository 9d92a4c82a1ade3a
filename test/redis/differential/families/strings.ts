/** Commands on strings. */
import * as fc from 'fast-check';
import {
  bytes,
  chunkOffset,
  epochMilliseconds,
  epochSeconds,
  type Family,
  float,
  integer,
  key,
  many,
  maybe,
  milliseconds,
  sameSlotKey,
  seconds,
  small,
  tail,
  token,
  value,
} from '../arbitraries.js';

const condition = token('NX', 'XX', 'GET', 'KEEPTTL');
const expiry = fc.oneof(
  tail(token('EX'), seconds),
  tail(token('PX'), milliseconds),
  tail(token('EXAT'), epochSeconds),
  tail(token('PXAT'), epochMilliseconds),
  tail(token('EX', 'PX', 'PERSIST', 'FOO')),
);
/** Offsets are either invalid or small enough that zero-padding is cheap. */
const offset = fc.oneof(
  fc.integer({ min: -2, max: 300 }).map(String),
  fc.constantFrom('9223372036854775807', '536870912', 'x', '', '-1'),
);

const far = chunkOffset.map(String);

export const STRINGS: Family = {
  get: key.map((item) => [item]),
  getdel: key.map((item) => [item]),
  strlen: key.map((item) => [item]),
  incr: key.map((item) => [item]),
  decr: key.map((item) => [item]),
  getex: tail(key, fc.oneof(fc.constant([] as string[]), expiry, tail(expiry, expiry))),
  set: fc.oneof(
    { weight: 3, arbitrary: tail(key, value) },
    { weight: 2, arbitrary: tail(key, value, many(condition, 0, 3)) },
    { weight: 2, arbitrary: tail(key, value, expiry, many(condition, 0, 2)) },
    { weight: 1, arbitrary: tail(key, value, many(condition, 0, 1), expiry, expiry) },
    { weight: 1, arbitrary: tail(key, value, bytes) },
  ),
  setnx: tail(key, value),
  getset: tail(key, value),
  append: tail(key, value),
  setex: tail(key, seconds, value),
  psetex: tail(key, milliseconds, value),
  incrby: tail(key, integer),
  decrby: tail(key, integer),
  incrbyfloat: tail(key, float),
  getrange: tail(key, fc.oneof(integer, far), fc.oneof(integer, far)),
  substr: tail(key, small, small),
  setrange: tail(key, fc.oneof(offset, far), value),
  mget: many(key, 1, 5),
  mset: fc.oneof(
    fc.array(fc.tuple(key, value), { minLength: 1, maxLength: 4 }).map((pairs) => pairs.flat()),
    many(key, 1, 5),
  ),
  msetnx: fc.oneof(
    fc
      .array(fc.tuple(sameSlotKey, value), { minLength: 1, maxLength: 3 })
      .map((pairs) => pairs.flat()),
    many(sameSlotKey, 1, 5),
  ),
  lcs: tail(
    sameSlotKey,
    sameSlotKey,
    many(token('LEN', 'IDX', 'WITHMATCHLEN', 'FOO'), 0, 3),
    maybe(token('MINMATCHLEN'), integer),
  ),
};
