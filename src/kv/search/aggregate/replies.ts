/** Builds the replies of FT.AGGREGATE and FT.CURSOR READ in Redis's shapes. */

import { MAX_REPLY_BYTES } from '../../../api/limits.js';
import { bulk, ITEM_OVERHEAD_BYTES, mapReply, type Reply, replyBytes } from '../../../api/reply.js';
import { formatDouble } from '../../../common/double.js';
import { NameSet } from '../../../common/map-key.js';
import type { Steps } from '../../../common/steps.js';
import { CommandError } from '../../handler/errors.js';
import { resultsReply } from '../query/replies.js';
import type { Meter } from './meter.js';
import type { Output } from './plan.js';
import { formatNumber, isList, type Row, type Value } from './values.js';

const REPLY_TOO_LARGE = new CommandError(
  `ERR the reply would exceed ${MAX_REPLY_BYTES} bytes; use LIMIT or WITHCURSOR, or load fewer fields`,
  'REPLY_TOO_LARGE',
);
/** The heap that a string of a reply takes, without its bytes. */
const ITEM_BYTES = 112;
/** What RESP3 adds to each row. */
const ROW_FRAMING_BYTES = 4 * ITEM_OVERHEAD_BYTES;

function toText(value: Value, isStored: boolean): Value {
  if (isList(value)) return value.map((element) => toText(element, isStored));
  if (value === null || typeof value === 'string') return value;
  const keepsDigits = isStored && typeof value === 'number' && !Number.isInteger(value);
  return keepsDigits ? formatDouble(value) : formatNumber(value);
}

/** Returns the alternating names and values that a row has in a reply. Its numbers become strings. */
export function toFields(outputs: readonly Output[], row: Readonly<Row>): Row {
  const fields: Row = [];
  for (const { name, slot, isStored, isJson } of outputs) {
    const value = row[slot];
    if (value === undefined) continue;
    if (name !== null) {
      const text = toText(value, isStored);
      fields.push(name, isJson && isList(text) ? `[${text.join()}]` : text);
    } else {
      const taken = new NameSet(outputs.flatMap((output) => output.name ?? []));
      const hash = value as readonly string[];
      for (let i = 0; i < hash.length; i += 2)
        if (!taken.has(hash[i]!)) fields.push(hash[i], hash[i + 1]);
    }
  }
  return fields;
}

export function* fieldsOfRows(outputs: readonly Output[], rows: Iterable<Row>): Generator<Row> {
  for (const row of rows) yield toFields(outputs, row);
}

/**
 * In RESP2, the total followed by an array for each row. In RESP3, a map like that of FT.SEARCH.
 *
 * @param rows - Each from `toFields`.
 * @param total - By default the number of rows.
 */
export function* aggregateReply(rows: Iterable<Row>, meter: Meter, total?: number): Steps<Reply> {
  const names = new Map<Value | undefined, Reply>();
  const toReply = (value: Value | undefined): Reply => {
    meter.charge(ITEM_BYTES);
    return isList(value) ? value.map(toReply) : typeof value === 'string' ? bulk(value) : null;
  };
  const flat: Reply[] = [];
  const results: Reply[] = [];
  let bytes = 0;
  for (const row of rows) {
    const items = row.map((item, i) => {
      if (i % 2 === 1 || names.size > 1024) return toReply(item);
      if (!names.has(item)) names.set(item, toReply(item));
      return names.get(item) as Reply;
    });
    const size = ROW_FRAMING_BYTES + replyBytes(items);
    bytes += size;
    if (bytes > MAX_REPLY_BYTES) throw REPLY_TOO_LARGE;
    meter.charge(size + 2 * ITEM_BYTES);
    const fields = mapReply(items);
    flat.push(fields);
    results.push(mapReply(['extra_attributes', fields, 'values', []]));
    if (meter.isDue(4 * size)) yield;
  }
  return resultsReply(total ?? results.length, flat, results);
}
