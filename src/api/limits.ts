/**
 * Limits visible to clients. Internal limits (queues, windows, frames) are in src/config, which
 * also checks that all limits are consistent with each other.
 */
export const MAX_KEY_BYTES = 32 * 1024;
export const MAX_VALUE_BYTES = 8 * 1024 * 1024;
/** Longest string that a command such as APPEND or SETRANGE can build. Redis's default `proto-max-bulk-len`. */
export const MAX_PATCHED_STRING_BYTES = 512 * 1024 * 1024;
/** Longest member or hash field. Whatever a list holds can therefore move to a set or sorted set. */
export const MAX_MEMBER_BYTES = MAX_VALUE_BYTES;
/** A hash field and its value together, which must fit in one request, log entry and backup chunk. */
export const MAX_FIELD_AND_VALUE_BYTES = MAX_VALUE_BYTES + 2 * 1024 * 1024;
/** Room for the prefix or flags that a type adds to a user's member or value. */
const ELEMENT_FRAMING_BYTES = 64;
/** Size limits of a stored element's name and value, for commands, backups and restores alike. */
export const MAX_STORED_NAME_BYTES = MAX_MEMBER_BYTES + ELEMENT_FRAMING_BYTES;
export const MAX_STORED_VALUE_BYTES = MAX_VALUE_BYTES + ELEMENT_FRAMING_BYTES;
export const MAX_STORED_ELEMENT_BYTES = MAX_FIELD_AND_VALUE_BYTES + ELEMENT_FRAMING_BYTES;
/** Latest expiry of a hash field, in Unix milliseconds. This is Redis's limit, in the year 4199. */
export const MAX_FIELD_EXPIRY_MS = 2 ** 46 - 1;
/** Largest reply forwarded between nodes, as measured by `replyBytes`. Must fit in one envelope. */
export const MAX_FORWARDED_REPLY_BYTES = 20 * 1024 * 1024;
/** Largest reply to a collection read, a transaction or a multi-shard scan page. */
export const MAX_REPLY_BYTES = 16 * 1024 * 1024 - 64 * 1024;
/** Largest reply of the gRPC and HTTP APIs. */
export const MAX_API_REPLY_BYTES = 32 * 1024 * 1024;
export const MAX_REPLY_ELEMENTS = 250_000;
/** Comparisons plus operations in one conditional transaction. */
export const MAX_TXN_ITEMS = 10_000;
export const MAX_REQUEST_BYTES = 16 * 1024 * 1024;
/** Largest write batch of one command or transaction, including its reply. */
export const MAX_BATCH_BYTES = MAX_REQUEST_BYTES + MAX_KEY_BYTES;
/** Limit on the commands in one entry of the metadata group, and thus on each of them. */
export const MAX_META_ENTRY_BYTES = 1024 * 1024;
/** Concurrent gRPC calls on one client connection. */
export const STREAMS_PER_CONNECTION = 100;
/** Higher database numbers are reserved for internal use. */
export const MAX_USER_DATABASE = 15;
export const USER_DATABASES: readonly number[] = [...Array(MAX_USER_DATABASE + 1).keys()];

/** Hidden database used by readiness probes. Databases are numbered 0 to 255. */
export const PROBE_DATABASE = 255;
/** Hidden database that holds the results of requests with an idempotency key. */
export const IDEMPOTENCY_DATABASE = 254;
/** Deduplication window. A retry arriving later than this after its first attempt is rejected. */
export const SESSION_WINDOW_MS = 10 * 60 * 1000;

/** A message of this size occupies a link of 20 Mbit/s for 100 ms. */
export const LARGE_TRANSFER_BYTES = 256 * 1024;

/** A tenth of 20 Mbit/s: a write is sent to each replica, and its reply can wait behind later writes. */
const TRANSFER_BYTES_PER_MS = 250;
const MAX_TRANSFER_MS = 30_000;

/** The milliseconds that writes of this total size may take to cross a narrow link. */
export const transferMs = (bytes: number): number =>
  Math.min(Math.ceil(bytes / TRANSFER_BYTES_PER_MS), MAX_TRANSFER_MS);

/** Extends a default timeout, in milliseconds, by the transfer time of a large request. */
export const timeoutForSize = (defaultMs: number, requestBytes: number): number =>
  requestBytes < LARGE_TRANSFER_BYTES ? defaultMs : defaultMs + transferMs(requestBytes);
