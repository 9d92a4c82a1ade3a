/** The exceptions that end a command or a transaction, with Redis's error texts. */

import { MAX_MEMBER_BYTES } from '../../api/limits.js';
import { type ErrorReply, errorReply } from '../../api/reply.js';
import { ERRORS, type ErrorCode } from '../../common/errors.js';

/**
 * Fails one command and rolls back its writes. An enclosing transaction continues. This is the only
 * exception that a handler may catch.
 */
export class CommandError extends Error {
  readonly reply: ErrorReply;

  /**
   * @param text - Redis's error text, including its prefix.
   * @param code - The code that typed APIs report.
   */
  constructor(text: string, code: ErrorCode = 'SYNTAX') {
    // Capturing a stack trace costs more than most commands.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(text);
    Error.stackTraceLimit = stackTraceLimit;
    this.reply = errorReply(code, text);
  }
}

/** Fails the whole transaction. Nothing is written, and the client receives `reply`. */
export class TxnAbortedError extends Error {
  readonly reply: ErrorReply;

  constructor(text: string, code: ErrorCode) {
    super(text);
    this.reply = errorReply(code, text);
  }
}

export const SYNTAX_ERROR = new CommandError('ERR syntax error');
export const WRONG_TYPE = new CommandError(
  'WRONGTYPE Operation against a key holding the wrong kind of value',
  'WRONG_TYPE',
);
export const NOT_AN_INTEGER = new CommandError(
  'ERR value is not an integer or out of range',
  'NOT_INTEGER',
);
export const NOT_A_FLOAT = new CommandError('ERR value is not a valid float', 'NOT_FLOAT');
export const NO_SUCH_KEY = new CommandError('ERR no such key', 'NO_SUCH_KEY');
export const BAD_FORMAT = new CommandError('ERR Bad data format', 'BAD_FORMAT');
export const VALUE_TOO_LARGE = new CommandError(
  'ERR string exceeds maximum allowed size (proto-max-bulk-len)',
  'TOO_LARGE',
);
export const MEMBER_TOO_LARGE = new CommandError(
  `ERR field or member exceeds the limit of ${MAX_MEMBER_BYTES} bytes`,
  'LIMIT',
);
export const REPLY_TOO_LARGE = new CommandError(
  'ERR the reply would exceed the size limit; request less data at a time',
  'REPLY_TOO_LARGE',
);

/** @param name - For example, `get` or `client|kill`. */
export const wrongArityText = (name: string): string =>
  `ERR wrong number of arguments for '${name}' command`;
export const wrongArity = (name: string): CommandError => new CommandError(wrongArityText(name));
export const subcommandSyntaxError = (container: string, subcommand: string): CommandError =>
  new CommandError(
    `ERR unknown subcommand or wrong number of arguments for '${subcommand}'. Try ${container} HELP.`,
  );
export const RESTORING = new TxnAbortedError(`LOADING ${ERRORS.RESTORING.help}`, 'RESTORING');
export const IMPORTING = new TxnAbortedError(`ERR ${ERRORS.IMPORTING.help}`, 'IMPORTING');
export const IMPORT_ENDED = new TxnAbortedError(`ERR ${ERRORS.IMPORT_ENDED.help}`, 'IMPORT_ENDED');
