/** RESP commands that report a key's type, or rename, copy or move it. */

import { commandCode } from '../../../common/commands/table.js';
import type { Command } from '../../../common/request.js';
import { MAX_USER_DATABASE } from '../../validator.js';
import { READ_AND_UPDATE, READ_METADATA } from './key-positions.js';
import {
  NOT_AN_INTEGER,
  OUT_OF_INT_RANGE,
  optionToken,
  SYNTAX_ERROR,
  safeInteger,
} from './parse.js';
import { ok, unexpected, writeInteger } from './replies.js';
import type { Args, DataSpec } from './spec.js';

const TYPE = commandCode('type');
const RENAME = commandCode('rename');
const COPY = commandCode('copy');
const MOVE = commandCode('move');

const NX = Buffer.from('NX');
const DB = Buffer.from('DB');
const REPLACE = Buffer.from('REPLACE');

const DATA = { kind: 'data', group: 'generic', since: '1.0.0', complexity: 'O(1)' } as const;
const ONE_SHARD = 'Both keys in one shard.';
const LARGE = 'A hash of over 8 MiB (64 bytes a field added)';
const COPY_DIFFERS = `${ONE_SHARD} ${LARGE} is refused.`;
const RENAME_DIFFERS = `${ONE_SHARD} ${LARGE} only between keys of one hash tag.`;

const TOO_LARGE =
  'ERR too much to copy at once: the limit for a hash is 8 MiB, 64 bytes a field added;';
const TOO_LARGE_TO_COPY = { TOO_LARGE: `${TOO_LARGE} copy it in parts (HSCAN, HSET)` } as const;
/** With one hash tag both lie in one bucket. */
const TOO_LARGE_TO_RENAME = {
  TOO_LARGE: `${TOO_LARGE} keys with the same hash tag, as {a}old and {a}new, have no limit`,
} as const;

const sameBytes = (a: Uint8Array, b: Uint8Array): boolean => Buffer.compare(a, b) === 0;

const SAME_OBJECTS = 'ERR source and destination objects are the same';

/** The number of a database that a client can choose, or the text of Redis's error. */
function databaseOf(arg: Uint8Array): number | string {
  const requested = safeInteger(arg);
  if (requested === null) return NOT_AN_INTEGER;
  if (requested !== (requested | 0)) return OUT_OF_INT_RANGE;
  return requested < 0 || requested > MAX_USER_DATABASE
    ? 'ERR DB index is out of range'
    : requested;
}

/** MOVE key db. */
function translateMove(args: Args, database: number): Command | string {
  const [key, token] = args as readonly [Uint8Array, Uint8Array];
  const target = databaseOf(token);
  if (typeof target === 'string') return target;
  if (target === database) return SAME_OBJECTS;
  return { code: MOVE, database, args: [key, key, DB, Buffer.from(String(target))] };
}

/** COPY source destination [DB n] [REPLACE]. */
function translateCopy(args: Args, database: number): Command | string {
  const [from, to] = args as readonly [Uint8Array, Uint8Array];
  let target = database;
  let replace = false;
  for (let i = 2; i < args.length; i++) {
    const token = optionToken(args[i]);
    if (token === 'REPLACE') replace = true;
    else if (token === 'DB' && i + 1 < args.length) {
      const requested = databaseOf(args[++i] as Uint8Array);
      if (typeof requested === 'string') return requested;
      target = requested;
    } else return SYNTAX_ERROR;
  }
  if (target === database && sameBytes(from, to)) return SAME_OBJECTS;
  const out: Uint8Array[] = [from, to];
  if (target !== database) out.push(DB, Buffer.from(String(target)));
  if (replace) out.push(REPLACE);
  return { code: COPY, database, args: out };
}

const BOTH = { first: 1, last: 2, step: 1 } as const;

export const KEY_MOVE_SPECS: readonly DataSpec[] = [
  {
    ...DATA,
    name: 'type',
    arity: 2,
    flags: ['readonly', 'fast'],
    keys: READ_METADATA,
    acl: ['@keyspace', '@read', '@fast'],
    summary: 'Says what kind of value a key holds.',
    translate: (args, database) => ({ code: TYPE, database, args }),
    writeReply: (reply, out) => {
      if (reply.kind === 'bytes') out.simple(Buffer.from(reply.bytes).toString('latin1'));
      else unexpected(reply);
    },
  },
  {
    ...DATA,
    name: 'rename',
    arity: 3,
    flags: ['write'],
    keys: { ...BOTH, flags: ['RW', 'ACCESS', 'DELETE'], otherKeyFlags: ['OW', 'UPDATE'] },
    acl: ['@keyspace', '@write', '@slow'],
    summary: 'Gives the value of a key another key, whatever that held before.',
    differs: RENAME_DIFFERS,
    failures: TOO_LARGE_TO_RENAME,
    translate: (args, database) => ({ code: RENAME, database, args }),
    writeReply: (_reply, out) => ok(out),
  },
  {
    ...DATA,
    name: 'renamenx',
    arity: 3,
    flags: ['write', 'fast'],
    keys: { ...BOTH, flags: ['RW', 'ACCESS', 'DELETE'], otherKeyFlags: ['OW', 'INSERT'] },
    acl: ['@keyspace', '@write', '@fast'],
    summary: 'Gives the value of a key another key if that is not there.',
    differs: RENAME_DIFFERS,
    failures: TOO_LARGE_TO_RENAME,
    translate: (args, database) => ({ code: RENAME, database, args: [...args, NX] }),
    writeReply: writeInteger,
  },
  {
    ...DATA,
    name: 'copy',
    arity: -3,
    flags: ['write', 'denyoom'],
    keys: { ...BOTH, flags: ['RO', 'ACCESS'], otherKeyFlags: ['OW', 'UPDATE'] },
    acl: ['@keyspace', '@write', '@slow'],
    since: '6.2.0',
    complexity: 'O(N) with N bytes of the value',
    summary: 'Copies the value and the expiry of a key to another key.',
    differs: COPY_DIFFERS,
    failures: TOO_LARGE_TO_COPY,
    translate: translateCopy,
    writeReply: writeInteger,
  },
  {
    ...DATA,
    name: 'move',
    arity: 3,
    flags: ['write', 'fast'],
    keys: READ_AND_UPDATE,
    acl: ['@keyspace', '@write', '@fast'],
    summary: 'Takes a key to another database, if it is not there.',
    translate: translateMove,
    writeReply: writeInteger,
  },
];
