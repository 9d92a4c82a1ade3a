/** Which collections may be brought into memory as a whole: decided by the replicated head. */
import { MAX_MATERIALIZED_BYTES } from '../../common/limits.js';
import type { CollectionStats } from './collection-stats.js';

/** Approximate memory used by an element beyond its name and payload. */
const ELEMENT_OVERHEAD_BYTES = 64;

/**
 * Whether a collection may be loaded entirely. Uses only replicated stats, so all replicas agree.
 */
export const fitsInMemory = ({
  records,
  bytes,
}: Pick<CollectionStats, 'records' | 'bytes'>): boolean =>
  bytes + ELEMENT_OVERHEAD_BYTES * records <= MAX_MATERIALIZED_BYTES;
