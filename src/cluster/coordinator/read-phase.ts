/** The read phase of one attempt: acquires keys and fetches data until the handler completes. */

import { must } from '../../common/assert.js';
import { Backoff } from '../../common/backoff.js';
import { sleep } from '../../common/clock.js';
import type { EpochMs, MonoMs } from '../../common/ids.js';
import { MAX_REPLY_BYTES } from '../../common/limits.js';
import { NameSet } from '../../common/map-key.js';
import type { ReadMode } from '../../common/request.js';
import { BUCKETS } from '../../common/shard/slot.js';
import { mapInSteps, type RunCommand, runSliced, type StepRunner } from '../../common/steps.js';
import { valueBytes } from '../../kv/entry/value.js';
import { INLINE_VALUE_BYTES } from '../../kv/evaluation/remote-reads.js';
import { type KeyId, type KeyIdRange, LOCK_OVERHEAD_BYTES } from '../../kv/locks/intent.js';
import type {
  LockItem,
  OperationOf,
  OperationResults,
  ReadItem,
  ReadItemResult,
} from '../../kv/operation.js';
import { commandsOf, isBlindWrite, type Request } from '../../kv/request.js';
import { OVER_BUDGET } from '../../kv/txn/budget.js';
import type { Execution } from '../../kv/txn/execute.js';
import type { KeyQuery, KeyQueryResult } from '../../kv/txn/source.js';
import type { PubSub } from '../pubsub/pubsub.js';
import type { OperationClient } from '../router/operation-client.js';
import { UNCONFIRMED } from '../router/shard-request.js';
import type { LocalShard, Routing } from '../router/types.js';
import { lockedRange, rangeId, runQuery } from './key-query.js';
import type { RemoteKey } from './remote-key.js';
import { type Footprint, RemoteSource } from './remote-source.js';

/** Ends an attempt that must be retried. */
export const CONFLICT = new Error('the transaction attempt met a conflict');

// A request that exceeds one of these runs as a long command.
const MAX_FETCHED_BYTES = 32 * 1024 * 1024;
/** Keeps a shard's locks within one log entry. */
const MAX_LOCKED_BYTES = MAX_REPLY_BYTES;
export const MAX_KEYS = 16 * 1024;
const MAX_SCANNED_KEYS = 4096;
/** Each visits every shard. More could outlast the lease. */
const MAX_QUERIES = 6;
/** Reads that depend on each other need a run each. */
const MAX_RUNS = 24;

/** Members that depend on each other's undeclared keys need a run each, so a group then settles for a prefix. */
const MAX_WHOLE_GROUP_RUNS = 6;
const CLOCK_BACKOFF = new Backoff(1, 100);

export interface ReadPhaseDeps {
  readonly routing: Routing;
  readonly operations: OperationClient;
  readonly scheduler: StepRunner;
  readonly runCommand: RunCommand;
  readonly pubsub: Pick<PubSub, 'countReceivers'>;
}

export interface ReadPhaseOptions {
  readonly work: Request;
  readonly seed: number;
  /** What to acquire first. The attempt adds what it discovers, for the benefit of a retry. */
  readonly footprint: Footprint;
  readonly read: ReadMode;
  readonly deadline: MonoMs;
  /** Null to read without locks. */
  readonly locking: Pick<OperationOf<'lock'>, 'id' | 'leaseMs' | 'mode' | 'waits'> | null;
  /** Without locks: reads local replicas, or else leaders, however stale. Only `validate` makes that safe. */
  readonly readsLocally?: boolean;
}

export class ReadPhase {
  readonly source: RemoteSource;
  /** Includes the buckets whose lock request failed, since it may still have been applied. */
  readonly lockedBuckets = new Set<number>();
  /** The size of the acquired keys and ranges in an intent. */
  lockedBytes = 0;
  readonly #deps: ReadPhaseDeps;
  readonly #options: ReadPhaseOptions;
  #fetchedBytes = 0;
  #scannedKeys = 0;
  /** By `rangeId`. */
  readonly #lockedRanges = new NameSet();
  #hasRun = false;
  /** What `#acquireNow` could not throw into the handler. */
  #failure: unknown = null;

