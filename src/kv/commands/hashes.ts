/** Hash command handlers. A hash exists as long as it has at least one field. */
import { type ByteKey, toByteKey } from '../../common/bytes.js';
import { elementArgs } from '../../common/commands/elements.js';
import {
  formatInteger,
  INT64_MAX,
  INT64_MIN,
  parseInteger,
} from '../../common/decimal.js';
import {
  addLongDoubles,
  formatLongDouble,
  LONG_DOUBLE_ZERO,
  parseLongDouble,
} from '../values/long-double.js';
import type { EpochMs } from '../../common/ids.js';
import type { Reply } from '../../common/reply.js';
import type { KeyRef } from '../../storage/store/types.js';
import type { Call } from '../apply/call.js';
import type { Keyspace } from '../apply/keyspace.js';
import type { Field } from '../collections/field-codec.js';
import { Hash } from '../collections/hash.js';
import { failed, integer, NULL, ONE, ZERO } from './replies.js';

const WRONG_TYPE = failed('WRONG_TYPE');

const keyOf = (call: Call): KeyRef => call.prefetches[0] as KeyRef;
const arg = (call: Call, at: number): Uint8Array => call.command.args[at] as Uint8Array;
const fieldsOf = (call: Call): readonly Uint8Array[] => elementArgs(call.spec, call.command.args);
/** Of the rows of these fields, as they were read ahead. */
const namesOf = (call: Call): readonly ByteKey[] => call.prefetches[0]?.elements ?? [];
const valueReply = (field: Field | null): Reply =>
  field === null ? NULL : { kind: 'bytes', bytes: field.value };

/** Bytes of the values of these fields, each counted once. */
export function bytesOf(hash: Hash, fields: readonly Uint8Array[]): number {
  const seen = new Set<ByteKey>();
  let bytes = 0;
  for (const field of fields) {
    const name = toByteKey(field);
    if (seen.has(name)) continue;
    seen.add(name);
    bytes += hash.get(field)?.value.length ?? 0;
  }
  return bytes;
}

export function hset(keyspace: Keyspace, call: Call): Reply {
  const hash = Hash.open(keyspace, keyOf(call));
  if (hash === null) return WRONG_TYPE;
  let added = 0;
  namesOf(call).forEach((name, i) => {
    if (hash.set(arg(call, 2 * i + 1), arg(call, 2 * i + 2), null, name)) added++;
  });
  hash.commit();
  return integer(added);
}

export function hsetnx(keyspace: Keyspace, call: Call): Reply {
  const hash = Hash.open(keyspace, keyOf(call));
  if (hash === null) return WRONG_TYPE;
  if (hash.has(arg(call, 1))) return ZERO;
  hash.set(arg(call, 1), arg(call, 2), null);
  hash.commit();
  return ONE;
}

export function hget(keyspace: Keyspace, call: Call): Reply {
  const hash = Hash.open(keyspace, keyOf(call));
  return hash === null ? WRONG_TYPE : valueReply(hash.get(arg(call, 1)));
}

export function hmget(keyspace: Keyspace, call: Call): Reply {
  const hash = Hash.open(keyspace, keyOf(call));
  if (hash === null) return WRONG_TYPE;
  return { kind: 'list', items: fieldsOf(call).map((field) => valueReply(hash.get(field))) };
}

export function hdel(keyspace: Keyspace, call: Call): Reply {
  const hash = Hash.open(keyspace, keyOf(call));
  if (hash === null) return WRONG_TYPE;
  let deleted = 0;
  namesOf(call).forEach((name, i) => {
    if (hash.delete(arg(call, i + 1), name)) deleted++;
  });
  hash.commit();
  return integer(deleted);
}

export function hlen(keyspace: Keyspace, call: Call): Reply {
  const hash = Hash.open(keyspace, keyOf(call));
  return hash === null ? WRONG_TYPE : integer(hash.count);
}

export function hexists(keyspace: Keyspace, call: Call): Reply {
  const hash = Hash.open(keyspace, keyOf(call));
  if (hash === null) return WRONG_TYPE;
  return hash.has(arg(call, 1)) ? ONE : ZERO;
}

export function hstrlen(keyspace: Keyspace, call: Call): Reply {
  const hash = Hash.open(keyspace, keyOf(call));
  return hash === null ? WRONG_TYPE : integer(hash.get(arg(call, 1))?.value.length ?? 0);
}

