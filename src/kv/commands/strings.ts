/** String commands. */

import { MAX_PATCHED_STRING_BYTES } from '../../api/limits.js';
import { bulk, mapReply, OK, type Reply } from '../../api/reply.js';
import { EMPTY_BYTES, toByteKey } from '../../common/bytes.js';
import { formatInteger, INT64_MIN, parseInteger, parseSafeInteger } from '../../common/decimal.js';
import type { EpochMs } from '../../common/time.js';
import { xxh3Hash64 } from '../../common/xxhash.js';
import { LONG_DOUBLE_ZERO } from '../encodings/long-double.js';
import { KEY_STEPS, WRITE_STEPS } from '../handler/budget.js';
import { mapToReplies } from '../handler/bulk.js';
import {
  CommandError,
  NOT_AN_INTEGER,
  SYNTAX_ERROR,
  VALUE_TOO_LARGE,
  wrongArity,
} from '../handler/errors.js';
import { type Key, STRING, type Txn } from '../handler/txn.js';
import { arg, countedKeys, int64Arg, integerArg, optionToken } from '../spec/args.js';
import {
  type Args,
  type CommandSpec,
  flagsAndAcl,
  KEY_SPECS,
  movable,
  oneKey,
} from '../spec/spec.js';
import { addFloats, addIntegers, longDouble } from './arithmetic.js';
import { isTimeUnit, positiveExpiry, type TimeUnit, UNIT_DESCRIPTIONS } from './expiry.js';
import { deleteAndNotify, expireAndNotify, setAndNotify } from './notify.js';

const MAX_PARSED_BYTES = 64 * 1024;

/** Returns the key's string, or null if it is missing. Throws `WRONG_TYPE`. */
export const readString = (key: Key): Uint8Array | null => (key.holds(STRING) ? key.value() : null);

/** Enough of a string to parse any number or HyperLogLog from, or to find that it is too long. */
export const leadingBytes = (key: Key): Uint8Array => key.substring(0, MAX_PARSED_BYTES);

function patchString(key: Key, offset: number, bytes: Uint8Array): void {
  key.holds(STRING);
  if (offset + bytes.length > MAX_PATCHED_STRING_BYTES) throw VALUE_TOO_LARGE;
  key.patchString(offset, bytes);
}

function setPairs(txn: Txn, args: Args): void {
  txn.expect((args.length / 2) * (KEY_STEPS + WRITE_STEPS));
  for (let i = 0; i < args.length; i += 2)
    setAndNotify(txn.key(arg(args, i)), arg(args, i + 1), null);
}

// The conditions and expiry options that SET, MSETEX, GETEX, DELEX and their RKV.* variants share.

const COMPARISONS: readonly string[] = ['IFEQ', 'IFNE', 'IFDEQ', 'IFDNE'];
const DIGEST_DIGITS = 16;
const HASHED_BYTES_PER_STEP = 4;

/** Returns the XXH3 hash of a string key in hexadecimal. */
function digest(txn: Txn, key: Key): string {
  txn.charge(key.size / HASHED_BYTES_PER_STEP);
  return xxh3Hash64(key.value()).toString(16).padStart(DIGEST_DIGITS, '0');
}

/** Evaluates NX, XX, IFREV or one of `COMPARISONS`. A missing key equals no value. */
export function meetsCondition(
  txn: Txn,
  key: Key,
  condition: string,
  operand: Uint8Array,
): boolean {
  switch (condition) {
    case 'NX':
      return !key.exists;
    case 'XX':
      return key.exists;
    case 'IFREV': {
      const revision = parseSafeInteger(operand, 0);
      if (revision === null) throw NOT_AN_INTEGER;
      return revision === (key.exists ? key.revision : 0);
    }
    case 'IFEQ':
    case 'IFNE': {
      const isEqual = key.holds(STRING) && Buffer.compare(key.value(), operand) === 0;
      return isEqual === (condition === 'IFEQ');
    }
    default: {
      if (operand.length !== DIGEST_DIGITS)
        throw new CommandError(`ERR must be exactly ${DIGEST_DIGITS} hexadecimal characters`);
      const isEqual = key.holds(STRING) && digest(txn, key) === toByteKey(operand).toLowerCase();
      return isEqual === (condition === 'IFDEQ');
    }
  }
}

/** Option names are empty if absent. Indexes refer to the command's arguments. */
class SetOptions {
  condition = '';
  operandIndex = 0;
  returnsPrevious = false;
  /** A time unit, KEEPTTL or PERSIST. */
  expiry = '';
  timeIndex = 0;
}

