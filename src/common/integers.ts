/** Big-endian fixed-width unsigned integers for store records, up to 2^53 − 1. */

const TWO_POW_32 = 0x1_0000_0000;

/** Seven bytes hold every safe integer with three bits to spare. */
export const UINT56_BYTES = 7;

export function putUint56(target: Uint8Array, offset: number, value: number): void {
  const high = Math.floor(value / TWO_POW_32);
  const low = value >>> 0;
  target[offset] = high >>> 16;
  target[offset + 1] = high >>> 8;
  target[offset + 2] = high;
  target[offset + 3] = low >>> 24;
  target[offset + 4] = low >>> 16;
  target[offset + 5] = low >>> 8;
  target[offset + 6] = low;
}

/** Corrupt input can yield an unsafe integer, so callers must validate the result. */
export function getUint56(source: Uint8Array, offset: number): number {
  const high =
    ((source[offset] as number) << 16) |
    ((source[offset + 1] as number) << 8) |
    (source[offset + 2] as number);
  return high * TWO_POW_32 + getUint32(source, offset + 3);
}

export function putUint32(target: Uint8Array, offset: number, value: number): void {
  target[offset] = value >>> 24;
  target[offset + 1] = value >>> 16;
  target[offset + 2] = value >>> 8;
  target[offset + 3] = value;
}

export function getUint32(source: Uint8Array, offset: number): number {
  return (
    (((source[offset] as number) << 24) |
      ((source[offset + 1] as number) << 16) |
      ((source[offset + 2] as number) << 8) |
      (source[offset + 3] as number)) >>>
    0
  );
}

/** For integers inside keys, where byte order must match numeric order. */
export function putUint64(target: Uint8Array, offset: number, value: number): void {
  putUint32(target, offset, Math.floor(value / TWO_POW_32));
  putUint32(target, offset + 4, value >>> 0);
}

export function getUint64(source: Uint8Array, offset: number): number {
  return getUint32(source, offset) * TWO_POW_32 + getUint32(source, offset + 4);
}

/** Encodes an unsigned integer as up to eight Latin-1 characters, which sort like the numbers. */
export function encodeUint(value: number, width: number): string {
  const high = Math.floor(value / TWO_POW_32);
  const low = value >>> 0;
  // biome-ignore format: one word per row.
  return String.fromCharCode(
    high >>> 24, (high >>> 16) & 0xff, (high >>> 8) & 0xff, high & 0xff,
    low >>> 24, (low >>> 16) & 0xff, (low >>> 8) & 0xff, low & 0xff,
  ).slice(8 - width);
}

/** Decodes the output of `encodeUint` at an offset of `text`. */
export function decodeUint(text: string, offset: number, width: number): number {
  let value = 0;
  for (let i = 0; i < width; i++) value = value * 256 + text.charCodeAt(offset + i);
  return value;
}

/** The MurmurHash3 32-bit finalizer (A. Appleby). Returns a signed integer. */
export function mix32(word: number): number {
  let h = word ^ (word >>> 16);
  h = Math.imul(h, 0x85ebca6b);
  h ^= h >>> 13;
  h = Math.imul(h, 0xc2b2ae35);
  return h ^ (h >>> 16);
}

/** Digests are sums modulo 2^52, so adding two of them stays within the safe integer range. */
export const DIGEST_MODULUS = 2 ** 52;

export function digestPlus(digest: number, crc: number): number {
  const sum = digest + crc;
  return sum >= DIGEST_MODULUS ? sum - DIGEST_MODULUS : sum;
}

export function digestMinus(digest: number, crc: number): number {
  const difference = digest - crc;
  return difference < 0 ? difference + DIGEST_MODULUS : difference;
}
