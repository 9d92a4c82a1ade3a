/** Bitmap commands. Bit 0 is the most significant bit of the first byte. */

import type { Reply } from '../../api/reply.js';
import { type Patch, toByteKey } from '../../common/bytes.js';
import { parseSafeInteger } from '../../common/decimal.js';
import { CommandError, SYNTAX_ERROR } from '../handler/errors.js';
import { type Key, STRING, type Txn } from '../handler/txn.js';
import { arg, choiceArg, int64Arg, integerArg, optionToken } from '../spec/args.js';
import { type Args, type CommandSpec, flagsAndAcl, KEY_SPECS } from '../spec/spec.js';
import { notifyStored } from './notify.js';

const BAD_OFFSET = new CommandError(
  'ERR bit offset is not an integer or out of range',
  'OUT_OF_RANGE',
);
const BAD_BIT = new CommandError('ERR bit is not an integer or out of range', 'OUT_OF_RANGE');
const SCANNED_BYTES_PER_STEP = 4;
const COMBINED_BYTES_PER_STEP = 2;
/** BITOP combines its operands in windows of this size, and skips those that are all zero. */
const WINDOW_BYTES = 16 * 1024;
/** With many operands, windows are smaller, to keep this much in memory. */
const MAX_OPERAND_BYTES = 16 * 1024 * 1024;

function openString(txn: Txn, name: Uint8Array): Key {
  const key = txn.key(name);
  key.holds(STRING);
  return key;
}

const byteAt = (key: Key, index: number): number => key.substring(index, index + 1)[0] ?? 0;

/** Parses an offset in units of `unitBits`. It must lie within Redis's largest string, 512 MiB. */
function parseBitOffset(text: Uint8Array, unitBits = 1): number {
  const index = parseSafeInteger(text, 0);
  if (index === null || index * unitBits >= 2 ** 32) throw BAD_OFFSET;
  return index * unitBits;
}

/** Parses the optional BYTE or BIT argument. */
const parseUnitBits = (args: Args, index: number): number =>
  index < args.length && choiceArg(args, index, ['BYTE', 'BIT']) === 'BIT' ? 1 : 8;

/** Inclusive bit offsets. */
interface BitRange {
  readonly first: number;
  readonly last: number;
}

/** Resolves negative indexes and clamps the range to the value. Returns null if it is empty. */
function resolveRange(
  { size }: Key,
  start: number,
  end: number,
  unitBits: number,
): BitRange | null {
  const units = (size * 8) / unitBits;
  const resolve = (index: number): number => (index < 0 ? Math.max(index + units, 0) : index);
  const first = resolve(start) * unitBits;
  const last = Math.min(resolve(end) + 1, units) * unitBits - 1;
  return first > last ? null : { first, last };
}

const byteIndex = (bit: number): number => Math.floor(bit / 8);

/** Selects the bits of one byte that lie within the range. */
function byteMask(index: number, { first, last }: BitRange): number {
  const mask = index === byteIndex(first) ? 0xff >> (first & 7) : 0xff;
  return index === byteIndex(last) ? mask & (0xff << (7 - (last & 7))) : mask;
}

/** Iterates over the stored parts of a range. The bytes between them are zero. */
function* segmentsIn(txn: Txn, key: Key, { first, last }: BitRange): Generator<Patch, void> {
  for (const segment of key.segments(byteIndex(first), byteIndex(last) + 1)) {
    txn.charge(segment.bytes.length / SCANNED_BYTES_PER_STEP);
    yield segment;
  }
}

/** Counts the bits that are set among 32, by adding neighboring groups of 1, 2 and 4 bits, and then the bytes. */
function popCount(word: number): number {
  const pairs = word - ((word >>> 1) & 0x5555_5555);
  const nibbles = (pairs & 0x3333_3333) + ((pairs >>> 2) & 0x3333_3333);
  return Math.imul((nibbles + (nibbles >>> 4)) & 0x0f0f_0f0f, 0x0101_0101) >>> 24;
}

