/** Typed key-value operations on top of the command table. */

import { setMaxListeners } from 'node:events';
import { encodeConditionalTxn, type TxnRequest, type TxnResult } from '../api/conditional-txn.js';
import {
  countCall,
  getCall,
  incrementCall,
  integerToken,
  type KvCall,
  mgetCall,
  rawCall,
  scanCall,
  setCall,
  timeToken,
  writeCall,
} from '../api/kv-calls.js';
import { isArrayReply, type Reply, replyError, toPairs, unwrapReply } from '../api/reply.js';
import { type Command, LINEARIZABLE, withIdempotencyKey } from '../api/request.js';
import type { Topology } from '../api/status.js';
import type { WatchFlushEvent } from '../api/watch.js';
import { linkSignals } from '../common/abort.js';
import { copyBytes } from '../common/bytes.js';
import { RkvError } from '../common/errors.js';
import type { BucketRange } from '../shard/descriptor.js';
import { BUCKETS, keyBucket } from '../shard/slot.js';
import { AdminClient } from './admin.js';
import { BLOCKING_COMMAND_NAMES, BlockingClient } from './blocking.js';
import type { Dispatcher, SubmitOptions } from './dispatcher.js';
import {
  describeThisProcess,
  holderOf,
  type Lock,
  type LockOptions,
  LockRequest,
  lockKey,
  observeHolder,
} from './lock.js';
import { runTransaction, type Transaction, type TransactionOptions } from './transaction.js';
import type {
  Bytes,
  CallArgument,
  CallOptions,
  CallResult,
  ConnectOptions,
  ExecuteOptions,
  KeyEvent,
  Page,
  ScanOptions,
  SetOptions,
  Value,
  WatchEvent,
  WatchOptions,
  WriteResult,
} from './types.js';
import { checkPositive, copyScanOptions, toArgument, toBytes } from './validation.js';
import { toWatchRequest, WatchClient } from './watch.js';

/**
 * Shares one listener among all calls that use the same AbortSignal, because Node prints a leak
 * warning above ten listeners.
 */
