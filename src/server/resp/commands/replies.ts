/** Shared encoders from internal replies to RESP values. */
import { unreachable } from '../../../common/assert.js';
import { RkvError } from '../../../common/errors.js';
import type { ReplyOut, SuccessReply } from './spec.js';

/** Reports a reply kind that the command should never produce. */
export function unexpected(reply: SuccessReply): never {
  throw new RkvError('INTERNAL', `unexpected reply kind ${reply.kind}`);
}

export const ok = (out: ReplyOut): void => out.simple('OK');

export function writeInteger(reply: SuccessReply, out: ReplyOut): void {
  if (reply.kind === 'integer') out.integer(reply.value);
  else unexpected(reply);
}

/** A value or null. */
export function writeValue(reply: SuccessReply, out: ReplyOut): void {
  switch (reply.kind) {
    case 'item':
      out.bulk(reply.value);
      return;
    case 'bytes':
      out.bulk(reply.bytes);
      return;
    case 'null':
      out.null();
      return;
    case 'integer':
    case 'written':
    case 'list':
    case 'page':
      unexpected(reply);
      break;
    default:
      unreachable(reply);
  }
}

/** Writes an array of values or nulls, in request order. */
export function writeValues(reply: SuccessReply, out: ReplyOut): void {
  if (reply.kind !== 'list') unexpected(reply);
  out.array(reply.items.length);
  for (const item of reply.items) {
    if (item.kind === 'failed' || item.kind === 'applied') out.null();
    else writeValue(item, out);
  }
}

/** OK, or null when the condition was false. */
export function writeOkOrNull(reply: SuccessReply, out: ReplyOut): void {
  if (reply.kind !== 'written') unexpected(reply);
  if (reply.applied) out.simple('OK');
  else out.null();
}

/** Writes the previous value, or null. */
export function writePrevious(reply: SuccessReply, out: ReplyOut): void {
  if (reply.kind !== 'written') unexpected(reply);
  if (reply.previous === null) out.null();
  else out.bulk(reply.previous);
}
