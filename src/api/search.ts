/** Limits of secondary indexes, and what the status reports about them. */

const KIB = 1024;
const MIB = 1024 * KIB;

/** Every node keeps the whole catalog in memory, and a query carries its index's definition. */
export const MAX_INDEXES = 64;
export const MAX_ALIASES_PER_INDEX = 64;
export const MAX_CATALOG_BYTES = 128 * KIB;

/** A document whose values for the fields of one index exceed this is counted as a failure instead. */
export const MAX_INDEXED_BYTES = 16 * MIB;

/** The largest `offset + count` of LIMIT. */
export const MAX_SEARCH_RESULTS = 1_000_000;
/** The largest `k` of KNN. */
export const MAX_NEIGHBORS = 10_000;
/** How far TIMEOUT can raise the node's default. A running query keeps a view of the store open. */
export const MAX_SEARCH_TIMEOUT_MS = 60_000;
/** What one query may hold in one shard: candidates, the best matches, and their documents. */
export const MAX_SEARCH_MEMORY_BYTES = 32 * MIB;
/** A query may hold this much in each shard, and on its own node, even if others have used up the memory. */
export const GUARANTEED_SEARCH_BYTES = 64 * KIB;

/** The state of one index in some buckets. All fields add up across shards. */
export interface IndexStats {
  readonly documents: number;
  /** Documents that could not be indexed, and that no query finds. */
  readonly failures: number;
  /** The number of postings, which is the number of distinct terms summed over the documents. */
  readonly postings: number;
  /** The size of the runs before compression, including deleted documents that no merge has dropped yet. */
  readonly bytes: number;
  readonly buckets: number;
  /** The buckets whose backfill has finished. The index answers queries once all have. */
  readonly readyBuckets: number;
  /** Keys that have changed since they were indexed. Queries evaluate these directly. */
  readonly pendingKeys: number;
}
