/** Selects the names and values that a search returns for each hit, in the formats of dialects 1 and 2. */

import { asBuffer, type ByteKey, copyBytes, fromByteKey } from '../../../common/bytes.js';
import type { Steps } from '../../../common/steps.js';
import { SHORT_STEPS } from '../../handler/budget.js';
import { CommandError } from '../../handler/errors.js';
import { JsonNode, type Meter } from '../../json/node.js';
import { type JsonPath, parsePath } from '../../json/path.js';
import { BACKSLASH, isOpening, QUOTE } from '../../json/scan.js';
import { select } from '../../json/select.js';
import { pathsOf } from '../indexing/field-values.js';
import {
  isScannable,
  JsonScanner,
  type ScannedPath,
  type Span,
  unquote,
} from '../indexing/json-values.js';
import type { DocumentContent, ReturnedField, Schema, Search } from '../types.js';
import { ITEM_UNITS, UNITS_PER_STEP, type Work } from '../work.js';
import { FRAMING_BYTES } from './merge.js';

/** One returned name, and where its value comes from. */
type Column = { readonly name: Uint8Array } & (
  | { readonly kind: 'distance'; readonly index: number }
  | { readonly kind: 'hash-field'; readonly field: ByteKey }
  /** Every field of a hash, under its own name. */
  | { readonly kind: 'hash' }
  | { readonly kind: 'json' }
  | { readonly kind: 'scanned-path'; readonly path: ScannedPath }
  /** A path with a filter or recursive descent. */
  | { readonly kind: 'path'; readonly path: JsonPath }
);

const ROOT = fromByteKey('$');
/** Parsing or evaluating a path with `json/select.ts` cannot be suspended, so it gets about 10 ms. */
const MAX_PATH_STEPS = SHORT_STEPS / 2;
const PATH_TOO_COSTLY = new CommandError(
  `ERR a JSON path in RETURN exceeds the limit of ${MAX_PATH_STEPS} steps per document; avoid filters and '..'`,
  'LIMIT',
);

function pathMeter(): Meter {
  let steps = 0;
  return {
    charge(more) {
      steps += more;
      if (steps > MAX_PATH_STEPS) throw PATH_TOO_COSTLY;
    },
    checkSize() {},
  };
}

/** @param distanceNames - In the order of the distances that `Projection.project` receives. */
export function* planProjection(
  schema: Schema,
  { returned, sortBy }: Search,
  distanceNames: readonly (ByteKey | null)[],
  work: Work,
): Steps<Projection> {
  const columns: Column[] = [];
  const names = new Set<ByteKey>();
  const add = (field: ReturnedField): void => {
    const column = names.has(field.name) ? null : columnOf(schema, field, distanceNames);
    names.add(field.name);
    if (column !== null) columns.push(column);
  };
  for (const field of returned ?? []) {
    add(field);
    if (work.add(16 * (ITEM_UNITS + field.identifier.length))) yield;
  }
  if (returned === null) {
    for (const name of distanceNames) if (name !== null) add({ identifier: name, name });
    // Redis returns the field of SORTBY before a JSON document.
    if (schema.on === 'JSON' && sortBy?.kind === 'field')
      add({ identifier: sortBy.field.attribute, name: sortBy.field.attribute });
    columns.push({ kind: schema.on === 'JSON' ? 'json' : 'hash', name: ROOT });
  }
  return new Projection(columns, work);
}

/** Returns null if no document can have the field. Like Redis, the reply then leaves it out. */
function columnOf(
  schema: Schema,
  returned: ReturnedField,
  distanceNames: readonly (ByteKey | null)[],
): Column | null {
  const { identifier } = returned;
  const name = fromByteKey(returned.name);
  const index = distanceNames.indexOf(identifier);
  if (index !== -1) return { kind: 'distance', name, index };
  const field = schema.fields.find(({ attribute }) => attribute === identifier);
  if (schema.on === 'HASH')
    return { kind: 'hash-field', name, field: field?.identifier ?? identifier };
  if (field) return { kind: 'scanned-path', name, path: pathsOf(schema)[field.ordinal]! };
  if (identifier === '$') return { kind: 'json', name };
  if (!identifier.startsWith('$')) return null;
  try {
    const path = parsePath(fromByteKey(identifier), pathMeter());
    return { kind: isScannable(path.segments) ? 'scanned-path' : 'path', name, path };
  } catch (error) {
    if (error instanceof CommandError && error !== PATH_TOO_COSTLY) return null;
    throw error;
  }
}

