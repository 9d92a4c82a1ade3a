/**
 * Distributed locks. A lock is a key with a TTL, whose value is unique to one acquisition. The
 * revision that created the key is the fencing token, because a key's revision never decreases.
 *
 * The holder measures its lease from the moment it sent a request, so neither a slow reply nor a
 * pause can make the lease outlast the key.
 *
 * @see Burrows, "The Chubby lock service for loosely-coupled distributed systems" (2006), 2.4
 */
import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import type { TxnOperationResult, TxnRequest, TxnResult } from '../api/conditional-txn.js';
import { linkSignals } from '../common/abort.js';
import { type Clock, sleep, type Timer } from '../common/clock.js';
import { RkvError, toRkvError } from '../common/errors.js';
import type { CallOptions, WatchEvent, WatchOptions, WriteResult } from './types.js';

export const DEFAULT_LOCK_TTL_MS = 10_000;
const MIN_TTL_MS = 1000;
/** Together with its prefix, the name must be short enough to watch. */
const MAX_NAME_BYTES = 1000;
const MAX_HOLDER_BYTES = 4096;
const RETRY_MS = 100;
const CLEANUP_TIMEOUT_MS = 1000;
// Fractions of the TTL since the last successful request. The final quarter allows for clock errors.
const RENEW_AT = 1 / 6;
const LATEST_GRANT_AT = 1 / 3;
const GIVE_UP_AT = 2 / 3;
const STOPPED_AT = 3 / 4;

/** Milliseconds that a holder has to stop its work after the lock could not be renewed. */
export const stopGraceMs = (ttlMs: number): number => ttlMs * (STOPPED_AT - GIVE_UP_AT);

/** Options for `Client.lock` and `Client.campaign`. */
export interface LockOptions {
  /** How long the lock outlives a crashed holder, in milliseconds. At least 1,000. Default: 10,000. */
  readonly ttlMs?: number | undefined;
  /** How long to wait for another holder, in milliseconds. 0 does not wait. Default: no limit. */
  readonly waitMs?: number | undefined;
  /** Cancels the wait. It has no effect once the lock is acquired. */
  readonly signal?: AbortSignal | undefined;
}

/** An acquired lock, which is renewed in the background until it is released or lost. */
export interface Lock {
  readonly name: string;
  /** Greater than the token of every earlier holder of this lock. */
  readonly fencingToken: number;
  /**
   * Aborts with `LOCK_LOST` if the lock was deleted, the client was closed, or no renewal succeeded
   * for two thirds of the TTL. Aborts with `CANCELLED` on release.
   */
  readonly signal: AbortSignal;
  /** A comparison for `Client.txn` that is true only while this acquisition holds the lock. */
  readonly condition: { readonly key: string; readonly value: string };
  /**
   * Releases the lock and returns whether it was still held. Never affects a later holder.
   *
   * @throws {RkvError} If the cluster is unavailable. The lock then expires.
   */
  release(): Promise<boolean>;
}

/** What locks need from the client. */
export interface LockDeps {
  readonly client: {
    txn(request: TxnRequest, options: CallOptions): Promise<TxnResult>;
    cad(key: string, expected: string, options?: CallOptions): Promise<WriteResult>;
    watch(options: WatchOptions): AsyncIterable<WatchEvent>;
  };
  readonly clock: Clock;
  /** Aborts when the client is closed. */
  readonly closed: AbortSignal;
}

/** @throws {RkvError} `USAGE` for an invalid name. */
export function lockKey(name: string): string {
  if (typeof name === 'string' && name !== '' && Buffer.byteLength(name) <= MAX_NAME_BYTES)
    return `lock:${name}`;
  throw new RkvError('USAGE', `a lock's name must be a string of 1 to ${MAX_NAME_BYTES} bytes`);
}

/** A lock's value is a UUID, a space, and a description of the holder. */
export const holderOf = (value: Buffer | string): string => String(value).replace(/^\S+ /, '');

/** Whether an expiring string has the name and the value of a lock. */
export const isLock = (key: string, value: Buffer): boolean =>
  key.startsWith('lock:') &&
  /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12} /.test(value.toString('latin1'));

export const describeThisProcess = (): string => `${hostname()}:${process.pid}`;

export const lockLost = (name: string, reason = 'it expired or was deleted'): RkvError =>
  new RkvError('LOCK_LOST', `lost lock '${name}': ${reason}`);

