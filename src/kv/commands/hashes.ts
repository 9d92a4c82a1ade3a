/** Hash commands. */

import { MAX_FIELD_EXPIRY_MS } from '../../api/limits.js';
import { OK, pairsReply } from '../../api/reply.js';
import { toByteKey } from '../../common/bytes.js';
import { formatInteger, parseInteger } from '../../common/decimal.js';
import type { EpochMs } from '../../common/time.js';
import { LONG_DOUBLE_ZERO } from '../encodings/long-double.js';
import { CommandError, wrongArity } from '../handler/errors.js';
import { itemParts } from '../handler/range-reply.js';
import { toUnixTime } from '../handler/time.js';
import { type Element, HASH, type Txn } from '../handler/txn.js';
import { arg, atLeastArg, int64Arg, optionToken, randomCountArgs } from '../spec/args.js';
import { type Args, type CommandSpec, flagsAndAcl, KEY_SPECS } from '../spec/spec.js';
import { decodeMember, packNamedMember } from '../types/element-names.js';
import { decodeField, type Field, type FieldParts, Hash, toNamedField } from '../types/hash.js';
import { randomMembers } from '../types/sample.js';
import { addFloats, addIntegers, longDouble } from './arithmetic.js';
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
  UNIT_DESCRIPTIONS,
} from './expiry.js';
import { scanMembers } from './scan-options.js';

const FIELD_NOT_A_FLOAT = new CommandError('ERR hash value is not a float', 'NOT_FLOAT');

/** Opens the hash that the first argument names. */
const openHash = (txn: Txn, args: Args): Hash => new Hash(txn, txn.key(arg(args, 0)));

/** Returns the number of new fields. */
function setFields(txn: Txn, args: Args, name: string): number {
  if (args.length % 2 === 0) throw wrongArity(name);
  const hash = openHash(txn, args);
  const fields = args.filter((_, i) => i % 2 === 1);
  let added = 0;
  hash.update(fields, (old, index) => {
    if (old === null) added++;
    return { value: arg(args, 2 * index + 2), expiresAt: null };
  });
  hash.key.notify('hset');
  return added;
}

/** Returns the value of each deleted field, or null if it was missing or had expired. */
function deleteFields(hash: Hash, fields: Args): (Uint8Array | null)[] {
  const { length } = hash;
  const values = new Array<Uint8Array | null>(fields.length).fill(null);
  hash.update(fields, (field, index) => {
    values[index] = field?.value ?? null;
    return null;
  });
  if (hash.length < length)
    hash.key.notify(values.some((value) => value !== null) ? 'hdel' : 'hexpired');
  return values;
}

const setCommand = (name: 'hset' | 'hmset', summary: string): CommandSpec => ({
  name,
  arity: -4,
  ...flagsAndAcl('hash', 'write-denyoom', 'fast'),
  keys: KEY_SPECS.UPDATE,
  since: '2.0.0',
  complexity: 'O(log N) per field',
  summary,
  handler(txn, args) {
    const added = setFields(txn, args, name);
    return name === 'hset' ? added : OK;
  },
});

const listCommand = (name: string, summary: string, parts: FieldParts): CommandSpec => ({
  name,
  arity: 2,
  ...flagsAndAcl('hash', 'read', 'slow'),
  keys: KEY_SPECS.READ,
  since: '2.0.0',
  complexity: 'O(N) with N fields in the hash',
  summary,
  handler(txn, args) {
    const hash = openHash(txn, args);
    return txn.replyWithRange(hash.key, hash.rangeReply(parts));
  },
});

// Field expiry (Redis 7.4), plus HGETEX, HSETEX and HGETDEL (Redis 8.0).

const MISSING_FIELDS = new CommandError(
  'ERR Mandatory argument FIELDS is missing or not at the right position',
);
const INVALID_COUNT = new CommandError('ERR Number of fields must be a positive integer');
/** HEXPIRE's reply for a time in the past. */
const DELETED = 2;

