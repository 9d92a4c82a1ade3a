/** Renders the reply to an arbitrary command for `rkv exec`. */
import { isUtf8 } from 'node:buffer';
import { bulk, isArrayReply, type Reply, replyError, toPairs } from '../api/reply.js';
import { asBuffer } from '../common/bytes.js';
import { formatDouble } from '../common/double.js';
import { type ByteStyle, printable } from './bytes.js';

const TAB = bulk('\t');
const NEWLINE = bulk('\n');

/** Returns the items of an aggregate, with each pair as one item, or null for a scalar. */
function itemsOf(reply: Reply): readonly Reply[] | null {
  if (isArrayReply(reply)) return reply;
  if (typeof reply !== 'object' || reply === null || !('items' in reply)) return null;
  return reply.kind === 'set' ? reply.items : toPairs(reply.items);
}

/**
 * Converts a reply to JSON. Binary data becomes `{base64}`, and numbers that JSON cannot hold become
 * strings. A map is an object, or an array of pairs if a key is not text.
 */
export function replyJson(reply: Reply): unknown {
  if (typeof reply === 'bigint')
    return Number.isSafeInteger(Number(reply)) ? Number(reply) : String(reply);
  if (typeof reply !== 'object' || reply === null) return reply;
  if (reply instanceof Uint8Array)
    return isUtf8(reply)
      ? asBuffer(reply).toString()
      : { base64: asBuffer(reply).toString('base64') };
  if (isArrayReply(reply)) return reply.map(replyJson);
  if (reply.kind === 'null-array') return null;
  if (reply.kind === 'error')
    return { error: { code: reply.code, message: replyError(reply).message } };
  if (reply.kind === 'double')
    return Number.isFinite(reply.value) ? reply.value : formatDouble(reply.value);
  if (reply.kind === 'set') return reply.items.map(replyJson);
  const pairs = toPairs(reply.items).map((pair) => pair.map(replyJson));
  return reply.kind !== 'pairs' && pairs.every(([key]) => typeof key === 'string')
    ? Object.fromEntries(pairs)
    : pairs;
}

/** Flattens a reply into the fields of one line. Nil is an empty field. */
function fields(reply: Reply, style: ByteStyle): Buffer[] {
  if (reply instanceof Uint8Array) return [printable(reply, style)];
  if (typeof reply !== 'object' || reply === null) return [bulk(String(reply ?? ''))];
  if ('text' in reply) return [bulk(reply.text)];
  if ('value' in reply) return [bulk(formatDouble(reply.value))];
  return (itemsOf(reply) ?? [null]).flatMap((item) => fields(item, style));
}

const toLines = (items: readonly Reply[], style: ByteStyle): Buffer =>
  Buffer.concat(
    items.flatMap((item) => [
      ...fields(item, style).flatMap((field, i) => (i === 0 ? [field] : [TAB, field])),
      NEWLINE,
    ]),
  );

/** Flattens a reply into one cell of a table. */
export const replyCell = (reply: Reply, style: ByteStyle): string => fields(reply, style).join(' ');

const isMap = (reply: Reply): boolean =>
  typeof reply === 'object' && reply !== null && 'kind' in reply && reply.kind === 'map';

/** Splits a map's entry whose value is a list of maps, such as the attributes of FT.INFO. */
function splitRecords(item: Reply): readonly Reply[] {
  const [name = null, records] = item as readonly Reply[];
  const isList = records !== undefined && isArrayReply(records) && records.length > 0;
  return isList && records.every(isMap) ? records.map((record) => [name, record]) : [item];
}

/** One line per item, with nested items separated by tabs. A list of maps within a map has a line for each. */
export function replyText(reply: Reply, style: ByteStyle): Buffer {
  if (reply instanceof Uint8Array) return Buffer.concat([printable(reply, style, true), NEWLINE]);
  const items = itemsOf(reply) ?? [reply];
  return toLines(isMap(reply) ? items.flatMap(splitRecords) : items, style);
}

/** Exactly one line per item. A single value has no trailing newline. */
export function replyRaw(reply: Reply, style: ByteStyle): Buffer {
  const items = itemsOf(reply);
  return items === null ? Buffer.concat(fields(reply, style)) : toLines(items, style);
}
