/** String command handlers. `set` and `mset` clear the expiry; the others preserve it. */
import { asBuffer, toByteKey } from '../../common/bytes.js';
import { bytesOption, integerOption } from '../../common/commands/grammar.js';
import {
  formatInteger,
  INT64_MAX,
  INT64_MIN,
  parseInteger,
} from '../../common/commands/integer.js';
import {
  addLongDoubles,
  formatLongDouble,
  LONG_DOUBLE_ZERO,
  parseLongDouble,
} from '../../common/commands/long-double.js';
import type { EpochMs, Revision } from '../../common/ids.js';
import { MAX_VALUE_BYTES } from '../../common/limits.js';
import type { Reply } from '../../common/reply.js';
import { xxh3 } from '../../common/xxh3.js';
import type { KeyMeta, KeyRecord, KeyRef } from '../../storage/store/types.js';
import type { Call } from '../apply/call.js';
import type { VisibleRows } from '../apply/visible-rows.js';
import { STRING } from '../value-type.js';
import { failed, integer, item, NULL, ONE, unchanged, written, ZERO } from './replies.js';

const ABSENT = 0 as Revision;

const keyOf = (call: Call): KeyRef => call.wants[0] as KeyRef;
const arg = (call: Call, at: number): Uint8Array => call.command.args[at] as Uint8Array;
const isOther = (head: KeyMeta | null): boolean => head !== null && head.type !== STRING;

export function get(rows: VisibleRows, call: Call): Reply {
  const head = rows.head(keyOf(call));
  if (head === null) return NULL;
  return head.type === STRING ? item(head) : failed('WRONG_TYPE');
}

/** A key of another type counts as not there, as in Redis. */
export function mget(rows: VisibleRows, call: Call): Reply {
  const items = call.wants.map((place) => {
    const head = rows.head(place);
    return head === null || head.type !== STRING ? NULL : item(head);
  });
  return { kind: 'list', items };
}

interface Comparison {
  /** What the value must be, or must not be. */
  readonly holds: (head: KeyRecord, wanted: Uint8Array) => boolean;
  readonly wants: boolean;
}

const COMPARISONS: readonly (readonly [string, Comparison])[] = [
  ['IFEQ', { holds, wants: true }],
  ['IFNE', { holds, wants: false }],
  ['IFDEQ', { holds: hasDigest, wants: true }],
  ['IFDNE', { holds: hasDigest, wants: false }],
];

/**
 * One of the comparisons; true without any. `old` is a string with its value, or absent: then it
 * is not what is wanted.
 */
