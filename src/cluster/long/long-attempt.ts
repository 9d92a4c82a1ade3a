/**
 * The main thread's side of one attempt at a long command: takes the locks that the worker asks
 * for, keeps them alive, and stages its chunks.
 *
 * @see docs/internals/long-commands.md
 */
import { must } from '../../common/assert.js';
import { ByteReader } from '../../common/byte-codec.js';
import { sleep, type Timer } from '../../common/clock.js';
import type { EpochMs, MonoMs, Revision } from '../../common/ids.js';
import { NameSet } from '../../common/map-key.js';
import type { ErrorReply, SingleResult } from '../../common/reply.js';
import { BUCKETS } from '../../common/shard/slot.js';
import { readResultInSteps } from '../../kv/entry/reply.js';
import { encodeWrites, type KeyIdRange } from '../../kv/locks/intent.js';
import type { KeySnapshot, LockItem, ReadItem, ReadItemResult } from '../../kv/operation.js';
import type { Request } from '../../kv/request.js';
import type { KeyQuery, KeyQueryResult } from '../../kv/txn/source.js';
import { lockedRange, rangeId, runQuery } from '../coordinator/key-query.js';
import { CONFLICT, type ReadPhaseDeps } from '../coordinator/read-phase.js';
import type { Resolver } from '../coordinator/resolver.js';
import type { LongCommand } from './long-commands.js';
import type { Answer, Call, NewChunk } from './protocol.js';

/** An abandoned command blocks its keys for this long. */
export const LONG_LEASE_MS = 4_000;
const RENEWAL_MS = 500;
const CLOCK_POLL_MS = 5;
/** Every write checks each range, and the intent lists them. Further queries lock their whole database. */
const MAX_RANGES = 32;
/** The memory of a decoded item, apart from its bytes. */
const ITEM_HEAP_BYTES = 112;
const NO_WRITES = encodeWrites([]);

export interface LongAttemptOptions {
  readonly id: string;
  readonly work: Request;
  readonly command: LongCommand;
  readonly isExclusive: boolean;
  /** A key that expires within this many milliseconds has its lock staged at once. */
  readonly horizonMs: number;
  /** For each request to a shard, including the wait for locks. */
  readonly timeoutMs: number;
  /** See `LongCommands.checkHeap`. */
  checkHeap(bytes: number): ErrorReply | null;
}

/** The earliest time at which the key or one of its elements may expire. */
const firstExpiry = ({ expiresAt, tree }: KeySnapshot): number =>
  Math.min(expiresAt ?? Infinity, tree?.nextElementExpiry ?? Infinity);

export class LongAttempt {
  /** The token of the grant in each locked bucket. */
  readonly tokens = new Map<number, string>();
  /** Includes the buckets whose lock request failed, since it may still have been applied. */
  readonly #lockedBuckets = new Set<number>();
  /** The earliest expiry among the keys that the handler may see alive, unless their locks are staged. */
  validUntil = Infinity;
  /** Set once the handler has completed. */
  output: Extract<Call, { kind: 'result' }> | null = null;
  readonly #deps: ReadPhaseDeps;
  readonly #options: LongAttemptOptions;
  /** The latest log time seen in each bucket. */
  readonly #logTimes = new Map<number, EpochMs>();
  /** The buckets with keys that may have expired by the transaction's time. */
  readonly #expiringBuckets = new Set<number>();
  /** By `rangeId`. */
  readonly #ranges = new NameSet();
  #now: EpochMs | null = null;
  /** The log time of the latest lock. */
  #lockedAt = 0;
  #revision = 1;
  #sequence = 0;
  #failure: unknown = null;
  #isSettled = false;
  #timer: Timer | null;
  // The requests in flight. None rejects.
  #serving: Promise<unknown> = Promise.resolve();
  #staging: Promise<unknown> = Promise.resolve();
  #renewing: Promise<unknown> | null = null;

  constructor(deps: ReadPhaseDeps, options: LongAttemptOptions) {
    this.#deps = deps;
    this.#options = options;
    this.#timer = this.#renewLater();
  }

  /** Whether the handler may have seen a key alive that had expired before all locks were held. */
  get hasOutlivedKey(): boolean {
    return this.#lockedAt > (this.#now ?? 0) && this.validUntil <= this.#lockedAt;
  }

  /** Answers a call of the worker. After a failure, ends its job. */
  readonly serve = (call: Call): Promise<Answer> => {
    const serving = this.#failure === null ? this.#serve(call) : Promise.resolve(undefined);
    const answered = serving.catch(this.#onFailure).then((fields) => {
      const now = this.#now ?? (0 as EpochMs);
      return this.#failure === null
        ? { now, revision: this.#revision as Revision, ...fields }
        : null;
    });
    this.#serving = answered;
    return answered;
  };

