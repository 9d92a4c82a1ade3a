/** Handlers for GETRANGE and SETRANGE. Offsets are in bytes. */
import { asBuffer, EMPTY_BYTES } from '../../common/bytes.js';
import { parseInteger } from '../../common/decimal.js';
import { MAX_VALUE_BYTES } from '../../common/limits.js';
import type { Reply } from '../../common/reply.js';
import type { KeyRef } from '../../storage/store/types.js';
import type { Call } from '../apply/call.js';
import type { Keyspace } from '../apply/keyspace.js';
import { STRING } from '../value-type.js';
import { failed, integer, ZERO } from './replies.js';

/** A checked integer; what leaves the safe range lies beyond every value anyway. */
const integerArg = (call: Call, at: number): number =>
  Number(parseInteger(call.command.args[at] as Uint8Array) ?? 0n);

export function getrange(keyspace: Keyspace, call: Call): Reply {
  const keyRecord = keyspace.keyRecord(call.prefetches[0] as KeyRef);
  if (keyRecord !== null && keyRecord.type !== STRING) return failed('WRONG_TYPE');
  const value = keyRecord?.value ?? EMPTY_BYTES;
  const { length } = value;
  let start = integerArg(call, 1);
  let end = integerArg(call, 2);
  if (start < 0 && end < 0 && start > end) return { kind: 'bytes', bytes: EMPTY_BYTES };
  if (start < 0) start = Math.max(start + length, 0);
  if (end < 0) end = Math.max(end + length, 0);
  return {
    kind: 'bytes',
    bytes: value.subarray(start, Math.max(Math.min(end, length - 1) + 1, start)),
  };
}

/** An empty text makes no key; a hole is filled with zeros. */
export function setrange(keyspace: Keyspace, call: Call): Reply {
  const keyRef = call.prefetches[0] as KeyRef;
  const offset = integerArg(call, 1);
  const text = call.command.args[2] as Uint8Array;
  if (offset < 0) return failed('OUT_OF_RANGE');
  const old = keyspace.keyRecord(keyRef);
  if (old !== null && old.type !== STRING) return failed('WRONG_TYPE');
  const before = old?.value ?? EMPTY_BYTES;
  if (text.length === 0) return old === null ? ZERO : integer(before.length);
  const end = offset + text.length;
  if (end > MAX_VALUE_BYTES) return failed('TOO_LARGE');
  if (!keyspace.budget.reserveValueBytes(old, Math.max(before.length, end)))
    return failed('TOO_LARGE');
  const value = Buffer.alloc(Math.max(before.length, end));
  asBuffer(before).copy(value);
  asBuffer(text).copy(value, offset);
  keyspace.putString(keyRef, old, { value, expiresAt: old?.expiresAt ?? null });
  return integer(value.length);
}
