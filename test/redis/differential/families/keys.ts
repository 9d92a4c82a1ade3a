/** Commands on keys of any type. */
import * as fc from 'fast-check';
import { MemoryKeyspace } from '../../../kv/support/memory-keyspace.js';
import {
  epochMilliseconds,
  epochSeconds,
  type Family,
  key,
  many,
  maybe,
  milliseconds,
  sameSlotKey,
  seconds,
  tail,
  token,
} from '../arbitraries.js';

const flags = many(token('NX', 'XX', 'GT', 'LT', 'FOO'), 0, 2);
const keyOnly = key.map((found) => [found]);
const pattern = fc.constantFrom(
  ...['*', '{k}*', '{k}[ab]', '{k}[^a]', '?', '*a', '__*', '\\{k}a', '[', '[a', '{k}[a-b]', ''],
);

const keyspace = new MemoryKeyspace();
keyspace.run('hset', 'h', 'f', 'f-7', 'g', 'g-7', '10', '10-7');
const HASH_DUMP = keyspace.run('dump', 'h') as string;
const DAMAGED = `${HASH_DUMP.slice(0, 3)}x${HASH_DUMP.slice(4)}`;

export const KEYS_FAMILY: Family = {
  del: many(key, 1, 3),
  unlink: many(key, 1, 3),
  exists: many(key, 1, 3),
  touch: many(key, 1, 3),
  type: keyOnly,
  persist: keyOnly,
  ttl: keyOnly,
  pttl: keyOnly,
  expiretime: keyOnly,
  pexpiretime: keyOnly,
  expire: tail(key, seconds, flags),
  pexpire: tail(key, milliseconds, flags),
  expireat: tail(key, epochSeconds, flags),
  pexpireat: tail(key, epochMilliseconds, flags),
  rename: tail(sameSlotKey, sameSlotKey),
  renamenx: tail(sameSlotKey, sameSlotKey),
  copy: fc.oneof(
    tail(sameSlotKey, sameSlotKey),
    tail(sameSlotKey, sameSlotKey, token('REPLACE')),
    tail(
      sameSlotKey,
      sameSlotKey,
      token('DB'),
      fc.constantFrom('0', '1', '15', '16', '-1', 'x', '99999999999'),
    ),
    tail(sameSlotKey, sameSlotKey, many(token('REPLACE', 'DB', '1', 'FOO'), 0, 4)),
  ),
  move: tail(key, fc.constantFrom('0', '1', '15', '16', '-1', 'x', '99999999999')),
  keys: tail(pattern),
  dbsize: fc.constant([]),
  randomkey: fc.constant([]),
  // Single-page scans only; full iterations are tested separately.
  scan: fc.oneof(
    tail(fc.constant('0'), fc.constantFrom('COUNT'), fc.constant('1000')),
    tail(fc.constant('0'), token('MATCH'), pattern, token('COUNT'), fc.constant('1000')),
    tail(
      fc.constant('0'),
      token('TYPE'),
      token('string', 'hash'),
      token('count'),
      fc.constant('900'),
    ),
    tail(
      fc.constantFrom('x', '-1', '', '1x'),
      maybe(token('COUNT'), fc.constantFrom('0', 'x', '-1')),
    ),
    tail(
      fc.constant('0'),
      token('COUNT', 'FOO', 'MATCH'),
      many(fc.constantFrom('0', 'x', '-1'), 0, 2),
    ),
  ),
  flushdb: many(token('SYNC', 'ASYNC', 'FOO'), 0, 1),
  flushall: many(token('SYNC', 'ASYNC', 'FOO'), 0, 1),
  'object|encoding': keyOnly,
  'object|refcount': keyOnly,
  'object|idletime': keyOnly,
  'object|freq': keyOnly,
  'object|help': fc.constant([]),
  'memory|usage': fc.oneof(
    tail(key, maybe(token('SAMPLES'), fc.constantFrom('0', '5', 'x', '-1'))),
    tail(key, many(token('SAMPLES', 'FOO', '1'), 0, 4)),
  ),
  dump: keyOnly,
  restore: tail(
    key,
    fc.constantFrom('0', '100000', '-1', 'x'),
    fc.constantFrom('', 'no payload', '\x00\x01a\x0a\x00', HASH_DUMP, DAMAGED),
    many(token('REPLACE', 'ABSTTL', 'FOO', 'IDLETIME', 'FREQ', '1'), 0, 4),
  ),
  sort: tail(key, many(token('ASC', 'DESC', 'ALPHA', 'FOO'), 0, 2)),
  sort_ro: tail(key, many(token('ASC', 'DESC', 'ALPHA', 'STORE'), 0, 2)),
};
