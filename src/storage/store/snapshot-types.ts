/** A replica as a stream, out of one node's store and into another's. */
import type { StoragePrefix } from '../../common/ids.js';
import type { Descriptor } from '../../common/shard/descriptor.js';

/** Sent after the last chunk so that the receiver can verify the snapshot. */
export interface SnapshotSummary {
  readonly chunks: number;
  readonly records: number;
  /** Sum of all record CRCs modulo 2^52. */
  readonly digest: number;
  /** Last-removal revisions, from `BucketCounters.encodeRemovals`. */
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
  /** Resolves when ready for the next chunk. An error may surface only on the following call. */
  chunk(bytes: Uint8Array): Promise<void>;
  /** Verifies the totals, makes the data durable, and returns the descriptor to install. */
  finish(summary: SnapshotSummary): Promise<Descriptor>;
  abort(): Promise<void>;
}
