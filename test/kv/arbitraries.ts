/** Random log entries over a few keys, sessions and times, so that collisions are common. */
import fc from 'fast-check';
import { encodeExec } from '../../src/common/commands/exec.js';
import type { Epoch, EpochMs, Revision, Term } from '../../src/common/ids.js';
import type { Command, RequestId, ShardWrite } from '../../src/common/request.js';
import { dumpHash } from '../../src/kv/values/dump.js';
import type {
  Effect,
  EntryPayload,
  ExpiredFields,
  ExpiredKey,
} from '../../src/rpc/codec/entry/types.js';
import { anyCommand } from './command-arbitraries.js';
import { type Arg, bytes, command, session } from './driver.js';

export const KEYS = ['a', 'b', 'c', '{a}1', '{a}2', '__proto__', '\x00\xff'];
const key = fc.constantFrom(...KEYS);
const value = fc.constantFrom('', '1', '41', 'x', 'y', '9223372036854775807');
/** Two clusters of timestamps, far enough apart to cross the session window. */
const time = fc.oneof(
  fc.integer({ min: 0, max: 3_000 }),
  fc.integer({ min: 590_000, max: 1_300_000 }),
);
const make = (name: string, ...parts: fc.Arbitrary<Arg | readonly Arg[]>[]) =>
  fc.tuple(...parts).map((args) => command(name, ...(args.flat() as Arg[])));

const stringCommand: fc.Arbitrary<Command> = fc.oneof(
  make('set', key, value),
  make('set', key, value, fc.constantFrom(['NX'], ['XX', 'GET'], ['IFREV', 3], ['GET'])),
  make('set', key, value, fc.constant('PXAT'), time),
  make('del', key),
  make('incr', key, fc.constantFrom(1, -1, '9223372036854775807')),
  make('append', key, value),
  make(
    'mset',
    fc.array(fc.tuple(key, value), { minLength: 1, maxLength: 4 }).map((l) => l.flat()),
  ),
  make('mdel', fc.array(key, { minLength: 1, maxLength: 4 })),
  make('expire', key, fc.constant('PXAT'), time),
  make('persist', key),
  make('cas', key, value, value),
  make('cad', key, value),
  fc.constant(command('set', 'only a key')),
);

const field = fc.constantFrom('f', 'g', 'h', '', '__proto__', '\x00\xff');
const fields = fc.array(field, { minLength: 1, maxLength: 3 });
const pairs = fc
  .array(fc.tuple(field, value), { minLength: 1, maxLength: 3 })
  .map((list) => list.flat());
/** Hashes over the same keys: strings and hashes overwrite each other. */
const hashCommand: fc.Arbitrary<Command> = fc.oneof(
  { weight: 3, arbitrary: make('hset', key, pairs) },
  { weight: 2, arbitrary: make('hdel', key, fields) },
  make('hsetnx', key, field, value),
  make('hincrby', key, field, fc.constantFrom(1, '9223372036854775807')),
  make('hincrbyfloat', key, field, fc.constantFrom('1.5', '-0.5')),
  make('hgetdel', key, fields),
  make('hgetex', key, fc.constant('PXAT'), time, fields),
  make('hsetex', key, fc.constantFrom('ANY', 'FNX', 'FXX'), fc.constant('PXAT'), time, pairs),
  make('hexpire', key, fc.constantFrom('ANY', 'NX', 'GT', 'LT'), fc.constant('PXAT'), time, fields),
  make('hpersist', key, fields),
  make('rename', key, key),
  make('copy', key, key, fc.constantFrom([], ['REPLACE'])),
  make(
    'restore',
    key,
    dumpedHash(),
    fc.constantFrom([], ['REPLACE'], ['REPLACE', 'PXAT', 900_000]),
  ),
  make('hsetex', key, fc.constant('ANY'), fc.constant('KEEPTTL'), fc.constant(0), pairs),
  transaction(
    fc.oneof(
      make('hset', key, pairs),
      make('hgetall', key),
      make('hrandfield', key, fc.constant(3), fc.constant('COUNT'), fc.constantFrom(2, -3)),
      make('hscan', key, fc.constant('COUNT'), fc.constant(2)),
      make('hpttl', key, fields),
      make('dump', key),
      make('del', key),
    ),
  ),
);

