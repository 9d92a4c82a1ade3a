/** What a collection's head says of its element rows; the store keeps all but `wake`. */
import type { ByteKey } from '../../common/bytes.js';
import type { EpochMs } from '../../common/ids.js';

export interface CollectionStats {
  readonly records: number;
  /** Names and payloads of the element rows. */
  readonly bytes: number;
  /** Sum of the element rows' CRCs modulo 2^52. */
  readonly digest: number;
  /** No element is due before; null: none has a deadline. */
  readonly nextElementExpiry: EpochMs | null;
  /** Where the rows lie, if not under the key itself: it had another name when they began. */
  readonly origin?: OriginKey;
}

/** A key of the same bucket. */
export interface OriginKey {
  readonly database: number;
  readonly key: ByteKey;
}
