/** RESP commands for hash field expiry (Redis 7.4), plus HGETEX, HSETEX and HGETDEL. */

import { formatInteger, parseInteger } from '../../../common/decimal.js';
import { commandCode } from '../../../common/commands/table.js';
import type { Command } from '../../../common/request.js';
import { BUDGET_FAILURES } from '../errors.js';
import { ONE_KEY, READ, READ_AND_UPDATE, UPDATE } from './key-positions.js';
import { invalidExpire, optionToken, parseTime, SYNTAX_ERROR, type TimeUnit } from './parse.js';
import { unexpected, writeInteger, writeValues } from './replies.js';
import type { Args, CommandFlag, DataSpec, ReplyOut, SuccessReply } from './spec.js';

const NO_FIELDS = 'ERR Mandatory argument FIELDS is missing or not at the right position';
const TOO_FEW = 'ERR Number of fields must be a positive integer';
const OTHER_COUNT = 'ERR The `numfields` parameter must match the number of arguments';

const PX = Buffer.from('PX');
const PXAT = Buffer.from('PXAT');
const ZERO = Buffer.from('0');
const ANY = Buffer.from('ANY');

const DATA = {
  kind: 'data',
  group: 'hash',
  complexity: 'O(N) with N fields named',
  failures: BUDGET_FAILURES,
} as const;
const FAST_WRITE: readonly CommandFlag[] = ['write', 'denyoom', 'fast'];
const SHRINK: readonly CommandFlag[] = ['write', 'fast'];
const FAST_READ: readonly CommandFlag[] = ['readonly', 'fast'];
const WRITE_ACL = ['@write', '@hash', '@fast'];
const READ_ACL = ['@read', '@hash', '@fast'];

/** What stands behind `FIELDS numfields` at a position, `group` words for each; or the error. */
function fieldsAt(args: Args, offset: number, group = 1): readonly Uint8Array[] | string {
  if (optionToken(args[offset]) !== 'FIELDS' || args[offset + 1] === undefined) return NO_FIELDS;
  const count = parseInteger(args[offset + 1] as Uint8Array);
  if (count === null || count < 1n) return TOO_FEW;
  const fields = args.slice(offset + 2);
  return BigInt(fields.length) === count * BigInt(group) ? fields : OTHER_COUNT;
}

function onFields(name: string) {
  return (args: Args, database: number): Command | string => {
    const fields = fieldsAt(args, 1);
    if (typeof fields === 'string') return fields;
    return { code: commandCode(name), database, args: [args[0] as Uint8Array, ...fields] };
  };
}

const CONDITIONS: ReadonlySet<string> = new Set(['NX', 'XX', 'GT', 'LT']);
const unitOf = (unit: TimeUnit): Uint8Array => (unit === 'EX' || unit === 'PX' ? PX : PXAT);

/** In the year 4199. Redis takes no later one, and of later ones in a dump only some. */
const LATEST_MS = 2n ** 46n - 1n;

/** The time of a field's end: one that has come deletes the field. */
function fieldTime(arg: Uint8Array, unit: TimeUnit, name: string): Uint8Array | string {
  const time = parseTime(arg, unit, name);
  if (typeof time === 'string') return time;
  if (time > LATEST_MS) return invalidExpire(name);
  return time < 0n ? 'ERR invalid expire time, must be >= 0' : formatInteger(time);
}

/** HEXPIRE key time [NX | XX | GT | LT] FIELDS numfields field … */
function expireWith(name: string, unit: TimeUnit) {
  return (args: Args, database: number): Command | string => {
    const time = fieldTime(args[1] as Uint8Array, unit, name);
    if (typeof time === 'string') return time;
    const conditional = CONDITIONS.has(optionToken(args[2]));
    const fields = fieldsAt(args, conditional ? 3 : 2);
    if (typeof fields === 'string') return fields;
    const condition = conditional ? (args[2] as Uint8Array) : ANY;
    const plan = [args[0] as Uint8Array, condition, unitOf(unit), time];
    return { code: commandCode('hexpire'), database, args: [...plan, ...fields] };
  };
}

const TIMES: ReadonlySet<string> = new Set(['EX', 'PX', 'EXAT', 'PXAT']);

interface Words {
  expiry: readonly [Uint8Array, Uint8Array] | null;
  condition: Uint8Array | null;
}

/** Words before FIELDS: at most one expiry and one condition, in any order; or the error. */
function wordsBefore(
  args: Args,
  name: string,
  plain: ReadonlySet<string>,
  conditions: ReadonlySet<string>,
): { tokens: Words; offset: number } | string {
  const tokens: Words = { expiry: null, condition: null };
  let offset = 1;
  for (; offset < args.length; offset++) {
    const token = optionToken(args[offset]);
    if (token === 'FIELDS') return { tokens, offset };
    if (conditions.has(token) && tokens.condition === null) {
      tokens.condition = args[offset] as Uint8Array;
    } else if (plain.has(token) && tokens.expiry === null) {
      tokens.expiry = [args[offset] as Uint8Array, ZERO];
    } else if (TIMES.has(token) && tokens.expiry === null && offset + 1 < args.length) {
      const time = fieldTime(args[++offset] as Uint8Array, token as TimeUnit, name);
      if (typeof time === 'string') return time;
      tokens.expiry = [unitOf(token as TimeUnit), time];
    } else return SYNTAX_ERROR;
  }
  return NO_FIELDS;
}

