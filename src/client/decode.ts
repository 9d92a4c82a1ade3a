/** Converts replies to typed results. Bytes are copied so that a value does not pin its frame. */
import { copyBytes } from '../common/bytes.js';
import {
  type ItemReply,
  isArrayReply,
  type Reply,
  replyError,
  type ScanReply,
  toPairs,
  type WriteReply,
} from '../common/reply.js';
import type { CallResult, Page, Value, WriteResult } from './types.js';

export function toValue(reply: ItemReply | null): Value | null {
  if (reply === null) return null;
  const [value, revision, expiresAt] = reply;
  return { value: copyBytes(value), revision, expiresAt };
}

export const toWriteResult = ([applied, revision, previous]: WriteReply): WriteResult => ({
  applied: applied === 1,
  revision,
  previous: previous && copyBytes(previous),
});

export const toPage = ([cursor, items]: ScanReply): Page => ({
  items: items.map(([key, value, revision, expiresAt, type]) => ({
    key: copyBytes(key),
    value: copyBytes(value),
    revision,
    expiresAt,
    type,
  })),
  cursor: cursor && copyBytes(cursor),
});

export function toCallResult(reply: Reply): CallResult {
  if (typeof reply !== 'object' || reply === null) return reply;
  if (reply instanceof Uint8Array) return copyBytes(reply);
  if (isArrayReply(reply)) return reply.map(toCallResult);
  if (reply.kind === 'error') return replyError(reply);
  if (reply.kind === 'double') return reply.value;
  if (reply.kind === 'null-array') return null;
  return toCallResult(reply.kind === 'set' ? reply.items : toPairs(reply.items));
}
