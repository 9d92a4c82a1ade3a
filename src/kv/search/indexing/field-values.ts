/** Extracts the values of a schema's fields from a document, and checks their types as Redis does. */

import { MAX_INDEXED_BYTES } from '../../../api/search.js';
import {
  asBuffer,
  type ByteKey,
  fromByteKey,
  getLatin1,
  toByteKey,
} from '../../../common/bytes.js';
import type { Steps } from '../../../common/steps.js';
import { MAX_LATITUDE, MAX_LONGITUDE, toScore } from '../../encodings/geohash.js';
import { parseDouble } from '../../encodings/strtod.js';
import { UNMETERED } from '../../json/node.js';
import { parsePath } from '../../json/path.js';
import { OPEN_ARRAY, OPEN_OBJECT, QUOTE } from '../../json/scan.js';
import { type ExactNumber, remainderOf } from '../language/numbers.js';
import type { DocumentContent, Field, Schema, VectorField } from '../types.js';
import { ITEM_UNITS, type Work } from '../work.js';
import { JsonScanner, type ScannedPath, type Span, unquoteInSteps } from './json-values.js';

/** A string for TAG and TEXT, an `ExactNumber` for NUMERIC, a geohash for GEO, and floats for VECTOR. */
export type FieldValue = ByteKey | ExactNumber | number | Uint8Array;

/** Each field's values by ordinal, or undefined where the document lacks the field. */
type FieldValues = readonly (readonly FieldValue[] | undefined)[];

/** Ends the analysis of a document. It is no `Error`, whose stack trace would cost more than the analysis. */
export class Unindexable {
  readonly reason: string;

  constructor(reason: string) {
    this.reason = reason;
  }
}

const TOO_LARGE = new Unindexable(
  `the indexed values exceed the limit of ${MAX_INDEXED_BYTES} bytes per document`,
);

const EXPECTED = {
  TAG: 'a string or a boolean',
  TEXT: 'a string',
  NUMERIC: 'a number',
  GEO: 'a longitude and a latitude',
} as const;

function mismatch(field: Field): Unindexable {
  const name = fromByteKey(field.attribute.slice(0, 128)).toString();
  const expected =
    field.type === 'VECTOR' ? `${field.dimensions} finite FLOAT32 numbers` : EXPECTED[field.type];
  return new Unindexable(`Invalid value for ${field.type} field '${name}': expected ${expected}`);
}

/**
 * @param content - A hash needs only the schema's fields.
 * @throws {Unindexable} If a value does not fit its field, or all together exceed a limit.
 */
export function* fieldValues(
  schema: Schema,
  content: DocumentContent,
  work: Work,
): Steps<FieldValues> {
  if (content.kind === 'json') return yield* jsonValues(schema, content.text, work);
  const values: (FieldValue[] | undefined)[] = [];
  let bytes = 0;
  for (const field of schema.fields) {
    const value = content.fields.get(field.identifier);
    bytes += value?.length ?? 0;
    if (bytes > MAX_INDEXED_BYTES) throw TOO_LARGE;
    values.push(value && [hashValue(field, value)]);
    if (work.add(ITEM_UNITS + (value?.length ?? 0))) yield;
  }
  return values;
}

function hashValue(field: Field, bytes: Uint8Array): FieldValue {
  switch (field.type) {
    case 'TAG':
    case 'TEXT':
      return toByteKey(bytes);
    case 'GEO':
      return parsePoint(field, toByteKey(bytes));
    case 'NUMERIC': {
      const value = parseDouble(bytes);
      if (value === null) throw mismatch(field);
      return { value, remainder: remainderOf(toByteKey(bytes), value) };
    }
    case 'VECTOR':
      if (bytes.length !== 4 * field.dimensions) throw mismatch(field);
      // A float is infinite or NaN if all eight bits of its exponent are set.
      for (let i = 0; i < bytes.length; i += 4)
        if ((bytes[i + 3]! & 0x7f) === 0x7f && bytes[i + 2]! >= 0x80) throw mismatch(field);
      return bytes;
  }
}

const MAX_POINT_BYTES = 128;
const POINT = /^ *([^ ,]+)(?: *, *| +)([^ ,]+) *$/;
/** Far less than a cell. It keeps a point on the edge of the map within the last cell. */
const EDGE_DEGREES = 1e-9;

function parsePoint(field: Field, text: ByteKey): number {
  const match = text.length <= MAX_POINT_BYTES ? POINT.exec(text) : null;
  const coordinate = (digits: ByteKey | undefined, max: number): number => {
    const degrees = digits === undefined ? null : parseDouble(fromByteKey(digits));
    if (degrees === null || Math.abs(degrees) > max) throw mismatch(field);
    return Math.min(degrees, max - EDGE_DEGREES);
  };
  return toScore({
    longitude: coordinate(match?.[1], MAX_LONGITUDE),
    latitude: coordinate(match?.[2], MAX_LATITUDE),
  });
}

export interface FieldPath extends ScannedPath {
  readonly ordinal: number;
}

const pathsBySchema = new WeakMap<Schema, readonly FieldPath[]>();

