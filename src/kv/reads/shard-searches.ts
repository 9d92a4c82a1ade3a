/**
 * Runs the operations on secondary indexes for all replicas of a node, after a replica has reached the
 * read index. Each opens a view, and then reads for as long as it needs while entries are applied.
 *
 * @see docs/internals/indexes.md
 */

import { crc32 } from '../../common/checksum.js';
import { type Clock, pollUntil } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import type { MonoMs } from '../../common/time.js';
import { contains } from '../../shard/descriptor.js';
import { StoreFailed } from '../../storage/engine/ordered-store.js';
import type { IndexStore } from '../../storage/store/index/index-store.js';
import { INDEX_CHANGED } from '../../storage/store/index/segment.js';
import type { ShardState } from '../../storage/store/types.js';
import type { AppliedState } from '../apply.js';
import { toKeyId } from '../entry/intent.js';
import { CommandError } from '../handler/errors.js';
import {
  completed,
  type IndexOperation,
  type IndexOutcome,
  type OperationResults,
} from '../operation.js';
import { coveredBuckets } from '../request.js';
import { parseAggregation } from '../search/aggregate/aggregate-args.js';
import { executeAggregation } from '../search/aggregate/collectors.js';
import type { Aggregation } from '../search/aggregate/plan.js';
import { findTagField, listTags } from '../search/aggregate/tag-values.js';
import { CATALOG_KEY } from '../search/catalog.js';
import { schemaOf } from '../search/language/definition.js';
import { parseSearch } from '../search/language/search-args.js';
import { readStatistics } from '../search/query/collect.js';
import { executeSearch } from '../search/query/execute.js';
import { countDocuments, listDocuments } from '../search/query/inventory.js';
import { PendingCache } from '../search/query/pending-runs.js';
import type { SearchBudget } from '../search/query/search-budget.js';
import type { SearchScheduler } from '../search/query/search-scheduler.js';
import { perform } from '../search/query/task.js';
import type { Search } from '../search/types.js';
import type { ReadResult, ReadTime } from '../source/shard-source.js';
import { LOG_TIME_BEHIND, ShardIndexSource } from './index-source.js';
import { findOpenTransactions, includeOutcomes } from './open-transactions.js';
import { MOVED, NEEDS_TIME } from './scan.js';

/** How long a replica waits for its indexer, before the router may try another replica. */
const READY_WAIT_MS = 250;
/** How long FT.INFO may take for exact numbers. After that, it answers from the counters. */
const EXACT_INFO_MS = 1000;

/**
 * The time limit of a query while the disk is nearly full. An open view keeps compaction from freeing
 * space, and an older one would make even deletions wait. See `ReaderTracker`.
 */
const LOW_DISK_VIEW_MS = 800;
/** With more keys that are not indexed yet, a search yields to the others before it opens its view. */
const MAX_PENDING_WITHOUT_TURN = 2000;

const REPLACED = new RkvError('NOT_READY', 'the replica was replaced during the query');
const SLOW_ON_FULL_DISK = new RkvError(
  'FULL',
  `free disk space is below the reserve, so a query may take only ${LOW_DISK_VIEW_MS} ms`,
);
const NO_SPACE = 'the index is incomplete, and needs more free disk space to continue';

const answer = (operation: IndexOperation, outcome: IndexOutcome<unknown>): ReadResult =>
  completed(operation, outcome as OperationResults['search']);

function parseArguments(operation: IndexOperation): Search | Aggregation | null {
  if (!('args' in operation)) return null;
  const parse = operation.kind === 'aggregate' ? parseAggregation : parseSearch;
  return parse(schemaOf(operation.index), operation.args);
}

export class ShardSearches {
  readonly #indexes: IndexStore;
  readonly #clock: Clock;
  readonly #scheduler: SearchScheduler;
  readonly #pendingCache: PendingCache;
  readonly #onBug: (error: unknown) => void;

  /** @param onBug - Called with an unexpected error, which fails only its own query. */
  constructor(
    indexes: IndexStore,
    clock: Clock,
    scheduler: SearchScheduler,
    onBug: (error: unknown) => void,
  ) {
    this.#indexes = indexes;
    this.#clock = clock;
    this.#scheduler = scheduler;
    this.#pendingCache = new PendingCache(clock, scheduler.memory);
    this.#onBug = onBug;
  }