function countBits(txn: Txn, key: Key, range: BitRange): number {
  let count = 0;
  for (const { offset, bytes } of segmentsIn(txn, key, range)) {
    const words = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    // Only a segment's first and last byte can be partly outside the range.
    count += popCount((bytes[0] as number) & byteMask(offset, range));
    let i = 1;
    for (; i + 4 < bytes.length; i += 4) count += popCount(words.getInt32(i));
    for (; i < bytes.length; i++)
      count += popCount((bytes[i] as number) & byteMask(offset + i, range));
  }
  return count;
}

/** Returns the offset of the first bit in the range that equals `bit`, or null. */
function findBit(txn: Txn, key: Key, range: BitRange, bit: 0 | 1): number | null {
  const inversion = bit === 1 ? 0 : 0xff;
  /** The first bit that no segment has covered so far. */
  let next = range.first;
  for (const { offset, bytes } of segmentsIn(txn, key, range)) {
    if (bit === 0 && 8 * offset > next) break;
    for (let i = 0; i < bytes.length; i++) {
      if (bytes[i] === inversion) continue;
      const found = ((bytes[i] as number) ^ inversion) & byteMask(offset + i, range);
      if (found !== 0) return 8 * (offset + i) + Math.clz32(found) - 24;
    }
    next = 8 * (offset + bytes.length);
  }
  return bit === 0 && next <= range.last ? next : null;
}

/** Combines 32 bits of two operands. */
type Combine = (a: number, b: number) => number;
const and: Combine = (a, b) => a & b;
const or: Combine = (a, b) => a | b;
const xor: Combine = (a, b) => a ^ b;
const andNot: Combine = (a, b) => a & ~b;

/** Folds operands of equal length into the first one. */
function fold(combine: Combine, [first, ...others]: readonly Int32Array[]): Int32Array {
  const result = first as Int32Array;
  for (const other of others) {
    for (let i = 0; i < result.length; i++)
      result[i] = combine(result[i] as number, other[i] as number);
  }
  return result;
}

type BitOperation = (operands: readonly Int32Array[]) => Int32Array;

/** Combines the first operand with the union of the others. */
const againstOthers =
  (combine: Combine): BitOperation =>
  (operands) =>
    fold(combine, [operands[0] as Int32Array, fold(or, operands.slice(1))]);

const exactlyOne: BitOperation = (operands) =>
  (operands[0] as Int32Array).map((_, i) => {
    let seen = 0;
    let repeated = 0;
    for (const operand of operands) {
      repeated |= seen & (operand[i] as number);
      seen |= operand[i] as number;
    }
    return seen & ~repeated;
  });

const BIT_OPERATIONS = new Map<string, BitOperation>([
  ['AND', (operands) => fold(and, operands)],
  ['OR', (operands) => fold(or, operands)],
  ['XOR', (operands) => fold(xor, operands)],
  ['NOT', ([operand]) => (operand as Int32Array).map((bits) => ~bits)],
  ['DIFF', againstOthers(andNot)],
  ['DIFF1', againstOthers((first, others) => others & ~first)],
  ['ANDOR', againstOthers(and)],
  ['ONE', exactlyOne],
]);

function parseOperation(args: Args): BitOperation {
  const name = optionToken(args[0]);
  const operation = BIT_OPERATIONS.get(name);
  if (operation === undefined) throw SYNTAX_ERROR;
  if (name === 'NOT' && args.length !== 3)
    throw new CommandError('ERR BITOP NOT must be called with a single source key.');
  if (['DIFF', 'DIFF1', 'ANDOR'].includes(name) && args.length < 4)
    throw new CommandError(`ERR BITOP ${name} must be called with at least two source keys.`);
  return operation;
}