const isTransient = (error: RkvError): boolean =>
  error.retryable ||
  error.code === 'OUTCOME_UNKNOWN' ||
  error.code === 'WATCH_LAGGED' ||
  error.code === 'WATCH_TOKEN_EXPIRED';

interface Grant extends Pick<Lock, 'name' | 'fencingToken' | 'condition'> {
  readonly ttlMs: number;
  /** When the request that created the key was sent, in monotonic milliseconds. */
  readonly sentAt: number;
}

/** Renews an acquired lock until it is released or lost. */
function createHeldLock(
  { client, clock, closed }: LockDeps,
  { ttlMs, sentAt, ...grant }: Grant,
): Lock {
  const { name, condition } = grant;
  const ended = new AbortController();
  const { signal } = ended;
  let renewTimer: Timer | undefined;
  let giveUpTimer: Timer | undefined;
  let lastFailure: string;

  const onClosed = () => end(lockLost(name, 'the client was closed'));

  function end(reason: RkvError): void {
    renewTimer?.cancel();
    giveUpTimer?.cancel();
    closed.removeEventListener('abort', onClosed);
    ended.abort(reason);
  }

  function extendLease(start: number): void {
    const until = (fraction: number) => Math.max(0, start + fraction * ttlMs - clock.monotonic());
    lastFailure = 'no response';
    giveUpTimer?.cancel();
    giveUpTimer = clock.after(until(GIVE_UP_AT), () =>
      end(lockLost(name, `it could not be renewed in time (${lastFailure})`)),
    );
    renewTimer = clock.after(until(RENEW_AT), renew);
  }

  async function renew(): Promise<void> {
    const start = clock.monotonic();
    const result = await client
      .txn({ compare: [condition], success: [{ op: 'put', ...condition, ttlMs }] }, { signal })
      .catch(toRkvError);
    if (signal.aborted) return;
    if (result instanceof RkvError) {
      lastFailure = result.message;
      renewTimer = clock.after(RETRY_MS, renew);
    } else if (result.succeeded) extendLease(start);
    else end(lockLost(name));
  }

  closed.addEventListener('abort', onClosed);
  extendLease(sentAt);
  return {
    ...grant,
    signal,
    async release() {
      end(new RkvError('CANCELLED', `lock '${name}' was released`));
      return (await client.cad(condition.key, condition.value)).applied;
    },
  };
}

/** One call of `Client.lock`. */
export class LockRequest {
  readonly #deps: LockDeps;
  readonly #name: string;
  readonly #key: string;
  readonly #holder: string;
  readonly #options: LockOptions & { readonly ttlMs: number; readonly waitMs: number };
  /**
   * The values of attempts that may have created the key without being granted. Every attempt has
   * its own value, so that a delayed one cannot restore the condition of a lock that was lost.
   */
  readonly #inDoubt = new Set<string>();
  /** Why the last attempt failed. */
  #failure: RkvError | undefined;
  /** The key's revision when it was last found held. */
  #heldRevision = 0;

  constructor(deps: LockDeps, name: string, holder: string, options: LockOptions) {
    const { ttlMs = DEFAULT_LOCK_TTL_MS, waitMs = Infinity, signal, ...unsupported } = options;
    const [unknown] = Object.keys(unsupported);
    if (unknown !== undefined) throw new RkvError('USAGE', `a lock has no option '${unknown}'`);
    if (!Number.isSafeInteger(ttlMs) || ttlMs < MIN_TTL_MS)
      throw new RkvError(
        'USAGE',
        `a lock's TTL must be at least ${MIN_TTL_MS} whole milliseconds, got ${ttlMs}`,
      );
    if (!(waitMs >= 0)) throw new RkvError('USAGE', `waitMs must be 0 or more, got ${waitMs}`);
    if (typeof holder !== 'string' || Buffer.byteLength(holder) > MAX_HOLDER_BYTES)
      throw new RkvError(
        'USAGE',
        `a candidate must be a string of up to ${MAX_HOLDER_BYTES} bytes`,
      );
    this.#deps = deps;
    this.#name = name;
    this.#key = lockKey(name);
    this.#holder = holder;
    this.#options = { ttlMs, waitMs, signal };
  }

