/** Converts router results and handler exceptions to RESP replies. */

import type { RoutedResponse } from '../../cluster/router/types.js';
import { RkvError } from '../../common/errors.js';
import {
  type AggregateReply,
  ITEM_OVERHEAD_BYTES,
  isArrayReply,
  isErrorReply,
  OK,
  type Reply,
  replyBytes,
  toPairs,
} from '../../common/reply.js';
import { CommandError } from '../../kv/txn/errors.js';
import type { QueuedCommand } from './client.js';
import type { ReplyOut } from './commands/spec.js';
import { errorText } from './errors.js';
import type { RegisteredCommand, RespContext } from './registry.js';

function writeAggregate({ kind, items }: AggregateReply, out: ReplyOut): void {
  if (kind === (out.protocol === 3 ? 'pairs' : 'nested-map')) {
    writeReply(toPairs(items), out);
    return;
  }
  if (kind === 'set') out.set(items.length);
  else out.map(items.length / 2);
  for (const item of items) writeReply(item, out);
}

/** Encodes a reply in the connection's protocol version. */
export function writeReply(reply: Reply, out: ReplyOut): void {
  if (reply === OK) out.ok();
  else if (reply === null || reply instanceof Uint8Array) out.bulk(reply);
  else if (typeof reply === 'string') out.simple(reply);
  else if (typeof reply === 'boolean') out.boolean(reply);
  else if (typeof reply !== 'object') out.integer(reply);
  else if (isArrayReply(reply)) {
    out.array(reply.length);
    for (const item of reply) writeReply(item, out);
  } else if (reply.kind === 'error') out.error(reply.text);
  else if (reply.kind === 'double') out.double(reply.value);
  else if (reply.kind === 'null-array') out.nullArray();
  else writeAggregate(reply, out);
}

/**
 * Writes exactly one RESP value and updates the error counters. `out` is null if replies are off.
 */
export function writeResult(
  context: RespContext,
  entry: RegisteredCommand,
  result: RoutedResponse,
  out: ReplyOut | null,
): void {
  if (result instanceof RkvError || isErrorReply(result)) {
    const text = result instanceof RkvError ? errorText(result) : result.text;
    entry.stats.failed++;
    context.stats.onError(text, result.code);
    out?.error(text);
  } else if (out !== null) {
    if (entry.fullName === 'get' || entry.fullName === 'mget') context.stats.onLookup(result);
    writeReply(result, out);
  }
}

/** Like `writeResult`, for the replies of a transaction that has only data commands. */
export function writeExecResult(
  context: RespContext,
  queued: readonly QueuedCommand[],
  replies: readonly Reply[],
  out: ReplyOut | null,
): void {
  out?.array(replies.length);
  for (const [i, { fullName }] of queued.entries()) {
    const entry = context.registry.getRunnable(fullName);
    entry.stats.calls++;
    writeResult(context, entry, replies[i] as Reply, out);
  }
}

/** Approximate memory held by a result until it is sent. */
export const resultBytes = (result: RoutedResponse): number =>
  result instanceof RkvError ? 64 : ITEM_OVERHEAD_BYTES + replyBytes(result);

/**
 * Counts an exception from a handler, logs it if it indicates a bug, and returns the RESP error.
 */
export function reportHandlerError(
  { logger, stats }: RespContext,
  entry: RegisteredCommand,
  thrown: unknown,
): string {
  entry.stats.failed++;
  if (thrown instanceof CommandError) {
    stats.onError(thrown.reply.text, thrown.reply.code);
    return thrown.reply.text;
  }
  const error = thrown instanceof RkvError ? thrown : null;
  const text =
    error === null ? "ERR internal error; see this node's log for details" : errorText(error);
  if (error === null || error.code === 'INTERNAL') {
    stats.unexpectedErrorReplies++;
    logger.error({ command: entry.fullName, error: String(thrown) }, 'redis command failed');
  }
  stats.onError(text, error?.code ?? 'INTERNAL');
  return text;
}
