/** Builds a run from analyzed documents: the indexer's for the store, and a query's in memory. */

import type { Steps } from '../../../../common/steps.js';
import { fullBitmap, newBitmap, setBit } from './bitmap.js';
import {
  type BlockLimits,
  DEFAULT_BLOCK_LIMITS,
  DOCUMENT_STATUS,
  type RunHeader,
} from './header.js';
import { Run } from './run.js';
import { RunView } from './run-view.js';
import { TermSorter } from './term-sorter.js';
import {
  type Analysis,
  type AnalysisResult,
  type AnalyzedDocument,
  type ColumnValues,
  type DocumentTerms,
  SYSTEM_COLUMNS,
} from './types.js';
import { type BlockSink, RunWriter } from './writer.js';

/** Documents, postings or positions that take well under a millisecond. */
const ITEMS_PER_STEP = 1024;
const MAX_FAILURE_BYTES = 256;
/** The heap that an analysis takes besides its contents. */
const ANALYSIS_OVERHEAD_BYTES = 1024;

const isAnalysis = (result: AnalysisResult): result is Analysis =>
  result !== null && !('failure' in result);

export function statusOf(result: AnalysisResult): number {
  if (result === null) return DOCUMENT_STATUS.excluded;
  return isAnalysis(result) ? DOCUMENT_STATUS.indexed : DOCUMENT_STATUS.failed;
}

/** Estimates the memory that a result holds, in bytes. */
export function analysisMemory(result: AnalysisResult): number {
  if (!isAnalysis(result)) return ANALYSIS_OVERHEAD_BYTES;
  const { termBytes, termEnds, positions, columns } = result;
  let bytes = termBytes.length + 3 * termEnds.byteLength + positions.byteLength;
  for (const column of columns) {
    if (column.kind === 'blob') bytes += column.bytes.length;
    else bytes += 8 * column.values.length;
    if (column.kind === 'strings') for (const { length } of column.values) bytes += length;
  }
  return ANALYSIS_OVERHEAD_BYTES + bytes;
}

const sortByKey = (documents: readonly AnalyzedDocument[]): AnalyzedDocument[] =>
  documents.toSorted((a, b) => (a.key < b.key ? -1 : 1));

/** @param documents - In any order. There must be at least one, and their keys must differ. */
export function* buildRun(
  documents: readonly AnalyzedDocument[],
  sink: BlockSink,
  limits: BlockLimits,
): Steps<RunHeader> {
  const sorted = sortByKey(documents);
  const writer = new RunWriter(sorted.length, sink, limits);
  for (const [doc, { key, bucket, meta, analysis }] of sorted.entries()) {
    if (doc % ITEMS_PER_STEP === 0) yield;
    writer.addDocument(key, bucket, meta.revision, meta.crc, statusOf(analysis));
  }
  const analyses = sorted.map(({ analysis }) => (isAnalysis(analysis) ? analysis : null));
  yield* writeTerms(writer, analyses);
  yield* writeSystemColumns(writer, sorted);
  yield* writeColumns(writer, analyses);
  return writer.finish();
}

/** Like `buildRun`, for a run that is never stored. */
export function* memoryRun(
  documents: readonly AnalyzedDocument[],
  limits = DEFAULT_BLOCK_LIMITS,
): Steps<RunView> {
  const sorted = sortByKey(documents);
  const blocks: Uint8Array[] = [];
  // These blocks need no checksum, so the header holds their position in its place.
  const header = yield* buildRun(sorted, (_, __, payload) => blocks.push(payload) - 1, limits);
  const run = new Run(header, (_, __, position) => blocks[position]!, new Map());
  const live = newBitmap(run.size);
  const failed = newBitmap(run.size);
  for (const [doc, { analysis }] of sorted.entries())
    if (analysis !== null) setBit(isAnalysis(analysis) ? live : failed, doc);
  return new RunView(run, fullBitmap(run.size), live, failed);
}

function* writeTerms(writer: RunWriter, analyses: readonly (Analysis | null)[]): Steps {
  const { terms, docs } = yield* concatenate(analyses);
  const sorter = new TermSorter(terms);
  yield* sorter.sort();
  const postings = new PostingCopier(writer, terms, docs, sorter);
  while (postings.copySome()) yield;
}

/** Writes the sorted entries of a `TermSorter`. V8 compiles this loop far better outside of a generator. */
class PostingCopier {
  readonly #writer: RunWriter;
  readonly #terms: DocumentTerms;
  readonly #docs: Uint32Array | null;
  readonly #sorter: TermSorter;
  /** The next entry of the order, and how many of its positions have been written. */
  #at = 0;
  #written = 0;

  constructor(
    writer: RunWriter,
    terms: DocumentTerms,
    docs: Uint32Array | null,
    sorter: TermSorter,
  ) {
    this.#writer = writer;
    this.#terms = terms;
    this.#docs = docs;
    this.#sorter = sorter;
  }

