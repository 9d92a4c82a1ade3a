/**
 * Adds fuel metering to a WebAssembly module. Every function call and loop iteration uses one unit
 * of fuel, and an imported function is asked for more when it runs out. Unlike Lua's instruction
 * hook, this also interrupts C code such as the pattern matcher.
 *
 * @see WebAssembly Core Specification 2.0, chapter 5 (binary format)
 */
import { assert } from '../../common/assert.js';
import { ByteReader } from '../../common/byte-codec.js';
import { NO_RESULT, OP } from './opcodes.js';

const HEADER_BYTES = 8;
const GLOBAL_SECTION = 6;
const CODE_SECTION = 10;
const I32 = 0x7f;
const MUTABLE = 1;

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

function skipImmediates(code: ByteReader, opcode: number): void {
  if (hasOneImmediate(opcode)) skipIntegers(code, 1);
  else if (opcode === OP.callIndirect || (opcode >= OP.firstLoad && opcode <= OP.lastStore))
    skipIntegers(code, 2);
  else if (opcode === OP.brTable) skipIntegers(code, code.varint() + 1);
  else if (opcode === OP.f32Const) code.advance(4);
  else if (opcode === OP.f64Const) code.advance(8);
  else assert(opcode <= OP.lastNumeric, 'unsupported WebAssembly instruction');
}

function meterFunction(code: ByteReader, useFuel: Buffer): Buffer {
  // Each declaration of locals is a count and a type.
  skipIntegers(code, 2 * code.varint());
  const chunks = [code.buffer.subarray(0, code.offset), useFuel];
  let copied = code.offset;
  while (code.remaining > 0) {
    const opcode = code.byte();
    skipImmediates(code, opcode);
    if (opcode !== OP.loop) continue;
    chunks.push(code.buffer.subarray(copied, code.offset), useFuel);
    copied = code.offset;
  }
  return withSize([...chunks, code.buffer.subarray(copied)]);
}

/** The code for `if (fuel == 0) fuel = refuel(); fuel -= 1`. */
function useFuelCode(fuelGlobal: number, refuelFunction: number): Buffer {
  const get = [OP.globalGet, ...leb128(fuelGlobal)];
  const set = [OP.globalSet, ...leb128(fuelGlobal)];
  const refuel = [OP.if, NO_RESULT, OP.call, ...leb128(refuelFunction), ...set, OP.end];
  return Buffer.of(...get, OP.i32Eqz, ...refuel, ...get, OP.i32Const, 1, OP.i32Sub, ...set);
}

/**
 * @param binary - A trusted module that defines at least one global and imports none.
 * @param refuelFunction - Index of an imported `() -> i32` that returns more fuel or throws.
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
      content = [
        Buffer.from(leb128(fuelGlobal + 1)),
        section.buffer.subarray(section.offset),
        Buffer.of(I32, MUTABLE, OP.i32Const, 0, OP.end),
      ];
    } else if (id === CODE_SECTION) {
      const useFuel = useFuelCode(fuelGlobal, refuelFunction);
      content = [Buffer.from(leb128(section.varint()))];
      while (section.remaining > 0)
        content.push(meterFunction(new ByteReader(patch(section.bytes())), useFuel));
    } else content = [patch(section.buffer)];
    output.push(Buffer.of(id), withSize(content));
  }
  return Buffer.concat(output);
}