  /**
   * Waits for all requests in flight, and sends no more.
   *
   * @throws `CONFLICT`, or an `RkvError` if a shard was unavailable.
   */
  async settle(): Promise<void> {
    await this.#serving;
    await this.#staging;
    this.#timer?.cancel();
    this.#timer = null;
    await this.#renewing;
    this.#isSettled = true;
    if (this.#failure !== null) throw this.#failure;
  }

  /** Releases the locks, and drops the chunks. */
  async abort(resolver: Resolver): Promise<void> {
    const { id } = this.#options;
    this.#onFailure(CONFLICT);
    const aborted = resolver.abort(id, this.#lockedBuckets);
    // A lock request that is still waiting may yet be granted.
    if (!this.#isSettled) void this.settle().catch(() => resolver.abort(id, this.#lockedBuckets));
    await aborted;
  }

  /** Decodes `output` in time slices. */
  decodeResult(): Promise<SingleResult> {
    const reader = new ByteReader(must(this.output, 'the output of the handler').encoded);
    return this.#deps.scheduler.runSteps(readResultInSteps(reader));
  }

  readonly #onFailure = (thrown: unknown): undefined => {
    this.#failure ??= thrown;
  };

  async #serve(
    call: Call,
  ): Promise<Pick<NonNullable<Answer>, 'results' | 'found' | 'receivers'> | undefined> {
    const { command } = this.#options;
    switch (call.kind) {
      case 'lock':
        return { results: await this.#lockKeys(call.items) };
      case 'read':
        return { results: await this.#lock(call.items, [], false) };
      case 'query':
        return { found: await this.#query(call.query) };
      case 'count-receivers':
        return { receivers: (await this.#deps.pubsub.countReceivers([call.channel]))[0] ?? 0 };
      case 'start':
        await this.#lock([{ bucket: this.#options.work.primaryBucket }], [], true);
        this.#now = Math.max(...this.#logTimes.values()) as EpochMs;
        await this.#awaitLogTime(this.#now);
        return undefined;
      case 'stop':
        command.stop(call.error);
        throw CONFLICT;
      case 'result':
        this.#checkHeap(call.itemCount * ITEM_HEAP_BYTES);
        this.output = call;
        if (command.phase === 'running') command.phase = 'staging';
        return undefined;
      case 'stage':
        // The worker encodes the next chunks meanwhile.
        await this.#staging;
        this.#staging = this.#stage(call.chunks).catch(this.#onFailure);
        return undefined;
    }
  }

  /** Stops the command unless the main thread can hold this much more for it. */
  #checkHeap(bytes: number): void {
    const error = this.#options.checkHeap(bytes);
    if (error === null) return;
    this.#options.command.stop(error);
    throw CONFLICT;
  }

  async #lockKeys(items: readonly ReadItem[]): Promise<ReadItemResult[]> {
    const { command, isExclusive, horizonMs } = this.#options;
    const results = await this.#lock(items, [], true);
    command.lockedKeys += items.length;
    const horizon = isExclusive ? this.#lockedAt + horizonMs : 0;
    const expiring = new Map<number, string[]>();
    for (const [i, { bucket, key }] of items.entries()) {
      const expiry = firstExpiry((results[i] as ReadItemResult).snapshot);
      if (expiry < Infinity) this.#expiringBuckets.add(bucket);
      if (expiry <= horizon) expiring.get(bucket)?.push(key) ?? expiring.set(bucket, [key]);
    }
    await this.#stage(
      Array.from(expiring, ([bucket, keys]) => ({
        bucket,
        keys,
        weight: keys.length,
        writes: NO_WRITES,
      })),
    );
    if (this.#now !== null) await this.#awaitLogTime(this.#now);
    return results.map((result, i) =>
      this.#applyExpiry(
        result,
        this.#logTimes.get((items[i] as ReadItem).bucket) as EpochMs,
        horizon,
      ),
    );
  }

  /**
   * Reconciles a key with the handler's time, which may be earlier than the key's lock.
   *
   * | The key expires | Outcome |
   * |---|---|
   * | By the handler's time | The handler sees it expired |
   * | By `logTime`, so readers may have seen that | It is shown as expired |
   * | By `horizon` | Its staged lock keeps readers from seeing that |
   * | Later | The attempt must prepare before then |
   */
  #applyExpiry(result: ReadItemResult, logTime: EpochMs, horizon: number): ReadItemResult {
    const { snapshot } = result;
    const now = this.#now ?? logTime;
    const expiresAt = snapshot.expiresAt ?? Infinity;
    if (expiresAt <= now) return result;
    if (expiresAt <= logTime) return { ...result, snapshot: { ...snapshot, expiresAt: now } };
    const expiry = firstExpiry(snapshot);
    // Single elements cannot be hidden. The next attempt locks the key before it fixes its time.
    if (expiry <= logTime && now < logTime) throw CONFLICT;
    if (expiry > horizon) this.validUntil = Math.min(this.validUntil, Math.max(expiry, now + 1));
    return result;
  }

  /** An expiry may only be observed if the key's own shard will log it. */
  async #awaitLogTime(time: EpochMs): Promise<void> {
    const deadline = this.#deadline();
    const { clock } = this.#deps.routing;
    for (let waits = 0; ; waits++) {
      const behind = [...this.#expiringBuckets].filter(
        (each) => (this.#logTimes.get(each) as EpochMs) < time,
      );
      if (behind.length === 0) return;
      if (clock.monotonic() >= deadline) throw CONFLICT;
      if (waits > 0) await sleep(clock, CLOCK_POLL_MS);
      await this.#renew(behind);
    }
  }

  async #query(query: KeyQuery): Promise<KeyQueryResult> {
    const range = lockedRange(
      this.#ranges.size < MAX_RANGES ? query : { ...query, from: '', to: null },
    );
    if (!this.#ranges.has(rangeId(range))) {
      this.#ranges.add(rangeId(range));
      await this.#lock(
        Array.from({ length: BUCKETS }, (_, bucket) => ({ bucket })),
        [range],
        true,
      );
    }
    let heapBytes = 0;
    return runQuery(this.#deps.operations, query, {
      deadline: () => this.#deadline(),
      onPage: (keys) => {
        for (const key of keys) heapBytes += ITEM_HEAP_BYTES + key.length;
        this.#checkHeap(heapBytes);
        if (this.#options.command.stoppedBy !== null) throw CONFLICT;
      },
    });
  }

