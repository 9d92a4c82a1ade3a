/** The data and the cases of the `commands` scenario. Every system gets the same bytes. */
import { createHash } from 'node:crypto';
import type { CommandArgs } from '../resp-client.js';

/** Every key starts with this, and no other argument does unless it is a pattern. */
export const KEY_PREFIX = 'app:';
/** The key that cases write. It is reset before each run. */
export const WORK_KEY = 'app:work';

export interface CommandCase {
  readonly name: string;
  /** Sent as one pipeline, or run by one script. All have the same number of arguments. */
  readonly commands: readonly CommandArgs[];
  /** The key of which `WORK_KEY` starts as a copy. */
  readonly copyOf?: string;
  /** The key whose DUMP payload is appended to the command. */
  readonly dumpOf?: string;
  /**
   * How the replies must agree between systems, if not exactly: in any order, in their number of
   * items (random or time-dependent replies), or only in not being errors (cursors and payloads).
   */
  readonly agreement?: 'unordered' | 'count' | 'success';
}

const ELEMENTS_PER_LOAD = 1000;
const EPOCH_MS = 1_700_000_000_000;
const FAR_FUTURE_SECONDS = 4_000_000_000;

const times = <T>(count: number, make: (i: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => make(i));

const digest = (i: number): Buffer => createHash('md5').update(String(i)).digest();
/** A fixed pseudorandom integer below `bound`. */
const scatter = (i: number, bound: number): number => digest(i).readUInt32BE(12) % bound;
const uuid = (i: number): string =>
  digest(i)
    .toString('hex')
    .replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
const sessionKey = (i: number): string => `app:session:g${i % 100}:${uuid(i)}`;
const position = (i: number) => [13 + scatter(i, 9973) / 1e4, 52 + scatter(i, 9967) / 1e4];

/** About 200 bytes, of which the first 100 are the same in every job. */
const job = (i: number): string =>
  JSON.stringify({
    class: 'Notifications::DeliverEmailJob',
    queue: 'default',
    retry: true,
    args: [{ template: 'order_confirmation', user: scatter(i, 1e6) }],
    jid: uuid(i),
    created_at: EPOCH_MS + i,
  });

/** The pipelines that create each collection of `size` elements, and as many string keys. */
export function dataset(size: number): CommandArgs[][] {
  const load = (command: string, element: (i: number) => CommandArgs) =>
    times(size / ELEMENTS_PER_LOAD, (n) => [
      ...command.split(' '),
      ...times(ELEMENTS_PER_LOAD, (i) => element(n * ELEMENTS_PER_LOAD + i)).flat(),
    ]);
  const bitmap = (seed: number) => Buffer.concat(times(2.5 * size, (i) => digest(seed + i)));
  return [
    load('MSET', (i) => [sessionKey(i), job(i)]),
    load('HSET app:hash', (i) => [uuid(i), job(i)]),
    load('RPUSH app:list', (i) => [job(i % 20 === 0 ? 0 : i)]),
    load('RPUSH app:ids', (i) => [scatter(i, 1e9)]),
    load('RPUSH app:refs', (i) => [`g${i % 100}:${uuid(i)}`]),
    load('SADD app:set', (i) => [uuid(i)]),
    load('SADD app:set2', (i) => [uuid(i + size / 2)]),
    load('ZADD app:zset', (i) => [EPOCH_MS + i, uuid(i)]),
    load('ZADD app:zset2', (i) => [scatter(i, 1e6), uuid(i + size / 2)]),
    load('ZADD app:schedule', (i) => [EPOCH_MS + i, job(i)]),
    load('ZADD app:paths', (i) => [0, `/catalog/products/${uuid(i)}`]),
    load('GEOADD app:geo', (i) => [...position(i), uuid(i)]),
    load('PFADD app:hll', (i) => [uuid(i)]),
    load('PFADD app:hll2', (i) => [uuid(i + size / 2)]),
    [['SET', 'app:bits', bitmap(0)]],
    [['SET', 'app:bits2', bitmap(1)]],
    [['SET', 'app:text', times(5, job).join()]],
    [['SET', 'app:text2', times(5, (i) => job(i + 5)).join()]],
    [
      ...times(size, (i) => ['XADD', 'app:stream', `${EPOCH_MS + i}-0`, 'job', job(i)]),
      'XGROUP CREATE app:stream workers 0'.split(' '),
      `XREADGROUP GROUP workers a COUNT ${size / 20} STREAMS app:stream >`.split(' '),
    ],
  ];
}

type Options = Omit<CommandCase, 'name' | 'commands'>;

const UNORDERED: Options = { agreement: 'unordered' };
const on = (key: string, options?: Options): Options => ({ copyOf: KEY_PREFIX + key, ...options });

/** In `command`, a key is written as `@name`. */
const parse = (command: string): string[] => command.replaceAll('@', KEY_PREFIX).split(' ');

/** One command, named after itself. `JOB` stands for the job that the list has many times. */
const single = (command: string, options: Options = {}): CommandCase => ({
  name: command.replace('@work', options.copyOf ?? options.dumpOf ?? 'dest').replace(/@|app:/g, ''),
  commands: [parse(command).map((arg) => (arg === 'JOB' ? job(0) : arg))],
  ...options,
});

/** The cases for a `dataset` of this size. A batch covers a twentieth of it. */
export function commandCases(size: number): CommandCase[] {
  const batch = size / 20;
  const half = size / 2;
  type Item = (i: number) => CommandArgs;
  /** One command with a batch of items. */
  const variadic = (command: string, item: Item, options?: Options): CommandCase => ({
    ...options,
    name: `${single(command, options).name}, ${batch} items`,
    commands: [[...parse(command), ...times(batch, item).flat()]],
  });
  /** A batch of commands with one item each. */
  const repeated = (command: string, item: Item, options?: Options): CommandCase => ({
    ...options,
    name: `${single(command, options).name}, ${batch} times`,
    commands: times(batch, (i) => [...parse(command), ...item(i)]),
  });
  return [
    variadic('MGET', (i) => [sessionKey(i)]),
    variadic('MSET', (i) => [sessionKey(i), job(i)]),
    repeated('GET', (i) => [sessionKey(i)]),
    repeated('SET', (i) => [sessionKey(i), job(i)]),
    repeated('INCRBY @work', (i) => [i]),
    repeated('APPEND @work', (i) => [job(i)]),
    single('LCS @text @text2'),

    single('KEYS @session:g7:*', UNORDERED),
    single('KEYS *:g7:*', UNORDERED),
    single(`SCAN 0 MATCH *:g7:* COUNT ${batch}`, { agreement: 'success' }),
    variadic('EXISTS', (i) => [sessionKey(i)]),
    repeated('EXPIREAT', (i) => [sessionKey(i), FAR_FUTURE_SECONDS]),
    ...['hash', 'list', 'set', 'zset', 'stream'].flatMap((type) => [
      single(`COPY @${type} @work`),
      single(`DUMP @${type}`, { agreement: 'success' }),
      single('RESTORE @work 0', { dumpOf: KEY_PREFIX + type }),
    ]),
    single('RENAME @work @renamed', on('zset')),
    single('RENAME @work @renamed', on('list')),
    single('DEL @work', on('zset')),
    single('SORT @ids'),
    single('SORT @set ALPHA LIMIT 0 100'),
    single('SORT @ids STORE @work'),
    single('SORT @refs BY @session:* ALPHA LIMIT 0 100'),

    single('HGETALL @hash', UNORDERED),
    single('HKEYS @hash', UNORDERED),
    single(`HSCAN @hash 0 MATCH *7f* COUNT ${batch}`, { agreement: 'success' }),
    single(`HRANDFIELD @hash ${batch}`, { agreement: 'count' }),
    variadic('HMGET @hash', (i) => [uuid(i)]),
    variadic('HSET @work', (i) => [uuid(size + i), job(i)], on('hash')),
    variadic('HDEL @work', (i) => [uuid(i)], on('hash')),

    single('LRANGE @list 0 -1'),
    single('LPOS @list JOB COUNT 0'),
    single('LREM @work 0 JOB', on('list')),
    single(`LTRIM @work ${half} -1`, on('list')),
    single(`LPOP @work ${half}`, on('list')),
    variadic('RPUSH @work', (i) => [job(i)]),
    repeated('LMOVE @work @work LEFT RIGHT', () => [], on('refs')),

    single('SMEMBERS @set', UNORDERED),
    single('SINTER @set @set2', UNORDERED),
    single('SINTERCARD 2 @set @set2'),
    ...['SUNION', 'SINTER', 'SDIFF'].map((name) => single(`${name}STORE @work @set @set2`)),
    single(`SPOP @work ${half}`, on('set', { agreement: 'count' })),
    variadic('SMISMEMBER @set', (i) => [uuid(i)]),
    variadic('SADD @work', (i) => [uuid(size + i)], on('set')),

    single('ZRANGE @zset 0 -1 WITHSCORES'),
    single('ZRANGEBYSCORE @schedule -inf +inf'),
    single('ZRANGEBYLEX @paths [/catalog/products/8 +'),
    single(`ZRANGESTORE @work @zset 0 ${half}`),
    ...['ZUNION', 'ZINTER', 'ZDIFF'].map((name) => single(`${name}STORE @work 2 @zset @zset2`)),
    single(`ZREMRANGEBYRANK @work 1 ${half}`, on('zset')),
    single(`ZREMRANGEBYSCORE @work 0 ${EPOCH_MS + size / 4}`, on('schedule')),
    single(`ZPOPMIN @work ${batch}`, on('zset')),
    variadic('ZADD @work', (i) => [EPOCH_MS + scatter(i, size), uuid(i)], on('zset')),
    repeated('ZADD @work', (i) => [EPOCH_MS + size + i, job(size + i)], on('schedule')),
    repeated('ZINCRBY @work 5000', (i) => [uuid(i)], on('zset')),
    repeated('ZRANK @zset', (i) => [uuid(i)]),

    single('XRANGE @stream - +'),
    single(`XTRIM @work MAXLEN ${half}`, on('stream')),
    single(`XREADGROUP GROUP workers b COUNT ${half} STREAMS @work >`, on('stream')),
    single(`XAUTOCLAIM @work workers b 0 0 COUNT ${batch}`, on('stream')),
    single(`XPENDING @stream workers - + ${batch}`, { agreement: 'count' }),
    variadic('XACK @work workers', (i) => [`${EPOCH_MS + i}-0`], on('stream')),
    repeated('XADD @work', (i) => [`${EPOCH_MS + i}-0`, 'job', job(i)]),

    single('GEOSEARCH @geo FROMLONLAT 13.5 52.5 BYRADIUS 30 km ASC COUNT 100'),
    single('GEOSEARCHSTORE @work @geo FROMLONLAT 13.5 52.5 BYRADIUS 30 km'),

    single('BITCOUNT @bits'),
    single('BITOP XOR @work @bits @bits2'),
    repeated('SETBIT @work', (i) => [scatter(i, 320 * size), 1], on('bits')),

    single('PFCOUNT @hll @hll2'),
    repeated('PFADD @work', (i) => [uuid(size + i)], on('hll')),

    repeated('PUBLISH events', (i) => [job(i)]),
  ];
}