  /** Rejects only if another replica may do better: after a failed read, or if this one was replaced. */
  async read(shard: AppliedState, operation: IndexOperation, time: ReadTime): Promise<ReadResult> {
    const { state } = shard;
    const { index, buckets, queryId, user = '' } = operation;
    const isInfo = operation.kind === 'index-info';
    try {
      const refusal =
        contains(buckets, CATALOG_KEY.bucket) && (await checkCatalog(shard, operation));
      if (refusal) return refusal;
      const search = parseArguments(operation);
      const now = this.#clock.monotonic();
      const restMs = (time.deadline ?? Infinity) - now;
      const allowedMs = isInfo
        ? Math.min(restMs / 2, EXACT_INFO_MS)
        : Math.min(restMs, search?.timeoutMs ?? Infinity);
      // FT.INFO does not queue behind its user's queries. No user name has a space.
      const group = isInfo ? `${user} info` : user;
      const checksum =
        'args' in operation && operation.args.reduce((crc, arg) => crc32(arg, crc), 0);
      const fingerprint = `${group} ${operation.kind} ${index.id} ${checksum}`;
      const ticket = { queryId, group, fingerprint, deadline: (now + allowedMs) as MonoMs };
      if (!this.#indexes.definitions.has(index.id)) this.#indexes.onUnknownIndex?.();
      const isReady = () => this.#indexes.isReady(state, index.id, buckets);
      if (!isReady()) await this.#indexes.waitUntil(isReady, READY_WAIT_MS);
      return await this.#scheduler.run(ticket, (budget) =>
        this.#readView(shard, operation, search, time, budget),
      );
    } catch (error) {
      return this.#toResult(shard, operation, error);
    }
  }

