/** The closed set of error codes. Codes and exit codes are stable API; messages are not. */

import { redactUrls } from './redact.js';

/**
 * What an error implies about the request.
 *
 * - `refused`: it was not applied.
 * - `unknown`: it may or may not have been applied.
 * - `fatal`: the replica or node failed.
 * - `usage`: it is invalid regardless of the cluster's state.
 */
export type ErrorKind = 'refused' | 'unknown' | 'fatal' | 'usage';

interface ErrorSpec {
  readonly kind: ErrorKind;
  readonly retryable: boolean;
  readonly exitCode: number;
  readonly help: string;
}

const spec =
  (kind: ErrorKind, retryable = false) =>
  (exitCode: number, help: string): ErrorSpec => ({ kind, retryable, exitCode, help });

const usage = (help: string): ErrorSpec => spec('usage')(2, help);
const refused = spec('refused');
/** A refusal that a retry may overcome. */
const transient = spec('refused', true);
const unknown = spec('unknown');
const fatal = spec('fatal');

export const ERRORS = {
  USAGE: usage('an unknown flag or command, or a malformed argument or file'),
  LIMIT: usage('a key, value or request exceeds its size limit'),
  UNKNOWN_COMMAND: usage('unknown command'),
  SYNTAX: usage('invalid arguments for the command'),
  NOT_INTEGER: refused(1, 'the value is not a 64-bit integer'),
  OVERFLOW: refused(1, 'the result would overflow a 64-bit integer'),
  NOT_FLOAT: refused(1, 'the value is not a number'),
  NAN_OR_INFINITY: refused(1, 'the result would be NaN or infinite'),
  NO_SUCH_KEY: refused(1, 'the key does not exist'),
  BUSY_KEY: refused(1, 'the key already exists'),
  BAD_PAYLOAD: refused(1, 'the DUMP payload is truncated or has a bad checksum'),
  BAD_FORMAT: refused(1, 'the DUMP payload is malformed'),
  OUT_OF_RANGE: refused(1, 'an offset or index is out of range'),
  NOT_HLL: refused(1, 'the value is not a HyperLogLog'),
  CORRUPT_HLL: refused(1, 'the HyperLogLog value is corrupt'),
  REPLY_TOO_LARGE: refused(2, 'the reply would exceed the size limit; request less data at a time'),
  BAD_SCRIPT: usage('the Lua script does not compile or is too long'),
  NO_SCRIPT: refused(1, 'the script is not cached; use EVAL or SCRIPT LOAD'),
  SCRIPT_FAILED: unknown(
    1,
    'the Lua script failed; writes made before the error may have been kept',
  ),
  WRONG_TYPE: refused(1, 'the key holds a value of a different type'),
  TOO_LARGE: refused(2, 'the value would exceed the size limit'),
  NOT_FOUND: refused(1, 'no such key, shard, node, job or long command'),
  CONDITION_FALSE: refused(1, 'the condition was not met'),
  WOULD_BLOCK: refused(1, 'a blocking command on a gRPC Session found no data; call Kv/Wait'),
  UNREACHABLE: transient(3, 'no endpoint could be reached'),
  TLS_FAILED: refused(4, 'a certificate was rejected, or only one side uses TLS'),
  NO_CLUSTER: refused(3, 'no such local cluster is running'),
  UNAUTHENTICATED: refused(4, 'the user name or password is missing or wrong'),
  NOT_ALLOWED: refused(4, 'the operation is not allowed'),
  NO_LEADER: transient(5, 'the shard has no leader'),
  NOT_READY: transient(5, 'the node or shard did not become ready in time'),
  RESTORING: refused(
    5,
    'the cluster is closed until a backup is fully restored, or a migration has copied its keys',
  ),
  OVERLOADED: transient(5, 'too many requests are queued; retry later'),
  FULL: transient(5, 'free disk space is below the reserve'),
  OUTPUT_LOST: unknown(5, 'the command completed, but there is no disk space for its output'),
  MOVED: transient(5, 'the key has moved to another shard'),
  STALE: transient(5, 'no replica satisfies the requested staleness bound'),
  TIMEOUT: transient(5, 'the request timed out'),
  CANCELLED: refused(5, 'the request was canceled before it was sent'),
  EXPIRED: refused(5, 'the retry arrived after the deduplication window'),
  ALREADY_COMPLETED: refused(5, 'a delayed duplicate of a request that has already completed'),
  REPLY_LOST: transient(5, 'a pipelined read lost its reply; the commands behind it may have run'),
  TXN_CONFLICT: transient(5, 'an interactive transaction conflicted on every attempt'),
  INCONCLUSIVE: transient(5, 'the check was inconclusive'),
  OUTCOME_UNKNOWN: unknown(6, 'the write timed out and may or may not have been applied'),
  CONFLICT: refused(7, 'the operation conflicts with the current state'),
  IMPORTING: refused(
    7,
    'the cluster is read-only while it follows a Redis server; run rkv migrate cutover --from URL, or rkv migrate abort --from URL',
  ),
  IMPORT_CONFLICT: refused(7, 'another importer has changed the checkpoint'),
  IMPORT_ENDED: refused(7, 'the import was finished, aborted or restarted'),
  WATCH_TOKEN_INVALID: usage('the resume token is malformed or belongs to a watch of other keys'),
  WATCH_TOKEN_FOREIGN: refused(7, 'the resume token is from another cluster'),
  WATCH_TOKEN_EXPIRED: refused(7, 'the changes since the resume token are no longer retained'),
  WATCH_LAGGED: refused(7, 'the watcher fell behind the retained history'),
  LOCK_HELD: refused(7, 'the lock has another holder'),
  LOCK_LOST: refused(5, 'the lock expired, was deleted or could not be renewed'),
  PORT_TAKEN: refused(7, 'a port is in use by another process'),
  IN_USE: refused(7, 'the data directory is in use by another process'),
  WRONG_IDENTITY: refused(7, 'the data directory belongs to another cluster, node or version'),
  CORRUPT: fatal(8, 'stored data is corrupt'),
  STORAGE_FAILED: fatal(
    8,
    'the disk failed a write, a sync, or a read that the node needs to go on',
  ),
  QUARANTINED: {
    ...fatal(5, 'this replica is quarantined and will be rebuilt from a snapshot'),
    retryable: true,
  },
  INTERNAL: fatal(70, 'internal error; please report it as a bug in rkv'),
} as const satisfies Record<string, ErrorSpec>;

