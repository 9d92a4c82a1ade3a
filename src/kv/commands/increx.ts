/** INCREX: an increment with bounds and an expiry. Arguments are checked in Redis's order. */

import { NEWER_COMMANDS_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import { bulk, doubleReply, type Reply, replyByProtocol } from '../../api/reply.js';
import { formatInteger, INT64_MAX, INT64_MIN } from '../../common/decimal.js';
import type { EpochMs } from '../../common/time.js';
import {
  addFinite,
  addLongDoubles,
  type FiniteLongDouble,
  formatLongDouble,
  isBelow,
  LONG_DOUBLE_MAX,
  LONG_DOUBLE_ZERO,
  type LongDouble,
  negateLongDouble,
} from '../encodings/long-double.js';
import { CommandError, SYNTAX_ERROR } from '../handler/errors.js';
import { STRING, type Txn } from '../handler/txn.js';
import { arg, int64Arg, optionToken } from '../spec/args.js';
import { type Args, type CommandSpec, flagsAndAcl, KEY_SPECS } from '../spec/spec.js';
import { longDouble } from './arithmetic.js';
import { isTimeUnit, positiveExpiry } from './expiry.js';
import { deleteAndNotify } from './notify.js';
import { leadingBytes } from './strings.js';

const INVERTED_BOUNDS = new CommandError("ERR LBOUND can't be greater than UBOUND");
const notAnInteger = (subject: string): CommandError =>
  new CommandError(`ERR ${subject} is not an integer or out of range`, 'NOT_INTEGER');
const notAFloat = (subject: string): CommandError =>
  new CommandError(`ERR ${subject} is not a valid float`, 'NOT_FLOAT');
const infinite = (text: string): CommandError =>
  new CommandError(`ERR ${text} Infinity`, 'NAN_OR_INFINITY');

/** Each option may be given once. Those of one set exclude each other. */
const EXCLUSIVE_OPTIONS = [
  ['BYINT', 'BYFLOAT'],
  ['EX', 'PX', 'EXAT', 'PXAT', 'PERSIST'],
  ['ENX', 'PERSIST'],
  ['LBOUND'],
  ['UBOUND'],
  ['SATURATE'],
];
const WITHOUT_VALUE = ['PERSIST', 'ENX', 'SATURATE'];

/** The index of each option's value among the arguments. */
type Options = ReadonlyMap<string, number>;

/** Applies the increment to a key's value, which is null if the key is missing. */
type Increment = (stored: Uint8Array | null) => {
  /** Null if the result is out of bounds, and the key is to stay as it is. */
  readonly value: Uint8Array | null;
  readonly reply: readonly [value: Reply, change: Reply];
};

const integerStep = (args: Args, index: number): bigint =>
  int64Arg(args, index, notAnInteger('Increment'));

function floatStep(txn: Txn, args: Args, index: number): FiniteLongDouble {
  const step = longDouble(txn, arg(args, index), notAFloat('Increment'));
  if (step.kind === 'infinite') throw infinite('BYFLOAT increment cannot be');
  return step;
}

function parseOptions(txn: Txn, args: Args): Options {
  const options = new Map<string, number>();
  for (let i = 1; i < args.length; i++) {
    const token = optionToken(args[i]);
    const rivals = EXCLUSIVE_OPTIONS.filter((set) => set.includes(token)).flat();
    if (rivals.length === 0 || rivals.some((name) => options.has(name))) throw SYNTAX_ERROR;
    if (!WITHOUT_VALUE.includes(token) && ++i === args.length) throw SYNTAX_ERROR;
    options.set(token, i);
    // Redis reports an invalid increment before any later syntax error.
    if (token === 'BYINT') integerStep(args, i);
    else if (token === 'BYFLOAT') floatStep(txn, args, i);
  }
  return options;
}

function integerIncrement(args: Args, options: Options): Increment {
  const bound = (name: string, limit: bigint): bigint => {
    const index = options.get(name);
    return index === undefined ? limit : int64Arg(args, index, notAnInteger(name));
  };
  const stepIndex = options.get('BYINT');
  const step = stepIndex === undefined ? 1n : integerStep(args, stepIndex);
  const [min, max] = [bound('LBOUND', INT64_MIN), bound('UBOUND', INT64_MAX)];
  if (max < min) throw INVERTED_BOUNDS;
  return (stored) => {
    const current = stored === null ? 0n : int64Arg([stored], 0);
    const sum = current + step;
    const result = sum < min ? min : max < sum ? max : sum;
    if (result !== sum && !options.has('SATURATE')) return { value: null, reply: [current, 0] };
    const change = result - current;
    if (change < INT64_MIN || change > INT64_MAX)
      throw new CommandError('ERR applied increment would overflow', 'OVERFLOW');
    return { value: formatInteger(result), reply: [result, change] };
  };
}

/** RESP2 gets all digits. A RESP3 double has the precision that a client would parse them to. */
function floatReply(value: FiniteLongDouble): Reply {
  const text = formatLongDouble(value);
  return replyByProtocol(bulk(text), doubleReply(Number(text)));
}

function floatIncrement(txn: Txn, args: Args, options: Options, stepIndex: number): Increment {
  const bound = (name: string, limit: LongDouble): LongDouble => {
    const index = options.get(name);
    return index === undefined ? limit : longDouble(txn, arg(args, index), notAFloat(name));
  };
  const step = floatStep(txn, args, stepIndex);
  const min = bound('LBOUND', negateLongDouble(LONG_DOUBLE_MAX));
  const max = bound('UBOUND', LONG_DOUBLE_MAX);
  if (isBelow(max, min)) throw INVERTED_BOUNDS;
  return (stored) => {
    const current = stored === null ? LONG_DOUBLE_ZERO : longDouble(txn, stored);
    if (current.kind === 'infinite') throw infinite('value cannot be');
    const sum = addFinite(current, step);
    const result = isBelow(sum, min) ? min : isBelow(max, sum) ? max : sum;
    if ((result !== sum || sum.kind === 'infinite') && !options.has('SATURATE'))
      return { value: null, reply: [floatReply(current), floatReply(LONG_DOUBLE_ZERO)] };
    const change = addLongDoubles(result, negateLongDouble(current));
    if (change === null || result.kind === 'infinite') throw infinite('applied increment would be');
    const value = bulk(formatLongDouble(result));
    return { value, reply: [floatReply(result), floatReply(change)] };
  };
}

function parseExpiry(txn: Txn, args: Args, options: Options): EpochMs | null {
  for (const [name, index] of options)
    if (isTimeUnit(name)) return positiveExpiry(txn, int64Arg(args, index), name, 'increx');
  if (options.has('ENX')) throw new CommandError('ERR ENX flag requires an expiration');
  return null;
}

function increx(txn: Txn, args: Args): Reply {
  txn.requireClusterVersion(NEWER_COMMANDS_CLUSTER_VERSION, 'INCREX');
  const options = parseOptions(txn, args);
  const floatIndex = options.get('BYFLOAT');
  const increment =
    floatIndex === undefined
      ? integerIncrement(args, options)
      : floatIncrement(txn, args, options, floatIndex);
  const requestedExpiry = parseExpiry(txn, args, options);
  const key = txn.key(arg(args, 0));
  const { value, reply } = increment(key.holds(STRING) ? leadingBytes(key) : null);
  if (value === null) return reply;
  const oldExpiry = key.expiresAt;
  const newExpiry = options.has('ENX') && oldExpiry !== null ? null : requestedExpiry;
  if (newExpiry !== null && txn.isExpired(newExpiry)) {
    deleteAndNotify(key);
    return reply;
  }
  key.setString(value, options.has('PERSIST') ? null : (newExpiry ?? oldExpiry));
  key.notify(floatIndex === undefined ? 'incrby' : 'incrbyfloat');
  if (newExpiry !== null) key.notify('expire');
  else if (key.expiresAt !== oldExpiry) key.notify('persist');
  return reply;
}

export const INCREX_COMMAND: CommandSpec = {
  name: 'increx',
  arity: -2,
  ...flagsAndAcl('string', 'write-denyoom', 'fast'),
  keys: KEY_SPECS.READ_AND_UPDATE,
  since: '8.8.0',
  complexity: 'O(1)',
  summary: 'Adds to a number within bounds, and sets its expiry. Returns the value and the change.',
  usage:
    'key [BYINT integer | BYFLOAT float] [LBOUND min] [UBOUND max] [SATURATE] [EX seconds | PX ms | EXAT unix-seconds | PXAT unix-ms | PERSIST] [ENX]',
  differs: 'In RESP3, the reply to BYFLOAT is rounded to a 64-bit double.',
  handler: increx,
};
