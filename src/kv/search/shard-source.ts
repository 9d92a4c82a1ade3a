/** Presents a view of one shard's index to a query: stored rows and pending keys alike, without expired ones. */

import type { ByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import type { Steps } from '../../common/steps.js';
import type { EpochMs } from '../../common/time.js';
import { settleAll } from '../../storage/store/index/documents.js';
import { type DocumentKey, type Row, toRow } from '../../storage/store/index/encoding.js';
import type { IndexView, PendingKey } from '../../storage/store/index/index-view.js';
import type { IndexDefinition, StoredDocument } from '../../storage/store/index/types.js';
import type { ReadTime } from '../evaluation/shard-source.js';
import { candidateRows, firstTermIn, normalize } from './candidates.js';
import type { SearchBudget } from './search-budget.js';
import {
  analyzeStored,
  hasOnlyExpiredFields,
  MAX_CONTENT_BYTES,
  readContent,
} from './stored-content.js';
import type { Clause, DocumentContent, IndexedDocument, IndexSource } from './types.js';

/** The query has met an expiry that the clock has passed, but log time has not. See `needsTime`. */
export const LOG_TIME_BEHIND = new Error('log time must advance first');

const CONTENT_TOO_LARGE = new RkvError(
  'REPLY_TOO_LARGE',
  `a document in the result exceeds ${MAX_CONTENT_BYTES} bytes; use RETURN or NOCONTENT`,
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

export class ShardIndexSource implements IndexSource {
  readonly #view: IndexView;
  readonly #definition: IndexDefinition;
  readonly #budget: SearchBudget;
  /** Log time at the view's instant, which decides what has expired. */
  readonly #logTime: EpochMs;
  /** An expiry after `#logTime` and up to this time cannot be decided yet. */
  readonly #undecidedUntil: number;
  #pendingRows: Promise<Row[]> | undefined;

  constructor(
    view: IndexView,
    definition: IndexDefinition,
    budget: SearchBudget,
    logTime: EpochMs,
    { now, logTimeSynced }: ReadTime,
  ) {
    this.#view = view;
    this.#definition = definition;
    this.#budget = budget;
    this.#logTime = logTime;
    this.#undecidedUntil = logTimeSynced ? -Infinity : now;
  }

  charge(bytes: number): void {
    this.#budget.charge(bytes);
  }

  run<T>(steps: Steps<T>): Promise<T> {
    return this.#budget.run(steps);
  }

  async scan(clauses: readonly Clause[], visit: (row: Row) => Steps | undefined): Promise<void> {
    if (this.#view.pending.size > 0) await this.#visitLive(await this.pendingRows(), visit);
    for await (const rows of candidateRows(this.#view, clauses, this.#budget))
      await this.#visitLive(rows, visit);
  }

  /** Like `totals`, it includes expired keys until they are purged. A document counts once per term. */
  async count(clause: Clause): Promise<number> {
    const ranges = normalize(clause);
    let count = 0;
    await this.run(
      visitEach(await this.pendingRows(), (row) => {
        if (firstTermIn(ranges, row.terms) !== undefined) count++;
        return undefined;
      }),
    );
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
      for (const progress of await view.readProgress()) {
        totals.documents += progress.documents;
        totals.failures += progress.failures;
        totals.length += progress.length;
        totals.lastFailure ??= progress.lastFailure;
      }
      for await (const rows of view.outdatedRows()) await add(rows, -1);
    }
    await add(await this.pendingRows(), 1);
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

  /** The rows of the pending keys that exist, including expired ones. */
  pendingRows(): Promise<Row[]> {
    this.#pendingRows ??= this.#analyzePending();
    return this.#pendingRows;
  }

  async #analyzePending(): Promise<Row[]> {
    const view = this.#view;
    const rows: Row[] = [];
    const unknown: PendingKey[] = [];
    for (const pending of view.pending.values()) {
      const { meta, bucket } = pending;
      if (meta !== undefined && meta?.type !== this.#definition.keyType) continue;
      const row = meta && view.pendingRows(bucket).get(meta);
      if (row) rows.push(row);
      else unknown.push(pending);
    }
    await this.#forEachDocument(
      unknown,
      (document) => analyzeStored(this.#definition, document),
      function* (steps, { meta }, position) {
        const pending = unknown[position] as PendingKey;
        const row = toRow(pending, meta, yield* steps);
        rows.push(row);
        if (pending.meta) view.pendingRows(pending.bucket).set(pending.meta, row);
      },
    );
    return rows;
  }

  /**
   * A hash with an expired field is analyzed again without it. Its postings are still good enough to
   * nominate it, because a field that expires can only take terms away.
   */
  async #visitLive(rows: readonly Row[], visit: (row: Row) => Steps | undefined): Promise<void> {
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

  /** Loads the documents in batches, and visits them in order. Skips pending keys that are no documents. */
  async #forEachDocument<T>(
    keys: readonly DocumentKey[],
    load: (document: StoredDocument) => Promise<T>,
    visit: (loaded: T, document: StoredDocument, position: number) => Steps,
  ): Promise<void> {
    for (let start = 0; start < keys.length; start += DOCUMENTS_PER_BATCH) {
      const documents = await this.#view.readDocuments(
        keys.slice(start, start + DOCUMENTS_PER_BATCH),
      );
      for (let next = 0; next < documents.length; ) {
        const batch: { readonly document: StoredDocument; readonly position: number }[] = [];
        for (let bytes = 0; next < documents.length && bytes < BATCH_BYTES; next++) {
          const document = documents[next];
          if (!document) continue;
          batch.push({ document, position: start + next });
          bytes += document.root.bytes;
        }
        const loaded = await settleAll(batch.map(({ document }) => load(document)));
        await this.run(
          (function* (): Steps {
            for (const [i, { document, position }] of batch.entries()) {
              yield* visit(loaded[i] as T, document, position);
              yield;
            }
          })(),
        );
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
