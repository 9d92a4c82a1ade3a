/**
 * The typed key-value operations behind the HTTP and gRPC APIs. Both APIs thus share
 * validation, limits and errors.
 */

import { encodeConditionalTxn, type TxnResult } from '../api/conditional-txn.js';
import {
  deleteCall,
  getCall,
  incrementCall,
  type KvCall,
  mgetCall,
  rawCall,
  type ScanParameters,
  scanCall,
  setCall,
  usageCall,
} from '../api/kv-calls.js';
import type { StoredValue } from '../api/kv-json.js';
import { MAX_API_REPLY_BYTES, MAX_USER_DATABASE, timeoutForSize } from '../api/limits.js';
import {
  type AggregateReply,
  type ProtocolReply,
  type Reply,
  toPairs,
  unwrapReply,
} from '../api/reply.js';
import {
  checkRequestSize,
  LINEARIZABLE,
  type ReadMode,
  withIdempotencyKey,
} from '../api/request.js';
import { DEFAULT_SEPARATORS, type UsagePage } from '../api/usage.js';
import type { Requester, RoutedResponse, Router } from '../cluster/router/types.js';
import { asBuffer, type ByteKey, toByteKey } from '../common/bytes.js';
import type { Clock, Timer } from '../common/clock.js';
import { RkvError } from '../common/errors.js';
import type { MonoMs } from '../common/time.js';
import { Phase, Trace } from '../common/trace.js';
import type { Caller } from './auth/caller.js';
import type { SlowRequests } from './slow-requests.js';
import { checkReplySize, parseRequest } from './validator.js';

/** Maximum keys in one batch or scan page. */
export const MAX_BATCH_KEYS = 10_000;

/** Settings common to all operations. */
export interface CallContext {
  readonly caller: Caller;
  readonly api: 'grpc' | 'http';
  /** The client's host:port. */
  readonly address: string;
  readonly requester?: Requester | undefined;
  readonly database: number;
  readonly timeoutMs: number;
  /** Whether the client has set no timeout, so that a large request gets longer. Default: false. */
  readonly isTimeoutDefault?: boolean;
  /** Whether the timeout also ends the wait for a long command. Default: false. */
  readonly isTimeoutStrict?: boolean;
  /** Ignored by writes. Default: linearizable. */
  readonly read?: ReadMode;
  /** Makes a repeated write or transaction return its first result. */
  readonly idempotencyKey?: string | undefined;
}

/** What a write requires of its key: absence, presence or a revision. Revision 0 means absent. */
export type Condition = 'absent' | 'present' | number;

export interface PutOptions {
  /** Time to live in milliseconds. If undefined, any existing expiry is removed. */
  readonly ttlMs?: number | undefined;
  readonly condition?: Condition | undefined;
}

type Argument = Uint8Array | string | number;

/** Combines a read mode with its staleness bound. Throws `USAGE` if they do not go together. */
export function toReadMode(kind: ReadMode['kind'], maxStalenessMs: number | undefined): ReadMode {
  if (kind === 'stale' && maxStalenessMs !== undefined) return { kind, maxStalenessMs };
  if (kind !== 'stale' && maxStalenessMs === undefined) return { kind };
  throw new RkvError('USAGE', 'a stale read and a maximum staleness must be given together');
}

/**
 * Every method rejects with an {@link RkvError}: `USAGE`, `SYNTAX` or `LIMIT` for bad input, a
 * retryable code while a shard is unavailable, or `OUTCOME_UNKNOWN` for a write that timed out.
 */
export class KvService {
  readonly #router: Router;
  readonly #clock: Clock;
  readonly #slowRequests: SlowRequests | undefined;

  constructor(router: Router, clock: Clock, slowRequests?: SlowRequests) {
    this.#router = router;
    this.#clock = clock;
    this.#slowRequests = slowRequests;
  }

  /** See {@link Router.abandon}. */
  abandon(requester: Requester): void {
    this.#router.abandon?.(requester);
  }

  /** @throws {RkvError} `NOT_FOUND`, or `WRONG_TYPE` if the key holds neither a string nor a JSON document. */
  async get(context: CallContext, key: Uint8Array): Promise<StoredValue> {
    const stored = await this.#run(context, getCall(key));
    if (stored === null) throw new RkvError('NOT_FOUND', 'the key does not exist');
    return stored;
  }

