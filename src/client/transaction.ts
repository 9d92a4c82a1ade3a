/**
 * Interactive transactions with optimistic concurrency control. Reads are ordinary reads, writes are
 * buffered, and the commit is one conditional transaction that compares what was read. The servers
 * hold no state in between.
 *
 * @see Kung and Robinson, "On Optimistic Methods for Concurrency Control" (1981)
 */

import { setTimeout as sleep } from 'node:timers/promises';
import {
  checkTxnSize,
  type TxnCompare,
  type TxnOperation,
  type TxnRequest,
  type TxnResult,
} from '../api/conditional-txn.js';
import { keyRange } from '../api/key-range.js';
import { LINEARIZABLE } from '../api/request.js';
import { Backoff } from '../common/backoff.js';
import { type ByteKey, copyBytes, fromByteKey, toByteKey } from '../common/bytes.js';
import { RkvError } from '../common/errors.js';
import { systemRandom } from '../common/prng.js';
import { type Lock, lockLost } from './lock.js';
import type { Bytes, CallOptions, KeyValue, Page, ScanOptions, Value } from './types.js';
import { checkPositive, toBytes } from './validation.js';

const ISOLATION_LEVELS = ['serializable', 'repeatable-read', 'read-committed'] as const;
const DEFAULT_MAX_ATTEMPTS = 32;
const CONFLICT_BACKOFF = new Backoff(4, 1000);
const PAGE_KEYS = 1000;

/**
 * What the commit checks. Writes are atomic at every level.
 *
 * - `serializable`: no key that was read has changed, and none was added to a scanned range.
 * - `repeatable-read`: no key that was read has changed.
 * - `read-committed`: nothing.
 */
export type Isolation = (typeof ISOLATION_LEVELS)[number];

/** Options for `Client.transaction`. `timeoutMs` applies to each read and to the commit. */
export interface TransactionOptions extends Omit<CallOptions, 'read' | 'idempotencyKey'> {
  /** Default: `serializable`. */
  readonly isolation?: Isolation;
  /** How many times the callback may run. Default: 32. */
  readonly maxAttempts?: number;
  /** Commit only while this lock is held, and fail with `LOCK_LOST` otherwise. */
  readonly lock?: Lock;
}

/** The range of `Transaction.scan`. `{}` selects all keys. */
export interface TransactionScanOptions
  extends Pick<ScanOptions, 'prefix' | 'from' | 'to' | 'reverse'> {
  /** Maximum number of keys. Changes beyond the last key returned cause no conflict. */
  readonly limit?: number;
}

/** One attempt at a transaction. Reads include its own writes, whose revision is 0. */
export interface Transaction {
  /** Returns null for a missing key. Throws `WRONG_TYPE` if the key does not hold a string. */
  get(key: Bytes): Promise<Value | null>;
  /** Returns the keys of a range in byte order. */
  scan(options?: TransactionScanOptions): Promise<KeyValue[]>;
  /** Buffers a write. `ttlMs` counts from the commit; without it, any expiry is removed. */
  set(key: Bytes, value: Bytes, options?: { readonly ttlMs?: number }): void;
  /** Buffers the deletion of a key of any type. */
  del(key: Bytes): void;
}

/** The public calls that transactions are built on. */
interface KvCalls {
  get(key: Bytes, options: CallOptions): Promise<Value | null>;
  scanPage(options: ScanOptions): Promise<Page>;
  txn(request: TxnRequest, options: CallOptions): Promise<TxnResult>;
}

/** Null marks a key that is missing or deleted. */
type Items = Map<ByteKey, KeyValue | null>;

/** `from <= key < to`. An empty `to` means no upper bound. */
interface Range {
  readonly from: ByteKey;
  readonly to: ByteKey;
}

const includes = ({ from, to }: Range, name: ByteKey) => name >= from && (to === '' || name < to);

/** Returns the part of a range that a scan has covered once it reaches `lastKey`. */
const coveredRange = ({ from, to }: Range, lastKey: Uint8Array, reverse: boolean): Range =>
  reverse ? { from: toByteKey(lastKey), to } : { from, to: `${toByteKey(lastKey)}\0` };

/** Returns the existing keys of a range, unordered. Later layers take precedence. */
function mergeLayers(range: Range, ...layers: Items[]): KeyValue[] {
  const merged: Items = new Map();
  for (const layer of layers)
    for (const [name, item] of layer) if (includes(range, name)) merged.set(name, item);
  return [...merged.values()].filter((item) => item !== null);
}

