/** Hash field expiry (Redis 7.4), plus HGETEX, HSETEX and HGETDEL (Redis 8.0). */
import type { EpochMs } from '../../common/ids.js';
import { MAX_FIELD_EXPIRY_MS } from '../../common/limits.js';
import { CommandError, SYNTAX_ERROR } from '../txn/errors.js';
import type { Txn } from '../txn/txn.js';
import type { Field, Hash } from '../types/hash.js';
import { arg, int64Arg, integerArg, optionToken } from './args.js';
import {
  allowsExpiry,
  EXPIRY_CONDITIONS,
  expiryInUnit,
  invalidExpiry,
  isTimeUnit,
  NO_EXPIRY,
  NOT_FOUND,
  resolveExpiry,
  type TimeUnit,
  toUnixTime,
  UNIT_DESCRIPTIONS,
} from './expiry.js';
import { deleteFields, openHash } from './hashes.js';
import {
  type Args,
  type CommandSpec,
  flagsAndAcl,
  ONE_KEY,
  READ,
  READ_AND_UPDATE,
  UPDATE,
} from './spec.js';

const MISSING_FIELDS = new CommandError(
  'ERR Mandatory argument FIELDS is missing or not at the right position',
);
const INVALID_COUNT = new CommandError('ERR Number of fields must be a positive integer');
/** HEXPIRE's reply for a time in the past. */
const DELETED = 2;

/** Parses `FIELDS numfields ...` at an index and returns the remaining arguments. */
function parseFields(args: Args, index: number, argsPerField = 1): Args {
  if (optionToken(args[index]) !== 'FIELDS' || index + 1 >= args.length) throw MISSING_FIELDS;
  const count = integerArg(args, index + 1, INVALID_COUNT);
  if (count < 1) throw INVALID_COUNT;
  const fields = args.slice(index + 2);
  if (fields.length === count * argsPerField) return fields;
  throw new CommandError('ERR The `numfields` parameter must match the number of arguments');
}

function fieldExpiry(txn: Txn, time: bigint, unit: TimeUnit, name: string): EpochMs {
  if (time < 0n) throw new CommandError('ERR invalid expire time, must be >= 0');
  const expiresAt = resolveExpiry(txn, time, unit, name);
  if (toUnixTime(txn, expiresAt) > MAX_FIELD_EXPIRY_MS) throw invalidExpiry(name);
  return expiresAt;
}

interface FieldOptions {
  /** FNX, FXX or empty. */
  readonly condition: string;
  readonly expiry: EpochMs | null | 'keep';
  readonly fields: Args;
}

function parseOptions(txn: Txn, args: Args, name: 'hgetex' | 'hsetex'): FieldOptions {
  const isSet = name === 'hsetex';
  let condition = '';
  let expiry: FieldOptions['expiry'] | undefined;
  let i = 1;
  for (; i < args.length; i++) {
    const token = optionToken(args[i]);
    if (token === 'FIELDS') break;
    if (isSet && condition === '' && (token === 'FNX' || token === 'FXX')) condition = token;
    else if (expiry !== undefined) throw SYNTAX_ERROR;
    else if (isTimeUnit(token)) expiry = fieldExpiry(txn, int64Arg(args, ++i), token, name);
    else if (isSet && token === 'KEEPTTL') expiry = 'keep';
    else if (!isSet && token === 'PERSIST') expiry = null;
    else throw SYNTAX_ERROR;
  }
  if (expiry === undefined) expiry = isSet ? null : 'keep';
  return { condition, expiry, fields: parseFields(args, i, isSet ? 2 : 1) };
}

/** Returns one status per field: the result of `visit`, or `NOT_FOUND`. */
const mapFields = (
  hash: Hash,
  names: Args,
  visit: (field: Field, name: Uint8Array) => number,
): number[] =>
  names.map((name) => {
    const field = hash.get(name);
    return field === null ? NOT_FOUND : visit(field, name);
  });

function notifyExpiry(txn: Txn, { key }: Hash, expiresAt: EpochMs | null): void {
  if (expiresAt === null) key.notify('hpersist');
  else key.notify(txn.isExpired(expiresAt) ? 'hdel' : 'hexpire');
}

const expireCommand = (name: string, unit: TimeUnit): CommandSpec => ({
  name,
  arity: -6,
  ...flagsAndAcl('hash', 'write-denyoom', 'fast'),
  keys: UPDATE,
  since: '7.4.0',
  complexity: 'O(log N) per field',
  summary: `Sets each field's ${UNIT_DESCRIPTIONS[unit]}.`,
  handler(txn, args) {
    const expiresAt = fieldExpiry(txn, int64Arg(args, 1), unit, name);
    const condition = optionToken(args[2]);
    const isConditional = EXPIRY_CONDITIONS.includes(condition);
    const fields = parseFields(args, isConditional ? 3 : 2);
    const hash = openHash(txn, args);
    const statuses = mapFields(hash, fields, (field, fieldName) => {
      if (isConditional && !allowsExpiry(condition, field.expiresAt, expiresAt)) return 0;
      hash.set(fieldName, field.value, expiresAt);
      return txn.isExpired(expiresAt) ? DELETED : 1;
    });
    if (statuses.some((status) => status > 0)) notifyExpiry(txn, hash, expiresAt);
    return statuses;
  },
});