class AbortListeners {
  readonly #callbacks = new Map<AbortSignal, Set<() => void>>();
  readonly #listener = ({ target }: Event): void => {
    for (const onAbort of [...(this.#callbacks.get(target as AbortSignal) ?? [])]) onAbort();
  };

  /** Returns an unsubscribe function. The listener is removed with its last subscriber. */
  watch(signal: AbortSignal, onAbort: () => void): () => void {
    const callbacks = this.#callbacks.get(signal) ?? new Set();
    if (callbacks.size === 0) signal.addEventListener('abort', this.#listener);
    this.#callbacks.set(signal, callbacks.add(onAbort));
    return () => {
      if (!callbacks.delete(onAbort) || callbacks.size > 0) return;
      signal.removeEventListener('abort', this.#listener);
      this.#callbacks.delete(signal);
    };
  }
}

const DEFAULT_PAGE_SIZE = 1000;

/** Shrinks the page so that it cannot exceed `limit`. Throws `USAGE` for an invalid size. */
function fitPageToLimit({ limit, ...options }: ScanOptions): ScanOptions {
  checkPositive('limit', limit);
  checkPositive('pageSize', options.pageSize);
  if (limit === undefined) return options;
  return { ...options, pageSize: Math.min(options.pageSize ?? DEFAULT_PAGE_SIZE, limit) };
}

/**
 * A connection to an rkv cluster, created by `connect`.
 *
 * The client follows shard leaders and retries until each call's deadline. Retried writes are
 * deduplicated, so they apply at most once. Calls reject with an {@link RkvError}, whose `kind`
 * says whether a write may have been applied.
 */
export class Client {
  /** Cluster administration: status, resharding jobs and membership. */
  readonly admin: AdminClient;
  readonly #dispatcher: Dispatcher;
  readonly #database: number;
  readonly #abortListeners = new AbortListeners();
  readonly #closed = new AbortController();
  readonly #watches: WatchClient;
  readonly #blocking: BlockingClient;

  constructor(dispatcher: Dispatcher, options: ConnectOptions) {
    this.#dispatcher = dispatcher;
    this.#database = options.database ?? 0;
    setMaxListeners(0, this.#closed.signal);
    this.#watches = new WatchClient(dispatcher, this.#closed.signal);
    this.#blocking = new BlockingClient(dispatcher, this.#closed.signal);
    this.admin = new AdminClient(dispatcher);
  }

  /** The latest nodes, shards and leaders pushed by the cluster. */
  get topology(): Topology | null {
    return this.#dispatcher.routingTable.topology;
  }

  /** @internal The Unix time in milliseconds by which the cluster expires keys. This machine's may differ. */
  clusterTime(): number {
    return this.#dispatcher.unixTime();
  }

  /** Returns the ID of the shard that owns a key, or null if the topology is not known yet. */
  shardOf(key: Bytes): number | null {
    const bucket = keyBucket(toBytes(key));
    const shards = this.topology?.shards ?? [];
    return (
      shards.find((shard) => shard.firstBucket <= bucket && bucket <= shard.lastBucket)?.id ?? null
    );
  }

  /**
   * Callback form of {@link execute}, for load generators. Nothing is copied: do not modify the
   * arguments until `done` runs, and copy any reply bytes you keep.
   *
   * @param done - Called exactly once, asynchronously, with the reply or an error.
   * @internal
   */
  submit(
    command: Command,
    done: (result: Reply | RkvError) => void,
    options?: SubmitOptions,
  ): void {
    this.#dispatcher.submit(command, done, options);
  }

  /**
   * Sends a command and returns its raw reply, including replies of kind `error`. The arguments
   * are not copied, so do not modify them until the promise settles.
   */
  async execute(command: Command, options: ExecuteOptions = {}): Promise<Reply> {
    // Ignoring the option would silently run the command in the wrong database.
    if (options.database !== undefined) {
      throw new RkvError(
        'USAGE',
        "execute() has no 'database' option; set command.database instead",
      );
    }
    return this.#execute(command, options);
  }

  #execute(command: Command, options: CallOptions): Promise<Reply> {
    return BLOCKING_COMMAND_NAMES.has(command.name) && !options.signal?.aborted
      ? this.#executeBlocking(command, options)
      : this.#send(command, options);
  }

  /** The signal does not reach the attempts, since an abandoned one could still take an element. */
  async #executeBlocking(command: Command, { signal, ...options }: CallOptions): Promise<Reply> {
    const stop = linkSignals(this.#closed.signal);
    const unwatch = signal && this.#abortListeners.watch(signal, () => stop.abort(signal.reason));
    const attempt = (next: Command, isRepeat: boolean) =>
      this.#send(next, isRepeat ? { ...options, read: LINEARIZABLE } : options);
    try {
      return await this.#blocking.run(command, attempt, stop.signal);
    } finally {
      unwatch?.();
      stop.abort();
    }
  }

  #send(command: Command, options: CallOptions): Promise<Reply> {
    return new Promise((resolve, reject) => {
      const { signal } = options;
      if (signal?.aborted) {
        reject(new RkvError('CANCELLED', 'the call was aborted', { cause: signal.reason }));
        return;
      }
      let unwatch: (() => void) | null = null;
      const pending = this.#dispatcher.submit(
        withIdempotencyKey(command, options.idempotencyKey),
        (result) => {
          unwatch?.();
          if (result instanceof RkvError) reject(result);
          else resolve(result);
        },
        options,
      );
      if (signal === undefined || pending === null) return;
      unwatch = this.#abortListeners.watch(signal, () =>
        this.#dispatcher.cancel(pending, signal.reason),
      );
    });
  }

  /**
   * Runs any data command with Redis's arguments, such as `call('ZADD', ['board', 10, 'a'])`.
   * Retries are deduplicated. Commands that need a Redis connection (MULTI, SCAN) are not available.
   *
   * A blocking command, such as BLPOP, waits for the timeout in its arguments, and holds up no other
   * call. `timeoutMs` limits only its attempts to take data. After `signal` aborts, it rejects with
   * `CANCELLED`, or returns the data that it had already taken.
   *
   * @throws {RkvError} `UNKNOWN_COMMAND`, or the command's own error. A timeout may be reported as
   *   `OUTCOME_UNKNOWN` even for a read, since only the server knows which commands write.
   */
  async call(
    name: string,
    args: readonly CallArgument[] = [],
    options: CallOptions = {},
  ): Promise<CallResult> {
    if (!Array.isArray(args))
      throw new RkvError('USAGE', "pass the arguments as an array: call('GET', ['key'])");
    return toCallResult(
      await this.#run(rawCall<Reply>(name.toLowerCase(), args.map(toArgument)), options),
    );
  }

  #run<Result>(
    { name, args, decode }: KvCall<Result>,
    options: CallOptions,
    buckets?: BucketRange,
  ): Promise<Result> {
    const command = { name, database: options.database ?? this.#database, args };
    return this.#execute(buckets === undefined ? command : { ...command, buckets }, options).then(
      (reply) => decode(unwrapReply<never>(reply), copyBytes),
    );
  }

