/** Handlers for SETBIT, GETBIT, BITCOUNT and BITPOS. Writes preserve the expiry. */
import { asBuffer, EMPTY_BYTES } from '../../common/bytes.js';
import { bitOffset } from '../../common/commands/bitfield.js';
import { integerOption } from '../../common/commands/grammar.js';
import { parseInteger } from '../../common/decimal.js';
import { MAX_VALUE_BYTES } from '../../common/limits.js';
import type { Reply } from '../../common/reply.js';
import type { KeyRecord, KeyRef } from '../../storage/store/types.js';
import type { Call } from '../apply/call.js';
import type { Keyspace } from '../apply/keyspace.js';
import { STRING } from '../value-type.js';
import { failed, integer, ONE, ZERO } from './replies.js';

const MINUS_ONE = integer(-1);
/** So many are looked at in the time of a step of `ExecutionBudget`. */
const BYTES_PER_STEP = 4;
const ONES = Uint8Array.from({ length: 256 }, (_, byte) => {
  let count = 0;
  for (let rest = byte; rest > 0; rest &= rest - 1) count++;
  return count;
});

const keyOf = (call: Call): KeyRef => call.prefetches[0] as KeyRef;

/** A bit by its words, 0 or 1; null for anything else. */
function bitArg(call: Call, at: number): 0 | 1 | null {
  const value = parseInteger(call.command.args[at] as Uint8Array);
  return value === 0n ? 0 : value === 1n ? 1 : null;
}

/** The string, empty when the key is not there; null for another type. */
export function stringOf(keyRecord: KeyRecord | null): Uint8Array | null {
  if (keyRecord === null) return EMPTY_BYTES;
  return keyRecord.type === STRING ? keyRecord.value : null;
}

/** A copy of at least so many bytes, zeros behind what was there. */
export function grown(value: Uint8Array, length: number): Buffer {
  const copy = Buffer.alloc(Math.max(value.length, length));
  asBuffer(value).copy(copy);
  return copy;
}

export function setbit(keyspace: Keyspace, call: Call): Reply {
  const keyRef = keyOf(call);
  const offset = bitOffset(call.command.args[1] as Uint8Array);
  const bit = bitArg(call, 2);
  if (offset === null || bit === null) return failed('OUT_OF_RANGE');
  const old = keyspace.keyRecord(keyRef);
  const before = stringOf(old);
  if (before === null) return failed('WRONG_TYPE');
  const at = Math.floor(offset / 8);
  if (at >= MAX_VALUE_BYTES) return failed('TOO_LARGE');
  const mask = 0x80 >> (offset % 8);
  if (!keyspace.budget.reserveValueBytes(old, Math.max(before.length, at + 1)))
    return failed('TOO_LARGE');
  const value = grown(before, at + 1);
  const was = ((value[at] as number) & mask) !== 0;
  value[at] = bit === 1 ? (value[at] as number) | mask : (value[at] as number) & ~mask;
  keyspace.putString(keyRef, old, { value, expiresAt: old?.expiresAt ?? null });
  return was ? ONE : ZERO;
}

export function getbit(keyspace: Keyspace, call: Call): Reply {
  const offset = bitOffset(call.command.args[1] as Uint8Array);
  if (offset === null) return failed('OUT_OF_RANGE');
  const value = stringOf(keyspace.keyRecord(keyOf(call)));
  if (value === null) return failed('WRONG_TYPE');
  const byte = value[Math.floor(offset / 8)] ?? 0;
  return (byte & (0x80 >> (offset % 8))) === 0 ? ZERO : ONE;
}

/** The range as bits, ends included; null: it is empty. */
function bitRange(call: Call, length: number): { from: number; to: number } | null {
  const inBits = call.options.has('BIT');
  const total = inBits ? length * 8 : length;
  let start = integerOption(call.options, 'START') ?? 0;
  let end = integerOption(call.options, 'END') ?? total - 1;
  if (start < 0) start = Math.max(start + total, 0);
  if (end < 0) end = Math.max(end + total, 0);
  end = Math.min(end, total - 1);
  if (start > end) return null;
  return inBits ? { from: start, to: end } : { from: start * 8, to: end * 8 + 7 };
}

/** Both ends counted from the end of the value and crossed: nothing, for BITCOUNT alone. */
function endsCrossed({ options }: Call): boolean {
  const start = integerOption(options, 'START') ?? 0;
  const end = integerOption(options, 'END') ?? 0;
  return start < 0 && end < 0 && start > end;
}

/** A byte with the bits before `from` and behind `to` taken out, by the bits' numbers. */
function maskOf(at: number, from: number, to: number): number {
  let mask = 0xff;
  if (at * 8 < from) mask &= 0xff >> (from - at * 8);
  if (at * 8 + 7 > to) mask &= 0xff << (at * 8 + 7 - to);
  return mask;
}

export function bitcount(keyspace: Keyspace, call: Call): Reply {
  const value = stringOf(keyspace.keyRecord(keyOf(call)));
  if (value === null) return failed('WRONG_TYPE');
  const range = endsCrossed(call) ? null : bitRange(call, value.length);
  if (range === null) return ZERO;
  const { from, to } = range;
  if (!keyspace.budget.reserveSteps((to - from) / 8 / BYTES_PER_STEP)) return failed('TOO_LARGE');
  const first = Math.floor(from / 8);
  const last = Math.floor(to / 8);
  let count = 0;
  for (let at = first; at <= last; at++) {
    const mask = at === first || at === last ? maskOf(at, from, to) : 0xff;
    count += ONES[(value[at] as number) & mask] as number;
  }
  return integer(count);
}

/** Beyond the end of a value, and without END, all bits are 0. */
export function bitpos(keyspace: Keyspace, call: Call): Reply {
  const bit = bitArg(call, 1);
  if (bit === null) return failed('OUT_OF_RANGE');
  const keyRecord = keyspace.keyRecord(keyOf(call));
  if (keyRecord === null) return bit === 1 ? MINUS_ONE : ZERO;
  const value = stringOf(keyRecord);
  if (value === null) return failed('WRONG_TYPE');
  const range = bitRange(call, value.length);
  if (range === null) return MINUS_ONE;
  const { from, to } = range;
  if (!keyspace.budget.reserveSteps((to - from) / 8 / BYTES_PER_STEP)) return failed('TOO_LARGE');
  const last = Math.floor(to / 8);
  for (let at = Math.floor(from / 8); at <= last; at++) {
    const byte = bit === 1 ? (value[at] as number) : ~(value[at] as number);
    const found = byte & maskOf(at, from, to);
    if (found !== 0) return integer(at * 8 + Math.clz32(found) - 24);
  }
  return bit === 0 && !call.options.has('END') ? integer(value.length * 8) : MINUS_ONE;
}