/** Options of the similar `Client` methods, such as `ifAbsent`, must not be silently ignored. */
function rejectOptions(unsupported: object): void {
  const [name] = Object.keys(unsupported);
  if (name !== undefined) throw new RkvError('USAGE', `a transaction does not support '${name}'`);
}

class OptimisticTransaction implements Transaction {
  readonly #client: KvCalls;
  readonly #isolation: Isolation;
  readonly #options: CallOptions;
  /** The first version seen of each key. Stays empty under `read-committed`. */
  readonly #reads: Items = new Map();
  readonly #rangeCounts: TxnCompare[] = [];
  readonly #writes = new Map<ByteKey, (KeyValue & { ttlMs: number | undefined }) | null>();
  #hasEnded = false;

  constructor(client: KvCalls, isolation: Isolation, options: CallOptions) {
    this.#client = client;
    this.#isolation = isolation;
    this.#options = options;
  }

  async get(key: Bytes): Promise<Value | null> {
    this.#checkActive();
    const name = toByteKey(toBytes(key));
    let item = (this.#writes.has(name) ? this.#writes : this.#reads).get(name);
    if (item === undefined) item = this.#recordRead(name, await this.#fetch(name));
    if (item === null) return null;
    if (item.type !== 'string') throw new RkvError('WRONG_TYPE', `the key holds a ${item.type}`);
    return { value: copyBytes(item.value), revision: item.revision, expiresAt: item.expiresAt };
  }

  async scan(options: TransactionScanOptions = {}): Promise<KeyValue[]> {
    this.#checkActive();
    const { prefix = '', from = '', to = '', reverse = false, limit = Infinity, ...rest } = options;
    rejectOptions(rest);
    checkPositive('limit', options.limit);
    const bounds = keyRange(toBytes(prefix), toBytes(from), toBytes(to));
    const range = { from: toByteKey(bounds.from), to: bounds.to ? toByteKey(bounds.to) : '' };
    const writes = new Map(this.#writes);
    const pageSize = Math.min(limit + writes.size, PAGE_KEYS);
    const query = { ...this.#options, from: bounds.from, to: bounds.to ?? '', reverse, pageSize };
    const fetched: Items = new Map();
    let cursor: Buffer | null = null;
    let items: KeyValue[];
    do {
      const page: Page = await this.#client.scanPage(cursor ? { ...query, cursor } : query);
      for (const item of page.items) fetched.set(toByteKey(item.key), item);
      cursor = page.cursor;
      const covered = cursor ? coveredRange(range, cursor, reverse) : range;
      items = mergeLayers(covered, fetched, this.#reads, writes);
      checkTxnSize(Math.min(items.length, limit));
    } while (cursor !== null && items.length < limit);
    items.sort((a, b) => (reverse ? -1 : 1) * a.key.compare(b.key));
    const last = items[limit - 1];
    this.#recordScan(last ? coveredRange(range, last.key, reverse) : range, fetched);
    return items.slice(0, limit).map(({ key, value, revision, expiresAt, type }) => ({
      key: copyBytes(key),
      value: copyBytes(value),
      revision,
      expiresAt,
      type,
    }));
  }

  set(key: Bytes, value: Bytes, { ttlMs, ...rest }: { readonly ttlMs?: number } = {}): void {
    this.#checkActive();
    rejectOptions(rest);
    checkPositive('ttlMs', ttlMs);
    const name = toByteKey(toBytes(key));
    this.#writes.set(name, {
      key: fromByteKey(name),
      value: copyBytes(toBytes(value)),
      type: 'string',
      revision: 0,
      expiresAt: ttlMs === undefined ? null : Date.now() + ttlMs,
      ttlMs,
    });
  }

  del(key: Bytes): void {
    this.#checkActive();
    this.#writes.set(toByteKey(toBytes(key)), null);
  }

  /** Applies the writes if the reads are still valid, and returns whether they were. */
  async commit(lock?: Lock): Promise<boolean> {
    this.#hasEnded = true;
    const compare = [
      ...Array.from(this.#reads, ([name, item]) => ({
        key: fromByteKey(name),
        revision: item?.revision ?? 0,
      })),
      ...this.#rangeCounts,
    ];
    const success = Array.from(
      this.#writes,
      ([name, item]): TxnOperation =>
        item === null
          ? { op: 'delete', key: fromByteKey(name) }
          : { op: 'put', key: item.key, value: item.value, ttlMs: item.ttlMs },
    );
    if (lock === undefined) {
      if (compare.length + success.length === 0) return true;
      return (await this.#client.txn({ compare, success }, this.#options)).succeeded;
    }
    const { name, condition } = lock;
    const { succeeded, results } = await this.#client.txn(
      { compare: [condition, ...compare], success, failure: [{ op: 'get', key: condition.key }] },
      this.#options,
    );
    const [current] = results;
    if (current?.op === 'get' && current.item?.value.toString() !== condition.value)
      throw lockLost(name);
    return succeeded;
  }