export class Projection {
  readonly #columns: readonly Column[];
  readonly #work: Work;

  constructor(columns: readonly Column[], work: Work) {
    this.#columns = columns;
    this.#work = work;
  }

  get isEmpty(): boolean {
    return this.#columns.length === 0;
  }

  get needsContent(): boolean {
    return this.#columns.some(({ kind }) => kind !== 'distance');
  }

  /** The fields to read of a hash, or null for all. */
  get hashFields(): ByteKey[] | null {
    const fields = new Set<ByteKey>();
    for (const column of this.#columns) {
      if (column.kind === 'hash') return null;
      if (column.kind === 'hash-field') fields.add(column.field);
    }
    return [...fields];
  }

  /**
   * Appends one hit's names and values to `fields`.
   *
   * @param content - May be null unless `needsContent`.
   * @param charge - Receives the size of each name and value before they are added.
   */
  *project(
    content: DocumentContent | null,
    distances: readonly (number | null)[],
    fields: Uint8Array[],
    charge: (bytes: number) => void,
  ): Steps {
    const add = (name: Uint8Array, value: Uint8Array): boolean => {
      charge(2 * FRAMING_BYTES + name.length + value.length);
      fields.push(name, detach(value));
      return this.#work.add(2 * ITEM_UNITS + value.length / 8);
    };
    for (const column of this.#columns) {
      let value: Uint8Array | undefined;
      if (column.kind === 'distance') {
        const distance = distances[column.index] ?? null;
        if (distance !== null) value = fromByteKey(formatDistance(distance));
      } else if (content?.kind === 'hash') {
        if (column.kind === 'hash-field') value = content.fields.get(column.field);
        else for (const [name, each] of content.fields) if (add(fromByteKey(name), each)) yield;
      } else if (content?.kind === 'json') {
        if (column.kind === 'json') value = content.text;
        else if ('path' in column) value = yield* this.#jsonValue(column, asBuffer(content.text));
      }
      if (value === undefined ? this.#work.add(ITEM_UNITS) : add(column.name, value)) yield;
    }
  }

  /** Formats the first match of a path. Returns undefined if there is none, or it is null. */
  *#jsonValue(
    column: Extract<Column, { readonly path: unknown }>,
    text: Buffer,
  ): Steps<Uint8Array | undefined> {
    let span: Span | undefined;
    if (column.kind === 'path') {
      yield;
      span = select(column.path, JsonNode.root(text, pathMeter()))[0];
    } else {
      const scanner = new JsonScanner(text, this.#work, (_, match) => {
        span ??= match;
      });
      yield* scanner.scan([column.path]);
    }
    if (span === undefined) return undefined;
    const { start, end } = span;
    if (text[start] === QUOTE) return yield* unquoteInSteps(text, span);
    if (isOpening(text[start])) return text.subarray(start, end);
    const scalar = text.toString('latin1', start, end);
    if (scalar === 'null') return undefined;
    if (scalar === 'true' || scalar === 'false') return fromByteKey(scalar === 'true' ? '1' : '0');
    return fromByteKey(scalar.endsWith('.0') ? scalar.slice(0, -2) : scalar);
  }
}

const LETTER_U = 0x75;

function* unquoteInSteps(text: Buffer, span: Span): Steps<Uint8Array> {
  const content = text.subarray(span.start + 1, span.end - 1);
  if (!content.includes(BACKSLASH)) return content;
  const pieces: Buffer[] = [];
  for (let start = 0, end = 0; start < content.length; start = end) {
    if (start > 0) yield;
    // A piece must not end within an escape, such as `\n` or `\u0001`.
    while (end < content.length && end - start < UNITS_PER_STEP)
      end += content[end] !== BACKSLASH ? 1 : content[end + 1] === LETTER_U ? 6 : 2;
    pieces.push(fromByteKey(unquote(content, { start: start - 1, end: end + 1 })));
  }
  return Buffer.concat(pieces);
}

/** Copies a value that would keep a much larger buffer in memory. */
const detach = (value: Uint8Array): Uint8Array =>
  value.buffer.byteLength > 2 * value.length ? copyBytes(value) : value;

/** Redis prints twelve significant digits. */
function formatDistance(distance: number): string {
  if (!Number.isFinite(distance)) return distance > 0 ? 'inf' : '-inf';
  return String(Number(distance.toPrecision(12)));
}