  /**
   * Sets a key and returns its new revision.
   *
   * @throws {RkvError} `CONDITION_FALSE`.
   */
  async put(
    context: CallContext,
    key: Uint8Array,
    value: Uint8Array,
    { ttlMs, condition }: PutOptions,
  ): Promise<number> {
    const ifRevision =
      typeof condition === 'number' ? checkInteger('revision', condition, 0) : undefined;
    if (ttlMs !== undefined) checkInteger('TTL in milliseconds', ttlMs, 1);
    const options = {
      ifAbsent: condition === 'absent',
      ifPresent: condition === 'present',
      ifRevision,
      ttlMs,
    };
    const { applied, revision } = await this.#run(context, setCall(key, value, options));
    if (applied) return revision;
    throw conditionFailed(revision);
  }

  /**
   * Deletes a key of any type and returns whether it existed.
   *
   * @throws {RkvError} `CONDITION_FALSE`.
   */
  async delete(
    context: CallContext,
    key: Uint8Array,
    condition?: Exclude<Condition, 'absent'>,
  ): Promise<boolean> {
    const ifRevision =
      typeof condition === 'number' ? checkInteger('revision', condition, 1) : undefined;
    const { applied, revision } = await this.#run(context, deleteCall(key, ifRevision));
    if (!applied && condition !== undefined) throw conditionFailed(revision);
    return applied;
  }

  /** Returns the values in order, with null for a missing key. Rejects with `WRONG_TYPE` like `get`. */
  async batchGet(
    context: CallContext,
    keys: readonly Uint8Array[],
  ): Promise<(StoredValue | null)[]> {
    if (checkBatchSize(keys) === 0) return [];
    return this.#run(context, mgetCall(keys));
  }

  /** Sets keys and removes their expiry, like MSET. */
  async batchPut(
    context: CallContext,
    items: readonly { readonly key: Uint8Array; readonly value: Uint8Array }[],
  ): Promise<void> {
    if (checkBatchSize(items) === 0) return;
    const args = items.flatMap(({ key, value }) => [key, value]);
    await this.call(context, 'mset', args);
  }

  /** Deletes keys and returns how many existed. */
  async batchDelete(context: CallContext, keys: readonly Uint8Array[]): Promise<number> {
    if (checkBatchSize(keys) === 0) return 0;
    return this.call<number>(context, 'del', keys);
  }

  /**
   * Adds to a signed 64-bit integer (0 if the key is missing) and returns the new value.
   *
   * @throws {RkvError} `NOT_INTEGER`, `OVERFLOW` or `WRONG_TYPE`.
   */
  async increment(context: CallContext, key: Uint8Array, by: bigint): Promise<bigint> {
    if (BigInt.asIntN(64, by) !== by) {
      throw new RkvError('USAGE', 'the increment must be a signed 64-bit integer');
    }
    return this.#run(context, incrementCall(key, by));
  }

  /** Validates and runs a `TxnRequest`. If an operation fails, nothing is written. */
  async txn(context: CallContext, request: unknown): Promise<TxnResult> {
    return this.#run(context, encodeConditionalTxn(request));
  }

  /** Returns one page of keys in byte order. */
  async scan(context: CallContext, parameters: ScanParameters) {
    return this.#run(context, scanCall(parameters));
  }

  /** Runs FT.SEARCH. `args` start with the index's name, and must not ask for scores or sort keys. */
  async search(context: CallContext, args: readonly Argument[]) {
    const reply = toMap((await this.call<ProtocolReply>(context, 'ft.search', args)).items[1]);
    const matches = (reply.get('results') as Reply[]).map(toMap).map((result) => ({
      key: result.get('id') as Uint8Array,
      fields: toMap(result.get('extra_attributes')) as Map<ByteKey, Uint8Array>,
    }));
    return { total: reply.get('total_results') as number, matches };
  }

  /** Returns a document that the index could not take, according to FT.INFO, or null. */
  async indexFailure(context: CallContext, index: Uint8Array) {
    const info = toMap((await this.call<ProtocolReply>(context, 'ft.info', [index])).items[1]);
    const errors = toMap(info.get('Index Errors'));
    if (errors.get('indexing failures') === 0) return null;
    return {
      key: errors.get('last indexing error key') as Uint8Array,
      reason: errors.get('last indexing error') as Uint8Array,
    };
  }

