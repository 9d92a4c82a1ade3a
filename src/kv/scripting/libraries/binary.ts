/** Fixed-width numbers, for `struct` and `cmsgpack`. */

import type { ByteWriter } from '../../../common/byte-codec.js';

export interface NumberFormat {
  readonly kind: 'signed' | 'unsigned' | 'float';
  /** In bytes. Integers wider than 8 bytes are padded with zeros. */
  readonly size: number;
}

/** Execution budget for encoding or decoding one value. */
export const VALUE_STEPS = 20;

/** Truncates like a C cast on x86-64, where a value out of range becomes the lowest integer. */
export const toInt64 = (value: number): bigint =>
  Math.abs(value) < 2 ** 63 ? BigInt(Math.trunc(value)) : -(2n ** 63n);

export const toUint64 = (value: number): bigint =>
  value >= 2 ** 63 && value < 2 ** 64 ? BigInt(value) : BigInt.asUintN(64, toInt64(value));

const word = new DataView(new ArrayBuffer(8));

export function writeNumber(
  out: ByteWriter,
  value: number,
  { kind, size }: NumberFormat,
  littleEndian = false,
): void {
  if (kind !== 'float') word.setBigUint64(0, toUint64(value), true);
  else if (size === 4) word.setFloat32(0, value, true);
  else word.setFloat64(0, value, true);
  for (let i = 0; i < size; i++) {
    const significance = littleEndian ? i : size - 1 - i;
    out.byte(significance < 8 ? word.getUint8(significance) : 0);
  }
}

/** The number must lie within `bytes`. */
export function decodeNumber(
  bytes: Buffer,
  offset: number,
  { kind, size }: NumberFormat,
  littleEndian = false,
): number {
  const width = Math.min(size, 8);
  const byteAt = (i: number) => bytes[offset + (littleEndian ? i : size - 1 - i)] as number;
  const padding = kind === 'signed' && size > 0 && byteAt(width - 1) >= 0x80 ? 0xff : 0;
  for (let i = 0; i < 8; i++) word.setUint8(i, i < width ? byteAt(i) : padding);
  if (kind === 'float') return size === 4 ? word.getFloat32(0, true) : word.getFloat64(0, true);
  const high = kind === 'signed' ? word.getInt32(4, true) : word.getUint32(4, true);
  return high * 2 ** 32 + word.getUint32(0, true);
}
