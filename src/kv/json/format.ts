/** Builds canonical JSON text, spelled as RedisJSON spells it, and formats it for display. */

import { asBuffer, fromByteKey, toByteKey } from '../../common/bytes.js';
import { BYTES_PER_STEP } from '../handler/budget.js';
import { type JsonNumber, type Meter, NODE_STEPS } from './node.js';
import {
  CLOSE_ARRAY,
  CLOSE_OBJECT,
  COLON,
  COMMA,
  isClosing,
  isOpening,
  OPEN_ARRAY,
  OPEN_OBJECT,
  QUOTE,
  stringEnd,
} from './scan.js';

/** Returns an uninitialized buffer, after charging for its memory and for filling it. */
export function allocate(length: number, meter: Meter): Buffer {
  meter.checkSize(length, length);
  meter.charge(length / BYTES_PER_STEP);
  return Buffer.allocUnsafe(length);
}

/**
 * Spells a finite number. A float has the fewest digits that identify it, and always a fraction or
 * an exponent: `1.0`, `0.00001`, `1e-6`, `1e16`. The thresholds are those of Rust's `ryu`.
 */
export function formatNumber(value: JsonNumber): string {
  if (typeof value === 'bigint') return String(value);
  if (value === 0) return Object.is(value, -0) ? '-0.0' : '0.0';
  const magnitude = Math.abs(value);
  if (magnitude < 1e-5 || magnitude >= 1e16) return value.toExponential().replace('+', '');
  return Number.isInteger(value) ? `${value}.0` : String(value);
}

/** The canonical text of a finite number. */
export const numberText = (value: JsonNumber): Buffer => fromByteKey(formatNumber(value));

/** The canonical text of a string, given as valid UTF-8. */
export const stringText = (utf8: Uint8Array): Buffer =>
  fromByteKey(JSON.stringify(toByteKey(utf8)));

/** The canonical text of an array, given that of its elements. */
export function arrayText(elements: readonly Uint8Array[], meter: Meter): Buffer {
  return containerText('array', elements, meter);
}

/** The canonical text of an object, given distinct UTF-8 names and the canonical text of each value. */
export function objectText(
  members: readonly (readonly [name: Uint8Array, value: Uint8Array])[],
  meter: Meter,
): Buffer {
  const parts: Uint8Array[] = [];
  for (const [name, value] of members) {
    meter.charge(4 * NODE_STEPS + name.length);
    parts.push(stringText(name), value);
  }
  return containerText('object', parts, meter);
}

/** @param parts - An array's elements, or an object's names and values in alternation. */
function containerText(
  type: 'array' | 'object',
  parts: readonly Uint8Array[],
  meter: Meter,
): Buffer {
  meter.charge(NODE_STEPS * parts.length);
  const isObject = type === 'object';
  const length = parts.reduce((sum, part) => sum + part.length + 1, 1);
  const text = allocate(Math.max(2, length), meter);
  text[0] = isObject ? OPEN_OBJECT : OPEN_ARRAY;
  let offset = 1;
  parts.forEach((part, index) => {
    if (index > 0) text[offset++] = isObject && index % 2 === 1 ? COLON : COMMA;
    text.set(part, offset);
    offset += part.length;
  });
  text[offset] = isObject ? CLOSE_OBJECT : CLOSE_ARRAY;
  return text;
}

/** The formatting options of `JSON.GET`. Each may be any bytes. */
export interface JsonLayout {
  /** Begins a line, once per level of nesting. */
  readonly indent: Uint8Array;
  readonly newline: Uint8Array;
  /** Follows the colon after a name. */
  readonly space: Uint8Array;
}

/** The cost per byte of measuring and then writing formatted text. */
const LAYOUT_STEPS = 3;

/** Puts each element and member of canonical text on its own line. */
export function prettyPrint(text: Uint8Array, layout: JsonLayout, meter: Meter): Uint8Array {
  if (layout.indent.length + layout.newline.length + layout.space.length === 0) return text;
  // Long options multiply the size, so the output is measured before it is allocated.
  meter.charge(LAYOUT_STEPS * text.length);
  let length = text.length;
  forEachGap(asBuffer(text), layout, (_offset, filler, count) => {
    length += filler.length * count;
  });
  const output = allocate(length, meter);
  meter.charge(length);
  let read = 0;
  let written = 0;
  forEachGap(asBuffer(text), layout, (offset, filler, count) => {
    while (read < offset) output[written++] = text[read++]!;
    for (let i = 0; i < filler.length * count; i++) output[written++] = filler[i % filler.length]!;
  });
  output.set(text.subarray(read), written);
  return output;
}

/** Reports, in order, each offset where the layout inserts `count` copies of `filler`. */
function forEachGap(
  text: Buffer,
  { indent, newline, space }: JsonLayout,
  visit: (offset: number, filler: Uint8Array, count: number) => void,
): void {
  const breakLine = (offset: number, level: number): void => {
    visit(offset, newline, 1);
    visit(offset, indent, level);
  };
  let depth = 0;
  for (let offset = 0; offset < text.length;) {
    const byte = text[offset];
    offset = byte === QUOTE ? stringEnd(text, offset) : offset + 1;
    if (byte === COLON) visit(offset, space, 1);
    else if (byte === COMMA) breakLine(offset, depth);
    else if (isOpening(byte) && isClosing(text[offset])) offset++;
    else if (isOpening(byte)) breakLine(offset, ++depth);
    else if (isClosing(byte)) breakLine(offset - 1, --depth);
  }
}