const ttlCommand = (name: string, unit: TimeUnit): CommandSpec => ({
  name,
  arity: -5,
  ...flagsAndAcl('hash', 'read', 'fast'),
  keys: READ,
  since: '7.4.0',
  complexity: 'O(log N) per field',
  summary: `Returns each field's ${UNIT_DESCRIPTIONS[unit]}.`,
  handler: (txn, args) =>
    mapFields(openHash(txn, args), parseFields(args, 1), ({ expiresAt }) =>
      expiresAt === null ? NO_EXPIRY : Math.ceil(expiryInUnit(txn, expiresAt, unit)),
    ),
});

export const HASH_EXPIRY_COMMANDS: readonly CommandSpec[] = [
  expireCommand('hexpire', 'EX'),
  expireCommand('hpexpire', 'PX'),
  expireCommand('hexpireat', 'EXAT'),
  expireCommand('hpexpireat', 'PXAT'),
  ttlCommand('httl', 'EX'),
  ttlCommand('hpttl', 'PX'),
  ttlCommand('hexpiretime', 'EXAT'),
  ttlCommand('hpexpiretime', 'PXAT'),
  {
    name: 'hpersist',
    arity: -5,
    ...flagsAndAcl('hash', 'write', 'fast'),
    keys: UPDATE,
    since: '7.4.0',
    complexity: 'O(log N) per field',
    summary: 'Removes the expiry of fields.',
    handler(txn, args) {
      const hash = openHash(txn, args);
      const statuses = mapFields(hash, parseFields(args, 1), ({ value, expiresAt }, name) => {
        if (expiresAt === null) return NO_EXPIRY;
        hash.set(name, value, null);
        return 1;
      });
      if (statuses.includes(1)) hash.key.notify('hpersist');
      return statuses;
    },
  },
  {
    name: 'hgetdel',
    arity: -5,
    ...flagsAndAcl('hash', 'write', 'fast'),
    keys: { ...ONE_KEY, flags: ['RW', 'ACCESS', 'DELETE'] },
    since: '8.0.0',
    complexity: 'O(log N) per field',
    summary: 'Deletes fields and returns their values.',
    handler(txn, args) {
      const hash = openHash(txn, args);
      return deleteFields(hash, parseFields(args, 1));
    },
  },
  {
    name: 'hgetex',
    arity: -5,
    ...flagsAndAcl('hash', 'write', 'fast'),
    keys: READ_AND_UPDATE,
    since: '8.0.0',
    complexity: 'O(log N) per field',
    summary: 'Returns the values of fields and sets or removes their expiry.',
    handler(txn, args) {
      const { expiry, fields } = parseOptions(txn, args, 'hgetex');
      const hash = openHash(txn, args);
      let hasChanged = false;
      const values = fields.map((name) => {
        const field = hash.get(name);
        if (field === null) return null;
        if (expiry !== 'keep' && expiry !== field.expiresAt) {
          hash.set(name, field.value, expiry);
          hasChanged = true;
        }
        return field.value;
      });
      if (hasChanged && expiry !== 'keep') notifyExpiry(txn, hash, expiry);
      return values;
    },
  },
  {
    name: 'hsetex',
    arity: -6,
    ...flagsAndAcl('hash', 'write-denyoom', 'fast'),
    keys: UPDATE,
    since: '8.0.0',
    complexity: 'O(log N) per field',
    summary: 'Sets fields and their expiry.',
    handler(txn, args) {
      const { condition, expiry, fields } = parseOptions(txn, args, 'hsetex');
      const hash = openHash(txn, args);
      const names = fields.filter((_, i) => i % 2 === 0);
      if (condition === 'FNX' && names.some((name) => hash.get(name) !== null)) return 0;
      if (condition === 'FXX' && names.some((name) => hash.get(name) === null)) return 0;
      for (const [i, name] of names.entries()) {
        const expiresAt = expiry === 'keep' ? (hash.get(name)?.expiresAt ?? null) : expiry;
        hash.set(name, arg(fields, 2 * i + 1), expiresAt);
      }
      hash.key.notify('hset');
      if (typeof expiry === 'number' && hash.key.exists) notifyExpiry(txn, hash, expiry);
      return 1;
    },
  },
];
