/** Option and result types of the client API. */

import type { ReadMode } from '../api/request.js';
import type { WatchFlushEvent, WatchKeyEvent, WatchMarker } from '../api/watch.js';
import type { Clock } from '../common/clock.js';
import type { RkvError } from '../common/errors.js';

/** A key or value. Strings are encoded as UTF-8; results are always Buffers. */
export type Bytes = string | Uint8Array;

/** An argument of `Client.call`. Numbers are sent as decimal text. */
export type CallArgument = Bytes | number | bigint;

/**
 * The result of `Client.call`. Stored data is a Buffer, and a status such as `OK` is a string. Scores
 * and integers are numbers, or bigints beyond 2^53. Maps are arrays of `[key, value]` pairs. An
 * error appears only inside an array.
 */
export type CallResult =
  null | boolean | number | bigint | string | Buffer | RkvError | CallResult[];

/** TLS settings. Certificates and keys are PEM contents, not file names. */
export interface TlsOptions {
  /** The CAs that verify the nodes. Default: Node.js's CAs. */
  readonly ca?: string | Buffer;
  /** A client certificate, for nodes that run with `tlsClientAuth`. */
  readonly cert?: string | Buffer;
  /** The private key of `cert`. */
  readonly key?: string | Buffer;
  /** The name to expect in every node's certificate. Default: the host that is dialed. */
  readonly serverName?: string;
}

/** Options for `connect`. */
export interface ConnectOptions {
  /** gRPC addresses as `host:port`. One is enough; the other nodes are discovered. */
  readonly endpoints: readonly string[];
  /** The user to log in as. Default: `admin`, if there is a password. */
  readonly user?: string | undefined;
  /** Sent when connecting, so use TLS on an untrusted network. */
  readonly password?: string | undefined;
  /**
   * Connect timeout and default call timeout in milliseconds, 1 to 600,000. Default: 5,000, except
   * that a call waits for as long as the node runs it as a long command, and that a request of
   * 256 KiB or more gets another 4 s per MB, up to 30 s.
   */
  readonly timeoutMs?: number;
  /**
   * Keeps trying to connect for `timeoutMs` while the endpoints do not resolve or refuse
   * connections, for applications that start together with the cluster. Default: false.
   */
  readonly waitForReady?: boolean;
  /** Default database, 0 to 15. Default: 0. */
  readonly database?: number;
  /** Default read consistency. Default: `lease`. Transactions and locks always use a quorum. */
  readonly read?: ReadMode;
  /** Pending requests above which calls fail with `OVERLOADED`. Default: 100,000. */
  readonly maxPending?: number;
  /** Pending request bytes above which calls fail with `OVERLOADED`. Default: 256 MiB. */
  readonly maxPendingBytes?: number;
  /** Connect with TLS. `true` uses the default settings. Default: plaintext. */
  readonly tls?: boolean | TlsOptions | undefined;
  /**
   * Called once per outage, when the client has had no connection to any node for 5 seconds. After
   * `UNREACHABLE` it keeps dialing, and after `UNAUTHENTICATED` it waits for the next call. Must not
   * throw. Default: emits a process warning.
   */
  readonly onUnreachable?: ((error: RkvError) => void) | undefined;
  /** Called when the client has a connection again after `onUnreachable`. */
  readonly onReconnected?: (() => void) | undefined;
  /** @internal Replaces the system clock, for tests. */
  readonly clock?: Clock;
}

/** Per-call overrides of the client's defaults. */
export interface CallOptions {
  /** Timeout in milliseconds, including retries. */
  readonly timeoutMs?: number;
  /**
   * Aborts the call, and stops it on the node if it is a long command that is not yet committing.
   * A write that was already sent rejects with `OUTCOME_UNKNOWN`.
   */
  readonly signal?: AbortSignal;
  /** Database number, 0 to 15. */
  readonly database?: number;
  /** Read consistency. Ignored for writes. */
  readonly read?: ReadMode;
  /**
   * Makes a write safe to repeat from any client: for an hour, the same request with this key returns
   * its first result, and a different one fails with `CONFLICT`. Up to 255 printable ASCII characters.
   */
  readonly idempotencyKey?: string | undefined;
}

