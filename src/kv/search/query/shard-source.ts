/** Presents a view of one shard's index to a query: stored rows and pending keys alike, without expired ones. */

import { MAX_REPLY_ELEMENTS, MAX_VALUE_BYTES } from '../../../api/limits.js';
import type { ByteKey } from '../../../common/bytes.js';
import { RkvError } from '../../../common/errors.js';
import type { Steps } from '../../../common/steps.js';
import type { EpochMs } from '../../../common/time.js';
import { settleAll } from '../../../storage/store/index/documents.js';
import { type DocumentKey, type Row, toRow } from '../../../storage/store/index/encoding.js';
import type { IndexView, PendingKey } from '../../../storage/store/index/index-view.js';
import {
  PENDING_ROW_CACHE_BYTES,
  type PendingRowCache,
  rowMemory,
} from '../../../storage/store/index/pending-row-cache.js';
import type { IndexDefinition, StoredDocument } from '../../../storage/store/index/types.js';
import type { ReadTime } from '../../evaluation/shard-source.js';
import {
  analyzeStored,
  hasOnlyExpiredFields,
  MAX_CONTENT_BYTES,
  readContent,
} from '../indexing/stored-content.js';
import { unionOf } from '../indexing/terms.js';
import type {
  BroadSource,
  Clause,
  DocumentContent,
  IndexedDocument,
  IndexSource,
  Page,
  Visit,
} from '../types.js';
import { countRows, isMostlyCountable, maxWorthTesting, readPage } from './broad-rows.js';
import { candidateRows, firstTermIn } from './candidates.js';
import type { SearchBudget } from './search-budget.js';

/** The query has met an expiry that the clock has passed, but log time has not. See `needsTime`. */
export const LOG_TIME_BEHIND = new Error('log time must advance first');

/** The query has so many matches that it should start over with a broad view. */
export const NEEDS_BROAD_VIEW = new Error('the query needs a broad view');

const CONTENT_TOO_LARGE = new RkvError(
  'REPLY_TOO_LARGE',
  `a document in the result exceeds ${MAX_CONTENT_BYTES} bytes or ${MAX_REPLY_ELEMENTS} fields; use RETURN or NOCONTENT`,
);

/** The records of this many documents are read together, and their pages up to this size. */
const DOCUMENTS_PER_BATCH = 256;
const BATCH_BYTES = 2 * 1024 * 1024;
const POSTINGS_PER_TURN = 1024;
/** Looking at the clock for every row would take as long as a simple test. */
const ROWS_PER_STEP = 8;

export interface ExactTotals {
  readonly documents: number;
  readonly failures: number;
  readonly length: number;
  readonly lastFailure: { readonly key: ByteKey; readonly reason: string } | null;
}

interface Loaded<T> {
  readonly loaded: T;
  readonly document: StoredDocument;
  /** The document's position among the keys that were requested. */
  readonly position: number;
}

export class ShardIndexSource implements IndexSource, BroadSource {
  readonly #view: IndexView;
  readonly #definition: IndexDefinition;
  readonly #budget: SearchBudget;
  readonly #cache: PendingRowCache;
  /**
   * A scored query goes over the pending keys once per term. It keeps the rows that it has found in the
   * cache, since the indexer removes them from there. It keeps no more than the cache can hold.
   */
  readonly #knownRows: Row[] = [];
  #knownBytes = 0;
  #unknownKeys: readonly PendingKey[] | null = null;
  /** Log time at the view's instant, which decides what has expired. */
  readonly #logTime: EpochMs;
  /** An expiry after `#logTime` and up to this time cannot be decided yet. */
  readonly #undecidedUntil: number;

  constructor(
    view: IndexView,
    definition: IndexDefinition,
    budget: SearchBudget,
    cache: PendingRowCache,
    logTime: EpochMs,
    { now, logTimeSynced }: ReadTime,
  ) {
    this.#view = view;
    this.#definition = definition;
    this.#budget = budget;
    this.#cache = cache;
    this.#logTime = logTime;
    this.#undecidedUntil = logTimeSynced ? -Infinity : now;
  }

  charge(bytes: number): void {
    this.#budget.charge(bytes);
  }

  run<T>(steps: Steps<T>): Promise<T> {
    return this.#budget.run(steps);
  }