  /** Discards the writes. Returns false if the reads are known to be outdated. */
  rollBack(): Promise<boolean> {
    this.#writes.clear();
    // The callback's own error is more useful than a failure to validate.
    return this.commit().catch(() => true);
  }

  /** Reads a key of any type, so that it is validated even if the callback catches `WRONG_TYPE`. */
  async #fetch(name: ByteKey): Promise<KeyValue | null> {
    const key = fromByteKey(name);
    try {
      const stored = await this.#client.get(key, this.#options);
      if (stored?.type === undefined) return stored && { ...stored, key, type: 'string' };
      return { ...stored, key, value: Buffer.alloc(0), type: stored.type };
    } catch (error) {
      if (!(error instanceof RkvError && error.code === 'WRONG_TYPE')) throw error;
      const onlyKey = { from: key, to: fromByteKey(`${name}\0`) };
      return (await this.#client.scanPage({ ...this.#options, ...onlyKey })).items[0] ?? null;
    }
  }

  /** Returns the version to use. Of concurrent reads of one key, the first to complete wins. */
  #recordRead(name: ByteKey, item: KeyValue | null): KeyValue | null {
    const earlier = this.#reads.get(name);
    if (earlier !== undefined) return earlier;
    if (this.#isolation !== 'read-committed') this.#reads.set(name, item);
    return item;
  }

  /** If every key seen in a range is unchanged and the count is equal, no key was added. */
  #recordScan(range: Range, fetched: Items): void {
    for (const [name, item] of fetched) if (includes(range, name)) this.#recordRead(name, item);
    if (this.#isolation !== 'serializable') return;
    const count = mergeLayers(range, this.#reads).length;
    this.#rangeCounts.push({ from: fromByteKey(range.from), to: fromByteKey(range.to), count });
  }

  #checkActive(): void {
    if (this.#hasEnded)
      throw new RkvError(
        'USAGE',
        'the transaction has ended; is an await missing in its callback?',
      );
  }
}

/** Implements `Client.transaction`. */
export async function runTransaction<T>(
  client: KvCalls,
  callback: (tx: Transaction) => T | Promise<T>,
  {
    isolation = 'serializable',
    maxAttempts = DEFAULT_MAX_ATTEMPTS,
    lock,
    ...options
  }: TransactionOptions,
): Promise<T> {
  const { signal, timeoutMs: _timeoutMs, database: _database, ...unsupported } = options;
  rejectOptions(unsupported);
  checkPositive('maxAttempts', maxAttempts);
  if (!ISOLATION_LEVELS.includes(isolation))
    throw new RkvError('USAGE', `isolation must be one of ${ISOLATION_LEVELS.join(', ')}`);
  let cause: unknown;
  for (let conflicts = 0; conflicts < maxAttempts; conflicts++) {
    if (conflicts > 0) await backOff(conflicts, signal);
    const attempt = new OptimisticTransaction(client, isolation, {
      ...options,
      read: LINEARIZABLE,
    });
    let result: T;
    try {
      result = await callback(attempt);
    } catch (thrown) {
      // The callback may have failed only because its reads were inconsistent with each other.
      if (await attempt.rollBack()) throw thrown;
      cause = thrown;
      continue;
    }
    if (await attempt.commit(lock)) return result;
  }
  throw new RkvError(
    'TXN_CONFLICT',
    `the transaction was not committed: other clients changed what it read (maxAttempts: ${maxAttempts})`,
    { cause },
  );
}

async function backOff(conflicts: number, signal: AbortSignal | undefined): Promise<void> {
  const delayMs = CONFLICT_BACKOFF.fullJitterMs(conflicts, systemRandom);
  await sleep(delayMs, undefined, { signal }).catch(() => {
    throw new RkvError('CANCELLED', 'the transaction was aborted', { cause: signal?.reason });
  });
}
