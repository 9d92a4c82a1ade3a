/** Runs a search on one shard: finds the matches, keeps the best, and reads what it returns of them. */

import { MAX_REPLY_BYTES } from '../../../api/limits.js';
import type { Steps } from '../../../common/steps.js';
import { Row } from '../indexing/row.js';
import type {
  DocumentRef,
  Hit,
  IndexedDocument,
  IndexSource,
  Schema,
  Search,
  SearchResult,
  VectorQuery,
  Visit,
} from '../types.js';
import { ITEM_UNITS, startSteps, Work } from '../work.js';
import { compileQuery } from './compile.js';
import { type Condition, NO_MATCH } from './condition.js';
import { byDistance, orderOf, type Rank, RESULTS_TOO_LARGE, rankBytes } from './merge.js';
import { type Projection, planProjection } from './projection.js';
import { TopK } from './top-k.js';
import { vectorDistance } from './vector-distance.js';

/** A match. It does not refer to its row, which can be large. */
interface Match extends Rank, DocumentRef {
  /** One for each of the search's vector queries. */
  readonly distances: readonly (number | null)[];
}

const NO_DISTANCES: readonly never[] = [];
/** The memory of the objects that make up a match and its hit. */
const MATCH_OVERHEAD_BYTES = 192;

/**
 * Returns the exact number of matches, and the hits that could be on the page after `mergeResults`.
 *
 * @throws {CommandError} If the query or its results exceed a limit.
 * @throws {RkvError} Whatever the source throws.
 */
export async function executeSearch(
  source: IndexSource,
  schema: Schema,
  search: Search,
): Promise<SearchResult> {
  const { knn, sortBy, limit } = search;
  const work = new Work();
  const isScored = limit > 0 && (search.withScores || (sortBy === null && knn === null));
  const compiled = await run(source, compileQuery(schema, search.query, isScored, work));
  const { condition, text, namedRanges } = compiled;
  if (text.needsStatistics) await text.loadStatistics(source);

  const vectors = knn === null ? namedRanges : [knn, ...namedRanges];
  const scoreFactor = isScored ? schema.defaultScore : 0;
  const newCollector = (of: Search) =>
    new Collector(source, of, condition, vectors, scoreFactor, work);
  const found = await findMatches(source, search, condition, newCollector);
  const total = Math.min(found.total, knn?.k ?? Infinity);
  const matches = await run(source, found.best.drain(work));
  if (matches.length === 0) return { total, hits: [] };

  const names = vectors.map(({ distanceName }) => distanceName);
  const projection = await run(source, planProjection(schema, search, names, work));
  return { total, hits: await readHits(source, matches, projection) };
}

/**
 * Most queries test every candidate. One whose postings alone decide what matches can do less, if the
 * index also has the order of its results:
 *
 * 1. It starts like any other. With few candidates, that is all.
 * 2. With many, `scan` throws, and the query starts over on a source that has `broad`.
 * 3. It counts the matches, and then looks for those of its page. See `broad-rows.ts`.
 * 4. If the page takes too long to find, it tests every candidate after all.
 */
async function findMatches(
  source: IndexSource,
  search: Search,
  { clauses, isExact }: Condition,
  newCollector: (search: Search) => Collector,
): Promise<Pick<Collector, 'total' | 'best'>> {
  let collector = newCollector(search);
  const order = isExact ? indexOrder(search) : undefined;
  const page = order && {
    ...order,
    size: hitsNeeded(search),
    clause: clauses[0],
    last: () => collector.best.last,
  };
  const broad = page && source.broad;
  if (page && broad) {
    const counter = newCollector({ ...search, limit: 0 });
    const total = (await broad.countOrVisit(page.clause, counter.visit)) + counter.total;
    const { best, visit } = collector;
    if (page.size === 0 || (await broad.scanPage(page, total, visit))) return { total, best };
    source.charge(-best.items.reduce((bytes, match) => bytes + matchBytes(match), 0));
    collector = newCollector(search);
  }
  if (clauses.every((clause) => clause.length > 0))
    await source.scan(clauses, collector.visit, page);
  return collector;
}

/** How to read the index in the order of the results, if all have the same score and that is possible. */
function indexOrder({ knn, keys, sortBy, limit }: Search) {
  if (knn !== null || keys !== null) return undefined;
  if (sortBy === null || limit === 0) return { sortField: null, isDescending: false };
  if (sortBy.kind !== 'field' || sortBy.field.type !== 'NUMERIC' || sortBy.field.isUnindexed)
    return undefined;
  return { sortField: sortBy.field, isDescending: sortBy.isDescending };
}

