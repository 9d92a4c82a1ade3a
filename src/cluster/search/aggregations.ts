/** Runs FT.AGGREGATE, FT.TAGVALS and FT.CURSOR on the node that received them, once they are authorized. */

import { OK, type Reply } from '../../api/reply.js';
import { requestBytes } from '../../api/request.js';
import { copyBytes } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import type { Steps } from '../../common/steps.js';
import { CommandError } from '../../kv/handler/errors.js';
import type { OperationOf } from '../../kv/operation.js';
import { type CursorCommand, parseAggregation } from '../../kv/search/aggregate/aggregate-args.js';
import {
  isPageable,
  mergePage,
  mergeParts,
  type PagePosition,
} from '../../kv/search/aggregate/merge.js';
import { Meter } from '../../kv/search/aggregate/meter.js';
import {
  type AggregatePart,
  type Aggregation,
  needsScores,
  type ShardOptions,
} from '../../kv/search/aggregate/plan.js';
import { aggregateReply, fieldsOfRows } from '../../kv/search/aggregate/replies.js';
import { chunkBytes, readRows, writeRows } from '../../kv/search/aggregate/row-codec.js';
import { findTagField, tagValuesReply } from '../../kv/search/aggregate/tag-values.js';
import { schemaOf } from '../../kv/search/language/definition.js';
import type { Dialect } from '../../kv/search/language/query-lexer.js';
import { withDialect } from '../../kv/search/language/search-args.js';
import type { Schema, TextStatistics } from '../../kv/search/types.js';
import type { Args } from '../../kv/spec/spec.js';
import type { IndexDefinition } from '../../storage/store/index/types.js';
import type { Routing } from '../router/routing-table.js';
import {
  type Batch,
  type CursorDeps,
  type CursorRef,
  Cursors,
  cursorLost,
  type Fetch,
} from './cursors.js';
import {
  type IndexReader,
  isRestart,
  type ReadSettings,
  type Restart,
  type Target,
} from './index-reader.js';
import { type SearchLimits, withTimeout } from './search-limits.js';
import { readStatistics } from './search-rounds.js';

interface Deps extends Omit<CursorDeps, 'clock'> {
  readonly routing: Pick<Routing, 'clock' | 'firstBuckets'>;
  readonly reader: IndexReader;
  readonly limits: SearchLimits;
}

/** Sends a command that has been checked to the shards. */
type Query = (settings: ReadSettings) => Promise<Reply | Restart>;

/** Receives the statistics for the scores, once they have been read. */
interface Scoring {
  statistics: TextStatistics | null;
}

/** What all shards together return for one page of a cursor. */
const MAX_PAGE_ROWS = 16_384;
const MAX_PAGE_BYTES = 8 * 1024 * 1024;
/** Each page runs the query again, so pages grow. The first is small, since a client may stop early. */
const PAGE_GROWTH = 4;
/** The memory of a plan, relative to that of its arguments. */
const PLAN_OVERHEAD = 8;
const CURSOR_BYTES = 4096;
const SEEDS = 2 ** 32;

const TIMED_OUT = new RkvError(
  'TIMEOUT',
  'the aggregation did not finish in time; make it more selective, or give it a longer TIMEOUT',
);

