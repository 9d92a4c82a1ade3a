/**
 * Encodes plain data for other nodes: operations and their results. Unlike JSON, it keeps byte strings,
 * bigints and non-finite numbers. Strings are latin1, and undefined fields are omitted. An object's field
 * names are written once per message, so a list of objects is about as small as a list of tuples.
 *
 * Watch history is stored in this encoding too, so the tags must not change.
 *
 * An object with a `reply` or `memberResults` field is taken for a `Result`, and loses any other fields.
 */

import { isResult, type RecordedResult } from '../../api/reply.js';
import { type ByteReader, type ByteWriter, MalformedRecord } from '../../common/byte-codec.js';
import { readRecorded, writeReply } from './reply.js';

// Scalars and a request's `Result` start with the tag that the reply encoding gives them.
const LIST = 0xf0;
const OBJECT = 0xf1;
const DOUBLE = 0xf2;

const MAX_DEPTH = 16;
const ITEM_BYTES = 8;

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' &&
  value !== null &&
  !(value instanceof Uint8Array || isResult(value as RecordedResult));

function hasShape(names: readonly string[], shape: readonly string[]): boolean {
  if (names.length !== shape.length) return false;
  for (let i = 0; i < names.length; i++) if (names[i] !== shape[i]) return false;
  return true;
}

/** @param shapes - The lists of field names written so far. A message has only a few. */
export function writeValue(out: ByteWriter, value: unknown, shapes: string[][] = []): void {
  if (Array.isArray(value)) {
    out.byte(LIST);
    out.varint(value.length);
    for (const item of value) writeValue(out, item, shapes);
  } else if (isObject(value)) {
    const names: string[] = [];
    for (const name in value) if (value[name] !== undefined) names.push(name);
    let index = 0;
    while (index < shapes.length && !hasShape(names, shapes[index] as string[])) index++;
    out.byte(OBJECT);
    out.varint(index);
    if (index === shapes.length) {
      shapes.push(names);
      out.text(names.join());
    }
    for (const name of names) writeValue(out, value[name], shapes);
  } else if (typeof value === 'number' && (!Number.isSafeInteger(value) || Object.is(value, -0))) {
    out.byte(DOUBLE);
    out.double(value);
  } else writeReply(out, value as RecordedResult);
}

/** Byte strings are views into the input. Throws `MalformedRecord`. */
export function readValue(reader: ByteReader, shapes: string[][] = [], depth = 0): unknown {
  if (depth > MAX_DEPTH) throw new MalformedRecord('value nested too deep');
  const tag = reader.byte();
  if (tag === LIST) return reader.list(() => readValue(reader, shapes, depth + 1));
  if (tag === DOUBLE) return reader.double();
  if (tag !== OBJECT) return readRecorded(reader, tag);
  const index = reader.varint();
  if (index === shapes.length) shapes.push(reader.text().split(',').filter(Boolean));
  const names = shapes[index];
  if (names === undefined) throw new MalformedRecord(`object shape ${index}`);
  const fields: Record<string, unknown> = {};
  for (const name of names) fields[name] = readValue(reader, shapes, depth + 1);
  return fields;
}

/** Estimates the memory that a value holds: its strings, plus a few bytes for each item and field. */
export function valueBytes(value: unknown): number {
  if (typeof value === 'string' || value instanceof Uint8Array) return value.length;
  if (typeof value !== 'object' || value === null) return 0;
  let bytes = 0;
  for (const item of Array.isArray(value) ? value : Object.values(value))
    bytes += ITEM_BYTES + valueBytes(item);
  return bytes;
}
