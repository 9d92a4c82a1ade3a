/** The checksums of stored and transmitted data. */
import { crc32 as zlibCrc32 } from 'node:zlib';

/** CRC-32 (IEEE 802.3), continued from `seed`; native code, about 1 GB/s. */
export function crc32(bytes: Uint8Array, seed = 0): number {
  // zlib treats empty input as a request for the initial CRC value and ignores the seed.
  return bytes.length === 0 ? seed : zlibCrc32(bytes, seed);
}

/**
 * CRC-64/Jones (reflected, initial value 0), which Redis appends to DUMP payloads. Computed in two
 * 32-bit halves, because BigInt arithmetic would take a second for a large value.
 */
const POLYNOMIAL_HIGH = 0x95ac9329;
const POLYNOMIAL_LOW = 0xac4bc9b5;

/** Entry `256 * n + byte` is the CRC of the byte followed by n zeros ("slicing-by-8", Kounavis and Berry). */
const HIGH = new Int32Array(8 * 256);
const LOW = new Int32Array(8 * 256);
for (let entry = 0; entry < HIGH.length; entry++) {
  let high = entry < 256 ? 0 : (HIGH[entry - 256] as number);
  let low = entry < 256 ? entry : (LOW[entry - 256] as number);
  for (let bit = 0; bit < 8; bit++) {
    const odd = (low & 1) === 1;
    low = (low >>> 1) | ((high & 1) << 31);
    high >>>= 1;
    if (odd) {
      low ^= POLYNOMIAL_LOW;
      high ^= POLYNOMIAL_HIGH;
    }
  }
  HIGH[entry] = high;
  LOW[entry] = low;
}

/** One half of the CRC of a little-endian word that `zeros` zero bytes follow. */
const lookUpWord = (table: Int32Array, word: number, zeros: number): number =>
  (table[256 * (zeros + 3) + (word & 0xff)] as number) ^
  (table[256 * (zeros + 2) + ((word >>> 8) & 0xff)] as number) ^
  (table[256 * (zeros + 1) + ((word >>> 16) & 0xff)] as number) ^
  (table[256 * zeros + (word >>> 24)] as number);

/** CRC-64/Jones, continued from `seed`. */
export function crc64(bytes: Uint8Array, seed = 0n): bigint {
  let high = Number(seed >> 32n) | 0;
  let low = Number(seed & 0xffffffffn) | 0;
  const words = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let i = 0;
  for (const last = bytes.length - 8; i <= last; i += 8) {
    const first = low ^ words.getInt32(i, true);
    const second = high ^ words.getInt32(i + 4, true);
    low = lookUpWord(LOW, first, 4) ^ lookUpWord(LOW, second, 0);
    high = lookUpWord(HIGH, first, 4) ^ lookUpWord(HIGH, second, 0);
  }
  for (; i < bytes.length; i++) {
    const index = (low ^ (bytes[i] as number)) & 0xff;
    low = ((low >>> 8) | (high << 24)) ^ (LOW[index] as number);
    high = (high >>> 8) ^ (HIGH[index] as number);
  }
  return (BigInt(high >>> 0) << 32n) | BigInt(low >>> 0);
}
