/** Handlers for commands on keys of any type. */

import { integerOption } from '../../common/commands/grammar.js';
import type { EpochMs } from '../../common/ids.js';
import type { Reply } from '../../common/reply.js';
import type { KeyMeta, KeyRecord, KeyRef } from '../../storage/store/types.js';
import type { Call } from '../apply/call.js';
import type { Keyspace } from '../apply/keyspace.js';
import { typeName } from '../value-type.js';
import { failed, integer, ONE, ZERO } from './replies.js';

const NEVER = integer(-1);
const ABSENT = integer(-2);

const keyOf = (call: Call): KeyRef => call.prefetches[0] as KeyRef;

/** An expired key counts as not there; its row is left to the `expire` entry that names it. */
export function del(keyspace: Keyspace, call: Call): Reply {
  const keyRef = keyOf(call);
  if (keyspace.meta(keyRef) === null) return ZERO;
  keyspace.remove(keyRef);
  return ONE;
}

export function mdel(keyspace: Keyspace, call: Call): Reply {
  let count = 0;
  for (const keyRef of call.prefetches) {
    if (keyspace.meta(keyRef) === null) continue;
    keyspace.remove(keyRef);
    count++;
  }
  return integer(count);
}

export function exists(keyspace: Keyspace, call: Call): Reply {
  let count = 0;
  for (const keyRef of call.prefetches) if (keyspace.meta(keyRef) !== null) count++;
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
export function expire(keyspace: Keyspace, call: Call): Reply {
  const keyRef = keyOf(call);
  const old = keyspace.keyRecord(keyRef);
  if (old === null) return ZERO;
  const wanted = integerOption(call.options, 'PXAT') as EpochMs;
  if (!mayExpire(call, old.expiresAt, wanted)) return ZERO;
  if (!keyspace.budget.reserveValueBytes(old, old.size)) return failed('TOO_LARGE');
  keyspace.putExpiry(keyRef, old, wanted);
  return ONE;
}

export function persist(keyspace: Keyspace, call: Call): Reply {
  const keyRef = keyOf(call);
  const old = keyspace.keyRecord(keyRef);
  if (old === null || old.expiresAt === null) return ZERO;
  if (!keyspace.budget.reserveValueBytes(old, old.size)) return failed('TOO_LARGE');
  keyspace.putExpiry(keyRef, old, null);
  return ONE;
}

/** Counted from the reader's clock; a key that is still there has at least a millisecond. */
export function ttl(keyspace: Keyspace, call: Call): Reply {
  const meta = keyspace.meta(keyOf(call));
  if (meta === null) return ABSENT;
  return meta.expiresAt === null ? NEVER : integer(Math.max(meta.expiresAt - keyspace.now, 1));
}

export function expiretime(keyspace: Keyspace, call: Call): Reply {
  const meta = keyspace.meta(keyOf(call));
  if (meta === null) return ABSENT;
  return meta.expiresAt === null ? NEVER : integer(meta.expiresAt);
}

export function type(keyspace: Keyspace, call: Call): Reply {
  const meta = keyspace.meta(keyOf(call));
  return { kind: 'bytes', bytes: Buffer.from(meta === null ? 'none' : typeName(meta.type)) };
}

export function rev(keyspace: Keyspace, call: Call): Reply {
  return {
    kind: 'list',
    items: call.prefetches.map((one) => integer(keyspace.watchRevision(one))),
  };
}

const twoKeys = ({ prefetches }: Call): [KeyRef, KeyRef] => [
  prefetches[0] as KeyRef,
  prefetches[1] as KeyRef,
];

/** The value of `from` goes to `to`. False: it is too much, and nothing was done. */
function moveValue(
  keyspace: Keyspace,
  call: Call,
  keyRecord: KeyRecord,
  old: KeyMeta | null,
): boolean {
  const [from, to] = twoKeys(call);
  const revision = call.reusesElements
    ? keyspace.putRenamed(to, old, keyRecord, from)
    : keyspace.putCopy(to, old, keyRecord, from);
  if (revision === null) return false;
  keyspace.remove(from);
  return true;
}

/** To its own name: it stays as it is. */
export function rename(keyspace: Keyspace, call: Call): Reply {
  const [from, to] = twoKeys(call);
  const keyRecord = keyspace.keyRecord(from);
  if (keyRecord === null) return failed('NO_SUCH_KEY');
  const old = keyspace.meta(to);
  if (call.options.has('NX') && old !== null) return ZERO;
  if (from.key === to.key) return ONE;
  return moveValue(keyspace, call, keyRecord, old) ? ONE : failed('TOO_LARGE');
}

/** Neither there nor gone from here when the other key is there. */
export function move(keyspace: Keyspace, call: Call): Reply {
  const [from, to] = twoKeys(call);
  const keyRecord = keyspace.keyRecord(from);
  if (keyRecord === null || keyspace.meta(to) !== null) return ZERO;
  return moveValue(keyspace, call, keyRecord, null) ? ONE : failed('TOO_LARGE');
}

/** Copying a key onto itself returns 0; the RESP server rejects it earlier. */
export function copy(keyspace: Keyspace, call: Call): Reply {
  const [from, to] = twoKeys(call);
  const keyRecord = keyspace.keyRecord(from);
  if (keyRecord === null || (from.key === to.key && from.database === to.database)) return ZERO;
  const old = keyspace.meta(to);
  if (old !== null && !call.options.has('REPLACE')) return ZERO;
  return keyspace.putCopy(to, old, keyRecord, from) === null ? failed('TOO_LARGE') : ONE;
}
