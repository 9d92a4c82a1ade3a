/** What the store needs to know about secondary indexes. Schemas and queries are in `src/kv/search`. */

import type { ByteKey } from '../../../common/bytes.js';
import type { Steps } from '../../../common/steps.js';
import type { TreeRoot } from '../../tree/page.js';
import type { PageView, StoredTree } from '../pages/page-store.js';
import type { KeyMeta } from '../types.js';
import { type BlockLimits, DEFAULT_BLOCK_LIMITS } from './run/header.js';
import type { AnalysisResult } from './run/types.js';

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
) => Promise<Steps<AnalysisResult>>;

/** The sizes at which the indexer and queries change their behavior. Tests lower them. */
export interface IndexLimits extends BlockLimits {
  /** The most documents that one batch indexes, and a quarter of the records that one deletes. */
  readonly stepDocuments: number;
  /** The memory for the marks of all indexes on the node. Further markers are only on disk. */
  readonly markMemoryBytes: number;
  /** Above this backlog, a leader delays writes to the index's keys. Half of it starts a flush. */
  readonly delayWritesBytes: number;
  /** Above this backlog, queries wait for the indexer instead of analyzing the documents. */
  readonly delayQueriesBytes: number;
  /** The runs below this size form the lowest tier. */
  readonly smallRunBytes: number;
  /** No merge writes a larger run. A query holds some memory for each match of one run. */
  readonly maxRunDocuments: number;
  /** A merge writes a batch, and lets marked keys pass, once it has this much output. */
  readonly mergeStepBytes: number;
}

const KIB = 1024;
const MIB = 1024 * KIB;

export const DEFAULT_INDEX_LIMITS: IndexLimits = {
  ...DEFAULT_BLOCK_LIMITS,
  stepDocuments: 2048,
  markMemoryBytes: 24 * MIB,
  delayWritesBytes: MIB,
  delayQueriesBytes: 24 * MIB,
  smallRunBytes: 64 * KIB,
  maxRunDocuments: 256 * 1024,
  mergeStepBytes: 256 * KIB,
};
