/** Fixed-width numbers, for `struct` and `cmsgpack`. */

export interface NumberFormat {
  readonly kind: 'signed' | 'unsigned' | 'float';
  /** In bytes. Integers wider than 8 bytes are padded with zeros. */
  readonly size: number;
}

/** Execution budget for encoding or decoding one value. */
export const VALUE_STEPS = 50;

/** Truncates like a C cast on x86-64, where a value out of range becomes the lowest integer. */
export const toInt64 = (value: number): bigint =>
  Math.abs(value) < 2 ** 63 ? BigInt(Math.trunc(value)) : -(2n ** 63n);

export const toUint64 = (value: number): bigint =>
  value >= 2 ** 63 && value < 2 ** 64 ? BigInt(value) : BigInt.asUintN(64, toInt64(value));

export function encodeNumber(
  value: number,
  { kind, size }: NumberFormat,
  littleEndian = false,
): string {
  const padded = Buffer.allocUnsafe(Math.max(size, 8)).fill(0);
  if (kind !== 'float') padded.writeBigUInt64LE(toUint64(value));
  else if (size === 4) padded.writeFloatLE(value);
  else padded.writeDoubleLE(value);
  const bytes = padded.subarray(0, size);
  return (littleEndian ? bytes : bytes.reverse()).toString('latin1');
}

const word = new DataView(new ArrayBuffer(8));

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