  get broad(): BroadSource | null {
    const view = this.#view;
    return view.kind === 'broad' && isMostlyCountable(view, this.#expiredUntil) ? this : null;
  }

  /** A row that expires up to this time must be tested. */
  get #expiredUntil(): number {
    return Math.max(this.#logTime, this.#undecidedUntil);
  }

  async scan(clauses: readonly Clause[], visit: Visit, page?: Page): Promise<void> {
    const view = this.#view;
    const max = page && view.kind === 'ordinary' ? maxWorthTesting(view, page) : Infinity;
    const stored = await candidateRows(view, clauses, this.#budget, max);
    if (stored === 'too-many') throw NEEDS_BROAD_VIEW;
    if (view.pending.size > 0) await this.#visitPending(visit);
    for await (const rows of stored) await this.#visitLive(rows, visit);
  }

  async countOrVisit(clause: Clause | undefined, visit: Visit): Promise<number> {
    await this.#visitPending(visit);
    const test = (rows: readonly Row[]) => this.#visitLive(rows, visit);
    return countRows(this.#view, clause, this.#expiredUntil, this.#budget, test);
  }

  async scanPage(page: Page, matches: number, visit: Visit): Promise<boolean> {
    await this.#visitPending(visit);
    return readPage(this.#view, page, matches, (rows) => this.#visitLive(rows, visit));
  }

  async #visitPending(visit: Visit): Promise<void> {
    for await (const rows of this.pendingRows()) await this.#visitLive(rows, visit);
  }

  /** Like `totals`, it includes expired keys until they are purged. A document counts once per term. */
  async count(clause: Clause): Promise<number> {
    const ranges = unionOf(clause);
    let count = 0;
    const countRow = (row: Row): undefined => {
      if (firstTermIn(ranges, row.terms) !== undefined) count++;
    };
    for await (const rows of this.pendingRows()) await this.run(visitEach(rows, countRow));
    for await (const page of this.#view.postings(ranges)) {
      count += page.length;
      if (count > POSTINGS_PER_TURN) await this.#budget.checkpoint();
    }
    return count;
  }

  /** Corrects the stored totals for the pending keys. Like DBSIZE, includes expired keys until they are purged. */
  async totals(): Promise<ExactTotals> {
    const view = this.#view;
    const totals = {
      documents: 0,
      failures: 0,
      length: 0,
      lastFailure: null as ExactTotals['lastFailure'],
    };
    const add = (rows: readonly Row[], sign: 1 | -1): Promise<void> =>
      this.run(
        visitEach(rows, ({ bucket, key, revision, failure, length }) => {
          if (view.isCleared(bucket, revision)) return undefined;
          totals[failure === null ? 'documents' : 'failures'] += sign;
          totals.length += sign * length;
          if (failure !== null && sign === 1) totals.lastFailure = { key, reason: failure };
          return undefined;
        }),
      );
    // The stored totals include the rows of keys that FLUSHDB has removed, so those must be counted.
    if (view.hasClearedKeys) for await (const rows of view.rows()) await add(rows, 1);
    else {
      for (const progress of view.progress) {
        totals.documents += progress.documents;
        totals.failures += progress.failures;
        totals.length += progress.length;
        totals.lastFailure ??= progress.lastFailure;
      }
      for await (const rows of view.outdatedRows()) await add(rows, -1);
    }
    for await (const rows of this.pendingRows()) await add(rows, 1);
    return totals.failures === 0 ? { ...totals, lastFailure: null } : totals;
  }

  async read(
    documents: readonly IndexedDocument[],
    hashFields: readonly ByteKey[] | null,
    visit: (content: DocumentContent, position: number) => Steps | undefined,
  ): Promise<void> {
    await this.#forEachDocument(
      documents as readonly Row[],
      (document) => readContent(document, hashFields, this.#logTime),
      function* (content, _document, position) {
        if (content === null) throw CONTENT_TOO_LARGE;
        const steps = visit(content, position);
        if (steps !== undefined) yield* steps;
      },
    );
  }

  /** Yields the rows of the pending keys that exist, including expired ones, in pages. */
  async *pendingRows(): AsyncGenerator<Row[], void> {
    const { id, keyType } = this.#definition;
    const cache = this.#cache;
    const known = this.#knownRows;
    const unknown: PendingKey[] = [];
    for (const pending of this.#unknownKeys ?? this.#view.pending.values()) {
      const { meta } = pending;
      if (meta !== undefined && meta?.type !== keyType) continue;
      const row = meta && cache.get(id, meta);
      if (row && this.#knownBytes < PENDING_ROW_CACHE_BYTES) {
        known.push(row);
        this.#knownBytes += rowMemory(row);
      } else unknown.push(pending);
    }
    this.#unknownKeys = unknown;
    yield known;
    const analyze = (document: StoredDocument) => analyzeStored(this.#definition, document);
    for await (const batch of this.#load(unknown, analyze)) {
      // Rows can be much larger than their documents.
      for (let next = 0; next < batch.length; ) {
        const rows: Row[] = [];
        yield await this.run(
          (function* (): Steps<Row[]> {
            for (let bytes = 0; next < batch.length && bytes < BATCH_BYTES; next++) {
              const { loaded, document, position } = batch[next]!;
              const pending = unknown[position] as PendingKey;
              const row = toRow(pending, document.meta, yield* loaded);
              if (pending.meta) cache.set(id, pending.meta, row);
              bytes += rowMemory(row);
              rows.push(row);
              yield;
            }
            return rows;
          })(),
        );
      }
    }
  }

  /**
   * A hash with an expired field is analyzed again without it. Its postings are still good enough to
   * nominate it, because a field that expires can only take terms away.
   */
  async #visitLive(rows: readonly Row[], visit: Visit): Promise<void> {
    const logTime = this.#logTime;
    const partlyExpired: Row[] = [];
    await this.run(
      visitEach(rows, (row) => {
        const { expiresAt, fieldsExpireAt } = row;
        if (row.failure !== null || this.#view.isCleared(row.bucket, row.revision))
          return undefined;
        if (expiresAt === null && fieldsExpireAt === null) return visit(row);
        if (expiresAt !== null && expiresAt <= logTime) return undefined;
        if (Math.min(expiresAt ?? Infinity, fieldsExpireAt ?? Infinity) <= this.#undecidedUntil)
          throw LOG_TIME_BEHIND;
        if (fieldsExpireAt === null || fieldsExpireAt > logTime) return visit(row);
        partlyExpired.push(row);
        return undefined;
      }),
    );
    if (partlyExpired.length === 0) return;
    await this.#forEachDocument(
      partlyExpired,
      async (document) =>
        (await hasOnlyExpiredFields(document, logTime))
          ? null
          : analyzeStored(this.#definition, document, logTime),
      function* (steps, { meta }, position) {
        const row = steps && toRow(partlyExpired[position] as Row, meta, yield* steps);
        const rest = row?.failure === null ? visit(row) : undefined;
        if (rest !== undefined) yield* rest;
      },
    );
  }

  async #forEachDocument<T>(
    keys: readonly DocumentKey[],
    load: (document: StoredDocument) => Promise<T>,
    visit: (loaded: T, document: StoredDocument, position: number) => Steps,
  ): Promise<void> {
    function* visitAll(batch: readonly Loaded<T>[]): Steps {
      for (const { loaded, document, position } of batch) {
        yield* visit(loaded, document, position);
        yield;
      }
    }
    for await (const batch of this.#load(keys, load)) await this.run(visitAll(batch));
  }

  /** Loads the documents in order, a batch at a time. Skips pending keys that are no documents. */
  async *#load<T>(
    keys: readonly DocumentKey[],
    load: (document: StoredDocument) => Promise<T>,
  ): AsyncGenerator<Loaded<T>[], void> {
    for (let start = 0; start < keys.length; start += DOCUMENTS_PER_BATCH) {
      const documents = await this.#view.readDocuments(
        keys.slice(start, start + DOCUMENTS_PER_BATCH),
      );
      for (let next = 0; next < documents.length; ) {
        const batch: Omit<Loaded<T>, 'loaded'>[] = [];
        let bytes = 0;
        for (; next < documents.length && bytes < BATCH_BYTES; next++) {
          const document = documents[next];
          if (!document) continue;
          batch.push({ document, position: start + next });
          // Of a larger hash, only some fields can be read.
          bytes += Math.min(document.root.bytes, MAX_VALUE_BYTES);
        }
        this.charge(bytes);
        const loaded = await settleAll(batch.map(({ document }) => load(document)));
        yield batch.map(({ document, position }, i) => ({
          loaded: loaded[i] as T,
          document,
          position,
        }));
        this.charge(-bytes);
      }
    }
  }
}

function* visitEach(rows: readonly Row[], visit: (row: Row) => Steps | undefined): Steps {
  for (let i = 0; i < rows.length; i++) {
    const steps = visit(rows[i] as Row);
    if (steps !== undefined) yield* steps;
    if (steps !== undefined || (i + 1) % ROWS_PER_STEP === 0) yield;
  }
}