/** HGETEX key [EX s | PX ms | EXAT s | PXAT ms | PERSIST] FIELDS numfields field … */
function getEx(args: Args, database: number): Command | string {
  const found = wordsBefore(args, 'hgetex', new Set(['PERSIST']), new Set());
  if (typeof found === 'string') return found;
  const fields = fieldsAt(args, found.offset);
  if (typeof fields === 'string') return fields;
  const key = args[0] as Uint8Array;
  const { expiry } = found.tokens;
  if (expiry === null) return { code: commandCode('hmget'), database, args: [key, ...fields] };
  return { code: commandCode('hgetex'), database, args: [key, ...expiry, ...fields] };
}

const NO_EXPIRY = [Buffer.from('NONE'), ZERO] as const;

/** HSETEX key [FNX | FXX] [EX s | … | KEEPTTL] FIELDS numfields field value … */
function setEx(args: Args, database: number): Command | string {
  const found = wordsBefore(args, 'hsetex', new Set(['KEEPTTL']), new Set(['FNX', 'FXX']));
  if (typeof found === 'string') return found;
  const pairs = fieldsAt(args, found.offset, 2);
  if (typeof pairs === 'string') return pairs;
  const { condition, expiry } = found.tokens;
  const plan = [args[0] as Uint8Array, condition ?? ANY, ...(expiry ?? NO_EXPIRY)];
  return { code: commandCode('hsetex'), database, args: [...plan, ...pairs] };
}

function writeIntegers(unit: bigint) {
  return (reply: SuccessReply, out: ReplyOut): void => {
    if (reply.kind !== 'list') unexpected(reply);
    out.array(reply.items.length);
    for (const item of reply.items) {
      if (item.kind !== 'integer') unexpected(reply);
      out.integer(item.value < 0n ? item.value : (item.value + unit - 1n) / unit);
    }
  };
}

const expireSpec = (name: string, unit: TimeUnit, summary: string): DataSpec => ({
  ...DATA,
  name,
  since: '7.4.0',
  arity: -6,
  flags: FAST_WRITE,
  keys: UPDATE,
  acl: WRITE_ACL,
  summary,
  translate: expireWith(name, unit),
  writeReply: writeIntegers(1n),
});

const tellSpec = (name: string, code: string, unit: bigint, summary: string): DataSpec => ({
  ...DATA,
  name,
  since: '7.4.0',
  arity: -5,
  flags: FAST_READ,
  keys: READ,
  acl: READ_ACL,
  summary,
  translate: onFields(code),
  writeReply: writeIntegers(unit),
});

export const HASH_EXPIRY_SPECS: readonly DataSpec[] = [
  expireSpec('hexpire', 'EX', 'Sets the time in seconds until fields expire.'),
  expireSpec('hpexpire', 'PX', 'Sets the time in milliseconds until fields expire.'),
  expireSpec('hexpireat', 'EXAT', 'Sets when fields expire, in seconds since 1970.'),
  expireSpec('hpexpireat', 'PXAT', 'Sets when fields expire, in milliseconds since 1970.'),
  tellSpec('httl', 'hpttl', 1000n, 'Returns the seconds until fields expire.'),
  tellSpec('hpttl', 'hpttl', 1n, 'Returns the milliseconds until fields expire.'),
  tellSpec('hexpiretime', 'hpexpiretime', 1000n, 'Returns when fields expire, in seconds.'),
  tellSpec('hpexpiretime', 'hpexpiretime', 1n, 'Returns when fields expire, in milliseconds.'),
  {
    ...DATA,
    name: 'hpersist',
    since: '7.4.0',
    arity: -5,
    flags: SHRINK,
    keys: UPDATE,
    acl: WRITE_ACL,
    summary: 'Takes the expiry from fields.',
    translate: onFields('hpersist'),
    writeReply: writeIntegers(1n),
  },
  {
    ...DATA,
    name: 'hgetdel',
    since: '8.0.0',
    arity: -5,
    flags: SHRINK,
    keys: { ...ONE_KEY, flags: ['RW', 'ACCESS', 'DELETE'] },
    acl: WRITE_ACL,
    summary: 'Returns the values of fields and deletes them.',
    translate: onFields('hgetdel'),
    writeReply: writeValues,
  },
  {
    ...DATA,
    name: 'hgetex',
    since: '8.0.0',
    arity: -5,
    flags: SHRINK,
    keys: READ_AND_UPDATE,
    acl: WRITE_ACL,
    summary: 'Returns the values of fields and changes when they expire.',
    translate: getEx,
    writeReply: writeValues,
  },
  {
    ...DATA,
    name: 'hsetex',
    since: '8.0.0',
    arity: -6,
    flags: FAST_WRITE,
    keys: UPDATE,
    acl: WRITE_ACL,
    summary: 'Sets fields and when they expire.',
    translate: setEx,
    writeReply: writeInteger,
  },
];
