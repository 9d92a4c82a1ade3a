/** One routed answer as one RESP value: bad news in Redis's words, good news by its row. */

import type { RoutedResponse } from '../../cluster/router/types.js';
import { RkvError } from '../../common/errors.js';
import type { Reply } from '../../common/reply.js';
import { brokenText } from './broken.js';
import type { Asked, DataRow, ReplyOut } from './commands/row.js';
import type { DoorContext } from './context.js';
import { errorText, FAILURE_TEXT, REPLY_NOT_KEPT } from './errors.js';
import type { Entry } from './registry.js';

/** The error that is the answer, or null: it is good news. */
function problemOf(row: DataRow, answer: RoutedResponse): string | null {
  if (answer instanceof RkvError) return errorText(answer);
  if (answer.kind === 'failed') return row.failures?.[answer.code] ?? FAILURE_TEXT[answer.code];
  return answer.kind === 'applied' && row.whenApplied === undefined ? REPLY_NOT_KEPT : null;
}

/** Writes an answer of which `problemOf` says that it is good news. */
function writeReply(row: DataRow, reply: Reply, out: ReplyOut, asked: Asked): void {
  if (reply.kind === 'applied') row.whenApplied?.(out);
  else if (reply.kind !== 'failed') row.answer(reply, out, asked);
}

/** Counts what went wrong and writes exactly one value; `out` null: nobody wants to read it. */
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

/** Bytes that an answer keeps in memory until it is sent, roughly. */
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
