/** Commands on the expiry of keys (Redis documentation, group "generic"). */

import { formatInteger } from '../../../common/decimal.js';
import { commandCode } from '../../../common/commands/table.js';
import type { Command } from '../../../common/request.js';
import { READ, UPDATE } from './key-positions.js';
import { isRelative, optionToken, parseTime, type TimeUnit } from './parse.js';
import { unexpected, writeInteger } from './replies.js';
import type { Args, DataSpec, ReplyOut, SuccessReply } from './spec.js';

const EXPIRE = commandCode('expire');
const PERSIST = commandCode('persist');
const TTL = commandCode('ttl');
const EXPIRETIME = commandCode('expiretime');

const PX = Buffer.from('PX');
const PXAT = Buffer.from('PXAT');
const ZERO = Buffer.from('0');

const DATA = { kind: 'data', group: 'generic', since: '1.0.0', complexity: 'O(1)' } as const;
const WRITE_ACL = ['@keyspace', '@write', '@fast'];
const READ_ACL = ['@keyspace', '@read', '@fast'];

const FLAGS: ReadonlySet<string> = new Set(['NX', 'XX', 'GT', 'LT']);

/** The conditions once each, or the text of the error. */
function conditions(args: Args): readonly Uint8Array[] | string {
  const found = new Set<string>();
  for (const arg of args) {
    const token = optionToken(arg);
    if (!FLAGS.has(token)) return `ERR Unsupported option ${Buffer.from(arg).toString('latin1')}`;
    found.add(token);
  }
  if (found.has('NX') && found.size > 1) {
    return 'ERR NX and XX, GT or LT options at the same time are not compatible';
  }
  if (found.has('GT') && found.has('LT')) {
    return 'ERR GT and LT options at the same time are not compatible';
  }
  return [...found].map((token) => Buffer.from(token));
}

/** EXPIRE key time [NX | XX] [GT | LT]; a time that has passed makes the key absent at once. */
function expire(name: string, unit: TimeUnit) {
  return ([key, time, ...options]: Args, database: number): Command | string => {
    const tokens = conditions(options);
    if (typeof tokens === 'string') return tokens;
    const milliseconds = parseTime(time as Uint8Array, unit, name);
    if (typeof milliseconds === 'string') return milliseconds;
    const gone = milliseconds <= 0n;
    const token = isRelative(unit) && !gone ? PX : PXAT;
    const value = gone ? ZERO : formatInteger(milliseconds);
    return { code: EXPIRE, database, args: [key as Uint8Array, token, value, ...tokens] };
  };
}

const expireSpec = (name: string, unit: TimeUnit, since: string, summary: string): DataSpec => ({
  ...DATA,
  name,
  arity: -3,
  flags: ['write', 'fast'],
  keys: UPDATE,
  acl: WRITE_ACL,
  since,
  summary,
  translate: expire(name, unit),
  writeReply: writeInteger,
});

/** Milliseconds rounded to seconds as Redis rounds a time to live; −1 and −2 stay. */
function writeSeconds(rounding: bigint) {
  return (reply: SuccessReply, out: ReplyOut): void => {
    if (reply.kind !== 'integer') unexpected(reply);
    const milliseconds = reply.value;
    out.integer(milliseconds < 0n ? milliseconds : (milliseconds + rounding) / 1000n);
  };
}

const readSpec = (
  name: string,
  since: string,
  code: number,
  summary: string,
  result: DataSpec['writeReply'],
): DataSpec => ({
  ...DATA,
  name,
  arity: 2,
  flags: ['readonly', 'fast'],
  keys: READ,
  acl: READ_ACL,
  since,
  summary,
  translate: (args, database) => ({ code, database, args }),
  writeReply: result,
});

export const EXPIRY_SPECS: readonly DataSpec[] = [
  expireSpec('expire', 'EX', '1.0.0', 'Gives a key a time to live in seconds.'),
  expireSpec('pexpire', 'PX', '2.6.0', 'Gives a key a time to live in milliseconds.'),
  expireSpec('expireat', 'EXAT', '1.2.0', 'Gives a key a deadline, a Unix time in seconds.'),
  expireSpec('pexpireat', 'PXAT', '2.6.0', 'Gives a key a deadline, a Unix time in milliseconds.'),
  {
    ...DATA,
    name: 'persist',
    arity: 2,
    flags: ['write', 'fast'],
    keys: UPDATE,
    acl: WRITE_ACL,
    since: '2.2.0',
    summary: 'Takes the expiry from a key.',
    translate: (args, database) => ({ code: PERSIST, database, args }),
    writeReply: writeInteger,
  },
  readSpec(
    'pttl',
    '2.6.0',
    TTL,
    'Returns the time to live of a key in milliseconds.',
    writeInteger,
  ),
  readSpec(
    'ttl',
    '1.0.0',
    TTL,
    'Returns the time to live of a key in seconds.',
    writeSeconds(500n),
  ),
  readSpec(
    'pexpiretime',
    '7.0.0',
    EXPIRETIME,
    'Returns the deadline of a key, a Unix time in milliseconds.',
    writeInteger,
  ),
  readSpec(
    'expiretime',
    '7.0.0',
    EXPIRETIME,
    'Returns the deadline of a key, a Unix time in seconds.',
    writeSeconds(500n),
  ),
];
