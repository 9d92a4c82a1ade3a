/** Reads and writes UTF-8 in byte strings. A byte of invalid UTF-8 is a character of its own. */

import type { ByteKey } from '../../../common/bytes.js';

/** An invalid byte is read as this plus its value, and written back unchanged. */
const INVALID = 0x110000;
/** One more than the largest result of `codePointAt`. */
export const CODE_POINTS = INVALID + 0x100;

/** The number of bytes that a result of `codePointAt` stands for. */
export function sizeOf(code: number): number {
  if (code < 0x80 || code >= INVALID) return 1;
  return code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
}

export function codePointAt(text: ByteKey, offset: number): number {
  const first = text.charCodeAt(offset);
  if (first < 0x80) return first;
  const size = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
  if (first < 0xc2 || first > 0xf4 || offset + size > text.length) return INVALID + first;
  let code = first & (0x7f >> size);
  for (let i = 1; i < size; i++) {
    const byte = text.charCodeAt(offset + i);
    if ((byte & 0xc0) !== 0x80) return INVALID + first;
    code = (code << 6) | (byte & 0x3f);
  }
  const isSurrogate = code >= 0xd800 && code <= 0xdfff;
  return sizeOf(code) === size && !isSurrogate ? code : INVALID + first;
}

/** The offset after the character at `start`. */
export const characterEnd = (text: ByteKey, start: number): number =>
  start + sizeOf(codePointAt(text, start));

/** Writes a result of `codePointAt`, and returns the offset after it. */
export function putCodePoint(bytes: Uint8Array, offset: number, code: number): number {
  const size = sizeOf(code);
  let rest = code;
  for (let i = size - 1; i > 0; i--, rest >>= 6) bytes[offset + i] = 0x80 | (rest & 0x3f);
  bytes[offset] = size === 1 ? code & 0xff : ((0xf00 >> size) & 0xff) | rest;
  return offset + size;
}

export const isAsciiSpace = (byte: number): boolean =>
  byte === 0x20 || (byte >= 0x09 && byte <= 0x0d);
