/** Converts replies to typed results. Bytes are copied so that a value does not pin its frame. */
import { unreachable } from '../common/assert.js';
import { copyBytes } from '../common/bytes.js';
import { ERRORS, RkvError } from '../common/errors.js';
import type { PageItem, Reply } from '../common/reply.js';
import type { KeyValue, Page, Value, WriteResult } from './types.js';

/** Returns a successful reply unchanged, and throws an RkvError for any other. */
export function throwIfFailed(reply: Reply): Reply {
  if (reply.kind === 'failed') throw new RkvError(reply.code, ERRORS[reply.code].help);
  if (reply.kind === 'applied') {
    throw new RkvError(
      'OUTCOME_UNKNOWN',
      'the write was applied, but its reply was lost and too large to cache for the retry',
    );
  }
  return reply;
}

/** Throws the reply's own error if it has one; otherwise returns a type mismatch error. */
function unexpectedReply(reply: Reply): RkvError {
  const { kind } = throwIfFailed(reply);
  return new RkvError('INTERNAL', `unexpected reply of kind ${kind}`);
}

export function toInteger(reply: Reply): bigint {
  if (reply.kind === 'integer') return reply.value;
  throw unexpectedReply(reply);
}

export const toCount = (reply: Reply): number => Number(toInteger(reply));

export function toValue(reply: Reply): Value | null {
  if (reply.kind === 'null') return null;
  if (reply.kind !== 'item') throw unexpectedReply(reply);
  return { value: copyBytes(reply.value), revision: reply.revision, expiresAt: reply.expiresAt };
}

export function toValues(reply: Reply): (Value | null)[] {
  if (reply.kind === 'list') return reply.items.map(toValue);
  throw unexpectedReply(reply);
}

export function toWriteResult(reply: Reply): WriteResult {
  if (reply.kind !== 'written') throw unexpectedReply(reply);
  const { applied, revision, previous } = reply;
  return { applied, revision, previous: previous === null ? null : copyBytes(previous) };
}

const toKeyValue = (item: PageItem): KeyValue => ({
  key: copyBytes(item.key),
  value: copyBytes(item.value),
  revision: item.revision,
  expiresAt: item.expiresAt,
  type: item.type ?? 'string',
});

export function toPage(reply: Reply): Page {
  if (reply.kind !== 'page') throw unexpectedReply(reply);
  return {
    items: reply.items.map(toKeyValue),
    cursor: reply.next === null ? null : copyBytes(reply.next),
  };
}

/** Decodes a count-only scan page. */
export function toCountPage(reply: Reply): { count: number; cursor: Buffer | null } {
  if (reply.kind !== 'list' || reply.items.length !== 2) throw unexpectedReply(reply);
  const [count, cursor] = reply.items as [Reply, Reply];
  switch (cursor.kind) {
    case 'null':
      return { count: toCount(count), cursor: null };
    case 'bytes':
      return { count: toCount(count), cursor: copyBytes(cursor.bytes) };
    case 'integer':
    case 'item':
    case 'written':
    case 'list':
    case 'page':
    case 'applied':
    case 'failed':
      throw unexpectedReply(cursor);
    default:
      return unreachable(cursor);
  }
}
