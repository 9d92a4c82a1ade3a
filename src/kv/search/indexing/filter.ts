/** Evaluates the FILTER of FT.CREATE, which decides whether a key is a document of the index. */

import {
  asBuffer,
  type ByteKey,
  fromByteKey,
  getLatin1,
  toByteKey,
} from '../../../common/bytes.js';
import type { Steps } from '../../../common/steps.js';
import { CommandError } from '../../handler/errors.js';
import { UNMETERED } from '../../json/node.js';
import { parsePath } from '../../json/path.js';
import { QUOTE } from '../../json/scan.js';
import { Expression } from '../aggregate/expression/expression.js';
import { isTrue, type Row, toNumeric, type Value } from '../aggregate/values.js';
import type { DocumentContent, IndexFilter } from '../types.js';
import { ITEM_UNITS, type Work } from '../work.js';
import { type FieldPath, scanValues, Unindexable } from './field-values.js';
import { type Span, unquoteInSteps } from './json-values.js';

const expressions = new WeakMap<IndexFilter, Expression>();
const pathsByFilter = new WeakMap<IndexFilter, readonly FieldPath[]>();

function expressionOf(filter: IndexFilter, isJson: boolean): Expression {
  let expression = expressions.get(filter);
  if (expression === undefined) {
    const slotOf = (name: ByteKey) => filter.inputs.findIndex((input) => input.name === name);
    const arraySlotOf = (name: ByteKey) =>
      isJson && name !== '__key' ? filter.inputs.length + slotOf(name) : null;
    expression = new Expression(filter.text, { slotOf, arraySlotOf, isPortable: true });
    expressions.set(filter, expression);
  }
  return expression;
}

/**
 * As in Redis, a key fails the filter if the expression meets a missing field or a wrong type.
 *
 * @throws {Unindexable} If the evaluation exceeds its limit.
 */
export function* passesFilter(
  filter: IndexFilter,
  key: ByteKey,
  content: DocumentContent,
  work: Work,
): Steps<boolean> {
  const row: Row = content.kind === 'json' ? yield* jsonRow(filter, content.text, work) : [];
  for (const [slot, { identifier, isNumeric }] of filter.inputs.entries()) {
    if (identifier === null) row[slot] = key;
    else if (content.kind === 'hash') {
      const bytes = content.fields.get(identifier);
      const text = bytes && toByteKey(bytes);
      row[slot] = (isNumeric ? toNumeric(text) : null) ?? text;
      if (work.add(bytes?.length ?? 0)) yield;
    }
  }
  const expression = expressionOf(filter, content.kind === 'json');
  try {
    return isTrue(expression.evaluate(row));
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    if (error.reply.code !== 'LIMIT') return false;
    throw new Unindexable(`FILTER: ${error.reply.text.replace(/^ERR /, '')}`);
  }
}

/**
 * Reads all values of each path, so that the expression means the same as in FT.AGGREGATE. Each input has
 * two slots. A boolean is 1 or 0 in the first, and its tag `true` or `false` in the second.
 */
function* jsonRow(filter: IndexFilter, json: Uint8Array, work: Work): Steps<Row> {
  let paths = pathsByFilter.get(filter);
  if (paths === undefined) {
    paths = filter.inputs.flatMap(({ identifier }, ordinal) =>
      identifier === null ? [] : { ordinal, ...parsePath(fromByteKey(identifier), UNMETERED) },
    );
    pathsByFilter.set(filter, paths);
  }
  const text = asBuffer(json);
  const matches = yield* scanValues(text, paths, filter.inputs.length, work);
  const row: Row = [];
  for (const [slot, spans] of matches.entries()) {
    const values: Value[] = [];
    for (const span of spans ?? []) {
      const isString = text[span.start] === QUOTE;
      const token = isString ? yield* unquoteInSteps(text, span) : toToken(text, span);
      if (token !== null) values.push(token);
      if (work.add(4 * ITEM_UNITS + span.end - span.start)) yield;
    }
    if (values.length === 0) continue;
    const value = values.length === 1 ? values[0] : values;
    const isBoolean = (value === 'true' || value === 'false') && text[spans![0]!.start] !== QUOTE;
    row[slot] = isBoolean ? Number(value === 'true') : value;
    row[matches.length + slot] = value;
  }
  return row;
}

/** Reads anything but a string. A boolean, an array or an object is its JSON text. */
function toToken(text: Buffer, { start, end }: Span): Value {
  const token = getLatin1(text, start, end);
  return token === 'null' ? null : (toNumeric(token) ?? token);
}