/** Checks only the syntax, since Redis reports that before any invalid option value. */
function parseSetOptions(
  args: Args,
  name: 'set' | 'rkv.set' | 'msetex' | 'getex',
  firstIndex: number,
): SetOptions {
  const options = new SetOptions();
  const isSet = name !== 'getex';
  let i = firstIndex;
  for (; i < args.length; i++) {
    const token = optionToken(args[i]);
    if (isTimeUnit(token) || token === (isSet ? 'KEEPTTL' : 'PERSIST')) {
      if (options.expiry !== '' && options.expiry !== token) throw SYNTAX_ERROR;
      options.expiry = token;
      if (isTimeUnit(token)) options.timeIndex = ++i;
    } else if (!isSet) throw SYNTAX_ERROR;
    else if (token === 'NX' || token === 'XX') {
      if (options.condition !== '' && options.condition !== token) throw SYNTAX_ERROR;
      options.condition = token;
    } else if (name === 'msetex') throw SYNTAX_ERROR;
    else if (token === 'GET') options.returnsPrevious = true;
    else if (COMPARISONS.includes(token) || (token === 'IFREV' && name === 'rkv.set')) {
      if (options.condition !== '') throw SYNTAX_ERROR;
      options.condition = token;
      options.operandIndex = ++i;
    } else throw SYNTAX_ERROR;
  }
  if (i > args.length) throw SYNTAX_ERROR;
  return options;
}

/** The expiry that the options give to a new value. */
function newExpiry(
  txn: Txn,
  args: Args,
  { expiry, timeIndex }: SetOptions,
  name: string,
): EpochMs | null | 'keep' {
  if (isTimeUnit(expiry)) return positiveExpiry(txn, int64Arg(args, timeIndex), expiry, name);
  return expiry === 'KEEPTTL' ? 'keep' : null;
}

/** Runs SET with options. `previous` is undefined without the GET option. */
export function setWithOptions(
  txn: Txn,
  key: Key,
  args: Args,
  name: 'set' | 'rkv.set',
): { applied: boolean; previous: Uint8Array | null | undefined } {
  const options = parseSetOptions(args, name, 2);
  const { condition, operandIndex, returnsPrevious } = options;
  const expiresAt = newExpiry(txn, args, options, 'set');
  const previous = returnsPrevious ? readString(key) : undefined;
  const applied = condition === '' || meetsCondition(txn, key, condition, arg(args, operandIndex));
  if (applied) setAndNotify(key, arg(args, 1), expiresAt);
  return { applied, previous };
}

const setexCommand = (name: string, unit: TimeUnit, since: string): CommandSpec => ({
  name,
  arity: 4,
  ...flagsAndAcl('string', 'write-denyoom', 'slow'),
  keys: KEY_SPECS.OVERWRITE,
  since,
  complexity: 'O(1)',
  summary: `Sets a key's value and its ${UNIT_DESCRIPTIONS[unit]}.`,
  handler(txn, args) {
    const expiresAt = positiveExpiry(txn, int64Arg(args, 1), unit, name);
    setAndNotify(txn.key(arg(args, 0)), arg(args, 2), expiresAt);
    return OK;
  },
});

const counterCommand = (
  name: string,
  arity: number,
  summary: string,
  parseDelta: (args: Args) => bigint,
): CommandSpec => ({
  name,
  arity,
  ...flagsAndAcl('string', 'write-denyoom', 'fast'),
  keys: KEY_SPECS.READ_AND_UPDATE,
  since: '1.0.0',
  complexity: 'O(1)',
  summary,
  handler(txn, args) {
    const delta = parseDelta(args);
    const key = txn.key(arg(args, 0));
    const current = key.holds(STRING) ? parseInteger(leadingBytes(key)) : 0n;
    if (current === null) throw NOT_AN_INTEGER;
    const sum = addIntegers(current, delta);
    key.setString(formatInteger(sum), key.expiresAt);
    key.notify('incrby');
    return sum;
  },
});

const streamSubstring = (txn: Txn, key: Key, start: number, end: number): Reply | undefined =>
  txn.replyStream?.bytes(start, Math.min(end, key.size), (from, to) => key.substring(from, to));

