/** Handlers for commands on keys of any type. */

import { integerOption } from '../../common/commands/grammar.js';
import type { EpochMs } from '../../common/ids.js';
import type { Reply } from '../../common/reply.js';
import type { KeyMeta, KeyRecord, KeyRef } from '../../storage/store/types.js';
import type { Call } from '../apply/call.js';
import type { VisibleRows } from '../apply/visible-rows.js';
import { typeName } from '../value-type.js';
import { failed, integer, ONE, ZERO } from './replies.js';

const NEVER = integer(-1);
const ABSENT = integer(-2);

const keyOf = (call: Call): KeyRef => call.wants[0] as KeyRef;

/** An expired key counts as not there; its row is left to the `expire` entry that names it. */
export function del(rows: VisibleRows, call: Call): Reply {
  const place = keyOf(call);
  if (rows.header(place) === null) return ZERO;
  rows.remove(place);
  return ONE;
}

export function mdel(rows: VisibleRows, call: Call): Reply {
  let count = 0;
  for (const place of call.wants) {
    if (rows.header(place) === null) continue;
    rows.remove(place);
    count++;
  }
  return integer(count);
}

export function exists(rows: VisibleRows, call: Call): Reply {
  let count = 0;
  for (const place of call.wants) if (rows.header(place) !== null) count++;
  return integer(count);
}

/** No expiry counts as an infinite one, as in Redis. */
function mayExpire({ options }: Call, before: EpochMs | null, wanted: EpochMs): boolean {
  if (options.has('NX') && before !== null) return false;
  if (options.has('XX') && before === null) return false;
  if (options.has('GT') && (before === null || wanted <= before)) return false;
  return !(options.has('LT') && before !== null && wanted >= before);
}

/** A deadline that has passed already makes the key absent from here on. */
export function expire(rows: VisibleRows, call: Call): Reply {
  const place = keyOf(call);
  const old = rows.head(place);
  if (old === null) return ZERO;
  const wanted = integerOption(call.options, 'PXAT') as EpochMs;
  if (!mayExpire(call, old.expiresAt, wanted)) return ZERO;
  if (!rows.effort.mayMake(old, old.size)) return failed('TOO_LARGE');
  rows.putDeadline(place, old, wanted);
  return ONE;
}

export function persist(rows: VisibleRows, call: Call): Reply {
  const place = keyOf(call);
  const old = rows.head(place);
  if (old === null || old.expiresAt === null) return ZERO;
  if (!rows.effort.mayMake(old, old.size)) return failed('TOO_LARGE');
  rows.putDeadline(place, old, null);
  return ONE;
}

/** Counted from the reader's clock; a key that is still there has at least a millisecond. */
export function ttl(rows: VisibleRows, call: Call): Reply {
  const header = rows.header(keyOf(call));
  if (header === null) return ABSENT;
  return header.expiresAt === null ? NEVER : integer(Math.max(header.expiresAt - rows.now, 1));
}

export function expiretime(rows: VisibleRows, call: Call): Reply {
  const header = rows.header(keyOf(call));
  if (header === null) return ABSENT;
  return header.expiresAt === null ? NEVER : integer(header.expiresAt);
}

export function type(rows: VisibleRows, call: Call): Reply {
  const header = rows.header(keyOf(call));
  return { kind: 'bytes', bytes: Buffer.from(header === null ? 'none' : typeName(header.type)) };
}

export function rev(rows: VisibleRows, call: Call): Reply {
  return { kind: 'list', items: call.wants.map((one) => integer(rows.mark(one))) };
}

const twoKeys = ({ wants }: Call): [KeyRef, KeyRef] => [wants[0] as KeyRef, wants[1] as KeyRef];

/** The value of `from` goes to `to`. False: it is too much, and nothing was done. */
function moveValue(rows: VisibleRows, call: Call, head: KeyRecord, old: KeyMeta | null): boolean {
  const [from, to] = twoKeys(call);
  const revision = call.takes
    ? rows.putTaken(to, old, head, from)
    : rows.putCopy(to, old, head, from);
  if (revision === null) return false;
  rows.remove(from);
  return true;
}

/** To its own name: it stays as it is. */
export function rename(rows: VisibleRows, call: Call): Reply {
  const [from, to] = twoKeys(call);
  const head = rows.head(from);
  if (head === null) return failed('NO_SUCH_KEY');
  const old = rows.header(to);
  if (call.options.has('NX') && old !== null) return ZERO;
  if (from.key === to.key) return ONE;
  return moveValue(rows, call, head, old) ? ONE : failed('TOO_LARGE');
}

/** Neither there nor gone from here when the other key is there. */
export function move(rows: VisibleRows, call: Call): Reply {
  const [from, to] = twoKeys(call);
  const head = rows.head(from);
  if (head === null || rows.header(to) !== null) return ZERO;
  return moveValue(rows, call, head, null) ? ONE : failed('TOO_LARGE');
}

/** Copying a key onto itself returns 0; the RESP server rejects it earlier. */
export function copy(rows: VisibleRows, call: Call): Reply {
  const [from, to] = twoKeys(call);
  const head = rows.head(from);
  if (head === null || (from.key === to.key && from.database === to.database)) return ZERO;
  const old = rows.header(to);
  if (old !== null && !call.options.has('REPLACE')) return ZERO;
  return rows.putCopy(to, old, head, from) === null ? failed('TOO_LARGE') : ONE;
}
