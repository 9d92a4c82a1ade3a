/**
 * HyperLogLogs in Redis's string format. The 16-byte header holds "HYLL", the encoding, three zeros
 * and the cached cardinality (top bit set if stale). It is followed by 16384 6-bit registers or
 * their sparse, run-length encoding:
 *
 * - `00xxxxxx`: x + 1 zeros
 * - `01xxxxxx yyyyyyyy`: xy + 1 zeros
 * - `1vvvvvxx`: x + 1 registers of value v + 1
 *
 * Updates split and merge runs exactly as Redis does, so the same elements produce the same bytes.
 *
 * Uses the same estimator as Redis: Otmar Ertl, "New cardinality estimation algorithms for
 * HyperLogLog sketches", 2017, section 4.
 */
import { asBuffer } from '../../common/bytes.js';

const M = 0xc6a4a7935bd1e995n;
const SHIFT = 47n;

const u64 = (value: bigint): bigint => BigInt.asUintN(64, value);

/** MurmurHash64A (Austin Appleby), little-endian, as Redis's HyperLogLogs use it. */
function murmur64(bytes: Uint8Array, seed: bigint): bigint {
  const input = asBuffer(bytes);
  const alignedLength = input.length - (input.length % 8);
  let hash = seed ^ u64(BigInt(input.length) * M);
  for (let offset = 0; offset < alignedLength; offset += 8) {
    let block = u64(input.readBigUInt64LE(offset) * M);
    block ^= block >> SHIFT;
    hash = u64((hash ^ u64(block * M)) * M);
  }
  if (alignedLength < input.length) {
    let tail = 0n;
    for (let offset = input.length - 1; offset >= alignedLength; offset--) {
      tail = (tail << 8n) | BigInt(input[offset] as number);
    }
    hash = u64((hash ^ tail) * M);
  }
  hash = u64((hash ^ (hash >> SHIFT)) * M);
  return hash ^ (hash >> SHIFT);
}

export const REGISTERS = 16_384;
const MAX_SPARSE_VALUE = 32;
const MAX_VALUE_RUN = 4;
const MAX_SHORT_ZEROS = 64;
/** Number of runs considered for merging, starting at the run before the change. */
const MAX_RUNS_TO_MERGE = 5;

interface Run {
  readonly value: number;
  readonly length: number;
  readonly bytes: number;
}

function runAt(bytes: Uint8Array, offset: number): Run {
  const first = bytes[offset] as number;
  if ((first & 0x80) !== 0) {
    return { value: ((first >> 2) & 0x1f) + 1, length: (first & 3) + 1, bytes: 1 };
  }
  if ((first & 0x40) === 0) return { value: 0, length: (first & 0x3f) + 1, bytes: 1 };
  return { value: 0, length: (((first & 0x3f) << 8) | (bytes[offset + 1] ?? 0)) + 1, bytes: 2 };
}

function encodeRun(value: number, length: number): number[] {
  if (length === 0) return [];
  if (value > 0) return [0x80 | ((value - 1) << 2) | (length - 1)];
  if (length <= MAX_SHORT_ZEROS) return [length - 1];
  return [0x40 | ((length - 1) >> 8), (length - 1) & 0xff];
}

export const emptySparse = (): Buffer => Buffer.from(encodeRun(0, REGISTERS));

/** Locates a register's run and the previous run. Returns null if the encoding is corrupt. */
function findRun(sparse: Uint8Array, register: number) {
  let offset = 0;
  let first = 0;
  let previousOffset = 0;
  while (offset < sparse.length) {
    const run = runAt(sparse, offset);
    if (register < first + run.length) return { offset, first, previousOffset, run };
    previousOffset = offset;
    offset += run.bytes;
    first += run.length;
  }
  return null;
}

/** Merges adjacent runs of equal value while the result fits in one byte. */
function mergeRuns(sparse: Buffer, from: number): Buffer {
  let bytes = sparse;
  let offset = from;
  for (let remaining = MAX_RUNS_TO_MERGE; remaining > 0 && offset < bytes.length; remaining--) {
    const run = runAt(bytes, offset);
    const next = run.value > 0 && offset + 1 < bytes.length ? runAt(bytes, offset + 1) : null;
    const length = run.length + (next?.length ?? 0);
    if (next?.value !== run.value || length > MAX_VALUE_RUN) {
      offset += run.bytes;
      continue;
    }
    const joined = Buffer.from(encodeRun(run.value, length));
    bytes = Buffer.concat([bytes.subarray(0, offset), joined, bytes.subarray(offset + 2)]);
  }
  return bytes;
}

