/**
 * The types that the parts of a search share. Unless a field says otherwise, a `ByteKey` holds the
 * client's bytes, which are normally UTF-8.
 *
 * @see docs/internals/indexes.md
 */

import type { ByteKey } from '../../common/bytes.js';
import type { Steps } from '../../common/steps.js';
import type { Analysis, TermRange } from '../../storage/store/index/types.js';

interface FieldBase {
  /** The field's position in `Schema.fields`. */
  readonly ordinal: number;
  /** The hash field, or the JSON path. */
  readonly identifier: ByteKey;
  /** The name in queries: the argument of AS, or else the identifier. */
  readonly attribute: ByteKey;
  readonly isSortable: boolean;
  /** UNF: sorts by the value as it is, and not by its lowercase form. */
  readonly isUnnormalized: boolean;
  /** NOINDEX: the field can be sorted by and returned, but matches nothing. */
  readonly isUnindexed: boolean;
  /** INDEXMISSING: allows `ismissing(@field)`. */
  readonly indexesMissing: boolean;
}

export interface TagField extends FieldBase {
  readonly type: 'TAG';
  /** One byte, or null if values are not split, which is the default for JSON. */
  readonly separator: ByteKey | null;
  readonly isCaseSensitive: boolean;
  /** INDEXEMPTY: the empty string is a tag. */
  readonly indexesEmpty: boolean;
  /** Only reported by FT.INFO. */
  readonly hasSuffixTrie: boolean;
}

export interface TextField extends FieldBase {
  readonly type: 'TEXT';
  readonly weight: number;
  readonly isStemmed: boolean;
  readonly indexesEmpty: boolean;
  readonly hasSuffixTrie: boolean;
}

export interface NumericField extends FieldBase {
  readonly type: 'NUMERIC';
}

export interface GeoField extends FieldBase {
  readonly type: 'GEO';
}

/** FLOAT32 vectors. Both algorithms are answered by an exact scan. */
export interface VectorField extends FieldBase {
  readonly type: 'VECTOR';
  readonly algorithm: 'FLAT' | 'HNSW';
  readonly dimensions: number;
  readonly metric: 'L2' | 'IP' | 'COSINE';
  /** Tuning options by uppercase name, such as `M`. Only reported by FT.INFO. */
  readonly tuning: ReadonlyMap<string, number>;
}

export type Field = TagField | TextField | NumericField | GeoField | VectorField;

/** The parsed arguments of FT.CREATE. */
export interface Schema {
  readonly on: 'HASH' | 'JSON';
  /** As given, or the empty prefix if none was. */
  readonly prefixes: readonly ByteKey[];
  /** As given, but with ASCII in lowercase. Null stands for the default list. */
  readonly stopWords: readonly ByteKey[] | null;
  /** SCORE: multiplies every document's score. */
  readonly defaultScore: number;
  /** Not empty, and at most 255. */
  readonly fields: readonly Field[];
}

/** A word or a tag in a query, without escapes, and in the normal form of the stored ones. */
export type Pattern =
  /** `word`, `word*`, `*word` and `*word*`. */
  | { readonly kind: 'exact' | 'prefix' | 'suffix' | 'infix'; readonly text: ByteKey }
  /** `w'wo?d*'`. Here the text keeps its backslashes, which escape `*`, `?` and themselves. */
  | { readonly kind: 'wildcard'; readonly text: ByteKey }
  /** `%word%`, with the largest Levenshtein distance. */
  | { readonly kind: 'fuzzy'; readonly text: ByteKey; readonly distance: number };

/** A query whose fields and parameters have been resolved. It has no stop words, and no NOINDEX fields. */
export type Query =
  | { readonly kind: 'all' }
  /** An `or` without children matches nothing. */
  | { readonly kind: 'and' | 'or'; readonly children: readonly Query[] }
  /** `optional` (`~`) matches every document, and adds its child's score. */
  | { readonly kind: 'not' | 'optional'; readonly child: Query }
  | { readonly kind: 'weighted'; readonly child: Query; readonly weight: number }
  | { readonly kind: 'missing'; readonly field: Field }
  | { readonly kind: 'tag'; readonly field: TagField; readonly patterns: readonly Pattern[] }
  | {
      readonly kind: 'numeric';
      readonly field: NumericField;
      readonly min: number;
      readonly max: number;
      /** These decide if a value equals `min` or `max`. See `ExactNumber`. */
      readonly minRemainder: number;
      readonly maxRemainder: number;
      readonly excludesMin: boolean;
      readonly excludesMax: boolean;
    }
  | {
      readonly kind: 'geo';
      readonly field: GeoField;
      readonly longitude: number;
      readonly latitude: number;
      readonly radiusMeters: number;
    }
  /** Matches in any of the fields. `isVerbatim` turns off stemming. */
  | {
      readonly kind: 'word';
      readonly fields: readonly TextField[];
      readonly pattern: Pattern;
      readonly isVerbatim: boolean;
    }
  /** At least two words, which must be adjacent in one value of one field. They are not stemmed. */
  | {
      readonly kind: 'phrase';
      readonly fields: readonly TextField[];
      readonly words: readonly ByteKey[];
    }
  | ({ readonly kind: 'vector-range'; readonly radius: number } & VectorQuery);

export interface VectorQuery {
  readonly field: VectorField;
  /** Has `field.dimensions` elements. */
  readonly vector: Float32Array;
  /** The name under which the distance is returned and can be sorted by, or null if it is not. */
  readonly distanceName: ByteKey | null;
}

