/** A replica as a stream, out of one node's store and into another's. */
import type { StoragePrefix } from '../../common/ids.js';
import type { Descriptor } from '../../common/shard/descriptor.js';

export interface SnapshotSummary {
  readonly chunks: number;
  readonly records: number;
  /** Sum of all rows' CRCs modulo 2^52. */
  readonly digest: number;
  /** What no row tells: when keys were last removed (`Counts.encodeRemovals`). */
  readonly removals: Uint8Array;
}

export interface OutgoingSnapshot {
  readonly descriptor: Descriptor;
  readonly chunks: AsyncIterable<Uint8Array>;
  /** Valid when `chunks` has ended. */
  summary(): SnapshotSummary;
  close(): Promise<void>;
}

export interface IncomingSnapshot {
  readonly storagePrefix: StoragePrefix;
  /**
   * Resolves when the next one may come; what is wrong with this one may be said by the next call.
   */
  chunk(bytes: Uint8Array): Promise<void>;
  /**
   * Checks count and digest; returns the descriptor to install, with its pieces in `space`. All of
   * it is durable then.
   */
  finish(summary: SnapshotSummary): Promise<Descriptor>;
  abort(): Promise<void>;
}