/** Parses `key FIELDS numfields field ...` and returns the fields. */
function parseFields(args: Args): Args {
  if (optionToken(args[1]) !== 'FIELDS') throw MISSING_FIELDS;
  if (atLeastArg(args, 2, 1, INVALID_COUNT) === args.length - 3) return args.slice(3);
  throw new CommandError('ERR The `numfields` parameter must match the number of arguments');
}

function fieldExpiry(txn: Txn, time: bigint, unit: TimeUnit, name: string): EpochMs {
  if (time < 0n) throw new CommandError('ERR invalid expire time, must be >= 0');
  const expiresAt = resolveExpiry(txn, time, unit, name);
  if (toUnixTime(txn, expiresAt) > MAX_FIELD_EXPIRY_MS) throw invalidExpiry(name);
  return expiresAt;
}

/** The options of a command, which may come before or after its fields. */
interface Grammar {
  /** The index of the first option. */
  readonly start: number;
  readonly argsPerField: number;
  readonly conditions: readonly string[];
  /** The alternative to EX, PX, EXAT and PXAT. Absent if those are not options. */
  readonly timeless?: 'PERSIST' | 'KEEPTTL';
}

const HEXPIRE: Grammar = { start: 2, argsPerField: 1, conditions: EXPIRY_CONDITIONS };
const HGETEX: Grammar = { start: 1, argsPerField: 1, conditions: [], timeless: 'PERSIST' };
const HSETEX: Grammar = {
  start: 1,
  argsPerField: 2,
  conditions: ['FNX', 'FXX'],
  timeless: 'KEEPTTL',
};

interface FieldOptions {
  condition?: string;
  expiry?: EpochMs | null | 'keep';
  fields: Args;
}

const invalid = (text: string): CommandError => new CommandError(`ERR ${text}`);
const onlyOneOf = (choices: string) => invalid(`Only one of ${choices} arguments can be specified`);

/** Parses the arguments after the FIELDS at `index`. */
function countedFields(args: Args, index: number, grammar: Grammar): Args {
  if (grammar === HEXPIRE && index + 2 >= args.length)
    throw invalid('FIELDS requires at least numfields and one field argument');
  const badCount = invalid(
    grammar === HEXPIRE
      ? 'Parameter `numFields` should be greater than 0'
      : 'invalid number of fields',
  );
  const end = index + 2 + grammar.argsPerField * atLeastArg(args, index + 1, 1, badCount);
  if (end > args.length) throw invalid('wrong number of arguments');
  return args.slice(index + 2, end);
}

function parseOptions(txn: Txn, args: Args, name: string, grammar: Grammar): FieldOptions {
  const { conditions, timeless } = grammar;
  const options: FieldOptions = { fields: [] };
  for (let i = grammar.start; i < args.length; i++) {
    const token = optionToken(args[i]);
    if (token === 'FIELDS') {
      if (options.fields.length > 0) throw invalid('FIELDS keyword specified multiple times');
      options.fields = countedFields(args, i, grammar);
      i += 1 + options.fields.length;
    } else if (conditions.includes(token)) {
      if (grammar === HSETEX && options.condition) throw onlyOneOf('FXX or FNX');
      if ((options.condition ?? token) !== token)
        throw invalid('Multiple condition flags specified');
      options.condition = token;
    } else if (timeless !== undefined && (token === timeless || isTimeUnit(token))) {
      if (options.expiry !== undefined) throw onlyOneOf(`EX, PX, EXAT, PXAT or ${timeless}`);
      if (!isTimeUnit(token)) options.expiry = timeless === 'KEEPTTL' ? 'keep' : null;
      else if (++i === args.length) throw invalid('missing expire time');
      else options.expiry = fieldExpiry(txn, int64Arg(args, i), token, name);
    } else throw invalid(`unknown argument: ${toByteKey(arg(args, i).subarray(0, 128))}`);
  }
  if (options.fields.length === 0) throw invalid('missing FIELDS argument');
  return options;
}