const substringCommand = (name: string, since: string): CommandSpec => ({
  name,
  arity: 4,
  ...flagsAndAcl('string', 'read', 'slow'),
  keys: KEY_SPECS.READ,
  since,
  complexity: 'O(N) with N bytes returned',
  summary: 'Returns a substring of a value.',
  handler(txn, args) {
    const start = int64Arg(args, 1);
    const end = int64Arg(args, 2);
    const key = txn.key(arg(args, 0));
    if (!key.holds(STRING) || (start < 0n && start > end)) return EMPTY_BYTES;
    const resolve = (index: bigint): number =>
      index < 0n ? Math.max(Number(index) + key.size, 0) : Math.min(Number(index), key.size);
    const [from, to] = [resolve(start), resolve(end) + 1];
    return streamSubstring(txn, key, from, to) ?? key.substring(from, to);
  },
});

// LCS, by dynamic programming with one bit per cell, so that an addition computes 32 cells. Ties are
// broken as in Redis: backtracking moves in the first string only when that is strictly better.

/** A contiguous part of the subsequence. */
interface Match {
  startA: number;
  startB: number;
  length: number;
}

/** As in Redis, whose table has four bytes per cell and must fit in 512 MiB. */
const MAX_CELLS = 2 ** 27;
/** The cost of a match in the reply. There is at most one for each byte of the shorter string. */
const STEPS_PER_MATCH = 10;
const TABLE_TOO_LARGE = new CommandError(
  'ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len',
  'TOO_LARGE',
);

/**
 * Returns the table's rows, of `words` words each. Bit j of row i is clear if the first i bytes of `a` have
 * a longer common subsequence with the first j + 1 bytes of `b` than with the first j.
 */
function fillRows(a: Uint8Array, b: Uint8Array, words: number): Int32Array {
  // Each distinct byte of `a` gets a mask of its positions in `b`.
  const maskAt = new Int32Array(256).fill(-1);
  let maskCount = 0;
  for (let i = 0; i < a.length; i++) if (maskAt[a[i]!] === -1) maskAt[a[i]!] = words * maskCount++;
  const masks = new Int32Array(words * maskCount);
  for (let j = 0; j < b.length; j++) {
    const at = maskAt[b[j]!]!;
    if (at >= 0) masks[at + (j >> 5)]! |= 1 << j;
  }
  const rows = new Int32Array((a.length + 1) * words).fill(-1, 0, words);
  for (let i = 0; i < a.length; i++) {
    const at = maskAt[a[i]!]!;
    let carry = 0;
    for (let word = 0; word < words; word++) {
      const above = rows[i * words + word]!;
      const matched = above & masks[at + word]!;
      const sum = (above + matched + carry) | 0;
      carry = (matched | (above & ~sum)) >>> 31;
      rows[(i + 1) * words + word] = sum | (above & ~matched);
    }
  }
  return rows;
}

/** Returns the matches from last to first. */
function findMatches(txn: Txn, a: Uint8Array, b: Uint8Array): Match[] {
  if ((a.length + 1) * (b.length + 1) > MAX_CELLS) throw TABLE_TOO_LARGE;
  const words = Math.ceil(b.length / 32);
  const wordCount = (a.length + 1 + Math.min(a.length, 256)) * words;
  const bytes = wordCount * Int32Array.BYTES_PER_ELEMENT;
  txn.checkSize(bytes, bytes);
  txn.charge(wordCount + a.length + b.length + STEPS_PER_MATCH * Math.min(a.length, b.length));
  const rows = fillRows(a, b, words);
  const needsLastOfB = (i: number, j: number): boolean =>
    (rows[i * words + ((j - 1) >> 5)]! & (1 << (j - 1))) === 0;
  const matches: Match[] = [];
  let i = a.length;
  let j = b.length;
  while (i > 0 && j > 0) {
    let length = 0;
    for (; i > 0 && j > 0 && a[i - 1] === b[j - 1]; i--, j--) length++;
    if (length > 0) matches.push({ startA: i, startB: j, length });
    else if (needsLastOfB(i, j)) i--;
    else j--;
  }
  return matches;
}

function readLcsOperand(key: Key): Uint8Array {
  if (!key.exists || key.type === STRING) return key.value();
  throw new CommandError('ERR The specified keys must contain string values', 'WRONG_TYPE');
}

