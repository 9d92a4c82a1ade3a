/** Converts router results, rkv errors and handler exceptions to RESP replies. */

import { chunkInProtocol } from '../api/packed-reply.js';
import {
  type AggregateReply,
  type ErrorReply,
  ITEM_OVERHEAD_BYTES,
  inProtocol,
  isArrayReply,
  isErrorReply,
  OK,
  PackedReply,
  type Reply,
  replyBytes,
  replyBytesUpTo,
  toPairs,
} from '../api/reply.js';
import type { RoutedResponse } from '../cluster/router/types.js';
import { asBuffer } from '../common/bytes.js';
import { type ErrorCode, RkvError } from '../common/errors.js';
import { forEachInSteps, type Steps } from '../common/steps.js';
import { denialText } from '../kv/access/permissions.js';
import { CommandError } from '../kv/handler/errors.js';
import { isPermissionError } from '../server/auth/caller.js';
import { REFERENCE_BYTES, type ReplyWriter } from './codec/reply-writer.js';
import type { QueuedCommand } from './connection/client.js';
import type {
  LocalCall,
  LocalReply,
  LocalSpec,
  RegisteredCommand,
  RespContext,
} from './registry.js';

export const UNKNOWN_OUTCOME = 'UNKNOWNOUTCOME';

/**
 * Cluster clients retry on TRYAGAIN, CLUSTERDOWN and LOADING, so those prefixes are used only if the
 * command was definitely not applied. A write with an unknown outcome has its own prefix, which no
 * client retries.
 */
const PREFIX: Partial<Record<ErrorCode, string>> = {
  NO_LEADER: 'CLUSTERDOWN',
  NOT_READY: 'TRYAGAIN',
  OVERLOADED: 'TRYAGAIN',
  TIMEOUT: 'TRYAGAIN',
  MOVED: 'TRYAGAIN',
  STALE: 'TRYAGAIN',
  QUARANTINED: 'TRYAGAIN',
  RESTORING: 'LOADING',
  FULL: 'OOM',
  WRONG_TYPE: 'WRONGTYPE',
  NOT_ALLOWED: 'NOPERM',
  OUTCOME_UNKNOWN: UNKNOWN_OUTCOME,
};

/** Formats an error reply, without the leading `-`. */
export function errorText(error: RkvError): string {
  if (error.code === 'UNAUTHENTICATED') return 'NOAUTH Authentication required.';
  if (isPermissionError(error)) return `NOPERM ${denialText(error.user, error.denial)}`;
  const prefix = PREFIX[error.code] ?? 'ERR';
  const shard = error.details.shard === undefined ? '' : ` (shard ${error.details.shard})`;
  switch (error.kind) {
    case 'unknown':
      return `${prefix} the write may or may not be applied${shard}: ${error.message}`;
    case 'refused':
      return `${prefix} ${error.message}${shard}; nothing was changed`;
    case 'fatal':
    case 'usage':
      return `${prefix} ${error.message}`;
  }
}

/** Encoding an item takes about as long as copying this many bytes. */
const ITEM_COST_BYTES = 512;
/** A reply that costs more is encoded in steps. This is 32,768 items, or a few milliseconds. */
const LARGE_REPLY_COST = 16 * 1024 * 1024;
const STEP_COST = 1024 * 1024;

/** Whether a result must be written with `writeResultInSteps`. Cheap, however large it is. */
export const isLargeResult = (result: RoutedResponse): result is NonNullable<Reply> =>
  !(result instanceof RkvError) &&
  replyBytesUpTo(result, LARGE_REPLY_COST, ITEM_COST_BYTES) > LARGE_REPLY_COST;

/** Writes an aggregate's header. Returns whether each pair of items must be wrapped in an array. */
export function writeHeader(
  kind: AggregateReply['kind'] | 'array',
  itemCount: number,
  out: ReplyWriter,
): boolean {
  const isPaired = kind === (out.protocol === 3 ? 'pairs' : 'nested-map');
  if (isPaired || kind === 'array') out.array(isPaired ? itemCount / 2 : itemCount);
  else if (kind === 'set') out.set(itemCount);
  else out.map(itemCount / 2);
  return isPaired;
}

function* writeReplyInSteps(reply: Reply, out: ReplyWriter): Steps {
  let items: readonly Reply[];
  let isPaired = false;
  if (isArrayReply(reply)) {
    items = reply;
    out.array(items.length);
  } else if (typeof reply === 'object' && reply !== null && 'items' in reply) {
    if (reply.kind === 'by-protocol')
      return yield* writeReplyInSteps(inProtocol(reply, out.protocol), out);
    items = reply.items;
    isPaired = writeHeader(reply.kind, reply.items.length, out);
  } else return writeReply(reply, out);
  let spent = 0;
  for (let i = 0; i < items.length; i++) {
    const item = items[i] as Reply;
    if (isPaired && i % 2 === 0) out.array(2);
    const cost = replyBytesUpTo(item, STEP_COST, ITEM_COST_BYTES);
    if (cost > STEP_COST) yield* writeReplyInSteps(item, out);
    else writeReply(item, out);
    spent += ITEM_COST_BYTES + cost;
    if (spent < STEP_COST) continue;
    spent = 0;
    yield;
  }
}

