/** BITFIELD handlers: big-endian integers of 1 to 64 bits at any bit offset in a string. */
import {
  type BitfieldOp,
  type BitfieldType,
  type Overflow,
  parseBitfield,
} from '../../common/commands/bitfield.js';
import { MAX_VALUE_BYTES } from '../../common/limits.js';
import type { Reply } from '../../common/reply.js';
import type { KeyRef } from '../../storage/store/types.js';
import type { Call } from '../apply/call.js';
import type { Keyspace } from '../apply/keyspace.js';
import { grown, stringOf } from './bits.js';
import { failed, integer, NULL } from './replies.js';

/** Execution budget steps per argument; an operation has three or four arguments. */
const STEPS_PER_ARGUMENT = 64;

type Write = Exclude<BitfieldOp, { kind: 'get' }>;

function readField(value: Uint8Array, { signed, bits }: BitfieldType, offset: number): bigint {
  let field = 0n;
  const end = offset + bits;
  const last = Math.floor((end - 1) / 8);
  for (let at = Math.floor(offset / 8); at <= last; at++) {
    field = (field << 8n) | BigInt(value[at] ?? 0);
  }
  field >>= BigInt(last * 8 + 8 - end);
  return signed ? BigInt.asIntN(bits, field) : BigInt.asUintN(bits, field);
}

function writeField(value: Buffer, { bits }: BitfieldType, offset: number, field: bigint): void {
  const end = offset + bits;
  const last = Math.floor((end - 1) / 8);
  const behind = BigInt(last * 8 + 8 - end);
  let rest = BigInt.asUintN(bits, field) << behind;
  let mask = ((1n << BigInt(bits)) - 1n) << behind;
  for (let at = last; mask > 0n; at--) {
    const kept = (value[at] as number) & ~Number(mask & 0xffn);
    value[at] = kept | Number(rest & 0xffn);
    rest >>= 8n;
    mask >>= 8n;
  }
}

/** What fits into the field, or null where an overflow fails. */
function fitted(wanted: bigint, { signed, bits }: BitfieldType, overflow: Overflow): bigint | null {
  const width = BigInt(signed ? bits - 1 : bits);
  const max = (1n << width) - 1n;
  const min = signed ? -max - 1n : 0n;
  if (wanted >= min && wanted <= max) return wanted;
  if (overflow === 'FAIL') return null;
  if (overflow === 'SAT') return wanted > max ? max : min;
  return signed ? BigInt.asIntN(bits, wanted) : BigInt.asUintN(bits, wanted);
}

/** SET answers the field before, INCRBY the one after. */
function write(value: Buffer, { kind, type, offset, value: by, overflow }: Write): Reply {
  const before = readField(value, type, offset);
  // As Redis: a negative number set into an unsigned field is a large one.
  const given = type.signed ? by : BigInt.asUintN(64, by);
  const after = fitted(kind === 'set' ? given : before + by, type, overflow);
  if (after === null) return NULL;
  writeField(value, type, offset, after);
  return integer(kind === 'set' ? before : after);
}

function read(value: Uint8Array, ops: readonly BitfieldOp[]): Reply {
  return { kind: 'list', items: ops.map((op) => integer(readField(value, op.type, op.offset))) };
}

const mayRun = (keyspace: Keyspace, { command }: Call): boolean =>
  keyspace.budget.reserveSteps(command.args.length * STEPS_PER_ARGUMENT);

export function bitfieldro(keyspace: Keyspace, call: Call): Reply {
  if (!mayRun(keyspace, call)) return failed('TOO_LARGE');
  const ops = parseBitfield(call.command.args.slice(1));
  if (typeof ops === 'string' || ops.some((op) => op.kind !== 'get')) return failed('SYNTAX');
  const value = stringOf(keyspace.keyRecord(call.prefetches[0] as KeyRef));
  return value === null ? failed('WRONG_TYPE') : read(value, ops);
}

/** The value grows to the end of the furthest field that is written, even if that write fails. */
export function bitfield(keyspace: Keyspace, call: Call): Reply {
  if (!mayRun(keyspace, call)) return failed('TOO_LARGE');
  const keyRef = call.prefetches[0] as KeyRef;
  const ops = parseBitfield(call.command.args.slice(1));
  if (typeof ops === 'string') return failed('SYNTAX');
  const old = keyspace.keyRecord(keyRef);
  const before = stringOf(old);
  if (before === null) return failed('WRONG_TYPE');
  let bits = 0;
  for (const op of ops) if (op.kind !== 'get') bits = Math.max(bits, op.offset + op.type.bits);
  if (bits === 0) return read(before, ops);
  const length = Math.ceil(bits / 8);
  if (length > MAX_VALUE_BYTES) return failed('TOO_LARGE');
  if (!keyspace.budget.reserveValueBytes(old, Math.max(before.length, length)))
    return failed('TOO_LARGE');
  const value = grown(before, length);
  const items = ops.map((op) =>
    op.kind === 'get' ? integer(readField(value, op.type, op.offset)) : write(value, op),
  );
  keyspace.putString(keyRef, old, { value, expiresAt: old?.expiresAt ?? null });
  return { kind: 'list', items };
}
