/** Commands on keys of any type or on the whole keyspace, scripts, and transactions. */
import { createHash } from 'node:crypto';
import {
  ANY_SUCCESS,
  type Cases,
  type CommandCase,
  FAR_FUTURE_SECONDS,
  family,
  type Options,
  once,
  perCall,
  pipeline,
  SAME_COUNT,
  UNORDERED,
} from '../case.js';
import { type Dataset, inBatches, times, VALUES } from '../dataset.js';

const AMONG_KEYS: Options = { needs: 'session' };
const PERSIST: Options = { after: perCall((i) => `PERSIST @text:${i}`) };
const EXPIRING: Options = { before: perCall((i) => `EXPIREAT @text:${i} ${FAR_FUTURE_SECONDS}`) };

/** A variant of the case for each type of collection. */
const perType = (name: string, make: (key: string) => CommandCase): Cases =>
  Object.fromEntries(
    ['hash', 'list', 'set', 'zset', 'stream'].map((type) => [
      `${name}, ${type}`,
      () => make(`@${type}`),
    ]),
  );

const KEY_CASES: Cases = {
  'KEYS, prefix': () => once('KEYS @session:g7:*', UNORDERED),
  'KEYS, infix': () => once('KEYS *:g7:*', { ...UNORDERED, ...AMONG_KEYS }),
  SCAN: () => once('SCAN CURSOR MATCH @session:* COUNT 1000', UNORDERED),
  'RKV.SCAN': (d) => once(`RKV.SCAN @session: @session; LIMIT ${d.batch}`, SAME_COUNT),
  RANDOMKEY: () => pipeline(() => 'RANDOMKEY', { ...SAME_COUNT, ...AMONG_KEYS }),
  // Kvrocks returns the result of its last `DBSIZE SCAN`.
  DBSIZE: () => pipeline(() => 'DBSIZE', { ...SAME_COUNT, ...AMONG_KEYS, lackedBy: ['Kvrocks'] }),
  ...family('EXISTS TOUCH', (d, name) => once(`${name} ${d.many(d.pickedKey)}`)),
  ...family('DEL UNLINK', (d, name) =>
    once(`${name} ${d.many(d.pickedKey)}`, {
      after: inBatches('MSET', d.batch, (i) => `${d.pickedKey(i)} ${d.job(d.pick(i))}`),
    }),
  ),
  'DEL, zset': () => once('DEL @work', { before: ['COPY @zset @work'] }),
  TYPE: () => pipeline((i) => `TYPE @text:${i}`),
  ...Object.fromEntries(
    ['OBJECT ENCODING', 'OBJECT REFCOUNT', 'OBJECT IDLETIME', 'MEMORY USAGE'].map((name) => [
      name,
      () => pipeline(() => `${name} @hash`, ANY_SUCCESS),
    ]),
  ),
  ...family('EXPIRE PEXPIRE EXPIREAT', (_, name) =>
    pipeline((i) => `${name} @text:${i} ${FAR_FUTURE_SECONDS}`, PERSIST),
  ),
  PEXPIREAT: () => pipeline((i) => `PEXPIREAT @text:${i} ${FAR_FUTURE_SECONDS}000`, PERSIST),
  PERSIST: () => pipeline((i) => `PERSIST @text:${i}`, EXPIRING),
  ...family('TTL PTTL EXPIRETIME PEXPIRETIME', (_, name) =>
    pipeline((i) => `${name} @text:${i}`, { ...EXPIRING, ...PERSIST, ...SAME_COUNT }),
  ),
  ...perType('COPY', (key) => once(`COPY ${key} @work`)),
  ...perType('DUMP', (key) => once(`DUMP ${key}`, ANY_SUCCESS)),
  ...perType('RESTORE', (dumpOf) => once('RESTORE @work 0 PAYLOAD', { dumpOf })),
  RENAME: () => once('RENAME @zset @work', { after: ['RENAME @work @zset'] }),
  RENAMENX: () => once('RENAMENX @list @work', { after: ['RENAME @work @list'] }),
  // Kvrocks has one database, and only pretends to move the key.
  MOVE: () =>
    once('MOVE @set 1', { after: ['SELECT 1', 'MOVE @set 0', 'SELECT 0'], lackedBy: ['Kvrocks'] }),
  SORT: () => once('SORT @numbers STORE @work'),
  SORT_RO: () => once('SORT_RO @numbers'),
  'SORT_RO, by other keys': () => once('SORT_RO @refs BY @session:* ALPHA LIMIT 0 100'),
  ...family('PUBLISH SPUBLISH', (d, name) => pipeline(() => `${name} events ${d.text}`)),
};

const READ_LIST = 'return #redis.call("LRANGE", KEYS[1], 0, -1)';
const READ_FIELDS =
  'local bytes = 0 for i = 1, #ARGV do bytes = bytes + #redis.call("HGET", KEYS[1], ARGV[i]) end return bytes';
const RECODE = 'return #cjson.encode(cjson.decode(ARGV[1]))';
const WRITE_FIELDS = 'for i = 1, #ARGV do redis.call("HSET", KEYS[1], ARGV[i], i) end return #ARGV';
const READ_FIELD = 'return redis.call("HGET", KEYS[1], ARGV[1])';
const WRITE_FIELD = 'return redis.call("HSET", KEYS[1], ARGV[1], 1)';
const withFunction = (registration: string): Options => ({
  before: [
    ['FUNCTION', 'LOAD', 'REPLACE', `#!lua name=bench\nredis.register_function${registration}`],
  ],
});

const cachedScript = (name: string, script: string, key: string, d: Dataset) =>
  pipeline(
    (i) => `${name} ${createHash('sha1').update(script).digest('hex')} 1 ${key} ${d.pickedId(i)}`,
    { before: [['SCRIPT', 'LOAD', script]] },
  );

const SCRIPT_CASES: Cases = {
  'EVAL_RO, LRANGE': () => once(['EVAL_RO', READ_LIST, '1', '@list']),
  'EVAL_RO, HGET in a loop': (d) =>
    once(['EVAL_RO', READ_FIELDS, '1', '@hash', ...times(d.batch, d.pickedId)]),
  'EVAL_RO, cjson': (d) => once(['EVAL_RO', RECODE, '0', `[${times(d.batch, d.job)}]`]),
  'EVAL, HSET in a loop': (d) =>
    once(['EVAL', WRITE_FIELDS, '1', '@work', ...times(d.batch, d.id)]),
  EVALSHA_RO: (d) => cachedScript('EVALSHA_RO', READ_FIELD, '@hash', d),
  EVALSHA: (d) => cachedScript('EVALSHA', WRITE_FIELD, '@work', d),
  FCALL_RO: () =>
    once(
      'FCALL_RO read_list 1 @list',
      withFunction(
        `{function_name='read_list', callback=function(KEYS) ${READ_LIST} end, flags={'no-writes'}}`,
      ),
    ),
  FCALL: (d) =>
    once(
      `FCALL write_fields 1 @work ${d.many(d.id)}`,
      withFunction(`('write_fields', function(KEYS, ARGV) ${WRITE_FIELDS} end)`),
    ),
  MULTI: (d) => ({
    commands: ['MULTI', ...times(d.batch, (i) => `HSET @work ${d.id(i)} ${d.job(i)}`), 'EXEC'],
  }),
};

/** These delete the values of all other cases, so they come last. */
const FLUSH_CASES = family('FLUSHDB FLUSHALL', (d, name) =>
  once(name, { before: VALUES.session!(d) }),
);

export const KEYSPACE_CASES: Cases = { ...KEY_CASES, ...SCRIPT_CASES, ...FLUSH_CASES };
