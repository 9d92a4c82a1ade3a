/** What the store needs to know about secondary indexes. Schemas and queries are in `src/kv/search`. */

import type { ByteKey } from '../../../common/bytes.js';
import type { Steps } from '../../../common/steps.js';
import type { TreeRoot } from '../../tree/page.js';
import type { PageView, StoredTree } from '../pages/page-store.js';
import type { KeyMeta } from '../types.js';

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

/** A key's record, and the means to read its tree. */
export interface StoredDocument {
  readonly key: ByteKey;
  readonly meta: KeyMeta;
  readonly tree: StoredTree;
  readonly root: TreeRoot;
  readonly view: PageView;
}

/**
 * Reads what an index needs of a document, and resolves to the steps that analyze it. Only the
 * reading may fail. The result must depend on nothing but the two arguments.
 */
export type Analyzer = (
  definition: IndexDefinition,
  document: StoredDocument,
) => Promise<Steps<Analysis | AnalysisFailure>>;

/** The sizes at which the indexer and queries change their behavior. Tests lower them. */
export interface IndexLimits {
  /** The most documents that one batch indexes, and a quarter of the records that one deletes. */
  readonly stepDocuments: number;
  /** The memory for the marks of all indexes on the node. Further markers are only on disk. */
  readonly markMemoryBytes: number;
  /** Above this `backlogBytes`, a leader delays writes to the index's keys. */
  readonly delayWritesBytes: number;
  /** Above this `backlogBytes`, queries wait for the indexer instead of analyzing the documents. */
  readonly delayQueriesBytes: number;
  /** How many replaced rows a view tracks. Beyond that, it reads all rows from its snapshot, more slowly. */
  readonly viewReplacedKeys: number;
  /** Up to this many candidates, a query tests them all, even if it could count them instead. */
  readonly alwaysTestedCandidates: number;
}

const MIB = 1024 * 1024;

export const DEFAULT_INDEX_LIMITS: IndexLimits = {
  stepDocuments: 2048,
  markMemoryBytes: 24 * MIB,
  delayWritesBytes: 12 * MIB,
  delayQueriesBytes: 48 * MIB,
  viewReplacedKeys: 65_536,
  alwaysTestedCandidates: 1024,
};