/** Returns the windows of a BITOP's result that may be nonzero, in order. */
function combineWindows(
  txn: Txn,
  operation: BitOperation,
  sources: readonly Key[],
  length: number,
): Patch[] {
  const keepsZeros = operation(sources.map(() => new Int32Array(1)))[0] === 0;
  const windows: Patch[] = [];
  const windowBytes = Math.min(WINDOW_BYTES, Math.ceil(MAX_OPERAND_BYTES / sources.length));
  for (let offset = 0; offset < length; offset += windowBytes) {
    const end = Math.min(offset + windowBytes, length);
    const segments = sources.map((source) => [...source.segments(offset, end)]);
    if (keepsZeros && segments.every((stored) => stored.length === 0)) continue;
    txn.charge(((end - offset) * sources.length) / COMBINED_BYTES_PER_STEP);
    const operands = segments.map((stored) => {
      const padded = new Uint8Array(4 * Math.ceil((end - offset) / 4));
      for (const segment of stored) padded.set(segment.bytes, segment.offset - offset);
      return new Int32Array(padded.buffer);
    });
    // The copy comes from Node's buffer pool, whose slabs a worker returns to the system.
    const bytes = Buffer.from(new Uint8Array(operation(operands).buffer, 0, end - offset));
    windows.push({ offset, bytes });
  }
  return windows;
}

// BITFIELD: big-endian integers of 1 to 64 bits at any bit offset in a string.

const STEPS_PER_ARGUMENT = 64;
const NUMBER_SIGN = 0x23;

interface Field {
  readonly signed: boolean;
  readonly bits: number;
  readonly firstByte: number;
  readonly lastByte: number;
  /** Bits of the last byte that follow the field. */
  readonly trailingBits: bigint;
}

interface Operation {
  /** GET, SET or INCRBY. */
  readonly name: string;
  readonly field: Field;
  readonly operand: bigint;
  /** WRAP, SAT or FAIL. */
  readonly overflow: string;
}

const isUpdate = (name: string): boolean => name === 'SET' || name === 'INCRBY';

function parseField(type: Uint8Array, position: Uint8Array): Field {
  const match = /^([iu])([1-9]\d?)$/.exec(toByteKey(type.subarray(0, 4)));
  const signed = match?.[1] === 'i';
  const bits = Number(match?.[2]);
  if (match === null || bits > (signed ? 64 : 63))
    throw new CommandError(
      'ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.',
    );
  const offset =
    position[0] === NUMBER_SIGN
      ? parseBitOffset(position.subarray(1), bits)
      : parseBitOffset(position);
  const lastBit = offset + bits - 1;
  return {
    signed,
    bits,
    firstByte: offset >>> 3,
    lastByte: Math.floor(lastBit / 8),
    trailingBits: BigInt(7 - (lastBit % 8)),
  };
}

function parseOperations(txn: Txn, args: Args): Operation[] {
  txn.charge(args.length * STEPS_PER_ARGUMENT);
  const operations: Operation[] = [];
  let overflow = 'WRAP';
  for (let i = 1; i < args.length; i++) {
    const name = optionToken(args[i]);
    if (name === 'OVERFLOW') {
      overflow = optionToken(arg(args, ++i));
      if (!['WRAP', 'SAT', 'FAIL'].includes(overflow))
        throw new CommandError('ERR Invalid OVERFLOW type specified');
    } else if (name === 'GET' || (isUpdate(name) && i + 3 < args.length)) {
      const field = parseField(arg(args, ++i), arg(args, ++i));
      const operand = name === 'GET' ? 0n : int64Arg(args, ++i);
      operations.push({ name, field, operand, overflow });
    } else throw SYNTAX_ERROR;
  }
  return operations;
}

const wrap = ({ signed, bits }: Field, number: bigint): bigint =>
  signed ? BigInt.asIntN(bits, number) : BigInt.asUintN(bits, number);

/** Returns a copy of the bytes that hold a field, padded with zeros beyond the end of the string. */
const fieldBytes = (key: Key, { firstByte, lastByte }: Field): Buffer =>
  Buffer.concat([key.substring(firstByte, lastByte + 1)], lastByte + 1 - firstByte);

