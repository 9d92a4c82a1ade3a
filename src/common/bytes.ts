/** A byte string usable as a Map key. Latin-1 is lossless and takes one byte per character. */
export type ByteKey = string;

export const asBuffer = (bytes: Uint8Array): Buffer =>
  Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);

/** Up to this length, a loop is faster than a native call. */
const SHORT_STRING = 32;

/** A reused array of character codes for each short length. */
const charCodes = Array.from({ length: SHORT_STRING + 1 }, (_, length) =>
  Array.from({ length }, () => 0),
);

/** Reads the range `start <= offset < end`, which must lie within `bytes`, as a latin1 string. */
export function getLatin1(bytes: Uint8Array, start: number, end: number): ByteKey {
  if (end - start > SHORT_STRING) return asBuffer(bytes).toString('latin1', start, end);
  const codes = charCodes[end - start] as number[];
  for (let i = 0; i < codes.length; i++) codes[i] = bytes[start + i] as number;
  return String.fromCharCode.apply(null, codes);
}

export const toByteKey = (bytes: Uint8Array): ByteKey => getLatin1(bytes, 0, bytes.length);

/** Writes a latin1 string into a buffer that has room for it. */
export function putLatin1(to: Buffer, offset: number, text: ByteKey): void {
  if (text.length > SHORT_STRING) to.write(text, offset, 'latin1');
  else for (let i = 0; i < text.length; i++) to[offset + i] = text.charCodeAt(i);
}

/** Writes the range `start <= index < end` of `from` into a buffer that has room. Returns the offset after it. */
export function putBytes(
  to: Uint8Array,
  at: number,
  from: Uint8Array,
  start: number,
  end: number,
): number {
  const length = end - start;
  if (length > SHORT_STRING && length === from.length) to.set(from, at);
  // A part needs a view, whose allocation pays off later.
  else if (length > 2 * SHORT_STRING) to.set(from.subarray(start, end), at);
  else for (let i = 0; i < length; i++) to[at + i] = from[start + i] as number;
  return at + length;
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
