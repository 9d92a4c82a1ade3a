/** Bitmap commands. Bit 0 is the most significant bit of the first byte. */
import { EMPTY_BYTES } from '../../common/bytes.js';
import { parseSafeInteger } from '../../common/decimal.js';
import { CommandError, SYNTAX_ERROR } from '../txn/errors.js';
import type { Txn } from '../txn/txn.js';
import { arg, int64Arg, integerArg, optionToken } from './args.js';
import { notifyStored } from './notify.js';
import { type Args, type CommandSpec, flagsAndAcl, READ, READ_AND_UPDATE } from './spec.js';
import { readString } from './strings.js';

const BAD_OFFSET = new CommandError(
  'ERR bit offset is not an integer or out of range',
  'OUT_OF_RANGE',
);
const BAD_BIT = new CommandError('ERR bit is not an integer or out of range', 'OUT_OF_RANGE');
const STRICT_ARGUMENTS = 'Invalid arguments are an error even if the key does not exist.';
const SCANNED_BYTES_PER_STEP = 4;
const COMBINED_BYTES_PER_STEP = 2;
const POPCOUNT = Uint8Array.from(
  { length: 256 },
  (_, byte) => byte.toString(2).replaceAll('0', '').length,
);

/** Parses an offset in units of `unitBits`. It must lie within Redis's largest string, 512 MiB. */
export function parseBitOffset(text: Uint8Array, unitBits = 1): number {
  const index = parseSafeInteger(text, 0);
  if (index === null || index * unitBits >= 2 ** 32) throw BAD_OFFSET;
  return index * unitBits;
}

/** Parses the optional BYTE or BIT argument. */
function parseUnitBits(unit: Uint8Array | undefined): number {
  if (unit === undefined || optionToken(unit) === 'BYTE') return 8;
  if (optionToken(unit) === 'BIT') return 1;
  throw SYNTAX_ERROR;
}

/** Inclusive bit offsets. */
interface BitRange {
  readonly first: number;
  readonly last: number;
}

/** Resolves negative indexes and clamps the range to the value. Returns null if it is empty. */
function resolveRange(
  value: Uint8Array,
  start: number,
  end: number,
  unitBits: number,
): BitRange | null {
  const units = (value.length * 8) / unitBits;
  const resolve = (index: number): number => (index < 0 ? Math.max(index + units, 0) : index);
  const first = resolve(start) * unitBits;
  const last = Math.min(resolve(end) + 1, units) * unitBits - 1;
  return first > last ? null : { first, last };
}

/** Selects the bits of one byte that lie within the range. */
function byteMask(index: number, { first, last }: BitRange): number {
  const mask = index === first >>> 3 ? 0xff >> (first & 7) : 0xff;
  return index === last >>> 3 ? mask & (0xff << (7 - (last & 7))) : mask;
}

function chargeScan(txn: Txn, { first, last }: BitRange): void {
  txn.charge((last - first) / 8 / SCANNED_BYTES_PER_STEP);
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

export const BIT_COMMANDS: readonly CommandSpec[] = [
  {
    name: 'setbit',
    arity: 4,
    ...flagsAndAcl('bitmap', 'write-denyoom', 'slow'),
    keys: READ_AND_UPDATE,
    since: '2.2.0',
    complexity: 'O(N) with N bytes in the value',
    summary: 'Sets a bit and returns its previous value.',
    differs: 'Values are limited to 8 MiB.',
    handler(txn, args) {
      const offset = parseBitOffset(arg(args, 1));
      const bit = integerArg(args, 2, BAD_BIT);
      if (bit !== 0 && bit !== 1) throw BAD_BIT;
      const key = txn.key(arg(args, 0));
      const index = offset >>> 3;
      const mask = 0x80 >> (offset & 7);
      const oldByte = readString(key)?.[index] ?? 0;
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
    keys: READ,
    since: '2.2.0',
    complexity: 'O(1)',
    summary: 'Returns a bit.',
    handler(txn, args) {
      const offset = parseBitOffset(arg(args, 1));
      const byte = readString(txn.key(arg(args, 0)))?.[offset >>> 3] ?? 0;
      return (byte >> (7 - (offset & 7))) & 1;
    },
  },
  {
    name: 'bitcount',
    arity: -2,
    ...flagsAndAcl('bitmap', 'read', 'slow'),
    keys: READ,
    since: '2.6.0',
    complexity: 'O(N) with N bytes in the value',
    summary: 'Counts the set bits in a string or a range of it.',
    differs: STRICT_ARGUMENTS,
    handler(txn, args) {
      const value = readString(txn.key(arg(args, 0))) ?? EMPTY_BYTES;
      if (args.length === 2 || args.length > 4) throw SYNTAX_ERROR;
      const start = args.length > 1 ? int64Arg(args, 1) : 0n;
      const end = args.length > 1 ? int64Arg(args, 2) : -1n;
      if (start < 0n && start > end) return 0;
      const range = resolveRange(value, Number(start), Number(end), parseUnitBits(args[3]));
      if (range === null) return 0;
      chargeScan(txn, range);
      let count = 0;
      for (let i = range.first >>> 3; i <= range.last >>> 3; i++)
        count += POPCOUNT[(value[i] as number) & byteMask(i, range)] as number;
      return count;
    },
  },
  {
    name: 'bitpos',
    arity: -3,
    ...flagsAndAcl('bitmap', 'read', 'slow'),
    keys: READ,
    since: '2.8.7',
    complexity: 'O(N) with N bytes in the value',
    summary: 'Finds the first set or clear bit in a string or a range of it.',
    differs: STRICT_ARGUMENTS,
    handler(txn, args) {
      const bit = integerArg(args, 1);
      if (bit !== 0 && bit !== 1) throw new CommandError('ERR The bit argument must be 1 or 0.');
      const value = readString(txn.key(arg(args, 0)));
      if (args.length > 5) throw SYNTAX_ERROR;
      const start = args.length > 2 ? integerArg(args, 2) : 0;
      const unitBits = parseUnitBits(args[4]);
      const hasEnd = args.length > 3;
      const end = hasEnd ? integerArg(args, 3) : -1;
      if (value === null) return bit === 1 ? -1 : 0;
      const range = resolveRange(value, start, end, unitBits);
      if (range === null) return -1;
      chargeScan(txn, range);
      const inversion = bit === 1 ? 0 : 0xff;
      for (let i = range.first >>> 3; i <= range.last >>> 3; i++) {
        const found = ((value[i] as number) ^ inversion) & byteMask(i, range);
        if (found !== 0) return i * 8 + Math.clz32(found) - 24;
      }
      // Without an explicit end, the string counts as padded with zeros.
      return bit === 0 && !hasEnd ? value.length * 8 : -1;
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
    differs: 'The sources, padded to the longest one, are limited to about 40 MiB in total.',
    handler(txn, args) {
      const operation = parseOperation(args);
      const sources = args.slice(2).map((name) => readString(txn.key(name)) ?? EMPTY_BYTES);
      const length = sources.reduce((max, source) => Math.max(max, source.length), 0);
      txn.charge((length * sources.length) / COMBINED_BYTES_PER_STEP);
      const operands = sources.map((source) => {
        const padded = new Int32Array(Math.ceil(length / 4));
        new Uint8Array(padded.buffer).set(source);
        return padded;
      });
      const target = txn.key(arg(args, 1));
      if (length === 0) target.delete();
      else target.setString(Buffer.from(operation(operands).buffer, 0, length), null);
      notifyStored(target, 'set');
      return length;
    },
  },
];