/**
 * Changes the expiry of fields, and returns one status per field.
 *
 * @param statusOf - Gets an existing field. A positive status gives it the new expiry.
 */
function setExpiries(
  hash: Hash,
  names: Args,
  expiresAt: EpochMs | null,
  statusOf: (field: Field, index: number) => number,
): number[] {
  const statuses = new Array<number>(names.length).fill(NOT_FOUND);
  hash.update(names, (field, index) => {
    if (field === null) return undefined;
    const status = statusOf(field, index);
    statuses[index] = status;
    return status > 0 ? { value: field.value, expiresAt } : undefined;
  });
  return statuses;
}

function notifyExpiry(txn: Txn, { key }: Hash, expiresAt: EpochMs | null): void {
  if (expiresAt === null) key.notify('hpersist');
  else key.notify(txn.isExpired(expiresAt) ? 'hdel' : 'hexpire');
}

const expireCommand = (name: string, unit: TimeUnit): CommandSpec => ({
  name,
  arity: -6,
  ...flagsAndAcl('hash', 'write-denyoom', 'fast'),
  keys: KEY_SPECS.UPDATE,
  since: '7.4.0',
  complexity: 'O(log N) per field',
  summary: `Sets each field's ${UNIT_DESCRIPTIONS[unit]}.`,
  // Setting TTLs is a way to clean up a full disk. Like EXPIRE, it must still fit in the spare space.
  allowsFullDisk: () => true,
  handler(txn, args) {
    const hash = openHash(txn, args);
    const expiresAt = fieldExpiry(txn, int64Arg(args, 1), unit, name);
    const { condition, fields } = parseOptions(txn, args, name, HEXPIRE);
    const statuses = setExpiries(hash, fields, expiresAt, (field) => {
      if (condition && !allowsExpiry(condition, field.expiresAt, expiresAt)) return 0;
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
  keys: KEY_SPECS.READ,
  since: '7.4.0',
  complexity: 'O(log N) per field',
  summary: `Returns each field's ${UNIT_DESCRIPTIONS[unit]}.`,
  handler(txn, args) {
    const hash = openHash(txn, args);
    return parseFields(args).map((name) => {
      const field = hash.get(name);
      if (field === null) return NOT_FOUND;
      const { expiresAt } = field;
      return expiresAt === null ? NO_EXPIRY : Math.ceil(expiryInUnit(txn, expiresAt, unit));
    });
  },
});

export const HASH_COMMANDS: readonly CommandSpec[] = [
  setCommand('hset', 'Sets fields and returns how many are new.'),
  setCommand('hmset', 'Sets fields.'),
  {
    name: 'hsetnx',
    arity: 4,
    ...flagsAndAcl('hash', 'write-denyoom', 'fast'),
    keys: KEY_SPECS.INSERT,
    since: '2.0.0',
    complexity: 'O(log N)',
    summary: 'Sets a field if it does not exist.',
    handler(txn, args) {
      const hash = openHash(txn, args);
      return hash.get(arg(args, 1)) === null ? setFields(txn, args, 'hsetnx') : 0;
    },
  },
  {
    name: 'hget',
    arity: 3,
    ...flagsAndAcl('hash', 'read', 'fast'),
    keys: KEY_SPECS.READ,
    since: '2.0.0',
    complexity: 'O(log N)',
    summary: 'Returns the value of a field.',
    handler: (txn, args) => openHash(txn, args).get(arg(args, 1))?.value ?? null,
  },
  {
    name: 'hmget',
    arity: -3,
    ...flagsAndAcl('hash', 'read', 'fast'),
    keys: KEY_SPECS.READ,
    since: '2.0.0',
    complexity: 'O(log N) per field',
    summary: 'Returns the values of several fields.',
    handler(txn, args) {
      let bytes = 0;
      return openHash(txn, args).mapFields(args.slice(1), (field) => {
        bytes += field?.value.length ?? 0;
        txn.checkSize(bytes);
        return field?.value ?? null;
      });
    },
  },
  listCommand('hgetall', 'Returns all fields and values.', 'both'),
  listCommand('hkeys', 'Returns all fields.', 'names'),
  listCommand('hvals', 'Returns all values.', 'values'),
  {
    name: 'hdel',
    arity: -3,
    ...flagsAndAcl('hash', 'write', 'fast'),
    keys: KEY_SPECS.REMOVE,
    since: '2.0.0',
    complexity: 'O(log N) per field',
    summary: 'Deletes fields, and the key if none remain.',
    handler: (txn, args) =>
      deleteFields(openHash(txn, args), args.slice(1)).filter((value) => value !== null).length,
  },
  {
    name: 'hlen',
    arity: 2,
    ...flagsAndAcl('hash', 'read', 'fast'),
    keys: KEY_SPECS.READ_METADATA,
    since: '2.0.0',
    complexity: 'O(1)',
    summary: 'Returns the number of fields.',
    handler: (txn, args) => openHash(txn, args).length,
  },
  {
    name: 'hexists',
    arity: 3,
    ...flagsAndAcl('hash', 'read', 'fast'),
    keys: KEY_SPECS.READ_METADATA,
    since: '2.0.0',
    complexity: 'O(log N)',
    summary: 'Checks whether a field exists.',
    handler: (txn, args) => Number(openHash(txn, args).get(arg(args, 1)) !== null),
  },
  {
    name: 'hstrlen',
    arity: 3,
    ...flagsAndAcl('hash', 'read', 'fast'),
    keys: KEY_SPECS.READ_METADATA,
    since: '3.2.0',
    complexity: 'O(log N)',
    summary: "Returns the length of a field's value.",
    handler: (txn, args) => openHash(txn, args).get(arg(args, 1))?.value.length ?? 0,
  },
  {
    name: 'hincrby',
    arity: 4,
    ...flagsAndAcl('hash', 'write-denyoom', 'fast'),
    keys: KEY_SPECS.READ_AND_UPDATE,
    since: '2.0.0',
    complexity: 'O(log N)',
    summary: 'Adds to the integer in a field.',
    handler(txn, args) {
      const delta = int64Arg(args, 2);
      const hash = openHash(txn, args);
      const old = hash.get(arg(args, 1));
      const current = old === null ? 0n : parseInteger(old.value);
      if (current === null)
        throw new CommandError('ERR hash value is not an integer', 'NOT_INTEGER');
      const sum = addIntegers(current, delta);
      hash.set(arg(args, 1), formatInteger(sum), old?.expiresAt ?? null);
      hash.key.notify('hincrby');
      return sum;
    },
  },
  {
    name: 'hincrbyfloat',
    arity: 4,
    ...flagsAndAcl('hash', 'write-denyoom', 'fast'),
    keys: KEY_SPECS.READ_AND_UPDATE,
    since: '2.6.0',
    complexity: 'O(log N)',
    summary: 'Adds to the floating-point number in a field.',
    handler(txn, args) {
      const delta = longDouble(txn, arg(args, 2));
      if (delta.kind === 'infinite')
        throw new CommandError('ERR value is NaN or Infinity', 'NAN_OR_INFINITY');
      const hash = openHash(txn, args);
      const old = hash.get(arg(args, 1));
      const current =
        old === null ? LONG_DOUBLE_ZERO : longDouble(txn, old.value, FIELD_NOT_A_FLOAT);
      const sum = addFloats(current, delta);
      hash.set(arg(args, 1), sum, old?.expiresAt ?? null);
      hash.key.notify('hincrbyfloat');
      return sum;
    },
  },
  {
    name: 'hscan',
    arity: -3,
    ...flagsAndAcl('hash', 'read', 'slow'),
    keys: KEY_SPECS.READ,
    since: '2.8.0',
    complexity: 'O(log N + M) with M fields per page',
    summary: 'Iterates over the fields of a hash.',
    differs: 'COUNT defaults to 128. Cursors are valid on any node.',
    handler: (txn, args) =>
      scanMembers(txn, args, HASH, (key, { noValues }) =>
        new Hash(txn, key).rangeReply(noValues ? 'names' : 'both'),
      ),
  },
  {
    name: 'hrandfield',
    arity: -2,
    ...flagsAndAcl('hash', 'read', 'slow'),
    keys: KEY_SPECS.READ,
    since: '6.2.0',
    complexity: 'O(log N) per field',
    summary: 'Returns random fields.',
    handler(txn, args) {
      const options = args.length === 1 ? null : randomCountArgs(args, 'WITHVALUES');
      const { key, length } = openHash(txn, args);
      const isLive = ({ value }: Element) => !txn.isExpired(decodeField(value).expiresAt);
      const sample = randomMembers(txn, key, length, options?.count ?? 1, isLive);
      if (options === null) return sample.map(({ name }) => decodeMember(name))[0] ?? null;
      if (!options.hasOption)
        return txn.replyWithParts(itemParts(txn, 'array', sample, packNamedMember));
      const items: Uint8Array[] = [];
      for (const { name, value } of sample.map(toNamedField)) items.push(name, value);
      return pairsReply(items);
    },
  },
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
    keys: KEY_SPECS.UPDATE,
    since: '7.4.0',
    complexity: 'O(log N) per field',
    summary: 'Removes the expiry of fields.',
    handler(txn, args) {
      const hash = openHash(txn, args);
      const statuses = setExpiries(hash, parseFields(args), null, ({ expiresAt }) =>
        expiresAt === null ? NO_EXPIRY : 1,
      );
      if (statuses.includes(1)) hash.key.notify('hpersist');
      return statuses;
    },
  },
  {
    name: 'hgetdel',
    arity: -5,
    ...flagsAndAcl('hash', 'write', 'fast'),
    keys: KEY_SPECS.POP,
    since: '8.0.0',
    complexity: 'O(log N) per field',
    summary: 'Deletes fields and returns their values.',
    handler: (txn, args) => deleteFields(openHash(txn, args), parseFields(args)),
  },
  {
    name: 'hgetex',
    arity: -5,
    ...flagsAndAcl('hash', 'write', 'fast'),
    keys: KEY_SPECS.READ_AND_UPDATE,
    since: '8.0.0',
    complexity: 'O(log N) per field',
    summary: 'Returns the values of fields and sets or removes their expiry.',
    handler(txn, args) {
      const hash = openHash(txn, args);
      const { expiry = 'keep', fields } = parseOptions(txn, args, 'hgetex', HGETEX);
      if (expiry === 'keep') return fields.map((name) => hash.get(name)?.value ?? null);
      const values = new Array<Uint8Array | null>(fields.length).fill(null);
      const statuses = setExpiries(hash, fields, expiry, ({ value, expiresAt }, index) => {
        values[index] = value;
        return Number(expiry !== expiresAt);
      });
      if (statuses.includes(1)) notifyExpiry(txn, hash, expiry);
      return values;
    },
  },
  {
    name: 'hsetex',
    arity: -6,
    ...flagsAndAcl('hash', 'write-denyoom', 'fast'),
    keys: KEY_SPECS.UPDATE,
    since: '8.0.0',
    complexity: 'O(log N) per field',
    summary: 'Sets fields and their expiry.',
    handler(txn, args) {
      const { condition, expiry = null, fields } = parseOptions(txn, args, 'hsetex', HSETEX);
      const hash = openHash(txn, args);
      const names = fields.filter((_, i) => i % 2 === 0);
      if (condition === 'FNX' && names.some((name) => hash.get(name) !== null)) return 0;
      if (condition === 'FXX' && names.some((name) => hash.get(name) === null)) return 0;
      hash.update(names, (old, index) => ({
        value: arg(fields, 2 * index + 1),
        expiresAt: expiry === 'keep' ? (old?.expiresAt ?? null) : expiry,
      }));
      hash.key.notify('hset');
      if (typeof expiry === 'number' && hash.key.exists) notifyExpiry(txn, hash, expiry);
      return 1;
    },
  },
];