  constructor(deps: ReadPhaseDeps, options: ReadPhaseOptions) {
    this.#deps = deps;
    this.#options = options;
    this.source = new RemoteSource(deps.routing, this.#acquireNow);
    if (options.locking === null) this.source.now = deps.routing.clusterNow();
  }

  /** @throws `CONFLICT`, `OVER_BUDGET`, or an `RkvError` if a shard is unavailable. */
  async run(): Promise<Execution> {
    const { source } = this;
    const { work, seed, footprint } = this.#options;
    const { routing } = this.#deps;
    await this.acquire(footprint);
    for (let runs = 0; runs < MAX_RUNS; runs++) {
      this.#hasRun = true;
      const result = await this.#deps.runCommand(() => {
        if (routing.clock.monotonic() >= this.#options.deadline) throw CONFLICT;
        return source.run(work, seed, runs >= MAX_WHOLE_GROUP_RUNS);
      });
      if (this.#failure !== null) throw this.#failure;
      if (result !== null) return result;
      const { discovered } = source;
      for (const [id, bucket] of discovered.keys) footprint.keys.set(id, bucket);
      for (const [id, query] of discovered.queries) footprint.queries.set(id, query);
      const channels = [...source.uncounted.values()];
      if (channels.length > 0) {
        const counts = await this.#deps.pubsub.countReceivers(channels);
        for (const [i, channel] of channels.entries())
          source.receivers.set(channel, counts[i] ?? 0);
      }
      // The missing data may show that the new keys are not needed.
      if (source.incomplete.size === 0) await this.acquire(discovered);
      else {
        await this.#request(Array.from(source.incomplete, (key) => key.takeMisses()));
        await this.#syncLogTimes();
      }
    }
    throw OVER_BUDGET;
  }

  /**
   * Reads the keys again. If none has changed, expired or been locked for writing, they all had
   * these values at one moment between the two reads.
   */
  async validate(keys: readonly RemoteKey[]): Promise<void> {
    const toItems = mapInSteps(keys, ({ bucket, id }): ReadItem => readItem(bucket, id, 0));
    const listing = runSliced(this.#deps.scheduler, keys.length, toItems);
    const items = listing instanceof Promise ? await listing : listing;
    const { deadline, read } = this.#options;
    const onResult = (
      result: OperationResults['read-keys'],
      checked: readonly ReadItem[],
    ): void => {
      if (result === null) throw CONFLICT;
      for (const [i, { snapshot }] of result.results.entries()) {
        const key = this.#key((checked[i] as ReadItem).key);
        if (!key.isUnchanged(snapshot) || key.mayExpireBetween(this.source.now, result.logTime))
          throw CONFLICT;
      }
    };
    const operation = { kind: 'read-keys', onLocked: 'fail', items } as const;
    return this.#deps.operations.send(operation, { deadline, read, onResult });
  }

  /** Reads or locks keys and ranges. The first call also locks the request's primary bucket. */
  async acquire({ keys, queries }: Footprint): Promise<void> {
    const { work } = this.#options;
    if (this.source.keys.size + keys.size > MAX_KEYS) throw OVER_BUDGET;
    if (this.source.scans.size + queries.size > MAX_QUERIES) throw OVER_BUDGET;
    const maxValueBytes = this.#hasRun || readsValues(work) ? INLINE_VALUE_BYTES : 0;
    const toItems = mapInSteps(keys, ([id, bucket]) => readItem(bucket, id, maxValueBytes));
    const listing = runSliced(this.#deps.scheduler, keys.size, toItems);
    const ranges = Array.from(queries.values(), lockedRange).filter(
      (range) => !this.#lockedRanges.has(rangeId(range)),
    );
    for (const range of ranges) this.#lockedRanges.add(rangeId(range));
    await this.#request(listing instanceof Promise ? await listing : listing, ranges);
    await this.#syncLogTimes();
    for (const [id, query] of queries)
      this.source.scans.set(id, { query, result: await this.#scan(query) });
  }

  /** Reads the items, and locks them and the ranges if the attempt takes locks. */
  #request(keys: readonly ReadItem[], ranges: readonly KeyIdRange[] = []): Promise<void> {
    const { locking, work, deadline, read, readsLocally } = this.#options;
    const { operations } = this.#deps;
    if (locking === null) {
      if (ranges.length > 0) throw CONFLICT;
      const tryLocally = readsLocally ? this.#readNow : undefined;
      const operation: OperationOf<'read-keys'> = {
        kind: 'read-keys',
        onLocked: 'wait',
        items: keys,
      };
      const mode = readsLocally && read.kind === 'linearizable' ? UNCONFIRMED : read;
      return operations.send(operation, {
        deadline,
        read: mode,
        tryLocally,
        onResult: this.#onRead,
      });
    }
    const isFirst = this.lockedBuckets.size === 0;
    const items: LockItem[] = [...keys];
    for (const { bucket } of keys) this.lockedBuckets.add(bucket);
    // Keys are hashed, so a range is locked in every bucket.
    if (ranges.length > 0) for (let bucket = 0; bucket < BUCKETS; bucket++) items.push({ bucket });
    else if (!this.lockedBuckets.has(work.primaryBucket))
      items.push({ bucket: work.primaryBucket });
    for (const { bucket } of items.slice(keys.length)) this.lockedBuckets.add(bucket);
    for (const [from, to] of ranges) this.#countLocked(from.length + to.length);
    // Only the first acquisition is in bucket order. Waiting in a later one could deadlock.
    const waits = locking.waits && isFirst;
    return operations.send(
      { kind: 'lock', ...locking, waits, growsData: work.growsData, ranges, items },
      { deadline, isSequential: waits, onResult: this.#onLocked },
    );
  }

  /** Called while the handler runs. */
  readonly #acquireNow = (item: ReadItem): void => {
    const { locking, work, readsLocally, footprint } = this.#options;
    const items = [item];
    try {
      if (locking === null) {
        const result =
          readsLocally && this.#readNow({ kind: 'read-keys', onLocked: 'wait', items });
        if (result) this.#onRead(result, items);
      } else if (locking.mode !== 'staged') {
        const { growsData } = work;
        const lock = {
          kind: 'lock',
          ...locking,
          waits: false,
          growsData,
          ranges: [],
          items,
        } as const;
        const result = this.#local(item.bucket)?.lockNow(lock);
        if (!result?.grant) return;
        this.lockedBuckets.add(item.bucket);
        this.#onLocked(result, items);
      }
      footprint.keys.set(item.key, item.bucket);
    } catch (thrown) {
      this.#failure ??= thrown;
      throw thrown;
    }
  };

  readonly #readNow = (read: OperationOf<'read-keys'>): OperationResults['read-keys'] =>
    this.#local(read.items[0]?.bucket ?? 0)?.readNow(read) ?? null;

  #local(bucket: number): LocalShard | null {
    const { routing } = this.#deps;
    const route = routing.route(bucket);
    return route && routing.local(route.group);
  }

  readonly #onRead = (result: OperationResults['read-keys'], items: readonly ReadItem[]): void => {
    if (result === null) throw CONFLICT;
    for (const [i, item] of items.entries())
      this.#addResult(item, result.results[i] as ReadItemResult, result.logTime);
  };

  readonly #onLocked = (
    { logTime, grant }: OperationResults['lock'],
    items: readonly LockItem[],
  ): void => {
    if (grant === null) throw CONFLICT;
    const { source } = this;
    source.raiseRevisionAbove(grant.revision);
    for (const [i, item] of items.entries()) {
      // With another token, the bucket's earlier locks have been lost.
      if ((source.tokens.get(item.bucket) ?? grant.token) !== grant.token) throw CONFLICT;
      source.tokens.set(item.bucket, grant.token);
      if ('key' in item) this.#addResult(item, grant.results[i] as ReadItemResult, logTime);
    }
  };

  #addResult({ bucket, key: id }: ReadItem, result: ReadItemResult, logTime: EpochMs): void {
    const { source } = this;
    const { snapshot, pages } = result;
    let bytes = snapshot.value?.length ?? 0;
    for (const { encoded } of pages) bytes += encoded.length;
    this.#countFetched(bytes);
    const known = source.keys.get(id);
    if (known !== undefined) {
      if (!known.isUnchanged(snapshot)) throw CONFLICT;
      known.logTime = Math.max(known.logTime, logTime) as EpochMs;
      known.add(result);
      return;
    }
    this.#countLocked(id.length);
    const key = source.addKey(bucket, id, snapshot, logTime);
    // Time stays fixed between runs where possible, because a script may derive key names from it.
    if (this.#hasRun ? key.mayExpireBetween(source.now, logTime) : logTime > source.now)
      source.now = logTime;
  }

  /** An expiry may only be observed if the key's own shard will log it. Locking again ensures that. */
  async #syncLogTimes(): Promise<void> {
    const { source } = this;
    const { routing } = this.#deps;
    const { locking, deadline } = this.#options;
    if (source.now === 0) source.now = routing.clusterNow();
    for (let waits = 0; ; waits++) {
      const behind: ReadItem[] = [];
      for (const key of source.keys.values())
        if (key.mayExpireBetween(key.logTime, source.now))
          behind.push(readItem(key.bucket, key.id, 0));
      if (behind.length === 0) return;
      if (locking === null || routing.clock.monotonic() >= deadline) throw CONFLICT;
      await sleep(routing.clock, CLOCK_BACKOFF.delayMs(waits));
      await this.#request(behind);
    }
  }

  #scan(query: KeyQuery): Promise<KeyQueryResult> {
    return runQuery(this.#deps.operations, query, {
      deadline: () => this.#options.deadline,
      onPage: (keys) => {
        this.#countFetched(valueBytes(keys));
        this.#scannedKeys += keys.length;
        if (this.#scannedKeys > MAX_SCANNED_KEYS) throw OVER_BUDGET;
      },
    });
  }

  #key(id: KeyId): RemoteKey {
    return must(this.source.keys.get(id), 'an acquired key');
  }

  #countLocked(nameBytes: number): void {
    this.lockedBytes += LOCK_OVERHEAD_BYTES + nameBytes;
    if (this.lockedBytes > MAX_LOCKED_BYTES) throw OVER_BUDGET;
  }

  #countFetched(bytes: number): void {
    this.#fetchedBytes += bytes;
    if (this.#fetchedBytes > MAX_FETCHED_BYTES) throw OVER_BUDGET;
  }
}

const readItem = (bucket: number, key: KeyId, maxValueBytes: number): ReadItem => ({
  bucket,
  key,
  maxValueBytes,
});

function readsValues(request: Request): boolean {
  for (const command of commandsOf(request)) if (!isBlindWrite(command)) return true;
  return false;
}