function writePacked({ shape, itemCount, chunks }: PackedReply, out: ReplyWriter): void {
  writeHeader(shape, itemCount, out);
  for (const chunk of chunks) {
    const bytes = chunkInProtocol(shape, chunk, out.protocol);
    if (bytes.length < REFERENCE_BYTES) out.raw(bytes);
    else out.reference(asBuffer(bytes));
  }
}

const isFailure = (reply: Reply): reply is ErrorReply =>
  isErrorReply(reply) && !(reply instanceof PackedReply);

/** Encodes a reply in the connection's protocol version. */
export function writeReply(reply: Reply, out: ReplyWriter): void {
  if (reply === OK) out.ok();
  else if (reply === null || reply instanceof Uint8Array) out.bulk(reply);
  else if (typeof reply === 'string') out.simple(reply);
  else if (typeof reply === 'boolean') out.boolean(reply);
  else if (typeof reply !== 'object') out.integer(reply);
  else if (isArrayReply(reply)) {
    out.array(reply.length);
    for (const item of reply) writeReply(item, out);
  } else if (reply instanceof PackedReply) writePacked(reply, out);
  else if (reply.kind === 'error') out.error(reply.text);
  else if (reply.kind === 'double') out.double(reply.value, reply.isFixed);
  else if (reply.kind === 'null-array') out.nullArray();
  else if (reply.kind === 'by-protocol') writeReply(inProtocol(reply, out.protocol), out);
  else {
    const isPaired = writeHeader(reply.kind, reply.items.length, out);
    for (const item of isPaired ? toPairs(reply.items) : reply.items) writeReply(item, out);
  }
}

/**
 * Writes exactly one RESP value and updates the error counters. `out` is null if replies are off.
 */
export function writeResult(
  context: RespContext,
  entry: RegisteredCommand,
  result: RoutedResponse,
  out: ReplyWriter | null,
): void {
  if (result instanceof RkvError || isFailure(result)) {
    const text = result instanceof RkvError ? errorText(result) : result.text;
    entry.stats.failed++;
    context.stats.onError(text, result.code);
    out?.error(text);
  } else if (out !== null) {
    if (isLookup(entry)) context.stats.onLookup(result);
    writeReply(result, out);
  }
}

const isLookup = ({ fullName }: RegisteredCommand): boolean =>
  fullName === 'get' || fullName === 'mget';

/** Like `writeResult`, for a reply of any size. */
export function* writeResultInSteps(
  context: RespContext,
  entry: RegisteredCommand,
  reply: Reply,
  out: ReplyWriter,
): Steps {
  if (isFailure(reply)) return writeResult(context, entry, reply, out);
  if (isLookup(entry)) {
    const values = isArrayReply(reply) ? reply : [reply];
    yield* forEachInSteps(values, (value) => context.stats.onLookup(value));
  }
  yield* writeReplyInSteps(reply, out);
}

/** Like `writeResult`, for the replies of a transaction that has only data commands. */
export function writeExecResult(
  context: RespContext,
  queued: readonly QueuedCommand[],
  replies: readonly Reply[],
  out: ReplyWriter | null,
): void {
  out?.array(replies.length);
  for (const [i, { fullName }] of queued.entries()) {
    const entry = context.registry.getRunnable(fullName);
    context.stats.onExecMember(entry);
    writeResult(context, entry, replies[i] as Reply, out);
  }
}

/** Like `writeExecResult`, for replies of any size. */
export function* writeExecResultInSteps(
  context: RespContext,
  queued: readonly QueuedCommand[],
  replies: readonly Reply[],
  out: ReplyWriter,
): Steps {
  out.array(replies.length);
  for (const [i, { fullName }] of queued.entries()) {
    const entry = context.registry.getRunnable(fullName);
    context.stats.onExecMember(entry);
    yield* writeResultInSteps(context, entry, replies[i] as Reply, out);
    yield;
  }
}

/** Approximate memory held by a result. The size of a large one is unknown until it is encoded. */
export function resultBytes(result: RoutedResponse): number {
  if (result instanceof RkvError) return 64;
  return isLargeResult(result) ? STEP_COST : ITEM_OVERHEAD_BYTES + replyBytes(result);
}

/** Runs a local command, and writes the reply that it returns. Returns a promise if the handler does. */
export function runHandler(spec: LocalSpec, call: LocalCall): void | Promise<void> {
  const write = (reply: LocalReply): void => {
    if (reply !== undefined) writeReply(reply, call.out);
  };
  const reply = spec.handle(call);
  return reply instanceof Promise ? reply.then(write) : write(reply);
}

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
