/** Commands on the bits of strings, and HyperLogLogs. */
import * as fc from 'fast-check';
import {
  chunkOffset,
  type Family,
  integer,
  key,
  many,
  sameSlotKey,
  small,
  tail,
  token,
} from '../arbitraries.js';

const bit = fc.constantFrom('0', '1', '2', 'x');
const farBit = fc
  .tuple(chunkOffset, fc.nat(7))
  .map(([offset, index]) => String(8 * offset + index));
const bound = fc.oneof({ weight: 2, arbitrary: small }, chunkOffset.map(String), farBit);
const position = fc.oneof(
  farBit,
  fc.integer({ min: -2, max: 90 }).map(String),
  fc.constantFrom('4294967296', '9223372036854775807', 'x', '', '1.5'),
);
const fieldOffset = fc.oneof(
  farBit,
  fc.integer({ min: 0, max: 40 }).map(String),
  fc.integer({ min: 0, max: 4 }).map((index) => `#${index}`),
  fc.constantFrom('-1', 'x', '#-1', '#x', '4294967295'),
);
const width = fc.constantFrom('u8', 'i5', 'u63', 'i64', 'u1', 'u64', 'i65', 'u0', 'x', 'U8');
const field = fc.oneof(
  tail(token('GET'), width, fieldOffset),
  tail(token('SET'), fc.constantFrom('u8', 'i5', 'i64', 'u4'), fieldOffset.filter(isLow), integer),
  tail(
    token('INCRBY'),
    fc.constantFrom('u8', 'i5', 'i64', 'u63'),
    fieldOffset.filter(isLow),
    integer,
  ),
  tail(token('OVERFLOW'), token('WRAP', 'SAT', 'FAIL', 'FOO')),
  tail(token('FOO')),
);

/** A large offset would create a string that is too long for one reply. */
function isLow(found: string): boolean {
  return !(Number(found.replace('#', '')) > 1e6);
}

export const BITS: Family = {
  setbit: tail(key, position, bit).filter((found) => isLow(found[1] as string)),
  getbit: tail(key, position),
  bitcount: fc.oneof(
    tail(key),
    tail(key, small),
    tail(key, bound, bound, many(token('BIT', 'BYTE', 'FOO'), 0, 2)),
    tail(key, integer, integer),
  ),
  bitpos: fc.oneof(
    tail(key, bit, many(bound, 0, 2)),
    tail(key, bit, bound, bound, token('BIT', 'BYTE', 'FOO')),
    tail(key, bit, small, token('BIT'), small),
    tail(key, integer, integer),
  ),
  bitop: tail(token('AND', 'OR', 'XOR', 'NOT', 'FOO'), sameSlotKey, many(sameSlotKey, 1, 3)),
  bitfield: tail(
    key,
    fc.array(field, { maxLength: 4 }).map((found) => found.flat()),
  ),
  bitfield_ro: tail(
    key,
    fc
      .array(fc.oneof(tail(token('GET'), width, fieldOffset), field), { maxLength: 3 })
      .map((found) => found.flat()),
  ),
};

const unit = token('BIT', 'BYTE');

/** Without malformed ranges, which Redis 7.2 rejects only if the key holds a string. */
export const BITS_WITH_VALID_RANGES: Family = {
  ...BITS,
  bitcount: fc.oneof(tail(key), tail(key, bound, bound, many(unit, 0, 1))),
  bitpos: fc.oneof(tail(key, bit, many(bound, 0, 2)), tail(key, bit, bound, bound, unit)),
};

const element = fc.integer({ min: 0, max: 5000 }).map(String);

export const HYPERLOGLOGS: Family = {
  pfadd: tail(key, many(element, 0, 60)),
  pfcount: many(sameSlotKey, 1, 3),
  pfmerge: tail(sameSlotKey, many(sameSlotKey, 0, 3)),
};
