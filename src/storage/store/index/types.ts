/** What the store needs to know about secondary indexes. Schemas and queries are in `src/kv/search`. */

import type { ByteKey } from '../../../common/bytes.js';

/** A 48-bit hash of a definition and its creation. An index that is created again gets another. */
export type IndexId = number;

/** An index covers the keys of database 0 that have `keyType` and start with one of `prefixes`. */
export interface IndexDefinition {
  readonly id: IndexId;
  readonly name: ByteKey;
  /** A type code, as in `KeyMeta.type`. */
  readonly keyType: number;
  /** Sorted and not empty. None is a prefix of another. The empty prefix covers every key. */
  readonly prefixes: readonly ByteKey[];
  /** The arguments of FT.CREATE after the name. The store only passes them to the analyzer. */
  readonly args: readonly Uint8Array[];
}

/** What an index keeps of one document. */
export interface Analysis {
  /** Sorted and distinct, each of at most `MAX_TERM_BYTES`. Every term gets a posting. */
  readonly terms: readonly ByteKey[];
  /** Whatever else a query needs, such as sort keys, word positions and vectors. Opaque to the store. */
  readonly data: Uint8Array;
  /** The document's length for BM25, as a non-negative integer. The store keeps the sum. */
  readonly length: number;
}

/** A document that does not fit its schema, or exceeds a limit. No query finds it. */
export interface AnalysisFailure {
  readonly failure: string;
}

/** The terms with `from <= term < to`, compared as byte strings. One term `t` is `[t, t + '\0']`. */
export type TermRange = readonly [from: ByteKey, to: ByteKey];
