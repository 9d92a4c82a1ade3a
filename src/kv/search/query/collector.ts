/**
 * What a query feeds with its matches. FT.SEARCH and FT.AGGREGATE differ only in their collectors.
 *
 * A collector runs on one shard. Its result is plain data, which `writeValue` can send to the node that
 * received the query. That node merges the results of all shards.
 */

import type { ByteKey } from '../../../common/bytes.js';
import type { Steps } from '../../../common/steps.js';
import type { DocumentContent, Field, NumericField, TagField } from '../types.js';

/** The time and memory of one query in one shard. The methods throw an `RkvError` once either is used up. */
export interface Budget {
  /** Counts memory, or frees it if `bytes` is negative. */
  charge(bytes: number): void;
  /** Says that the query has many matches. It then lets cheap queries pass. */
  markBroad(): void;
  /** Runs work in time slices. */
  run<T>(steps: Steps<T>): Promise<T>;
}

/** The first value of a NUMERIC field in each document, or else all values of one document. */
export interface Numbers {
  /** The nearest double, or NaN if the document has no value. */
  readonly values: Float64Array;
  /** What a 64-bit integer has beyond its double. Null if that is 0 for all. */
  readonly remainders: Float64Array | null;
}

/** The values of a TAG field, as the documents have them: in their own case, and not split. */
export interface Strings {
  /** May have values that none of these documents has. */
  readonly dictionary: readonly ByteKey[];
  /** Positions in `dictionary`. Document `i` has those from `offsets[i]` up to `offsets[i + 1]`. */
  readonly ordinals: Uint32Array;
  readonly offsets: Uint32Array;
}

/**
 * Some documents that match, at most a few thousand. Every array has one element for each, in the same
 * order. A batch stays usable until the collector has finished, and holds about 12 bytes per document.
 */
export interface Matches {
  readonly count: number;
  /** Null unless the collector `needsScores`. */
  readonly scores: Float64Array | null;
  /** The distances that the query has given this name. NaN if a document has no vector. */
  distances(name: ByteKey): Promise<Float64Array>;
  keys(): Promise<ByteKey[]>;
  numbers(field: NumericField): Promise<Numbers>;
  /** All values of each document that has several, by its position. Only JSON documents can. */
  numberArrays(field: NumericField): Promise<ReadonlyMap<number, Numbers>>;
  strings(field: TagField): Promise<Strings>;
  /**
   * Reads the stored documents as of the query's view, and visits them in order. This costs far more
   * than a column.
   *
   * @param hashFields - The fields to read of a hash, or null for all.
   */
  read(
    hashFields: readonly ByteKey[] | null,
    visit: (content: DocumentContent, position: number) => Steps | undefined,
  ): Promise<void>;
  /** Returns a batch of the documents at these positions, which must ascend. */
  select(positions: ArrayLike<number>): Matches;
}

export interface Collector<Result, Batch extends Matches = Matches> {
  /** The fields whose columns it reads. Pending keys are analyzed only in these and in the query's. */
  readonly fields: readonly Field[];
  readonly needsScores: boolean;
  /**
   * Receives each match once, in an order that differs between replicas. With KNN, it receives only the
   * shard's `k` nearest. It must do its work through `Budget.run`.
   */
  visit(matches: Batch): Promise<void>;
  finish(): Promise<Result>;
}