/** Options for `Client.execute`, which takes the database from the command. */
export interface ExecuteOptions extends Omit<CallOptions, 'database'> {
  readonly database?: never;
}

/** A stored value and its metadata. */
export interface Value {
  readonly value: Buffer;
  /** Increases whenever the key changes. Pass it as `ifRevision` for optimistic locking. */
  readonly revision: number;
  /** Expiry in Unix milliseconds, or null if the key does not expire. */
  readonly expiresAt: number | null;
  /** `ReJSON-RL` if `value` is the text of a JSON document. `get` omits it for a string. */
  readonly type?: string;
}

/** One item of a scan. */
export interface KeyValue extends Value {
  readonly key: Buffer;
  /** The type as reported by Redis's TYPE. `value` is empty for types other than `string`. */
  readonly type: string;
}

/** Options for `Client.set`. At most one of the three conditions may be given. */
export interface SetOptions extends CallOptions {
  /** Time to live in milliseconds. */
  readonly ttlMs?: number;
  /** Expiry in Unix milliseconds. Cannot be combined with `ttlMs`. */
  readonly expiresAt?: number;
  /** Write only if the key does not exist. */
  readonly ifAbsent?: boolean;
  /** Write only if the key exists. */
  readonly ifPresent?: boolean;
  /** Write only if the key has this revision. 0 means that the key must not exist. */
  readonly ifRevision?: number;
  /** Return the old value in `previous`. */
  readonly getOld?: boolean;
}

/** The result of a write that may be conditional. */
export interface WriteResult {
  /** False if the condition failed and nothing changed. */
  readonly applied: boolean;
  /** The key's revision after the call. */
  readonly revision: number;
  /** The old value, if `getOld` was set and the key existed. */
  readonly previous: Buffer | null;
}

/** A key range and how to page through it. `{}` selects all keys. */
export interface ScanOptions extends CallOptions {
  /** Only keys that start with this prefix. */
  readonly prefix?: Bytes;
  /** Inclusive lower bound. */
  readonly from?: Bytes;
  /** Exclusive upper bound. */
  readonly to?: Bytes;
  /** Return keys in descending order. */
  readonly reverse?: boolean;
  /** Allow any order, which is cheaper. Ordered and unordered cursors are not interchangeable. */
  readonly unordered?: boolean;
  /** Return empty values. */
  readonly keysOnly?: boolean;
  /** Maximum keys in total. The cursor of the last page resumes after them. Default: all. */
  readonly limit?: number;
  /** Maximum keys per page. The server may return fewer. */
  readonly pageSize?: number;
  /** Resumes after an earlier page of the same range. */
  readonly cursor?: Uint8Array;
}

/** One page of a scan. */
export interface Page {
  readonly items: readonly KeyValue[];
  /** The cursor for the next page, or null on the last page. */
  readonly cursor: Buffer | null;
}

/** Options for `Client.watch`. Exactly one of `key` and `prefix` is required. */
export interface WatchOptions {
  readonly key?: Bytes;
  /** An empty prefix matches every key. */
  readonly prefix?: Bytes;
  /** Start with a `put` for every existing key. Ignored with `resumeToken`. */
  readonly initial?: boolean | undefined;
  /** Continue after the event with this token, from a watch of the same key or prefix. */
  readonly resumeToken?: string | undefined;
  /** Also yield the markers `created`, `synced` and `progress`, which carry only a token. */
  readonly progress?: boolean | undefined;
  /** Database number, 0 to 15. */
  readonly database?: number;
  /** Ends the iteration, without an error. */
  readonly signal?: AbortSignal | undefined;
  /** Called before each attempt to reconnect. Throw from it to give up. */
  readonly onRetry?: (error: RkvError) => void;
}

/** A change to one key. */
export interface KeyEvent extends WatchKeyEvent {
  readonly key: Buffer;
  /** Set for the `put` of a string, unless `isValueOmitted`. */
  readonly value: Buffer | null;
}

/** What a watch yields. Each event's `token` resumes the watch right after it. */
export type WatchEvent = KeyEvent | WatchFlushEvent | WatchMarker;