  async #readView(
    shard: AppliedState,
    operation: IndexOperation,
    search: Search | Aggregation | null,
    time: ReadTime,
    budget: SearchBudget,
  ): Promise<ReadResult> {
    const { state } = shard;
    const { index, buckets } = operation;
    // Opening a view lists the pending keys in one go, so the queries then take turns.
    if (this.#indexes.estimatePending(state, index.id) > MAX_PENDING_WITHOUT_TURN)
      await budget.checkpoint();
    if (this.#indexes.isDiskLow) await this.#yieldToCompaction(budget);
    const { clusterTime, range, rangeEpoch } = state.descriptor;
    if (state.detached) throw REPLACED;
    if (coveredBuckets(buckets, range) === null) return MOVED;
    const { blocking, awaited } = findOpenTransactions(
      shard.locks,
      index,
      Math.max(time.now, clusterTime),
    );
    if (blocking.length > 0) return { kind: 'locked', locks: blocking };
    const view = this.#indexes.openView(state, index.id, buckets);
    if (view === null) throw INDEX_CHANGED;
    try {
      if (awaited.length > 0 && !(await includeOutcomes(shard, view, awaited)))
        return { kind: 'locked', locks: awaited };
      // A split or merge takes intents to another lock table, which looks like an abort.
      if (state.descriptor.rangeEpoch !== rangeEpoch) return MOVED;
      const source = new ShardIndexSource(
        view,
        index,
        budget,
        this.#clock,
        this.#pendingCache,
        clusterTime,
        time,
      );
      const value = await this.#evaluate(state, operation, search, source);
      view.assertValid();
      return answer(operation, { outcome: 'ok', value });
    } finally {
      // That takes a trip to the thread pool, for which the reply need not wait.
      view.close().catch(this.#onBug);
    }
  }

  /**
   * A view keeps LevelDB from freeing space. If queries overlapped without a pause, or ran for seconds,
   * deleting data could never bring a node back from a full disk.
   */
  async #yieldToCompaction(budget: SearchBudget): Promise<void> {
    await pollUntil(this.#clock, () => !this.#indexes.isWaitingForViews, LOW_DISK_VIEW_MS, 10);
    budget.shorten(LOW_DISK_VIEW_MS, SLOW_ON_FULL_DISK);
  }

  async #evaluate(
    state: ShardState,
    operation: IndexOperation,
    search: Search | Aggregation | null,
    source: ShardIndexSource,
  ) {
    const { index, buckets } = operation;
    const schema = schemaOf(index);
    switch (operation.kind) {
      case 'search':
        return executeSearch(
          source,
          schema,
          search as Search,
          operation.window,
          operation.statistics,
        );
      case 'index-statistics':
        return readStatistics(source, schema, search as Search);
      case 'aggregate':
        return executeAggregation(
          source,
          schema,
          search as Aggregation,
          operation,
          operation.statistics,
        );
      case 'tag-values':
        return listTags(source, schema, findTagField(schema, operation.attribute));
      case 'index-info': {
        const runs = await source.runsWithExpired();
        const counts = await perform(source.budget, countDocuments(runs));
        return { ...this.#indexes.stats(state.descriptor, index.id), ...counts };
      }
      case 'index-keys': {
        const runs = await source.runsWithExpired();
        const page = await perform(source.budget, listDocuments(runs, operation.limit));
        return { keys: page.keys, nextBucket: page.isComplete ? null : buckets.first };
      }
    }
  }

  #toResult(shard: AppliedState, operation: IndexOperation, error: unknown): ReadResult {
    if (error === LOG_TIME_BEHIND) return NEEDS_TIME;
    if (error instanceof StoreFailed) throw error;
    // Damage has been reported where it was found, and the replica is being quarantined.
    if (shard.state.detached || (error instanceof RkvError && error.code === 'CORRUPT'))
      throw REPLACED;
    const isBusy = error instanceof RkvError && ['TIMEOUT', 'OVERLOADED'].includes(error.code);
    if (error === INDEX_CHANGED || (isBusy && operation.kind === 'index-info'))
      return this.#notReady(shard, operation);
    if (error instanceof RkvError)
      return answer(operation, { outcome: 'failed', code: error.code, message: error.message });
    if (error instanceof CommandError) {
      const { code, text } = error.reply;
      return answer(operation, { outcome: 'failed', code, message: text.replace(/^ERR /, '') });
    }
    this.#onBug(error);
    return answer(operation, {
      outcome: 'failed',
      code: 'INTERNAL',
      message: 'the query has failed; see the log',
    });
  }

  #notReady({ state, locks }: AppliedState, operation: IndexOperation): ReadResult {
    const stats = this.#indexes.stats(state.descriptor, operation.index.id);
    const isFilling = stats.readyBuckets < stats.buckets;
    if (operation.kind === 'index-info') {
      // An upper bound must include the keys that acknowledged transactions have yet to create.
      const documents = locks
        .all()
        .reduce((sum, { keys }) => sum + keys.length, state.counts(0).keys);
      // Even if only a backlog is in the way, the reply must not look like that of a complete index.
      const readyBuckets = Math.min(stats.readyBuckets, stats.buckets - 1);
      return answer(operation, {
        outcome: 'not-ready',
        stats: { ...stats, documents, readyBuckets },
      });
    }
    return isFilling && this.#indexes.isWaitingForSpace
      ? answer(operation, { outcome: 'failed', code: 'FULL', message: NO_SPACE })
      : answer(operation, { outcome: 'not-ready', stats });
  }
}

/** Returns null if the sender's catalog is the current one. */
async function checkCatalog(
  shard: AppliedState,
  operation: IndexOperation,
): Promise<ReadResult | null> {
  const { state } = shard;
  if (!contains(state.descriptor.range, CATALOG_KEY.bucket)) return MOVED;
  if (state.tryMeta(CATALOG_KEY) === undefined) await state.load([CATALOG_KEY]);
  if (state.detached) throw REPLACED;
  const lock = shard.locks.isEmpty ? undefined : shard.locks.findExclusive(toKeyId(CATALOG_KEY));
  if (lock !== undefined) return { kind: 'locked', locks: [lock] };
  const isCurrent = state.meta(CATALOG_KEY)?.revision === operation.catalogRevision;
  return isCurrent ? null : answer(operation, { outcome: 'stale-catalog' });
}
