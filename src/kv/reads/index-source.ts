/** Presents a view of one shard's index to a query: stored runs and pending keys alike, without expired ones. */

import { MAX_REPLY_ELEMENTS } from '../../api/limits.js';
import type { ByteKey } from '../../common/bytes.js';
import type { Clock } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import { SLICE_MS, type Steps } from '../../common/steps.js';
import type { EpochMs } from '../../common/time.js';
import type { IndexView } from '../../storage/store/index/index-view.js';
import {
  bitsOf,
  intersect,
  isEmpty,
  subtract,
  unite,
} from '../../storage/store/index/run/bitmap.js';
import { timeSliced } from '../../storage/store/index/run/checkpoint.js';
import type { Run } from '../../storage/store/index/run/run.js';
import type { RunView } from '../../storage/store/index/run/run-view.js';
import {
  type Bitmap,
  type DocumentRef,
  SYSTEM_COLUMNS,
} from '../../storage/store/index/run/types.js';
import type { IndexDefinition, StoredDocument } from '../../storage/store/index/types.js';
import {
  analyzeStored,
  hasOnlyExpiredFields,
  MAX_CONTENT_BYTES,
  readContent,
} from '../search/indexing/stored-content.js';
import { filterBetween } from '../search/query/column-filters.js';
import { buildRuns, type PendingCache, pendingRuns } from '../search/query/pending-runs.js';
import type { SearchBudget } from '../search/query/search-budget.js';
import type { IndexSource, Needs } from '../search/query/source.js';
import { forEachDocument } from '../search/query/stored-documents.js';
import { perform, type Task, wait } from '../search/query/task.js';
import type { DocumentContent } from '../search/types.js';
import type { ReadTime } from '../source/shard-source.js';

/** The query has met an expiry that the clock has passed, but log time has not. See `needsTime`. */
export const LOG_TIME_BEHIND = new Error('log time must advance first');

const CONTENT_TOO_LARGE = new RkvError(
  'REPLY_TOO_LARGE',
  `a document in the result exceeds ${MAX_CONTENT_BYTES} bytes or ${MAX_REPLY_ELEMENTS} fields; use RETURN or NOCONTENT`,
);

const NO_FIELDS: Needs = { fields: new Set(), wordPrefixes: [] };

export class ShardIndexSource implements IndexSource {
  readonly budget: SearchBudget;
  readonly #clock: Clock;
  readonly #view: IndexView;
  readonly #definition: IndexDefinition;
  readonly #cache: PendingCache;
  /** Log time at the view's instant, which decides what has expired. */
  readonly #logTime: EpochMs;
  /** An expiry after `#logTime` and up to this time cannot be decided yet. */
  readonly #undecidedUntil: number;
  /** The documents whose keys have such an expiry. */
  readonly #undecided = new Map<Run, Bitmap>();

  constructor(
    view: IndexView,
    definition: IndexDefinition,
    budget: SearchBudget,
    clock: Clock,
    cache: PendingCache,
    logTime: EpochMs,
    { now, logTimeSynced }: ReadTime,
  ) {
    this.budget = budget;
    this.#clock = clock;
    this.#view = view;
    this.#definition = definition;
    this.#cache = cache;
    this.#logTime = logTime;
    this.#undecidedUntil = logTimeSynced ? -Infinity : now;
  }

  /** Like `runs`, but expired keys stay until they are purged, as for DBSIZE. */
  async runsWithExpired(needs: Needs = NO_FIELDS): Promise<RunView[]> {
    const pause = () => this.budget.checkpoint();
    const stored = await this.#view.runs(timeSliced(this.#clock, SLICE_MS.search, pause));
    const pending = await pendingRuns(
      this.#view,
      this.#definition,
      needs,
      this.budget,
      this.#cache,
    );
    return [...stored, ...pending];
  }

  /** A hash with an expired field is analyzed again without it, into one more run. */
  async runs(needs: Needs): Promise<RunView[]> {
    const { budget } = this;
    const logTime = this.#logTime;
    const until = Math.max(logTime, this.#undecidedUntil);
    const runs: RunView[] = [];
    const partlyExpired: DocumentRef[] = [];
    for (const view of await this.runsWithExpired(needs)) {
      const { run } = view;
      const isDue =
        run.minOf(SYSTEM_COLUMNS.expiresAt) <= until ||
        run.minOf(SYSTEM_COLUMNS.fieldsExpireAt) <= until;
      runs.push(isDue ? await perform(budget, this.#withoutExpired(view, partlyExpired)) : view);
    }
    if (partlyExpired.length === 0) return runs;
    const analyze = async (document: StoredDocument) => {
      if (await hasOnlyExpiredFields(document, logTime)) return null;
      return analyzeStored(this.#definition, document, logTime, needs.fields);
    };
    await buildRuns(this.#view, budget, partlyExpired, analyze, ({ view }) => {
      budget.charge(view.run.bytes);
      runs.push(view);
    });
    return runs;
  }

  /** Also masks the hashes that have an expired field, and adds them to `partlyExpired`. */
  *#withoutExpired(view: RunView, partlyExpired: DocumentRef[]): Task<RunView> {
    const { run, present } = view;
    function* dueBy(time: number, column: number, among: Bitmap): Task<Bitmap> {
      const docs = among.slice();
      yield* filterBetween(run, docs, column, -Infinity, time);
      return docs;
    }
    const { expiresAt, fieldsExpireAt } = SYSTEM_COLUMNS;
    const expired = yield* dueBy(this.#logTime, expiresAt, present);
    const alive = subtract(present.slice(), expired);
    const partly = yield* dueBy(this.#logTime, fieldsExpireAt, alive);
    if (this.#undecidedUntil > this.#logTime) {
      // Without a field, a hash may match a query that it does not match with it.
      if (!isEmpty(yield* dueBy(this.#undecidedUntil, fieldsExpireAt, alive)))
        throw LOG_TIME_BEHIND;
      this.#undecided.set(run, yield* dueBy(this.#undecidedUntil, expiresAt, alive));
    }
    for (const doc of bitsOf(partly)) {
      partlyExpired.push(yield* wait(run.document(doc)));
      yield;
    }
    return isEmpty(unite(expired, partly)) ? view : view.withoutBits(expired);
  }

  checkExpiry(run: Run, matches: Bitmap): void {
    const undecided = this.#undecided.get(run);
    if (undecided !== undefined && !isEmpty(intersect(undecided.slice(), matches)))
      throw LOG_TIME_BEHIND;
  }

  read(
    documents: readonly DocumentRef[],
    hashFields: readonly ByteKey[] | null,
    visit: (content: DocumentContent, position: number) => Steps | undefined,
  ): Promise<void> {
    return forEachDocument(
      this.#view,
      this.budget,
      documents,
      (document) => readContent(document, hashFields, this.#logTime),
      function* (content, _document, position) {
        if (content === null) throw CONTENT_TOO_LARGE;
        const steps = visit(content, position);
        if (steps !== undefined) yield* steps;
      },
    );
  }
}