  async acquire(): Promise<Lock> {
    const { client, clock, closed } = this.#deps;
    const cancelled = linkSignals(closed, this.#options.signal);
    // The deadline does not interrupt an attempt, since that would leave its outcome unknown.
    const waiting = linkSignals(cancelled.signal);
    const timer = clock.after(this.#options.waitMs, () => waiting.abort());
    if (this.#options.waitMs === 0) waiting.abort();
    try {
      do {
        try {
          const grant = await this.#waitForGrant(cancelled.signal, waiting.signal);
          return createHeldLock(this.#deps, grant);
        } catch (thrown) {
          const error = toRkvError(thrown);
          if (cancelled.signal.aborted) break;
          if (!isTransient(error)) throw error;
          this.#failure = error;
          if (!waiting.signal.aborted) await sleep(clock, RETRY_MS);
        }
      } while (!waiting.signal.aborted);
      if (!cancelled.signal.aborted) throw this.#failure;
      throw new RkvError('CANCELLED', `stopped waiting for lock '${this.#name}'`, {
        cause: cancelled.signal.reason,
      });
    } catch (error) {
      // If this fails too, the key expires.
      const options = { timeoutMs: CLEANUP_TIMEOUT_MS };
      await Promise.allSettled(
        [...this.#inDoubt].map((value) => client.cad(this.#key, value, options)),
      );
      throw error;
    } finally {
      timer.cancel();
      cancelled.abort();
    }
  }

  /** Tries now, once the watch is established, and then whenever the key is removed. */
  async #waitForGrant(cancelled: AbortSignal, waiting: AbortSignal): Promise<Grant> {
    let grant = await this.#attempt(cancelled);
    if (grant !== null) return grant;
    const events = this.#deps.client.watch({ key: this.#key, progress: true, signal: waiting });
    for await (const event of events) {
      const isRemoval = event.type === 'delete' || event.type === 'expire';
      if (
        event.type === 'created' ||
        event.type === 'flush' ||
        (isRemoval && event.revision >= this.#heldRevision)
      )
        grant = await this.#attempt(cancelled);
      if (grant !== null) return grant;
    }
    throw this.#failure;
  }

  /** Returns null if the lock has another holder. */
  async #attempt(signal: AbortSignal): Promise<Grant | null> {
    const { client, clock } = this.#deps;
    const key = this.#key;
    const { ttlMs } = this.#options;
    const value = `${randomUUID()} ${this.#holder}`;
    const request: TxnRequest = {
      compare: [{ key, exists: false }],
      success: [{ op: 'put', key, value, ttlMs }],
      failure: [{ op: 'get', key }],
    };
    const sentAt = clock.monotonic();
    const { results } = await client.txn(request, { signal }).catch((error: RkvError) => {
      if (error.kind === 'unknown') this.#inDoubt.add(value);
      throw error;
    });
    const result = results[0] as TxnOperationResult & { op: 'put' | 'get' };
    if (result.op === 'put') {
      if (clock.monotonic() - sentAt <= LATEST_GRANT_AT * ttlMs) {
        const condition = { key, value };
        return { name: this.#name, fencingToken: result.revision, condition, ttlMs, sentAt };
      }
      this.#inDoubt.add(value);
      throw new RkvError('TIMEOUT', 'the cluster responds too slowly for a lock with this TTL');
    }
    const current = String(result.item!.value);
    if (this.#inDoubt.has(current)) {
      await client.cad(key, current, { signal });
      this.#inDoubt.delete(current);
      return this.#attempt(signal);
    }
    this.#heldRevision = result.item!.revision;
    this.#failure = new RkvError(
      'LOCK_HELD',
      `lock '${this.#name}' is held by ${holderOf(current)}`,
    );
    return null;
  }
}

/** Implements `Client.observeLeader`. */
export async function* observeHolder(
  client: LockDeps['client'],
  name: string,
  signal: AbortSignal | undefined,
): AsyncGenerator<string | null, void, void> {
  let reported: string | null | undefined;
  const events = client.watch({ key: lockKey(name), initial: true, progress: true, signal });
  for await (const event of events) {
    if (event.type === 'created' || event.type === 'progress') continue;
    if (event.type === 'synced' && reported !== undefined) continue;
    const value = event.type === 'put' ? String(event.value) : null;
    // Renewals write the same value again.
    if (value !== reported) yield value && holderOf(value);
    reported = value;
  }
}