  /**
   * Returns a key's value, revision and expiry, or null if the key does not exist.
   *
   * @throws {RkvError} `WRONG_TYPE` if the key holds neither a string nor a JSON document.
   */
  async get(key: Bytes, options: CallOptions = {}): Promise<Value | null> {
    return this.#run(getCall(toBytes(key)), options);
  }

  /**
   * Sets the value of a key. Without `ttlMs` or `expiresAt`, any existing expiry is removed.
   *
   * @throws {RkvError} `LIMIT` for a key over 32 KiB or a value over 8 MiB; `SYNTAX` for
   *   conflicting options.
   */
  async set(key: Bytes, value: Bytes, options: SetOptions = {}): Promise<WriteResult> {
    return this.#run(setCall(toBytes(key), toBytes(value), options), options);
  }

  /** Deletes a key and returns whether it existed. */
  async del(key: Bytes, options: CallOptions = {}): Promise<boolean> {
    return (await this.#run(rawCall('del', [toBytes(key)]), options)) === 1;
  }

  /** Deletes keys atomically and returns how many existed. */
  async mdel(keys: readonly Bytes[], options: CallOptions = {}): Promise<number> {
    if (keys.length === 0) return 0;
    return this.#run(rawCall('del', keys.map(toBytes)), options);
  }

  /** Returns how many of the keys exist. A repeated key is counted each time. */
  async exists(keys: Bytes | readonly Bytes[], options: CallOptions = {}): Promise<number> {
    const list = typeof keys === 'string' || keys instanceof Uint8Array ? [keys] : keys;
    if (list.length === 0) return 0;
    return this.#run(rawCall('exists', list.map(toBytes)), options);
  }

  /**
   * Adds to a signed 64-bit integer (0 if the key is missing) and returns the new value.
   *
   * @throws {RkvError} `NOT_INTEGER` or `OVERFLOW`.
   */
  async incr(key: Bytes, by: number | bigint = 1, options: CallOptions = {}): Promise<bigint> {
    return this.#run(incrementCall(toBytes(key), by), options);
  }

  /** Appends to a value and returns its new length in bytes. */
  async append(key: Bytes, value: Bytes, options: CallOptions = {}): Promise<number> {
    return this.#run(rawCall('append', [toBytes(key), toBytes(value)]), options);
  }

  /**
   * Reads keys atomically. Returns the values in argument order, with null for missing keys.
   *
   * @throws {RkvError} `WRONG_TYPE` if a key holds neither a string nor a JSON document.
   */
  async mget(keys: readonly Bytes[], options: CallOptions = {}): Promise<(Value | null)[]> {
    if (keys.length === 0) return [];
    return this.#run(mgetCall(keys.map(toBytes)), options);
  }

  /** Sets keys atomically and returns how many were written. */
  async mset(pairs: Iterable<readonly [Bytes, Bytes]>, options: CallOptions = {}): Promise<number> {
    const args: Uint8Array[] = [];
    for (const [key, value] of pairs) args.push(toBytes(key), toBytes(value));
    if (args.length === 0) return 0;
    await this.#run(rawCall('mset', args), options);
    return args.length / 2;
  }

  /** Sets a key's time to live in milliseconds. Returns false if the key does not exist. */
  async expire(key: Bytes, ttlMs: number, options: CallOptions = {}): Promise<boolean> {
    const args = [toBytes(key), timeToken(ttlMs, 'ttlMs')];
    return (await this.#run(rawCall('pexpire', args), options)) === 1;
  }

  /** Sets a key's expiry in Unix milliseconds. Returns false if the key does not exist. */
  async expireAt(key: Bytes, at: number, options: CallOptions = {}): Promise<boolean> {
    const args = [toBytes(key), integerToken(at, 'at')];
    return (await this.#run(rawCall('pexpireat', args), options)) === 1;
  }

  /** Removes a key's expiry. Returns false if the key is missing or has no expiry. */
  async persist(key: Bytes, options: CallOptions = {}): Promise<boolean> {
    return (await this.#run(rawCall('persist', [toBytes(key)]), options)) === 1;
  }

  /** Returns the remaining milliseconds, `none` for no expiry, or `absent` for a missing key. */
  async ttl(key: Bytes, options: CallOptions = {}): Promise<number | 'none' | 'absent'> {
    const ms = await this.#run(rawCall('pttl', [toBytes(key)]), options);
    if (ms >= 0) return ms;
    return ms === -1 ? 'none' : 'absent';
  }

  /** Compare-and-set: replaces the value only if it equals `expected`. */
  async cas(
    key: Bytes,
    expected: Bytes,
    value: Bytes,
    options: CallOptions = {},
  ): Promise<WriteResult> {
    const args = [key, value, 'IFEQ', expected, 'KEEPTTL'].map(toBytes);
    return this.#run(writeCall('rkv.set', args), options);
  }

  /** Compare-and-delete: deletes the key only if its value equals `expected`. */
  async cad(key: Bytes, expected: Bytes, options: CallOptions = {}): Promise<WriteResult> {
    return this.#run(writeCall('rkv.del', [key, 'IFEQ', expected].map(toBytes)), options);
  }

  /**
   * Atomically runs `success` if every comparison holds, and `failure` otherwise. The keys may be in
   * any shards.
   *
   * @throws {RkvError} `USAGE`, `LIMIT`, or an operation's error, such as `WRONG_TYPE`. Nothing was
   *   written, unless the code is `OUTCOME_UNKNOWN`, which means everything or nothing.
   */
  async txn(request: TxnRequest, options: Omit<CallOptions, 'read'> = {}): Promise<TxnResult> {
    return this.#run(encodeConditionalTxn(request), { ...options, read: LINEARIZABLE });
  }

  /**
   * Runs `callback`, commits its writes atomically and returns its result. If it throws, nothing is
   * written. After a conflict it runs again, so it must have no effects outside the transaction.
   *
   * @throws {RkvError} `TXN_CONFLICT` after `maxAttempts` conflicts, or the errors of {@link txn}.
   */
  transaction<T>(
    callback: (tx: Transaction) => T | Promise<T>,
    options: TransactionOptions = {},
  ): Promise<T> {
    return runTransaction(this, callback, options);
  }

  /**
   * Returns one page of a key range, in byte order unless `unordered` is set.
   *
   * @throws {RkvError} `REPLY_TOO_LARGE` if the page has a string over 8 MiB, unless `keysOnly` is set.
   */
  async scanPage(range: ScanOptions = {}): Promise<Page> {
    const options = fitPageToLimit(range);
    const fetchPage = async (page: ScanOptions, buckets?: BucketRange): Promise<Page> =>
      this.#run(scanCall(copyScanOptions(page)), page, buckets);
    return options.unordered === true
      ? unorderedPage(copyScanOptions(options), fetchPage)
      : fetchPage(options);
  }

  /** Iterates over a key range by page. Pages are linearizable per shard, but not a snapshot. */
  scan(options: ScanOptions = {}): AsyncGenerator<Page, void, void> {
    return this.#pages(copyScanOptions(options));
  }

  async *#pages(options: ScanOptions): AsyncGenerator<Page, void, void> {
    const remaining = { ...options };
    while (true) {
      const page = await this.scanPage(remaining);
      if (remaining.limit !== undefined) remaining.limit -= page.items.length;
      yield page;
      if (page.cursor === null || remaining.limit === 0) return;
      remaining.cursor = page.cursor;
    }
  }

  /** Counts the keys in a range without transferring them. */
  async count(options: Omit<ScanOptions, 'limit'> = {}): Promise<number> {
    checkPositive('pageSize', options.pageSize);
    const range = copyScanOptions(options);
    let total = 0;
    let cursor = range.cursor ?? null;
    do {
      const page = cursor === null ? range : { ...range, cursor };
      const [next, count]: [Uint8Array | null, number] = await this.#run(countCall(page), page);
      total += count;
      cursor = next;
    } while (cursor !== null);
    return total;
  }

  /**
   * Iterates over the changes to a key or prefix. Each key's events arrive in order, without gaps or
   * duplicates. The watch is established some time after iteration begins: use `initial`, or wait for
   * the `created` marker, so as not to miss a write. From then on it reconnects indefinitely, and
   * reports failures to `onRetry` and to the client's `onUnreachable`.
   *
   * @example
   * for await (const event of client.watch({ prefix: 'config/', initial: true })) console.log(event);
   * @throws {RkvError} `WATCH_TOKEN_INVALID`, `WATCH_TOKEN_FOREIGN`, `WATCH_TOKEN_EXPIRED`,
   *   `WATCH_LAGGED`, or a retryable error if the watch cannot be established within the client's
   *   timeout. `details.resumeToken` is the last token.
   */
  watch(
    options: WatchOptions & { progress?: false },
  ): AsyncGenerator<KeyEvent | WatchFlushEvent, void, void>;
  /** With `progress`, also yields markers. */
  watch(options: WatchOptions): AsyncGenerator<WatchEvent, void, void>;
  watch(options: WatchOptions): AsyncGenerator<WatchEvent, void, void> {
    return this.#watches.follow(toWatchRequest(options, this.#database), options);
  }

  /**
   * Acquires the lock stored at `lock:NAME`. Locks are not reentrant, and waiters have no order.
   *
   * @example
   * const lock = await client.lock('report');
   * await writeReport(lock.signal).finally(() => lock.release());
   * @throws {RkvError} `LOCK_HELD` after `waitMs`, or the last error if the cluster was unavailable;
   *   `CANCELLED` if `signal` aborts.
   */
  lock(name: string, options: LockOptions = {}): Promise<Lock> {
    return this.campaign(name, describeThisProcess(), options);
  }

  /**
   * Waits to be elected leader. This is {@link lock} with a published value; release it to resign.
   *
   * @param candidate - What {@link leader} returns to others, such as an address. Up to 4 KiB.
   */
  async campaign(name: string, candidate: string, options: LockOptions = {}): Promise<Lock> {
    const deps = { client: this, clock: this.#dispatcher.clock, closed: this.#closed.signal };
    return new LockRequest(deps, name, candidate, options).acquire();
  }

  /** Returns the elected candidate, the `host:pid` that holds a lock, or null if there is none. */
  async leader(name: string, options: CallOptions = {}): Promise<string | null> {
    const stored = await this.get(lockKey(name), options);
    return stored && holderOf(stored.value);
  }

  /** Yields the {@link leader} now and after each change. Ends and fails like {@link watch}. */
  observeLeader(
    name: string,
    options: Pick<WatchOptions, 'signal'> = {},
  ): AsyncGenerator<string | null, void, void> {
    return observeHolder(this, name, options.signal);
  }

  /**
   * Closes all connections. Pending calls reject with `CANCELLED`, or with `OUTCOME_UNKNOWN` for
   * writes that were already sent. Watches end, and locks that were not released are left to expire.
   */
  async close(): Promise<void> {
    this.#closed.abort();
    this.admin.close();
    this.#dispatcher.close();
  }
}

/** Copies the bytes of a reply, so that a value does not pin its frame. */
function toCallResult(reply: Reply): CallResult {
  if (typeof reply !== 'object' || reply === null) return reply;
  if (reply instanceof Uint8Array) return copyBytes(reply);
  if (isArrayReply(reply)) return reply.map(toCallResult);
  if (reply.kind === 'error') return replyError(reply);
  if (reply.kind === 'double') return reply.value;
  if (reply.kind === 'null-array') return null;
  return toCallResult(reply.kind === 'set' ? reply.items : toPairs(reply.items));
}

const BUCKETS_PER_PARTITION = 16;
const PARTITIONS = BUCKETS / BUCKETS_PER_PARTITION;

/** Returns the cursor that resumes an unordered scan after `key`. */
export const cursorAfter = (key: Uint8Array): Buffer =>
  Buffer.concat([Buffer.of(PARTITIONS + Math.floor(keyBucket(key) / BUCKETS_PER_PARTITION)), key]);

type FetchPage = (options: ScanOptions, buckets: BucketRange) => Promise<Page>;

/**
 * Fills a page from partitions of 16 buckets, one at a time, whereas each page of an ordered scan
 * must merge all 256 buckets. Rejects with `SYNTAX` for an invalid cursor.
 *
 * The cursor is the byte `partition` at the start of a partition, or the byte `PARTITIONS +
 * partition` followed by the last key returned.
 */
async function unorderedPage(options: ScanOptions, fetchPage: FetchPage): Promise<Page> {
  const { cursor = Buffer.of(0), pageSize, ...rest } = options;
  const [tag = 2 * PARTITIONS] = cursor;
  const invalid = tag >= 2 * PARTITIONS || (tag < PARTITIONS && cursor.length > 1);
  if (invalid) throw new RkvError('SYNTAX', 'the cursor does not come from an unordered scan');
  const items: Page['items'][number][] = [];
  let resume = tag < PARTITIONS ? {} : { cursor: cursor.subarray(1) };
  for (let partition = tag % PARTITIONS; partition < PARTITIONS; partition++) {
    const buckets = {
      first: partition * BUCKETS_PER_PARTITION,
      last: (partition + 1) * BUCKETS_PER_PARTITION - 1,
    };
    const size = pageSize === undefined ? {} : { pageSize: pageSize - items.length };
    const page = await fetchPage({ ...rest, ...size, ...resume }, buckets);
    items.push(...page.items);
    if (page.cursor !== null) return { items, cursor: cursorAfter(page.cursor) };
    if (items.length >= (pageSize ?? 1) && partition + 1 < PARTITIONS) {
      return { items, cursor: Buffer.of(partition + 1) };
    }
    resume = {};
  }
  return { items, cursor: null };
}
