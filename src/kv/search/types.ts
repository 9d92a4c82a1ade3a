/**
 * The types that the parts of a search share. Unless a field says otherwise, a `ByteKey` holds the
 * client's bytes, which are normally UTF-8.
 *
 * @see docs/internals/indexes.md
 */

import type { ByteKey } from '../../common/bytes.js';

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

/** The FILTER of FT.CREATE. */
export interface IndexFilter {
  readonly text: ByteKey;
  /** What each `@name` in the text stands for. */
  readonly inputs: readonly {
    readonly name: ByteKey;
    /** A hash field or a JSON path, or null for the key. */
    readonly identifier: ByteKey | null;
    readonly isNumeric: boolean;
  }[];
}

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
  readonly filter: IndexFilter | null;
  /** The fields of a later definition that is still being filled. See `servingSchemaOf`. */
  readonly addedFields?: readonly Field[];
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
  /** Decides between equal numbers in `sortKey`. See `ExactNumber`. */
  readonly remainder: number;
  /** The distance for `knn`, or else null. */
  readonly distance: number | null;
  /** The returned names and values, alternating. */
  readonly fields: readonly Uint8Array[];
}

/** Which of its hits a shard returns: every `stride`-th of those with `from <= rank < to`. See `Pager`. */
export interface Window {
  readonly from: number;
  readonly to: number;
  readonly stride: number;
  /** If false, the hits have no fields, and their documents are not read. */
  readonly withContent: boolean;
}

/** What BM25 needs to know of an index for one query. All numbers add up across shards. */
export interface TextStatistics {
  readonly documents: number;
  /** The sum of the documents' lengths. */
  readonly length: number;
  /** How many documents have each of `Plan.scoredTerms`. */
  readonly documentsByTerm: readonly number[];
}

/** One shard's part of a search, or all parts merged. */
export interface SearchResult {
  readonly total: number;
  /** In order. A shard returns those of a `Window`, and with KNN the nearest first. */
  readonly hits: readonly Hit[];
}

/** A document's value. A hash lacks its expired fields, and lists the others in HGETALL's order. */
export type DocumentContent =
  | { readonly kind: 'json'; readonly text: Uint8Array }
  | { readonly kind: 'hash'; readonly fields: ReadonlyMap<ByteKey, Uint8Array> };