/** Stable, machine-readable identifier of an {@link RkvError}. */
export type ErrorCode = keyof typeof ERRORS;

/** Optional context attached to an {@link RkvError}. */
export interface ErrorDetails {
  /** ID of the affected shard. */
  readonly shard?: number;
  /** Node ID and `host:port` of the shard's leader, or null if none is known. */
  readonly leader?: { readonly node: number; readonly address: string } | null;
  /** A suggested next step for the user. */
  readonly hint?: string;
  /** For a failed watch, the token of the last event that it delivered. */
  readonly resumeToken?: string;
  /** The underlying error, also available as `Error.cause`. */
  readonly cause?: unknown;
}

/** A registered symbol, shared by every copy of this module in the process. */
const BRAND = Symbol.for('rkv.error');

/** The error type of all rkv APIs. Match on `code`, because messages may change. */
export class RkvError extends Error {
  override readonly name = 'RkvError';
  readonly [BRAND] = true;
  readonly code: ErrorCode;
  readonly details: ErrorDetails;

  constructor(code: ErrorCode, message: string, details: ErrorDetails = {}) {
    super(redactUrls(message), details.cause === undefined ? undefined : { cause: details.cause });
    this.code = code;
    this.details = details;
  }

  /** Makes `instanceof` work across copies of this module (bundles, duplicate packages). */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return typeof value === 'object' && value !== null && BRAND in value;
  }

  /** The error's category, which tells whether a write may have been applied. */
  get kind(): ErrorKind {
    return ERRORS[this.code].kind;
  }

  /** Whether retrying the same request may succeed. */
  get retryable(): boolean {
    return ERRORS[this.code].retryable;
  }

  /** The CLI's exit code for this error. */
  get exitCode(): number {
    return ERRORS[this.code].exitCode;
  }
}

/** Returns an RkvError unchanged and wraps any other thrown value as `INTERNAL`. */
export function toRkvError(thrown: unknown): RkvError {
  if (thrown instanceof RkvError) return thrown;
  const message = thrown instanceof Error ? thrown.message : String(thrown);
  return new RkvError('INTERNAL', message, { cause: thrown });
}

/** Attaches the last token of a watch, if it has one, to the error that ended it. */
export function withResumeToken(thrown: unknown, resumeToken: string | undefined): RkvError {
  const error = toRkvError(thrown);
  if (resumeToken === undefined) return error;
  return new RkvError(error.code, error.message, { ...error.details, resumeToken });
}

/** Converts a system error from binding `address` to a user-facing error. */
export function listenError(address: string, listener: string, thrown: unknown): RkvError {
  const { code, message } = thrown as { readonly code?: string; readonly message: string };
  return code === 'EADDRINUSE'
    ? new RkvError(
        'PORT_TAKEN',
        `Cannot listen on ${address} (${listener}): the port is in use by another process. Stop that ` +
          'process or choose another port.',
      )
    : new RkvError(
        'USAGE',
        `Cannot listen on ${address} (${listener}): ${message}. Check the configured address.`,
      );
}

export function isErrorCode(text: string): text is ErrorCode {
  return Object.hasOwn(ERRORS, text);
}

/** The message of the `CONFLICT` for a feature that stays off until an upgrade has finished. */
export const needsClusterVersion = (feature: string, needed: number, current: number): string =>
  `${feature} needs cluster version ${needed}, but the cluster is at ${current}; upgrade every node, and restart any that has --hold-cluster-version without it`;
