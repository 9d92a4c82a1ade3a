/** Key expiry commands, and the time arguments that other commands share with them. */
import { toByteKey } from '../../common/bytes.js';
import { INT64_MAX, INT64_MIN } from '../../common/decimal.js';
import type { EpochMs } from '../../common/time.js';
import { CommandError } from '../handler/errors.js';
import { clampTime, toClusterTime, toUnixTime } from '../handler/time.js';
import type { Txn } from '../handler/txn.js';
import { arg, int64Arg, optionToken } from '../spec/args.js';
import { type Args, type CommandSpec, flagsAndAcl, KEY_SPECS } from '../spec/spec.js';
import { expireAndNotify } from './notify.js';

export type TimeUnit = 'EX' | 'PX' | 'EXAT' | 'PXAT';

/** Replies of TTL and similar commands. */
export const NO_EXPIRY = -1;
export const NOT_FOUND = -2;

export const EXPIRY_CONDITIONS: readonly string[] = ['NX', 'XX', 'GT', 'LT'];

export const UNIT_DESCRIPTIONS: Readonly<Record<TimeUnit, string>> = {
  EX: 'time to live in seconds',
  PX: 'time to live in milliseconds',
  EXAT: 'expiry as a Unix time in seconds',
  PXAT: 'expiry as a Unix time in milliseconds',
};

export const isTimeUnit = (token: string): token is TimeUnit =>
  token === 'EX' || token === 'PX' || token === 'EXAT' || token === 'PXAT';
const isRelative = (unit: TimeUnit): boolean => unit === 'EX' || unit === 'PX';
const unitMs = (unit: TimeUnit): number => (unit === 'EX' || unit === 'EXAT' ? 1000 : 1);

export const invalidExpiry = (name: string): CommandError =>
  new CommandError(`ERR invalid expire time in '${name}' command`);

/**
 * Converts a time argument of the command `name` to cluster time.
 *
 * @throws {CommandError} If the Unix time in milliseconds overflows 64 bits.
 */
export function resolveExpiry(txn: Txn, time: bigint, unit: TimeUnit, name: string): EpochMs {
  const timeMs = time * BigInt(unitMs(unit));
  const baseMs = isRelative(unit) ? BigInt(txn.now) : 0n;
  if (timeMs < INT64_MIN || timeMs + baseMs > INT64_MAX) throw invalidExpiry(name);
  return isRelative(unit)
    ? clampTime(txn.now + Number(timeMs))
    : toClusterTime(txn, Number(timeMs));
}

/** Like `resolveExpiry`, but the time must be positive. */
export function positiveExpiry(txn: Txn, time: bigint, unit: TimeUnit, name: string): EpochMs {
  if (time <= 0n) throw invalidExpiry(name);
  return resolveExpiry(txn, time, unit, name);
}

/** Expresses an expiry that has not passed in a unit, without rounding. */
export const expiryInUnit = (txn: Txn, expiresAt: EpochMs, unit: TimeUnit): number =>
  (isRelative(unit) ? Math.max(1, expiresAt - txn.now) : toUnixTime(txn, expiresAt)) / unitMs(unit);

/** Evaluates NX, XX, GT or LT. Having no expiry counts as an infinite time to live. */
export function allowsExpiry(condition: string, current: EpochMs | null, next: EpochMs): boolean {
  if (condition === 'NX') return current === null;
  if (condition === 'XX') return current !== null;
  return condition === 'GT' ? next > (current ?? Infinity) : next < (current ?? Infinity);
}

function parseConditions(args: Args): string[] {
  const conditions = new Set<string>();
  for (const option of args) {
    const token = optionToken(option);
    if (!EXPIRY_CONDITIONS.includes(token))
      throw new CommandError(`ERR Unsupported option ${toByteKey(option.subarray(0, 1024))}`);
    conditions.add(token);
  }
  if (conditions.has('NX') && conditions.size > 1)
    throw new CommandError('ERR NX and XX, GT or LT options at the same time are not compatible');
  if (conditions.has('GT') && conditions.has('LT'))
    throw new CommandError('ERR GT and LT options at the same time are not compatible');
  return [...conditions];
}

const expireCommand = (name: string, unit: TimeUnit, since: string): CommandSpec => ({
  name,
  arity: -3,
  ...flagsAndAcl('generic', 'write', 'fast'),
  keys: KEY_SPECS.UPDATE,
  since,
  complexity: 'O(1)',
  summary: `Sets a key's ${UNIT_DESCRIPTIONS[unit]}.`,
  handler(txn, args) {
    const conditions = parseConditions(args.slice(2));
    const expiresAt = resolveExpiry(txn, int64Arg(args, 1), unit, name);
    const key = txn.key(arg(args, 0));
    if (!key.exists) return 0;
    if (!conditions.every((condition) => allowsExpiry(condition, key.expiresAt, expiresAt)))
      return 0;
    expireAndNotify(key, expiresAt);
    return 1;
  },
});

const ttlCommand = (name: string, unit: TimeUnit, since: string): CommandSpec => ({
  name,
  arity: 2,
  ...flagsAndAcl('generic', 'read', 'fast'),
  keys: KEY_SPECS.READ,
  since,
  complexity: 'O(1)',
  summary: `Returns a key's ${UNIT_DESCRIPTIONS[unit]}.`,
  handler(txn, args) {
    const { exists, expiresAt } = txn.key(arg(args, 0));
    if (!exists) return NOT_FOUND;
    return expiresAt === null ? NO_EXPIRY : Math.round(expiryInUnit(txn, expiresAt, unit));
  },
});

export const EXPIRY_COMMANDS: readonly CommandSpec[] = [
  expireCommand('expire', 'EX', '1.0.0'),
  expireCommand('pexpire', 'PX', '2.6.0'),
  expireCommand('expireat', 'EXAT', '1.2.0'),
  expireCommand('pexpireat', 'PXAT', '2.6.0'),
  ttlCommand('ttl', 'EX', '1.0.0'),
  ttlCommand('pttl', 'PX', '2.6.0'),
  ttlCommand('expiretime', 'EXAT', '7.0.0'),
  ttlCommand('pexpiretime', 'PXAT', '7.0.0'),
  {
    name: 'persist',
    arity: 2,
    ...flagsAndAcl('generic', 'write', 'fast'),
    keys: KEY_SPECS.UPDATE,
    since: '2.2.0',
    complexity: 'O(1)',
    summary: 'Removes the expiry of a key.',
    handler(txn, args) {
      const key = txn.key(arg(args, 0));
      if (key.expiresAt === null) return 0;
      expireAndNotify(key, null);
      return 1;
    },
  },
];
