/** DUMP, RESTORE, OBJECT, SORT (Redis documentation, group "generic"). */

import { formatInteger } from '../../../common/decimal.js';
import { commandCode } from '../../../common/commands/table.js';
import type { Command } from '../../../common/request.js';
import type { ContainerSpec, RespSpec } from '../registry.js';
import { withHelp } from './help.js';
import { OVERWRITE, READ, READ_METADATA } from './key-positions.js';
import { NOT_AN_INTEGER, optionToken, SYNTAX_ERROR, safeInteger } from './parse.js';
import { ok, unexpected, writeValue } from './replies.js';
import type { Args, DataSpec, ReplyOut, SuccessReply } from './spec.js';

const DUMP = commandCode('dump');
const RESTORE = commandCode('restore');
const OBJECT = commandCode('object');
const SORT = commandCode('sort');
const SORTSTORE = commandCode('sortstore');

const PX = Buffer.from('PX');
const PXAT = Buffer.from('PXAT');
const REPLACE = Buffer.from('REPLACE');
const LARGEST_FREQUENCY = 255;

const DATA = { kind: 'data', group: 'generic', complexity: 'O(1)' } as const;
const READ_ACL = ['@keyspace', '@read', '@slow'];
const EACH_BYTE = 'O(N) with N bytes of the value';

interface RestoreWords {
  replace: boolean;
  absolute: boolean;
}

/** REPLACE, ABSTTL, IDLETIME seconds or FREQ n (these two are read and forgotten). */
function restoreWords(args: Args): RestoreWords | string {
  const found: RestoreWords = { replace: false, absolute: false };
  let use = '';
  for (let i = 0; i < args.length; i++) {
    const token = optionToken(args[i]);
    const value = args[i + 1];
    if (token === 'REPLACE') found.replace = true;
    else if (token === 'ABSTTL') found.absolute = true;
    else if ((token === 'IDLETIME' || token === 'FREQ') && value !== undefined) {
      if (use !== '' && use !== token) return SYNTAX_ERROR;
      use = token;
      const number = safeInteger(value);
      i++;
      if (number === null) return NOT_AN_INTEGER;
      if (token === 'IDLETIME' && number < 0) return 'ERR Invalid IDLETIME value, must be >= 0';
      if (token === 'FREQ' && (number < 0 || number > LARGEST_FREQUENCY)) {
        return 'ERR Invalid FREQ value, must be >= 0 and <= 255';
      }
    } else return SYNTAX_ERROR;
  }
  return found;
}

/** RESTORE key ttl payload [REPLACE] [ABSTTL] [IDLETIME s | FREQ n]; a ttl of 0 is none. */
function restore(args: Args, database: number): Command | string {
  const [key, ttl, payload] = args as readonly [Uint8Array, Uint8Array, Uint8Array];
  const tokens = restoreWords(args.slice(3));
  if (typeof tokens === 'string') return tokens;
  const milliseconds = safeInteger(ttl);
  if (milliseconds === null) return NOT_AN_INTEGER;
  if (milliseconds < 0) return 'ERR Invalid TTL value, must be >= 0';
  const out = [key, payload];
  if (milliseconds > 0) out.push(tokens.absolute ? PXAT : PX, formatInteger(milliseconds));
  if (tokens.replace) out.push(REPLACE);
  return { code: RESTORE, database, args: out };
}

/** Where STORE names the target among the words of a SORT; −1: nowhere. Null: a syntax error. */
function sortTarget(args: Args, mayStore: boolean): number | string {
  let target = -1;
  for (let i = 1; i < args.length; i++) {
    const token = optionToken(args[i]);
    const remaining = args.length - i - 1;
    if (token === 'ASC' || token === 'DESC' || token === 'ALPHA') continue;
    if (token === 'LIMIT' && remaining >= 2) {
      const isWrong = [args[i + 1], args[i + 2]].some(
        (one) => safeInteger(one as Uint8Array) === null,
      );
      if (isWrong) return NOT_AN_INTEGER;
      i += 2;
    } else if ((token === 'BY' || token === 'GET') && remaining >= 1) i++;
    else if (token === 'STORE' && mayStore && remaining >= 1) target = ++i;
    else return SYNTAX_ERROR;
  }
  return target;
}

const sort =
  (mayStore: boolean) =>
  (args: Args, database: number): Command | string => {
    const target = sortTarget(args, mayStore);
    if (typeof target === 'string') return target;
    const key = args[0] as Uint8Array;
    if (target < 0) return { code: SORT, database, args: [key] };
    return { code: SORTSTORE, database, args: [key, args[target] as Uint8Array] };
  };

function writeSort(reply: SuccessReply, out: ReplyOut): void {
  if (reply.kind === 'integer') out.integer(reply.value);
  else if (reply.kind === 'list') out.array(0);
  else unexpected(reply);
}

