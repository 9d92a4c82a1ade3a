/** Runs a query on one shard, a run at a time, and feeds a collector with the matches. */

import type { ByteKey } from '../../../common/bytes.js';
import {
  bitsOf,
  countBits,
  intersect,
  isEmpty,
  newBitmap,
  setBit,
} from '../../../storage/store/index/run/bitmap.js';
import type { RunView } from '../../../storage/store/index/run/run-view.js';
import type { Bitmap } from '../../../storage/store/index/run/types.js';
import type { Field, Schema, Search, TextStatistics } from '../types.js';
import { sortInSteps, Work } from '../work.js';
import { Batch, type QueryContext } from './batch.js';
import type { Collector } from './collector.js';
import { compare } from './hits.js';
import { nearestFirst } from './orders.js';
import { type Plan, planQuery } from './plan.js';
import { RunScores, SCORE_BYTES } from './scores.js';
import { split } from './selection.js';
import type { IndexSource, Needs } from './source.js';
import { perform, type Task, wait } from './task.js';
import { TopMatches } from './top-matches.js';

/** Which documents match. */
export type Selection = Pick<Search, 'query' | 'knn' | 'keys'>;

const BATCH_DOCUMENTS = 4096;
const MAX_CHEAP_MATCHES = 2048;
const KEYS_PER_STEP = 32;
const NO_STATISTICS: TextStatistics = { documents: 0, length: 0, documentsByTerm: [] };

/**
 * @param statistics - Those of all shards, or null if this is the only one.
 * @throws {CommandError} If the query exceeds a limit.
 * @throws {RkvError} Whatever the source or the collector throws.
 */
export async function collect<Result>(
  source: IndexSource,
  schema: Schema,
  selection: Selection,
  statistics: TextStatistics | null,
  collector: Collector<Result, Batch>,
): Promise<Result> {
  const { knn } = selection;
  if (knn === null) return scan(source, schema, selection, statistics, collector);
  const { fields, needsScores } = collector;
  const wants = { fields, needsScores, isKnn: true };
  const nearest = new TopMatches(source.budget, knn.k, nearestFirst(knn), wants);
  const { ranking } = await scan(source, schema, selection, statistics, nearest);
  const [{ items }] = await perform(source.budget, split(ranking, knn.k));
  for (const { batch } of items) await collector.visit(batch);
  return collector.finish();
}

/** Like `collect`, but with KNN it visits all matches of the filter. */
async function scan<Result>(
  source: IndexSource,
  schema: Schema,
  { query, knn, keys }: Selection,
  given: TextStatistics | null,
  collector: Collector<Result, Batch>,
): Promise<Result> {
  const { budget } = source;
  const work = new Work();
  const plan = await budget.run(planQuery(query, work, budget));
  const vectors = knn === null ? plan.namedRanges : [knn, ...plan.namedRanges];
  const context: QueryContext = { source, work, vectors };
  const isRanked = collector.needsScores && plan.scoredTerms.length > 0;
  const fields = [...collector.fields, ...vectors.map(({ field }) => field)];
  const views = await source.runs(needsOf(schema, plan, isRanked, fields));
  const statistics = isRanked
    ? (given ?? (await perform(budget, countStatistics(plan, views))))
    : NO_STATISTICS;
  const sortedKeys = keys && (await budget.run(sortInSteps([...keys], compare)));
  const bytesPerMatch = Uint32Array.BYTES_PER_ELEMENT + (collector.needsScores ? SCORE_BYTES : 0);
  let matchCount = 0;

  function* matchesOf(view: RunView): Task<Batch | null> {
    const { run } = view;
    const set = view.live.slice();
    if (sortedKeys !== null) intersect(set, yield* documentsWithKeys(view, sortedKeys));
    yield* plan.condition.filter(run, set);
    if (isEmpty(set)) return null;
    source.checkExpiry(run, set);
    const docs = bitsOf(set);
    matchCount += docs.length;
    if (matchCount > MAX_CHEAP_MATCHES) budget.markBroad();
    // A query that has lost its turn waits here, before it takes the memory for its scores.
    yield;
    budget.charge(bytesPerMatch * docs.length);
    if (!collector.needsScores) return new Batch(context, run, docs, null);
    const { score } = plan.condition;
    if (score === undefined || schema.defaultScore === 0)
      return new Batch(context, run, docs, new Float64Array(docs.length));
    const scores = new RunScores(run, set, docs, statistics, work);
    yield* score(scores, set, schema.defaultScore);
    return new Batch(context, run, docs, scores.finish());
  }

  for (const view of views) {
    const all = view.liveCount === 0 ? null : await perform(budget, matchesOf(view));
    if (all === null) continue;
    for (let start = 0; start < all.count; start += BATCH_DOCUMENTS)
      await collector.visit(all.slice(start, start + BATCH_DOCUMENTS));
    budget.charge(-bytesPerMatch * all.count);
  }
  return collector.finish();
}

/** A document's length counts the words of all its TEXT fields. */
function needsOf(schema: Schema, plan: Plan, isRanked: boolean, others: readonly Field[]): Needs {
  const texts = isRanked ? schema.fields.filter(({ type }) => type === 'TEXT') : [];
  return {
    fields: new Set([...plan.fields, ...texts, ...others]),
    wordPrefixes: plan.wordPrefixes,
  };
}

/** @param keys - Sorted. */
function* documentsWithKeys({ run }: RunView, keys: readonly ByteKey[]): Task<Bitmap> {
  const docs = newBitmap(run.size);
  for (let start = 0; start < keys.length; start += KEYS_PER_STEP) {
    const some = keys.slice(start, start + KEYS_PER_STEP);
    yield* wait(run.findAll(some, (_, doc) => setBit(docs, doc)));
  }
  return docs;
}

/** Returns one shard's part of the statistics for a query's scores. */
export async function readStatistics(
  source: IndexSource,
  schema: Schema,
  { query }: Selection,
): Promise<TextStatistics> {
  const { budget } = source;
  const plan = await budget.run(planQuery(query, new Work(), budget));
  const views = await source.runs(needsOf(schema, plan, true, []));
  return perform(budget, countStatistics(plan, views));
}

/** Counts only live documents. Counting deleted ones too would make scores depend on merges. */
function* countStatistics({ scoredTerms }: Plan, views: readonly RunView[]): Task<TextStatistics> {
  const statistics = { documents: 0, length: 0, documentsByTerm: scoredTerms.map(() => 0) };
  for (const view of views) {
    const { run, live, liveCount } = view;
    if (liveCount === 0) continue;
    statistics.documents += liveCount;
    statistics.length += yield* wait(view.totalLength());
    for (const [i, terms] of scoredTerms.entries()) {
      const docs = yield* terms.documents(run);
      statistics.documentsByTerm[i]! += countBits(intersect(docs.slice(), live));
      yield;
    }
  }
  return statistics;
}