export function hincrby(keyspace: Keyspace, call: Call): Reply {
  const hash = Hash.open(keyspace, keyOf(call));
  if (hash === null) return WRONG_TYPE;
  const old = hash.get(arg(call, 1));
  const by = parseInteger(arg(call, 2));
  const before = old === null ? 0n : parseInteger(old.value);
  if (by === null || before === null) return failed('NOT_INTEGER');
  const value = before + by;
  if (value < INT64_MIN || value > INT64_MAX) return failed('OVERFLOW');
  hash.set(arg(call, 1), formatInteger(value), old?.expiresAt ?? null);
  hash.commit();
  return integer(value);
}

export function hincrbyfloat(keyspace: Keyspace, call: Call): Reply {
  const hash = Hash.open(keyspace, keyOf(call));
  if (hash === null) return WRONG_TYPE;
  const old = hash.get(arg(call, 1));
  const by = parseLongDouble(arg(call, 2));
  const before = old === null ? LONG_DOUBLE_ZERO : parseLongDouble(old.value);
  if (by === null || before === null) return failed('NOT_FLOAT');
  const sum = addLongDoubles(before, by);
  if (sum === null) return failed('NAN_OR_INFINITY');
  const value = Buffer.from(formatLongDouble(sum), 'latin1');
  hash.set(arg(call, 1), value, old?.expiresAt ?? null);
  hash.commit();
  return { kind: 'bytes', bytes: value };
}

export function hgetdel(keyspace: Keyspace, call: Call): Reply {
  const hash = Hash.open(keyspace, keyOf(call));
  if (hash === null) return WRONG_TYPE;
  const fields = fieldsOf(call);
  const bytes = bytesOf(hash, fields);
  if (!keyspace.budget.hasReplyCapacity(bytes, fields.length)) return failed('REPLY_TOO_LARGE');
  const items = fields.map((field) => {
    const reply = valueReply(hash.get(field));
    hash.delete(field);
    return reply;
  });
  hash.commit();
  return { kind: 'list', items };
}

/** Sets a field's deadline; one that has passed deletes it. */
export function putExpiry(
  keyspace: Keyspace,
  hash: Hash,
  field: Uint8Array,
  old: Field,
  deadline: EpochMs | null,
): void {
  if (deadline !== null && deadline <= keyspace.time) hash.delete(field);
  else hash.set(field, old.value, deadline);
}

export function hgetex(keyspace: Keyspace, call: Call): Reply {
  const hash = Hash.open(keyspace, keyOf(call));
  if (hash === null) return WRONG_TYPE;
  const deadline = expiryAt(call, 1);
  const fields = fieldsOf(call);
  // One that is named twice is told twice.
  const told = fields.reduce((sum, field) => sum + (hash.get(field)?.value.length ?? 0), 0);
  if (!keyspace.budget.hasReplyCapacity(told, fields.length)) return failed('REPLY_TOO_LARGE');
  if (!keyspace.budget.reserveValueBytes(null, bytesOf(hash, fields))) return failed('TOO_LARGE');
  const items = fields.map((field) => {
    const old = hash.get(field);
    if (old !== null && old.expiresAt !== deadline) putExpiry(keyspace, hash, field, old, deadline);
    return valueReply(old);
  });
  hash.commit();
  return { kind: 'list', items };
}

export function hsetex(keyspace: Keyspace, call: Call): Reply {
  const hash = Hash.open(keyspace, keyOf(call));
  if (hash === null) return WRONG_TYPE;
  const condition = tokenAt(call, 1);
  const fields = fieldsOf(call);
  if (condition === 'FNX' && fields.some((field) => hash.has(field))) return ZERO;
  if (condition === 'FXX' && fields.some((field) => !hash.has(field))) return ZERO;
  const keeps = tokenAt(call, 2) === 'KEEPTTL';
  const wanted = expiryAt(call, 2);
  fields.forEach((field, i) => {
    const deadline = keeps ? hash.getExpiry(field) : wanted;
    if (deadline !== null && deadline <= keyspace.time) hash.delete(field);
    else hash.set(field, arg(call, 5 + 2 * i), deadline);
  });
  hash.commit();
  return ONE;
}

/** The word at a position, in capitals. */
export const tokenAt = (call: Call, at: number): string =>
  Buffer.from(arg(call, at)).toString('latin1').toUpperCase();

/** The deadline of unit and number at a position; null where the unit says that there is none. */
export function expiryAt(call: Call, at: number): EpochMs | null {
  if (tokenAt(call, at) !== 'PXAT') return null;
  const time = Number(parseInteger(arg(call, at + 1)) ?? 0n);
  return Math.min(Math.max(time, 0), Number.MAX_SAFE_INTEGER) as EpochMs;
}
