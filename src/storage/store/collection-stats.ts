/** What a collection's head says of its element rows; the store keeps all but `wake`. */
import type { ByteKey } from '../../common/bytes.js';
import type { EpochMs } from '../../common/ids.js';

/**
 * Totals over a collection's elements. The store maintains all fields except `nextElementExpiry`.
 */
export interface CollectionStats {
  readonly records: number;
  /** Total size of element names and payloads. */
  readonly bytes: number;
  /** Sum of the elements' CRCs modulo 2^52. */
  readonly digest: number;
  /** Lower bound on the elements' expiry times, or null if none expires. */
  readonly nextElementExpiry: EpochMs | null;
  /** Set after a rename: the key under which the elements are still stored. */
  readonly origin?: OriginKey;
}

/** The key that a renamed collection was created under. Always in the same bucket. */
export interface OriginKey {
  readonly database: number;
  readonly key: ByteKey;
}