/**
 * Raises a register to at least `value`.
 *
 * @returns The new encoding, the same buffer if unchanged, `dense` if the result needs the dense
 *   encoding, or null if the input is corrupt.
 */
export function raiseSparseRegister(
  sparse: Buffer,
  register: number,
  value: number,
  maxBytes: number,
): Buffer | 'dense' | null {
  if (value > MAX_SPARSE_VALUE) return 'dense';
  const found = findRun(sparse, register);
  if (found === null) return null;
  const { offset, first, previousOffset, run } = found;
  if (run.value >= value) return sparse;
  const replacement = [
    ...encodeRun(run.value, register - first),
    ...encodeRun(value, 1),
    ...encodeRun(run.value, first + run.length - 1 - register),
  ];
  const growth = replacement.length - run.bytes;
  if (growth > 0 && sparse.length + growth > maxBytes) return 'dense';
  const rest = sparse.subarray(offset + run.bytes);
  return mergeRuns(
    Buffer.concat([sparse.subarray(0, offset), Buffer.from(replacement), rest]),
    previousOffset,
  );
}

const MAGIC = Buffer.from('HYLL', 'latin1');
const HEADER_BYTES = 16;
const ENCODING_OFFSET = 4;
const CARDINALITY_MSB_OFFSET = 15;
const DENSE = 0;
const SPARSE = 1;
const REGISTER_BITS = 6;
const DENSE_BYTES = HEADER_BYTES + (REGISTERS * REGISTER_BITS) / 8;
/** Size at which sparse converts to dense; Redis's default hll-sparse-max-bytes. */
const MAX_SPARSE_BYTES = 3000;
const SEED = 0xadc83b19n;
const INDEX_BITS = 14n;
/** Hash bits left after the register index. A register is at most `HASH_BITS + 1`. */
const HASH_BITS = 50;
const ALPHA = 0.7213475204444817;

/** Checks the header and length only. */
export function isHyperLogLog(value: Uint8Array): boolean {
  if (value.length < HEADER_BYTES || !asBuffer(value).subarray(0, 4).equals(MAGIC)) return false;
  const encoding = value[ENCODING_OFFSET] as number;
  return encoding === SPARSE || (encoding === DENSE && value.length === DENSE_BYTES);
}

export const isDense = (value: Uint8Array): boolean => value[ENCODING_OFFSET] === DENSE;

export function emptyHyperLogLog(): Buffer {
  const header = Buffer.alloc(HEADER_BYTES);
  MAGIC.copy(header);
  header[ENCODING_OFFSET] = SPARSE;
  return Buffer.concat([header, emptySparse()]);
}

/** Marks the cached cardinality as stale, in place. */
export function invalidateCardinality(value: Buffer): void {
  value[CARDINALITY_MSB_OFFSET] = (value[CARDINALITY_MSB_OFFSET] as number) | 0x80;
}

function denseAt(value: Uint8Array, register: number): number {
  const bit = register * REGISTER_BITS;
  const offset = HEADER_BYTES + Math.floor(bit / 8);
  const pair = (value[offset] as number) | ((value[offset + 1] ?? 0) << 8);
  return (pair >> (bit % 8)) & 0x3f;
}

function putDense(value: Buffer, register: number, count: number): void {
  const bit = register * REGISTER_BITS;
  const offset = HEADER_BYTES + Math.floor(bit / 8);
  const shift = bit % 8;
  const pair = (value[offset] as number) | ((value[offset + 1] ?? 0) << 8);
  const next = (pair & ~(0x3f << shift)) | (count << shift);
  value[offset] = next & 0xff;
  if (offset + 1 < value.length) value[offset + 1] = next >> 8;
}

