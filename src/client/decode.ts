/** Converts replies to typed results. Bytes are copied so that a value does not pin its frame. */
import { unreachable } from '../common/assert.js';
import { ownCopy } from '../common/bytes.js';
import { ERRORS, RkvError } from '../common/errors.js';
import type { PageItem, Reply } from '../common/reply.js';
import type { KeyValue, Page, Value, WriteResult } from './types.js';

/** Returns a successful reply unchanged, and throws an RkvError for any other. */
export function answerOf(reply: Reply): Reply {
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
function wrongReply(reply: Reply): RkvError {
  const { kind } = answerOf(reply);
  return new RkvError('INTERNAL', `unexpected reply of kind ${kind}`);
}

export function integerOf(reply: Reply): bigint {
  if (reply.kind === 'integer') return reply.value;
  throw wrongReply(reply);
}

export const countOf = (reply: Reply): number => Number(integerOf(reply));

export function itemOf(reply: Reply): Value | null {
  if (reply.kind === 'null') return null;
  if (reply.kind !== 'item') throw wrongReply(reply);
  return { value: ownCopy(reply.value), revision: reply.revision, expiresAt: reply.expiresAt };
}

export function itemsOf(reply: Reply): (Value | null)[] {
  if (reply.kind === 'list') return reply.items.map(itemOf);
  throw wrongReply(reply);
}

export function writtenOf(reply: Reply): WriteResult {
  if (reply.kind !== 'written') throw wrongReply(reply);
  const { applied, revision, previous } = reply;
  return { applied, revision, previous: previous === null ? null : ownCopy(previous) };
}

const rowOf = (item: PageItem): KeyValue => ({
  key: ownCopy(item.key),
  value: ownCopy(item.value),
  revision: item.revision,
  expiresAt: item.expiresAt,
  type: item.type ?? 'string',
});

export function pageOf(reply: Reply): Page {
  if (reply.kind !== 'page') throw wrongReply(reply);
  return {
    items: reply.items.map(rowOf),
    cursor: reply.next === null ? null : ownCopy(reply.next),
  };
}

/** Decodes a count-only scan page. */
export function countPageOf(reply: Reply): { count: number; cursor: Buffer | null } {
  if (reply.kind !== 'list' || reply.items.length !== 2) throw wrongReply(reply);
  const [count, cursor] = reply.items as [Reply, Reply];
  switch (cursor.kind) {
    case 'null':
      return { count: countOf(count), cursor: null };
    case 'bytes':
      return { count: countOf(count), cursor: ownCopy(cursor.bytes) };
    case 'integer':
    case 'item':
    case 'written':
    case 'list':
    case 'page':
    case 'applied':
    case 'failed':
      throw wrongReply(cursor);
    default:
      return unreachable(cursor);
  }
}
