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
import type { Work } from '../work.js';
import { Unindexable } from './field-values.js';
import { JsonScanner, type ScannedPath, type Span, unquoteInSteps } from './json-values.js';

interface SlotPath extends ScannedPath {
  readonly slot: number;
}

const expressions = new WeakMap<IndexFilter, Expression>();
const pathsByFilter = new WeakMap<IndexFilter, readonly SlotPath[]>();

function expressionOf(filter: IndexFilter): Expression {
  let expression = expressions.get(filter);
  if (expression === undefined) {
    const slotOf = (name: ByteKey) => filter.inputs.findIndex((input) => input.name === name);
    expression = new Expression(filter.text, { slotOf, isPortable: true });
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
  const expression = expressionOf(filter);
  try {
    return isTrue(expression.evaluate(row));
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    if (error.reply.code !== 'LIMIT') return false;
    throw new Unindexable(`FILTER: ${error.reply.text.replace(/^ERR /, '')}`);
  }
}

/** Reads the first match of each path. */
function* jsonRow(filter: IndexFilter, json: Uint8Array, work: Work): Steps<Row> {
  let paths = pathsByFilter.get(filter);
  if (paths === undefined) {
    paths = filter.inputs.flatMap(({ identifier }, slot) =>
      identifier === null ? [] : { slot, ...parsePath(fromByteKey(identifier), UNMETERED) },
    );
    pathsByFilter.set(filter, paths);
  }
  const text = asBuffer(json);
  const spans: (Span | undefined)[] = [];
  yield* new JsonScanner<SlotPath>(text, work, ({ slot }, span) => {
    spans[slot] ??= span;
  }).scan(paths);
  const row: Row = [];
  for (const span of spans) {
    if (span && text[span.start] === QUOTE) row.push(yield* unquoteInSteps(text, span));
    else row.push(span && jsonLiteral(getLatin1(text, span.start, span.end)));
  }
  return row;
}

/** A boolean is 1 or 0. An array or an object is its JSON text. */
function jsonLiteral(text: ByteKey): Value {
  if (text === 'true' || text === 'false') return Number(text === 'true');
  return text === 'null' ? null : (toNumeric(text) ?? text);
}
