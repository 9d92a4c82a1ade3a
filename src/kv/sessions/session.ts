/** A client session on one shard: its ack watermark and the replies that may still be retried. */
import type { EpochMs } from '../../common/ids.js';
import type { Reply } from '../../common/reply.js';

/** One bucket's reply to a request. `next` links the request's records for other buckets. */
export interface RecordPart {
  readonly bucket: number;
  readonly firstAttempt: EpochMs;
  readonly reply: Reply;
  /** Whether the record has been handed to the store. */
  saved: boolean;
  readonly next: RecordPart | null;
}

export class Session {
  readonly name: string;
  /** Ack watermark: the lowest sequence number that the client is still waiting for. */
  mark: number;
  /** First-attempt time of the request that set the watermark. Lower sequences started no later. */
  markTime: EpochMs;
  /** Buckets that store a copy of the watermark: normally one, possibly several after a merge. */
  markBuckets: number[] = [];
  markSaved = false;
  /** Records by sequence number. Most are acknowledged before a flush moves them to `stored`. */
  readonly young = new Map<number, RecordPart>();
  readonly stored = new Map<number, RecordPart>();
  /** Whether the session has unsaved changes. */
  dirty = false;
  /** The session's one-second slot in the table's expiry schedule, or Infinity if unscheduled. */
  listedSlot = Infinity;

  constructor(name: string, mark: number, markTime: EpochMs) {
    this.name = name;
    this.mark = mark;
    this.markTime = markTime;
  }

  get size(): number {
    return this.young.size + this.stored.size;
  }

  get(sequence: number): RecordPart | undefined {
    return (
      this.young.get(sequence) ?? (this.stored.size === 0 ? undefined : this.stored.get(sequence))
    );
  }

  find(sequence: number, bucket: number): Reply | undefined {
    let part: RecordPart | null | undefined = this.get(sequence);
    while (part) {
      if (part.bucket === bucket) return part.reply;
      part = part.next;
    }
    return undefined;
  }
}