export class Aggregations {
  readonly #deps: Deps;
  readonly #cursors: Cursors;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#cursors = new Cursors({ ...deps, clock: deps.routing.clock });
  }

  /**
   * @param given - The arguments of FT.AGGREGATE after the index.
   * @throws {CommandError} If they are invalid.
   */
  aggregate(target: Target, schema: Schema, given: Args, defaultDialect: Dialect): Query {
    const plan = parseAggregation(schema, given, defaultDialect);
    const args = withDialect(given, defaultDialect);
    const seed = this.#deps.random(SEEDS);
    return (settings) => {
      if (plan.cursor !== null) return this.#openCursor(target, args, seed, settings);
      return this.#gather(
        target,
        plan,
        args,
        { seed, page: null },
        settings,
        function* (parts, meter) {
          const { rows, total } = yield* mergeParts(plan, parts, seed, meter);
          return yield* aggregateReply(fieldsOfRows(plan.outputs, rows), meter, total);
        },
      );
    };
  }

  /** @throws {CommandError} Unless the index has such a TAG field. */
  tagValues(target: Target, schema: Schema, attribute: Uint8Array): Query {
    findTagField(schema, attribute);
    return (settings) =>
      this.#withMeter(target.index, 0, settings, async (meter) => {
        const parts = await this.#deps.reader.readAll<OperationOf<'tag-values'>>(
          (buckets) => ({ ...target, kind: 'tag-values', user: settings.user, buckets, attribute }),
          settings,
          ({ chunks }) => meter.charge(chunkBytes(chunks)),
        );
        return isRestart(parts) ? parts : this.#run(tagValuesReply(parts, meter), settings);
      });
  }

  /**
   * Runs FT.CURSOR READ or DEL.
   *
   * @param indexIds - The definitions of the index that the command names. It has two during FT.ALTER.
   */
  async cursor(
    command: CursorCommand,
    indexIds: readonly number[],
    catalogRevision: number,
    settings: ReadSettings,
  ): ReturnType<Query> {
    const ref = { id: command.id, user: settings.user ?? '', indexIds };
    if (command.kind === 'read')
      return this.#readCursor(catalogRevision, ref, command.count, settings);
    if (await this.#cursors.delete(ref)) return OK;
    throw new CommandError('Cursor does not exist', 'NOT_FOUND');
  }

  async #openCursor(
    target: Target,
    given: Args,
    seed: number,
    settings: ReadSettings,
  ): ReturnType<Query> {
    // The arguments may be views of a connection's buffer.
    const args = given.map(copyBytes);
    const plan = parseAggregation(schemaOf(target.index), args);
    const ref = this.#cursors.open(
      { user: settings.user ?? '', indexIds: [target.index.id] },
      plan.cursor!,
      this.#fetcher(target.index, plan, args, seed),
      CURSOR_BYTES + PLAN_OVERHEAD * requestBytes({ args }),
    );
    let reply: Reply | Restart | undefined;
    try {
      reply = await this.#readCursor(target.catalogRevision, ref, null, settings);
      return reply;
    } finally {
      if (reply === undefined || isRestart(reply)) void this.#cursors.delete(ref);
    }
  }

  /** Groups are fetched at once. Sorted rows are fetched in pages, each of which is a query of its own. */
  #fetcher(index: IndexDefinition, plan: Aggregation, args: Args, seed: number): Fetch {
    const { routing } = this.#deps;
    let position: PagePosition = { after: null, rows: 0 };
    // Any write changes the statistics. With new ones, rows would move across the end of the last page.
    const scoring: Scoring = { statistics: null };
    let pageRows = Math.min(plan.cursor!.count, MAX_PAGE_ROWS);
    function* merge(parts: readonly AggregatePart[], meter: Meter): Steps<Batch> {
      const { rows, next } = isPageable(plan)
        ? yield* mergePage(plan, parts, position, meter)
        : { ...(yield* mergeParts(plan, parts, seed, meter)), next: null };
      const chunks = yield* writeRows(fieldsOfRows(plan.outputs, rows), meter, meter.charge);
      // Nothing can fail from here on.
      position = next ?? position;
      pageRows = Math.min(pageRows * PAGE_GROWTH, MAX_PAGE_ROWS);
      return { chunks, rows: rows.length, isLast: next === null };
    }
    return (catalogRevision, settings) => {
      const shards = routing.firstBuckets().length;
      const page = {
        after: position.after,
        maxRows: Math.min(pageRows, Math.ceil(MAX_PAGE_ROWS / shards)),
        maxBytes: Math.ceil(MAX_PAGE_BYTES / shards),
      };
      const options = { seed, page: isPageable(plan) ? page : null };
      return this.#gather(
        { index, catalogRevision },
        plan,
        args,
        options,
        settings,
        merge,
        scoring,
      );
    };
  }

  async #readCursor(
    catalogRevision: number,
    ref: CursorRef,
    count: number | null,
    settings: ReadSettings,
  ): ReturnType<Query> {
    const batch = await this.#cursors.read(ref, count, catalogRevision, settings);
    if (isRestart(batch)) return batch;
    // The rows have left the cursor, so nothing here may fail with a retryable error. A batch is small.
    const meter = new Meter(() => undefined);
    try {
      const rows = await this.#deps.scheduler.runSteps(
        aggregateReply(readRows(batch.chunks), meter),
      );
      if (settings.authority?.recheck()) throw cursorLost('the permissions have changed');
      return [rows, batch.isLast ? 0 : ref.id];
    } catch (error) {
      await this.#cursors.delete(ref);
      throw error;
    }
  }

  /** Asks all shards for their parts of an aggregation, and merges them. */
  #gather<Result>(
    target: Target,
    plan: Aggregation,
    args: Args,
    options: ShardOptions,
    given: ReadSettings,
    merge: (parts: readonly AggregatePart[], meter: Meter) => Steps<Result>,
    scoring: Scoring = { statistics: null },
  ): Promise<Result | Restart> {
    const { mergeStep, query, searchArgs } = plan;
    const settings = withTimeout(given, plan.timeoutMs, this.#deps.routing.clock.monotonic());
    const rows = mergeStep.kind === 'group' ? 0 : mergeStep.offset + mergeStep.count;
    const request = { ...target, user: settings.user };
    return this.#withMeter(
      target.index,
      Math.min(rows, options.page?.maxRows ?? rows),
      settings,
      async (meter) => {
        if (needsScores(plan) && scoring.statistics === null) {
          const search = { ...request, args: searchArgs };
          const read = await readStatistics(
            this.#deps,
            search,
            query,
            settings,
            options.page !== null,
          );
          if (isRestart(read)) return read;
          scoring.statistics = read;
        }
        const { statistics } = scoring;
        const parts = await this.#deps.reader.readAll<OperationOf<'aggregate'>>(
          (buckets) => ({ ...request, ...options, kind: 'aggregate', buckets, args, statistics }),
          settings,
          ({ chunks }) => meter.charge(chunkBytes(chunks)),
        );
        return isRestart(parts) ? parts : this.#run(merge(parts, meter), settings);
      },
    );
  }

  /** @param rows - How many rows each shard may return. */
  async #withMeter<Result>(
    index: IndexDefinition,
    rows: number,
    settings: ReadSettings,
    work: (meter: Meter) => Promise<Result>,
  ): Promise<Result> {
    const permit = await this.#deps.limits.acquire(index, rows, settings);
    try {
      return await work(new Meter(permit.hold));
    } finally {
      permit.release();
    }
  }

  /** Takes the first step at once, which is all that a small result needs. */
  #run<Result>(steps: Steps<Result>, { deadline }: ReadSettings): Result | Promise<Result> {
    const { routing, scheduler } = this.#deps;
    let step = steps.next();
    if (step.done) return step.value;
    function* untilDeadline(): Steps<Result> {
      for (; !step.done; step = steps.next()) {
        yield;
        if (routing.clock.monotonic() >= deadline) throw TIMED_OUT;
      }
      return step.value;
    }
    return scheduler.runSteps(untilDeadline());
  }
}
