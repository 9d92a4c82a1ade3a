/**
 * What goes into a run, and what comes out of it. A run is an immutable index of some documents, like a
 * segment in Lucene. Its documents are numbered from 0 in the order of their keys.
 *
 * @see docs/internals/indexes.md#runs
 */

import type { ByteKey } from '../../../../common/bytes.js';
import type { Revision } from '../../../../shard/ids.js';
import type { KeyMeta } from '../../types.js';

/** The distinct terms of one document, in any order. A term is any nonempty byte string. */
export interface DocumentTerms {
  /** Term `i` ends at `termEnds[i]`, and starts where the one before it ends. */
  readonly termBytes: Uint8Array;
  readonly termEnds: Uint32Array;
  /** How often each term occurs. At least 1. */
  readonly frequencies: Uint32Array;
  /**
   * Divided among the terms by `positionEnds`, and ascending for each. A term has as many positions as its
   * frequency, or none. Which of the two must be the same in all documents.
   */
  readonly positions: Uint32Array;
  readonly positionEnds: Uint32Array;
}

/** One document's values in one column. A column must have the same kind in all documents. */
export type ColumnValues = { readonly column: number } & (
  | { readonly kind: 'numbers'; readonly values: readonly number[] }
  | { readonly kind: 'strings'; readonly values: readonly ByteKey[] }
  | { readonly kind: 'blob'; readonly bytes: Uint8Array }
);

/** What an index keeps of one document. */
export interface Analysis extends DocumentTerms {
  /** In any order, and each column at most once. Columns are numbered from 0 to 1023. No number is NaN. */
  readonly columns: readonly ColumnValues[];
  /** The document's length for BM25, as a non-negative integer. */
  readonly length: number;
}

/** A document that does not fit its schema, or exceeds a limit. No query finds it. */
export interface AnalysisFailure {
  readonly failure: string;
}

/** Null if the index's FILTER excludes the key. */
export type AnalysisResult = Analysis | AnalysisFailure | null;

export interface AnalyzedDocument {
  readonly bucket: number;
  readonly key: ByteKey;
  readonly meta: Pick<KeyMeta, 'revision' | 'crc' | 'expiresAt' | 'tree'>;
  readonly analysis: AnalysisResult;
}

/** The columns that the store fills. All hold at most one number per document, except for `failure`. */
export const SYSTEM_COLUMNS = {
  bucket: 1024,
  /** `Analysis.length`. Failed and excluded documents have none. */
  length: 1025,
  expiresAt: 1026,
  /** From this time on, the document's analysis may include hash fields that have expired. */
  fieldsExpireAt: 1027,
  /** A string: the reason why the document has failed. */
  failure: 1028,
} as const;

/** Identifies the version of a key that a run has indexed. */
export interface DocumentRef {
  readonly bucket: number;
  readonly key: ByteKey;
  readonly revision: Revision;
  /** The checksum of the key's record. */
  readonly crc: number;
}

/** One bit for each document of a run: bit `doc & 31` of word `doc >>> 5`. Unused bits are 0. */
export type Bitmap = Uint32Array;

/** A term, and where one run has its postings. */
export interface TermEntry {
  readonly term: ByteKey;
  /** The number of postings, including those of deleted documents. */
  readonly count: number;
  readonly postingsAt: number;
  readonly postingsBytes: number;
  readonly positionsAt: number;
  /** 0 if the term has no positions. */
  readonly positionsBytes: number;
}

export interface Postings {
  /** Ascending. */
  readonly docs: Uint32Array;
  readonly frequencies: Uint32Array;
}

/** The documents with `start <= doc < end`. The blocks of different columns can end at different ones. */
export interface BlockBounds {
  readonly start: number;
  readonly end: number;
}

/** What is known of a block without reading it. */
export interface BlockSummary extends BlockBounds {
  /** Of a block of numbers. Infinity and -Infinity if it has none. */
  readonly min: number;
  readonly max: number;
}

export interface NumberBlock extends BlockBounds {
  /**
   * If null, `values[doc - start]` is the document's only value, or NaN if it has none. Otherwise its
   * values are those from `offsets[doc - start]` up to `offsets[doc - start + 1]`.
   */
  readonly offsets: Uint32Array | null;
  readonly values: Float64Array;
}

export interface StringBlock extends BlockBounds {
  /** The block's distinct strings, in no particular order. */
  readonly dictionary: readonly ByteKey[];
  /** As in `NumberBlock`, with -1 in place of NaN. */
  readonly offsets: Uint32Array | null;
  /** Positions in `dictionary`. */
  readonly ordinals: Int32Array;
}

export interface BlobBlock extends BlockBounds {
  /** The document has the bytes from `offsets[doc - start]` up to `offsets[doc - start + 1]`. */
  readonly offsets: Uint32Array;
  /** Starts at offset 0 of its buffer, so it can be viewed as floats. */
  readonly bytes: Uint8Array;
}

/** A value if its blocks were in memory, and otherwise a promise. Either can be awaited. */
export type MaybePromise<T> = T | Promise<T>;
