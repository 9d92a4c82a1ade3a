/**
 * Adds fuel metering to a WebAssembly module. Every function call and loop iteration uses one unit
 * of fuel, and copying or filling memory uses fuel in proportion to the length. An imported function
 * is asked for more when it runs out. Unlike Lua's instruction hook, this also interrupts C code such
 * as the pattern matcher.
 *
 * @see WebAssembly Core Specification 2.0, chapter 5 (binary format)
 */
import { assert } from '../../common/assert.js';
import { ByteReader } from '../../common/byte-codec.js';
import { NO_RESULT, OP, PREFIXED_OP } from './opcodes.js';

const HEADER_BYTES = 8;
const GLOBAL_SECTION = 6;
const CODE_SECTION = 10;
const I32 = 0x7f;
const MUTABLE = 1;

/** The number of bytes that one unit of fuel copies or fills. Must be a power of two. */
export const BYTES_PER_FUEL = 32;

/** The code that metering inserts. */
interface FuelCode {
  /** Uses one unit. */
  readonly useOne: Buffer;
  /** Pays for the length on top of the stack, and leaves it there. */
  readonly useForLength: Buffer;
}

/** Skips LEB128 integers, which may be too large for `ByteReader.varint`. */
function skipIntegers(code: ByteReader, count: number): void {
  for (let left = count; left > 0;) if (code.byte() < 0x80) left--;
}

const leb128 = (value: number): number[] =>
  value < 0x80 ? [value] : [0x80 | (value & 0x7f), ...leb128(value >>> 7)];

const withSize = (chunks: readonly Uint8Array[]): Buffer =>
  Buffer.concat([
    Buffer.from(leb128(chunks.reduce((sum, { length }) => sum + length, 0))),
    ...chunks,
  ]);

const hasOneImmediate = (opcode: number): boolean =>
  (opcode >= OP.localGet && opcode <= OP.globalSet) ||
  (opcode >= OP.memorySize && opcode <= OP.i64Const) ||
  (opcode >= OP.block && opcode <= OP.if) ||
  opcode === OP.br ||
  opcode === OP.brIf ||
  opcode === OP.call;

const hasNoImmediate = (opcode: number): boolean =>
  (opcode >= OP.firstNumeric && opcode <= OP.lastNumeric) ||
  opcode === OP.unreachable ||
  opcode === OP.nop ||
  opcode === OP.else ||
  opcode === OP.end ||
  opcode === OP.return ||
  opcode === OP.drop ||
  opcode === OP.select;

/**
 * Skips one instruction, and tells whether it needs metering. An unknown instruction is refused: it
 * might do unbounded work, and reading its immediates as opcodes might hide a loop that follows it.
 */
function readInstruction(code: ByteReader): 'loop' | 'bulk-memory' | 'other' {
  const opcode = code.byte();
  if (opcode === OP.prefix) return readPrefixedInstruction(code);
  if (hasOneImmediate(opcode)) skipIntegers(code, 1);
  else if (opcode === OP.callIndirect || (opcode >= OP.firstLoad && opcode <= OP.lastStore))
    skipIntegers(code, 2);
  else if (opcode === OP.brTable) skipIntegers(code, code.varint() + 1);
  else if (opcode === OP.f32Const) code.advance(4);
  else if (opcode === OP.f64Const) code.advance(8);
  else assert(hasNoImmediate(opcode), 'unsupported WebAssembly instruction');
  return opcode === OP.loop ? 'loop' : 'other';
}

function readPrefixedInstruction(code: ByteReader): 'bulk-memory' | 'other' {
  const opcode = code.varint();
  if (opcode === PREFIXED_OP.memoryCopy) skipIntegers(code, 2);
  else if (opcode === PREFIXED_OP.memoryFill) skipIntegers(code, 1);
  else {
    assert(opcode <= PREFIXED_OP.lastTruncSat, 'unsupported WebAssembly instruction');
    return 'other';
  }
  return 'bulk-memory';
}

function meterFunction(code: ByteReader, { useOne, useForLength }: FuelCode): Buffer {
  const chunks: Uint8Array[] = [];
  let copied = 0;
  const insert = (offset: number, added: Buffer): void => {
    chunks.push(code.buffer.subarray(copied, offset), added);
    copied = offset;
  };
  // Each declaration of locals is a count and a type.
  skipIntegers(code, 2 * code.varint());
  insert(code.offset, useOne);
  while (code.remaining > 0) {
    const start = code.offset;
    const kind = readInstruction(code);
    if (kind === 'loop') insert(code.offset, useOne);
    else if (kind === 'bulk-memory') insert(start, useForLength);
  }
  return withSize([...chunks, code.buffer.subarray(copied)]);
}

/**
 * Each use runs `fuel -= units; if (fuel < 0) fuel = refuel(-fuel)`. It precedes the work, so a copy
 * that exceeds the budget never starts.
 *
 * WebAssembly cannot duplicate a value on the stack, so a length passes through a second global.
 */
function fuelCode(fuelGlobal: number, lengthGlobal: number, refuelFunction: number): FuelCode {
  const get = (global: number): number[] => [OP.globalGet, ...leb128(global)];
  const set = (global: number): number[] => [OP.globalSet, ...leb128(global)];
  const zero = [OP.i32Const, 0];
  const use = (units: number[]): number[] =>
    [
      [...get(fuelGlobal), ...units, OP.i32Sub, ...set(fuelGlobal)],
      [...get(fuelGlobal), ...zero, OP.i32LtS, OP.if, NO_RESULT],
      [...zero, ...get(fuelGlobal), OP.i32Sub],
      [OP.call, ...leb128(refuelFunction), ...set(fuelGlobal), OP.end],
    ].flat();
  const lengthInUnits = [...get(lengthGlobal), OP.i32Const, Math.log2(BYTES_PER_FUEL), OP.i32ShrU];
  return {
    useOne: Buffer.from(use([OP.i32Const, 1])),
    useForLength: Buffer.of(...set(lengthGlobal), ...use(lengthInUnits), ...get(lengthGlobal)),
  };
}

/**
 * @param binary - A trusted module that defines at least one global and imports none.
 * @param refuelFunction - Index of an imported `(i32) -> i32`. It receives the units that were missing,
 *   and returns the new amount of fuel or throws.
 * @param patch - Edits the content of each function, and of the sections that metering leaves alone.
 */
export function addMetering(
  binary: Buffer,
  refuelFunction: number,
  patch: (content: Buffer) => Buffer,
): Buffer {
  const output = [binary.subarray(0, HEADER_BYTES)];
  let fuelGlobal = 0;
  for (const module = new ByteReader(binary.subarray(HEADER_BYTES)); module.remaining > 0;) {
    const id = module.byte();
    const section = new ByteReader(module.bytes());
    let content: Buffer[];
    if (id === GLOBAL_SECTION) {
      fuelGlobal = section.varint();
      const newGlobal = Buffer.of(I32, MUTABLE, OP.i32Const, 0, OP.end);
      content = [
        Buffer.from(leb128(fuelGlobal + 2)),
        section.buffer.subarray(section.offset),
        newGlobal,
        newGlobal,
      ];
    } else if (id === CODE_SECTION) {
      const useFuel = fuelCode(fuelGlobal, fuelGlobal + 1, refuelFunction);
      content = [Buffer.from(leb128(section.varint()))];
      while (section.remaining > 0)
        content.push(meterFunction(new ByteReader(patch(section.bytes())), useFuel));
    } else content = [patch(section.buffer)];
    output.push(Buffer.of(id), withSize(content));
  }
  return Buffer.concat(output);
}
