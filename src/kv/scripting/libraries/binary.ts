/** Fixed-width numbers as latin1 text, for `struct` and `cmsgpack`. */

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

export function decodeNumber(
  text: string,
  { kind, size }: NumberFormat,
  littleEndian = false,
): number {
  const bytes = Buffer.from(text, 'latin1');
  if (!littleEndian) bytes.reverse();
  if (kind === 'float') return size === 4 ? bytes.readFloatLE() : bytes.readDoubleLE();
  const value = Buffer.concat([bytes], 8).readBigUInt64LE();
  return Number(kind === 'signed' ? BigInt.asIntN(8 * Math.min(size, 8), value) : value);
}
