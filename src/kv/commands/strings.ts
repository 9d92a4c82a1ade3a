/** String command handlers. `set` and `mset` clear the expiry; the others preserve it. */
import { asBuffer, toByteKey } from '../../common/bytes.js';
import { bytesOption, integerOption } from '../../common/commands/grammar.js';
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
import type { EpochMs, Revision } from '../../common/ids.js';
import { MAX_VALUE_BYTES } from '../../common/limits.js';
import type { Reply } from '../../common/reply.js';
import { xxh3 } from '../../common/xxh3.js';
import type { KeyMeta, KeyRecord, KeyRef } from '../../storage/store/types.js';
import type { Call } from '../apply/call.js';
import type { Keyspace } from '../apply/keyspace.js';
import { STRING } from '../value-type.js';
import { failed, integer, item, NULL, ONE, unchanged, written, ZERO } from './replies.js';

const ABSENT = 0 as Revision;

const keyOf = (call: Call): KeyRef => call.prefetches[0] as KeyRef;
const arg = (call: Call, at: number): Uint8Array => call.command.args[at] as Uint8Array;
const isOther = (keyRecord: KeyMeta | null): boolean =>
  keyRecord !== null && keyRecord.type !== STRING;

export function get(keyspace: Keyspace, call: Call): Reply {
  const keyRecord = keyspace.keyRecord(keyOf(call));
  if (keyRecord === null) return NULL;
  return keyRecord.type === STRING ? item(keyRecord) : failed('WRONG_TYPE');
}

/** A key of another type counts as not there, as in Redis. */
export function mget(keyspace: Keyspace, call: Call): Reply {
  const items = call.prefetches.map((keyRef) => {
    const keyRecord = keyspace.keyRecord(keyRef);
    return keyRecord === null || keyRecord.type !== STRING ? NULL : item(keyRecord);
  });
  return { kind: 'list', items };
}

interface Comparison {
  /** What the value must be, or must not be. */
  readonly holds: (keyRecord: KeyRecord, wanted: Uint8Array) => boolean;
  readonly prefetches: boolean;
}

const COMPARISONS: readonly (readonly [string, Comparison])[] = [
  ['IFEQ', { holds, prefetches: true }],
  ['IFNE', { holds, prefetches: false }],
  ['IFDEQ', { holds: hasDigest, prefetches: true }],
  ['IFDNE', { holds: hasDigest, prefetches: false }],
];

/**
 * One of the comparisons; true without any. `old` is a string with its value, or absent: then it
 * is not what is wanted.
 */
function compares({ options }: Call, old: KeyRecord | null): boolean {
  for (const [word, comparison] of COMPARISONS) {
    const wanted = bytesOption(options, word);
    if (wanted === undefined) continue;
    return (old !== null && comparison.holds(old, wanted)) === comparison.prefetches;
  }
  return true;
}

function mayWrite(call: Call, old: KeyMeta | null): boolean {
  const { options } = call;
  if (options.has('NX')) return old === null;
  if (options.has('XX')) return old !== null;
  const wanted = integerOption(options, 'IFREV');
  return wanted === undefined || wanted === (old?.revision ?? ABSENT);
}

/** A key of another type is overwritten; only GET and a comparison want a string. */
export function set(keyspace: Keyspace, call: Call): Reply {
  const keyRef = keyOf(call);
  const { options } = call;
  if (options.size === 0) {
    const value = arg(call, 1);
    return written(keyspace.putString(keyRef, keyspace.meta(keyRef), { value, expiresAt: null }));
  }
  const needsValue = options.has('GET') || COMPARISONS.some(([word]) => options.has(word));
  const keyRecord: KeyRecord | null = needsValue ? keyspace.keyRecord(keyRef) : null;
  if (isOther(keyRecord)) return failed('WRONG_TYPE');
  const old = keyRecord ?? keyspace.meta(keyRef);
  const previous = keyRecord === null || !options.has('GET') ? null : keyRecord.value;
  if (previous !== null && !keyspace.budget.hasReplyCapacity(previous.length))
    return failed('REPLY_TOO_LARGE');
  if (!mayCompare(keyspace, call, keyRecord)) return failed('TOO_LARGE');
  if (!mayWrite(call, old) || !compares(call, keyRecord)) {
    return unchanged(old?.revision ?? ABSENT, previous);
  }
  const kept = options.has('KEEPTTL') && old !== null ? old.expiresAt : null;
  const expiresAt = (integerOption(options, 'PXAT') ?? kept) as EpochMs | null;
  return written(keyspace.putString(keyRef, old, { value: arg(call, 1), expiresAt }), previous);
}

