/** Finds the value of an attribute, a hash field or a JSON path in a stored document. */

import { MAX_VALUE_BYTES } from '../../../api/limits.js';
import { asBuffer, type ByteKey, fromByteKey } from '../../../common/bytes.js';
import { forEachInSteps, type Steps } from '../../../common/steps.js';
import { SHORT_STEPS } from '../../handler/budget.js';
import { CommandError } from '../../handler/errors.js';
import { JsonNode, type Meter } from '../../json/node.js';
import { type JsonPath, parsePath } from '../../json/path.js';
import { isOpening, QUOTE } from '../../json/scan.js';
import { select } from '../../json/select.js';
import { MAX_JSON_VALUES, pathsOf } from '../indexing/field-values.js';
import {
  isScannable,
  JsonScanner,
  type ScannedPath,
  type Span,
  unquoteInSteps,
} from '../indexing/json-values.js';
import type { DocumentContent, Schema } from '../types.js';
import type { Work } from '../work.js';

export type ValueLocation =
  | { readonly kind: 'hash-field'; readonly field: ByteKey }
  | { readonly kind: 'json' }
  | { readonly kind: 'scanned-path'; readonly path: ScannedPath }
  /** A path with a filter or recursive descent. */
  | { readonly kind: 'path'; readonly path: JsonPath };

interface StoredValue {
  /** In the format of dialects 1 and 2. It may be a view of the whole document. */
  readonly bytes: Uint8Array;
  /** Set for a JSON number or boolean. */
  readonly isNumber?: true;
}

/** Parsing or evaluating a path with `json/select.ts` cannot be suspended, so it gets about 10 ms. */
const MAX_PATH_STEPS = SHORT_STEPS / 2;
const PATH_TOO_COSTLY = new CommandError(
  `ERR a JSON path in RETURN or LOAD exceeds the limit of ${MAX_PATH_STEPS} steps per document; avoid filters and '..'`,
  'LIMIT',
);

const TOO_MANY_MATCHES = new CommandError(
  `ERR a JSON path in LOAD exceeds the limit of ${MAX_JSON_VALUES} matches or ${MAX_VALUE_BYTES} bytes per document`,
  'LIMIT',
);

function* toArray(text: Buffer, spans: readonly Span[]): Steps<Buffer> {
  // The matches of `..` can contain each other.
  const bytes = spans.reduce((sum, { start, end }) => sum + end - start + 1, 1);
  if (bytes > MAX_VALUE_BYTES) throw TOO_MANY_MATCHES;
  const array = Buffer.alloc(bytes, ',');
  let at = 1;
  yield* forEachInSteps(spans, ({ start, end }) => {
    at += text.copy(array, at, start, end) + 1;
  });
  array.write('[');
  array.write(']', bytes - 1);
  return array;
}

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

/** Returns null if no document can have such a value. */
export function locateValue(schema: Schema, identifier: ByteKey): ValueLocation | null {
  const field = schema.fields.find(({ attribute }) => attribute === identifier);
  if (schema.on === 'HASH') return { kind: 'hash-field', field: field?.identifier ?? identifier };
  if (field) return { kind: 'scanned-path', path: pathsOf(schema)[field.ordinal]! };
  if (identifier === '$') return { kind: 'json' };
  if (!identifier.startsWith('$')) return null;
  try {
    const path = parsePath(fromByteKey(identifier), pathMeter());
    return { kind: isScannable(path.segments) ? 'scanned-path' : 'path', path };
  } catch (error) {
    if (error instanceof CommandError && error !== PATH_TOO_COSTLY) return null;
    throw error;
  }
}

/**
 * Returns undefined if there is no value, or it is a JSON null.
 *
 * @param matches - Which matches of a path to return. Several of them become a JSON array.
 */
export function* readStored(
  location: ValueLocation,
  content: DocumentContent,
  work: Work,
  matches: 'first' | 'all',
): Steps<StoredValue | undefined> {
  if (content.kind === 'hash') {
    const bytes = location.kind === 'hash-field' ? content.fields.get(location.field) : undefined;
    return bytes && { bytes };
  }
  const text = asBuffer(content.text);
  let spans: Span[] = [];
  if (location.kind === 'path') {
    yield;
    spans = [...select(location.path, JsonNode.root(text, pathMeter()))];
  } else if (location.kind === 'scanned-path') {
    const scanner = new JsonScanner(text, work, (_, match) => {
      if (spans.length === MAX_JSON_VALUES) throw TOO_MANY_MATCHES;
      if (matches === 'all' || spans.length === 0) spans.push(match);
    });
    yield* scanner.scan([location.path]);
  } else return { bytes: text };
  if (matches === 'all' && spans.length > 1) return { bytes: yield* toArray(text, spans) };
  const [span] = spans;
  if (span === undefined) return undefined;
  const { start, end } = span;
  if (text[start] === QUOTE) return { bytes: fromByteKey(yield* unquoteInSteps(text, span)) };
  if (isOpening(text[start])) return { bytes: text.subarray(start, end) };
  const scalar = text.toString('latin1', start, end);
  if (scalar === 'null') return undefined;
  if (scalar === 'true' || scalar === 'false')
    return { bytes: fromByteKey(scalar === 'true' ? '1' : '0'), isNumber: true };
  return {
    bytes: fromByteKey(scalar.endsWith('.0') ? scalar.slice(0, -2) : scalar),
    isNumber: true,
  };
}
