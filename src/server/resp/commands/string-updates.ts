/** RESP commands that read or compare a string and then update or delete its key. */

import { commandCode } from '../../../common/commands/table.js';
import type { Command } from '../../../common/request.js';
import { BUDGET_FAILURES, wrongArity } from '../errors.js';
import { ONE_KEY, READ, READ_AND_UPDATE } from './key-positions.js';
import { optionToken, SYNTAX_ERROR } from './parse.js';
import { writeInteger, writeValue } from './replies.js';
import { comparisonArgs, expiryArgs, parseGetexOptions } from './set-options.js';
import type { Args, DataSpec } from './spec.js';

const GET = commandCode('get');
const GETDEL = commandCode('getdel');
const GETEX = commandCode('getex');
const INCRFLOAT = commandCode('incrfloat');
const MSETNX = commandCode('msetnx');
const DELEX = commandCode('delex');
const DIGEST = commandCode('digest');

const IFEQ = Buffer.from('IFEQ');

const DATA = { kind: 'data', group: 'string', complexity: 'O(1)' } as const;
const FAST_ACL = ['@write', '@string', '@fast'];

/** GETEX key [EX s | PX ms | EXAT s | PXAT ms | PERSIST]; alone it is GET. */
function translateGetex(args: Args, database: number): Command | string {
  if (args.length === 1) return { code: GET, database, args };
  const expiry = parseGetexOptions(args.slice(1));
  if (expiry === undefined) return SYNTAX_ERROR;
  const tokens = expiryArgs(expiry, 'getex');
  if (typeof tokens === 'string') return tokens;
  return { code: GETEX, database, args: [args[0] as Uint8Array, ...tokens] };
}

/** DELEX key [IFEQ value | IFNE value | IFDEQ digest | IFDNE digest]. */
function translateDelex(args: Args, database: number): Command | string {
  if (args.length === 1) return { code: DELEX, database, args };
  if (args.length !== 3) return wrongArity('delex');
  const [key, token, value] = args as readonly [Uint8Array, Uint8Array, Uint8Array];
  const tokens = comparisonArgs(optionToken(token), value);
  return typeof tokens === 'string' ? tokens : { code: DELEX, database, args: [key, ...tokens] };
}

export const STRING_UPDATE_SPECS: readonly DataSpec[] = [
  {
    ...DATA,
    name: 'getdel',
    arity: 2,
    flags: ['write', 'fast'],
    keys: { ...ONE_KEY, flags: ['RW', 'ACCESS', 'DELETE'] },
    acl: FAST_ACL,
    since: '6.2.0',
    summary: 'Returns the string value of a key and deletes the key.',
    translate: (args, database) => ({ code: GETDEL, database, args }),
    writeReply: writeValue,
  },
  {
    ...DATA,
    name: 'getex',
    arity: -2,
    flags: ['write', 'fast'],
    keys: READ_AND_UPDATE,
    acl: FAST_ACL,
    since: '6.2.0',
    summary: 'Returns the string value of a key and sets or takes its expiry.',
    differs: 'A wrong time is an error also when the key is not there.',
    translate: translateGetex,
    writeReply: writeValue,
  },
  {
    ...DATA,
    name: 'incrbyfloat',
    arity: 3,
    flags: ['write', 'denyoom', 'fast'],
    keys: READ_AND_UPDATE,
    acl: FAST_ACL,
    since: '2.6.0',
    summary: 'Adds a floating point number to the value of a key, as x86 does with 80 bits.',
    translate: (args, database) => ({ code: INCRFLOAT, database, args }),
    writeReply: writeValue,
  },
  {
    ...DATA,
    name: 'msetnx',
    arity: -3,
    flags: ['write', 'denyoom'],
    keys: { first: 1, last: -1, step: 2, flags: ['OW', 'INSERT'] },
    acl: ['@write', '@string', '@slow'],
    since: '1.0.1',
    complexity: 'O(N) with N keys',
    summary: 'Sets the string values of several keys if none of them is there.',
    differs: 'All keys in one shard.',
    translate: (args, database) =>
      args.length % 2 === 0
        ? { code: MSETNX, database, args }
        : "ERR wrong number of arguments for 'msetnx' command",
    writeReply: writeInteger,
  },
  {
    ...DATA,
    name: 'delex',
    arity: -2,
    flags: ['write', 'fast'],
    keys: { ...ONE_KEY, flags: ['RM', 'DELETE'] },
    acl: FAST_ACL,
    since: '8.4.0',
    summary: 'Deletes a key if its string value, or the digest of it, is or is not a given one.',
    differs: 'A wrong condition is an error also when the key is not there.',
    translate: translateDelex,
    writeReply: writeInteger,
    failures: { WRONG_TYPE: 'ERR Key should be of string type if conditions are specified' },
  },
  {
    ...DATA,
    name: 'digest',
    arity: 2,
    flags: ['readonly', 'fast'],
    keys: READ,
    acl: ['@read', '@string', '@fast'],
    since: '8.4.0',
    complexity: 'O(N) with N bytes of the value',
    summary: 'Returns the digest of a string value (XXH3, 64 bits) in hexadecimal digits.',
    translate: (args, database) => ({ code: DIGEST, database, args }),
    writeReply: writeValue,
    failures: BUDGET_FAILURES,
  },
  {
    ...DATA,
    name: 'delifeq',
    arity: 3,
    flags: ['write', 'fast'],
    keys: { ...ONE_KEY, flags: ['RM', 'DELETE'] },
    acl: FAST_ACL,
    since: '9.0.0',
    summary: 'Deletes a key if its string value is a given one (Valkey).',
    translate: ([key, value], database) => ({
      code: DELEX,
      database,
      args: [key as Uint8Array, IFEQ, value as Uint8Array],
    }),
    writeReply: writeInteger,
  },
];
