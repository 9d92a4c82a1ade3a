/** Extracts the values of a schema's fields from a document, and checks their types as Redis does. */

import { MAX_ROW_BYTES } from '../../../api/search.js';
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
import type { Field, Schema, VectorField } from '../types.js';
import { ITEM_UNITS, type Work } from '../work.js';
import { JsonScanner, type ScannedPath, type Span, unquote } from './json-values.js';

/** A string for TAG and TEXT, a number for NUMERIC, a geohash for GEO, and floats for VECTOR. */
export type FieldValue = ByteKey | number | Uint8Array;

/** Ends the analysis of a document. It is no `Error`, whose stack trace would cost more than the analysis. */
export class Unindexable {
  readonly reason: string;

  constructor(reason: string) {
    this.reason = reason;
  }
}

export const ROW_TOO_LARGE = new Unindexable(
  `the indexed values exceed the limit of ${MAX_ROW_BYTES} bytes per document`,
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

/** @throws {Unindexable} */
export function hashValue(field: Field, bytes: Uint8Array): FieldValue {
  if (bytes.length > MAX_ROW_BYTES) throw ROW_TOO_LARGE;
  switch (field.type) {
    case 'TAG':
    case 'TEXT':
      return toByteKey(bytes);
    case 'GEO':
      return parsePoint(field, toByteKey(bytes));
    case 'NUMERIC': {
      const value = parseDouble(bytes);
      if (value === null) throw mismatch(field);
      return value;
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

interface FieldPath extends ScannedPath {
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
/** Bounds the memory of an analysis, even if the values are nulls or duplicates that take no room in the row. */
const MAX_JSON_VALUES = 128 * 1024;
const TOO_MANY_VALUES = new Unindexable(
  `the indexed fields exceed the limit of ${MAX_JSON_VALUES} values per document`,
);
/** Bounds the same when many fields select the same long strings. */
const MAX_JSON_VALUE_BYTES = 8 * MAX_ROW_BYTES;
/** No canonical number is longer, even with its comma. */
const MAX_NUMBER_BYTES = 32;

const LETTER_F = 0x66;
const LETTER_N = 0x6e;
const LETTER_T = 0x74;

/**
 * Returns each field's values by ordinal, or undefined where its path matches nothing. A path may match
 * several values, or one array of them. Nulls are left out.
 *
 * @throws {Unindexable}
 */
export function* jsonValues(
  schema: Schema,
  json: Uint8Array,
  work: Work,
): Steps<(FieldValue[] | undefined)[]> {
  const text = asBuffer(json);
  let count = 0;
  let bytes = 0;
  const add = (spans: Span[], span: Span): void => {
    if (++count > MAX_JSON_VALUES) throw TOO_MANY_VALUES;
    spans.push(span);
  };
  const matches = schema.fields.map((): Span[] => []);
  const scanner = new JsonScanner<FieldPath>(text, work, (path, span) =>
    add(matches[path.ordinal]!, span),
  );
  yield* scanner.scan(pathsOf(schema));

  const result: (FieldValue[] | undefined)[] = [];
  for (const field of schema.fields) {
    let spans = matches[field.ordinal]!;
    const values: FieldValue[] = [];
    result.push(spans.length === 0 ? undefined : values);
    if (spans.length === 1 && isList(field, text, spans[0]!)) {
      const elements: Span[] = [];
      const list = new JsonScanner(text, work, (_, span) => add(elements, span));
      yield* list.scan(ELEMENTS, spans[0]!.start);
      spans = elements;
    }
    for (const span of spans) {
      const length = span.end - span.start;
      bytes += length;
      if (length > MAX_ROW_BYTES || bytes > MAX_JSON_VALUE_BYTES) throw ROW_TOO_LARGE;
      if (text[span.start] !== LETTER_N) values.push(jsonValue(field, text, span));
      if (work.add(4 * (ITEM_UNITS + length))) yield;
    }
  }
  return result;
}

/** True for an array of values. An array of numbers is only one value of a vector field. */
const isList = (field: Field, text: Buffer, { start }: Span): boolean =>
  text[start] === OPEN_ARRAY && (field.type !== 'VECTOR' || text[start + 1] === OPEN_ARRAY);

function jsonValue(field: Field, text: Buffer, span: Span): FieldValue {
  switch (text[span.start]) {
    case QUOTE:
      if (field.type === 'TAG' || field.type === 'TEXT') return unquote(text, span);
      if (field.type === 'GEO') return parsePoint(field, unquote(text, span));
      break;
    case LETTER_T:
    case LETTER_F:
      if (field.type === 'TAG') return getLatin1(text, span.start, span.end);
      break;
    case OPEN_ARRAY:
      if (field.type === 'VECTOR') return jsonVector(field, text, span);
      break;
    case OPEN_OBJECT:
      break;
    default:
      if (field.type === 'NUMERIC') return Number(getLatin1(text, span.start, span.end));
  }
  throw mismatch(field);
}

function jsonVector(field: VectorField, text: Buffer, { start, end }: Span): Uint8Array {
  const { dimensions } = field;
  if (end - start > MAX_NUMBER_BYTES * dimensions) throw mismatch(field);
  const elements: unknown[] = JSON.parse(getLatin1(text, start, end));
  if (elements.length !== dimensions) throw mismatch(field);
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