export function mset(keyspace: Keyspace, call: Call): Reply {
  call.prefetches.forEach((keyRef, i) => {
    keyspace.putString(keyRef, keyspace.meta(keyRef), {
      value: arg(call, 2 * i + 1),
      expiresAt: null,
    });
  });
  return integer(call.prefetches.length);
}

export function incr(keyspace: Keyspace, call: Call): Reply {
  const keyRef = keyOf(call);
  const old = keyspace.keyRecord(keyRef);
  if (isOther(old)) return failed('WRONG_TYPE');
  const by = parseInteger(arg(call, 1));
  const before = old === null ? 0n : parseInteger(old.value);
  if (by === null || before === null) return failed('NOT_INTEGER');
  const value = before + by;
  if (value < INT64_MIN || value > INT64_MAX) return failed('OVERFLOW');
  keyspace.putString(keyRef, old, {
    value: formatInteger(value),
    expiresAt: old?.expiresAt ?? null,
  });
  return integer(value);
}

export function append(keyspace: Keyspace, call: Call): Reply {
  const keyRef = keyOf(call);
  const old = keyspace.keyRecord(keyRef);
  if (isOther(old)) return failed('WRONG_TYPE');
  const tail = arg(call, 1);
  const length = (old === null ? 0 : old.value.length) + tail.length;
  if (length > MAX_VALUE_BYTES) return failed('TOO_LARGE');
  if (old !== null && !keyspace.budget.reserveValueBytes(old, length)) return failed('TOO_LARGE');
  const value = old === null ? tail : Buffer.concat([old.value, tail], length);
  keyspace.putString(keyRef, old, { value, expiresAt: old?.expiresAt ?? null });
  return integer(length);
}

function holds(keyRecord: KeyRecord, value: Uint8Array): boolean {
  return asBuffer(keyRecord.value).equals(value);
}

const DIGEST_DIGITS = 16;
/** So many are hashed in the time of a step of `ExecutionBudget`. */
const HASHED_BYTES_OF_A_STEP = 4;

const digestOf = (value: Uint8Array): string =>
  xxh3(value).toString(16).padStart(DIGEST_DIGITS, '0');

const mayHash = (keyspace: Keyspace, keyRecord: KeyRecord): boolean =>
  keyspace.budget.reserveSteps(keyRecord.value.length / HASHED_BYTES_OF_A_STEP);

/** Whether there is time for the comparison, if it is one by digest. */
const mayCompare = (keyspace: Keyspace, { options }: Call, old: KeyRecord | null): boolean =>
  old === null || !(options.has('IFDEQ') || options.has('IFDNE')) || mayHash(keyspace, old);

/** Case-insensitive. A digest of the wrong length never matches. */
function hasDigest(keyRecord: KeyRecord, digest: Uint8Array): boolean {
  if (digest.length !== DIGEST_DIGITS) return false;
  return digestOf(keyRecord.value) === toByteKey(digest).toLowerCase();
}

export function cas(keyspace: Keyspace, call: Call): Reply {
  const keyRef = keyOf(call);
  const old = keyspace.keyRecord(keyRef);
  if (isOther(old)) return failed('WRONG_TYPE');
  if (old === null || !holds(old, arg(call, 1))) return unchanged(old?.revision ?? ABSENT);
  return written(
    keyspace.putString(keyRef, old, { value: arg(call, 2), expiresAt: old.expiresAt }),
  );
}