function readField(bytes: Uint8Array, field: Field): bigint {
  let number = 0n;
  for (const byte of bytes) number = (number << 8n) | BigInt(byte);
  return wrap(field, number >> field.trailingBits);
}

/** Returns the number to store, or null if it overflows in FAIL mode. */
function handleOverflow({ field, overflow }: Operation, number: bigint): bigint | null {
  const wrapped = wrap(field, number);
  if (wrapped === number || overflow === 'WRAP') return wrapped;
  if (overflow === 'FAIL') return null;
  const max = (1n << BigInt(field.signed ? field.bits - 1 : field.bits)) - 1n;
  if (number > max) return max;
  return field.signed ? -max - 1n : 0n;
}

/** Runs an operation on its field's bytes, in place. SET returns the old number, and INCRBY the new one. */
function runOperation(bytes: Uint8Array, operation: Operation): Reply {
  const { name, field, operand } = operation;
  const before = readField(bytes, field);
  if (name === 'GET') return before;
  // As in Redis, a negative number assigned to an unsigned field overflows upward.
  const assigned = field.signed ? operand : BigInt.asUintN(64, operand);
  const after = handleOverflow(operation, name === 'SET' ? assigned : before + operand);
  if (after === null) return null;
  let flipped = BigInt.asUintN(field.bits, before ^ after) << field.trailingBits;
  for (let i = bytes.length - 1; flipped > 0n; i--, flipped >>= 8n)
    bytes[i] = (bytes[i] as number) ^ Number(flipped & 0xffn);
  return name === 'SET' ? before : after;
}

/** The string grows to cover every updated field, even if the update fails. */
function runOperations(key: Key, operations: readonly Operation[]): Reply {
  key.holds(STRING);
  let hasChanged = false;
  const replies = operations.map((operation) => {
    const { firstByte, lastByte } = operation.field;
    const before = fieldBytes(key, operation.field);
    const after = Buffer.from(before);
    const reply = runOperation(after, operation);
    if (!after.equals(before) || (isUpdate(operation.name) && lastByte >= key.size)) {
      key.patchString(firstByte, after);
      hasChanged ||= reply !== null;
    }
    return reply;
  });
  if (hasChanged) key.notify('setbit');
  return replies;
}

