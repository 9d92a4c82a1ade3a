/** Converts router results and handler exceptions to RESP replies. */

import type { RoutedResponse } from '../../cluster/router/types.js';
import { RkvError } from '../../common/errors.js';
import type { Reply } from '../../common/reply.js';
import { brokenText } from './broken.js';
import type { Asked, DataRow, ReplyOut } from './commands/row.js';
import type { DoorContext } from './context.js';
import { errorText, FAILURE_TEXT, REPLY_NOT_KEPT } from './errors.js';
import type { Entry } from './registry.js';

/** Returns the RESP error text, or null if the command succeeded. */
function problemOf(row: DataRow, answer: RoutedResponse): string | null {
  if (answer instanceof RkvError) return errorText(answer);
  if (answer.kind === 'failed') return row.failures?.[answer.code] ?? FAILURE_TEXT[answer.code];
  return answer.kind === 'applied' && row.whenApplied === undefined ? REPLY_NOT_KEPT : null;
}

/** Writes a successful reply. */
function writeReply(row: DataRow, reply: Reply, out: ReplyOut, asked: Asked): void {
  if (reply.kind === 'applied') row.whenApplied?.(out);
  else if (reply.kind !== 'failed') row.answer(reply, out, asked);
}

/**
 * Writes exactly one RESP value and updates the error counters. `out` is null if replies are off.
 */
export function writeAnswer(
  door: DoorContext,
  entry: Entry,
  answer: RoutedResponse,
  out: ReplyOut | null,
  asked: Asked,
): void {
  const { row } = entry;
  if (row.kind !== 'data') return;
  const problem = problemOf(row, answer);
  if (problem !== null) {
    entry.stats.failed++;
    door.stats.onError(problem);
    out?.error(problem);
  } else if (out !== null && !(answer instanceof RkvError)) {
    try {
      writeReply(row, answer, out, asked);
    } catch (thrown) {
      out.error(brokenText(door, entry, thrown));
    }
  }
}

/** Approximate memory held by a result until it is sent. */
export function answerBytes(answer: RoutedResponse): number {
  if (answer instanceof RkvError) return 64;
  switch (answer.kind) {
    case 'item':
      return answer.value.length;
    case 'bytes':
      return answer.bytes.length;
    case 'list': {
      let bytes = 0;
      for (const item of answer.items) bytes += answerBytes(item);
      return bytes;
    }
    case 'page': {
      let bytes = 0;
      for (const item of answer.items) bytes += item.key.length + item.value.length;
      return bytes;
    }
    default:
      return 16;
  }
}