function compares({ options }: Call, old: KeyRecord | null): boolean {
  for (const [word, comparison] of COMPARISONS) {
    const wanted = bytesOption(options, word);
    if (wanted === undefined) continue;
    return (old !== null && comparison.holds(old, wanted)) === comparison.wants;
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
export function set(rows: VisibleRows, call: Call): Reply {
  const place = keyOf(call);
  const { options } = call;
  if (options.size === 0) {
    const value = arg(call, 1);
    return written(rows.putString(place, rows.header(place), { value, deadline: null }));
  }
  const needsValue = options.has('GET') || COMPARISONS.some(([word]) => options.has(word));
  const head: KeyRecord | null = needsValue ? rows.head(place) : null;
  if (isOther(head)) return failed('WRONG_TYPE');
  const old = head ?? rows.header(place);
  const previous = head === null || !options.has('GET') ? null : head.value;
  if (previous !== null && !rows.effort.mayTell(previous.length)) return failed('REPLY_TOO_LARGE');
  if (!mayCompare(rows, call, head)) return failed('TOO_LARGE');
  if (!mayWrite(call, old) || !compares(call, head)) {
    return unchanged(old?.revision ?? ABSENT, previous);
  }
  const kept = options.has('KEEPTTL') && old !== null ? old.expiresAt : null;
  const deadline = (integerOption(options, 'PXAT') ?? kept) as EpochMs | null;
  return written(rows.putString(place, old, { value: arg(call, 1), deadline }), previous);
}

export function mset(rows: VisibleRows, call: Call): Reply {
  call.wants.forEach((place, i) => {
    rows.putString(place, rows.header(place), { value: arg(call, 2 * i + 1), deadline: null });
  });
  return integer(call.wants.length);
}

export function incr(rows: VisibleRows, call: Call): Reply {
  const place = keyOf(call);
  const old = rows.head(place);
  if (isOther(old)) return failed('WRONG_TYPE');
  const by = parseInteger(arg(call, 1));
  const before = old === null ? 0n : parseInteger(old.value);
  if (by === null || before === null) return failed('NOT_INTEGER');
  const value = before + by;
  if (value < INT64_MIN || value > INT64_MAX) return failed('OVERFLOW');
  rows.putString(place, old, { value: formatInteger(value), deadline: old?.expiresAt ?? null });
  return integer(value);
}

export function append(rows: VisibleRows, call: Call): Reply {
  const place = keyOf(call);
  const old = rows.head(place);
  if (isOther(old)) return failed('WRONG_TYPE');
  const tail = arg(call, 1);
  const length = (old === null ? 0 : old.value.length) + tail.length;
  if (length > MAX_VALUE_BYTES) return failed('TOO_LARGE');
  if (old !== null && !rows.effort.mayMake(old, length)) return failed('TOO_LARGE');
  const value = old === null ? tail : Buffer.concat([old.value, tail], length);
  rows.putString(place, old, { value, deadline: old?.expiresAt ?? null });
  return integer(length);
}

function holds(head: KeyRecord, value: Uint8Array): boolean {
  return asBuffer(head.value).equals(value);
}

const DIGEST_DIGITS = 16;
/** So many are hashed in the time of a step of `ExecutionBudget`. */
const HASHED_BYTES_OF_A_STEP = 4;

const digestOf = (value: Uint8Array): string =>
  xxh3(value).toString(16).padStart(DIGEST_DIGITS, '0');

const mayHash = (rows: VisibleRows, head: KeyRecord): boolean =>
  rows.effort.mayTake(head.value.length / HASHED_BYTES_OF_A_STEP);

/** Whether there is time for the comparison, if it is one by digest. */
const mayCompare = (rows: VisibleRows, { options }: Call, old: KeyRecord | null): boolean =>
  old === null || !(options.has('IFDEQ') || options.has('IFDNE')) || mayHash(rows, old);

/** Case-insensitive. A digest of the wrong length never matches. */
function hasDigest(head: KeyRecord, digest: Uint8Array): boolean {
  if (digest.length !== DIGEST_DIGITS) return false;
  return digestOf(head.value) === toByteKey(digest).toLowerCase();
}

export function cas(rows: VisibleRows, call: Call): Reply {
  const place = keyOf(call);
  const old = rows.head(place);
  if (isOther(old)) return failed('WRONG_TYPE');
  if (old === null || !holds(old, arg(call, 1))) return unchanged(old?.revision ?? ABSENT);
  return written(rows.putString(place, old, { value: arg(call, 2), deadline: old.expiresAt }));
}

export function cad(rows: VisibleRows, call: Call): Reply {
  const place = keyOf(call);
  const old = rows.head(place);
  if (isOther(old)) return failed('WRONG_TYPE');
  if (old === null || !holds(old, arg(call, 1))) return unchanged(old?.revision ?? ABSENT);
  return written(rows.remove(place));
}

export function getdel(rows: VisibleRows, call: Call): Reply {
  const place = keyOf(call);
  const old = rows.head(place);
  if (old === null) return NULL;
  if (isOther(old)) return failed('WRONG_TYPE');
  if (!rows.effort.mayTell(old.value.length)) return failed('REPLY_TOO_LARGE');
  rows.remove(place);
  return item(old);
}

/** A deadline that has passed already makes the key absent from here on. */
export function getex(rows: VisibleRows, call: Call): Reply {
  const place = keyOf(call);
  const old = rows.head(place);
  if (old === null) return NULL;
  if (isOther(old)) return failed('WRONG_TYPE');
  const expiresAt = (integerOption(call.options, 'PXAT') ?? null) as EpochMs | null;
  if (!rows.effort.mayTell(old.value.length)) return failed('REPLY_TOO_LARGE');
  if (expiresAt === old.expiresAt) return item(old);
  if (!rows.effort.mayMake(old, old.size)) return failed('TOO_LARGE');
  const revision = rows.putDeadline(place, old, expiresAt);
  return item({ ...old, revision, expiresAt });
}

export function strlen(rows: VisibleRows, call: Call): Reply {
  const header = rows.header(keyOf(call));
  if (header === null) return ZERO;
  return header.type === STRING ? integer(header.size) : failed('WRONG_TYPE');
}

export function incrfloat(rows: VisibleRows, call: Call): Reply {
  const place = keyOf(call);
  const old = rows.head(place);
  if (isOther(old)) return failed('WRONG_TYPE');
  const by = parseLongDouble(arg(call, 1));
  const before = old === null ? LONG_DOUBLE_ZERO : parseLongDouble(old.value);
  if (by === null || before === null) return failed('NOT_FLOAT');
  const sum = addLongDoubles(before, by);
  if (sum === null) return failed('NAN_OR_INFINITY');
  const value = Buffer.from(formatLongDouble(sum), 'latin1');
  rows.putString(place, old, { value, deadline: old?.expiresAt ?? null });
  return { kind: 'bytes', bytes: value };
}

export function digest(rows: VisibleRows, call: Call): Reply {
  const head = rows.head(keyOf(call));
  if (head === null) return NULL;
  if (isOther(head)) return failed('WRONG_TYPE');
  if (!mayHash(rows, head)) return failed('TOO_LARGE');
  return { kind: 'bytes', bytes: Buffer.from(digestOf(head.value), 'latin1') };
}

/** A key named twice gets its last value, as in Redis. */
export function msetnx(rows: VisibleRows, call: Call): Reply {
  if (call.wants.some((place) => rows.header(place) !== null)) return ZERO;
  mset(rows, call);
  return ONE;
}

export function delex(rows: VisibleRows, call: Call): Reply {
  const place = keyOf(call);
  if (call.options.size === 0) {
    if (rows.header(place) === null) return ZERO;
  } else {
    const old = rows.head(place);
    if (old === null) return ZERO;
    if (isOther(old)) return failed('WRONG_TYPE');
    if (!mayCompare(rows, call, old)) return failed('TOO_LARGE');
    if (!compares(call, old)) return ZERO;
  }
  rows.remove(place);
  return ONE;
}