  /** Takes one step, and returns false after the last. */
  copySome(): boolean {
    const writer = this.#writer;
    const sorter = this.#sorter;
    const docs = this.#docs;
    const { order } = sorter;
    const { frequencies, positions, positionEnds } = this.#terms;
    const out = writer.positions;
    for (let left = ITEMS_PER_STEP; this.#at < order.length && left > 0; left--) {
      const entry = order[this.#at]!;
      const start = entry === 0 ? 0 : positionEnds[entry - 1]!;
      const from = start + this.#written;
      const to = Math.min(positionEnds[entry]!, from + left);
      for (let i = from; i < to; i++)
        out.varint(positions[i]! - (i > start ? positions[i - 1]! : 0));
      left -= to - from;
      this.#written = to < positionEnds[entry]! ? to - start : 0;
      if (this.#written > 0) break;
      writer.addPosting(docs === null ? 0 : docs[entry]!, frequencies[entry]!);
      if (++this.#at === order.length || sorter.compare(entry, order[this.#at]!) !== 0)
        writer.endTerm(sorter.term(entry));
    }
    return this.#at < order.length;
  }
}

/**
 * Joins the terms of all documents, which are then visited in random order. A single document needs no
 * copy, and a large one is usually alone.
 *
 * @returns Also the document of each term, or null if there is only one document.
 */
function* concatenate(
  analyses: readonly (Analysis | null)[],
): Steps<{ terms: DocumentTerms; docs: Uint32Array | null }> {
  if (analyses.length === 1 && analyses[0]) return { terms: analyses[0], docs: null };
  const total = (sizeOf: (analysis: Analysis) => number | undefined): number =>
    analyses.reduce((sum, analysis) => sum + ((analysis && sizeOf(analysis)) ?? 0), 0);
  const count = total(({ termEnds }) => termEnds.length);
  const termBytes = new Uint8Array(total((analysis) => analysis.termBytes.length));
  const positions = new Uint32Array(total((analysis) => analysis.positions.length));
  const termEnds = new Uint32Array(count);
  const frequencies = new Uint32Array(count);
  const positionEnds = new Uint32Array(count);
  const docs = new Uint32Array(count);
  for (let doc = 0, entry = 0, bytesAt = 0, positionsAt = 0; doc < analyses.length; doc++) {
    const analysis = analyses[doc];
    if (!analysis) continue;
    termBytes.set(analysis.termBytes, bytesAt);
    positions.set(analysis.positions, positionsAt);
    for (let i = 0; i < analysis.termEnds.length; i++) {
      termEnds[entry] = bytesAt + analysis.termEnds[i]!;
      frequencies[entry] = analysis.frequencies[i]!;
      positionEnds[entry] = positionsAt + analysis.positionEnds[i]!;
      docs[entry] = doc;
      if (++entry % (8 * ITEMS_PER_STEP) === 0) yield;
    }
    bytesAt += analysis.termEnds.at(-1) ?? 0;
    positionsAt += analysis.positionEnds.at(-1) ?? 0;
  }
  return { terms: { termBytes, termEnds, frequencies, positions, positionEnds }, docs };
}

const SYSTEM_NUMBERS: readonly [number, (document: AnalyzedDocument) => number | null][] = [
  [SYSTEM_COLUMNS.bucket, ({ bucket }) => bucket],
  [SYSTEM_COLUMNS.length, ({ analysis }) => (isAnalysis(analysis) ? analysis.length : null)],
  [SYSTEM_COLUMNS.expiresAt, ({ meta }) => meta.expiresAt],
  [SYSTEM_COLUMNS.fieldsExpireAt, ({ meta }) => meta.tree?.nextElementExpiry ?? null],
];

function* writeSystemColumns(writer: RunWriter, documents: readonly AnalyzedDocument[]): Steps {
  for (const [number, numberOf] of SYSTEM_NUMBERS) {
    if (documents.every((document) => numberOf(document) === null)) continue;
    const column = writer.startColumn(number, 'numbers');
    for (const document of documents) {
      const value = numberOf(document);
      if (value !== null) column.addNumber(value);
      column.endDocument();
    }
    yield;
  }
  if (documents.every(({ analysis }) => statusOf(analysis) !== DOCUMENT_STATUS.failed)) return;
  const column = writer.startColumn(SYSTEM_COLUMNS.failure, 'strings');
  for (const { analysis } of documents) {
    if (analysis !== null && 'failure' in analysis)
      column.addString(analysis.failure.slice(0, MAX_FAILURE_BYTES));
    column.endDocument();
  }
}

function* writeColumns(writer: RunWriter, analyses: readonly (Analysis | null)[]): Steps {
  const columns = new Map<number, (ColumnValues | undefined)[]>();
  let work = 0;
  for (let doc = 0; doc < analyses.length; doc++) {
    for (const values of analyses[doc]?.columns ?? []) {
      if (!columns.has(values.column))
        columns.set(
          values.column,
          analyses.map(() => undefined),
        );
      columns.get(values.column)![doc] = values;
    }
    if (++work % ITEMS_PER_STEP === 0) yield;
  }
  for (const [number, byDocument] of columns) {
    const column = writer.startColumn(number, byDocument.find(Boolean)!.kind);
    for (const values of byDocument) {
      if (values?.kind === 'blob') column.setBlob(values.bytes);
      else if (values !== undefined) {
        for (let i = 0; i < values.values.length; i++) {
          const value = values.values[i]!;
          if (typeof value === 'number') column.addNumber(value);
          else column.addString(value);
          if (++work % ITEMS_PER_STEP === 0) yield;
        }
      }
      if (column.endDocument() > 0) yield;
    }
  }
}
