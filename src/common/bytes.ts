/** A byte string usable as a Map key. Latin-1 is lossless and takes one byte per character. */
export type ByteKey = string;

export const asBuffer = (bytes: Uint8Array): Buffer =>
  Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);

export const toByteKey = (bytes: Uint8Array): ByteKey => asBuffer(bytes).toString('latin1');
/** Up to this length, a loop is faster than a native call. */
const SHORT_STRING = 32;

/** Writes a latin1 string into a buffer that has room for it. */
export function putLatin1(to: Buffer, offset: number, text: ByteKey): void {
  if (text.length > SHORT_STRING) to.write(text, offset, 'latin1');
  else for (let i = 0; i < text.length; i++) to[offset + i] = text.charCodeAt(i);
}

/** Copies a range, which must lie within `source`. */
export function copyRange(source: Buffer, start: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length);
  if (length > 2 * SHORT_STRING) source.copy(bytes, 0, start, start + length);
  else for (let i = 0; i < length; i++) bytes[i] = source[start + i] as number;
  return bytes;
}

export function fromByteKey(key: ByteKey): Buffer {
  const bytes = Buffer.allocUnsafe(key.length);
  putLatin1(bytes, 0, key);
  return bytes;
}

/** Copies bytes, so that long-lived data does not pin a socket or stream buffer. */
export const copyBytes = (bytes: Uint8Array): Buffer => Buffer.from(bytes);

export const EMPTY_BYTES: Uint8Array = new Uint8Array(0);

/** Bytes to write at an offset of a string. */
export interface Patch {
  readonly offset: number;
  readonly bytes: Uint8Array;
}

/** Returns a patched copy of `value`, padded with zeros where a patch starts beyond its end. */
export function applyPatches(value: Uint8Array, patches: readonly Patch[]): Uint8Array {
  if (patches.length === 0) return value;
  const length = patches.reduce(
    (max, { offset, bytes }) => Math.max(max, offset + bytes.length),
    value.length,
  );
  const patched = Buffer.concat([value], length);
  for (const { offset, bytes } of patches) patched.set(bytes, offset);
  return patched;
}