/** The paths of a JSON schema, by ordinal. */
export function pathsOf(schema: Schema): readonly FieldPath[] {
  let paths = pathsBySchema.get(schema);
  if (paths === undefined) {
    paths = schema.fields.map(({ ordinal, identifier }) => ({
      ordinal,
      segments: parsePath(fromByteKey(identifier), UNMETERED).segments,
    }));
    pathsBySchema.set(schema, paths);
  }
  return paths;
}

const ELEMENTS: readonly ScannedPath[] = [
  { segments: [{ selector: { kind: 'wildcard' }, isRecursive: false }] },
];
/** Bounds the memory of an analysis, even if the values are nulls or duplicates. */
export const MAX_JSON_VALUES = 128 * 1024;
const TOO_MANY_VALUES = new Unindexable(
  `the indexed fields exceed the limit of ${MAX_JSON_VALUES} values per document`,
);
/** No canonical number is longer, even with a comma and a few spaces. */
const MAX_NUMBER_BYTES = 32;

const LETTER_F = 0x66;
const LETTER_N = 0x6e;
const LETTER_T = 0x74;

/**
 * Returns the values of each path by its ordinal, or undefined if it has no match. A path may match
 * several values, or one array of them.
 *
 * @param isVector - Tells the paths for which an array of numbers is only one value.
 * @throws {Unindexable} If there are too many.
 */
export function* scanValues(
  text: Buffer,
  paths: readonly FieldPath[],
  pathCount: number,
  work: Work,
  isVector = (_ordinal: number): boolean => false,
): Steps<(Span[] | undefined)[]> {
  let count = 0;
  const matches = new Array<Span[] | undefined>(pathCount).fill(undefined);
  const add = (ordinal: number, span: Span): void => {
    if (++count > MAX_JSON_VALUES) throw TOO_MANY_VALUES;
    matches[ordinal] ??= [];
    matches[ordinal].push(span);
  };
  yield* new JsonScanner<FieldPath>(text, work, ({ ordinal }, span) => add(ordinal, span)).scan(
    paths,
  );
  for (const [ordinal, spans] of matches.entries()) {
    if (spans?.length !== 1) continue;
    const { start } = spans[0]!;
    if (text[start] !== OPEN_ARRAY || (isVector(ordinal) && text[start + 1] !== OPEN_ARRAY))
      continue;
    matches[ordinal] = [];
    yield* new JsonScanner(text, work, (_, span) => add(ordinal, span)).scan(ELEMENTS, start);
  }
  return matches;
}

/** Nulls are left out. */
function* jsonValues(schema: Schema, json: Uint8Array, work: Work): Steps<FieldValues> {
  const { fields } = schema;
  const text = asBuffer(json);
  const isVector = (ordinal: number): boolean => fields[ordinal]!.type === 'VECTOR';
  const matches = yield* scanValues(text, pathsOf(schema), fields.length, work, isVector);
  const result: (FieldValue[] | undefined)[] = [];
  let bytes = 0;
  for (const field of fields) {
    const spans = matches[field.ordinal];
    const values: FieldValue[] = [];
    result.push(spans && values);
    for (const span of spans ?? []) {
      const length = span.end - span.start;
      bytes += length;
      if (bytes > MAX_INDEXED_BYTES) throw TOO_LARGE;
      if (text[span.start] === QUOTE)
        values.push(stringValue(field, yield* unquoteInSteps(text, span)));
      else if (text[span.start] !== LETTER_N) values.push(jsonValue(field, text, span));
      if (work.add(4 * (ITEM_UNITS + length))) yield;
    }
  }
  return result;
}

function stringValue(field: Field, value: ByteKey): FieldValue {
  if (field.type === 'NUMERIC') throw mismatch(field);
  if (field.type === 'GEO') return parsePoint(field, value);
  // Clients of valkey-search write a vector as the string "[1.0, 0.0]".
  return field.type === 'VECTOR' ? parseVector(field, value) : value;
}

/** Reads anything but a string or null. */
function jsonValue(field: Field, text: Buffer, span: Span): FieldValue {
  switch (text[span.start]) {
    case LETTER_T:
    case LETTER_F:
      if (field.type === 'TAG') return getLatin1(text, span.start, span.end);
      break;
    case OPEN_ARRAY:
      if (field.type === 'VECTOR') return parseVector(field, getLatin1(text, span.start, span.end));
      break;
    case OPEN_OBJECT:
      break;
    default:
      if (field.type === 'NUMERIC') {
        const digits = getLatin1(text, span.start, span.end);
        const value = Number(digits);
        return { value, remainder: remainderOf(digits, value) };
      }
  }
  throw mismatch(field);
}

function parseVector(field: VectorField, text: ByteKey): Uint8Array {
  const { dimensions } = field;
  if (text.length > MAX_NUMBER_BYTES * (dimensions + 1)) throw mismatch(field);
  let elements: unknown;
  try {
    elements = JSON.parse(text);
  } catch {
    throw mismatch(field);
  }
  if (!Array.isArray(elements) || elements.length !== dimensions) throw mismatch(field);
  const bytes = Buffer.allocUnsafe(4 * dimensions);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  for (let i = 0; i < dimensions; i++) {
    const element = elements[i];
    if (typeof element !== 'number' || !Number.isFinite(Math.fround(element)))
      throw mismatch(field);
    view.setFloat32(4 * i, element, true);
  }
  return bytes;
}
