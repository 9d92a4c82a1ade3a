/** Which collections may be brought into memory as a whole: decided by the replicated head. */
import { MAX_MATERIALIZED_BYTES } from '../../common/limits.js';
import type { CollectionStats } from './collection-stats.js';

/** What an element takes beside its bytes, roughly. */
const ELEMENT_OVERHEAD_BYTES = 64;

export const fitsInMemory = ({
  records,
  bytes,
}: Pick<CollectionStats, 'rows' | 'bytes'>): boolean =>
  bytes + ELEMENT_OVERHEAD_BYTES * records <= MAX_MATERIALIZED_BYTES;