  /**
   * @param isNew - False if everything is locked already.
   * @returns The results of the items, unless they have no keys.
   */
  async #lock(
    items: readonly LockItem[],
    ranges: readonly KeyIdRange[],
    isNew: boolean,
  ): Promise<ReadItemResult[]> {
    const { id, work, isExclusive } = this.#options;
    for (const { bucket } of items) this.#lockedBuckets.add(bucket);
    const results = new Map<LockItem, ReadItemResult>();
    const mode = isExclusive ? 'exclusive' : 'shared';
    const growsData = isNew && work.growsData;
    await this.#deps.operations.send(
      {
        kind: 'lock',
        id,
        leaseMs: LONG_LEASE_MS,
        mode,
        waits: isNew,
        isLong: true,
        growsData,
        ranges,
        items,
      },
      {
        deadline: this.#deadline(),
        isSequential: isNew,
        onResult: ({ logTime, grant }, granted) => {
          if (grant === null) throw CONFLICT;
          for (const [i, item] of granted.entries()) {
            // With another token, the bucket's earlier locks have been lost.
            if ((this.tokens.get(item.bucket) ?? grant.token) !== grant.token) throw CONFLICT;
            this.tokens.set(item.bucket, grant.token);
            this.#onLogTime(item.bucket, logTime);
            results.set(item, grant.results[i] as ReadItemResult);
          }
          if (!isNew) return;
          this.#revision = Math.max(this.#revision, grant.revision + 1);
          this.#lockedAt = Math.max(this.#lockedAt, logTime);
        },
      },
    );
    return items.map((item) => results.get(item) as ReadItemResult);
  }

  async #stage(chunks: readonly NewChunk[]): Promise<void> {
    const { id, command } = this.#options;
    const items = chunks.map((chunk) => ({
      ...chunk,
      sequence: this.#sequence++,
      token: must(this.tokens.get(chunk.bucket), 'a locked bucket'),
    }));
    await this.#deps.operations.send(
      { kind: 'stage', id, leaseMs: LONG_LEASE_MS, items },
      {
        deadline: this.#deadline(),
        onResult: (result, staged) => {
          if (result === null) throw CONFLICT;
          for (const { bucket } of staged) this.#onLogTime(bucket, result.logTime);
          command.stagedChunks += staged.length;
        },
      },
    );
  }

  #renewLater(): Timer {
    return this.#deps.routing.clock.after(RENEWAL_MS, () => {
      if (this.#failure !== null) return;
      this.#timer = this.#renewLater();
      this.#renewing ??= this.#renew([...this.tokens.keys()])
        .catch(this.#onFailure)
        .then(() => {
          this.#renewing = null;
        });
    });
  }

  #renew(buckets: readonly number[]): Promise<unknown> {
    return this.#lock(
      buckets.map((bucket) => ({ bucket })),
      [],
      false,
    );
  }

  #onLogTime(bucket: number, logTime: EpochMs): void {
    this.#logTimes.set(bucket, Math.max(this.#logTimes.get(bucket) ?? 0, logTime) as EpochMs);
  }

  #deadline(): MonoMs {
    return (this.#deps.routing.clock.monotonic() + this.#options.timeoutMs) as MonoMs;
  }
}
