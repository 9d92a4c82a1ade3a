/** Runs FT.SEARCH on one shard: ranks the matches, and reads what it returns of those in a window. */

import { MAX_REPLY_BYTES } from '../../../api/limits.js';
import type { Steps } from '../../../common/steps.js';
import type { DocumentRef } from '../../../storage/store/index/run/types.js';
import type { Hit, Schema, Search, SearchResult, TextStatistics, Window } from '../types.js';
import { sortInSteps, startSteps, Work } from '../work.js';
import type { Batch } from './batch.js';
import { collect } from './collect.js';
import { needsScores, RESULTS_TOO_LARGE, rankBytes, selectionOrderOf } from './hits.js';
import { forEachSortKey, isStringField, matchOrderOf } from './orders.js';
import { hasEqualScores } from './plan.js';
import { planProjection } from './projection.js';
import { countOf, type Ranking, split } from './selection.js';
import type { IndexSource } from './source.js';
import { perform, type Task } from './task.js';
import { TopMatches } from './top-matches.js';

/** A hit, and what is needed to fill in its fields. */
interface Match {
  readonly hit: { -readonly [Name in keyof Hit]: Hit[Name] } & { fields: Uint8Array[] };
  readonly document: DocumentRef;
  /** One for each of the search's vector queries. */
  readonly distances: readonly (number | null)[];
}

/** Counts the bytes of the hits against the limit of a reply, and against the query's memory. */
type Charge = (bytes: number) => void;

/** The memory of the objects that make up a match, beyond its bytes in a reply. */
const MATCH_OVERHEAD_BYTES = 128;

/**
 * Returns the exact number of matches, and the hits of the window. It reads no other documents, except to
 * compare sort keys that are too long for their column.
 *
 * @param statistics - Those of all shards, or null if this is the only one.
 * @throws {CommandError} If the query or its results exceed a limit.
 * @throws {RkvError} Whatever the source throws.
 */
export async function executeSearch(
  source: IndexSource,
  schema: Schema,
  search: Search,
  window: Window,
  statistics: TextStatistics | null,
): Promise<SearchResult> {
  const { budget } = source;
  const { query, sortBy } = search;
  const order = matchOrderOf(schema, search);
  const top = new TopMatches(budget, window.to, order, {
    fields: sortBy?.kind === 'field' ? [sortBy.field] : [],
    needsScores: needsScores(search) && (search.withScores || !hasEqualScores(query)),
    isKnn: false,
  });
  const { total, ranking } = await collect(source, schema, search, statistics, top);

  let bytes = 0;
  const charge: Charge = (more) => {
    bytes += more;
    if (bytes > MAX_REPLY_BYTES) throw RESULTS_TOO_LARGE;
    budget.charge(more);
  };
  function* findMatches(): Task<Match[]> {
    const [upToEnd] = yield* split(ranking, window.to);
    const [, inWindow] = yield* split(upToEnd, window.from);
    const matches: Match[] = [];
    for (const batch of yield* everyNth(inWindow, window.stride)) {
      budget.charge(MATCH_OVERHEAD_BYTES * batch.count);
      matches.push(...(yield* toMatches(schema, search, batch, charge)));
    }
    const compare = selectionOrderOf(search);
    return yield* sortInSteps(matches, (a, b) => compare(a.hit, b.hit));
  }
  const matches = await perform(budget, findMatches());
  if (window.withContent && matches.length > 0)
    await project(ranking.items[0]!.batch, schema, search, matches, charge);
  return { total, hits: matches.map(({ hit }) => hit) };
}

/** Returns the matches whose ranks are multiples of `stride`, in any order. */
function* everyNth(ranking: Ranking, stride: number): Task<Batch[]> {
  const samples = Math.ceil(countOf(ranking) / stride);
  if (stride === 1 || samples === 0) return ranking.items.map(({ batch }) => batch);
  if (samples === 1) return yield* everyNth((yield* split(ranking, 1))[0], 1);
  const [first, rest] = yield* split(ranking, stride * (samples >>> 1));
  return [...(yield* everyNth(first, stride)), ...(yield* everyNth(rest, stride))];
}

const orNull = (value: number): number | null => (Number.isNaN(value) ? null : value);

function* toMatches(schema: Schema, search: Search, batch: Batch, charge: Charge): Task<Match[]> {
  const { knn, sortBy } = search;
  const { vectors } = batch.context;
  const byVector: Float64Array[] = [];
  for (const vector of vectors) byVector.push(yield* batch.distancesTo(vector));
  const sortedDistance =
    sortBy?.kind === 'distance' ? vectors.indexOf(batch.vectorNamed(sortBy.name)) : null;
  const matches = (yield* batch.documents()).map((document, i): Match => {
    const distances = byVector.map((each) => orNull(each[i]!));
    const hit = {
      key: document.key,
      score: batch.scores?.[i] ?? 0,
      sortKey: sortedDistance === null ? null : (distances[sortedDistance] ?? null),
      remainder: 0,
      distance: knn === null ? null : (distances[0] ?? null),
      fields: [],
    };
    charge(rankBytes(hit));
    return { hit, document, distances };
  });
  yield;
  if (sortBy?.kind !== 'field') return matches;
  if (isStringField(sortBy.field)) {
    yield* forEachSortKey(schema, sortBy.field, batch, 'whole', (sortKey, i) => {
      charge(sortKey.length);
      matches[i]!.hit.sortKey = sortKey;
    });
  } else {
    const { values, remainders } = yield* batch.firstNumbers(sortBy.field);
    for (const [i, { hit }] of matches.entries()) {
      hit.sortKey = orNull(values[i]!);
      hit.remainder = remainders?.[i] ?? 0;
    }
  }
  return matches;
}

/** Fills in the fields of the hits. */
async function project(
  { context: { source, vectors } }: Batch,
  schema: Schema,
  search: Search,
  matches: readonly Match[],
  charge: Charge,
): Promise<void> {
  const names = vectors.map(({ distanceName }) => distanceName);
  const projection = await source.budget.run(planProjection(schema, search, names, new Work()));
  function* withoutContent(): Steps {
    for (const { hit, distances } of matches)
      yield* projection.project(hit.key, null, distances, hit.fields, charge);
  }
  if (projection.needsContent) {
    const documents = matches.map(({ document }) => document);
    await source.read(documents, projection.hashFields, (content, position) => {
      const { hit, distances } = matches[position]!;
      return startSteps(projection.project(hit.key, content, distances, hit.fields, charge));
    });
  } else if (!projection.isEmpty) await source.budget.run(withoutContent());
}
