/**
 * MULTI, EXEC, DISCARD, WATCH and UNWATCH, and the queueing of commands. The queued commands become
 * one batch request, which atomically checks the watched revisions and runs them. Simple transactions
 * do not reach the EXEC handler; see `takeSimpleTransaction`.
 */

import { createHash } from 'node:crypto';
import { MAX_REPLY_BYTES, MAX_REQUEST_BYTES } from '../../api/limits.js';
import { isArrayReply, isErrorReply, OK, type Reply, unwrapReply } from '../../api/reply.js';
import { requestBytes } from '../../api/request.js';
import { copyBytes, toByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { NameMap } from '../../common/map-key.js';
import {
  forEachInSteps,
  ITEMS_PER_STEP,
  runSliced,
  SLICE_MS,
  TimeSlice,
} from '../../common/steps.js';
import { CommandError, wrongArityText } from '../../kv/handler/errors.js';
import {
  type BatchMember,
  type BatchRequest,
  batchRequest,
  type CommandRequest,
  MAX_GROUPED_BYTES,
  type Request,
} from '../../kv/request.js';
import type { Args } from '../../kv/spec/spec.js';
import { checkWatched } from '../../server/validator.js';
import { audit, authorize } from '../authorize.js';
import { ReplyWriter } from '../codec/reply-writer.js';
import { sizeLimitText } from '../codec/request-parser.js';
import { type Client, MultiBlock, type QueuedCommand, type Watched } from '../connection/client.js';
import { checkCrossDatabase, checkRedirect } from '../discovery/cluster-rules.js';
import {
  type LocalCall,
  type LocalReply,
  type RegisteredCommand,
  type RespContext,
  tooManyArgumentsText,
} from '../registry.js';
import {
  errorText,
  isLargeResult,
  reportHandlerError,
  runHandler,
  writeResult,
  writeResultInSteps,
} from '../results.js';
import { parseDatabase } from './connection.js';
import { failure } from './replies.js';
import { localCommands } from './spec-builders.js';

const FLAGS = ['noscript', 'loading', 'stale', 'fast', 'allow_busy'] as const;

/** Approximate memory per watched key, excluding the key itself. */
const WATCH_OVERHEAD_BYTES = 128;

const TOO_LONG =
  `ERR replies to local commands in this transaction exceed ${MAX_REPLY_BYTES} bytes; run them ` +
  'outside MULTI';

const NO_MONITOR = "ERR MONITOR isn't allowed for DENY BLOCKING client";
const ABORTED = 'EXECABORT Transaction discarded because of previous errors.';

const KEYSPACE_WIDE_ERROR =
  'ERR this command touches the keys of every shard and cannot be part of a transaction; run ' +
  'it outside MULTI';

/** Approximate memory per queued command, excluding its arguments. */
const QUEUED_OVERHEAD_BYTES = 128;

const WATCH_FAILED = new RkvError('NOT_READY', 'not run, because a WATCH before it failed');
const WATCH_TOO_LONG = tooManyArgumentsText('watch');
/** The value of `Client.failedWatch` if no single WATCH can make up for the failures. */
const UNTIL_UNWATCH = 'until-unwatch';
/** Its value after a redirect. The client moves to another node, and will not send UNWATCH here. */
export const UNTIL_PIPELINE_END = 'until-pipeline-end';

const EXEC_ARITY_ERROR = wrongArityText('exec');
const EXEC_DENIED = /^NOPERM .* 'exec' command$/;

/**
 * Aborts any open transaction after an invalid command, or discards it after an invalid EXEC.
 * Returns the error to send.
 */
export function flagTransactionError(client: Client, errorMessage: string): string {
  if (errorMessage === EXEC_ARITY_ERROR || EXEC_DENIED.test(errorMessage)) {
    client.endTransaction();
    return `EXECABORT Transaction discarded because of: ${errorMessage.replace(/^ERR /, '')}`;
  }
  if (errorMessage === WATCH_TOO_LONG) client.failedWatch = UNTIL_UNWATCH;
  if (client.transaction !== null) client.transaction.aborted = true;
  return errorMessage;
}

/**
 * Queues a command and returns null, or returns an error for `flagTransactionError`.
 *
 * @param request - What a data command was parsed into, or null for a local command.
 */
export function enqueue(
  context: RespContext,
  client: Client,
  entry: RegisteredCommand,
  args: Args,
  request: Request | RkvError | null,
): string | null {
  const transaction = client.transaction as MultiBlock;
  if (entry.spec.flags.includes('no_multi')) return 'ERR Command not allowed inside a transaction';
  if (entry.isKeyspaceWide) return KEYSPACE_WIDE_ERROR;
  const moved = checkRedirect(context, client, entry, args);
  if (moved !== null) return moved;
  const { limits } = context;
  const bytes = transaction.bytes + QUEUED_OVERHEAD_BYTES + requestBytes({ args });
  const argumentCount = transaction.argumentCount + entry.nameTokens + args.length;
  if (bytes > limits.maxRequestBytes || argumentCount > limits.maxArguments)
    return `ERR the transaction is too large${sizeLimitText(limits)}`;
  transaction.bytes = bytes;
  transaction.argumentCount = argumentCount;
  if (entry.fullName === 'select') {
    const chosen = parseDatabase(args[0] as Uint8Array, client.mode);
    if (typeof chosen === 'number') transaction.database = chosen;
  }
  // The cast is safe: commands that parse into other kinds of request cannot be queued.
  const command =
    request instanceof RkvError
      ? errorText(request)
      : request && (checkCrossDatabase(request, client.mode) ?? (request as CommandRequest));
  transaction.queued.push({ fullName: entry.fullName, args, command });
  return null;
}

const isCommand = (command: QueuedCommand['command']): command is BatchMember =>
  command !== null && typeof command !== 'string';

/**
 * If the open transaction is small, unconditional and has only data commands, ends it and returns its
 * request. Its EXEC can then be pipelined like a data command. Otherwise returns null.
 */
export function takeSimpleTransaction(client: Client): BatchRequest | null {
  const { transaction, watched } = client;
  if (transaction === null || transaction.aborted || watched !== null) return null;
  if (client.failedWatch !== null) return null;
  if (transaction.argumentCount > ITEMS_PER_STEP || transaction.bytes > MAX_GROUPED_BYTES)
    return null;
  const commands = transaction.queued.map(({ command }) => command);
  if (commands.length === 0 || !commands.every(isCommand)) return null;
  client.endTransaction();
  return batchRequest(commands);
}

function watchDigest({ args, client }: LocalCall): string {
  const hash = createHash('sha256').update(`${client.database}`);
  for (const key of args) hash.update(`:${key.length}:`).update(key);
  return hash.digest('base64');
}

/** Clients do not expect WATCH to fail, and many send EXEC without having looked at its reply. */
async function watch(call: LocalCall): Promise<Reply> {
  const { client } = call;
  if (client.transaction !== null) return failure('ERR WATCH inside MULTI is not allowed');
  client.pinnedReplica = null;
  if (client.failedWatch !== null && client.failedWatch === watchDigest(call))
    client.failedWatch = null;
  try {
    await recordRevisions(call);
    return OK;
  } catch (error) {
    client.failedWatch = client.failedWatch === null ? watchDigest(call) : UNTIL_UNWATCH;
    throw error;
  }
}

/** Records the current revisions of keys in the selected database. */
async function recordRevisions(call: LocalCall): Promise<void> {
  const { args, client } = call;
  const { database } = client;
  const watched = client.watched ?? new NameMap<Watched>();
  const newKeys = args.filter((key) => !watched.has(`${database}:${toByteKey(key)}`));
  const bytes = newKeys.reduce(
    (sum, key) => sum + WATCH_OVERHEAD_BYTES + key.length,
    client.watchedBytes,
  );
  if (bytes > MAX_REQUEST_BYTES)
    throw new CommandError(
      `ERR the watched keys exceed ${MAX_REQUEST_BYTES} bytes; watch fewer keys`,
    );
  if (newKeys.length > 0) {
    const revisions = unwrapReply<number[]>(
      await call.execute({ name: 'rkv.revision', database, args: newKeys }),
    );
    const record = forEachInSteps(newKeys.entries(), ([i, key]) => {
      const revision = revisions[i] as number;
      const name = `${database}:${toByteKey(key)}`;
      watched.set(name, { database, key: copyBytes(key), revision });
    });
    await runSliced(call.context.scheduler, newKeys.length, record);
  }
  client.watched = watched;
  client.watchedBytes = bytes;
}

async function exec(call: LocalCall): Promise<LocalReply> {
  const { client, out } = call;
  const { transaction, watched, failedWatch, tracker } = client;
  if (transaction === null) return failure('ERR EXEC without MULTI');
  client.endTransaction();
  if (transaction.aborted) return failure(ABORTED);
  if (failedWatch !== null) throw WATCH_FAILED;
  const { queued } = transaction;
  const commands: BatchMember[] = [];
  const collect = forEachInSteps(queued, ({ command }) => {
    if (isCommand(command)) commands.push(command);
  });
  await runSliced(call.context.scheduler, queued.length, collect);
  const replies = await executeAtomically(call, commands, [...(watched?.values() ?? [])]);
  if (typeof replies === 'string') out.error(replies);
  else if (replies === null) out.nullArray();
  else await writeExecReply(call, queued, replies);
  // Queued CLIENT commands ran after the reads: CACHING is used up, and a new tracker missed those keys.
  if (client.tracker === null) return;
  client.tracker.isCachingSet = false;
  if (client.tracker !== tracker && commands.length > 0)
    call.context.tracking.flush(client.tracker);
}

/** Returns the replies in order, null if a watched key changed, or an error text. */
async function executeAtomically(
  { context, client, route }: LocalCall,
  commands: readonly BatchMember[],
  watched: readonly Watched[],
): Promise<readonly Reply[] | string | null> {
  if (commands.length === 0 && watched.length === 0) return [];
  const batch = batchRequest(commands, { watched });
  const rejection = checkWatched(batch);
  if (rejection !== null) return `EXECABORT ${errorText(rejection)}`;
  if (batch.argumentCount > ITEMS_PER_STEP)
    await context.scheduler.runSteps(client.caller.checkRequestInSteps(batch));
  // The user may have lost a permission since the commands were queued.
  const denial = client.caller.checkRequest(batch);
  audit(context, client, context.registry.getRunnable('exec'), [], batch, denial);
  if (denial !== null) return errorText(denial);
  const result = await route(batch);
  if (result instanceof RkvError) return errorText(result);
  if (isErrorReply(result)) return result.text;
  return isArrayReply(result) ? result : null;
}

/**
 * Runs the queued local commands and assembles the EXEC reply, yielding periodically. Uses a
 * separate writer, because MONITOR lines may be sent to this client in the meantime.
 */
async function writeExecReply(
  call: LocalCall,
  queued: readonly QueuedCommand[],
  replies: readonly Reply[],
): Promise<void> {
  const { context, client } = call;
  const { clock, scheduler } = context;
  const out = new ReplyWriter(client.protocol);
  out.array(queued.length);
  const slice = new TimeSlice(clock, SLICE_MS.requests);
  let next = 0;
  let localReplyBytes = 0;
  for (const item of queued) {
    const entry = context.registry.getRunnable(item.fullName);
    if (slice.isSpent) {
      await scheduler.nextSlice();
      if (context.clients.get(client.id) === undefined) return;
      slice.restart();
    }
    // A queued HELLO may have changed the protocol.
    out.protocol = client.protocol;
    if (typeof item.command !== 'string') context.stats.onExecMember(entry);
    if (item.command === null) {
      if (localReplyBytes > MAX_REPLY_BYTES) out.error(TOO_LONG);
      else localReplyBytes += await runLocal({ ...call, out, args: item.args }, entry);
    } else if (typeof item.command === 'string') {
      entry.stats.rejected++;
      context.stats.onError(item.command);
      out.error(item.command);
    } else {
      const reply = replies[next++] as Reply;
      if (!isLargeResult(reply)) writeResult(context, entry, reply, out);
      else await scheduler.runSteps(writeResultInSteps(context, entry, reply, out));
    }
  }
  client.control.exemptFromOutputLimit(out.pendingBytes);
  call.out.append(out);
}

/** Runs a queued local command and returns the size of its reply in bytes. */
async function runLocal(call: LocalCall, entry: RegisteredCommand): Promise<number> {
  const { spec } = entry;
  if (spec.kind !== 'local') return 0;
  if (spec.name === 'monitor') {
    call.out.error(NO_MONITOR);
    return 0;
  }
  const { client, context, out } = call;
  // Buffer the reply: a handler that throws midway must still produce exactly one value.
  const writer = new ReplyWriter(client.protocol);
  try {
    const denial = authorize(client.caller, entry, call.args, null);
    audit(context, client, entry, call.args, null, denial);
    if (denial !== null) throw denial;
    await runHandler(spec, { ...call, out: writer, isInTransaction: true });
    const bytes = writer.pendingBytes;
    for (const chunk of writer.take()) out.raw(chunk);
    return bytes;
  } catch (thrown) {
    out.error(reportHandlerError(context, entry, thrown));
    return 0;
  }
}

export const TRANSACTION_SPECS = localCommands('transactions', {
  multi: {
    flags: FLAGS,
    since: '1.2.0',
    summary: 'Starts a transaction.',
    handle({ client }) {
      if (client.transaction !== null) return failure('ERR MULTI calls can not be nested');
      client.transaction = new MultiBlock(client.database);
      return OK;
    },
  },
  exec: {
    flags: ['noscript', 'loading', 'stale', 'skip_slowlog'],
    since: '1.2.0',
    complexity: 'Depends on the commands in the transaction',
    summary: 'Runs all queued commands atomically, unless a watched key has changed.',
    differs: 'CLUSTER COUNTKEYSINSLOT and CLUSTER GETKEYSINSLOT cannot be queued.',
    isBarrier: true,
    handle: exec,
  },
  discard: {
    flags: FLAGS,
    since: '2.0.0',
    complexity: 'O(N) with N queued commands',
    summary: 'Discards the transaction and unwatches all keys.',
    handle({ client }) {
      if (client.transaction === null) return failure('ERR DISCARD without MULTI');
      client.endTransaction();
      return OK;
    },
  },
  'watch <key> [<key> ...]': {
    flags: FLAGS,
    keys: { first: 1, last: -1, step: 1, flags: ['RO'] },
    since: '2.2.0',
    complexity: 'O(N) with N keys',
    summary: 'Aborts the next EXEC if any of the keys changes.',
    differs:
      'A missing key can count as changed after a failover, a FLUSHDB, or 73,000 deletions of ' +
      'other keys; see the Redis guarantees. Watched keys are limited to 16 MiB per connection, ' +
      'including 128 bytes of overhead each.',
    isBarrier: true,
    handle: watch,
  },
  unwatch: {
    flags: FLAGS,
    since: '2.2.0',
    summary: 'Unwatches all keys.',
    handle({ client }) {
      client.unwatch();
      return OK;
    },
  },
});