export function cad(keyspace: Keyspace, call: Call): Reply {
  const keyRef = keyOf(call);
  const old = keyspace.keyRecord(keyRef);
  if (isOther(old)) return failed('WRONG_TYPE');
  if (old === null || !holds(old, arg(call, 1))) return unchanged(old?.revision ?? ABSENT);
  return written(keyspace.remove(keyRef));
}

export function getdel(keyspace: Keyspace, call: Call): Reply {
  const keyRef = keyOf(call);
  const old = keyspace.keyRecord(keyRef);
  if (old === null) return NULL;
  if (isOther(old)) return failed('WRONG_TYPE');
  if (!keyspace.budget.hasReplyCapacity(old.value.length)) return failed('REPLY_TOO_LARGE');
  keyspace.remove(keyRef);
  return item(old);
}

/** A deadline that has passed already makes the key absent from here on. */
export function getex(keyspace: Keyspace, call: Call): Reply {
  const keyRef = keyOf(call);
  const old = keyspace.keyRecord(keyRef);
  if (old === null) return NULL;
  if (isOther(old)) return failed('WRONG_TYPE');
  const expiresAt = (integerOption(call.options, 'PXAT') ?? null) as EpochMs | null;
  if (!keyspace.budget.hasReplyCapacity(old.value.length)) return failed('REPLY_TOO_LARGE');
  if (expiresAt === old.expiresAt) return item(old);
  if (!keyspace.budget.reserveValueBytes(old, old.size)) return failed('TOO_LARGE');
  const revision = keyspace.putExpiry(keyRef, old, expiresAt);
  return item({ ...old, revision, expiresAt });
}

export function strlen(keyspace: Keyspace, call: Call): Reply {
  const meta = keyspace.meta(keyOf(call));
  if (meta === null) return ZERO;
  return meta.type === STRING ? integer(meta.size) : failed('WRONG_TYPE');
}

export function incrfloat(keyspace: Keyspace, call: Call): Reply {
  const keyRef = keyOf(call);
  const old = keyspace.keyRecord(keyRef);
  if (isOther(old)) return failed('WRONG_TYPE');
  const by = parseLongDouble(arg(call, 1));
  const before = old === null ? LONG_DOUBLE_ZERO : parseLongDouble(old.value);
  if (by === null || before === null) return failed('NOT_FLOAT');
  const sum = addLongDoubles(before, by);
  if (sum === null) return failed('NAN_OR_INFINITY');
  const value = Buffer.from(formatLongDouble(sum), 'latin1');
  keyspace.putString(keyRef, old, { value, expiresAt: old?.expiresAt ?? null });
  return { kind: 'bytes', bytes: value };
}

export function digest(keyspace: Keyspace, call: Call): Reply {
  const keyRecord = keyspace.keyRecord(keyOf(call));
  if (keyRecord === null) return NULL;
  if (isOther(keyRecord)) return failed('WRONG_TYPE');
  if (!mayHash(keyspace, keyRecord)) return failed('TOO_LARGE');
  return { kind: 'bytes', bytes: Buffer.from(digestOf(keyRecord.value), 'latin1') };
}

/** A key named twice gets its last value, as in Redis. */
export function msetnx(keyspace: Keyspace, call: Call): Reply {
  if (call.prefetches.some((keyRef) => keyspace.meta(keyRef) !== null)) return ZERO;
  mset(keyspace, call);
  return ONE;
}

export function delex(keyspace: Keyspace, call: Call): Reply {
  const keyRef = keyOf(call);
  if (call.options.size === 0) {
    if (keyspace.meta(keyRef) === null) return ZERO;
  } else {
    const old = keyspace.keyRecord(keyRef);
    if (old === null) return ZERO;
    if (isOther(old)) return failed('WRONG_TYPE');
    if (!mayCompare(keyspace, call, old)) return failed('TOO_LARGE');
    if (!compares(call, old)) return ZERO;
  }
  keyspace.remove(keyRef);
  return ONE;
}
