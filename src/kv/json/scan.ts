/** Finds the boundaries of values in canonical JSON text (see `node.ts`), without validating it. */

export const QUOTE = 0x22;
export const COMMA = 0x2c;
export const COLON = 0x3a;
export const OPEN_ARRAY = 0x5b;
export const BACKSLASH = 0x5c;
export const CLOSE_ARRAY = 0x5d;
export const OPEN_OBJECT = 0x7b;
export const CLOSE_OBJECT = 0x7d;

/** Bytes that these functions scan in one step of the execution budget. */
export const SCANNED_BYTES_PER_STEP = 4;

export const isOpening = (byte: number | undefined): boolean =>
  byte === OPEN_ARRAY || byte === OPEN_OBJECT;
export const isClosing = (byte: number | undefined): boolean =>
  byte === CLOSE_ARRAY || byte === CLOSE_OBJECT;

// V8 inlines local constants but loads exported ones on each use, which slows the loops below.
const LOCAL_QUOTE = QUOTE;
const LOCAL_BACKSLASH = BACKSLASH;

/** How each byte outside a string changes the nesting depth. */
const DEPTH_CHANGES = new Int8Array(256).map(
  (_, byte) => Number(isOpening(byte)) - Number(isClosing(byte)),
);

/** Returns the offset after the string whose opening quote is at `start`. */
export function stringEnd(text: Buffer, start: number): number {
  const { length } = text;
  let offset = start + 1;
  while (offset < length) {
    const byte = text[offset++];
    if (byte === LOCAL_QUOTE) break;
    if (byte === LOCAL_BACKSLASH) offset++;
  }
  return offset;
}

/** Returns the offset after the value that begins at `start`. */
export function valueEnd(text: Buffer, start: number): number {
  const { length } = text;
  let depth = 0;
  let offset = start;
  while (offset < length) {
    const byte = text[offset]!;
    if (byte === LOCAL_QUOTE) {
      offset = stringEnd(text, offset);
      continue;
    }
    depth += DEPTH_CHANGES[byte]!;
    if (depth < 0 || (depth === 0 && byte === COMMA)) break;
    offset++;
  }
  return offset;
}

/** Returns how many levels of arrays and objects the text has: 0 for a scalar, 1 for `[]`. */
export function nestingDepth(text: Buffer): number {
  let depth = 0;
  let maxDepth = 0;
  for (let offset = 0; offset < text.length;) {
    const byte = text[offset];
    if (isOpening(byte)) maxDepth = Math.max(maxDepth, ++depth);
    else if (isClosing(byte)) depth--;
    offset = byte === QUOTE ? stringEnd(text, offset) : offset + 1;
  }
  return maxDepth;
}