  /** Reads one page of RKV.USAGE. The arguments are byte strings in latin1. */
  usage(context: CallContext, cursor: string, prefix: string): Promise<UsagePage> {
    return this.#run(context, usageCall(cursor, prefix, DEFAULT_SEPARATORS));
  }

  /** Runs any data command. `Shape` is what it is known to return. */
  call<Shape extends Reply>(
    context: CallContext,
    name: string,
    args: readonly Argument[],
  ): Promise<Shape> {
    const encoded = args.map((arg) => (typeof arg === 'object' ? arg : Buffer.from(String(arg))));
    return this.#run(context, rawCall<Shape>(name, encoded));
  }

  async #run<Result>(
    context: CallContext,
    { name, args, decode }: KvCall<Result>,
  ): Promise<Result> {
    const { caller, database, idempotencyKey, timeoutMs, read = LINEARIZABLE } = context;
    checkInteger('database', database, 0, MAX_USER_DATABASE);
    const work = parseRequest(withIdempotencyKey({ name, database, args }, idempotencyKey));
    if (work instanceof RkvError) throw work;
    const denial = checkRequestSize(work.bytes) ?? caller.checkRequest(work);
    if (denial !== null) throw denial;
    const trace = new Trace(this.#clock, Phase.admission);
    const allowedMs = context.isTimeoutDefault ? timeoutForSize(timeoutMs, work.bytes) : timeoutMs;
    const deadline = (trace.startedAt + allowedMs) as MonoMs;
    const response = await new Promise<RoutedResponse>((resolve) => {
      const { requester } = context;
      let timer: Timer | undefined;
      const onLong = (): void => {
        if (context.isTimeoutStrict !== true) return;
        const remainingMs = Math.max(0, deadline - this.#clock.monotonic());
        timer ??= this.#clock.after(remainingMs, () => {
          if (requester !== undefined) this.abandon(requester);
          resolve(stillRunning(work.isWrite));
        });
      };
      const routed = caller.scope({
        work,
        requestId: null,
        read,
        deadline,
        onLong,
        requester,
        trace,
      });
      this.#router.execute(routed, (result) => {
        timer?.cancel();
        resolve(result);
      });
    });
    const now = this.#clock.monotonic();
    if (this.#slowRequests?.isSlow(now - trace.startedAt)) {
      const origin = { api: context.api, address: context.address, name: '', user: caller.user };
      this.#slowRequests.add(origin, { name, args }, trace, now);
    }
    const reply = unwrapReply<never>(response);
    const tooLarge = checkReplySize(reply, MAX_API_REPLY_BYTES, work.isWrite);
    if (tooLarge !== null) throw tooLarge;
    return decode(reply, asBuffer);
  }
}

/** Converts a map reply. One that is missing counts as empty. */
const toMap = (reply: Reply | undefined): Map<ByteKey, Reply> =>
  new Map(
    toPairs((reply as AggregateReply | undefined)?.items ?? []).map(([name, value]) => [
      typeof name === 'string' ? name : toByteKey(name as Uint8Array),
      value,
    ]),
  );

const stillRunning = (isWrite: boolean): RkvError =>
  new RkvError(isWrite ? 'OUTCOME_UNKNOWN' : 'TIMEOUT', 'the long command is still running');

function conditionFailed(revision: number): RkvError {
  const keyState = revision === 0 ? 'does not exist' : `has revision ${revision}`;
  return new RkvError('CONDITION_FALSE', `the condition was not met: the key ${keyState}`);
}

export function checkInteger(
  name: string,
  value: number,
  min: number,
  max = Number.MAX_SAFE_INTEGER,
) {
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw new RkvError('USAGE', `the ${name} must be from ${min} to ${max}, got ${value}`);
}

/** Returns the number of keys, or throws `LIMIT`. */
function checkBatchSize({ length }: readonly unknown[]): number {
  if (length <= MAX_BATCH_KEYS) return length;
  throw new RkvError('LIMIT', `a batch may have at most ${MAX_BATCH_KEYS} keys, got ${length}`);
}
