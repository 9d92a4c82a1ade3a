/**
 * Edits to the machine code of the pinned Lua build, which are applied when it is loaded. To see the
 * code around one, run WABT's `wasm-objdump -d` on `liblua5.1.wasm`.
 *
 * @see docs/internals/execution.md#lua
 */
import { NO_RESULT, OP, PREFIXED_OP } from './opcodes.js';

/** Replaces a sequence of bytes that occurs exactly once in the module. */
interface Patch {
  readonly from: Buffer;
  readonly to: Buffer;
}

type Code = number | readonly Code[];

const assemble = (...code: Code[]): Buffer =>
  Buffer.concat(
    code.map((part) => (typeof part === 'number' ? Buffer.of(part) : assemble(...part))),
  );

function signedLeb128(value: bigint): Code {
  const low = Number(value & 0x7fn);
  return value >= -64n && value < 64n ? low : [0x80 | low, signedLeb128(value >> 7n)];
}

const get = (local: number): Code => [OP.localGet, local];
const set = (local: number): Code => [OP.localSet, local];
const i32 = (value: number): Code => [OP.i32Const, signedLeb128(BigInt(value))];
const i64 = (value: bigint): Code => [OP.i64Const, signedLeb128(BigInt.asIntN(64, value))];
/** An unaligned load, at an offset below 128 from the address on the stack. */
const load = (opcode: number, offset: number): Code => [opcode, 0, offset];

/**
 * Fixes CVE-2014-5461. A vararg call copies the named parameters, so `luaD_precall` must reserve
 * `p->maxstacksize + p->numparams` slots.
 */
function reserveNamedParameters(): Patch {
  const proto = 11;
  const maxStackSize = [OP.localTee, proto, load(OP.i32Load8U, 75)];
  const numParams = [get(proto), load(OP.i32Load8U, 73)];
  const keepSlots = [OP.localTee, 6];
  return {
    from: assemble(maxStackSize, keepSlots),
    to: assemble(maxStackSize, numParams, OP.i32Add, keepSlots),
  };
}

/** Lowers the initial memory from 321 pages to 80, so that more interpreters fit in the pool. */
const LESS_INITIAL_MEMORY: Patch = {
  from: Buffer.from('0101c102808002', 'hex'),
  to: Buffer.from('010150808002', 'hex'),
};

/** Up to this length, a string has the same hash as in Redis, and so the same place in `pairs`. */
const MAX_BYTEWISE_LENGTH = 64;
const BLOCK_BYTES = 32;
/** 2^64 divided by the golden ratio (Knuth, TAOCP volume 3, section 6.4). */
const HASH_MULTIPLIER = 0x9e3779b97f4a7c15n;

/**
 * Makes `luaS_newlstr` hash every byte, as Redis does. Lua 5.1 interns all strings but samples at most
 * 31 bytes of each, so strings that differ only elsewhere share a chain and take quadratic time.
 *
 * Lua's loop runs backwards and uses one unit of fuel per byte, which would make a long command of any
 * script with a large value. A faster loop therefore comes first:
 *
 * ```c
 * while (remaining > MAX_BYTEWISE_LENGTH) {
 *   remaining -= BLOCK_BYTES;
 *   uint64_t state = hash, *words = text + remaining;
 *   for (i = 0; i < 4; i++) state = mix(state ^ words[i]);
 *   hash = mix(state);
 * }
 * ```
 */
function hashWholeStrings(): Patch {
  // The function's locals.
  const [text, length, remaining, hash, skippedBytes, stride] = [1, 2, 3, 5, 4, 6];
  const mix = [i64(HASH_MULTIPLIER), OP.i64Mul, i64(32n), OP.i64Rotl];
  const block = [get(text), get(remaining), OP.i32Add];
  const hashBlocks = [
    [OP.loop, NO_RESULT],
    [get(remaining), i32(MAX_BYTEWISE_LENGTH), OP.i32GtU, OP.if, NO_RESULT],
    [get(remaining), i32(BLOCK_BYTES), OP.i32Sub, set(remaining)],
    [get(hash), OP.i64ExtendI32U],
    [0, 8, 16, 24].map((offset) => [block, load(OP.i64Load, offset), OP.i64Xor, mix]),
    [mix, OP.i32WrapI64, set(hash)],
    [OP.br, 1, OP.end, OP.end],
  ];
  const initialize = [
    [OP.localTee, skippedBytes, i32(-1), OP.i32Xor, set(stride)],
    [get(length), OP.localTee, remaining, set(hash)],
  ];
  return {
    from: assemble(get(length), i32(5), OP.i32ShrU, initialize),
    to: assemble(i32(0), initialize, hashBlocks),
  };
}

/**
 * Makes `lua_tointeger` return the lowest integer for NaN, as x86-64 does, instead of 0. Other numbers
 * saturate, so a position such as 2^53 means "beyond the end", as with 64 bits.
 */
function convertNanToLowestInteger(): Patch {
  const [value, frame] = [1, 2];
  const number = [get(value), OP.f64Load, 3, 0];
  const truncated = [number, OP.prefix, PREFIXED_OP.i32TruncSatF64S];
  const isNotNan = [number, number, OP.f64Eq];
  const epilogue = [OP.end, get(frame), i32(16)];
  return {
    from: assemble(truncated, epilogue),
    to: assemble(truncated, i32(-(2 ** 31)), isNotNan, OP.select, epilogue),
  };
}

export const PATCHES: readonly Patch[] = [
  reserveNamedParameters(),
  LESS_INITIAL_MEMORY,
  hashWholeStrings(),
  convertNanToLowestInteger(),
];
