/** Random commands over a few keys, sessions and times, so that collisions are common. */
import * as fc from 'fast-check';
import { encodeExec } from '../../src/kv/commands/transaction.js';
import { type Arg, at, command, session, type WriteStep } from './driver.js';

export const KEYS = ['a', 'b', 'c', '{a}1', '{a}2', '__proto__', '\x00\xff'];
export const SESSIONS = [
  session('one'),
  session('two'),
  session('three'),
  session('one', 'b'),
  session('two', 'b'),
];

const key = fc.oneof(fc.constantFrom(...KEYS), fc.constantFrom('a', '{a}1'));
const value = fc.constantFrom('', '1', 'x', 'y'.repeat(300));
const member = fc.constantFrom('f', 'g', 'h', '', '\x00\xff');
const small = fc.integer({ min: 1, max: 5 });
/** Enough pairs to fill several pages. */
const manyPairs = small.map((step) => Array.from({ length: 80 }, (_, i) => [i, i * step]).flat());

const make = (name: string, ...parts: (Arg | fc.Arbitrary<Arg | readonly Arg[]>)[]) =>
  fc
    .tuple(...parts.map((part) => (part instanceof fc.Arbitrary ? part : fc.constant(part))))
    .map((args) => command(name, ...(args.flat() as Arg[])));

export const readCommand = fc.oneof(
  make('mget', key, key),
  make('dump', key),
  make('hgetall', key),
  make('hget', key, member),
  make('lrange', key, 0, -1),
  make('zrange', key, 0, small),
  make('zrevrange', key, 0, small),
  make('zrangebyscore', key, small, 60),
);

const simpleWrite = fc.oneof(
  make('set', key, value),
  make('append', key, value),
  make('setrange', key, small, value),
  make('setrange', key, fc.constantFrom(17_000, 20_400), value),
  make('mset', key, value, key, value),
  make('del', key, key),
  make('pexpire', key, small),
  make('rkv.purge', key),
  { weight: 4, arbitrary: make('rename', key, key) },
  make('copy', key, key, 'REPLACE'),
  make('hset', key, member, value, member, value),
  make('hset', key, manyPairs),
  make('hdel', key, member, small),
  make('hpexpire', key, small, 'FIELDS', 2, member, small),
  make('rpush', key, value, value),
  make('rpush', key, manyPairs),
  make('ltrim', key, fc.constantFrom(1, 100), -2),
  make('linsert', key, 'AFTER', 40, value),
  make('lpop', key),
  make('lmove', key, key, 'LEFT', 'RIGHT'),
  make('zadd', key, small, member),
  { weight: 2, arbitrary: make('zadd', key, manyPairs) },
  make('zpopmin', key, fc.constantFrom(1, 40)),
  make('zpopmax', key, fc.constantFrom(1, 40)),
);

export const writeCommand = fc.oneof(
  simpleWrite,
  fc
    .array(fc.oneof(simpleWrite, simpleWrite, readCommand), { minLength: 1, maxLength: 6 })
    .map((commands) => encodeExec({ watched: [], commands }, 0)),
);

/** Two clusters of timestamps, far enough apart to cross the session window. */
const time = fc.oneof(fc.nat(3_000), fc.integer({ min: 590_000, max: 1_300_000 }));

/**
 * By sequence number. Like a real client's, they never decrease and are the same on a retry.
 * Otherwise a reply could depend on expired records, which each replica drops at its own pace.
 */
const FIRST_ATTEMPTS = [
  0, 500, 1_500, 3_000, 590_000, 600_500, 601_500, 700_000, 850_000, 1_000_000, 1_200_000,
  1_250_000, 1_300_000,
];

const requestId = fc
  .record({
    session: fc.constantFrom(...SESSIONS),
    sequence: fc.nat(FIRST_ATTEMPTS.length - 1),
    ackWatermark: fc.nat(6),
  })
  .map((id) => ({ ...id, firstAttemptAt: at(FIRST_ATTEMPTS[id.sequence]!) }));

export const writeStep: fc.Arbitrary<WriteStep> = fc.record({
  time,
  writes: fc.array(
    fc.record({
      command: fc.oneof({ weight: 20, arbitrary: writeCommand }, make('flushdb')),
      requestId: fc.option(requestId, { freq: 3 }),
    }),
    { maxLength: 5 },
  ),
});
