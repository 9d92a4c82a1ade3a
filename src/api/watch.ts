/** What a watcher asks for and receives. Shared by the watch engine, the APIs and the client. */

/** A string longer than this is left out of its event, which then has `isValueOmitted` set. */
export const MAX_WATCH_VALUE_BYTES = 64 * 1024;
/** Longest key or prefix that can be watched. */
export const MAX_WATCH_KEY_BYTES = 1024;
/** Distinct keys and prefixes that changes are recorded for. One user gets half of a shard's `limitShare`. */
export const MAX_WATCH_SELECTORS = 400_000;
/** Watched prefixes of one user that can match the same key. Each adds to the cost of writing it. */
export const MAX_NESTED_WATCH_PREFIXES = 128;
/** An idle watcher receives a `progress` message about this often while its shards are available. */
export const WATCH_PROGRESS_INTERVAL_MS = 5000;

export interface WatchRequest {
  readonly database: number;
  /** The key, or with `isPrefix` the prefix. An empty prefix matches the whole database. */
  readonly key: Uint8Array;
  readonly isPrefix: boolean;
  /** Starts with a `put` for every existing key. Ignored with `resumeToken`. */
  readonly initial?: boolean | undefined;
  /** Continues after the message that carried this token. The key and database must be the same. */
  readonly resumeToken?: string | undefined;
  /** The user whose quotas the watch counts against. Set by the server. */
  readonly user?: string;
}

/** A change to one key. */
export interface WatchKeyEvent {
  readonly type: 'put' | 'delete' | 'expire';
  readonly key: Uint8Array;
  /** For a `put`, the key's new revision. Never decreases for a key. */
  readonly revision: number;
  /** For a `put`, what TYPE returns: `string`, `hash`, `list`, `set`, `zset`, `stream` or `ReJSON-RL`. */
  readonly valueType: string | null;
  /** Set for the `put` of a string, unless `isValueOmitted`. */
  readonly value: Uint8Array | null;
  readonly isValueOmitted: boolean;
  /** Reports a key's existing state instead of a change. */
  readonly isInitial: boolean;
  readonly token: string;
}

/** FLUSHDB or FLUSHALL deleted every key in an inclusive range of hash slots. One per shard. */
export interface WatchFlushEvent {
  readonly type: 'flush';
  readonly firstSlot: number;
  readonly lastSlot: number;
  readonly revision: number;
  readonly token: string;
}

/**
 * - `created`: always first, also on resuming. Every write that starts after it will be reported.
 * - `synced`: the initial state is complete. Sent once, and only with `initial`.
 * - `progress`: carries a fresh token.
 */
export interface WatchMarker {
  readonly type: 'created' | 'synced' | 'progress';
  readonly token: string;
}

/** Every message has a URL-safe token that resumes the watch right after it, on any node. */
export type WatchMessage = WatchKeyEvent | WatchFlushEvent | WatchMarker;

export interface WatchSource {
  /**
   * Watches a key or prefix. Messages are produced on demand, so wait for the socket to drain before
   * taking the next. Ends without an error once `signal` aborts or the caller stops iterating.
   *
   * @throws {RkvError} While iterating. Before `created`: `LIMIT`, `WATCH_TOKEN_INVALID`,
   *   `WATCH_TOKEN_FOREIGN` or `WATCH_TOKEN_EXPIRED`. Later: `WATCH_LAGGED`. At any time, a
   *   `retryable` error, after which the last token resumes the watch, preferably on another node.
   */
  watch(request: WatchRequest, signal: AbortSignal): AsyncIterable<WatchMessage>;
}
