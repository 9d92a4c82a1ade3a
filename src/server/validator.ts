/**
 * Parses commands for every API, and validates their keys, values and database. The layers below assume
 * that requests have passed this check. Each API limits their total size. Handlers parse everything else.
 */

import { MAX_KEY_BYTES, MAX_USER_DATABASE, MAX_VALUE_BYTES } from '../api/limits.js';
import { type Reply, replyBytesUpTo } from '../api/reply.js';
import {
  ARGUMENT_OVERHEAD_BYTES,
  type Command,
  checkIdempotencyKey,
  checkLength,
  ONCE,
} from '../api/request.js';
import { toByteKey } from '../common/bytes.js';
import { RkvError } from '../common/errors.js';
import { forEachInSteps, runToEnd, type Steps } from '../common/steps.js';
import { EXEC } from '../kv/commands/transaction.js';
import {
  type BatchMember,
  type BatchRequest,
  type CommandRequest,
  commandRequest,
  type Request,
  toRequest,
  toRequestInSteps,
} from '../kv/request.js';
import type { Caller } from './auth/caller.js';

function checkDatabase(database: number): RkvError | null {
  if (database <= MAX_USER_DATABASE) return null;
  return new RkvError(
    'NOT_ALLOWED',
    `database ${database} is reserved; use a database from 0 to ${MAX_USER_DATABASE}`,
  );
}

function checkArgumentSizes({ name, args, keyIndexes }: CommandRequest): RkvError | null {
  let longest = 0;
  for (const { length } of args) if (length > longest) longest = length;
  if (longest <= MAX_KEY_BYTES) return null;
  const longestKey = keyIndexes.reduce((max, i) => Math.max(max, args[i]?.length ?? 0), 0);
  return (
    checkLength('key', longestKey, MAX_KEY_BYTES) ??
    // A RESTORE payload holds a whole collection, so only the size of the request limits it.
    (name === 'restore' ? null : checkLength('value', longest, MAX_VALUE_BYTES))
  );
}

function checkMember(member: BatchMember): RkvError | null {
  if (member.kind === 'once')
    return checkIdempotencyKey(toByteKey(member.idempotencyKey)) ?? checkMember(member.command);
  return checkDatabase(member.database) ?? checkArgumentSizes(member);
}

export function checkWatched({ watched }: BatchRequest): RkvError | null {
  let error: RkvError | null = null;
  for (const { database, key } of watched)
    error ??= checkDatabase(database) ?? checkLength('key', key.length, MAX_KEY_BYTES);
  return error;
}

function toRejection(thrown: unknown): RkvError {
  if (thrown instanceof RkvError) return thrown;
  throw thrown;
}

/** Returns a usage error or `NOT_ALLOWED` if the command is invalid. */
export function parseRequest(command: Command): Request | RkvError {
  if (command.name === EXEC) return runToEnd(parseInSteps(command));
  try {
    const member = toRequest(command) as BatchMember;
    return checkMember(member) ?? member;
  } catch (thrown) {
    return toRejection(thrown);
  }
}

function* parseCommandInSteps(command: Command): Steps<Request | RkvError> {
  let bytes = 0;
  let longest = 0;
  yield* forEachInSteps(command.args, ({ length }) => {
    bytes += ARGUMENT_OVERHEAD_BYTES + length;
    if (length > longest) longest = length;
  });
  const request = commandRequest(command, bytes);
  return longest <= MAX_KEY_BYTES ? request : (checkArgumentSizes(request) ?? request);
}

function* parseInSteps(command: Command): Steps<Request | RkvError> {
  let error = checkDatabase(command.database);
  if (error !== null) return error;
  try {
    if (command.name !== EXEC && command.name !== ONCE) return yield* parseCommandInSteps(command);
    const request = yield* toRequestInSteps(command);
    if (request.kind !== 'batch') return checkMember(request) ?? request;
    error = checkWatched(request);
    yield* forEachInSteps(request.members, (member) => {
      error ??= checkMember(member);
    });
    return error ?? request;
  } catch (thrown) {
    return toRejection(thrown);
  }
}

/**
 * Like `parseRequest`, for a large command. Also checks the caller's permissions, which makes the
 * `caller.checkRequest` that must still precede its execution cheap.
 */
export function* prepareInSteps(caller: Caller, command: Command): Steps<Request | RkvError> {
  const request = yield* parseInSteps(command);
  yield;
  if (!(request instanceof RkvError)) yield* caller.checkRequestInSteps(request);
  return request;
}

/** Added to a reply's size for each item, to bound the time for encoding many small ones. */
const REPLY_ITEM_BYTES = 48;

/** Returns an error if a reply is too large for gRPC and HTTP, which send it as one message. */
export function checkReplySize(reply: Reply, maxBytes: number, isWrite: boolean): RkvError | null {
  if (replyBytesUpTo(reply, maxBytes, REPLY_ITEM_BYTES) <= maxBytes) return null;
  const message = `the reply exceeds this API's limit of ${maxBytes} bytes, counting ${REPLY_ITEM_BYTES} extra per element`;
  // Any other kind of error would say that nothing was written.
  return isWrite
    ? new RkvError('OUTCOME_UNKNOWN', `the request has run, but ${message}`)
    : new RkvError('REPLY_TOO_LARGE', `${message}; read it in parts, or use the Redis protocol`);
}