export const BIT_COMMANDS: readonly CommandSpec[] = [
  {
    name: 'setbit',
    arity: 4,
    ...flagsAndAcl('bitmap', 'write-denyoom', 'slow'),
    keys: KEY_SPECS.READ_AND_UPDATE,
    since: '2.2.0',
    complexity: 'O(log N)',
    summary: 'Sets a bit and returns its previous value.',
    handler(txn, args) {
      const offset = parseBitOffset(arg(args, 1));
      const bit = integerArg(args, 2, BAD_BIT);
      if (bit !== 0 && bit !== 1) throw BAD_BIT;
      const key = openString(txn, arg(args, 0));
      const index = offset >>> 3;
      const mask = 0x80 >> (offset & 7);
      const oldByte = byteAt(key, index);
      const newByte = bit === 1 ? oldByte | mask : oldByte & ~mask;
      if (newByte !== oldByte || index >= key.size) {
        key.patchString(index, Buffer.of(newByte));
        key.notify('setbit');
      }
      return Number((oldByte & mask) !== 0);
    },
  },
  {
    name: 'getbit',
    arity: 3,
    ...flagsAndAcl('bitmap', 'read', 'fast'),
    keys: KEY_SPECS.READ,
    since: '2.2.0',
    complexity: 'O(log N)',
    summary: 'Returns a bit.',
    handler(txn, args) {
      const offset = parseBitOffset(arg(args, 1));
      const byte = byteAt(openString(txn, arg(args, 0)), offset >>> 3);
      return (byte >> (7 - (offset & 7))) & 1;
    },
  },
  {
    name: 'bitcount',
    arity: -2,
    ...flagsAndAcl('bitmap', 'read', 'slow'),
    keys: KEY_SPECS.READ,
    since: '2.6.0',
    complexity: 'O(N) with N bytes in the value',
    summary: 'Counts the set bits in a string or a range of it.',
    handler(txn, args) {
      if (args.length === 2 || args.length > 4) throw SYNTAX_ERROR;
      const start = args.length > 1 ? int64Arg(args, 1) : 0n;
      const end = args.length > 1 ? int64Arg(args, 2) : -1n;
      const unitBits = parseUnitBits(args, 3);
      const key = openString(txn, arg(args, 0));
      if (start < 0n && start > end) return 0;
      const range = resolveRange(key, Number(start), Number(end), unitBits);
      return range === null ? 0 : countBits(txn, key, range);
    },
  },
  {
    name: 'bitpos',
    arity: -3,
    ...flagsAndAcl('bitmap', 'read', 'slow'),
    keys: KEY_SPECS.READ,
    since: '2.8.7',
    complexity: 'O(N) with N bytes in the value',
    summary: 'Finds the first set or clear bit in a string or a range of it.',
    handler(txn, args) {
      const bit = integerArg(args, 1);
      if (bit !== 0 && bit !== 1) throw new CommandError('ERR The bit argument must be 1 or 0.');
      if (args.length > 5) throw SYNTAX_ERROR;
      const start = args.length > 2 ? integerArg(args, 2) : 0;
      const unitBits = parseUnitBits(args, 4);
      const hasEnd = args.length > 3;
      const end = hasEnd ? integerArg(args, 3) : -1;
      const key = openString(txn, arg(args, 0));
      if (!key.exists) return bit === 1 ? -1 : 0;
      const range = resolveRange(key, start, end, unitBits);
      if (range === null) return -1;
      // Without an explicit end, the string counts as padded with zeros.
      return findBit(txn, key, range, bit) ?? (bit === 0 && !hasEnd ? key.size * 8 : -1);
    },
  },
  {
    name: 'bitop',
    arity: -4,
    ...flagsAndAcl('bitmap', 'write-denyoom', 'slow'),
    keys: { first: 2, last: -1, step: 1, flags: ['OW', 'UPDATE'], otherKeyFlags: ['RO', 'ACCESS'] },
    since: '2.6.0',
    complexity: 'O(N) with N bytes in the sources',
    summary: 'Combines strings bitwise and stores the result.',
    handler(txn, args) {
      const operation = parseOperation(args);
      const sources = args.slice(2).map((name) => openString(txn, name));
      const length = sources.reduce((max, { size }) => Math.max(max, size), 0);
      const windows = combineWindows(txn, operation, sources, length);
      const target = txn.key(arg(args, 1));
      target.delete();
      if (length > 0) target.patchString(length - 1, Buffer.of(0));
      for (const { offset, bytes } of windows) target.patchString(offset, bytes);
      notifyStored(target, 'set');
      return length;
    },
  },
  {
    name: 'bitfield',
    arity: -2,
    ...flagsAndAcl('bitmap', 'write-denyoom', 'slow'),
    keys: KEY_SPECS.READ_AND_UPDATE,
    keyFlags: (args) =>
      (args.slice(1).map(optionToken).some(isUpdate) ? KEY_SPECS.READ_AND_UPDATE : KEY_SPECS.READ)
        .flags,
    since: '3.2.0',
    complexity: 'O(N) with N operations',
    summary: 'Reads and writes integers of any width in a string.',
    handler: (txn, args) => runOperations(txn.key(arg(args, 0)), parseOperations(txn, args)),
  },
  {
    name: 'bitfield_ro',
    arity: -2,
    ...flagsAndAcl('bitmap', 'read', 'fast'),
    keys: KEY_SPECS.READ,
    since: '6.0.0',
    complexity: 'O(N) with N operations',
    summary: 'Reads integers of any width in a string.',
    handler(txn, args) {
      const operations = parseOperations(txn, args);
      if (operations.some(({ name }) => isUpdate(name)))
        throw new CommandError('ERR BITFIELD_RO only supports the GET subcommand');
      return runOperations(txn.key(arg(args, 0)), operations);
    },
  },
];