/** Returns one byte per register, or null if the sparse encoding is corrupt. */
export function decodeRegisters(value: Uint8Array): Uint8Array | null {
  const registers = new Uint8Array(REGISTERS);
  if (isDense(value)) {
    // Three bytes hold four registers.
    for (let i = 0, at = HEADER_BYTES; i < REGISTERS; at += 3) {
      let bits =
        (value[at] as number) |
        ((value[at + 1] as number) << 8) |
        ((value[at + 2] as number) << 16);
      for (const end = i + 4; i < end; bits >>= REGISTER_BITS) registers[i++] = bits & 0x3f;
    }
    return registers;
  }
  let register = 0;
  for (let offset = HEADER_BYTES; offset < value.length;) {
    const run = runAt(value, offset);
    if (register + run.length > REGISTERS) return null;
    registers.fill(run.value, register, register + run.length);
    register += run.length;
    offset += run.bytes;
  }
  return register === REGISTERS ? registers : null;
}

/** Converts to the dense encoding. Returns null if the input is corrupt. */
function toDense(value: Buffer): Buffer | null {
  const registers = decodeRegisters(value);
  return registers && encodeDense(value, registers);
}

/** Returns a dense value with the header of `value`, and these registers. */
export function encodeDense(value: Buffer, registers: Uint8Array): Buffer {
  const dense = Buffer.alloc(DENSE_BYTES);
  value.copy(dense, 0, 0, HEADER_BYTES);
  dense[ENCODING_OFFSET] = DENSE;
  for (let i = 0, at = HEADER_BYTES; i < REGISTERS; i += 4) {
    let bits = 0;
    for (let j = 3; j >= 0; j--) bits = (bits << REGISTER_BITS) | (registers[i + j] as number);
    for (const end = at + 3; at < end; bits >>= 8) dense[at++] = bits;
  }
  return dense;
}

/**
 * Raises one register. Returns the same object if unchanged, or null if the input is corrupt. A
 * dense value is modified in place and returned as a new view.
 */
export function raiseRegister(value: Buffer, register: number, count: number): Buffer | null {
  if (value[ENCODING_OFFSET] === SPARSE) {
    const sparse = value.subarray(HEADER_BYTES);
    const raised = raiseSparseRegister(sparse, register, count, MAX_SPARSE_BYTES - HEADER_BYTES);
    if (raised === null) return null;
    if (raised === sparse) return value;
    if (raised !== 'dense') return Buffer.concat([value.subarray(0, HEADER_BYTES), raised]);
    const dense = toDense(value);
    return dense === null ? null : raiseRegister(dense, register, count);
  }
  if (denseAt(value, register) >= count) return value;
  putDense(value, register, count);
  return value.subarray(0);
}

/** Returns the register that an element maps to, and its value for that register. */
export function hashElement(element: Uint8Array): { register: number; count: number } {
  const hash = murmur64(element, SEED);
  const register = Number(hash & (BigInt(REGISTERS) - 1n));
  let rest = hash >> INDEX_BITS;
  let count = 1;
  while (count <= HASH_BITS && (rest & 1n) === 0n) {
    rest >>= 1n;
    count++;
  }
  return { register, count };
}

function sigma(fraction: number): number {
  if (fraction === 1) return Number.POSITIVE_INFINITY;
  let x = fraction;
  let y = 1;
  let z = x;
  for (let before = Number.NaN; z !== before;) {
    x *= x;
    before = z;
    z += x * y;
    y += y;
  }
  return z;
}

function tau(fraction: number): number {
  if (fraction === 0 || fraction === 1) return 0;
  let x = fraction;
  let y = 1;
  let z = 1 - x;
  for (let before = Number.NaN; z !== before;) {
    x = Math.sqrt(x);
    before = z;
    y *= 0.5;
    z -= (1 - x) ** 2 * y;
  }
  return z / 3;
}

/** Estimates the cardinality. */
export function estimate(registers: Uint8Array): number {
  const histogram = new Float64Array(64);
  for (let i = 0; i < REGISTERS; i++) (histogram[registers[i] as number] as number)++;
  const m = REGISTERS;
  let z = m * tau((m - (histogram[HASH_BITS + 1] as number)) / m);
  for (let j = HASH_BITS; j >= 1; j--) z = (z + (histogram[j] as number)) * 0.5;
  z += m * sigma((histogram[0] as number) / m);
  return Math.round((ALPHA * m * m) / z);
}
