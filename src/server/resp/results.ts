/** Converts router results and handler exceptions to RESP replies. */

import type { RoutedResponse } from '../../cluster/router/types.js';
import { RkvError } from '../../common/errors.js';
import type { Reply } from '../../common/reply.js';
import type { DataRequest, DataSpec, ReplyOut } from './commands/spec.js';
import { errorText, FAILURE_TEXT, REPLY_NOT_RETAINED } from './errors.js';
import type { RegisteredCommand, RespContext } from './registry.js';

/** Returns the RESP error text, or null if the command succeeded. */
function resultError(spec: DataSpec, result: RoutedResponse): string | null {
  if (result instanceof RkvError) return errorText(result);
  if (result.kind === 'failed') return spec.failures?.[result.code] ?? FAILURE_TEXT[result.code];
  return result.kind === 'applied' && spec.writeApplied === undefined ? REPLY_NOT_RETAINED : null;
}

/** Writes a successful reply. */
function writeReply(spec: DataSpec, reply: Reply, out: ReplyOut, request: DataRequest): void {
  if (reply.kind === 'applied') spec.writeApplied?.(out);
  else if (reply.kind !== 'failed') spec.writeReply(reply, out, request);
}

/**
 * Writes exactly one RESP value and updates the error counters. `out` is null if replies are off.
 */
export function writeResult(
  context: RespContext,
  entry: RegisteredCommand,
  result: RoutedResponse,
  out: ReplyOut | null,
  request: DataRequest,
): void {
  const { spec } = entry;
  if (spec.kind !== 'data') return;
  const errorMessage = resultError(spec, result);
  if (errorMessage !== null) {
    entry.stats.failed++;
    context.stats.onError(errorMessage, 'code' in result ? result.code : undefined);
    out?.error(errorMessage);
  } else if (out !== null && !(result instanceof RkvError)) {
    if (entry.fullName === 'get' || entry.fullName === 'mget') context.stats.onLookup(result);
    try {
      writeReply(spec, result, out, request);
    } catch (thrown) {
      out.error(reportHandlerError(context, entry, thrown));
    }
  }
}

/** Approximate memory held by a result until it is sent. */
export function resultBytes(result: RoutedResponse): number {
  if (result instanceof RkvError) return 64;
  switch (result.kind) {
    case 'item':
      return result.value.length;
    case 'bytes':
      return result.bytes.length;
    case 'list': {
      let bytes = 0;
      for (const item of result.items) bytes += resultBytes(item);
      return bytes;
    }
    case 'page': {
      let bytes = 0;
      for (const item of result.items) bytes += item.key.length + item.value.length;
      return bytes;
    }
    default:
      return 16;
  }
}

/**
 * Counts an exception from a handler, logs it if it indicates a bug, and returns the RESP error.
 */
export function reportHandlerError(
  { logger, stats }: RespContext,
  entry: RegisteredCommand,
  thrown: unknown,
): string {
  const error = thrown instanceof RkvError ? thrown : null;
  const text =
    error === null ? "ERR internal error; see this node's log for details" : errorText(error);
  if (error === null || error.code === 'INTERNAL') {
    stats.unexpected++;
    logger.error({ command: entry.fullName, error: String(thrown) }, 'redis command failed');
  }
  stats.onError(text, error?.code ?? 'INTERNAL');
  entry.stats.failed++;
  return text;
}