/** Most work ends within its first step, and then need not wait for a time slice. */
function run<T>(source: IndexSource, steps: Steps<T>): T | Promise<T> {
  const first = steps.next();
  return first.done ? first.value : source.run(steps);
}

/** How many hits of one shard could be on the merged page. */
function hitsNeeded({ knn, sortBy, offset, limit }: Search): number {
  if (limit === 0) return 0;
  if (knn === null) return offset + limit;
  const isNearestFirst =
    sortBy === null ||
    (sortBy.kind === 'distance' && sortBy.name === knn.distanceName && !sortBy.isDescending);
  // In any other order, the last of the `k` nearest documents could come first.
  return isNearestFirst ? Math.min(knn.k, offset + limit) : knn.k;
}

/** Tests candidates, counts the matches, and keeps the best. */
class Collector {
  total = 0;
  readonly best: TopK<Match>;
  readonly #source: IndexSource;
  readonly #search: Search;
  readonly #condition: Condition;
  /** The KNN query comes first, if there is one. */
  readonly #vectors: readonly VectorQuery[];
  readonly #scoreFactor: number;
  readonly #work: Work;
  readonly #keys: ReadonlySet<string> | null;

  constructor(
    source: IndexSource,
    search: Search,
    condition: Condition,
    vectors: readonly VectorQuery[],
    scoreFactor: number,
    work: Work,
  ) {
    this.best = new TopK<Match>(hitsNeeded(search), search.knn ? byDistance : orderOf(search));
    this.#source = source;
    this.#search = search;
    this.#condition = condition;
    this.#vectors = vectors;
    this.#scoreFactor = scoreFactor;
    this.#work = work;
    this.#keys = search.keys && new Set(search.keys);
  }

  readonly visit: Visit = (document) => startSteps(this.#test(document));

  *#test(document: IndexedDocument): Steps {
    const { bucket, key, crc } = document;
    const { knn, limit } = this.#search;
    if (this.#keys !== null && !this.#keys.has(key)) return;
    const row = new Row(document);
    const result = this.#condition.test(row);
    const score = typeof result === 'number' ? result : yield* result;
    if (score === NO_MATCH) return;

    let distances: readonly (number | null)[] = NO_DISTANCES;
    if (this.#vectors.length > 0) {
      const found: (number | null)[] = [];
      for (const vector of this.#vectors) {
        if (this.#work.add(ITEM_UNITS + row.buffer.length)) yield;
        found.push(vectorDistance(vector, row));
      }
      distances = found;
    }
    const distance = knn === null ? null : distances[0]!;
    if (knn !== null && distance === null) return;
    this.total++;
    if (limit === 0) return;

    const match: Match = {
      bucket,
      crc,
      key,
      score: this.#scoreFactor === 0 ? 0 : score * this.#scoreFactor,
      sortKey: this.#sortKey(row, distances),
      distance,
      distances,
    };
    const dropped = this.best.add(match);
    if (dropped !== match)
      this.#source.charge(matchBytes(match) - (dropped ? matchBytes(dropped) : 0));
  }

  #sortKey(row: Row, distances: Match['distances']): Match['sortKey'] {
    const { sortBy } = this.#search;
    if (sortBy === null) return null;
    if (sortBy.kind === 'field') return row.sortKey(sortBy.field);
    const index = this.#vectors.findIndex(({ distanceName }) => distanceName === sortBy.name);
    return distances[index] ?? null;
  }
}

const matchBytes = (match: Match): number =>
  MATCH_OVERHEAD_BYTES + rankBytes(match) + 8 * match.distances.length;

async function readHits(
  source: IndexSource,
  matches: readonly Match[],
  projection: Projection,
): Promise<Hit[]> {
  let bytes = 0;
  const hits = matches.map(({ key, score, sortKey, distance }) => {
    const hit = { key, score, sortKey, distance, fields: [] as Uint8Array[] };
    bytes += rankBytes(hit);
    return hit;
  });
  if (bytes > MAX_REPLY_BYTES) throw RESULTS_TOO_LARGE;
  const charge = (more: number): void => {
    bytes += more;
    if (bytes > MAX_REPLY_BYTES) throw RESULTS_TOO_LARGE;
    source.charge(more);
  };
  function* projectDistances(): Steps {
    for (const [position, { distances }] of matches.entries())
      yield* projection.project(null, distances, hits[position]!.fields, charge);
  }

  if (projection.needsContent) {
    await source.read(matches, projection.hashFields, (content, position) =>
      startSteps(
        projection.project(content, matches[position]!.distances, hits[position]!.fields, charge),
      ),
    );
  } else if (!projection.isEmpty) await run(source, projectDistances());
  return hits;
}