export type SortBy = { readonly isDescending: boolean } & (
  | { readonly kind: 'field'; readonly field: Field }
  | { readonly kind: 'distance'; readonly name: ByteKey }
);

export interface ReturnedField {
  /** An attribute, a hash field, a JSON path or the name of a distance. */
  readonly identifier: ByteKey;
  /** The name in the reply: the argument of AS, or else the identifier. */
  readonly name: ByteKey;
}

/** The parsed arguments of FT.SEARCH. */
export interface Search {
  /** With `knn`, the filter. */
  readonly query: Query;
  readonly knn: (VectorQuery & { readonly k: number }) | null;
  /** Null sorts by distance with `knn`, and otherwise by score. The key breaks ties. */
  readonly sortBy: SortBy | null;
  readonly offset: number;
  readonly limit: number;
  /** Null returns whole documents. Empty for NOCONTENT and for `RETURN 0`. */
  readonly returned: readonly ReturnedField[] | null;
  readonly withScores: boolean;
  readonly withSortKeys: boolean;
  /** INKEYS, or null. */
  readonly keys: readonly ByteKey[] | null;
  /** TIMEOUT, or null for the request's deadline. */
  readonly timeoutMs: number | null;
}

/** One match. It is plain data, so that `writeValue` can send it to another node. */
export interface Hit {
  readonly key: ByteKey;
  /** 0 if the search neither returns scores nor sorts by them. */
  readonly score: number;
  /** The value of `sortBy`. Null if there is no `sortBy`, or the document lacks the field. */
  readonly sortKey: number | ByteKey | null;
  /** The distance for `knn`, or else null. */
  readonly distance: number | null;
  /** The returned names and values, alternating. */
  readonly fields: readonly Uint8Array[];
}

/** One shard's part of a search, or all parts merged. */
export interface SearchResult {
  readonly total: number;
  /** A shard returns every hit that could be on the merged page. */
  readonly hits: readonly Hit[];
}

/** A document's value. A hash lacks its expired fields, and lists the others in HGETALL's order. */
export type DocumentContent =
  | { readonly kind: 'json'; readonly text: Uint8Array }
  | { readonly kind: 'hash'; readonly fields: ReadonlyMap<ByteKey, Uint8Array> };

/** All that a query must keep of a document to read it later. */
export interface DocumentRef {
  readonly bucket: number;
  readonly key: ByteKey;
  /** The checksum of the version that was indexed. */
  readonly crc: number;
}

export interface IndexedDocument extends DocumentRef, Analysis {}

/** A document satisfies a clause if it has a term in any of the ranges. */
export type Clause = readonly TermRange[];

/**
 * Tests a document. It must take well under a millisecond, or else return the steps that finish its work.
 * Those end before the next document is visited.
 */
export type Visit = (document: IndexedDocument) => Steps | undefined;

/** A page of results whose order the index has too. */
export interface Page {
  /** How many hits it needs. */
  readonly size: number;
  /** The term that all matches have, or undefined if every document matches. */
  readonly clause: Clause | undefined;
  /** Null sorts by key. */
  readonly sortField: NumericField | null;
  readonly isDescending: boolean;
  /** The page's last match among the documents visited so far. Undefined until the page is full. */
  last(): Pick<Hit, 'key' | 'sortKey'> | undefined;
}

/** Answers a query with an exact condition and many matches, without visiting them all. */
export interface BroadSource {
  /**
   * Each document that satisfies the clause is either counted in the result, or visited once.
   *
   * @param clause - A single term, or undefined for all documents.
   */
  countOrVisit(clause: Clause | undefined, visit: Visit): Promise<number>;
  /** Visits every document that could be on the page, and others, once. Returns false if it gives up. */
  scanPage(page: Page, matches: number, visit: Visit): Promise<boolean>;
}

/**
 * One index in one shard, at one instant. It holds the documents that are alive and were analyzed
 * without a failure. Every method throws an `RkvError` once the query is out of time or memory.
 */
export interface IndexSource {
  /** Null at first (see `scan`), and also if too many documents may have expired. */
  readonly broad: BroadSource | null;
  /**
   * Visits every document that satisfies all clauses, once and in any order. It may visit others too,
   * so `visit` must test each. Without clauses it visits all documents.
   *
   * @param page - Given if the query could use `broad` instead. If that would be cheaper, `scan` throws
   *   before it visits anything, and the query is run again on a new source.
   */
  scan(clauses: readonly Clause[], visit: Visit, page?: Page): Promise<void>;
  /** The number of documents that satisfy the clause. It costs a read of the clause's postings. */
  count(clause: Clause): Promise<number>;
  /** The number of documents, and the sum of their lengths. */
  totals(): Promise<{ readonly documents: number; readonly length: number }>;
  /**
   * Reads documents that `scan` has visited, and calls `visit` for each, in order.
   *
   * @param hashFields - The fields to read of a hash, or null for all.
   */
  read(
    documents: readonly DocumentRef[],
    hashFields: readonly ByteKey[] | null,
    visit: (content: DocumentContent, position: number) => Steps | undefined,
  ): Promise<void>;
  /** Counts memory against the query's budget, or frees it if `bytes` is negative. */
  charge(bytes: number): void;
  /** Runs long work in time slices. */
  run<T>(steps: Steps<T>): Promise<T>;
}