/** A RESTORE payload, possibly with already expired fields. */
function dumpedHash(): fc.Arbitrary<Buffer> {
  const item = fc.tuple(field, value, fc.option(time));
  return fc
    .uniqueArray(item, { minLength: 1, maxLength: 3, selector: ([name]) => name })
    .map((list) =>
      dumpHash(
        list.map(([name, text, expiresAt]) => ({
          field: bytes(name),
          value: bytes(text),
          expiresAt: expiresAt as EpochMs | null,
        })),
      ),
    );
}

/** Transactions exercise full-hash reads during apply. */
function transaction(item: fc.Arbitrary<Command>): fc.Arbitrary<Command> {
  return fc
    .array(item, { minLength: 1, maxLength: 4 })
    .map((commands) => encodeExec({ watched: [], commands }, 0));
}

const anyWrite = anyCommand({ key, value, time }, 'write');
/** Includes range and keyspace-wide reads, which a transaction must reject deterministically. */
const anyRead = anyCommand({ key, value, time }, 'read');

const requestId: fc.Arbitrary<RequestId> = fc.record({
  session: fc.constantFrom('one', 'two', 'three').map(session),
  sequence: fc.integer({ min: 0, max: 12 }),
  ackWatermark: fc.oneof(fc.integer({ min: 0, max: 6 }), fc.constant(Number.MAX_SAFE_INTEGER - 1)),
  firstAttemptAt: time as unknown as fc.Arbitrary<EpochMs>,
});

const write: fc.Arbitrary<ShardWrite> = fc.record({
  command: fc.oneof(
    stringCommand,
    hashCommand,
    anyWrite,
    transaction(fc.oneof(stringCommand, anyWrite, anyRead)),
  ),
  requestId,
  rangeEpoch: fc.constant(1 as Epoch),
});

const expiredKey: fc.Arbitrary<ExpiredKey> = fc.record({
  database: fc.constant(0),
  key: key.map(bytes),
  expiresAt: time as unknown as fc.Arbitrary<EpochMs>,
});

const expiredFields: fc.Arbitrary<ExpiredFields> = fc.record({
  database: fc.constant(0),
  key: key.map(bytes),
  generation: fc.integer({ min: 1, max: 20 }),
  expiryRevision: fc.integer({ min: 1, max: 20 }) as unknown as fc.Arbitrary<Revision>,
  next: fc.option(time as unknown as fc.Arbitrary<EpochMs>, { nil: null }),
  fields: fc.array(
    fc.record({
      field: field.map(bytes),
      expiresAt: time as unknown as fc.Arbitrary<EpochMs>,
    }),
    { maxLength: 3 },
  ),
});

const effect: fc.Arbitrary<Effect> = fc.record({
  database: fc.constant(0),
  key: key.map(bytes),
  value: fc.option(value.map(bytes), { nil: null }),
  expiresAt: fc.option(time as unknown as fc.Arbitrary<EpochMs>, { nil: null }),
});

export const payload: fc.Arbitrary<EntryPayload> = time.chain((ms) => {
  const at = fc.constant(ms as EpochMs);
  return fc.oneof(
    { weight: 6, arbitrary: commands(at) },
    { weight: 1, arbitrary: fc.record({ kind: fc.constantFrom('time', 'digest'), timestamp: at }) },
    {
      weight: 1,
      arbitrary: fc.record({
        kind: fc.constant('expire'),
        timestamp: at,
        expired: fc.array(expiredKey, { maxLength: 3 }),
      }),
    },
    {
      weight: 1,
      arbitrary: fc.record({
        kind: fc.constant('expireFields'),
        timestamp: at,
        hashes: fc.array(expiredFields, { maxLength: 3 }),
      }),
    },
    { weight: 1, arbitrary: effects(at) },
  ) as fc.Arbitrary<EntryPayload>;
});

function commands(at: fc.Arbitrary<EpochMs>) {
  const all = {
    kind: fc.constant('commands'),
    timestamp: at,
    commands: fc.array(write, { maxLength: 5 }),
  };
  return fc.record(all);
}

function effects(at: fc.Arbitrary<EpochMs>) {
  return fc.record({
    kind: fc.constant('effects'),
    timestamp: at,
    proposerTerm: fc.constantFrom(1, 2) as unknown as fc.Arbitrary<Term>,
    requestId,
    reads: fc.array(
      fc.record({
        database: fc.constant(0),
        key: key.map(bytes),
        revision: fc.integer({ min: 0, max: 3 }) as unknown as fc.Arbitrary<Revision>,
      }),
      { maxLength: 2 },
    ),
    effects: fc.array(effect, { maxLength: 3 }),
    reply: fc.constant({ kind: 'bytes' as const, bytes: bytes('evaluated') }),
  });
}