const NO_FREQUENCY =
  'ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that ' +
  'when switching between policies at runtime LRU and LFU data will take some time to adjust.';

const objectSpec = (
  name: string,
  summary: string,
  write: (encoding: Uint8Array, out: ReplyOut) => void,
  differs?: string,
): DataSpec => ({
  ...DATA,
  name,
  usage: '<key>',
  arity: 3,
  flags: ['readonly'],
  keys: { ...READ_METADATA, first: 2, last: 2 },
  acl: READ_ACL,
  since: name === 'freq' ? '4.0.0' : '2.2.3',
  summary,
  ...(differs === undefined ? {} : { differs }),
  translate: (args, database) => ({ code: OBJECT, database, args }),
  writeReply: (reply, out) => {
    if (reply.kind === 'null') out.null();
    else if (reply.kind === 'list' && reply.items[1]?.kind === 'bytes') {
      write(reply.items[1].bytes, out);
    } else unexpected(reply);
  },
});

const OBJECTS: ContainerSpec = {
  ...DATA,
  kind: 'container',
  name: 'object',
  arity: -2,
  flags: [],
  acl: ['@slow'],
  since: '2.2.3',
  summary: 'Says how a value is kept.',
  subcommands: [
    objectSpec(
      'encoding',
      'Returns the encoding Redis would choose for such a value.',
      (encoding, out) => out.bulk(encoding),
      'By the value alone, not by how it came to be.',
    ),
    objectSpec('refcount', 'Returns 1.', (_encoding, out) => out.integer(1)),
    objectSpec(
      'idletime',
      'Returns 0.',
      (_encoding, out) => out.integer(0),
      'Access times are not kept.',
    ),
    objectSpec('freq', 'Fails: frequencies are not kept.', (_encoding, out) =>
      out.error(NO_FREQUENCY),
    ),
  ],
};

const TOO_LARGE_TO_DUMP =
  'ERR the hash is over the limit of a dump: 8 MiB, 64 bytes a field added; use HSCAN';

const SORT_DIFFERS =
  'Lists, sets and sorted sets come with later issues: only a missing key sorts.';

export const VALUE_SPECS: readonly RespSpec[] = [
  {
    ...DATA,
    name: 'dump',
    arity: 2,
    flags: ['readonly'],
    keys: READ,
    acl: READ_ACL,
    since: '2.6.0',
    complexity: EACH_BYTE,
    summary: 'Returns a value in a form that RESTORE reads, of Redis too.',
    differs: 'Not compressed. A hash of over 8 MiB (64 bytes a field added) is refused.',
    translate: (args, database) => ({ code: DUMP, database, args }),
    writeReply: writeValue,
    failures: { REPLY_TOO_LARGE: TOO_LARGE_TO_DUMP },
  },
  {
    ...DATA,
    name: 'restore',
    arity: -4,
    flags: ['write', 'denyoom'],
    keys: OVERWRITE,
    acl: ['@keyspace', '@write', '@slow', '@dangerous'],
    since: '2.6.0',
    complexity: EACH_BYTE,
    summary: 'Gives a key the value that DUMP gave, of Redis too.',
    differs:
      'Strings of any Redis, hashes of Redis 7.0 and later, of Valkey 9 only those without ' +
      'deadlines of fields; up to 8 MiB, for hashes 64 bytes a ' +
      'field added. IDLETIME and FREQ are forgotten.',
    translate: restore,
    writeReply: (_reply, out) => ok(out),
    failures: { TOO_LARGE: TOO_LARGE_TO_DUMP },
  },
  withHelp(OBJECTS, '6.2.0', ['@keyspace', '@slow']),
  {
    ...DATA,
    name: 'sort',
    arity: -2,
    flags: ['write', 'denyoom', 'movablekeys'],
    keys: { ...READ, otherKeyFlags: ['OW', 'UPDATE'] },
    movableKeys: (args) => {
      const target = sortTarget(args, true);
      return typeof target === 'string' ? null : target < 0 ? [0] : [0, target];
    },
    acl: ['@write', '@set', '@sortedset', '@list', '@slow', '@dangerous'],
    since: '1.0.0',
    complexity: 'O(N+M*log(M)) with N elements, M of them returned',
    summary: 'Sorts the elements of a collection.',
    differs: SORT_DIFFERS,
    translate: sort(true),
    writeReply: writeSort,
  },
  {
    ...DATA,
    name: 'sort_ro',
    arity: -2,
    flags: ['readonly', 'movablekeys'],
    keys: READ,
    acl: ['@read', '@set', '@sortedset', '@list', '@slow', '@dangerous'],
    since: '7.0.0',
    complexity: 'O(N+M*log(M)) with N elements, M of them returned',
    summary: 'Sorts the elements of a collection; writes nothing.',
    differs: SORT_DIFFERS,
    translate: sort(false),
    writeReply: writeSort,
  },
];