function parseLcsOptions(args: Args): { flags: ReadonlySet<string>; minLength: number } {
  const flags = new Set<string>();
  let minLength = 0;
  for (let i = 2; i < args.length; i++) {
    const token = optionToken(args[i]);
    if (token === 'MINMATCHLEN') minLength = integerArg(args, ++i);
    else if (token === 'LEN' || token === 'IDX' || token === 'WITHMATCHLEN') flags.add(token);
    else throw SYNTAX_ERROR;
  }
  if (flags.has('LEN') && flags.has('IDX'))
    throw new CommandError('ERR If you want both the length and indexes, please just use IDX.');
  return { flags, minLength };
}

export const STRING_COMMANDS: readonly CommandSpec[] = [
  {
    name: 'get',
    arity: 2,
    ...flagsAndAcl('string', 'read', 'fast'),
    keys: KEY_SPECS.READ,
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Returns the value of a key.',
    handler(txn, args) {
      const key = txn.key(arg(args, 0));
      return key.holds(STRING) ? (streamSubstring(txn, key, 0, Infinity) ?? key.value()) : null;
    },
  },
  {
    name: 'set',
    arity: -3,
    ...flagsAndAcl('string', 'write-denyoom', 'slow'),
    keys: KEY_SPECS.READ_AND_UPDATE,
    keyFlags(args) {
      const hasGet = args.slice(2).some((option) => optionToken(option) === 'GET');
      return (hasGet ? KEY_SPECS.READ_AND_UPDATE : KEY_SPECS.OVERWRITE).flags;
    },
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Sets the value of a key, replacing a value of any type.',
    handler(txn, args) {
      const key = txn.key(arg(args, 0));
      if (args.length === 2) {
        setAndNotify(key, arg(args, 1), null);
        return OK;
      }
      const { applied, previous } = setWithOptions(txn, key, args, 'set');
      if (previous !== undefined) return previous;
      return applied ? OK : null;
    },
  },
  {
    name: 'setnx',
    arity: 3,
    ...flagsAndAcl('string', 'write-denyoom', 'fast'),
    keys: oneKey('OW', 'INSERT'),
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Sets the value of a key if it does not exist.',
    handler(txn, args) {
      const key = txn.key(arg(args, 0));
      if (key.exists) return 0;
      setAndNotify(key, arg(args, 1), null);
      return 1;
    },
  },
  setexCommand('setex', 'EX', '2.0.0'),
  setexCommand('psetex', 'PX', '2.6.0'),
  {
    name: 'getset',
    arity: 3,
    ...flagsAndAcl('string', 'write-denyoom', 'fast'),
    keys: KEY_SPECS.READ_AND_UPDATE,
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Sets the value of a key and returns the previous value.',
    handler(txn, args) {
      const key = txn.key(arg(args, 0));
      const previous = readString(key);
      setAndNotify(key, arg(args, 1), null);
      return previous;
    },
  },
  {
    name: 'getdel',
    arity: 2,
    ...flagsAndAcl('string', 'write', 'fast'),
    keys: KEY_SPECS.POP,
    since: '6.2.0',
    complexity: 'O(1)',
    summary: 'Deletes a key and returns its value.',
    handler(txn, args) {
      const key = txn.key(arg(args, 0));
      const value = readString(key);
      deleteAndNotify(key);
      return value;
    },
  },
  {
    name: 'getex',
    arity: -2,
    ...flagsAndAcl('string', 'write', 'fast'),
    keys: KEY_SPECS.READ_AND_UPDATE,
    since: '6.2.0',
    complexity: 'O(1)',
    summary: 'Returns the value of a key and sets or removes its expiry.',
    handler(txn, args) {
      const { expiry, timeIndex } = parseSetOptions(args, 'getex', 1);
      const key = txn.key(arg(args, 0));
      const value = readString(key);
      if (value === null) return null;
      if (isTimeUnit(expiry))
        expireAndNotify(key, positiveExpiry(txn, int64Arg(args, timeIndex), expiry, 'getex'));
      else if (expiry === 'PERSIST' && key.expiresAt !== null) expireAndNotify(key, null);
      return value;
    },
  },
  {
    name: 'mget',
    arity: -2,
    ...flagsAndAcl('string', 'read', 'fast'),
    keys: { ...KEY_SPECS.READ, last: -1 },
    since: '1.0.0',
    complexity: 'O(N) with N keys',
    summary: 'Returns the values of several keys.',
    handler(txn, args) {
      txn.expect(args.length * KEY_STEPS);
      return (
        txn.replyStream?.items(args, (name) => {
          const key = txn.key(name);
          return [key.type === STRING ? key.takeValue() : null];
        }) ??
        mapToReplies(txn, args, (name) => {
          const key = txn.key(name);
          return key.type === STRING ? key.value() : null;
        })
      );
    },
  },
  {
    name: 'mset',
    arity: -3,
    ...flagsAndAcl('string', 'write-denyoom', 'slow'),
    keys: { ...KEY_SPECS.OVERWRITE, last: -1, step: 2 },
    since: '1.0.1',
    complexity: 'O(N) with N keys',
    summary: 'Sets the values of several keys.',
    handler(txn, args) {
      if (args.length % 2 !== 0) throw wrongArity('mset');
      setPairs(txn, args);
      return OK;
    },
  },
  {
    name: 'msetnx',
    arity: -3,
    ...flagsAndAcl('string', 'write-denyoom', 'slow'),
    keys: { first: 1, last: -1, step: 2, flags: ['OW', 'INSERT'] },
    since: '1.0.1',
    complexity: 'O(N) with N keys',
    summary: 'Sets the values of several keys if none of them exists.',
    handler(txn, args) {
      if (args.length % 2 !== 0) throw wrongArity('msetnx');
      if (args.some((name, i) => i % 2 === 0 && txn.key(name).exists)) return 0;
      setPairs(txn, args);
      return 1;
    },
  },
  {
    name: 'msetex',
    arity: -4,
    ...flagsAndAcl('string', 'write-denyoom', 'slow'),
    keys: movable('OW', 'UPDATE'),
    movableKeys: (args) => countedKeys(args, 0, 2),
    since: '8.4.0',
    complexity: 'O(N) with N keys',
    summary: 'Sets the values of several keys, with one condition and one expiry for all.',
    usage:
      'numkeys key value [key value ...] [NX | XX] [EX seconds | PX ms | EXAT unix-seconds | PXAT unix-ms | KEEPTTL]',
    handler(txn, args) {
      const count = parseSafeInteger(arg(args, 0), 1);
      if (count === null || count >= 2 ** 31) throw new CommandError('ERR invalid numkeys value');
      const indexes = countedKeys(args, 0, 2);
      if (indexes === null) throw new CommandError('ERR wrong number of key-value pairs');
      const options = parseSetOptions(args, 'msetex', 1 + 2 * count);
      const expiry = newExpiry(txn, args, options, 'msetex');
      const mustExist = options.condition === 'XX';
      if (
        options.condition !== '' &&
        indexes.some((i) => txn.key(arg(args, i)).exists !== mustExist)
      )
        return 0;
      for (const i of indexes) {
        const key = txn.key(arg(args, i));
        key.setString(arg(args, i + 1), expiry === 'keep' ? key.expiresAt : expiry);
        // Redis reports these two events in the opposite order for SET.
        if (typeof expiry === 'number') key.notify('expire');
        key.notify('set');
        if (!key.exists) key.notify('expired');
      }
      return 1;
    },
  },
  counterCommand('incr', 2, 'Increments an integer by one.', () => 1n),
  counterCommand('decr', 2, 'Decrements an integer by one.', () => -1n),
  counterCommand('incrby', 3, 'Adds to an integer.', (args) => int64Arg(args, 1)),
  counterCommand('decrby', 3, 'Subtracts from an integer.', (args) => {
    const decrement = int64Arg(args, 1);
    if (decrement === INT64_MIN) throw new CommandError('ERR decrement would overflow', 'OVERFLOW');
    return -decrement;
  }),
  {
    name: 'incrbyfloat',
    arity: 3,
    ...flagsAndAcl('string', 'write-denyoom', 'fast'),
    keys: KEY_SPECS.READ_AND_UPDATE,
    since: '2.6.0',
    complexity: 'O(1)',
    summary: 'Adds to a floating-point number, with 80-bit precision.',
    handler(txn, args) {
      const key = txn.key(arg(args, 0));
      const current = key.holds(STRING) ? longDouble(txn, leadingBytes(key)) : LONG_DOUBLE_ZERO;
      const sum = addFloats(current, longDouble(txn, arg(args, 1)));
      key.setString(sum, key.expiresAt);
      key.notify('incrbyfloat');
      return sum;
    },
  },
  {
    name: 'append',
    arity: 3,
    ...flagsAndAcl('string', 'write-denyoom', 'fast'),
    keys: KEY_SPECS.INSERT,
    since: '2.0.0',
    complexity: 'O(N) with N bytes written',
    summary: 'Appends to the value of a key.',
    handler(txn, args) {
      const key = txn.key(arg(args, 0));
      patchString(key, key.size, arg(args, 1));
      key.notify('append');
      return key.size;
    },
  },
  {
    name: 'strlen',
    arity: 2,
    ...flagsAndAcl('string', 'read', 'fast'),
    keys: KEY_SPECS.READ_METADATA,
    since: '2.2.0',
    complexity: 'O(1)',
    summary: 'Returns the length of a value in bytes.',
    handler(txn, args) {
      const key = txn.key(arg(args, 0));
      return key.holds(STRING) ? key.size : 0;
    },
  },
  substringCommand('getrange', '2.4.0'),
  substringCommand('substr', '1.0.0'),
  {
    name: 'setrange',
    arity: 4,
    ...flagsAndAcl('string', 'write-denyoom', 'slow'),
    keys: KEY_SPECS.UPDATE,
    since: '2.2.0',
    complexity: 'O(N) with N bytes written',
    summary: 'Overwrites part of a value, starting at an offset.',
    handler(txn, args) {
      const offset = integerArg(args, 1);
      if (offset < 0) throw new CommandError('ERR offset is out of range', 'OUT_OF_RANGE');
      const key = txn.key(arg(args, 0));
      const bytes = arg(args, 2);
      if (bytes.length > 0) {
        patchString(key, offset, bytes);
        key.notify('setrange');
      }
      return key.holds(STRING) ? key.size : 0;
    },
  },
  {
    name: 'digest',
    arity: 2,
    ...flagsAndAcl('string', 'read', 'fast'),
    keys: KEY_SPECS.READ,
    since: '8.4.0',
    complexity: 'O(N) with N bytes in the value',
    summary: 'Returns the 64-bit XXH3 hash of a value in hexadecimal.',
    handler(txn, args) {
      const key = txn.key(arg(args, 0));
      return key.holds(STRING) ? bulk(digest(txn, key)) : null;
    },
  },
  {
    name: 'delex',
    arity: -2,
    ...flagsAndAcl('string', 'write', 'fast'),
    keys: oneKey('RM', 'DELETE'),
    since: '8.4.0',
    complexity: 'O(1)',
    summary: 'Deletes a key if its value or digest meets a condition.',
    handler(txn, args) {
      const key = txn.key(arg(args, 0));
      if (args.length === 1) return Number(deleteAndNotify(key));
      if (args.length !== 3) throw wrongArity('delex');
      if (!key.exists) return 0;
      if (key.type !== STRING)
        throw new CommandError(
          'ERR Key should be of string type if conditions are specified',
          'WRONG_TYPE',
        );
      const condition = optionToken(args[1]);
      if (!COMPARISONS.includes(condition))
        throw new CommandError('ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE');
      return Number(meetsCondition(txn, key, condition, arg(args, 2)) && deleteAndNotify(key));
    },
  },
  {
    name: 'delifeq',
    arity: 3,
    ...flagsAndAcl('string', 'write', 'fast'),
    keys: oneKey('RM', 'DELETE'),
    since: '9.0.0',
    complexity: 'O(1)',
    summary: 'Deletes a key if it has the given value (Valkey).',
    handler(txn, args) {
      const key = txn.key(arg(args, 0));
      return Number(meetsCondition(txn, key, 'IFEQ', arg(args, 1)) && deleteAndNotify(key));
    },
  },
  {
    name: 'lcs',
    arity: -3,
    ...flagsAndAcl('string', 'read', 'slow'),
    keys: { ...KEY_SPECS.READ, last: 2 },
    since: '7.0.0',
    complexity: 'O(N*M) with N and M bytes in the values',
    summary: 'Finds the longest common subsequence of two strings.',
    handler(txn, args) {
      const a = readLcsOperand(txn.key(arg(args, 0)));
      const b = readLcsOperand(txn.key(arg(args, 1)));
      const { flags, minLength } = parseLcsOptions(args);
      const matches = findMatches(txn, a, b);
      const common = Buffer.concat(
        matches.map(({ startA, length }) => a.subarray(startA, startA + length)).reverse(),
      );
      if (!flags.has('IDX')) return flags.has('LEN') ? common.length : common;
      const positions = matches
        .filter(({ length }) => length >= minLength)
        .map(({ startA, startB, length }) => {
          const ranges = [startA, startB].map((start) => [start, start + length - 1]);
          return flags.has('WITHMATCHLEN') ? [...ranges, length] : ranges;
        });
      return mapReply([bulk('matches'), positions, bulk('len'), common.length]);
    },
  },
];
